// The job is killed before its lease expires even with little CPU time and no privileges.
#include <doctest/doctest.h>
#include <sched.h>
#include <signal.h>

#include <algorithm>
#include <array>
#include <optional>

#include "support/jobs/escaping_processes.h"
#include "support/jobs/job_log.h"
#include "support/processes/process.h"
#include "support/processes/unprivileged.h"
#include "support/program/lock_run.h"
#include "support/runner/requirements.h"
#include "support/runner/test_size.h"
#include "support/system/cgroups.h"

namespace redlock::test {
namespace {

/// A job with six kinds of child process, on its own server.
class Workload {
 public:
  Workload(const Unprivileged& user, std::string name) : user_(user), name_(std::move(name)) {}

  /// The job starts `burners` busy loops when burn() is called. `under` is a command prefix.
  void start(bool as_root, const std::vector<std::string>& options, int burners,
             const std::vector<std::string>& under) {
    std::vector<std::string> actions{"enter", log_, name_};
    for (const std::string& shape : kCommonProcessKinds) {
      actions.insert(actions.end(), {"spawn", shape, log_, name_});
    }
    actions.insert(actions.end(), {"beat-until", log_, name_, go_, "burn", std::to_string(burners),
                                   "beat-forever", log_, name_});
    Launch launch = probe_job(server_, options, actions);
    if (!as_root) {
      actions.insert(actions.begin(), user_.probe());
      launch = user_.job(server_, options, actions);
    }
    run_.emplace(launch.under(under).start());
  }
  void await_all() {
    REQUIRE_MESSAGE(wait_until([this] { return pids().size() == kCommonProcessKinds.size() + 1; }),
                    run_->err());
  }
  void burn() {
    touch(go_);
    server_.reset_counters();
  }
  void await_renewal() {
    REQUIRE_MESSAGE(wait_until([this] { return server_.script_calls() > 0; }), run_->err());
  }
  void hang_server() { expires_ = server_.pause_and_get_expiry(kJobKey); }
  void check_dead_in_time() {
    for (const pid_t pid : pids()) CHECK(wait_until([pid] { return !is_running(pid); }));
    CHECK(boottime_ns() < expires_);
    CHECK_SAFETY(last_activity_time(read_log(log_), name_) < expires_);
    server_.resume();
    CHECK_EXIT(run_->wait(), exit_with(122));
  }

 private:
  std::vector<pid_t> pids() const { return pids_of(read_log(log_), name_); }

  const Unprivileged& user_;
  const std::string name_;
  RedisServer server_;
  const std::string log_ = user_.file(name_ + ".log");
  const std::string go_ = user_.file(name_ + ".go");
  std::optional<Run> run_;
  std::int64_t expires_ = 0;
};

/// Runs a root job and an unprivileged job concurrently, each with half of the busy loops.
void check_fenced_in_time(const std::vector<std::string>& options,
                          const std::vector<std::string>& under) {
  const Unprivileged user;
  Workload root_job(user, "root");
  Workload user_job(user, "user");
  root_job.start(true, options, 32, under);
  user_job.start(false, options, 32, under);
  const std::array both{&root_job, &user_job};
  for (Workload* const holder : both) holder->await_all();
  for (Workload* const holder : both) holder->burn();
  for (Workload* const holder : both) holder->await_renewal();
  for (Workload* const holder : both) holder->hang_server();
  for (Workload* const holder : both) holder->check_dead_in_time();
}

TEST_CASE("with 64 busy loops, root and unprivileged jobs are killed before the lease expires") {
  SKIP_UNLESS(full_size());
  SKIP_UNLESS(is_privileged());
  check_fenced_in_time({"--ttl", "7s", "-k", "500ms", "--kill-margin", "2s"}, {});
}

Requirement has_cpu_quotas() {
  if (!is_privileged().met) return is_privileged();
  return {TestCgroup::with_cpu(100).has_value(), "the cgroup cpu controller"};
}

TEST_CASE("with a 20% CPU quota and 64 busy loops, the job is killed before the lease expires") {
  SKIP_UNLESS(has_cpu_quotas());
  const TestCgroup group = TestCgroup::with_cpu(20).value();
  // On one CPU, the guard's delay is bounded by its share of the quota. Several CPUs compete for
  // the quota, and the kernel may leave the guard's CPU without any for seconds.
  std::vector<std::string> under = group.command_prefix();
  under.insert(under.end(), {"taskset", "--cpu-list", std::to_string(::sched_getcpu())});

  check_fenced_in_time({"--ttl", "12s", "-k", "500ms", "--kill-margin", "4s"}, under);
}

TEST_CASE("a CPU quota of 20% causes one warning that names the options to increase") {
  SKIP_UNLESS(has_cpu_quotas());
  const TestCgroup group = TestCgroup::with_cpu(20).value();
  RedisServer server;
  const TempDir dir;
  const std::string go = dir.file("go");
  Run run = probe_job(server, {"--ttl", "6s"}, {"await", go}).under(group.command_prefix()).start();
  CHECK(wait_until([&run] { return contains(run.err(), "--kill-margin (300ms) to 2.0s"); }));
  touch(go);
  const ProcessResult& result = run.wait();
  CHECK_EXIT(result, exit_with(0));
  CHECK(contains(result.err, "the CPU quota is 20 % of one CPU"));
  CHECK(contains(result.err, "and --ttl accordingly\n"));
  CHECK(std::count(result.err.begin(), result.err.end(), '\n') == 1);
}

TEST_CASE("there is no CPU quota warning with a sufficient quota or kill margin, or with -q") {
  SKIP_UNLESS(has_cpu_quotas());
  const TestCgroup low = TestCgroup::with_cpu(20).value();
  const TestCgroup enough = TestCgroup::with_cpu(50).value();
  RedisServer server;
  const TempDir dir;
  const std::vector<std::string> job{"beat", dir.file("log"), "first", "800"};
  std::vector<Run> runs;
  const auto start = [&](const TestCgroup& group, const std::vector<std::string>& options) {
    std::vector<std::string> all = options;
    all.insert(all.end(), {"--prefix", std::to_string(runs.size()) + ":"});
    runs.push_back(probe_job(server, all, job).under(group.command_prefix()).start());
  };
  start(enough, {});
  start(low, {"--kill-margin", "2s"});
  start(low, {"-q"});
  for (Run& run : runs) {
    const ProcessResult& result = run.wait();
    CHECK_EXIT(result, exit_with(0));
    CHECK(result.err == "");
  }
}

/// A command prefix that sets RLIMIT_MEMLOCK to 0.
const std::vector<std::string> kNoLockedMemory{"sh", "-c", "ulimit -l 0 && exec \"$@\"", "sh"};

TEST_CASE("without privileges or lockable memory, the job runs and is killed in time") {
  SKIP_UNLESS(is_privileged());
  const Unprivileged user;
  RedisServer server;
  const std::string go = user.file("go");
  Run run = user.job(server, {"--ttl", "1s"}, {user.probe(), "await", go, "exit", "11"})
                .under(kNoLockedMemory)
                .start();
  CHECK(status_number(run.guard(), "VmLck") == 0);
  CHECK(status_number(run.guard(), "Uid") == Unprivileged::kUser);
  server.reset_counters();
  CHECK(wait_until([&server] { return server.script_calls() > 2; }));
  touch(go);
  const ProcessResult& result = run.wait();
  CHECK_EXIT(result, exit_with(11));
  CHECK(result.err == "");

  Workload holder(user, "job");
  holder.start(false, {"--ttl", "4s", "--kill-margin", "1s"}, 0, kNoLockedMemory);
  holder.await_all();
  holder.hang_server();
  holder.check_dead_in_time();
}

}  // namespace
}  // namespace redlock::test
