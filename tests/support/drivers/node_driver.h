// Drives one client::LeaseClient against a server as the runtime would, and collects the outcomes.
// Header-only, so that the support library does not depend on the program's layers.
#pragma once

#include <doctest/doctest.h>
#include <signal.h>

#include <algorithm>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/wall_time.h"
#include "client/lease_client.h"
#include "os/event_loop.h"
#include "store/token.h"
#include "support/base/wait.h"

namespace redlock::test {

/// Completes lookups from a table on demand. Lookups of other names stay pending.
class FakeLookups : public redis::Lookups {
 public:
  std::map<std::string, Result<std::vector<redis::Address>>> results;
  std::size_t resolve_count = 0;

  std::unique_ptr<Lookup> resolve(const std::string& host, std::uint16_t /*port*/,
                                  Addresses done) override {
    ++resolve_count;
    auto lookup = std::make_unique<Pending>();
    resolutions_.push_back({lookup->alive, host, std::move(done)});
    return lookup;
  }
  /// The next of `passwords`; an error when there is none left.
  std::unique_ptr<Lookup> fetch_password(Password done) override {
    auto lookup = std::make_unique<Pending>();
    password_requests_.push_back({lookup->alive, std::move(done)});
    return lookup;
  }
  std::deque<std::string> passwords;

  void complete() {
    for (const auto& [alive, done] : std::exchange(password_requests_, {})) {
      if (alive.expired()) continue;
      if (passwords.empty()) {
        done(Error{"the vault is closed"});
      } else {
        done(std::exchange(passwords.front(), {}));
        passwords.pop_front();
      }
    }
    for (const Resolution& resolution : std::exchange(resolutions_, {})) {
      const auto known = results.find(resolution.host);
      if (resolution.alive.expired()) continue;
      if (known == results.end()) {
        resolutions_.push_back(resolution);
      } else {
        resolution.done(known->second);
      }
    }
  }

 private:
  struct Pending : Lookup {
    std::shared_ptr<int> alive = std::make_shared<int>();
  };
  struct Resolution {
    std::weak_ptr<int> alive;
    std::string host;
    Addresses done;
  };
  std::vector<Resolution> resolutions_;
  std::vector<std::pair<std::weak_ptr<int>, Password>> password_requests_;
};

inline const std::string kRunId = "00112233445566778899aabbccddeeff";
inline const std::string kOtherRun = "ffeeddccbbaa99887766554433221100";

/// The text stored by attempt `attempt` of run `run_id`.
inline std::string token_text(std::uint32_t attempt, const std::string& run_id = kRunId) {
  return store::make_token(run_id, core::Attempt(attempt),
                           {"host-a", 4242, from_unix(1'700'000'000)})
      .get();
}

class NodeDriver {
 public:
  struct Options {
    std::string key = "lock:job";
    std::string run_id = kRunId;
    Duration ttl = Duration::seconds(30);
    client::LeaseTimeouts limits = {Duration::seconds(20), Duration::seconds(20)};
    std::int64_t wall_ms = 1'000;
    Duration min_uptime = {};
    bool multiple_servers = false;
    std::int64_t wait_replicas = 0;
    redis::SentinelCredentials sentinel = {};
    bool password_changes = false;
  };

  explicit NodeDriver(const std::string& url) : NodeDriver(url, Options()) {}
  NodeDriver(const std::string& url, Options options) {
    ::signal(SIGPIPE, SIG_IGN);
    auto parsed = redis::parse_url(url);
    REQUIRE(parsed.has_value());
    parsed.value().password_changes = options.password_changes;
    identity_.key = LockKey(options.key);
    identity_.slots = {identity_.key};
    identity_.run_id = options.run_id;
    identity_.ttl = options.ttl;
    identity_.token = [run_id = options.run_id](core::Attempt attempt) {
      return Token(token_text(attempt.get(), run_id));
    };
    identity_.min_uptime = options.min_uptime;
    identity_.multiple_servers = options.multiple_servers;
    identity_.wait_replicas = options.wait_replicas;
    identity_.replica_timeout = Duration::milliseconds(500);
    identity_.began_at = [ms = options.wall_ms](core::Attempt) { return from_unix_ms(ms); };
    const client::LeaseClient::Sinks sinks{
        .outcome =
            [this](core::RequestId id, core::Outcome outcome) {
              CHECK(sent_.contains(id));
              const bool first = outcomes_.emplace(id, std::move(outcome)).second;
              CHECK_MESSAGE(first, "a second outcome for one request");
            },
        .link =
            [this](client::LeaseClient::Link link) {
              if (link != client::LeaseClient::Link::suspect)
                links.push_back(link == client::LeaseClient::Link::up);
            },
        .notification =
            [this](const store::Notification& notification) {
              calls.push_back(
                  notification.turns > 0 ? "stand by " + std::to_string(notification.turns) : "go");
            },
        .warning = [](const std::string&) {}};
    node_ = std::make_unique<client::LeaseClient>(parsed.value(), options.sentinel, options.limits,
                                                  io(), identity_, sinks);
  }
  NodeDriver(const NodeDriver&) = delete;
  NodeDriver& operator=(const NodeDriver&) = delete;

  core::RequestId send(core::RequestKind kind, std::uint32_t attempt = 1, std::uint64_t fence = 0) {
    return send({.kind = kind, .attempt = core::Attempt(attempt), .fence = FencingToken(fence)});
  }
  /// Assigns the request ID.
  core::RequestId send(core::Request request) {
    request.id = core::RequestId(next_id_++);
    sent_[request.id] = request.kind;
    node_->send(request);
    return request.id;
  }
  core::RequestId acquire(std::uint32_t attempt = 1) {
    return send(core::RequestKind::acquire, attempt);
  }
  core::RequestId renew(std::uint32_t attempt = 1, std::uint64_t fence = 0) {
    return send(core::RequestKind::renew, attempt, fence);
  }
  core::RequestId release(std::uint32_t attempt = 1) {
    return send(core::RequestKind::release, attempt);
  }

  core::RequestId queue(std::uint64_t ticket = 0) {
    return send({.kind = core::RequestKind::queue, .attempt = core::Attempt(1), .ticket = ticket});
  }
  /// A release that leaves the wait queue and notifies the next waiter.
  core::RequestId hand_over(std::uint32_t attempt = 1) {
    return send(
        {.kind = core::RequestKind::release, .attempt = core::Attempt(attempt), .hand_over = true});
  }

  redis::IoContext io() { return {.loop = loop_, .lookups = lookup_cache_}; }

  bool completed(core::RequestId id) const { return outcomes_.contains(id); }
  /// Runs the loop until the request completes.
  core::Outcome outcome(core::RequestId id) {
    REQUIRE(poll_until([this, id] { return completed(id); }));
    return outcomes_.at(id);
  }
  [[nodiscard]] bool poll_until(Condition condition) {
    const Stopwatch watch;
    while (!condition()) {
      if (watch.elapsed() > kWaitTimeout) return false;
      poll_once();
    }
    return true;
  }
  void poll_once() {
    loop_.wait_until(now() + Duration::milliseconds(5));
    lookups.complete();
    ++turns;
  }

  client::LeaseClient& node() { return *node_; }
  /// The time of the next alarm.
  TimePoint wakeup() const { return loop_.next_alarm(); }
  void destroy_node() { node_.reset(); }
  static TimePoint now() { return TimePoint::from_ns(boottime_ns()); }

  FakeLookups lookups;
  std::size_t turns = 0;
  /// The reported connection states: true for up.
  std::vector<bool> links;
  /// The notifications received: "go" or "stand by TURNS".
  std::vector<std::string> calls;

 private:
  os::EventLoop loop_;
  redis::LookupCache lookup_cache_{loop_, lookups, Duration::seconds(15)};
  store::LeaseParameters identity_;
  std::uint64_t next_id_ = 1;
  std::map<core::RequestId, core::RequestKind> sent_;
  std::map<core::RequestId, core::Outcome> outcomes_;
  std::unique_ptr<client::LeaseClient> node_;
};

}  // namespace redlock::test
