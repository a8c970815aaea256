#include "sim/simulator/checks/stop_checks.h"

#include <csignal>
#include <utility>

#include "sim/simulator/host.h"
#include "sim/simulator/world.h"

namespace redlock::sim {

namespace {

/// The manual's 10 s, less a margin for the drift of the host's clock.
constexpr Duration kHupWindow = Duration::milliseconds(9'800);

}  // namespace

void StopChecks::on_run_start(const Host& host) {
  runs_[host.index] = {};
}

void StopChecks::on_signal(const Host& host, int number) {
  Facts& facts = runs_[host.index];
  facts.got_signal |= number == SIGTERM || number == SIGHUP;
  if (number == SIGHUP) facts.hup_at = world_.schedule.now();
  if (number != SIGTERM) return;

  facts.got_term = true;
  facts.got_stop_during_work |= may_be_working(host);
}

void StopChecks::on_hangup(const Host& host) {
  on_signal(host, SIGHUP);
  runs_[host.index].got_stop_during_work |= may_be_working(host);
}

/// A paused guard has not reported the end of a child yet. One that finds an unread HUP cannot tell
/// whether the runner's later signals have preceded the end.
bool StopChecks::may_be_working(const Host& host) {
  return runs_[host.index].exited_at.is_never() || host.guard.child_alive() ||
         host.guard.process.paused() || host.has_pending_termination();
}

void StopChecks::on_signal_sent(const Host& host) {
  if (runs_[host.index].has_keeper)
    world_.checks.violate(Check::late_signal, host_name(host.index) + " signals a survivor");
}

void StopChecks::on_job_end(const Host& host, core::CommandStatus status) {
  Facts& facts = runs_[host.index];
  facts.exited_at = world_.schedule.now();
  facts.exited_with_0 = !status.signalled && status.value == 0;
  facts.was_stopped = facts.got_term || facts.exited_at < facts.hup_at + kHupWindow;
  facts.was_delayed = host.guard.process.paused();
}

void StopChecks::on_leftover(const Host& host) {
  ++world_.counts.awaited_children;
  if (!runs_[host.index].got_signal)
    world_.checks.violate(Check::needless_wait, host_name(host.index) + " was not stopped");
}

void StopChecks::on_keeper(const Host& host, const core::Request& request) {
  Facts& facts = runs_[host.index];
  if (!std::exchange(facts.has_keeper, true)) ++world_.counts.keepers;
  if (request.end) facts.first_result = request.end;

  if (!request.keep.is_infinite() && request.end)
    world_.checks.violate(Check::early_release, host_name(host.index) + " frees its keeper's key");
}

void StopChecks::on_release(const Host& host, const core::Request& request) {
  Facts& facts = runs_[host.index];
  if (facts.exited_at.is_never() || std::exchange(facts.has_released, true)) return;

  const core::RunEnd& end = request.end.value();
  check_result(host, end.verdict);
  const std::optional<core::RunEnd>& first = facts.first_result;
  if (first && (first->took != end.took || first->verdict.ending != end.verdict.ending))
    world_.checks.violate(Check::false_stop, host_name(host.index) + " stores two results");

  const bool deletes_key = !request.keep.is_infinite();
  const bool has_survivor = end.verdict.ending == core::Ending::survivors && deletes_key;
  if (host.guard.child_alive() && (has_survivor || must_keep_lock(host, end.verdict)))
    world_.checks.violate(Check::early_release, host_name(host.index) + " leaves its child");
}

void StopChecks::check_result(const Host& host, const core::Verdict& verdict) {
  const Facts& facts = runs_[host.index];
  const bool has_occurrence = !host.command().occurrence.empty();
  if (has_occurrence && verdict.is_success() && host.guard.was_interrupted())
    world_.checks.violate(Check::false_success, host_name(host.index) + " was stopped");

  if (!facts.exited_with_0 || verdict.ending != core::Ending::command_killed) return;
  ++world_.counts.stopped_attempts;
  if (!has_occurrence || (!facts.got_stop_during_work && !facts.was_delayed))
    world_.checks.violate(Check::false_stop, host_name(host.index) + " has succeeded");
}

bool StopChecks::must_keep_lock(const Host& host, const core::Verdict& verdict) {
  const Facts& facts = runs_[host.index];
  // A runner that was paused may have lost its lease, and cannot tell when a signal has arrived.
  const bool has_lease = verdict.ending != core::Ending::lost && !host.was_paused() &&
                         host.local() < host.guard.page().stop &&
                         host.local() < host.run()->lease().valid_until();
  if (!has_lease || host.guard.dead() || facts.was_delayed) return false;
  if (verdict.ending == core::Ending::survivors) return host.run()->supervision().max_run_reached();

  const Duration grace = world_.plan.timing.kill_after * 99 / 100;
  const bool may_release = host.command().leftover == core::Leftover::release &&
                           facts.exited_at + grace <= world_.schedule.now();
  return facts.was_stopped && !may_release;
}

}  // namespace redlock::sim
