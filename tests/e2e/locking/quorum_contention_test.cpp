// Simultaneous contenders on 2 to 5 servers: every round has exactly one winner.
#include <doctest/doctest.h>

#include <algorithm>
#include <cstdint>
#include <string>

#include "support/jobs/job_log.h"
#include "support/program/lock_run.h"
#include "support/runner/test_size.h"
#include "support/servers/quorum.h"

namespace redlock::test {
namespace {

constexpr std::size_t kQuorumContenders = 20;

/// One round: the winner runs until all other contenders have exited.
void check_round(Quorum& quorum, const std::string& log, std::size_t round) {
  const TempDir dir;
  const std::string go = dir.file("go");
  std::vector<Run> runs;
  for (std::size_t i = 0; i < kQuorumContenders; ++i) {
    const std::string name = std::to_string(round) + "." + std::to_string(i);
    runs.push_back(probe_job(quorum, {"-n", "-q"},
                             {"enter", log, name, "await", go, "leave", log, name, "exit", "11"})
                       .start());
  }
  const auto running = [&runs] {
    return std::count_if(runs.begin(), runs.end(), [](Run& run) { return !run.ended(); });
  };
  CHECK(wait_until([&running] { return running() <= 1; }));
  touch(go);
  std::size_t winners = 0;
  for (Run& run : runs) {
    if (run.wait().termination == exit_with(11)) {
      ++winners;
      continue;
    }
    CHECK_EXIT(run.wait(), exit_with(75));
  }
  CHECK_SAFETY(winners <= 1);
  CHECK(winners == 1);
  CHECK(quorum.only_records_left());
}

/// The fencing token of the most recent winner.
std::int64_t last_fence(const std::string& log) {
  std::int64_t last = 0;
  for (const JobRecord& stamp : read_log(log)) last = std::max(last, stamp.fence);
  return last;
}

/// How many servers have a counter of at least `fence`.
std::size_t counters_at_least(Quorum& quorum, std::int64_t fence) {
  const auto counters = quorum.values(kJobFence);
  return static_cast<std::size_t>(std::count_if(
      counters.begin(), counters.end(),
      [fence](const auto& counter) { return counter && std::stoll(*counter) >= fence; }));
}

void check_quorum_contention(std::size_t servers) {
  Quorum quorum(servers);
  const TempDir dir;
  const std::string log = dir.file("log");
  const std::size_t rounds = full_or_quick(5U, 2U);
  for (std::size_t round = 0; round < rounds; ++round) {
    CAPTURE(round);
    check_round(quorum, log, round);
    // The next holder's majority intersects this one and continues from its counter. Unsuccessful
    // contenders may have incremented the counters of other servers.
    CHECK(counters_at_least(quorum, last_fence(log)) >= quorum.majority());
  }
  CHECK(count(read_log(log), "enter") == rounds);
  CHECK(overlap(read_log(log)) == "");
  CHECK(fencing_violation(read_log(log)) == "");
}

TEST_CASE("exactly one of 20 simultaneous contenders on 2 servers runs in each round") {
  check_quorum_contention(2);
}

TEST_CASE("exactly one of 20 simultaneous contenders on 3 servers runs in each round") {
  check_quorum_contention(3);
}

TEST_CASE("exactly one of 20 simultaneous contenders on 4 servers runs in each round") {
  check_quorum_contention(4);
}

TEST_CASE("exactly one of 20 simultaneous contenders on 5 servers runs in each round") {
  check_quorum_contention(5);
}

}  // namespace
}  // namespace redlock::test
