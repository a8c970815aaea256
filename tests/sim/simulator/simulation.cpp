#include "sim/simulator/simulation.h"

#include <algorithm>

#include "sim/simulator/fault_injector.h"

namespace redlock::sim {
namespace {

Job random_job(World& world) {
  Rng& rng = world.rng;
  const Duration ttl = world.plan.timing.ttl;
  Job job;
  job.duration = rng.up_to(rng.one_in(3) ? ttl / 10 : ttl * 4);
  job.exits_on_signal = !rng.one_in(3);
  job.exit_delay = rng.up_to(ttl * 2 / 5);
  // Where no loss is allowed, startup must be shorter than the grace period after a signal.
  const Duration slow =
      world.plan.fault_scope == FaultScope::all ? ttl * 2 / 5 : world.plan.timing.kill_after / 2;
  job.max_start_delay = rng.up_to(rng.one_in(10) ? slow : Duration::milliseconds(3));
  if (!world.plan.stops) return job;

  job.handles_signals = rng.one_in(2);
  job.is_child_unkillable = rng.one_in(2);
  // The guard reports an unkillable process after a little more than two seconds.
  if (rng.one_in(2))
    job.child = rng.up_to(job.is_child_unkillable ? Duration::seconds(5) : ttl * 2);
  return job;
}

void choose_occurrence(World& world, Command& command) {
  Rng& rng = world.rng;
  const std::vector<std::uint32_t>& limits = world.plan.occurrences;
  // Advancing through the IDs makes concurrent runs likely to share one that is not finished.
  const std::size_t index = (world.counts.runs / world.plan.hosts + rng.draw() % 2) % limits.size();
  command.occurrence = std::to_string(index);
  command.max_starts = limits[index];
  command.job.status = rng.one_in(2) ? 1 : 0;
  command.job.executable = !rng.one_in(8);
  if (!world.plan.late_runs || rng.one_in(4)) return;
  // Late from the beginning, during the first attempt, or during a wait.
  const Duration span = rng.one_in(2) ? world.plan.max_connect_time * 4 : world.plan.timing.ttl * 3;
  command.late_in = rng.up_to(span) - world.plan.max_connect_time;
}

/// A wait that ends during the first attempt looks like an outage, so it allows for one attempt:
/// the connection, the acquire, and the renewal that raises the fencing counters.
Command busy_command(World& world) {
  Rng& rng = world.rng;
  const Plan& plan = world.plan;
  const Duration write = plan.max_distance + plan.max_delay * 2 + plan.replica_delay;
  const Duration attempt = plan.max_distance + plan.max_connect_time + write * 2;

  Command command;
  command.runs_unlocked = true;
  command.job.duration = rng.ms_between(0, 300);
  command.wait = rng.one_in(5) ? Duration() : attempt + rng.ms_between(25, 1200);
  if (!plan.occurrences.empty()) choose_occurrence(world, command);
  return command;
}

/// No other limit of a scheduled run is later than its next time.
void add_schedule(World& world, Command& command) {
  Rng& rng = world.rng;
  const Duration ttl = world.plan.timing.ttl;
  const Duration next_time = rng.up_to(rng.one_in(3) ? ttl : ttl * 5);
  command.next_time = std::clamp(command.late_in.value_or(next_time), Duration(), next_time);
  command.wait = rng.one_in(3) ? rng.up_to(next_time) : Duration();
  command.outage_limit = std::min(command.outage_limit, command.next_time);
  command.is_polled = command.late_in && command.wait == Duration();
}

Command random_command(World& world) {
  Rng& rng = world.rng;
  const Plan& plan = world.plan;
  if (plan.busy) return busy_command(world);

  const Duration ttl = plan.timing.ttl;
  Command command;
  command.job = random_job(world);
  if (plan.wait_timeouts && rng.one_in(2)) {
    command.wait = rng.one_in(2) ? Duration() : rng.up_to(ttl * 3);
  }
  if (plan.max_run && rng.one_in(2)) command.max_run = rng.up_to(ttl * 2);
  command.kill_after_signal = rng.one_in(2);
  if (plan.stops && rng.one_in(2))
    command.leftover = rng.one_in(2) ? core::Leftover::kill : core::Leftover::release;
  if (!plan.occurrences.empty() && !rng.one_in(6)) choose_occurrence(world, command);
  if (plan.outage_limits && !rng.one_in(4)) {
    const Duration limit = rng.up_to(rng.one_in(2) ? ttl * 3 : ttl * 30);
    command.outage_limit = std::clamp(command.late_in.value_or(limit), Duration(), limit);
  }
  if (plan.scheduled_runs && !command.occurrence.empty()) add_schedule(world, command);
  return command;
}

/// A crontab line with --on-error run. It may have -w, and with an occurrence, --max-delay.
Command outage_command(World& world) {
  Rng& rng = world.rng;
  Command command;
  command.runs_unlocked = true;
  command.job.duration = rng.ms_between(0, 300);
  command.wait = rng.one_in(2) ? Duration() : rng.ms_between(1000, 60'000);
  if (world.plan.occurrences.empty()) return command;

  command.occurrence = "0";
  command.max_starts = world.plan.occurrences.front();
  if (rng.one_in(2)) command.late_in = rng.ms_between(3000, 30'000);
  return command;
}

/// Starts the same command on all hosts, as cron does. --max-delay ends at the same time for all.
void start_together(World& world) {
  const Command line = outage_command(world);
  const Duration spread = Duration::milliseconds(world.rng.one_in(2) ? 10 : 1000);

  for (const auto& host : world.hosts) {
    const Duration delay = world.rng.up_to(spread);
    Command command = line;
    if (line.late_in) {
      command.late_in = *line.late_in - delay;
      command.fallback = *command.late_in - Duration::seconds(1);
    }
    world.schedule.in(delay, [&host, command] { host->begin(command); });
  }
}

void start_first_runs(World& world) {
  if (world.plan.starts_in_outage) return start_together(world);

  for (const auto& host : world.hosts) {
    world.schedule.in(world.rng.ms_between(0, 300),
                      [&world, &host] { host->begin(random_command(world)); });
  }
}

void run_for(World& world, Duration span) {
  const TimePoint end = world.schedule.now() + span;
  world.schedule.at(end, [] {});
  while (world.checks.violations().empty() && world.step(end)) {
  }
}

/// A dead holder is reported by the next run that reaches the servers after its lease has expired.
void check_reports(World& world) {
  world.on_run_over = nullptr;
  const TimePoint faults_end = TimePoint() + world.plan.fault_period;
  run_for(world,
          std::max(faults_end - world.schedule.now(), Duration()) + world.checks.progress_limit());
  if (!world.checks.violations().empty()) return;
  world.hosts.front()->begin(
      {.wait = Duration(), .job = {.duration = Duration()}, .occurrence = "next"});
  run_for(world, world.plan.timing.connect_timeout * 2);
  if (world.checks.violations().empty()) world.checks.reports.check_all_reported();
}

}  // namespace

Report run_simulation(const Plan& plan, bool readable) {
  World world(plan, readable);
  FaultInjector injector(world);
  std::vector<int> left(plan.hosts, plan.runs_each);
  world.on_run_over = [&](Host& host) {
    if (--left[host.index] <= 0) return;
    world.schedule.in(world.rng.ms_between(0, plan.busy ? 50 : 800),
                      [&] { host.begin(random_command(world)); });
  };
  start_first_runs(world);
  injector.begin();
  const Duration polling = plan.job_pauses ? world.checks.progress_limit() : Duration();
  const TimePoint end = TimePoint() + plan.fault_period + plan.timing.ttl * 100 + polling;
  while (world.checks.violations().empty() &&
         std::any_of(left.begin(), left.end(), [](int runs) { return runs > 0; })) {
    if (!world.step(end)) {
      world.checks.violate(Check::liveness, "a host did not complete its runs");
    }
  }
  if (!plan.occurrences.empty()) check_reports(world);
  return {world.checks.violations(), world.trace.hash(), world.trace.lines(), world.counts};
}

}  // namespace redlock::sim
