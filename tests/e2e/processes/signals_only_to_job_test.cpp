// Signals are sent only to the job's processes, and never to a pid or process group ID that may
// have been reused.
#include <doctest/doctest.h>
#include <signal.h>

#include <cstdlib>
#include <map>
#include <memory>
#include <set>

#include "support/jobs/escaping_processes.h"
#include "support/jobs/job_log.h"
#include "support/processes/process.h"
#include "support/processes/strace.h"
#include "support/program/lock_run.h"

namespace redlock::test {
namespace {

/// The number after `before`, as strace writes arguments and results.
long number_after(const std::string& text, const std::string& before) {
  const std::size_t at = text.rfind(before);
  return at == std::string::npos ? -1 : std::atol(text.c_str() + at + before.size());
}

bool is_fork(const TracedCall& call) {
  return contains(call.name, "fork") || contains(call.name, "clone");
}

/// Checks the system calls of the runner or the guard, in order.
class SignalAuditor {
 public:
  SignalAuditor(pid_t sender, std::set<pid_t> job, pid_t command)
      : sender_(sender), job_(std::move(job)), command_(command) {}

  void read(const TracedCall& call) {
    CAPTURE(call.text);
    if (call.name == "kill") {
      check_target(number_after(call.text, "kill("));
    } else if (call.name == "pidfd_open") {
      handles_[number_after(call.text, "= ")] = number_after(call.text, "pidfd_open(");
    } else if (call.name == "pidfd_send_signal") {
      const auto handle = handles_.find(number_after(call.text, "pidfd_send_signal("));
      REQUIRE(handle != handles_.end());
      check_target(handle->second);
    } else if (call.name == "wait4") {
      const long reaped = number_after(call.text, "= ");
      if (reaped > 0) reaped_.insert(reaped);
    } else if (call.name == "waitid") {
      // The return value does not identify the child, so waitid() must not reap.
      const bool harmless = contains(call.text, "WNOWAIT") || !contains(call.text, "WEXITED");
      CHECK((harmless || call.unfinished));
    } else if (call.name == "tgkill" || call.name == "tkill") {
      CHECK(number_after(call.text, call.name + "(") == sender_);  // raise()
    } else {
      CHECK((call.name.empty() || is_fork(call)));
    }
  }
  std::size_t sent() const { return sent_; }

 private:
  void check_target(long target) {
    ++sent_;
    const long process = std::labs(target);
    CHECK(process > 1);
    CHECK(job_.count(static_cast<pid_t>(process)) == 1);
    // The group leader has exited; the group ID cannot be reused while COMMAND is a member.
    CHECK(reaped_.count(target < 0 ? command_ : process) == 0);
  }

  const pid_t sender_;
  const std::set<pid_t> job_;
  const pid_t command_;
  std::map<long, long> handles_;
  std::set<long> reaped_;
  std::size_t sent_ = 0;
};

/// A job with six kinds of child process, traced transparently by strace.
class AuditedJob {
 public:
  explicit AuditedJob(const std::vector<std::string>& options) {
    std::vector<std::string> all{"-w", "20s", "--ttl", "6s", "-k", "1s"};
    all.append_range(options);
    std::vector<std::string> actions{"enter", log_, "job"};
    for (const std::string& shape : kCommonProcessKinds) {
      actions.insert(actions.end(), {"spawn", shape, log_, "job"});
    }
    actions.insert(actions.end(), {"beat-forever", log_, "job"});
    const std::vector<std::string> traced{
        "--seccomp-bpf", "-e",
        "trace=kill,tkill,tgkill,rt_sigqueueinfo,rt_tgsigqueueinfo,pidfd_open,pidfd_send_signal,"
        "wait4,waitid,clone,clone3,?fork,?vfork"};
    run_ = std::make_unique<Run>(
        under_strace(probe_job(server, all, actions), dir_.file("strace"), traced).start());
    guard = run_->guard();
  }
  Run& run() { return *run_; }
  void await_all() {
    const auto all_started = [this] { return pids_of(read_log(log_), "job").size() == 7; };
    REQUIRE_MESSAGE(wait_until(all_started), run_->err());
  }
  void check(const std::string& result) {
    CHECK_EXIT(run_->wait(), result);
    const std::vector<TracedCall> calls = read_strace(dir_.file("strace"));
    std::set<pid_t> job;
    // A process killed during fork, or before its first call, appears in only one of these sources.
    for (const TracedCall& call : calls) {
      job.insert(call.pid);
      if (is_fork(call)) job.insert(static_cast<pid_t>(number_after(call.text, "= ")));
    }
    for (const pid_t pid : pids_of(read_log(log_), "job")) job.insert(pid);
    job.erase(run_->pid());
    job.erase(guard);
    const pid_t command = read_log(log_).front().pid;
    SignalAuditor guard_auditor(guard, job, command);
    // On a loaded machine the runner may kill a guard that misses its deadline.
    job.insert(guard);
    SignalAuditor runner_auditor(run_->pid(), job, command);
    for (const TracedCall& call : calls) {
      if (call.pid == run_->pid()) runner_auditor.read(call);
      if (call.pid == guard) guard_auditor.read(call);
    }
    CHECK(runner_auditor.sent() + guard_auditor.sent() > 3);
  }

  RedisServer server;
  pid_t guard = -1;

 private:
  TempDir dir_;
  const std::string log_ = dir_.file("log");
  std::unique_ptr<Run> run_;
};

TEST_CASE("only unreaped job processes are signalled when the lease is lost") {
  AuditedJob job({});
  job.await_all();
  job.server.del(kJobKey);
  job.check(exit_with(122));
}

TEST_CASE("only unreaped job processes are signalled when --max-run expires") {
  AuditedJob job({"--max-run", "2s"});
  job.await_all();
  job.check(exit_with(124));
}

TEST_CASE("only unreaped job processes are signalled when the runner receives TERM") {
  AuditedJob job({});
  job.await_all();
  job.run().signal(SIGTERM);
  job.check(killed_by(SIGTERM));
}

TEST_CASE("only unreaped job processes are signalled when the runner is killed") {
  AuditedJob job({});
  job.await_all();
  job.run().signal(SIGKILL);
  job.check(killed_by(SIGKILL));
}

TEST_CASE("only unreaped job processes are signalled when the guard is killed") {
  AuditedJob job({});
  job.await_all();
  ::kill(job.guard, SIGKILL);
  job.check(exit_with(122));
}

}  // namespace
}  // namespace redlock::test
