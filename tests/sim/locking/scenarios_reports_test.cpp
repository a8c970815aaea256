// "Held" and "paused" require recent evidence from a quorum; anything else prints an error.
#include "sim/simulator/scenarios/check_scenario.h"

namespace redlock::sim {

TEST_CASE("a job that is paused on a quorum is skipped silently") {
  CHECK_SCENARIO(R"(
nodes 3   ttl 3s   hosts 2
0s     the job is paused on nodes 1,2
1s     a runs a job of 1s, once for X, without waiting
1s     b runs a job of 1s, once for X, waiting 8s
expect a ends with paused
expect b ends with paused
expect 0 errors
)");
}

TEST_CASE("a waiter starts when a pause ends") {
  CHECK_SCENARIO(R"(
nodes 3   ttl 3s   hosts 2
0s     the job is paused on every node for 3s
1s     a runs a job of 1s, once for X, waiting 8s
5s     the job is paused on every node
6s     b runs a job of 1s, once for Y, waiting 8s
7s     the job is resumed on every node
expect a's job begins after 2.9s
expect a's job begins by 3.2s
expect b's job begins after 7s
expect b's job begins by 7.2s
expect 0 errors
)");
}

TEST_CASE("a wait that loses the server does not report the pause or holder that it saw before") {
  for (const std::string blocker :
       {"the job is paused on node 1 for 3s", "b runs a job of 1.5s, once for W"}) {
    for (const std::string fault : {"goes down", "hangs"}) {
      CHECK_SCENARIO("nodes 1   ttl 30s   hosts 2\n0s " + blocker + "\n1s node 1 " + fault + R"(
0.5s   a runs a job of 1s, once for X, waiting 8s
expect a ends with no quorum
expect a prints an error
)");
    }
  }
}

TEST_CASE("a pause that is left on a minority does not skip the job silently") {
  CHECK_SCENARIO(R"(
nodes 3   ttl 3s   hosts 3
0s     the job is paused on every node
1s     the job is resumed on nodes 1,2
2s     c runs a job of 1s, once for W, without waiting
4s     node 1 goes down
5s     a runs a job of 1s, once for X, without waiting
10s    b runs a job of 1s, once for Y, waiting 3s
expect c ends with 0
expect a ends with no quorum
expect b ends with no quorum
expect 2 errors
)");
}

TEST_CASE("a running job replaces the copy of a pause that is left on a minority") {
  CHECK_SCENARIO(R"(
nodes 3   ttl 3s   hosts 1
0s     the job is paused on node 3
1s     a runs a job of 9s, once for X
3s     every node holds a's key
3s     node 1 goes down
expect a ends with 0
)");
}

TEST_CASE("a run for an exhausted occurrence does not make a simultaneous run skip") {
  for (const std::string other : {"", ", once for Y, 1 attempt"}) {
    const std::string scenario = R"(
nodes 3   ttl 3s   hosts 3
0s     a runs a job of 0.1s, once for X, 1 attempt, failing
1s     b runs a job of 1s, once for X, 1 attempt, without waiting
1s     c runs a job of 1s, without waiting)" +
                                 other + R"(
expect b ends with exhausted
expect c ends with 0
expect 0 errors
)";
    CHECK_SCENARIO(scenario);
    if (other.empty()) CHECK(!run_scenario(scenario, {.start_limit_is_ignored = true}).empty());
  }
}

TEST_CASE("an exhausted occurrence is recognized when half of the servers have refused it") {
  CHECK_SCENARIO(R"(
nodes 4   ttl 3s   hosts 2
0s     a runs a job of 0.1s, once for X, 1 attempt, failing
1s     nodes 3,4 reply 20ms late
1s     b runs a job of 1s, once for X, 1 attempt, without waiting
expect b ends with exhausted
expect 0 errors
)");
}

TEST_CASE("a late run reports the holder if the job starts between the replies of two servers") {
  for (const std::string attempts : {"1 attempt", "2 attempts"}) {
    CHECK_SCENARIO(R"(
nodes 3   ttl 30s   hosts 2
0s     b is partitioned from node 3 for 100ms
0s     b runs a job of 1s, once for X, too late, without waiting, )" +
                   attempts + R"(
20ms   a runs a job of 1s, once for X, )" +
                   attempts + R"(
expect a ends with 0
expect b ends with held
expect 0 errors
)");
  }
}

TEST_CASE("a late run does not wait for the key of a dead holder that is left on a minority") {
  CHECK_SCENARIO(R"(
nodes 3   ttl 30s   hosts 2
0s     a runs a job of 60s, once for X, 1 attempt
1s     a is partitioned from nodes 1,2
15s    a's runner is killed
32s    node 3 holds a's key
32s    b runs a job of 1s, once for X, 1 attempt, too late, without waiting
expect b ends with exhausted
expect b ends by 32.1s
expect b prints an error
)");
}

TEST_CASE("a skip is reported if two runs each take the key just as their time is up") {
  for (const std::string id : {"X", "Y"}) {
    CHECK_SCENARIO(R"(
nodes 1   ttl 30s   hosts 2
0s     node 1 replies 100ms late
0s     b runs a job of 1s, once for X, too late after 50ms, without waiting
20ms   a runs a job of 1s, waiting 900ms, once for )" +
                   id + R"(
150ms  b's runner is paused
300ms  a cannot receive from node 1
400ms  b's runner resumes
930ms  a reaches node 1 again
expect a ends with held
expect b ends with held
expect 1 error
)");
  }
}

TEST_CASE("a slot whose holder has a longer TTL is refused although another slot expires sooner") {
  const std::string scenario = R"(
nodes 3   ttl 3s   hosts 3   slots 2
0s     a runs a job of 8s, ttl 30s
0.5s   b runs a job of 8s
1s     nodes 2,3 lose a's key
1s     nodes 2,3 reply 60ms late
1.1s   c runs a job of 1s, waiting 2s
expect c never runs a job
)";
  CHECK_SCENARIO(scenario);
  CHECK(run_scenario(scenario, {.slot_ttls_are_mixed = true}).starts_with("exclusion"));
}

TEST_CASE("slots that are retained on different majorities are held, even if a server is distant") {
  for (const std::string distant : {"1", "2", "3"}) {
    for (const std::string wait :
         {"without waiting", "waiting 0.3s", "waiting 3s", "waiting 10s"}) {
      CHECK_SCENARIO(R"(
nodes 3   ttl 30s   hosts 3   slots 2   min-hold 600s
0s     a is partitioned from node 3
0s     b is partitioned from node 1
0s     a runs a job of 0.1s
2s     b runs a job of 0.1s
9s     node )" + distant +
                     R"( replies 80ms late
10s    c runs a job of 1s, on error run, )" +
                     wait + R"(
expect 2 jobs
expect c ends with held
)");
    }
  }
}

TEST_CASE("one run reports a dead holder") {
  for (const std::string id : {"X", "Y"}) {
    CHECK_SCENARIO(R"(
nodes 3   ttl 2s   hosts 3
0s     a runs a job of 9s, once for X, 1 attempt
1s     a's runner is killed
5s     all run a job of 1s, 1 attempt, without waiting, once for )" +
                   id + R"(
expect 1 error
)");
  }
}

TEST_CASE("a run that acquires the lock a second time reports a holder that has died in between") {
  CHECK_SCENARIO(R"(
nodes 1   ttl 6s   hosts 2
0s     b runs a job of 1s, slow to start by 2s
8ms    b's guard is paused
1s     a runs a job of 9s
3s     b's guard resumes
4s     a's job runs
4s     a's runner is killed
expect b ends with 0
expect b prints an error
)");
}

TEST_CASE("a run that acquires the lock a second time does not report the same dead holder again") {
  CHECK_SCENARIO(R"(
nodes 1   ttl 6s   hosts 2
0s      a runs a job of 9s
1s      a's runner is killed
10s     b runs a job of 1s, slow to start by 2s
10.008s b's guard is paused
13s     b's guard resumes
expect b's job begins after 13s
expect 1 error
)");
}

}  // namespace redlock::sim
