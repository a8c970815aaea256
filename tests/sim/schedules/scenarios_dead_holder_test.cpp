// A scheduled run waits for the lease of a holder that has missed a renewal.
#include <fmt/format.h>

#include "sim/simulator/scenarios/check_scenario.h"

namespace redlock::sim {

TEST_CASE("the next scheduled run starts when the lease of a dead holder ends") {
  for (const int nodes : {1, 3, 5}) {
    CHECK_SCENARIO(fmt::format(R"(
nodes {}   automatic ttl 150s   hosts 3
0s     a runs a job of 400s, once for X, 1 attempt
185s   a's runner is killed
300s   b runs a job of 9s, once for Y, 1 attempt, without waiting, next time in 295s
300s   c runs a job of 9s, once for Y, 1 attempt, without waiting, next time in 295s
325s   no job runs
expect 2 jobs
expect b ends by 343s
expect c ends by 343s
expect 1 error
)",
                               nodes));
  }
}

TEST_CASE("a scheduled run is skipped at once if it cannot gain from the end of the lease") {
  const char* const runs[] = {
      "once for Y, 1 attempt, next time in 20s",            // the lease ends too late
      "once for X, 1 attempt, next time in 295s",           // no attempt is left
      "once for X, 3 attempts, next time in 295s, polled",  // the next poll retries it
      "once for Y, 1 attempt"};                             // -n
  for (const char* const run : runs) {
    CHECK_SCENARIO(fmt::format(R"(
nodes 1   automatic ttl 150s   hosts 2
0s     a runs a job of 400s, once for X, 3 attempts
185s   a's runner is killed
300s   b runs a job of 1s, without waiting, {}
expect b ends with held
expect b ends by 300.2s
)",
                               run));
  }
}

TEST_CASE("a live holder is skipped at once, or at its next renewal if its TTL is shorter") {
  CHECK_SCENARIO(R"(
nodes 1   automatic ttl 300s   hosts 4
0s     a runs a job of 50s, once for X, 1 attempt
29.9s  b runs a job of 1s, once for Y, 1 attempt, without waiting, next time in 900s
60s    a runs a job of 50s, ttl 30s
65s    c runs a job of 1s, once for Y, 1 attempt, without waiting, next time in 900s
82s    d runs a job of 1s, once for Y, 1 attempt, without waiting, next time in 900s
expect b ends by 30.1s
expect c ends by 65.2s
expect d ends with held
expect d ends after 89s
expect d ends by 94s
expect 2 jobs
)");
}

TEST_CASE("a retry outlasts its -w for a dead holder, but not for a live one") {
  CHECK_SCENARIO(R"(
nodes 1   automatic ttl 300s   hosts 3
0s     a runs a job of 400s, once for X, 2 attempts
1s     b runs a job of 1s, once for X, 2 attempts, waiting 20s, next time in 900s
1s     c runs a job of 1s, once for X, 2 attempts, waiting 60s, next time in 900s
35s    a's runner is killed
325s   no job runs
expect b ends with held
expect b ends by 21.5s
expect c's job begins after 328s
expect c's job begins by 333s
expect c ends with 0
)");
}

TEST_CASE("a reply that arrives just after the end of -w still shows the dead holder") {
  CHECK_SCENARIO(R"(
nodes 1   automatic ttl 300s   hosts 2
0s     a runs a job of 400s, once for X, 2 attempts
5s     a's runner is killed
59s    node 1 replies 0.12s late
60s    b runs a job of 1s, once for X, 2 attempts, waiting 0.1s, next time in 900s
295s   no job runs
expect b ends with 0
)");
}

TEST_CASE("the wait for a dead holder survives a restart of the server") {
  CHECK_SCENARIO(R"(
nodes 1   automatic ttl 300s   hosts 2
0s     a runs a job of 400s, once for X, 2 attempts
5s     a's runner is killed
60s    b runs a job of 1s, once for X, 2 attempts, without waiting, next time in 900s
100s   node 1 goes down
200s   node 1 comes up
295s   no job runs
expect b's job begins by 303s
expect b ends with 0
)");
}

TEST_CASE("a holder that was only partitioned keeps its lock, and the waiting run is skipped") {
  CHECK_SCENARIO(R"(
nodes 1   automatic ttl 300s   hosts 2
0s     a runs a job of 400s, once for X, 2 attempts
5s     a is partitioned from node 1 for 100s
60s    b runs a job of 1s, once for X, 2 attempts, without waiting, next time in 900s
395s   a's job runs
expect b ends with held
expect b ends after 105s
expect b ends by 120s
expect a ends with 0
)");
}

}  // namespace redlock::sim
