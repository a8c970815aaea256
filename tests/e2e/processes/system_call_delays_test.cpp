// A job ends with the same result however its processes are scheduled. disturbed_run.h has the
// checks: no later line of a stopped script runs, the lock outlasts the job's processes, the caller
// gets no signal, and the exit status and the history are true.
#include <doctest/doctest.h>

#include <string>

#include "e2e/processes/disturbed_run.h"

namespace redlock::test::disturbed {
namespace {

const std::string kScript = "dump; : > continued";
/// timeout(1) creates a process group. The script has a shell on each side of it.
const std::string kTimeoutScript = "timeout 1h sh -c 'dump; : > continued'; : > continued";
const std::string kLostHistory = "stopped: lease lost";

TEST_CASE("a script in a shared process group does not continue after TERM") {
  check_each_call({.script = kScript, .options = {"--pgrp=share"}});
}

TEST_CASE("a script that uses timeout(1) does not continue after TERM") {
  check_each_call({.script = kTimeoutScript});
}

TEST_CASE("loops, background steps and pipelines do not continue after TERM") {
  for (const char* script :
       {"for step in 1 2; do dump; : > continued; done", "sleep 100 & dump & wait",
        "sleep 100 | sh -c '(: > ready; read -r line; : > continued); : > continued'"}) {
    check_each_call({.script = script, .options = {"--pgrp=share"}, .calls = kSignalCalls});
  }
}

TEST_CASE("a script in a pipeline does not continue when the other side is terminated") {
  for (const char* script :
       {"{ yes; : > continued; } | { read -r line; exec dump; }",
        "timeout 1h sh -c 'yes; : > continued' | { read -r line; exec dump; }",
        "sleep 100 | timeout 1h sh -c '(: > ready; exec cat); : > continued'"}) {
    for (const char* group : {"--pgrp=own", "--pgrp=share"})
      check_each_call({.script = script, .options = {group}, .calls = kSignalCalls});
  }
}

TEST_CASE("a suspended script in another process group gets TERM, and no HUP") {
  check_each_call({.script = R"(
    (until [ -s pids ] && grep -q ' T ' /proc/$(cat pids)/stat; do sleep 0.02; done; : > ready) &
    perl -e 'setpgrp; exec @ARGV' sh -c '
      trap "echo clean; exit" TERM; echo $$ > pids; kill -STOP $$; : > continued'
    : > continued)",
                   .out = "clean\n",
                   .calls = kSignalCalls});
}

TEST_CASE("a parent that has left COMMAND's process group gets TERM before its child in it") {
  check_each_call({.script = "perl -e 'fork or exec qw(sleep 100); setpgrp; open F, q(>ready); "
                             "wait; open F, q(>continued)'; : > continued",
                   .calls = kSignalCalls});
}

TEST_CASE("a trap runs once, and its cleanup is not signalled") {
  for (const char* group : {"--pgrp=own", "--pgrp=share"}) {
    check_each_call({.script = "trap 'sleep 0.1 && echo clean; exit 0' TERM; dump & wait",
                     .options = {group},
                     .status = 128 + SIGTERM,
                     .history = "SIGTERM",
                     .out = "clean\n",
                     .calls = kSignalCalls + ",openat"});
  }
}

TEST_CASE("a script does not continue after --max-run") {
  check_each_call({.script = kTimeoutScript,
                   .options = {"--max-run=500ms"},
                   .action = Action::none,
                   .status = 124,
                   .history = "stopped by --max-run",
                   .calls = kSignalCalls + ",sendto,waitid"});
}

TEST_CASE("a script does not continue after the loss of its lease or its guard") {
  for (const Action action : {Action::delete_key, Action::kill_guard}) {
    check_each_call({.script = "(" + kScript + "); : > continued",
                     .options = {"--pgrp=share"},
                     .action = action,
                     .status = 122,
                     .history = kLostHistory});
  }
}

TEST_CASE("a script that ignores TERM does not continue after SIGKILL") {
  check_each_call({.script = "trap '' TERM; " + kScript,
                   .options = {"--pgrp=share", "-k", "100ms"},
                   .status = 128 + SIGKILL,
                   .history = "killed by SIGKILL"});
}

// If its process group were stopped, it would get HUP and CONT when COMMAND dies.
TEST_CASE("a script that traps HUP under timeout(1) does not continue after SIGKILL") {
  for (const char* group : {"--pgrp=own", "--pgrp=share"}) {
    check_each_call({.script = "timeout 1h sh -c 'trap : HUP; dump; : > continued'; : > continued",
                     .options = {group, "--signal=KILL"},
                     .action = Action::delete_key,
                     .status = 122,
                     .history = kLostHistory,
                     .calls = kSignalCalls});
  }
}

TEST_CASE("a leftover script does not continue after --leftover kill") {
  for (const char* signal : {"--signal=TERM", "--signal=KILL"}) {
    check_each_call({.script = "(" + kTimeoutScript + ") & until [ -e ready ]; do sleep 0.02; done",
                     .options = {"--leftover=kill", signal},
                     .action = Action::none,
                     .status = 0,
                     .history = "  ok",
                     .calls = kSignalCalls});
  }
}

TEST_CASE("the scripts inside and around a nested run do not continue") {
  for (const std::string name : {"$REDLOCK_NAME", "$REDLOCK_NAME-inner"}) {
    const std::string nested = "\"$RR\" -w 20s " + name + " sh -c ";
    check_each_call({.script = nested + "'dump; : > continued'; : > continued",
                     .options = {"--pgrp=share"},
                     .calls = kSignalCalls});
    // The inner guard must not send TERM when its runner is killed.
    check_each_call({.script = nested + "'trap : TERM; dump; : > continued'; : > continued",
                     .options = {"-k", "0"},
                     .action = Action::kill_runner,
                     .status = 128 + SIGKILL,
                     .history = "",
                     .calls = kSignalCalls});
  }
}

TEST_CASE("the caller gets no signal, whenever the runner is killed") {
  Scenario scenario{.script = kScript,
                    .options = {"-k", "300ms"},
                    .action = Action::kill_runner_early,
                    .status = 128 + SIGKILL,
                    .history = ""};
  check_each_call(scenario);

  scenario.calls = "setpgid";
  scenario.fault = "delay_enter=300ms";
  check_each_call(scenario);
}

TEST_CASE("the lock outlasts background work, however soon COMMAND leaves its session") {
  // The quick run includes every call of the second set.
  for (const std::string& calls : {kProcessCalls, std::string("?vfork")}) {
    check_each_call({.script = "sleep 0.3 & echo $! > pids; exec setsid true",
                     .action = Action::none,
                     .status = 0,
                     .history = "  ok",
                     .calls = calls,
                     .fault = "delay_exit=60ms"});
  }
}

TEST_CASE("the lock outlasts background work even while /proc cannot be read") {
  // The parent of the work leaves the session, so only a listing of its children finds the work.
  check_each_call({.script = "(sleep 0.3 & echo $! > pids; exec setsid sleep 0.3) &",
                   .action = Action::none,
                   .status = 0,
                   .history = "  ok",
                   .calls = "openat",
                   .fault = "error=ENFILE",
                   .count = 6});
}

TEST_CASE("a job that has ended is not stopped by a --max-run that passes during a delay") {
  check_each_call({.script = "sleep 0.05",
                   .options = {"--max-run=1s"},
                   .action = Action::none,
                   .status = 0,
                   .history = "  ok",
                   .calls = "sendto,recvfrom,?poll,ppoll,waitid,wait4,setsid",
                   .fault = "delay_enter=1200ms"});
}

TEST_CASE("TERM for the leftover processes is recorded") {
  check_each_call(
      {.script = "(sleep 0.05; exec dump) &", .status = 128 + SIGTERM, .history = "SIGTERM"});
}

TEST_CASE("a TERM that also reaches COMMAND directly is recorded") {
  check_each_call({.script = "trap 'exit 0' TERM; : > ready; while :; do sleep 0.02; done",
                   .action = Action::terminate_both,
                   .status = 128 + SIGTERM,
                   .history = "SIGTERM",
                   .calls = "recvfrom,?poll,ppoll"});
}

TEST_CASE("with -k, a TERM that also reaches COMMAND directly stops its child in another session") {
  check_each_call({.script = "setsid dump; : > continued",
                   .options = {"-k", "5s"},
                   .action = Action::terminate_both});
}

TEST_CASE("after HUP, the lock outlasts a child in another session, or --leftover kill stops it") {
  check_each_call({.script = "setsid sh -c 'echo $$ > pids; : > ready; until grep -q \" Z \" "
                             "/proc/$0/stat; do sleep 0.02; done; sleep 0.3' $$; : > continued",
                   .action = Action::hang_up,
                   .status = 128 + SIGHUP,
                   .history = "killed by SIGHUP",
                   .calls = "sendto,recvfrom,waitid,getsid," + kSignalCalls});
  check_each_call({.script = "setsid dump; : > continued",
                   .options = {"--leftover=kill"},
                   .action = Action::hang_up,
                   .status = 128 + SIGHUP,
                   .history = "killed by SIGHUP",
                   .calls = "sendto,recvfrom," + kSignalCalls});
}

TEST_CASE("--leftover release waits for a cleanup, even if TERM has reached COMMAND first") {
  check_each_call({.script = "sh -c 'trap \"sleep 0.3; exit\" TERM; echo $$ > pids; : > ready; "
                             "while :; do sleep 0.02; done'; : > continued",
                   .options = {"--leftover=release"},
                   .action = Action::terminate_both,
                   .calls = "sendto,recvfrom,?poll,ppoll,waitid"});
}

TEST_CASE("the lock passes to the keeper without a gap, and is released after the survivor") {
  // The survivor outlives the run by more than the TTL.
  check_each_call({.script = "echo $$ > pids; until [ -s status ]; do sleep 0.05; done; sleep 3.5",
                   .options = {"--ttl=3s", "--max-run=200ms", "-k", "0"},
                   .action = Action::none,
                   .status = 123,
                   .history = "could not be killed",
                   .calls = "clone,setsid,timerfd_create,connect,?dup2,dup3",
                   .fault = "delay_enter=300ms",
                   .is_unkillable = true});
}

TEST_CASE("a runner does not stay suspended after COMMAND has been continued") {
  const std::string stop_briefly = R"(
    (until grep -q ' T ' /proc/$$/stat; do sleep 0.02; done; sleep 0.25; kill -CONT $$) &
    kill -STOP $$; )";
  for (const char* rest : {"sleep 0.3", "exit"}) {
    check_each_call({.script = stop_briefly + rest,
                     .options = {"--pgrp=share"},
                     .action = Action::none,
                     .status = 0,
                     .history = "  ok",
                     .calls = "tgkill,rt_sigprocmask,recvfrom",
                     .fault = "delay_enter=400ms"});
  }
}

TEST_CASE(
    "a COMMAND that suspends itself before the guard has reported its start stays suspended") {
  check_each_call({.script = R"(
    (until grep -q ' T ' /proc/$$/stat; do sleep 0.02; done; sleep 0.4; echo first; kill -CONT $$) &
    kill -STOP $$; echo second)",
                   .action = Action::none,
                   .status = 0,
                   .history = "  ok",
                   .out = "first\nsecond\n",
                   .calls = "?vfork",
                   .fault = "delay_exit=300ms"});
}

}  // namespace
}  // namespace redlock::test::disturbed
