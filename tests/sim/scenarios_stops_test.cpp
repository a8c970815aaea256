// Jobs that a signal or --max-run stops, and that do not end cleanly.
#include <doctest/doctest.h>

#include "sim/check_scenario.h"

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

TEST_CASE("a waiter starts only after the step that a hangup has left") {
  CHECK_SCENARIO(R"(
nodes 3   ttl 3s   hosts 2
0s     a runs a job of 10s, step of 8s
0.5s   b runs a job of 1s
1s     a gets HUP
expect a ends by the signal
expect b's job begins after 9s
)");
}

TEST_CASE("a waiter starts only after the step that --max-run could not kill") {
  CHECK_SCENARIO(R"(
nodes 3   ttl 3s   hosts 2
0s     a runs a job of 10s, at most 1s, step of 15s, unkillable
0.5s   b runs a job of 1s
expect a ends with survivors
expect b's job begins after 16s
expect b's job begins by 17s
)");
}

TEST_CASE("TERM after the end of an awaited step is no stop, even for a paused runner") {
  CHECK_SCENARIO(R"(
nodes 1   ttl 30s   hosts 1
0s     a runs a job of 1s, once for v1, ignoring TERM, step of 2s
0.5s   a gets HUP
2s     a's runner is paused
4s     a gets TERM
5s     a's runner resumes
expect a ends with 0
)");
}

TEST_CASE("TERM fails an attempt whose paused guard has not reported the end of its step") {
  CHECK_SCENARIO(R"(
nodes 1   ttl 30s   hosts 1
0s     a runs a job of 1s, once for v1, ignoring TERM, step of 2s
0.5s   a gets HUP
2s     a's guard is paused
4s     a gets TERM
expect a ends by the signal
)");
}

}  // namespace
}  // namespace redlock::sim
