// Self-tests of support/manual/transcript.h, which show that a wrong transcript fails.
#include <doctest/doctest.h>

#include <string>

#include "e2e/manual/transcript_hosts.h"
#include "e2e/virtual_time.h"
#include "support/base/text.h"
#include "support/base/wait.h"
#include "support/manual/transcript.h"
#include "support/processes/launch.h"
#include "support/runner/requirements.h"

namespace redlock::test {
namespace {

bool outputs_match(const std::string& expected, const std::string& actual) {
  return output_difference(expected, actual).empty();
}

std::string difference_in_plain_shell(const std::string& block) {
  return TranscriptRunner([](const std::string& host) { return Launch({"sh"}).env("HOST", host); })
      .difference(block);
}

TEST_CASE("a transcript is recognized by a prompt in any line") {
  CHECK(is_transcript("$ true\n"));
  CHECK(is_transcript("web2$ true\n"));
  CHECK(is_transcript("# a comment\nalice@web2:~$ true\n"));
  CHECK_FALSE(is_transcript("$new --pause inf cleanup\necho 5$ each\n\n  $ indented\n"));
}

TEST_CASE("a line of a transcript continues on one that is indented by exactly four spaces") {
  CHECK(difference_in_plain_shell("$ echo a b c\na\n    b\n    c\n") == "");
  CHECK(difference_in_plain_shell("$ echo a b\na\n  b\n") != "");
  CHECK(difference_in_plain_shell("$ echo a; echo b\na\n    b\n") != "");
}

TEST_CASE("a varying value in a transcript matches any other of its kind") {
  CHECK(outputs_match("since 2026-12-27 10:25:00", "since 2030-01-07 02:30:01"));
  CHECK(outputs_match("'2026-12-27T02:30'", "'2030-01-07T02:30'"));
  CHECK(outputs_match("for 20m01s, in 5d, 0.05 ms", "for 7ms, in 1.5s, 12.30 ms"));
  CHECK(outputs_match("for 3.0s", "for less than 1s"));
  CHECK(outputs_match("(pid 8646), fencing token 17", "(pid 7), fencing token 1798416820049"));
  CHECK(outputs_match("redis 7.0.15, run_id 43fb1f68", "valkey 8.1.1, run_id 1234567d"));
  CHECK(outputs_match("NAME  PID    TOOK  HOST\njob   31077  41s   web1\n",
                      "NAME  PID  TOOK   HOST\njob   7    120ms  web1\n"));
}

TEST_CASE("everything else in a transcript must match exactly") {
  CHECK_FALSE(outputs_match("job: is free", "job: was free"));
  CHECK_FALSE(outputs_match("it covers 4 jobs", "it covers 3 jobs"));
  CHECK_FALSE(outputs_match("exit status 1", "exit status 2"));
  CHECK_FALSE(outputs_match("on web1", "on web2"));
  CHECK_FALSE(outputs_match("on k8s", "on k9s"));
  CHECK_FALSE(outputs_match("lock-server:6379", "lock-server:6380"));
  CHECK_FALSE(outputs_match("'2026-12-27T02:30'", "'2026-12-27T03:30'"));
  CHECK_FALSE(outputs_match("use --min-uptime 30s", "use --min-uptime 40s"));
  CHECK_FALSE(outputs_match("took 2s", "took 2"));
  CHECK_FALSE(outputs_match("at 10:25:00", "at 10m25s"));
  CHECK_FALSE(outputs_match("a b", "a  b"));
  CHECK_FALSE(outputs_match("  since", "    since"));
  CHECK_FALSE(outputs_match("NAME  PID  N\njob   7    1\n", "NAME  PID  N\njob   7    2\n"));
  CHECK_FALSE(outputs_match("NAME  PID     N\njob   paused  1\n", "NAME  PID  N\njob   7    1\n"));
  CHECK_FALSE(outputs_match("a\nb\n", "b\na\n"));
  CHECK_FALSE(outputs_match("a\n", "a\n\n"));
}

TEST_CASE("the difference from a transcript shows the command, the line and the real output") {
  CHECK(difference_in_plain_shell("$ true\n$ echo 1s; echo b\n2s\nc\n") ==
        "web1$ echo 1s; echo b\nline 2 of the output differs\n  manual:  c\n  program: b\n"
        "the program printed:\n1s\nb\n");
  CHECK(contains(difference_in_plain_shell("$ echo a\n"), "manual:  (no such line)\n"));
  CHECK(contains(difference_in_plain_shell("$ true\na\n"), "program: (no such line)\n"));
}

TEST_CASE("a transcript's commands run on their host, on a terminal, and with the last status") {
  CHECK(difference_in_plain_shell(R"($ echo $HOST; echo error >&2; test -t 1 && echo terminal
web1
error
terminal
db$ echo $HOST; exit 3
db
$ echo $?
3
$ printf 'a\nwaiting\r\033[Kb\n'
a
b
)") == "");
}

TEST_CASE("a transcript can show a lock that is held on another host") {
  SKIP_UNLESS(is_privileged());
  TranscriptHosts hosts;
  CHECK(hosts.runner.difference(R"(web1$ redlock-run nightly sleep 600 &
web2$ redlock-run nightly true
redlock-run: nightly: held by web1 (pid 8646) for 1.0s, lease ends in 28.7s
web2$ echo $?
75
web2$ redlock-run -w 1.5 nightly true
redlock-run: nightly: gave up after 1.5s: held by web1 (pid 8646) for 3.0s, lease ends in 26.2s
web2$ redlock-run --list
NAME     HOLDER  PID   SINCE                ENDS IN
nightly  web1    8646  2026-12-28 00:13:40  28.2s
)") == "");
  CHECK(contains(hosts.runner.difference(R"($ redlock-run nightly true
redlock-run: nightly: held by web2 (pid 8646) for 1.0s, lease ends in 28.7s
)"),
                 "program: redlock-run: nightly: held by web1 "));
}

TEST_CASE("a transcript can show the history of an overdue job") {
  SKIP_UNLESS(is_privileged());
  TranscriptHosts hosts;
  hosts.runner.run("web2", "redlock-run --schedule '30 2 * * *' nightly false", 1);
  hosts.time.advance_to(VirtualTime::kHour);
  CHECK(hosts.runner.difference(R"($ redlock-run --history nightly
STARTED              HOST  TOOK  OCCURRENCE        RESULT
2026-12-28 02:30:00  web2  4.0s  2026-12-28T02:30  exit status 1
schedule '30 2 * * *' in UTC; next run 2026-12-29 02:30:00, in 23h00m
overdue by 1h00m; due 2026-12-28 02:30:00
$ redlock-run --history --overdue 15m
nightly: overdue by 1h00m; due 2026-12-28 02:30:00; --schedule '30 2 * * *' in UTC;
    last run 2026-12-28 02:30:00 on web2 for 4.0s: exit status 1
)") == "");
}

TEST_CASE("a transcript can show a check of the server") {
  SKIP_UNLESS(is_privileged());
  TranscriptHosts hosts;
  hosts.use_real_clock();
  hosts.sandbox.server().command({"CONFIG", "SET", "appendonly", "yes"});
  CHECK(hosts.runner.difference(R"($ redlock-run --check | grep -E 'run_id|persistence|clock'
lock-server:6379: redis 7.0.15, master, up for 3d04h, run_id 917b19ea
  OK    persistence  AOF is enabled (appendonly)
  OK    clock        in sync with this host
)") == "");
}

}  // namespace
}  // namespace redlock::test
