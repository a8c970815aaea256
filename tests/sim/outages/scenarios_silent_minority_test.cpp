// A minority of the servers that neither replies nor refuses connections, or that is only distant.
#include <fmt/format.h>

#include <string>

#include "sim/simulator/scenarios/check_scenario.h"

namespace redlock::sim {
namespace {

TEST_CASE("a split vote does not wait for a silent minority") {
  for (const std::string fault : {"node 3 hangs", "a is partitioned from node 3"}) {
    CAPTURE(fault);
    CHECK_SCENARIO(fmt::format(R"(
nodes 3   ttl 30s   hosts 1
0s     {}
0s     another client locks node 1 for 50ms
0s     a runs a job of 1s, waiting 1s
expect a's job begins by 300ms
expect a ends with 0
)",
                               fault));
  }
}

TEST_CASE("a silent minority delays a busy lock no more than one that is down") {
  for (const auto& [nodes, fault] : {std::pair{3, "node 3 goes down"},
                                     {3, "node 3 hangs"},
                                     {5, "nodes 4,5 go down"},
                                     {5, "nodes 4,5 hang"}}) {
    CAPTURE(fault);
    CHECK_SCENARIO(fmt::format(R"(
nodes {}   ttl 30s   hosts 4   network 10ms
0s     {}
0s     all run a job of 0.1s, waiting 1.5s
expect 4 jobs
expect 0 errors
)",
                               nodes, fault));
  }
}

TEST_CASE("waiters that time out beside a silent minority report the holder") {
  for (const std::string fault : {"node 3 goes down", "node 3 hangs"}) {
    CAPTURE(fault);
    CHECK_SCENARIO(fmt::format(R"(
nodes 3   ttl 30s   hosts 12   network 20ms
0s     {}
0s     all run a job of 0.15s, waiting 1s
expect some host runs a job
expect 0 errors
)",
                               fault));
  }
}

TEST_CASE("a distant server decides a later attempt, if the first has not waited for it") {
  for (const std::string delay : {"80ms", "1.2s"}) {
    CAPTURE(delay);
    CHECK_SCENARIO(fmt::format(R"(
nodes 3   ttl 30s   hosts 1
0s     node 3 replies {} late
0s     another client locks node 1 for 60s
0s     a runs a job of 1s, without waiting
expect a ends with 0
)",
                               delay));
  }
}

TEST_CASE("a distant server decides the first attempt if there is no contender") {
  CHECK_SCENARIO(R"(
nodes 3   ttl 30s   hosts 1
0s     node 3 replies 150ms late
0s     the job is paused on node 1
0s     a runs a job of 1s, without waiting
expect a's job begins by 350ms
expect a ends with 0
)");
}

TEST_CASE("a key that only a silent server could outvote ends a run without -w within seconds") {
  CHECK_SCENARIO(R"(
nodes 3   ttl 30s   hosts 1
0s     node 3 hangs
0s     another client locks node 1 for 60s
0s     a runs a job of 1s, without waiting
expect a never runs a job
expect a ends by 4s
expect a prints an error
)");
}

TEST_CASE("a start waits for a silent server that has the only copy of a success") {
  CHECK_SCENARIO(R"(
nodes 3   ttl 30s   hosts 2   min-uptime 0s
0s     a runs a job of 0.1s, once for x
1s     nodes 1,2 restart empty
2s     node 3 replies 1.2s late
2s     another client locks node 1 for 50ms
2s     b runs a job of 0.1s, once for x, without waiting
expect b never runs a job
)");
}

}  // namespace
}  // namespace redlock::sim
