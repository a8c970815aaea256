#include "client/master_connection.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <utility>

namespace redlock::client {
namespace {

using redis::Failure;
using redis::Sentinels;
using redis::Url;

/// The delay between discovery attempts. It is short, because the connect timeout is only seconds.
constexpr Duration kRetryDelay = Duration::milliseconds(100);
/// The shortest possible failover. After a faster connect, the Sentinels are not asked again.
constexpr Duration kMinFailoverTime = Duration::milliseconds(250);

}  // namespace

Failure failover_of(const redis::Endpoint& master) {
  return redis::transient(fmt::format("a failover of {} is in progress", master.display()));
}

MasterConnection::MasterConnection(const redis::IoContext& io, const Url& url,
                                   redis::SentinelCredentials credentials, redis::Router& router,
                                   Duration timeout, bool checks_wait, Callbacks callbacks)
    : io_(io),
      url_(url),
      router_(router),
      timeout_(timeout),
      checks_wait_(checks_wait),
      callbacks_(std::move(callbacks)),
      sentinels_(io, url, std::move(credentials),
                 [this](const Sentinels::Found& found) { on_found(found); }),
      backoff_(io.loop, [this] { on_backoff_ended(); }) {}

void MasterConnection::open() {
  const TimePoint now = os::EventLoop::now();
  deadline_ = now + timeout_;
  discover(now);
}

void MasterConnection::open_at(const redis::Endpoint& node) {
  const TimePoint now = os::EventLoop::now();
  deadline_ = now + timeout_;
  candidates_ = {node};
  open_next(now);
}

void MasterConnection::close() {
  state_ = State::closed;
  session_.reset();
  sentinels_.stop();
  backoff_.set(TimePoint::never());
  failure_.reset();
}

void MasterConnection::set_timeout(Duration timeout) {
  timeout_ = timeout;
  if (is_closed() || is_ready()) return;
  deadline_ = std::min(deadline_, os::EventLoop::now() + timeout);
  if (session_) session_->limit_to(deadline_);
}

void MasterConnection::discover(TimePoint now) {
  state_ = State::discovering;
  if (url_.kind == Url::Kind::sentinel) return ask_sentinels();
  candidates_ = router_.in_order();
  open_next(now);
}

/// Requires a majority of Sentinels for a new lock, because a minority may report an old master.
void MasterConnection::ask_sentinels() {
  const bool new_lock = callbacks_.demand().new_lock;
  sentinels_.start(timeout_, new_lock ? Sentinels::Need::majority : Sentinels::Need::any);
}

void MasterConnection::on_found(const Sentinels::Found& found) {
  if (found.superseded) return fail(failover_of(found.masters.front()));
  if (found.masters.empty()) return fail(found.failure);
  if (!found.agreed && callbacks_.demand().new_lock) {
    const std::string why = found.failure.reason.empty() ? "they disagree" : found.failure.reason;
    Failure failure = redis::no_reply(
        "a new lock requires a majority of the Sentinels to report the same master, but " + why);
    failure.transient = found.failure.transient || found.masters.size() > 1;
    return fail(failure);
  }

  if (state_ == State::verifying && found.masters.front() == session_->endpoint()) {
    become_ready();
    return callbacks_.events({.ready = true});
  }

  const TimePoint now = os::EventLoop::now();
  // Restart the connect timeout, so that slow Sentinels are not reported as a slow master.
  if (!failure_) deadline_ = now + timeout_;
  session_.reset();
  candidates_.assign(found.masters.begin(), found.masters.end());
  open_next(now);
}

void MasterConnection::open_next(TimePoint now) {
  redis::SessionOptions options = redis::session_options(url_);
  options.refreshes_password = std::exchange(password_used_, true);
  options.master = url_.kind == Url::Kind::sentinel;
  options.cluster = url_.kind == Url::Kind::cluster;
  options.checks_wait = checks_wait_;

  const redis::Endpoint to = candidates_.front();
  candidates_.pop_front();
  opened_at_ = now;
  session_ = std::make_unique<redis::Session>(
      io_, to, options, [this](const redis::Session::Events& events) { on_events(events); });
  state_ = State::connecting;

  // The remaining candidates get equal shares of the remaining time.
  const auto shares = static_cast<std::int64_t>(candidates_.size()) + 1;
  // Allow cached addresses as a fallback for DNS, except for a new lock, which needs current ones.
  session_->start(now, (deadline_ - now) / shares, !callbacks_.demand().new_lock);
}

void MasterConnection::on_events(redis::Session::Events events) {
  if (events.ready) on_session_ready();
  if (is_ready()) {
    const redis::Endpoint& endpoint = session_->endpoint();
    if (events.end && !std::ranges::contains(url_.endpoints, endpoint))
      events.end->reason.insert(0, endpoint.display() + ": ");
    return callbacks_.events(events);
  }

  // Until the master is connected, the end of a session concerns only this candidate.
  const std::optional<Failure> end = std::exchange(events.end, std::nullopt);
  events.ready = false;
  callbacks_.events(events);
  if (end) on_connect_failed(*end);
}

/// If connecting to a Sentinel's master was slow, asks the Sentinels again before the session is
/// used, because the master may have been replaced meanwhile.
void MasterConnection::on_session_ready() {
  const TimePoint now = os::EventLoop::now();
  if (url_.kind != Url::Kind::sentinel || now - opened_at_ <= kMinFailoverTime)
    return become_ready();

  state_ = State::verifying;
  ask_sentinels();
}

void MasterConnection::become_ready() {
  state_ = State::ready;
  failure_.reset();
  previous_error_.clear();
}

/// Tries the next node. If none is left, a renewal, heal or final release repeats discovery until
/// the deadline in case of a failover. Other requests fail, and the lease retries them later.
void MasterConnection::on_connect_failed(Failure failure) {
  if (url_.kind == Url::Kind::server) return fail(failure);

  const Demand demand = callbacks_.demand();
  const bool permanent = !failure.is_retryable();
  router_.avoid(session_->endpoint());
  failure.reason = session_->endpoint().display() + ": " + failure.reason;
  // In a cluster, wait for a failover only if a node has redirected us to the unreachable one.
  const bool no_failover = url_.kind == Url::Kind::cluster && !demand.redirected;
  if (!no_failover && !permanent) failure.transient = true;
  callbacks_.unreachable(failure);

  if (!failure_) failure_ = failure;
  if (failure.transient) failure_->transient = true;

  const TimePoint now = os::EventLoop::now();
  const bool repeats = !permanent && !no_failover && demand.urgent;
  if (now >= deadline_ || (candidates_.empty() && !repeats)) return fail(*failure_);

  session_.reset();
  sentinels_.stop();
  if (!candidates_.empty()) return open_next(now);

  state_ = State::backoff;
  backoff_.set(std::min(now + kRetryDelay, deadline_));
}

std::string MasterConnection::pending() const {
  if (is_closed() || is_ready()) return {};
  if (failure_) return failure_->reason;
  // An attempt that has only just begun shows nothing about the server.
  const bool is_new = os::EventLoop::now() - opened_at_ < kRetryDelay;
  if (is_new && !previous_error_.empty()) return previous_error_;

  if (state_ != State::connecting) return sentinels_.pending();
  if (url_.kind == Url::Kind::server) return session_->pending();
  return session_->endpoint().display() + ": " + session_->pending();
}

void MasterConnection::on_backoff_ended() {
  const TimePoint now = os::EventLoop::now();
  if (now < deadline_) return discover(now);
  fail(*failure_);
}

void MasterConnection::fail(Failure failure) {
  previous_error_ = failure.reason;
  callbacks_.events({.end = std::move(failure)});
}

}  // namespace redlock::client
