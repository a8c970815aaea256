// Checks of runs and jobs: mutual exclusion, timeouts and progress.
#include "sim/simulator/checks/checks.h"

#include <algorithm>

#include "sim/simulator/host.h"
#include "sim/simulator/world.h"

namespace redlock::sim {

const char* name_of(Check check) {
  static constexpr const char* kNames[kChecks] = {
      "exclusion",       "validity",      "early start",    "outlived",         "foreign key",
      "leaked key",      "heal",          "fencing",        "pending requests", "request rate",
      "busy loop",       "wait",          "liveness",       "false loss",       "early exit",
      "history",         "missed run",    "silent miss",    "false held",       "false outage",
      "missed fallback", "repeated",      "start limit",    "false start",      "false done",
      "false exhausted", "false late",    "false recorded", "late skip",        "false paused",
      "unreported",      "false success", "false stop",     "early release",    "needless wait",
      "late signal"};
  return kNames[static_cast<int>(check)];
}

void Checks::violate(Check check, const std::string& text) {
  violations_.push_back({check, std::string(name_of(check)) + ": " + text});
  world_.record(Trace::kNone, violations_.back().text);
}

Checks::RunState& Checks::state_of(const Host& host) {
  RunState& state = runs_[host.index];
  state.servers.resize(std::max(world_.servers.size(), host.links.size()));
  return state;
}

void Checks::after_step() {
  for (const auto& host : world_.hosts) {
    check_validity(*host);
    check_job(*host);
    expiries.check_wait(*host);
  }
  check_progress();
}

// --- runs

void Checks::on_run_start(const Host& host) {
  runs_[host.index] = RunState();
  state_of(host).began = host.local();
  join_contest(host);
  stops.on_run_start(host);
}

void Checks::granted(const Host& host) {
  reports.on_granted(host);
  state_of(host).granted = true;
  state_of(host).granted_at = world_.schedule.now();
}

void Checks::on_run_end(const Host& host, const core::Verdict& verdict) {
  const std::string name = host_name(host.index);
  const bool survivors = verdict.ending == core::Ending::survivors;
  if (host.guard.job_alive() && !survivors)
    violate(Check::early_exit, name + " ends before its job");
  if (verdict.ending == core::Ending::lost) check_loss(host);
  check_wait(host, verdict);
  leave_contest(host, verdict);
  if (verdict.ending == core::Ending::held) check_held(host);
  occurrences.on_run_end(host, verdict);
  reports.on_run_end(host, verdict);
  expiries.on_run_end(host, verdict);
  if (!survivors) check_leaked_keys(host);
}

void Checks::check_loss(const Host& host) {
  ++world_.counts.losses;
  if (world_.plan.fault_scope == FaultScope::all) return;
  // Other runs may have held the other servers. The job must then stop, although a majority is up.
  if (state_of(host).lost_bare_quorum) return;
  // A server that was below the minimum uptime at acquisition does not count as available.
  const std::int64_t required_uptime =
      (world_.plan.min_uptime.ms() + world_.plan.timing.ttl.ms()) / 1000 + 3;
  const bool all_eligible =
      std::all_of(world_.servers.begin(), world_.servers.end(), [&](const auto& server) {
        return world_.plan.min_uptime == Duration() || server->uptime_seconds() > required_uptime;
      });
  if (!all_eligible) return;
  violate(Check::false_loss,
          host_name(host.index) + " loses its lease while a majority is healthy");
}

/// A run must end within its wait or connect timeout, or else its outage limit or, behind a dead
/// holder, its next time, plus the time for the last attempt.
void Checks::check_wait(const Host& host, const core::Verdict& verdict) {
  const bool gave_up = verdict.ending == core::Ending::held ||
                       verdict.ending == core::Ending::paused ||
                       verdict.ending == core::Ending::unavailable;
  if (!gave_up) return;
  ++world_.counts.gave_up;
  const Duration elapsed = world_.schedule.now() - host.began();
  if (verdict.ending == core::Ending::unavailable &&
      elapsed < host.command().outage_limit * 99 / 100)
    violate(Check::wait, host_name(host.index) + " gives up before its outage limit");
  // A pause, or a job that could not be started in time, may extend the wait.
  if (host.was_paused() || state_of(host).granted) return;
  const core::Timing& timing = world_.plan.timing;
  const Duration wait = host.command().wait;
  Duration limit =
      std::max(wait > Duration() ? wait : timing.connect_timeout, host.command().outage_limit) +
      Duration::milliseconds(450);
  if (expiries.has_waited(host))
    limit = std::max(limit, host.command().next_time * 101 / 100 + Duration::milliseconds(450));
  // These can be long enough for the drift of the host's clock to matter.
  limit = limit + std::max(host.command().outage_limit / 100, wait / 250);
  // "Several servers" in redlock-run-servers(7) allows this additional time.
  if (!host.command().occurrence.empty() && world_.servers.size() > 1)
    limit = limit + timing.node_timeout * 2;
  if (elapsed > limit) {
    violate(Check::wait, host_name(host.index) + " gives up too late");
  }
}

// --- jobs

std::uint32_t Checks::slot_of(const Host& host) const {
  return core::slot_of(host.attempt(), world_.plan.slots);
}

void Checks::on_job_start(const Host& host, std::uint64_t fence) {
  const std::string name = host_name(host.index);
  ++world_.counts.jobs;
  contest_.job_ran = true;
  world_.record(host.index, "job starts");
  idle_since_ = TimePoint::never();
  Slot& slot = slots_[slot_of(host)];
  if (slot.working) {
    violate(Check::exclusion, name + " starts a job concurrently with " + host_name(*slot.working));
  }
  slot.working = host.index;
  state_of(host).job_attempt = host.attempt();
  if (!state_of(host).granted) violate(Check::early_start, name + " starts a job without a lease");
  if (fence <= slot.last_fence && fencing_applies(host)) {
    violate(Check::fencing, name + " has token " + std::to_string(fence) + " after " +
                                std::to_string(slot.last_fence));
  }
  slot.last_fence = std::max(slot.last_fence, fence);
  slot.last_job_start = world_.schedule.now();
  occurrences.on_job_start(host);
  reports.on_job_start(host);
}

bool Checks::fencing_applies(const Host& host) const {
  if (!counter_lost_) return true;
  return world_.plan.max_wall_skew == Duration() &&
         host.attempt_began() > slots_[slot_of(host)].last_job_start + Duration::milliseconds(100);
}

void Checks::on_job_end(const Host& host, core::CommandStatus status) {
  world_.record(host.index, "job exits");
  const bool is_complete = !status.signalled && !host.guard.was_interrupted();
  if (is_complete && status.value == 0) occurrences.on_job_success(host);
  if (is_complete) reports.on_job_complete(host);
  stops.on_job_end(host, status);
  for (Slot& slot : slots_) {
    if (slot.working == host.index) slot.working.reset();
  }
}

void Checks::check_job(const Host& host) {
  if (!host.guard.job_alive() || host.local() <= host.guard.job_must_be_dead_at()) return;
  violate(Check::outlived, "the job of " + host_name(host.index) + " outlives its lease");
}

// --- progress

/// Allows for a dead holder's key to expire or restarted servers to reach the minimum uptime, plus
/// backoff after a collision and a few attempts.
Duration Checks::progress_limit() const {
  const Plan& plan = world_.plan;
  const Duration ttl = plan.timing.ttl + plan.timing.ttl / 50;
  const Duration uptime =
      plan.min_uptime > Duration() ? plan.min_uptime + Duration::seconds(2) : Duration();
  const Duration max_backoff = Duration::seconds(plan.outage_limits ? 5 : 3);
  // No notification is sent if a pause is replaced by a shorter one, so the waiters have to poll.
  const Duration max_poll = Duration::seconds(plan.job_pauses ? 61 : 0);
  return std::max(ttl, uptime) + max_poll + max_backoff + Duration::milliseconds(1500);
}

void Checks::check_progress() {
  // A run without an attempt left needs no lock. Until its outage limit, it may wait for a result.
  const auto awaits_result = [this](const Host& host) {
    const Command& command = host.command();
    return command.max_starts > 0 && state_of(host).other_starts.size() >= command.max_starts &&
           world_.schedule.now() < host.began() + command.outage_limit;
  };
  const auto is_waiting = [&awaits_result](const auto& host) {
    return host->run() != nullptr && !host->runner.paused() &&
           host->run()->supervision().state() == core::Supervision::State::waiting &&
           host->command().wait.is_infinite() && !awaits_result(*host);
  };
  const auto is_holding = [](const auto& host) {
    return host->guard.job_alive() || host->guard.exists();
  };
  const bool idle = world_.faults_ended_at() <= world_.schedule.now() &&
                    std::any_of(world_.hosts.begin(), world_.hosts.end(), is_waiting) &&
                    std::count_if(world_.hosts.begin(), world_.hosts.end(), is_holding) <
                        static_cast<std::ptrdiff_t>(world_.plan.slots);
  if (!idle) {
    idle_since_ = TimePoint::never();
  } else if (idle_since_.is_never()) {
    idle_since_ = world_.schedule.now();
  } else if (world_.schedule.now() - idle_since_ > progress_limit()) {
    violate(Check::liveness, "no waiter acquires the free lock");
  }
}

}  // namespace redlock::sim
