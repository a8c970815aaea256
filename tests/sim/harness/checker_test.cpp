// Tests the checks: each injected defect must trigger the intended check, and the same simulation
// must pass without it.
#include <doctest/doctest.h>

#include <functional>

#include "sim/simulator/scenarios/check_scenario.h"
#include "sim/simulator/simulation.h"
#include "support/runner/test_size.h"

namespace redlock::sim {
namespace {

constexpr std::uint64_t kCheckerSeeds = 60;
/// The quick run continues beyond this number only until it has detected the defect.
const std::uint64_t kMinSeeds = test::full_or_quick<std::uint64_t>(kCheckerSeeds, 8);

/// The number of seeds for which `check` is the first violation after `inject_defect`. Requires
/// every seed to pass without the defect.
int count_detections(const Plan& baseline, Check check,
                     const std::function<void(Plan&)>& inject_defect) {
  int found = 0;
  for (std::uint64_t seed = 1; seed <= (found == 0 ? kCheckerSeeds : kMinSeeds); ++seed) {
    Plan plan = baseline;
    plan.seed = seed;
    const Report report = run_simulation(plan);
    REQUIRE_MESSAGE(report.violations.empty(),
                    "seed " << seed << ": " << report.violations[0].text);
    inject_defect(plan);
    const Report broken = run_simulation(plan);
    if (!broken.violations.empty() && broken.violations[0].check == check) ++found;
  }
  return found;
}

/// Many faults, all within the assumptions in plan.h.
Plan faulty_plan(std::size_t servers) {
  Plan plan;
  plan.servers = servers;
  plan.fault_period = Duration::seconds(12);
  plan.slow_one_in = 12;
  plan.max_wall_skew = Duration::seconds(600);
  plan.resets = plan.partitions = plan.hangs = plan.crashes = plan.pauses = plan.deaths = true;
  return plan;
}

Plan fault_free_plan(std::size_t servers) {
  Plan plan;
  plan.servers = servers;
  plan.fault_period = Duration::seconds(1);
  return plan;
}

TEST_CASE("the checks detect a wait for a dead holder that is missing or too long") {
  Plan plan = fault_free_plan(1);
  plan.timing.ttl = plan.timing.ttl * 5;
  plan.fault_period = Duration::seconds(100);
  plan.occurrences = {0, 0, 0, 0, 0, 0};
  plan.runs_each = 8;
  plan.deaths = plan.scheduled_runs = true;
  CHECK(count_detections(plan, Check::missed_run,
                         [](Plan& p) { p.broken.expiry_limit = Duration(); }) > 0);
  CHECK(count_detections(plan, Check::wait,
                         [](Plan& p) { p.broken.expiry_limit = Duration::seconds(60); }) > 0);
}

TEST_CASE("the exclusion check detects a quorum of only half the servers") {
  // Each host lists three of the four servers, so it treats two as a majority.
  Plan plan = fault_free_plan(4);
  plan.hosts = 2;
  CHECK(count_detections(plan, Check::exclusion,
                         [](Plan& p) { p.views = {{0, 1, 2}, {3, 2, 1}}; }) > 0);
}

TEST_CASE("the exclusion check detects a quorum of only half the servers with two slots") {
  Plan plan = fault_free_plan(4);
  plan.slots = 2;
  plan.hosts = 4;
  CHECK(count_detections(plan, Check::exclusion, [](Plan& p) {
          p.views = {{0, 1, 2}, {3, 2, 1}, {0, 1, 2}, {3, 2, 1}};
        }) > 0);
}

TEST_CASE("the foreign key check detects a release that ignores the token") {
  CHECK(count_detections(faulty_plan(1), Check::foreign_key,
                         [](Plan& p) { p.broken.release_ignores_token = true; }) > 0);
}

TEST_CASE("the foreign key check detects a renewal that ignores the token") {
  CHECK(count_detections(faulty_plan(1), Check::foreign_key,
                         [](Plan& p) { p.broken.renew_ignores_token = true; }) > 0);
}

TEST_CASE("the foreign key check detects an acquisition without NX") {
  CHECK(count_detections(faulty_plan(3), Check::foreign_key,
                         [](Plan& p) { p.broken.acquire_overwrites = true; }) > 0);
}

TEST_CASE("the validity check detects excessive clock drift") {
  // This check fails before any jobs overlap.
  CHECK(count_detections(faulty_plan(3), Check::validity,
                         [](Plan& p) { p.max_drift_ppm = 150'000; }) > 0);
}

TEST_CASE("the heal check detects a renewal that recreates a missing key") {
  Plan plan = faulty_plan(3);
  plan.data_loss = DataLoss::any;
  plan.min_uptime = plan.timing.ttl;
  plan.max_wall_skew = Duration();
  CHECK(count_detections(plan, Check::heal, [](Plan& p) { p.broken.renew_recreates = true; }) > 0);
}

TEST_CASE("the exclusion check detects servers that vote immediately after data loss") {
  Plan plan = faulty_plan(3);
  plan.data_loss = DataLoss::any;
  plan.min_uptime = plan.timing.ttl;
  plan.max_wall_skew = Duration();
  CHECK(count_detections(plan, Check::exclusion, [](Plan& p) { p.min_uptime = Duration(); }) > 0);
}

TEST_CASE("the fencing check detects counters that are not raised to the maximum") {
  CHECK(count_detections(faulty_plan(3), Check::fencing,
                         [](Plan& p) { p.broken.raise_is_ignored = true; }) > 0);
}

TEST_CASE("the fencing check detects a counter that is not incremented") {
  Plan plan = faulty_plan(1);
  CHECK(count_detections(plan, Check::fencing,
                         [](Plan& p) { p.broken.counter_not_incremented = true; }) > 0);
}

TEST_CASE("the outlived check detects a guard that ignores its deadlines") {
  CHECK(count_detections(faulty_plan(1), Check::outlived,
                         [](Plan& p) { p.broken.guard_ignores_deadlines = true; }) > 0);
}

TEST_CASE("the outlived check detects a kill that exceeds the margin") {
  CHECK(count_detections(faulty_plan(3), Check::outlived,
                         [](Plan& p) { p.max_kill_time = Duration::milliseconds(400); }) > 0);
}

TEST_CASE("the early start check detects a job started before the lease is granted") {
  CHECK(count_detections(fault_free_plan(3), Check::early_start,
                         [](Plan& p) { p.broken.starts_before_granted = true; }) == kMinSeeds);
}

TEST_CASE("the leaked key check detects a SET that is executed but reported as failed") {
  Plan plan = fault_free_plan(3);
  // Long enough for attempts to reach healthy servers that are below the minimum uptime.
  plan.min_uptime = Duration::seconds(5);
  plan.crashes = true;
  plan.runs_each = 12;
  plan.fault_period = Duration::seconds(12);
  plan.wait_timeouts = true;
  CHECK(count_detections(plan, Check::leaked_key,
                         [](Plan& p) { p.broken.rejects_but_sets = true; }) > 0);
}

TEST_CASE("the leaked key check allows an acquire that its release has overtaken after a reset") {
  CHECK_SCENARIO(R"(
nodes 1   ttl 3s   hosts 1
0s     a's requests reach node 1 2s late
0s     a runs a job of 1.2s
0.1s   a's requests reach node 1 0s late
0.1s   a's connection to node 1 breaks
5.1s   node 1 holds no key
expect a ends with 0
expect a ends by 2s
)");
}

TEST_CASE("the leaked key check allows a lost release of one slot after another has been won") {
  CHECK_SCENARIO(R"(
nodes 3   ttl 30s   hosts 2   slots 2
0s     b is partitioned from node 1
0s     b runs a job of 30s
1s     a's requests reach nodes 2,3 50ms late
1s     a runs a job of 15s
1.03s  a is partitioned from node 1
1.03s  a's connection to node 1 breaks
10s    a reaches node 1 again
expect a ends with 0
expect a ends by 25s
)");
}

TEST_CASE("the liveness check detects keys that never expire") {
  Plan plan = fault_free_plan(3);
  plan.fault_period = Duration::seconds(5);
  plan.deaths = true;
  CHECK(count_detections(plan, Check::liveness,
                         [](Plan& p) { p.broken.keys_never_expire = true; }) > 0);
}

TEST_CASE("the pending requests check detects concurrent requests to one server") {
  CHECK(count_detections(fault_free_plan(3), Check::pending_requests,
                         [](Plan& p) { p.broken.requests_stay_pending = true; }) == kMinSeeds);
}

TEST_CASE("the request rate check detects host clocks that run six times too fast") {
  Plan plan = fault_free_plan(3);
  plan.max_kill_time = plan.max_guard_latency = Duration::milliseconds(1);
  CHECK(count_detections(plan, Check::request_rate,
                         [](Plan& p) { p.broken.fast_host_clocks = true; }) > 0);
}

TEST_CASE("the busy loop check detects timers that fire early") {
  CHECK(count_detections(fault_free_plan(3), Check::busy_loop,
                         [](Plan& p) { p.broken.timers_fire_at_once = true; }) > 0);
}

TEST_CASE("the wait check detects late runner timers") {
  Plan plan = fault_free_plan(3);
  plan.wait_timeouts = true;
  plan.runs_each = 10;
  CHECK(count_detections(plan, Check::wait,
                         [](Plan& p) { p.max_runner_latency = Duration::seconds(3); }) > 0);
}

TEST_CASE("the false loss check detects a loss while a majority is healthy") {
  Plan plan = fault_free_plan(3);
  plan.fault_period = Duration::seconds(12);
  plan.fault_scope = FaultScope::minority;
  plan.hangs = plan.partitions = plan.resets = true;
  CHECK(count_detections(plan, Check::false_loss, [](Plan& p) { p.pauses = true; }) > 0);
}

TEST_CASE("the early exit check detects a release while the job is running") {
  Plan plan = faulty_plan(1);
  CHECK(count_detections(plan, Check::early_exit,
                         [](Plan& p) { p.broken.job_reported_exited = true; }) > 0);
}

TEST_CASE("the history check detects a release that omits the job's result") {
  Plan plan = fault_free_plan(3);
  CHECK(count_detections(plan, Check::history,
                         [](Plan& p) { p.broken.release_omits_result = true; }) > 0);
}

TEST_CASE("the occurrence checks detect defects of the record and of its notifications") {
  using enum core::Start::State;
  const std::pair<Check, Defects> cases[] = {
      {Check::repeated, {.hidden_starts = succeeded, .finished_is_ignored = true}},
      {Check::start_limit, {.hidden_starts = failed}},
      {Check::false_start, {.dropped_starts = cancelled}},
      {Check::false_done, {.running_stored_as = succeeded}},
      {Check::false_exhausted, {.running_stored_as = failed}},
      {Check::false_recorded, {.dropped_starts = succeeded}},
      {Check::late_skip, {.notifications_are_lost = true}},
  };
  for (const auto& [check, defects] : cases) {
    bool detected = false;
    for (std::uint64_t seed = 1; seed <= kCheckerSeeds && !detected; ++seed) {
      Plan plan;
      plan.seed = seed;
      plan.servers = 3;
      plan.occurrences = {0, 1, 2};
      REQUIRE(run_simulation(plan).violations.empty());
      plan.broken = defects;
      const Report report = run_simulation(plan);
      detected = !report.violations.empty() && report.violations[0].check == check;
    }
    const std::string name = name_of(check);
    CHECK_MESSAGE(detected, name);
  }
}

TEST_CASE("the silent miss check detects a free slot beside one whose job is running") {
  const std::string scenario = R"(
nodes 1   ttl 3s   hosts 2   slots 2
0s     a runs a job of 5s
1s     node 1 runs out of memory
1s     b runs a job of 1s, without waiting
)";
  CHECK_SCENARIO(scenario);
  CHECK(run_scenario(scenario, {.unavailable_reported_as = core::Ending::held})
            .starts_with("silent miss"));
}

TEST_CASE("the false outage check detects a start without the lock after a stall of the runner") {
  Plan plan;
  plan.busy = true;
  plan.min_hold = Duration::milliseconds(500);
  plan.fault_period = Duration::seconds(5);
  plan.runs_each = 10;
  CHECK(count_detections(plan, Check::false_outage, [](Plan& p) { p.pauses = true; }) > 0);
}

TEST_CASE("the false outage check allows an early loss just before the end of the wait") {
  CHECK_SCENARIO(R"(
nodes 5   ttl 30s   hosts 1
0s     nodes 4,5 go down
0s     node 3 replies 200ms late
0s     another client locks node 1 for 0.3s
0s     a runs a job of 1s, waiting 0.4s, on error run
expect a's job begins by 0.5s
)");
}

TEST_CASE("the false outage check ignores a vote that arrives after the run has given up") {
  CHECK_SCENARIO(R"(
nodes 5   ttl 30s   hosts 1
0s     nodes 4,5 go down
0s     nodes 1,2 reply 100ms late
0s     node 3 replies 400ms late
0s     another client locks node 1 for 150ms
0s     a runs a job of 1s, waiting 0.3s, on error run
260ms  a's runner is paused
0.5s   a's runner resumes
expect a's job begins by 0.6s
)");
}

TEST_CASE("the false held check allows an unrecorded start after the end of the wait") {
  CHECK_SCENARIO(R"(
nodes 3   ttl 30s   hosts 2   network 0ms
0s     a runs a job of 0.8s
0.1s   b runs a job of 1s, once for x, waiting 1s
0.5s   node 3 hangs
2s     nodes 1,2 hold b's key
2s     node 2 hangs
expect b ends with held
expect b ends after 3.7s
expect b never runs a job
)");
}

TEST_CASE("the missed fallback check detects runs that ignore --on-error run") {
  CHECK(count_detections(failed_majority_plan_from_seed(1), Check::missed_fallback,
                         [](Plan& p) { p.broken.ignores_on_error = true; }) > 0);
}

TEST_CASE("the missed fallback check allows a run past its fallback to block another") {
  CHECK_SCENARIO(R"(
nodes 3   ttl 30s   hosts 2
0s     nodes 2,3 hang
0s     a runs a job of 1s, once for x, waiting 8s, on error run, fallback after 4s, too late after 5s
0.1s   b runs a job of 1s, once for x, waiting 8s, on error run, fallback after 1.3s, too late after 2.3s
1s     b cannot receive from node 1
expect 0 jobs
expect 2 errors
)");
}

TEST_CASE("the missed fallback check allows mixed replies from two remaining servers") {
  CHECK_SCENARIO(R"(
nodes 5   ttl 30s   hosts 2
0s     nodes 3,4,5 hang
0s     a's requests reach node 2 40ms late
0s     b's requests reach node 1 40ms late
0s     all run a job of 1s, waiting 1s, on error run
expect 0 jobs
expect 2 errors
)");
}

TEST_CASE("the missed fallback check allows a late grant from the remaining server") {
  CHECK_SCENARIO(R"(
nodes 3   ttl 30s   hosts 2
0s     nodes 2,3 hang
0s     a runs a job of 1s, waiting 4s, on error run
10ms   b runs a job of 1s, waiting 4s, on error run
1s     b cannot receive from node 1
expect 0 jobs
expect 2 errors
)");
}

/// Whether `check` is the first violation for some seed, which passes without the defects.
bool is_detected(Plan (*plan_of)(std::uint64_t), Check check, const Defects& defects) {
  for (std::uint64_t seed = 1; seed <= 2000; ++seed) {
    Plan plan = plan_of(seed);
    plan.broken = defects;
    const Report report = run_simulation(plan);
    if (!report.violations.empty() && report.violations[0].check == check)
      return run_simulation(plan_of(seed)).violations.empty();
  }
  return false;
}

TEST_CASE("the stop checks detect a false success and an early release") {
  CHECK(is_detected(stop_plan_from_seed, Check::false_success, {.stops_count_as_success = true}));
  CHECK(
      is_detected(stop_plan_from_seed, Check::false_success, {.pending_signals_are_missed = true}));
  CHECK(is_detected(stop_plan_from_seed, Check::early_release, {.stops_are_not_recorded = true}));
  CHECK(is_detected(stop_plan_from_seed, Check::early_release, {.keeper_exits = true}));
}

TEST_CASE("the report checks detect failures that no host prints") {
  const std::pair<Check, Defects> cases[] = {
      {Check::unreported, {.history_is_hidden = true}},
      {Check::unreported, {.notices_name_nobody = true}},
      {Check::false_paused, {.unavailable_reported_as = core::Ending::paused}},
      {Check::silent_miss, {.unavailable_reported_as = core::Ending::held}},
      {Check::false_held, {.unavailable_reported_as = core::Ending::held}},
  };
  for (const auto& [check, defects] : cases) {
    const std::string name = name_of(check);
    CHECK_MESSAGE(is_detected(reporting_plan_from_seed, check, defects), name);
  }
}

}  // namespace
}  // namespace redlock::sim
