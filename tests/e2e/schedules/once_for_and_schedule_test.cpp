// --once-for, --schedule and --attempts with working servers.
#include <doctest/doctest.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <string>
#include <vector>

#include "e2e/once_job.h"
#include "store/keys.h"
#include "support/processes/process.h"
#include "support/program/phrases.h"
#include "support/servers/quorum.h"

namespace redlock::test {
namespace {

/// Starts waiters one at a time, so that they are queued in order.
std::vector<Run> queue_once_waiters(RedisServer& server, const Launch& launch, int count) {
  const auto queued = [&] { return server.command({"ZCARD", "{lock:job}:waiters"}).integer; };
  std::vector<Run> waiters;
  for (int i = 0; i < count; ++i) {
    const long long before = queued();
    waiters.push_back(launch.start());
    waiters.back().run_until([&] { return queued() > before; });
  }
  return waiters;
}

TEST_CASE("an occurrence is retried only with --attempts, and skipped after its success") {
  for (const std::size_t servers : {1U, 3U}) {
    CAPTURE(servers);
    Quorum quorum(servers);
    const OnceJob job(quorum.arguments());
    CHECK_EXIT(job.run("x", "exit 3"), exit_with(3));
    CHECK_REFUSED(job.run("x"));
    allow_repeats(1);
    CHECK_EXIT(job.retry("x"), exit_with(0));
    Run other = job.hold({"--once-for", "y"});
    const ProcessResult skipped = job.run("x");
    CHECK_EXIT(skipped, exit_with(0));
    CHECK(contains(skipped.err, phrase::kAlreadyDone + ": occurrence 'x' ran on "));
    CHECK_EXIT(job.run("y"), exit_with(75));
    CHECK_EXIT(job.run("z"), exit_with(75));
    job.finish();
    CHECK_EXIT(other.wait(), exit_with(0));
    CHECK(job.launch({"-q", "--once-for", "x"}).run().err == "");
    CHECK(job.starts() == "x;x;y;");
    CHECK(quorum.count(kJobKey) == 0);
  }
}

TEST_CASE("on one server a run costs two requests, and a skip one that leaves the history alone") {
  RedisServer server;
  const OnceJob job(server);
  CHECK_EXIT(job.run("x"), exit_with(0));
  CHECK(server.script_calls() == 2);
  CHECK_EXIT(job.run("y", "false"), exit_with(1));
  const auto history = server.get(kJobHistory);
  const auto fence = server.get(kJobFence);
  server.reset_counters();
  CHECK_EXIT(job.launch({"-w", "inf", "--once-for", "x"}).run(), exit_with(0));
  CHECK_EXIT(job.launch({"-w", "inf", "--once-for", "y", "--attempts", "1"}).run(), exit_with(75));
  CHECK(server.script_calls() == 2);
  CHECK(server.get(kJobHistory) == history);
  CHECK(server.get(kJobFence) == fence);
}

TEST_CASE("all waiters for a finished occurrence are notified, even behind a waiter for another") {
  for (const std::size_t servers : {1U, 3U}) {
    for (const int status : {0, 3}) {
      CAPTURE(servers);
      CAPTURE(status);
      Quorum quorum(servers);
      const OnceJob job(quorum.arguments());
      const OnceJob::Args options{"-w", "inf", "--ttl", "5m", "--attempts", "1", "--once-for", "x"};
      Run holder = job.hold(options, status);
      const auto next = queue_once_waiters(
          quorum[0], job.launch({"-w", "inf", "--once-for", "y"}, "sleep 60"), 1);
      // From the fifth position on, polling takes longer than the timeout of wait().
      std::vector<Run> waiters = queue_once_waiters(quorum[0], job.launch(options), 9);
      job.finish();
      CHECK(wait_until([&] { return std::ranges::all_of(waiters, &Run::ended); }));
      for (Run& waiter : waiters) CHECK_EXIT(waiter.wait(), exit_with(status == 0 ? 0 : 75));
      CHECK(wait_until([&] { return job.starts() == "x;y;"; }));
    }
  }
}

TEST_CASE("twelve hosts start a failing job only --attempts times") {
  for (const std::size_t servers : {1U, 3U}) {
    CAPTURE(servers);
    Quorum quorum(servers);
    const OnceJob job(quorum.arguments());
    const Launch launch =
        job.launch({"-w", "inf", "-E", "9", "--attempts", "3", "--once-for", "x"}, "exit 4");
    allow_repeats(2);
    std::vector<Run> hosts;
    while (hosts.size() < 12) hosts.push_back(launch.start());
    for (Run& host : hosts) {
      if (host.wait().termination == exit_with(4)) continue;
      CHECK_EXIT(host.wait(), exit_with(9));
      CHECK(contains(host.err(), "no attempts left for occurrence 'x': attempt 3 started on "));
      CHECK(contains(host.err(),
                     phrase::kExitedWithStatus +
                         "4; check how much of its work was done; to retry, use --attempts 4"));
    }
    CHECK(job.starts() == "x;x;x;");
    allow_repeats(3);
    CHECK_EXIT(job.launch({"--attempts", "4", "--once-for", "x"}).run(), exit_with(0));
  }
}

TEST_CASE("a dead holder counts as an attempt, and one waiter takes over if any is left") {
  for (const std::size_t servers : {1U, 3U}) {
    for (const bool retries : {true, false}) {
      CAPTURE(servers);
      CAPTURE(retries);
      Quorum quorum(servers);
      const OnceJob job(quorum.arguments());
      Run holder = job.hold({"--ttl", "1h", "--once-for", "x"});
      const Launch standby =
          job.launch({"-q", "-w", "inf", "--attempts", retries ? "2" : "1", "--once-for", "x"});
      std::vector<Run> waiters = queue_once_waiters(quorum[0], standby, 3);

      const pid_t guard = holder.guard();
      holder.signal(SIGKILL);
      REQUIRE(wait_until([guard] { return !is_running(guard); }));

      // The disconnection makes the waiters read the new TTL before their next poll.
      allow_repeats(retries ? 1 : 0);
      for (std::size_t i = 0; i < servers; ++i) quorum[i].command({"PEXPIRE", kJobKey, "1000"});
      for (std::size_t i = 0; i < servers; ++i) quorum[i].disconnect_clients();

      int reports = 0;
      for (Run& waiter : waiters) {
        CHECK_EXIT(waiter.wait(), exit_with(retries ? 0 : 75));
        if (contains(waiter.err(), phrase::kRecordedNoResult)) ++reports;
      }
      CHECK(reports == 1);
      CHECK(job.starts() == (retries ? "x;x;" : "x;"));
    }
  }
}

TEST_CASE("a COMMAND that cannot be executed uses no attempt") {
  for (const std::size_t servers : {1U, 3U}) {
    const Quorum quorum(servers);
    const Launch launch = redlock(quorum, {"--attempts", "1", "--once-for", "x", "job"});
    CHECK_EXIT(Launch(launch).args({"/nonexistent"}).run(), exit_with(127));
    // Only exec detects a script that is its own interpreter.
    const TempDir dir;
    std::ofstream(dir.file("loop")) << "#!" << dir.file("loop") << "\n";
    std::filesystem::permissions(dir.file("loop"), std::filesystem::perms::owner_all);
    CHECK_EXIT(Launch(launch).args({dir.file("loop")}).run(), exit_with(126));
    CHECK_EXIT(Launch(launch).args({"false"}).run(), exit_with(1));
    CHECK_EXIT(Launch(launch).args({"false"}).run(), exit_with(75));
  }
}

TEST_CASE("--schedule allows one attempt for the latest scheduled time") {
  const RedisServer server;
  const OnceJob job(server);
  const OnceJob::Args options{"--schedule", "30 2 29 feb *"};
  CHECK_EXIT(job.launch(options, "kill -9 $$").run(), killed_by(SIGKILL));
  const ProcessResult refused = job.launch(options).run();
  CHECK_EXIT(refused, exit_with(75));
  CHECK(contains(refused.err, "was " + phrase::kTerminatedBy + "SIGKILL"));
  CHECK(job.starts().substr(4) == "-02-29T02:30;");
}

TEST_CASE("endless retries neither grow the record nor displace other occurrences") {
  RedisServer server;
  const OnceJob job(server);
  job.run("x");
  allow_repeats(109);
  for (int i = 0; i < 110; ++i) job.retry("y", "false");
  // Two of these are marks, and two are the notices of the first and the later failures.
  CHECK(std::ranges::count(server.get(kJobRecord).value_or(""), '@') == 106);
  CHECK_EXIT(job.launch({"--attempts", "100", "--once-for", "y"}).run(), exit_with(75));
  CHECK(contains(job.run("x").err, phrase::kAlreadyDone));
}

TEST_CASE("IDs are compared byte for byte") {
  const RedisServer server;
  const OnceJob job(server);
  const std::vector<std::string> ids{"a\nb",        "a%0Ab",   "b",    "a",
                                     "a\tb",        "A",       "a ",   ".*",
                                     "occurrences", "success", "\xff", std::string(128, '\n')};
  std::string expected;
  for (const std::string& id : ids) {
    CHECK_EXIT(job.run(id), exit_with(0));
    expected += id + ";";
  }
  for (const std::string& id : ids) CHECK_EXIT(job.run(id), exit_with(0));
  CHECK(job.starts() == expected);
}

TEST_CASE("reports escape the ID, and do not count a skip as a success") {
  const RedisServer server;
  const OnceJob job(server);
  const TempDir dir;
  const std::string id = "a\"\n\\b";
  const Launch launch = job.launch({"--json", "--result-file", dir.file("r"), "--metrics-file",
                                    dir.file("m"), "--once-for", id});
  CHECK_EXIT(launch.run(), exit_with(0));
  CHECK(contains(read_file(dir.file("r")),
                 R"("occurrence":"a\"\n\\b","recorded":true,"other_attempts":[])"));
  const auto last_success = [&] {
    const std::string text = read_file(dir.file("m"));
    return text.substr(text.find("last_success_timestamp_seconds{"), 60);
  };
  const std::string before = last_success();
  CHECK(contains(launch.run().err, R"("occurrence":"a\"\n\\b")"));
  CHECK(contains(read_file(dir.file("r")), R"("outcome":"already_done","exit_status":0)"));
  CHECK(contains(read_file(dir.file("r")), R"("recorded":null)"));
  CHECK(last_success() == before);
  const std::string metrics = read_file(dir.file("m"));
  CHECK(contains(metrics, R"(runs_total{name="job",outcome="success"} 1)"));
  CHECK(contains(metrics, R"(runs_total{name="job",outcome="already_done"} 1)"));
  CHECK(contains(metrics, R"(info{name="job",occurrence="a\"\\x0a\\b",outcome="already_done"} 1)"));
  CHECK(metrics.find("info{") == metrics.rfind("info{"));
  CHECK(contains(job.run(id).err, R"('a"\x0a\b')"));
}

TEST_CASE("a nested run of the same lock inherits the occurrence and cannot have its own") {
  const RedisServer server;
  const OnceJob job(server);
  const std::string nested = binary() + " -r " + server.url();
  const std::string show = " sh -c 'echo $REDLOCK_OCCURRENCE,$REDLOCK_OCCURRENCE_OUTER'";
  CHECK(job.run("a", nested + " job" + show).out == "a,\n");
  CHECK(job.run("b", nested + " other" + show).out == ",b\n");
  CHECK(job.run("c", nested + " --once-for d other" + show).out == "d,c\n");
  CHECK_EXIT(job.run("e", nested + " --once-for f job true"), exit_with(64));
}

TEST_CASE("--once-per warns if -w outlasts the retained lock") {
  const auto warns = [](const OnceJob::Args& options) {
    const RedisServer server;
    return contains(OnceJob(server).launch(options).run().err, "a waiting host repeats the job");
  };
  CHECK(warns({"--once-per", "100s", "-w", "90s"}));
  CHECK_FALSE(warns({"--once-per", "100s", "-w", "75s"}));
  CHECK_FALSE(warns({"--once-per", "100s", "-w", "inf", "--once-for", "x"}));
}

}  // namespace
}  // namespace redlock::test
