// Drives a Lease in unit tests, with a manual clock and scripted replies.
#pragma once

#include <doctest/doctest.h>

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "core/lease.h"
#include "support/base/ms.h"

namespace redlock::test {

inline constexpr TimePoint kStart = TimePoint::from_ns(1'000'000'000'000);

/// The limit for `-w span`.
inline core::WaitLimit waiting(Duration span) {
  return {span, core::WaitLimit::Source::wait};
}

/// TTL 3 s: renewals every second, drift 32 ms, node timeout and margin 150 ms, kill_after 750 ms.
/// Wait queues are disabled; unit/core/lease_wait_queue_test.cpp covers them.
inline core::LeaseConfig lease_config(std::size_t servers = 1, Duration wait = Duration()) {
  return {.servers = servers,
          .timing = core::Timing::for_ttl(Duration::seconds(3)),
          .limits = {.lock = waiting(wait)},
          .use_queue = false};
}

/// The same with an explicit --node-timeout.
inline core::LeaseConfig strict_config(std::size_t servers = 1, Duration wait = Duration()) {
  core::LeaseConfig config = lease_config(servers, wait);
  config.timing.strict_node_timeout = true;
  return config;
}

/// A lease, its clock and a log of its requests. Servers are connected by default.
class LeaseDriver {
 public:
  explicit LeaseDriver(const core::LeaseConfig& config, bool connected = true)
      : lease(config, random_), config_(config) {
    if (!connected) return;
    for (std::size_t i = 0; i < config.servers; ++i) link(i, true);
  }

  core::LeaseEffects step(const core::LeaseInput& input) {
    steps_ = std::exchange(stepped_at_, now) == now ? steps_ + 1 : 0;
    REQUIRE_MESSAGE(steps_ < 10'000, "busy loop: too many steps at the same instant");
    core::LeaseEffects effects = lease.step(now, input);
    for (const core::LeaseEffect& effect : effects) {
      if (const auto* send = std::get_if<core::Send>(&effect)) {
        sent.push_back(*send);
        pending_[send->server.get()].push_back(send->request);
      }
    }
    return effects;
  }
  core::LeaseEffects begin() { return step(core::Begin{}); }
  core::LeaseEffects tick() { return step(core::Tick{}); }
  core::LeaseEffects link(std::size_t server, bool up) {
    return step(core::ServerLink{ServerIndex(server), up});
  }
  core::LeaseEffects after(Duration span) {
    now = now + span;
    return tick();
  }
  /// Advances the clock by the minimum wait for stragglers.
  core::LeaseEffects after_stragglers() { return after(Duration::microseconds(500)); }
  /// Advances the clock to the next wakeup, which must exist, and ticks.
  core::LeaseEffects wake() {
    REQUIRE_FALSE(lease.wakeup().is_never());
    now = std::max(now, lease.wakeup());
    return tick();
  }

  /// The oldest pending request to `server`.
  std::optional<core::Request> pending(std::size_t server) const {
    const auto it = pending_.find(server);
    if (it == pending_.end() || it->second.empty()) return std::nullopt;
    return it->second.front();
  }
  std::size_t pending_count(std::size_t server) const {
    const auto it = pending_.find(server);
    return it == pending_.end() ? 0 : it->second.size();
  }
  /// Replies to the oldest pending request to `server`.
  core::LeaseEffects reply(std::size_t server, core::Outcome outcome) {
    REQUIRE(pending(server));
    const core::Request request = pending_[server].front();
    pending_[server].erase(pending_[server].begin());
    return step(core::ServerReply{ServerIndex(server), request.id, std::move(outcome)});
  }
  core::LeaseEffects grant(std::size_t server, std::uint64_t fence = 7, bool raised = true) {
    core::Outcome outcome;
    outcome.reply_code = core::ReplyCode::granted;
    outcome.fence = FencingToken(fence);
    outcome.raised = raised;
    return reply(server, outcome);
  }
  core::LeaseEffects reply(std::size_t server, core::ReplyCode code) {
    core::Outcome outcome;
    outcome.reply_code = code;
    outcome.reason = "test";
    return reply(server, outcome);
  }
  core::LeaseEffects held(std::size_t server, Duration remaining) {
    core::Outcome outcome;
    outcome.reply_code = core::ReplyCode::held;
    outcome.holder.remaining = remaining;
    outcome.holder.value.token = "other";
    return reply(server, outcome);
  }
  /// Replies to a queue request: the holder sends notifications, and `ahead` waiters precede us.
  core::LeaseEffects queue(std::size_t server, Duration remaining, std::uint64_t ahead = 0,
                           bool subscribed = true) {
    core::Outcome outcome;
    outcome.reply_code = remaining > Duration() ? core::ReplyCode::held : core::ReplyCode::gone;
    outcome.holder.remaining = remaining;
    outcome.holder.value.token = outcome.holder.id = "other";
    outcome.holder.notifies_next = true;
    outcome.queue_entry = {.ticket = 100 + ahead, .ahead = ahead, .subscribed = subscribed};
    return reply(server, outcome);
  }
  core::LeaseEffects notify(std::size_t server, std::uint32_t turns = 0) {
    step(core::Notified{ServerIndex(server), turns});
    return tick();
  }

  TimePoint now = kStart;
  std::vector<core::Send> sent;

 private:
  std::uint64_t random_state_ = 0;
  const core::Random random_ = [this] { return random_state_ += 0x9E3779B97F4A7C15; };

 public:
  core::Lease lease;

 private:
  core::LeaseConfig config_;
  TimePoint stepped_at_;
  int steps_ = 0;
  std::map<std::size_t, std::vector<core::Request>> pending_;
};

/// The effect of type T, if there is exactly one.
template <class T, class Effects>
std::optional<T> only(const Effects& effects) {
  std::optional<T> found;
  for (const auto& effect : effects) {
    if (const auto* one = std::get_if<T>(&effect)) {
      REQUIRE_FALSE(found);
      found = *one;
    }
  }
  return found;
}

}  // namespace redlock::test
