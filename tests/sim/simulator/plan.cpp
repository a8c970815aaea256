#include "sim/simulator/plan.h"

#include "sim/simulator/schedule.h"

namespace redlock::sim {
namespace {

/// Chooses among all faults that the assumptions in plan.h allow.
void choose_faults(Plan& plan, Rng& rng) {
  plan.resets = !rng.one_in(4);
  plan.partitions = !rng.one_in(4);
  plan.hangs = !rng.one_in(3);
  plan.crashes = rng.one_in(2);
  plan.pauses = !rng.one_in(3);
  plan.max_suspension = plan.timing.ttl * 3;
  plan.deaths = !rng.one_in(3);
  plan.slow_one_in = rng.one_in(3) ? 0 : 12;
}

void choose_network(Plan& plan, Rng& rng) {
  static constexpr std::int64_t kDelays[] = {1, 2, 5, 10, 20};
  plan.max_delay = Duration::milliseconds(kDelays[rng.draw() % 5]);
}

/// Enables data loss only in configurations that tolerate it.
void choose_data_loss(Plan& plan, Rng& rng) {
  if (!plan.crashes) return;
  switch (rng.between(0, 2)) {
    case 0:
      break;
    case 1:
      plan.data_loss = DataLoss::limited;
      break;
    default:
      plan.data_loss = DataLoss::any;
      plan.min_uptime = plan.timing.ttl;
      break;
  }
  // Also cover a minimum uptime without data loss.
  if (rng.one_in(8)) plan.min_uptime = plan.timing.ttl;
  // Without data loss, fencing does not depend on the wall clocks.
  plan.max_wall_skew = plan.data_loss == DataLoss::none ? Duration::seconds(600) : Duration();
}

void choose_occurrences(Plan& plan, Rng& rng) {
  plan.occurrences.resize(static_cast<std::size_t>(rng.between(2, 6)));
  for (std::uint32_t& limit : plan.occurrences)
    limit = static_cast<std::uint32_t>(rng.between(0, 3));
}

}  // namespace

Plan plan_from_seed(std::uint64_t seed) {
  static constexpr std::size_t kServers[] = {1, 1, 2, 3, 3, 3, 3, 3, 5, 5, 5, 4, 7};
  static constexpr std::int64_t kTtls[] = {500, 1000, 1000, 1000, 3000};
  Rng rng(seed * 2 + 1);
  Plan plan;
  plan.seed = seed;
  plan.servers = kServers[rng.draw() % 13];
  plan.hosts = static_cast<std::size_t>(rng.between(2, 4));
  plan.timing = core::Timing::for_ttl(Duration::milliseconds(kTtls[rng.draw() % 5]));
  plan.fault_period = plan.timing.ttl * rng.between(8, 20);
  choose_network(plan, rng);
  choose_faults(plan, rng);
  plan.max_wall_skew = Duration::seconds(600);
  if (rng.one_in(3)) {
    plan.fault_scope = rng.one_in(2) ? FaultScope::minority : FaultScope::rolling;
    plan.pauses = plan.deaths = false;
    plan.slow_one_in = plan.fault_scope == FaultScope::rolling ? 0 : plan.slow_one_in;
    plan.crashes = true;
  }
  choose_data_loss(plan, rng);
  plan.signals = rng.one_in(3);
  plan.clock_jumps = rng.one_in(3);
  plan.wait_timeouts = rng.one_in(3);
  plan.max_run = rng.one_in(4);
  if (rng.one_in(4)) {
    plan.slots = static_cast<std::uint32_t>(rng.between(2, kMaxSlots));
    plan.hosts += plan.slots - 1;
  }
  return plan;
}

Plan occurrence_plan_from_seed(std::uint64_t seed) {
  Plan plan = plan_from_seed(seed);
  Rng rng(seed * 2);
  plan.slots = 1;
  plan.runs_each = 5;
  choose_occurrences(plan, rng);
  if (rng.one_in(4)) plan.fault_period = Duration();
  return plan;
}

Plan stop_plan_from_seed(std::uint64_t seed) {
  Plan plan = occurrence_plan_from_seed(seed);
  plan.stops = plan.signals = plan.max_run = true;
  return plan;
}

Plan reporting_plan_from_seed(std::uint64_t seed) {
  Plan plan = occurrence_plan_from_seed(seed);
  Rng rng(~(seed * 2));
  plan.wait_timeouts = true;
  plan.job_pauses = plan.fault_scope == FaultScope::all && rng.one_in(2);
  while (plan.occurrences.size() < 7)
    plan.occurrences.push_back(static_cast<std::uint32_t>(rng.between(0, 2)));
  return plan;
}

Plan late_plan_from_seed(std::uint64_t seed) {
  Plan plan = reporting_plan_from_seed(seed);
  plan.late_runs = true;
  return plan;
}

Plan outage_plan_from_seed(std::uint64_t seed) {
  Plan plan = reporting_plan_from_seed(seed);
  plan.late_runs = seed % 2 == 0;
  plan.outage_limits = true;
  return plan;
}

Plan long_lease_plan_from_seed(std::uint64_t seed) {
  Plan plan = outage_plan_from_seed(seed);
  const auto factor = static_cast<std::int64_t>(2 + seed % 9);
  plan.servers = 1;
  plan.timing.auto_extension = plan.timing.ttl * (factor - 1);
  plan.timing.ttl = plan.timing.ttl * factor;
  plan.fault_period = plan.fault_period * factor;
  plan.min_uptime = plan.min_uptime * factor;
  return plan;
}

Plan dead_holder_plan_from_seed(std::uint64_t seed) {
  Plan plan = seed % 4 < 2 ? outage_plan_from_seed(seed / 2) : long_lease_plan_from_seed(seed / 2);
  if (seed % 2 == 0) {
    plan.slow_one_in = 0;
    plan.crashes = plan.hangs = plan.resets = plan.partitions = plan.pauses = false;
    plan.signals = plan.job_pauses = plan.clock_jumps = false;
    plan.fault_period = plan.timing.ttl * 20;
  }

  plan.seed = seed;
  plan.fault_scope = FaultScope::all;
  plan.deaths = plan.scheduled_runs = true;
  return plan;
}

Plan write_fault_plan_from_seed(std::uint64_t seed) {
  const bool has_slots = seed % 3 != 0;
  Plan plan = has_slots ? plan_from_seed(seed) : outage_plan_from_seed(seed);
  if (has_slots) {
    plan.slots = static_cast<std::uint32_t>(1 + seed % 3);
    plan.hosts += 1;
    plan.runs_each = 5;
  }

  plan.write_faults = plan.wait_timeouts = true;
  plan.fault_scope = FaultScope::all;
  plan.fault_period = plan.fault_period + plan.timing.connect_timeout;
  return plan;
}

Plan healthy_plan_from_seed(std::uint64_t seed) {
  static constexpr std::size_t kServers[] = {1, 1, 3, 3, 3, 5};
  Rng rng(seed * 2 + 1);
  Plan plan;
  plan.seed = seed;
  plan.busy = true;
  plan.timing = core::Timing::for_ttl(core::kDefaultTtl);
  plan.servers = kServers[rng.draw() % std::size(kServers)];
  plan.slots = static_cast<std::uint32_t>(rng.between(1, kMaxSlots));
  plan.hosts = plan.slots + static_cast<std::size_t>(rng.between(1, 5));

  plan.max_delay = plan.max_connect_time = rng.ms_between(1, 5);
  if (rng.one_in(2)) plan.min_hold = rng.ms_between(0, 1500);
  if (rng.one_in(3)) plan.replica_delay = rng.ms_between(50, 200);
  if (!rng.one_in(4)) plan.max_distance = rng.ms_between(0, 80);
  return plan;
}

Plan failed_minority_plan_from_seed(std::uint64_t seed) {
  Plan plan = healthy_plan_from_seed(seed);
  Rng rng(seed * 2);
  plan.servers = rng.one_in(3) ? 5 : 3;
  plan.failed_servers = 1 + rng.draw() % (plan.servers / 2);
  plan.fault_scope = FaultScope::minority;
  plan.fault_period = Duration::seconds(60);
  plan.replica_delay = Duration();  // see the assumptions in plan.h
  if (rng.one_in(2)) return plan;

  plan.slots = 1;
  choose_occurrences(plan, rng);
  return plan;
}

Plan failed_majority_plan_from_seed(std::uint64_t seed) {
  Rng rng(seed * 2 + 1);
  Plan plan;
  plan.seed = seed;
  plan.starts_in_outage = true;
  plan.timing = core::Timing::for_ttl(core::kDefaultTtl);
  plan.hosts = static_cast<std::size_t>(rng.between(2, 5));
  plan.runs_each = 1;

  plan.servers = rng.one_in(3) ? 5 : 3;
  plan.failed_servers = plan.servers - 1 - rng.draw() % (plan.servers / 2);
  plan.fault_period = Duration::seconds(90);
  plan.max_delay = plan.max_connect_time = rng.ms_between(1, 5);
  if (rng.one_in(2)) plan.max_distance = rng.ms_between(0, 80);

  if (rng.one_in(2)) {
    plan.occurrences = {1};
  } else if (rng.one_in(2)) {
    plan.slots = static_cast<std::uint32_t>(rng.between(2, kMaxSlots));
  }
  return plan;
}

}  // namespace redlock::sim
