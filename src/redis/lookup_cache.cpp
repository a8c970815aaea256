#include "redis/lookup_cache.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/printable.h"

namespace redlock::redis {
namespace {

/// A faster lookup is repeated for each connection.
constexpr Duration kSlowLookup = Duration::milliseconds(100);
/// A slow one is reused for twice its duration, and at least across the pause before a retry.
constexpr Duration kMinReuse = Duration::seconds(1);

}  // namespace

template <class T>
SharedLookup<T>::SharedLookup(os::EventLoop& loop, Start start, Duration timeout, Error timed_out)
    : start_(std::move(start)),
      timeout_(timeout),
      alarm_(loop, [this, error = std::move(timed_out)] { finish(error); }) {}

template <class T>
Subscription SharedLookup<T>::request(Done done) {
  auto subscription = std::make_shared<Done>(std::move(done));
  subscribers_.push_back(subscription);
  if (!running_) {
    started_at_ = os::EventLoop::now();
    alarm_.set(started_at_ + timeout_);
    running_ = start_([this](const Result<T>& result) { finish(result); });
  }
  return subscription;
}

template <class T>
void SharedLookup<T>::finish(const Result<T>& result) {
  running_.reset();
  alarm_.set(TimePoint::never());
  if (result.ok()) {
    last_ = result.value();
    const TimePoint now = os::EventLoop::now();
    const Duration elapsed = now - started_at_;
    reusable_until_ = elapsed < kSlowLookup ? now : now + std::max(elapsed * 2, kMinReuse);
  }
  for (const std::weak_ptr<Done>& subscriber : std::exchange(subscribers_, {})) {
    if (const std::shared_ptr<Done> done = subscriber.lock()) (*done)(result);
  }
}

template class SharedLookup<std::vector<Address>>;
template class SharedLookup<std::string>;

LookupCache::LookupCache(os::EventLoop& loop, Lookups& lookups, Duration timeout)
    : loop_(loop),
      lookups_(lookups),
      timeout_(timeout),
      password_(
          loop, [&lookups](auto done) { return lookups.fetch_password(std::move(done)); }, timeout,
          Error{password_timeout_text(timeout)}) {}

SharedLookup<std::vector<Address>>& LookupCache::addresses(const Endpoint& endpoint) {
  const auto start = [this, endpoint](auto done) {
    return lookups_.resolve(endpoint.host, endpoint.port, std::move(done));
  };
  const Error timed_out{.message = dns_timeout_text(endpoint.host), .transient = true};
  return addresses_.try_emplace(endpoint.display(), loop_, start, timeout_, timed_out)
      .first->second;
}

std::string dns_timeout_text(const std::string& host) {
  return fmt::format(
      "cannot resolve '{}': the DNS lookup timed out (check the name servers in /etc/resolv.conf)",
      printable(host));
}

std::string password_timeout_text(Duration waited) {
  return fmt::format(
      "no password within {} (--password-command or --password-file timed out; see "
      "--connect-timeout)",
      printable(waited));
}

}  // namespace redlock::redis
