// --cgroup: COMMAND lives in a control group of its own, and what is in there dies when it has to,
// whoever it belongs to.
#include <doctest/doctest.h>
#include <fcntl.h>
#include <signal.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <sstream>

#include "os/cgroup_members.h"
#include "support/cgroups.h"
#include "support/forked.h"
#include "support/job_log.h"
#include "support/lock_run.h"
#include "support/process.h"
#include "support/unprivileged.h"

TEST_SUITE_BEGIN("cgroup");

namespace redlock::test {
namespace {

/// Whether a process is in `group` itself.
bool is_in(pid_t pid, const std::string& group) {
  return contains(proc_file(pid, "cgroup"), group.substr(group.rfind("/rr-test.")) + "\n");
}

/// A job of three processes: COMMAND, a daemon, and one in a session of its own.
struct Job {
  RedisServer server;
  TempDir dir;
  const std::string log = dir.file("log");
  const std::string go = dir.file("go");
  const TestCgroup place = TestCgroup::unified();

  Run start(const std::vector<std::string>& words_before_probe = {}) {
    std::vector<std::string> words{"--ttl", "2s", "--cgroup", place.path(), "job"};
    words.insert(words.end(), words_before_probe.begin(), words_before_probe.end());
    words.push_back(probe());
    Run run = redlock(server, words)
                  .args({"enter", log, "first", "spawn", "daemon", log, "first", "spawn", "session",
                         log, "first", "beat-until", log, "first", go})
                  .start();
    run.reach([this] { return pids().size() == 3; });
    return run;
  }
  std::vector<pid_t> pids() const { return pids_of(read_log(log), "first"); }
  long alive() const {
    const std::vector<pid_t> all = pids();
    return std::count_if(all.begin(), all.end(), is_running);
  }
  /// The group of the only run.
  std::string group() const {
    const std::vector<std::string> groups = place.of_runs();
    REQUIRE(groups.size() == 1);
    return groups.front();
  }
};

TEST_CASE("all of COMMAND lives in a group in DIR, nothing of ours does, and no group stays") {
  Job job;
  Run run = job.start();
  const std::string group = job.group();
  for (const pid_t pid : job.pids()) CHECK(is_in(pid, group));
  // Whoever has left a daemon behind may still be about to end.
  CHECK(wait_until([&group] { return processes_in(group).size() == 3; }));
  job.server.del(kJobKey);
  CHECK_ENDING(run.wait(), exit_with(122));
  CHECK(job.alive() == 0);
  CHECK(job.place.of_runs().empty());
}

TEST_CASE("what has come into the group from elsewhere is dead with it before the key is free") {
  Job job;
  Run run = job.start();
  const pid_t stranger = fork_off([] { ::pause(); });
  REQUIRE(put(job.group() + "/cgroup.procs", std::to_string(stranger)));
  ::kill(run.guard(), SIGKILL);
  CHECK_ENDING(run.wait(), exit_with(122));
  CHECK(!is_running(stranger));
  CHECK(::waitpid(stranger, nullptr, 0) == stranger);
}

TEST_CASE("with auto the group is made in ours, where that is delegated to us") {
  RedisServer server;
  const TestCgroup place = TestCgroup::unified();
  const Unprivileged user;
  place.give_to(Unprivileged::kUser);
  const Ending ending = user.job(server, {"--cgroup", "auto"}, {"cat", "/proc/self/cgroup"})
                            .under(place.inside())
                            .run();
  CHECK_ENDING(ending, exit_with(0));
  CHECK(contains(ending.out, place.path().substr(place.path().rfind('/')) + "/redlock-run."));
  CHECK(ending.err == "");
  CHECK(place.of_runs().empty());
}

TEST_CASE("with auto and nothing delegated COMMAND runs all the same, and only -v says so") {
  RedisServer server;
  const TestCgroup place = TestCgroup::unified();
  const Unprivileged user;
  for (const bool verbose : {false, true}) {
    const Ending ending =
        user.job(server, {verbose ? "-v" : "-x", "--cgroup", "auto"}, {"cat", "/proc/self/cgroup"})
            .under(place.inside())
            .run();
    CHECK_ENDING(ending, exit_with(0));
    CHECK(!contains(ending.out, "redlock-run."));
    CHECK(contains(ending.err, "is not delegated to us") == verbose);
  }
}

TEST_CASE("a group that cannot be had is 78 and a line with a way out, before a server is asked") {
  RedisServer server;
  const TempDir dir;
  const TestCgroup place = TestCgroup::unified();
  const TestCgroup theirs = TestCgroup::unified();
  theirs.give_to(Unprivileged::kUser);
  const Unprivileged user;
  server.reset_counters();
  const auto refused = [](const Launch& launch, const std::string& why) {
    const Ending ending = launch.run();
    CHECK_ENDING(ending, exit_with(78));
    CHECK(contains(ending.err, "--cgroup: "));
    CHECK(contains(ending.err, why));
    CHECK(std::count(ending.err.begin(), ending.err.end(), '\n') == 1);
  };
  const auto in = [](const std::string& where) {
    return std::vector<std::string>{"--cgroup", where};
  };
  refused(probe_job(server, in(place.file("none")), {}), "No such file or directory; name a");
  refused(probe_job(server, in(dir.path()), {}), "not one of version 2; name a");
  refused(user.job(server, in(place.path()), {"true"}), "Permission denied; have it delegated");
  // It may be written to, but nothing may be moved there from where we are.
  refused(user.job(server, in(theirs.path()), {"true"}), "cannot move a process into");
  CHECK(place.of_runs().empty());
  CHECK(theirs.of_runs().empty());
  CHECK(server.script_calls() == 0);
}

TEST_CASE("COMMAND gets no descriptor of its group") {
  RedisServer server;
  const TempDir dir;
  const TestCgroup place = TestCgroup::unified();
  const auto descriptors_in = [&](const std::vector<std::string>& options) {
    const std::string report = dir.file("report");
    CHECK_ENDING(probe_job(server, options, {"report", report}).run(), exit_with(0));
    std::istringstream lines(read_file(report));
    std::string found;
    for (std::string line; std::getline(lines, line);) {
      if (line.starts_with("fd ")) found += line + "\n";
    }
    return found;
  };
  CHECK(descriptors_in({"--cgroup", place.path()}) == descriptors_in({}));
}

TEST_CASE(
    "groups that COMMAND makes in its own die with it, and a dead runner leaves none behind") {
  Job job;
  const std::string move =
      "for g in \"$0\"/redlock-run.*; do mkdir \"$g/a\" \"$g/a/b\" \"$g/empty\" && "
      "echo 0 > \"$g/a/b/cgroup.procs\"; done; exec \"$@\"";
  Run run = job.start({"sh", "-c", move, job.place.path()});
  CHECK(wait_until([&job] { return processes_in(job.group() + "/a/b").size() == 3; }));
  run.signal(SIGKILL);
  run.wait();
  CHECK(wait_until([&job] { return job.alive() == 0; }));
  CHECK(wait_until([&job] { return job.place.of_runs().empty(); }));
}

/// COMMAND of somebody without rights, with a descendant that is root's in every respect.
struct RootsChild {
  RedisServer server;
  Unprivileged user;
  TestCgroup place = TestCgroup::unified();
  const std::string log = user.file("log");

  Run start(const std::vector<std::string>& options) {
    place.give_to(Unprivileged::kUser);
    // Both write to it, whoever comes first.
    touch(log);
    REQUIRE(::chmod(log.c_str(), 0666) == 0);
    const std::string script =
        "\"$1\" become-root enter \"$2\" root beat-forever \"$2\" root & "
        "exec \"$0\" enter \"$2\" first beat-forever \"$2\" first";
    Run run =
        user.job(server, options, {"sh", "-c", script, user.probe(), user.setuid_probe(), log})
            .under(place.inside())
            .start();
    REQUIRE_MESSAGE(wait_until([this] {
                      return !pids_of(read_log(log), "root").empty() &&
                             !pids_of(read_log(log), "first").empty();
                    }),
                    "no setuid program works here: " << run.err());
    REQUIRE(status_number(child(), "Uid") == 0);
    return run;
  }
  pid_t child() const { return pids_of(read_log(log), "root").front(); }
};

TEST_CASE("without a group what is no permission to kill is 123, named, and the key stays") {
  RootsChild job;
  Run run = job.start({"--ttl", "10s", "--max-run", "2s", "-k", "0"});
  const Ending& ending = run.wait();
  CHECK_ENDING(ending, exit_with(123));
  CHECK(is_running(job.child()));
  CHECK(
      contains(ending.err, "pid " + std::to_string(job.child()) + " (setuid-probe, no permission"));
  CHECK(contains(ending.err, "--cgroup"));
  CHECK(job.server.exists(kJobKey));
}

TEST_CASE("with a group a lost lease kills what is no permission to kill, before it can expire") {
  RootsChild job;
  Run run = job.start({"--ttl", "2s", "--cgroup", "auto"});
  const std::int64_t expires = boottime_ns() + job.server.pttl(kJobKey) * 1'000'000;
  job.server.pause();
  CHECK(wait_until([&job] { return !is_running(job.child()); }));
  CHECK(last_sign_of_life(read_log(job.log), "root") < expires);
  job.server.resume();
  CHECK_ENDING(run.wait(), exit_with(122));
  CHECK(job.place.of_runs().empty());
}

TEST_CASE("a runner whose guard was killed kills by the group, too") {
  RootsChild job;
  Run run = job.start({"--ttl", "2s", "--cgroup", "auto"});
  ::kill(run.guard(), SIGKILL);
  CHECK_ENDING(run.wait(), exit_with(122));
  CHECK(!is_running(job.child()));
  CHECK(job.place.of_runs().empty());
}

TEST_CASE("when both of ours are killed at once, one write kills the rest, and no group stays") {
  Job job;
  Run run = job.start();
  const pid_t guard = run.guard();
  const std::string group = job.group();
  // Stopped first, so that neither sees the other die.
  for (const pid_t pid : {run.pid(), guard}) {
    ::kill(pid, SIGSTOP);
    REQUIRE(wait_until([pid] { return process_stat(pid)->state == 'T'; }));
  }
  for (const pid_t pid : {run.pid(), guard}) ::kill(pid, SIGKILL);
  run.wait();
  CHECK(wait_until([&job] { return job.alive() == 2; }));  // COMMAND itself dies with its parent
  CHECK(processes_in(group).size() == 2);
  REQUIRE(put(group + "/cgroup.kill", "1"));
  CHECK(wait_until([&job] { return job.alive() == 0; }));
  CHECK_ENDING(redlock(job.server, {"--cgroup", job.place.path(), "other", "true"}).run(),
               exit_with(0));
  CHECK(job.place.of_runs().empty());
}

TEST_CASE("a run that waits keeps its empty group; one that was killed does not") {
  RedisServer server;
  const TestCgroup place = TestCgroup::unified();
  const std::vector<std::string> other{"--cgroup", place.path(), "other", "true"};
  server.set(kJobKey, "somebody else's");
  Run waiting = redlock(server, {"--cgroup", place.path(), "-w", "inf", "job", "true"}).start();
  REQUIRE(wait_until([&place] { return place.of_runs().size() == 1; }));
  const std::string group = place.of_runs().front();
  REQUIRE(wait_until([&server] { return server.script_calls() > 0; }));
  CHECK_ENDING(redlock(server, other).run(), exit_with(0));
  CHECK(place.of_runs() == std::vector<std::string>{group});
  // The guard shares the lock on the group, and exits a moment after its parent.
  const pid_t guard = waiting.guard();
  waiting.signal(SIGKILL);
  waiting.wait();
  REQUIRE(wait_until([guard] { return !is_running(guard); }));
  CHECK(place.of_runs() == std::vector<std::string>{group});
  CHECK_ENDING(redlock(server, other).run(), exit_with(0));
  CHECK(place.of_runs().empty());
}

TEST_CASE("COMMAND is not started outside of the group it was promised") {
  RedisServer server;
  const TempDir dir;
  const TestCgroup place = TestCgroup::unified();
  server.set(kJobKey, "somebody else's");
  Run run = probe_job(server, {"--cgroup", place.path(), "-w", "inf"}, {"touch", dir.file("ran")})
                .start();
  REQUIRE(wait_until([&server] { return server.script_calls() > 0; }));
  REQUIRE(place.of_runs().size() == 1);
  REQUIRE(::rmdir(place.of_runs().front().c_str()) == 0);
  server.del(kJobKey);
  const Ending& ending = run.wait();
  CHECK_ENDING(ending, exit_with(71));
  CHECK(contains(ending.err, "in the control group '" + place.path()));
  CHECK(!exists(dir.file("ran")));
  CHECK(only_records_left(server));
}

TEST_CASE("a daemon that a finished COMMAND leaves behind lives on, in its group") {
  Job job;
  Run run = job.start();
  touch(job.go);
  CHECK_ENDING(run.wait(), exit_with(0));
  CHECK(job.alive() == 2);
  CHECK(processes_in(job.group()).size() == 2);
}

TEST_CASE("without cgroup.kill each member of the group is killed, and nobody who has left it") {
  const TestCgroup place = TestCgroup::unified();
  const pid_t member = fork_off([] { ::pause(); });
  REQUIRE(put(place.file("cgroup.procs"), std::to_string(member)));
  const UniqueFd group(::open(place.path().c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  os::kill_members(group.get(), "another-name");
  CHECK(is_running(member));
  os::kill_members(group.get(), place.path().c_str() + place.path().rfind('/') + 1);
  CHECK(wait_until([member] { return !is_running(member); }));
  ::waitpid(member, nullptr, 0);
}

}  // namespace
}  // namespace redlock::test

TEST_SUITE_END();
