// --on-error run starts a job without the lock in an outage, but not if a majority is healthy.
#include <fmt/format.h>

#include "sim/check_scenario.h"

namespace redlock::sim {

TEST_CASE("no job starts without the lock if a wait ends before a distant replica acknowledges") {
  for (const int expiry_ms : {1830, 1870}) {
    CHECK_SCENARIO(fmt::format(R"(
nodes 1   ttl 30s   hosts 2   replicas 200ms away
0s     another client locks node 1 for {}ms
0s     a runs a job of 1s, waiting 2s, on error run
1s     b runs a job of 1s, waiting 10s
expect a ends with no quorum
expect a never runs a job
expect b ends with 0
)",
                               expiry_ms));
  }
}

TEST_CASE("no job starts without a slot if a wait ends together with the cooldowns") {
  CHECK_SCENARIO(R"(
nodes 1   ttl 30s   hosts 3   slots 2   min-hold 1.3s
0s     node 1 replies 80ms late
0s     a runs a job of 0.1s
0.2s   b runs a job of 0.1s
0.6s   c runs a job of 0.1s, waiting 0.9s, on error run
expect c never runs a job
)");
}

TEST_CASE("a silent minority does not repeat an occurrence that has no attempt left") {
  for (const std::string fault : {"node 3 hangs", "b is partitioned from node 3"}) {
    CAPTURE(fault);
    CHECK_SCENARIO(fmt::format(R"(
nodes 3   ttl 30s   hosts 2
0s     a runs a job of 0.1s, once for x, 1 attempt, failing
1s     {}
2s     b runs a job of 0.1s, once for x, 1 attempt, waiting 0.9s, on error run
expect b never runs a job
expect b ends with no quorum
expect b prints an error
)",
                               fault));
  }
}

TEST_CASE("a run whose vote a silent minority delays beyond the fallback still gets the lock") {
  CHECK_SCENARIO(R"(
nodes 3   ttl 30s   hosts 1
0s     node 3 hangs
0s     another client locks node 1 for 0.3s
0s     a runs a job of 1s, once for x, waiting 20s, on error run, fallback after 1s, too late after 2s
2s     nodes 1,2 hold a's key
expect a's job begins by 2s
expect a ends with 0
)");
}

TEST_CASE("a job starts without the lock at the fallback if a majority is silent") {
  CHECK_SCENARIO(R"(
nodes 3   ttl 30s   hosts 1
0s     nodes 2,3 hang
0s     another client locks node 1 for 0.3s
0s     a runs a job of 1s, once for x, waiting 20s, on error run, fallback after 1s, too late after 2s
expect a's job begins by 1.4s
expect a ends with 0
)");
}

TEST_CASE("a waiter that has seen a holder and is paused beyond its wait starts no job") {
  CHECK_SCENARIO(R"(
nodes 1   ttl 3s   hosts 2
0s     a runs a job of 10s
1s     b runs a job of 1s, waiting 2s, on error run
1.5s   b's runner is paused
8s     b's runner resumes
expect b never runs a job
expect b ends with no quorum
)");
}

TEST_CASE("a job starts without the lock if the server fails before a cooldown ends") {
  for (const std::string fault : {"goes down", "hangs", "rejects writes", "loses the replica"}) {
    CAPTURE(fault);
    CHECK_SCENARIO(fmt::format(R"(
nodes 1   ttl 30s   hosts 2   min-hold 1.3s
0s     a runs a job of 0.1s
0.5s   b runs a job of 0.1s, waiting 2s, on error run
1.2s   node 1 {}
expect b ends with 0
expect b's job begins after 2.4s
)",
                               fault));
  }
}

TEST_CASE("a wait that ends before the first reply counts as an outage") {
  CHECK_SCENARIO(R"(
nodes 1   ttl 30s   hosts 1
0s     node 1 replies 300ms late
0s     a runs a job of 1s, waiting 100ms, on error run
expect a ends with 0
expect a's job begins by 0.2s
)");
}

}  // namespace redlock::sim
