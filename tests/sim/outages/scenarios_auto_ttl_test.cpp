// A lease of five minutes that is renewed every ten seconds, as with --ttl auto.
#include "sim/simulator/scenarios/check_scenario.h"

namespace redlock::sim {

TEST_CASE("with an automatic TTL, a job survives an outage of four and a half minutes") {
  CHECK_SCENARIO(R"(
nodes 1   automatic ttl 300s   hosts 2
0s     a runs a job of 400s, once for X, 3 attempts
1s     b runs a job of 400s, once for X, 3 attempts
19.9s  node 1 goes down
290s   node 1 comes up
399s   a's job runs
expect no lease is lost
expect 1 job
expect a ends with 0
expect b ends with already done
expect 0 errors
)");
}

TEST_CASE("with an automatic TTL, a success during an outage is recorded and not repeated") {
  CHECK_SCENARIO(R"(
nodes 1   automatic ttl 300s   hosts 2
0s     a runs a job of 20s, once for X, 3 attempts
1s     b runs a job of 20s, once for X, 3 attempts
15s    node 1 goes down
255s   node 1 comes up
expect 1 job
expect a ends with 0
expect b ends with already done
expect 0 errors
)");
}

TEST_CASE("with an automatic TTL, a longer outage stops the job before its key expires") {
  CHECK_SCENARIO(R"(
nodes 1   automatic ttl 300s   hosts 2
0s     a runs a job of 900s, ignoring TERM
1s     b runs a job of 1s
5s     a is partitioned from node 1
285s   a's job runs
expect a's job ends by 298s
expect a's job ends before b's begins
)");
}

TEST_CASE("with an automatic TTL, a killed holder delays the next attempt by that TTL") {
  CHECK_SCENARIO(R"(
nodes 1   automatic ttl 300s   hosts 2
0s     a runs a job of 100s, once for X, 2 attempts
1s     b runs a job of 1s, once for X, 2 attempts
5s     a's runner is killed
295s   node 1 holds a's key
expect b's job begins after 298s
expect b's job begins by 303s
expect b ends with 0
)");
}

TEST_CASE("with an automatic TTL, the key of an acquire whose reply was lost delays nobody") {
  CHECK_SCENARIO(R"(
nodes 1   automatic ttl 300s   hosts 2
0s     a cannot receive from node 1
0s     a runs a job of 1s, once for X, 1 attempt, without waiting
8s     a reaches node 1 again
expect 1 job
expect a ends with 0
expect a ends by 15s
20s    node 1 holds no key
)");
}

TEST_CASE("with an automatic TTL, a lost key still stops the job at the next renewal") {
  CHECK_SCENARIO(R"(
nodes 1   automatic ttl 300s   hosts 1
0s     a runs a job of 100s
11s    node 1 loses a's key
expect a's job ends by 21s
)");
}

TEST_CASE("with an automatic TTL, the release shortens the key to --min-hold") {
  CHECK_SCENARIO(R"(
nodes 1   automatic ttl 300s   min-hold 60s   hosts 2
0s     a runs a job of 1s
2s     b runs a job of 1s
55s    no job runs
expect b's job begins after 59s
expect b's job begins by 62s
)");
}

}  // namespace redlock::sim
