// Wait queue scenarios: notification order and unresponsive waiters.
#include "sim/simulator/scenarios/check_scenario.h"

namespace redlock::sim {
namespace {

TEST_CASE("waiters start promptly after the holder, in arrival order") {
  for (const char* const servers : {"nodes 1", "nodes 3", "nodes 5"}) {
    CHECK_SCENARIO(std::string(servers) + R"(   ttl 30s   min-uptime 0s   hosts 4
0s     a runs a job of 5s
1s     b runs a job of 5s
2s     c runs a job of 5s
3s     d runs a job of 5s
expect b's job begins within 40ms of a's end
expect c's job begins within 40ms of b's end
expect d's job begins within 40ms of c's end
)");
  }
}

TEST_CASE("a paused waiter at the head of the queue delays the next by 0.2 s") {
  for (const char* const servers : {"nodes 1", "nodes 3"}) {
    CHECK_SCENARIO(std::string(servers) + R"(   ttl 30s   min-uptime 0s   hosts 3
0s     a runs a job of 5s
1s     b runs a job of 1s
2s     c runs a job of 1s
4s     b's runner is paused
10s    b's runner resumes
expect c's job begins within 260ms of a's end
expect b's job begins by 10.1s
)");
  }
}

TEST_CASE("a distant waiter behind a paused one is not overtaken") {
  CHECK_SCENARIO(R"(
nodes 1   ttl 30s   min-uptime 0s   hosts 4
0s     c's requests reach node 1 150ms late
0s     a runs a job of 5s
1s     b runs a job of 1s
2s     c runs a job of 1s
3s     d runs a job of 1s
4s     b's runner is paused
expect c's job ends before d's begins
)");
}

TEST_CASE("several paused waiters delay the next by 0.6 s") {
  CHECK_SCENARIO(R"(
nodes 1   ttl 30s   min-uptime 0s   hosts 6
0s     a runs a job of 5s
1s     b runs a job of 1s
1.1s   c runs a job of 1s
1.2s   d runs a job of 1s
1.3s   e runs a job of 1s
2s     f runs a job of 1s
4s     b's runner is paused
4s     c's runner is paused
4s     d's runner is paused
4s     e's runner is paused
expect f's job begins within 660ms of a's end
)");
}

TEST_CASE("a partitioned waiter at the head of the queue delays the next by 0.2 s") {
  CHECK_SCENARIO(R"(
nodes 1   ttl 30s   min-uptime 0s   hosts 3
0s     a runs a job of 5s
1s     b runs a job of 1s
2s     c runs a job of 1s
4s     b is partitioned from every node
expect c's job begins within 260ms of a's end
)");
}

TEST_CASE("waiters that died, timed out or were interrupted are skipped") {
  CHECK_SCENARIO(R"(
nodes 3   ttl 30s   min-uptime 0s   hosts 5
0s     a runs a job of 5s
1s     b runs a job of 1s
1.2s   c runs a job of 1s, waiting 2s
1.4s   d runs a job of 1s
2s     e runs a job of 1s
3s     b's runner is killed
4s     d gets TERM
expect c ends with held
expect d ends with interrupted
expect e's job begins within 40ms of a's end
)");
}

TEST_CASE("the next waiter is notified if the notified waiter exits") {
  // The signal arrives while the notification or the acquire request is in flight.
  for (const char* const when : {"5.0006s", "5.001s", "5.002s", "5.003s", "5.004s"}) {
    CHECK_SCENARIO(std::string(R"(
nodes 1   ttl 30s   min-uptime 0s   hosts 3
0s     a runs a job of 4.99s
1s     b runs a job of 1s
2s     c runs a job of 1s
)") + when +
                   R"(   b gets TERM
expect c's job begins by 5.3s
)");
  }
}

TEST_CASE("waiters run in order after the lease of a dead holder expires") {
  CHECK_SCENARIO(R"(
nodes 3   ttl 3s   min-uptime 0s   hosts 4
0s     a runs a job of 20s
0.3s   b runs a job of 1s
0.6s   c runs a job of 1s
0.9s   d runs a job of 1s
2.5s   a's runner is killed
expect b's job begins by 5.6s
expect b's job ends before c's begins
expect c's job ends before d's begins
)");
}

TEST_CASE("the second waiter acquires the lock if both the holder and the first waiter die") {
  CHECK_SCENARIO(R"(
nodes 1   ttl 3s   hosts 4
0s     a runs a job of 20s
0.3s   b runs a job of 1s
0.6s   c runs a job of 1s
2.5s   a's runner is killed
2.6s   b's runner is killed
expect c's job begins by 6.1s
)");
}

TEST_CASE("waiters rejoin the queue after a server restart") {
  CHECK_SCENARIO(R"(
nodes 1   ttl 3s   hosts 3
0s     a runs a job of 8s
1s     b runs a job of 1s
2s     c runs a job of 1s
4s     node 1 restarts
expect b's job begins within 700ms of a's end
expect no lease is lost
)");
}

TEST_CASE("waiters poll a lock held by another client, which sends no notification") {
  CHECK_SCENARIO(R"(
nodes 1   ttl 3s   hosts 2
0s     another client locks node 1 for 4s
0.5s   a runs a job of 1s
0.6s   b runs a job of 1s
expect a's job begins by 4.2s
expect b's job begins by 6s
)");
}

TEST_CASE("a waiter that is cut off just before its timeout reports the last holder") {
  // b gets its key too late and hands it over to a, which cannot use the reservation.
  CHECK_SCENARIO(R"(
nodes 1   ttl 3s   hosts 2
0s     node 1 replies 1.3s late
0s     b runs a job of 1s, without waiting
0.1s   node 1 replies 0s late
0.8s   a runs a job of 1s, waiting 0.8s
1.25s  a cannot send to node 1
expect a ends with held
expect b ends with held
expect 0 jobs
)");
}

TEST_CASE("a waiter that is cut off as it leaves the queue reports the last holder") {
  // As above, but the server has replied to all attempts of a.
  CHECK_SCENARIO(R"(
nodes 1   ttl 3s   hosts 2
0s      node 1 replies 1.3s late
0s      b runs a job of 1s, without waiting
0.1s    node 1 replies 0s late
1.18s   a runs a job of 1s, waiting 0.1s
1.275s  a's requests reach node 1 1s late
expect a ends with held
expect b ends with held
expect 0 jobs
)");
}

}  // namespace
}  // namespace redlock::sim
