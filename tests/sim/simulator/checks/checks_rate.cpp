// Limits on the request rate and the wakeup rate of a run.
#include <algorithm>

#include "sim/simulator/checks/checks.h"
#include "sim/simulator/host.h"
#include "sim/simulator/world.h"

namespace redlock::sim {
namespace {

/// Requests per server and TTL while the lease is held, under any faults. The minimum delay after
/// an error or between early rounds is ttl/50, with backoff on repeated failure. A renewal that
/// finds the key missing is followed by a heal request.
constexpr std::size_t kMaxRequests = 50;
/// The same limit long after the last fault: three renewal rounds plus those at the window's edges,
/// and either one heal or exponential-backoff retries on a server held by a contender.
constexpr std::size_t kMaxFaultFreeRequests = 12;
/// Requests per server and second of a run that waits for an occurrence. An attempt takes up to
/// three, and a failed release is retried after ttl/50 to ttl/10.
constexpr std::size_t kMaxWaitingRequests = 80;
/// Runner wakeups per second with no input and no effect. They occur when a renewal or reply has
/// moved a deadline, so there are few even with many servers.
constexpr std::size_t kMaxIdleWakeups = 40;

void slide(std::deque<TimePoint>& window, TimePoint now, Duration span) {
  window.push_back(now);
  while (window.front() < now - span) window.pop_front();
}

}  // namespace

void Checks::on_request(const Host& host, std::size_t entry, const Message& message) {
  ServerState& known = state_of(host).servers[entry];
  const bool awaits_acquire =
      !known.pending.empty() && known.pending.front().request.kind == core::RequestKind::acquire;
  if (awaits_acquire) known.unanswered = known.pending.front().request.attempt;
  record_attempt(host, message.request);
  check_pending(host, known, message);
  const bool held = message.request.kind == core::RequestKind::renew ||
                    message.request.kind == core::RequestKind::heal;
  if (held) check_request_rate(host, known);
  if (!message.occurrence.empty() && !state_of(host).granted) check_waiting_rate(host, known);
  const std::size_t server = host.links[entry]->server();
  TimePoint& missing = state_of(host).servers[server].missing;
  if (message.request.kind == core::RequestKind::acquire) missing = TimePoint::past();
  if (message.request.kind != core::RequestKind::heal) return;
  ++world_.counts.heals;
  // Confirmations are required only for a lost key, not on a server that never had it.
  if (missing > TimePoint::past()) check_confirmations(host, server, missing);
}

void Checks::check_pending(const Host& host, ServerState& known, const Message& message) {
  const bool release = message.request.kind == core::RequestKind::release;
  const bool twice =
      std::any_of(known.pending.begin(), known.pending.end(), [release](const Message& pending) {
        return (pending.request.kind == core::RequestKind::release) == release;
      });
  known.pending.push_back(message);
  if (twice)
    violate(Check::pending_requests,
            host_name(host.index) + " sends a request while one is pending");
}

void Checks::check_request_rate(const Host& host, ServerState& known) {
  const Duration ttl = world_.plan.timing.ttl;
  const TimePoint now = world_.schedule.now();
  // A lease of many intervals may be retried for longer, but no faster than an ordinary one. The
  // minimum delay stops growing at a TTL of 5 s.
  const Duration interval = world_.plan.timing.renew_interval;
  slide(known.request_times, now,
        ttl > interval * 4 ? std::min(interval * 3, Duration::seconds(5)) : ttl);
  const std::size_t count = known.request_times.size();
  world_.counts.peak_requests = std::max(world_.counts.peak_requests, count);
  const bool fault_free = world_.faults_ended_at() + ttl * 3 < now;
  if (fault_free)
    world_.counts.peak_fault_free_requests =
        std::max(world_.counts.peak_fault_free_requests, count);
  if (count > (fault_free ? kMaxFaultFreeRequests : kMaxRequests)) {
    violate(Check::request_rate, host_name(host.index) + " exceeds the request rate limit");
  }
}

void Checks::check_waiting_rate(const Host& host, ServerState& known) {
  slide(known.waiting_times, world_.schedule.now(), Duration::seconds(1));
  const std::size_t count = known.waiting_times.size();
  world_.counts.peak_waiting_requests = std::max(world_.counts.peak_waiting_requests, count);
  if (count > kMaxWaitingRequests) {
    violate(Check::request_rate, host_name(host.index) + " exceeds the request rate of a waiter");
  }
}

void Checks::on_wakeup(const Host& host, std::uint64_t inputs, std::uint64_t effects) {
  if (inputs > 0 || effects > 0) return;
  std::deque<TimePoint>& wakeups = state_of(host).idle_wakeups;
  slide(wakeups, world_.schedule.now(), Duration::seconds(1));
  world_.counts.peak_idle_wakeups = std::max(world_.counts.peak_idle_wakeups, wakeups.size());
  if (wakeups.size() > kMaxIdleWakeups) {
    violate(Check::busy_loop, host_name(host.index) + " exceeds the idle wakeup limit");
  }
}

}  // namespace redlock::sim
