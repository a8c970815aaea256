// Occurrences with failing hosts and servers.
#include "sim/simulator/scenarios/check_scenario.h"

namespace redlock::sim {

TEST_CASE("a waiter takes over from a killed holder, and the other waiters exit with it") {
  CHECK_SCENARIO(R"(
nodes 3   ttl 2s   hosts 4
0s     a runs a job of 3s, once for X
0.1s   b runs a job of 3s, once for X, waiting 12s
0.2s   c runs a job of 3s, once for X, waiting 12s
0.3s   d runs a job of 3s, once for X, waiting 12s
0.5s   a's runner is killed
expect 2 jobs
expect b ends with 0
expect c ends with already done
expect d ends with already done
expect d ends by 5.2s
)");
}

TEST_CASE("killed holders use up the attempts") {
  CHECK_SCENARIO(R"(
nodes 3   ttl 2s   hosts 4
0s     a runs a job of 9s, once for X, 2 attempts
0.1s   b runs a job of 9s, once for X, 2 attempts
0.2s   c runs a job of 9s, once for X, 2 attempts
0.3s   d runs a job of 9s, once for X, 2 attempts
0.5s   a's runner is killed
3s     b's job runs
3s     b's runner is killed
expect 2 jobs
expect c ends with exhausted
expect c ends after 4s
expect d ends with exhausted
expect d ends by 5.5s
)");
}

TEST_CASE("a COMMAND that cannot be executed leaves the attempt to another host") {
  CHECK_SCENARIO(R"(
nodes 3   ttl 30s   hosts 2
0s     a runs a job of 1s, once for X, 1 attempt, not executable
1s     b runs a job of 1s, once for X, 1 attempt
expect a never runs a job
expect b ends with 0
)");
}

TEST_CASE("a winner that cannot execute COMMAND excuses only a contender that keeps trying") {
  // The delay stands for a long split vote: b never wins, although the checks see no fault.
  const std::string contender = R"(
nodes 1   ttl 500ms   hosts 2
0s     b's requests reach node 1 600ms late
1s     b runs a job of 1s, without waiting
expect b ends with no quorum
expect 0 jobs
)";
  const std::string winner = " a runs a job of 1s, not executable\n";

  CHECK_SCENARIO(contender + "1.01s" + winner);
  CHECK(run_scenario(contender).starts_with("missed run"));
  CHECK(run_scenario(contender + "0s" + winner).starts_with("missed run"));
  CHECK(run_scenario(contender + "1.01s" + winner, {.gives_up_early = true})
            .starts_with("missed run"));
}

TEST_CASE("a cancellation reaches a quorum even if a server that has the start is down") {
  CHECK_SCENARIO(R"(
nodes 3   ttl 3s   hosts 2
0s     another client locks node 1 for 5s
0s     a runs a job of 1s, once for X, 1 attempt, not executable, slow to start by 0.5s
20ms   node 2 goes down
8s     node 2 comes up
20s    node 3 goes down
21s    b runs a job of 1s, once for X, 1 attempt
expect b ends with 0
)");
}

TEST_CASE("a start whose reply was lost does not count against its own run") {
  CHECK_SCENARIO(R"(
nodes 1   ttl 3s   hosts 2
0s     node 1 hangs
0s     a runs a job of 1s, once for X, 1 attempt
0.1s   a cannot receive from node 1
0.2s   node 1 resumes
0.3s   node 1 holds a's key
0.3s   a's connection to node 1 breaks
0.4s   a reaches node 1 again
expect a ends with 0
)");
}

TEST_CASE("a success ends the wait for its occurrence while another occurrence takes the lock") {
  CHECK_SCENARIO(R"(
nodes 3   ttl 30s   hosts 3
0s     a runs a job of 1s, once for X
0.1s   b runs a job of 9s, once for Y
0.2s   c runs a job of 1s, once for X
expect b's job begins within 50ms of a's end
expect c ends with already done
expect c ends by 1.1s
)");
}

TEST_CASE("a waiter notices a success that is stored just before it subscribes") {
  for (int ms = 998; ms < 1008; ++ms) {
    CHECK_SCENARIO(std::to_string(ms) + R"(ms c runs a job of 1s, once for X
nodes 1   ttl 30s   hosts 3
0s     a runs a job of 1s, once for X
0.1s   b runs a job of 9s, once for Y
expect c ends with already done
expect c ends by 1.1s
)");
  }
}

TEST_CASE("a single server retains a success only as long as its data") {
  CHECK_SCENARIO(R"(
nodes 1   ttl 2s   hosts 3
0s     a runs a job of 0.1s, once for X
1s     node 1 restarts
2s     b runs a job of 0.1s, once for X
3s     node 1 restarts empty
4s     c runs a job of 0.1s, once for X
expect b ends with already done
expect c ends with 0
)");
}

TEST_CASE("one copy of a success suffices even if the empty servers reply first") {
  CHECK_SCENARIO(R"(
nodes 3   ttl 10s   hosts 2
0s     a runs a job of 0.1s, once for X
1s     node 1 restarts empty
5s     node 2 restarts empty
20s    node 3 hangs
20s    b runs a job of 0.1s, once for X
20.4s  node 3 resumes
expect b ends with already done
)");
}

TEST_CASE("a success survives if one server missed it and another loses it") {
  CHECK_SCENARIO(R"(
nodes 3   ttl 2s   hosts 2
0s     node 1 goes down
0s     a runs a job of 0.1s, once for X
2s     node 1 comes up
3s     node 2 restarts empty
9s     b runs a job of 0.1s, once for X
expect b ends with already done
)");
}

TEST_CASE("a success survives data loss on all servers only if a run reads it in between") {
  CHECK_SCENARIO(R"(
nodes 3   ttl 2s   hosts 3
0s     a runs a job of 0.1s, once for X
1s     nodes 1,2 restart empty
2s     a runs a job of 0.1s, once for X
3s     node 3 restarts empty
9s     b runs a job of 0.1s, once for X
10s    nodes 1,2 restart empty
11s    node 3 restarts empty
19s    c runs a job of 0.1s, once for X
expect a ends with already done
expect b ends with already done
expect c ends with 0
)");
}

TEST_CASE("a success is recorded if the server returns within the lease") {
  CHECK_SCENARIO(R"(
nodes 1   ttl 30s   hosts 2
0s     a runs a job of 1s, once for X
0.5s   node 1 goes down
20s    node 1 comes up
40s    b runs a job of 1s, once for X
expect b ends with already done
)");
}

TEST_CASE("a success that could not be recorded counts only as a start") {
  CHECK_SCENARIO(R"(
nodes 1   ttl 3s   hosts 3
0s     a runs a job of 1s, once for X
0.5s   node 1 goes down
9s     node 1 comes up
10s    b runs a job of 1s, once for X, 1 attempt
11s    c runs a job of 1s, once for X
expect a ends with 0
expect b ends with exhausted
expect c ends with 0
)");
}

TEST_CASE("an occurrence stays exhausted if the attempt after a suspension gets no reply") {
  CHECK_SCENARIO(R"(
nodes 3   ttl 20s   hosts 2
0s     a runs a job of 0.1s, failing, once for X, 1 attempt
1s     nodes 1,2 restart empty
25s    nodes 1,2,3 reply 0.6s late
26s    b runs a job of 0.1s, once for X, 1 attempt, waiting 6s
26.9s  b is suspended
27s    b cannot send to nodes 1,2,3
33s    b's runner resumes
expect b ends with exhausted
)");
}

TEST_CASE("a waiter that joins the queue just after the success exits at its turn") {
  CHECK_SCENARIO(R"(
nodes 1   ttl 10s   hosts 5   network 0.02s
0s     faults end
0s     a runs a job of 1s, once for X
1s     b runs a job of 5s
1s     c runs a job of 1s, once for X
1s     d runs a job of 1s, once for X
1s     e runs a job of 1s, once for X
expect c ends with already done
expect c ends by 5s
expect 2 jobs
)");
}

TEST_CASE("a run whose wait has ended before the holder records its start polls for the result") {
  CHECK_SCENARIO(R"(
nodes 3   ttl 30s   hosts 2
0s     faults end
0s     every node hangs
0s     a runs a job of 1ms, once for X
10ms   a cannot receive from every node
10ms   every node resumes
20ms   b runs a job of 1s, once for X, waiting 20ms, outage limit 10s
0.9s   a reaches every node again
expect b ends with already done
expect b ends by 1.5s
)");
}

}  // namespace redlock::sim
