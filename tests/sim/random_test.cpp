// Randomized simulation runs. SIM_SEEDS sets their number; SIM_SEED=N repeats one and prints its
// trace.
#include <doctest/doctest.h>

#include <algorithm>
#include <cmath>
#include <cstdlib>
#include <ctime>
#include <iostream>
#include <string>

#include "sim/simulator/simulation.h"
#include "support/runner/seed.h"
#include "support/runner/test_size.h"

namespace redlock::sim {
namespace {

/// A source of nondeterminism affects most plans, so repeating some of them finds it.
constexpr std::uint64_t kRepeatOneIn = 10;

std::uint64_t from_environment(const char* name, std::uint64_t otherwise) {
  const char* const text = std::getenv(name);
  return text == nullptr ? otherwise : std::strtoull(text, nullptr, 10);
}

void add(Counts& sum, const Counts& counts) {
  sum.events += counts.events;
  sum.steps += counts.steps;
  sum.runs += counts.runs;
  sum.jobs += counts.jobs;
  sum.losses += counts.losses;
  sum.gave_up += counts.gave_up;
  sum.excused_fallbacks += counts.excused_fallbacks;
  sum.already_done += counts.already_done;
  sum.exhausted += counts.exhausted;
  sum.paused += counts.paused;
  sum.late += counts.late;
  sum.heals += counts.heals;
  sum.restarts += counts.restarts;
  sum.deaths += counts.deaths;
  sum.stopped_attempts += counts.stopped_attempts;
  sum.awaited_children += counts.awaited_children;
  sum.keepers += counts.keepers;
  sum.awaited_expiries += counts.awaited_expiries;
  sum.peak_requests = std::max(sum.peak_requests, counts.peak_requests);
  sum.peak_fault_free_requests =
      std::max(sum.peak_fault_free_requests, counts.peak_fault_free_requests);
  sum.peak_idle_wakeups = std::max(sum.peak_idle_wakeups, counts.peak_idle_wakeups);
}

/// The last lines of a trace.
std::string end_of(const std::vector<std::string>& lines) {
  std::string text;
  const std::size_t max = 60;
  for (std::size_t i = lines.size() > max ? lines.size() - max : 0; i < lines.size(); ++i) {
    text += lines[i] + "\n";
  }
  return text;
}

/// On a violation, fails the test with the trace and returns false.
bool passes(const Plan& plan, const Report& report) {
  if (report.violations.empty()) return true;
  const Report again = run_simulation(plan, true);
  FAIL_CHECK("SIM_SEED=" << plan.seed << ": " << report.violations[0].text << "\n"
                         << end_of(again.lines));
  return false;
}

void check_seeds(Plan (*plan_of)(std::uint64_t), std::uint64_t first, std::uint64_t count,
                 bool readable = false) {
  MESSAGE("seeds " << first << " to " << first + count - 1 << "; SIM_SEED=N repeats one");
  Counts sum;
  const std::clock_t start = std::clock();
  for (std::uint64_t seed = first; seed < first + count; ++seed) {
    const Plan plan = plan_of(seed);
    const Report report = run_simulation(plan, readable);
    for (const std::string& line : report.lines) std::cout << line << '\n';
    if (!passes(plan, report)) return;
    if ((seed - first) % kRepeatOneIn == 0) REQUIRE(run_simulation(plan).trace == report.trace);
    add(sum, report.counts);
  }
  const double took = static_cast<double>(std::clock() - start) / CLOCKS_PER_SEC;
  MESSAGE(count << " seeds, " << std::llround(static_cast<double>(count) / took)
                << " per second on one core: " << sum.events << " events, " << sum.runs << " runs, "
                << sum.jobs << " jobs, " << sum.losses << " leases lost, " << sum.gave_up
                << " failed acquisitions, " << sum.heals << " keys restored, " << sum.restarts
                << " servers crashed, " << sum.deaths << " runners killed");
  MESSAGE("at most " << sum.peak_requests << " requests per server and TTL, "
                     << sum.peak_fault_free_requests << " without faults, and "
                     << sum.peak_idle_wakeups << " idle wakeups per second");
  // Verify that faults were actually exercised, or that runs have blocked each other.
  const Plan sample = plan_of(first);
  if (count >= 300 && (sample.busy || sample.starts_in_outage)) {
    CHECK(sum.gave_up > 0);
  } else if (count >= 300) {
    CHECK(sum.losses > 0);
    // Only a key on one of several servers can be healed.
    CHECK((sum.heals > 0) == (plan_of != long_lease_plan_from_seed));
    CHECK(sum.restarts > 0);
  }
  if (count >= 300 && !sample.occurrences.empty() && !sample.starts_in_outage) {
    CHECK(sum.already_done > 0);
    CHECK(sum.exhausted > 0);
  }
  if (count >= 300 && plan_of == reporting_plan_from_seed) CHECK(sum.paused > 0);
  if (count >= 300 && plan_of == late_plan_from_seed) CHECK(sum.late > 0);
  if (count >= 300 && sample.scheduled_runs) CHECK(sum.awaited_expiries > count / 10);
  if (count >= 300 && sample.stops) {
    CHECK(sum.stopped_attempts > 0);
    CHECK(sum.awaited_children > 0);
    CHECK(sum.keepers > 0);
  }

  // Such a plan has only one round, so it has no job at all if the checks excuse a miss.
  const bool is_excused = count == 1 && sample.starts_in_outage && sum.excused_fallbacks > 0;
  if (!is_excused) CHECK(sum.jobs > 0);
}

void check_random_plans(Plan (*plan_of)(std::uint64_t), std::uint64_t default_count) {
  const std::uint64_t one = from_environment("SIM_SEED", 0);
  const std::uint64_t count = one != 0 ? 1 : from_environment("SIM_SEEDS", default_count);
  const std::uint64_t first = one != 0 ? one : test::test_seed();
  const bool readable = one != 0 || from_environment("SIM_TRACE", 0) != 0;
  check_seeds(plan_of, first, count, readable);
}

TEST_CASE("random simulation runs satisfy all invariants and are deterministic") {
  check_random_plans(plan_from_seed, test::full_or_quick(4000U, 300U));
}

TEST_CASE("random simulation runs with occurrences satisfy all invariants and are deterministic") {
  check_random_plans(occurrence_plan_from_seed, test::full_or_quick(1500U, 100U));
}

TEST_CASE("random simulation runs of stopped jobs record no false success and keep the lock") {
  check_random_plans(stop_plan_from_seed, test::full_or_quick(1500U, 100U));
}

TEST_CASE("random simulation runs with pauses report every occurrence that fails") {
  check_random_plans(reporting_plan_from_seed, test::full_or_quick(1500U, 100U));
}

TEST_CASE("random simulation runs with --max-delay report only occurrences that nobody runs") {
  check_random_plans(late_plan_from_seed, test::full_or_quick(1500U, 100U));
}

TEST_CASE("random simulation runs that wait for their servers satisfy all invariants") {
  check_random_plans(outage_plan_from_seed, test::full_or_quick(1500U, 100U));
}

TEST_CASE("random simulation runs with a lease of many renewal intervals satisfy all invariants") {
  check_random_plans(long_lease_plan_from_seed, test::full_or_quick(1000U, 100U));
}

TEST_CASE("random simulation runs with a schedule wait for dead holders, and only for those") {
  check_random_plans(dead_holder_plan_from_seed, test::full_or_quick(1500U, 100U));
}

TEST_CASE("random simulation runs on servers that refuse writes satisfy all invariants") {
  check_random_plans(write_fault_plan_from_seed, test::full_or_quick(1500U, 100U));
}

TEST_CASE("random simulation runs of a busy fleet on healthy servers start no unlocked job") {
  check_random_plans(healthy_plan_from_seed, test::full_or_quick(1500U, 100U));
}

TEST_CASE("random simulation runs of a busy fleet with a failed minority start no unlocked job") {
  check_random_plans(failed_minority_plan_from_seed, test::full_or_quick(1500U, 100U));
}

TEST_CASE("random simulation runs that start together after a majority has failed run the job") {
  check_random_plans(failed_majority_plan_from_seed, test::full_or_quick(1500U, 100U));
}

TEST_CASE("a single seed passes without a job if its missed fallback is excused") {
  check_seeds(failed_majority_plan_from_seed, 2777816245, 1);
}

TEST_CASE("an attempt is past the fallback if the one before it has ended just after that") {
  check_seeds(failed_majority_plan_from_seed, 153036031, 1);
}

TEST_CASE("a long split vote is not a missed run if its winner cannot execute COMMAND") {
  check_seeds(failed_minority_plan_from_seed, 2621346065, 1);
}

TEST_CASE("a vote that is lost before distant servers reply does not hide a holder") {
  const Plan plan = failed_minority_plan_from_seed(2777753789);
  CHECK(passes(plan, run_simulation(plan)));
}

TEST_CASE("a run whose replies became stale while it was paused continues to its outage limit") {
  const Plan plan = outage_plan_from_seed(404495);
  CHECK(passes(plan, run_simulation(plan)));
}

TEST_CASE("a minority hides neither a holder behind a pause nor a dead holder") {
  for (const Plan& plan :
       {reporting_plan_from_seed(919615469), occurrence_plan_from_seed(1980584197)})
    CHECK(passes(plan, run_simulation(plan)));
}

TEST_CASE("a dropped occurrence is reported if the replies arrive after the wait has expired") {
  const Plan plan = reporting_plan_from_seed(12626);
  CHECK(passes(plan, run_simulation(plan)));
}

TEST_CASE("a run retries if some servers refuse its exhausted occurrence and the others are slow") {
  const Plan plan = reporting_plan_from_seed(115347);
  CHECK(passes(plan, run_simulation(plan)));
}

TEST_CASE("a waiter's old key, restored from a snapshot, does not bypass the minimum uptime") {
  const Plan plan = plan_from_seed(3547678238);
  CHECK(passes(plan, run_simulation(plan)));
}

TEST_CASE("a wait that expires does not report a holder that the last attempt has ruled out") {
  const Plan plan = occurrence_plan_from_seed(3071611);
  CHECK(passes(plan, run_simulation(plan)));
}

}  // namespace
}  // namespace redlock::sim
