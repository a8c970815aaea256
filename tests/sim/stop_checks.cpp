#include "sim/stop_checks.h"

#include <csignal>
#include <utility>

#include "sim/host.h"
#include "sim/world.h"

namespace redlock::sim {

void StopChecks::on_run_start(const Host& host) {
  runs_[host.index] = {};
}

void StopChecks::on_signal(const Host& host, int number) {
  Facts& facts = runs_[host.index];
  facts.got_signal |= number == SIGTERM || number == SIGHUP;
  if (number != SIGTERM) return;

  facts.got_term = true;
  facts.got_term_after_exit |= facts.has_exited;
  // A paused guard has not reported the end of a step yet.
  facts.got_term_during_work |=
      !facts.has_exited || host.guard.step_alive() || host.guard.process.paused();
}

void StopChecks::on_signal_sent(const Host& host) {
  if (runs_[host.index].is_waiting)
    world_.checks.violate(Check::late_signal, host_name(host.index) + " signals an awaited step");
}

void StopChecks::on_job_end(const Host& host, core::CommandStatus status) {
  Facts& facts = runs_[host.index];
  facts.has_exited = true;
  facts.exited_with_0 = !status.signalled && status.value == 0;
  facts.was_delayed = host.guard.process.paused();
}

void StopChecks::on_wait(const Host& host) {
  Facts& facts = runs_[host.index];
  facts.is_waiting = true;

  const bool is_after_max_run = host.run()->supervision().max_run_reached();
  ++(is_after_max_run ? world_.counts.awaited_survivors : world_.counts.awaited_steps);
  if (!facts.got_signal && !is_after_max_run)
    world_.checks.violate(Check::needless_wait, host_name(host.index) + " was not stopped");
}

void StopChecks::on_release(const Host& host, const core::Request& request) {
  Facts& facts = runs_[host.index];
  if (!facts.has_exited || std::exchange(facts.has_released, true)) return;

  const core::Verdict& verdict = request.end->verdict;
  check_result(host, verdict);

  const bool deletes_key = !request.keep.is_infinite();
  const bool has_survivor = verdict.ending == core::Ending::survivors && deletes_key;
  if (host.guard.step_alive() && (has_survivor || must_keep_lock(host, verdict)))
    world_.checks.violate(Check::early_release, host_name(host.index) + " leaves its step");
}

void StopChecks::check_result(const Host& host, const core::Verdict& verdict) {
  const Facts& facts = runs_[host.index];
  const bool has_occurrence = !host.command().occurrence.empty();
  if (has_occurrence && verdict.is_success() && host.guard.was_interrupted())
    world_.checks.violate(Check::false_success, host_name(host.index) + " was stopped");

  if (!facts.exited_with_0 || verdict.ending != core::Ending::command_killed) return;
  ++world_.counts.stopped_attempts;
  if (!has_occurrence || (!facts.got_term_during_work && !facts.was_delayed))
    world_.checks.violate(Check::false_stop, host_name(host.index) + " has succeeded");
}

bool StopChecks::must_keep_lock(const Host& host, const core::Verdict& verdict) {
  const Facts& facts = runs_[host.index];
  // A runner that was paused may have lost its lease, and cannot tell when a signal has arrived.
  const bool has_lease = verdict.ending != core::Ending::lost && !host.was_paused() &&
                         host.local() < host.guard.page().stop &&
                         host.local() < host.run()->lease().valid_until();
  if (!has_lease || host.guard.dead() || facts.was_delayed) return false;

  const bool has_reached_max_run = host.run()->supervision().max_run_reached();
  if (verdict.ending == core::Ending::survivors) return has_reached_max_run && !facts.got_term;
  return host.guard.was_interrupted() && !facts.got_term_after_exit && !has_reached_max_run;
}

}  // namespace redlock::sim
