// Jobs that a signal or --max-run stops, and that do not end cleanly.
#include <doctest/doctest.h>

#include "sim/simulator/scenarios/check_scenario.h"

namespace redlock::sim {
namespace {

TEST_CASE("a waiter takes over an attempt that has exited with 0 after TERM") {
  CHECK_SCENARIO(R"(
nodes 3   ttl 3s   hosts 2
0s     a runs a job of 10s, once for v1, handling TERM
0.5s   b runs a job of 1s, once for v1
1s     a gets TERM
expect a ends by the signal
expect b ends with 0
expect 2 jobs
)");
}

TEST_CASE("a waiter starts only after the child that a hangup has left") {
  CHECK_SCENARIO(R"(
nodes 3   ttl 3s   hosts 2
0s     a runs a job of 10s, child of 8s
0.5s   b runs a job of 1s
1s     a gets HUP
expect a ends by the signal
expect b's job begins after 9s
)");
}

TEST_CASE("a waiter starts only after the child that --max-run could not kill") {
  CHECK_SCENARIO(R"(
nodes 3   ttl 3s   hosts 2
0s     a runs a job of 10s, at most 1s, child of 15s, unkillable
0.5s   b runs a job of 1s
8s     a gets TERM
expect a ends with survivors
expect b's job begins after 16s
expect b's job begins by 17s
)");
}

TEST_CASE("a waiter takes over an attempt that has exited with 0 after a hangup") {
  CHECK_SCENARIO(R"(
nodes 3   ttl 3s   hosts 2
0s     a runs a job of 10s, once for v1, handling TERM
0.5s   b runs a job of 1s, once for v1
1s     a loses its terminal
expect a ends by the signal
expect 2 jobs
)");
}

TEST_CASE("with --leftover release, a waiter starts after the grace period of a stopped job") {
  CHECK_SCENARIO(R"(
nodes 1   ttl 30s   hosts 2
0s     a runs a job of 10s, child of 60s, leftover release
0.5s   b runs a job of 1s
1s     a gets TERM
expect b's job begins after 5.9s
expect b's job begins by 6.5s
)");
}

TEST_CASE("TERM after the end of a leftover process is no stop, even for a paused runner") {
  CHECK_SCENARIO(R"(
nodes 1   ttl 30s   hosts 1
0s     a runs a job of 1s, once for v1, ignoring TERM, child of 2s
0.5s   a gets HUP
2s     a's runner is paused
4s     a gets TERM
5s     a's runner resumes
expect a ends with 0
)");
}

TEST_CASE("TERM fails an attempt whose paused guard has not reported the end of its child") {
  CHECK_SCENARIO(R"(
nodes 1   ttl 30s   hosts 1
0s     a runs a job of 1s, once for v1, ignoring TERM, child of 2s
0.5s   a gets HUP
2s     a's guard is paused
4s     a gets TERM
5s     a's guard resumes
expect a ends by the signal
)");
}

}  // namespace
}  // namespace redlock::sim
