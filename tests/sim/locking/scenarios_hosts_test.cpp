// Host scenarios: partitions, paused and killed processes, signals, contention and waiting.
#include "sim/simulator/scenarios/check_scenario.h"

namespace redlock::sim {
namespace {

TEST_CASE("a partitioned holder stops its job before the next job starts") {
  CHECK_SCENARIO(R"(
nodes 3   ttl 3s   hosts 2
0s     a runs a job of 20s
0.2s   b runs a job of 1s
3.5s   a is partitioned from every node
expect a ends with lost
expect a's job ends by 5.2s
expect a's job ends before b's begins
expect b's job begins by 10s
expect b ends with 0
)");
}

TEST_CASE("a job that ignores TERM is killed in time") {
  CHECK_SCENARIO(R"(
nodes 3   ttl 3s   hosts 2
0s     a runs a job of 20s, ignoring TERM
0.2s   b runs a job of 1s
3.5s   a is partitioned from every node
expect a ends with lost
expect a's job ends by 6s
expect a's job ends before b's begins
)");
}

TEST_CASE("a holder partitioned from a minority keeps the lease and later restores its keys") {
  CHECK_SCENARIO(R"(
nodes 5   ttl 3s   hosts 1
0s     a runs a job of 15s
2s     a is partitioned from nodes 1,2
8s     a reaches nodes 1,2 again
11s    every node holds a's key
expect a ends with 0
expect no lease is lost
)");
}

TEST_CASE("the lease is lost if requests to a majority are blocked") {
  CHECK_SCENARIO(R"(
nodes 3   ttl 3s   hosts 2
0s     a runs a job of 20s
0.2s   b runs a job of 1s
2.5s   a cannot send to nodes 1,2
expect a ends with lost
expect a's job ends before b's begins
expect b ends with 0
)");
}

TEST_CASE("the lease is lost and the lock becomes free if replies from a majority are blocked") {
  CHECK_SCENARIO(R"(
nodes 3   ttl 3s   hosts 2
0s     a runs a job of 20s
0.2s   b runs a job of 1s
2.5s   a cannot receive from nodes 1,2
expect a ends with lost
expect a's job ends before b's begins
expect b ends with 0
)");
}

TEST_CASE("the lease survives connection resets") {
  CHECK_SCENARIO(R"(
nodes 3   ttl 3s   hosts 1
0s     a runs a job of 6s
1.5s   a's connection to every node breaks
2.5s   a's connection to every node breaks
3.5s   a's connection to nodes 1,2 breaks
5s     every node holds a's key
expect a ends with 0
expect no lease is lost
)");
}

TEST_CASE("the guard kills the job in time if the runner is paused for longer than the TTL") {
  CHECK_SCENARIO(R"(
nodes 3   ttl 3s   hosts 2
0s     a runs a job of 20s, ignoring TERM
0.2s   b runs a job of 1s
2.5s   a's runner is paused
4.9s   a's job does not run
10s    a's runner resumes
expect a ends with lost
expect a's job ends before b's begins
expect b ends with 0
)");
}

TEST_CASE("if the runner is killed, the guard stops the job and the lock expires") {
  CHECK_SCENARIO(R"(
nodes 3   ttl 3s   hosts 2
0s     a runs a job of 20s, ignoring TERM
0.2s   b runs a job of 1s
2.5s   a's runner is killed
3.5s   no job runs
expect a's job ends before b's begins
expect b's job begins by 8.5s
expect b ends with 0
)");
}

TEST_CASE("if the guard is killed, the job dies and the lock is released immediately") {
  CHECK_SCENARIO(R"(
nodes 3   ttl 3s   hosts 1
0s     a runs a job of 20s
2s     a's guard is killed
2.1s   a's job does not run
2.3s   every node holds no key
expect a ends with lost
)");
}

TEST_CASE("a paused guard is killed with its job when the lease expires") {
  CHECK_SCENARIO(R"(
nodes 3   ttl 3s   hosts 2
0s     a runs a job of 20s, ignoring TERM
0.2s   b runs a job of 1s
2.5s   a's guard is paused
2.6s   a is partitioned from every node
expect a ends with lost
expect a's job ends before b's begins
)");
}

TEST_CASE("two contenders on two servers do not livelock") {
  CHECK_SCENARIO(R"(
nodes 2   ttl 3s   hosts 2
0s     all run a job of 500ms
expect 2 jobs
expect a ends by 8s
expect b ends by 8s
)");
}

TEST_CASE("exactly one of twenty non-waiting contenders runs") {
  for (const char* const servers : {"nodes 2", "nodes 3", "nodes 4", "nodes 5"}) {
    CHECK_SCENARIO(std::string(servers) + R"(   ttl 3s   hosts 20
0s     all run a job of 10s, without waiting
expect 1 job
)");
  }
}

TEST_CASE("twenty waiting contenders all run") {
  CHECK_SCENARIO(R"(
nodes 5   ttl 3s   hosts 20
0s     faults end
0s     all run a job of 100ms
expect 20 jobs
expect no lease is lost
)");
}

TEST_CASE("a wait times out on schedule and leaves no keys") {
  CHECK_SCENARIO(R"(
nodes 3   ttl 3s   hosts 2
0s     a runs a job of 20s
0.5s   b runs a job of 1s, waiting 2s
3s     every node holds a's key
expect b ends with held
expect b ends by 2.9s
expect b never runs a job
)");
}

TEST_CASE("a waiter acquires the lock after the holder finishes") {
  CHECK_SCENARIO(R"(
nodes 3   ttl 3s   hosts 2
0s     a runs a job of 2s
0.5s   b runs a job of 1s, waiting 10s
expect a ends with 0
expect b ends with 0
expect b's job begins by 5.5s
)");
}

TEST_CASE("SIGTERM interrupts a waiter, and makes a holder stop its job and release the lock") {
  CHECK_SCENARIO(R"(
nodes 3   ttl 3s   hosts 2
0s     a runs a job of 20s
0.5s   b runs a job of 20s
2s     b gets TERM
2s     a gets TERM
2.3s   every node holds no key
expect a ends by the signal
expect b ends with interrupted
expect b never runs a job
)");
}

TEST_CASE("--max-run terminates a job that ignores SIGTERM") {
  CHECK_SCENARIO(R"(
nodes 3   ttl 3s   hosts 1
0s     a runs a job of 20s, at most 2s, ignoring TERM
3.2s   every node holds no key
expect a ends with max-run
expect a's job ends by 3s
)");
}

TEST_CASE("a slow-starting job starts only if enough of the lease remains") {
  CHECK_SCENARIO(R"(
nodes 3   ttl 3s   hosts 2
0s     all run a job of 1s, slow to start by 1.5s
expect 2 jobs
expect no lease is lost
)");
}

TEST_CASE("the lease survives wall clock jumps") {
  CHECK_SCENARIO(R"(
nodes 3   ttl 3s   hosts 1
0s     a runs a job of 6s
0.5s   the wall clock of a jumps by 3600s
2.5s   the wall clock of a jumps by 5s
expect a ends with 0
expect no lease is lost
)");
}

TEST_CASE("fencing tokens increase despite wall clock skew and different quorums") {
  CHECK_SCENARIO(R"(
nodes 3   ttl 3s   hosts 3   wall clocks 3600s apart
0s     a is partitioned from node 1
0s     b is partitioned from node 2
0s     c is partitioned from node 3
0s     all run a job of 1s
12s    all run a job of 100ms
expect 6 jobs
)");
}

TEST_CASE("a job suspended beyond its lease is killed before the next job starts") {
  CHECK_SCENARIO(R"(
nodes 3   ttl 3s   hosts 2
0s     a runs a job of 30s
0.2s   b runs a job of 1s
4.5s   a is suspended
12s    a's runner resumes
expect a's job ends by 7.5s
expect a's job ends before b's begins
expect b's job begins by 11s
expect a ends with lost
)");
}

TEST_CASE("the lease is renewed before a suspension") {
  CHECK_SCENARIO(R"(
nodes 3   ttl 3s   hosts 1
0s     a runs a job of 8s
2.9s   a is suspended
4.6s   a's runner resumes
expect a ends with 0
expect no lease is lost
)");
}

TEST_CASE("a suspended waiter does not block others and keeps waiting after it resumes") {
  CHECK_SCENARIO(R"(
nodes 3   ttl 3s   hosts 3
0s     a runs a job of 4s
0.2s   b runs a job of 1s
1s     b is suspended
2s     c runs a job of 1s
5s     c's job runs
9s     b's runner resumes
expect c ends with 0
expect b's job begins after 9s
expect b ends with 0
)");
}

TEST_CASE("the wait timeout expires while the waiter is suspended") {
  CHECK_SCENARIO(R"(
nodes 3   ttl 3s   hosts 2
0s     a runs a job of 20s
0.2s   b runs a job of 1s, waiting 5s
1s     b is suspended
9s     b's runner resumes
expect b ends with held
expect b never runs a job
)");
}

}  // namespace
}  // namespace redlock::sim
