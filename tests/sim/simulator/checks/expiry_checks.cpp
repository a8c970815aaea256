#include "sim/simulator/checks/expiry_checks.h"

#include <algorithm>

#include "sim/simulator/world.h"

namespace redlock::sim {
namespace {

/// How long an attempt that has begun in time may continue.
constexpr Duration kLastAttempt = Duration::milliseconds(250);

/// Allows for the drift of the clocks, for late timers, and for the delays of one attempt.
Duration margin_of(const Plan& plan) {
  return plan.timing.ttl / 50 + plan.max_connect_time + plan.max_delay * 6 +
         plan.max_runner_latency * 2;
}

}  // namespace

bool ExpiryChecks::has_only_deaths() const {
  const Plan& plan = world_.plan;
  return plan.scheduled_runs && plan.slow_one_in == 0 &&
         !(plan.crashes || plan.hangs || plan.resets || plan.partitions || plan.pauses ||
           plan.signals || plan.job_pauses || plan.clock_jumps);
}

bool ExpiryChecks::has_waited(const Host& host) const {
  return waiting_runs_.contains(host.run_id());
}

void ExpiryChecks::on_attempt(const Host& host) {
  if (!host.run()->lease().awaits_expiry() || host.was_paused()) return;

  // The request of the last attempt can be delayed by a slow reply to the previous one.
  const Duration limit =
      host.command().next_time * 101 / 100 + margin_of(world_.plan) + kLastAttempt;
  if (world_.schedule.now() > host.began() + limit)
    world_.checks.violate(Check::wait, host_name(host.index) + " waits past its next time");
}

void ExpiryChecks::check_wait(const Host& host) {
  if (host.run() == nullptr || !host.run()->lease().awaits_expiry()) return;
  if (!waiting_runs_.insert(host.run_id()).second) return;
  ++world_.counts.awaited_expiries;

  const std::string& holder = host.run()->lease().last_held()->holder.id;
  const auto is_live_holder = [&holder](const auto& other) {
    return other->run() != nullptr && run_name(other->run_id()) == holder &&
           other->run()->lease().state() == core::Lease::State::holding;
  };
  if (has_only_deaths() && std::ranges::any_of(world_.hosts, is_live_holder))
    world_.checks.violate(Check::wait, host_name(host.index) + " waits for a live holder");
}

void ExpiryChecks::on_runner_killed(const Host& host) {
  if (host.guard.job_alive()) killed_at_.emplace(run_name(host.run_id()), world_.schedule.now());
}

void ExpiryChecks::on_key_set(std::uint64_t run) {
  std::erase_if(killed_at_, [run](const auto& holder) { return holder.first != run_name(run); });
}

void ExpiryChecks::on_run_end(const Host& host, const core::Verdict& verdict) {
  const core::Lease& lease = host.run()->lease();
  if (!has_only_deaths() || verdict.ending != core::Ending::held || !lease.last_held()) return;
  const auto killed = killed_at_.find(lease.last_held()->holder.id);
  if (killed == killed_at_.end()) return;

  const Command& command = host.command();
  const core::Timing& timing = world_.plan.timing;
  const Duration margin = margin_of(world_.plan);
  // With -w, the last attempt can be aborted, so the one before it must have seen the dead holder.
  const TimePoint seen_at =
      std::min(host.attempt_began(), host.when(lease.last_held()->received_at));
  const bool is_evident =
      killed->second + timing.renew_interval + timing.node_timeout + margin < seen_at;
  const bool ends_in_time = killed->second + timing.ttl + margin < host.began() + command.next_time;
  const bool has_attempt =
      command.max_starts == 0 || lease.other_starts().size() < command.max_starts;
  const bool is_left_to_poll = command.is_polled && lease.is_held_for_occurrence();
  if (is_evident && ends_in_time && has_attempt && !is_left_to_poll)
    world_.checks.violate(Check::missed_run, host_name(host.index) + " yields to a dead holder");
}

}  // namespace redlock::sim
