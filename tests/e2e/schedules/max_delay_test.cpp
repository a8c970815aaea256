// --max-delay: a late run does not start COMMAND, and reports the dropped occurrence once.
#include <doctest/doctest.h>

#include <chrono>
#include <ctime>
#include <nlohmann/json.hpp>
#include <string>
#include <thread>

#include "e2e/once_job.h"
#include "e2e/virtual_time.h"
#include "support/network/proxy.h"
#include "support/processes/strace.h"
#include "support/program/phrases.h"
#include "support/servers/cluster.h"
#include "support/servers/quorum.h"
#include "support/servers/sentinel_group.h"

namespace redlock::test::max_delay {
namespace {

using Args = OnceJob::Args;
using Json = nlohmann::json;

/// Two to three hours ago, so that the occurrence does not change during a test.
std::time_t due() {
  static const std::time_t time = (std::time(nullptr) / 3600 - 2) * 3600;
  return time;
}

Args limit(const std::string& max_delay, const Args& more = {}) {
  Args args{"-q", "--schedule", "0 " + std::to_string(due() / 3600 % 24) + " * * *", "--max-delay",
            max_delay};
  args.append_range(more);
  return args;
}

Launch cron(const OnceJob& job, const Args& options, const std::string& script = "true") {
  return job.launch(options, script).env("CRON_TZ", "UTC");
}

/// Returns once COMMAND has started. It exits with `status` after OnceJob::finish().
Run hold(const OnceJob& job, const Args& options, int status = 0) {
  Run run =
      cron(job, options, std::string(OnceJob::kBlock) + "; exit " + std::to_string(status)).start();
  run.run_until([&] { return !job.starts().empty(); });
  return run;
}

/// The --max-delay that ends in at least `seconds`, and at most one more.
std::string ending_in(int seconds) {
  return std::to_string(std::time(nullptr) + 1 + seconds - due());
}

void check_silent(const Launch& launch, int status) {
  const ProcessResult result = launch.run();
  CHECK_EXIT(result, exit_with(status));
  CHECK(result.err == "");
}

Json history(const OnceJob& job) {
  return Json::parse(job.manage({"--json", "--history"}).out);
}

void check_dropped_once(const OnceJob& job) {
  const ProcessResult first = cron(job, limit("1h")).run();
  CHECK_EXIT(first, exit_with(75));
  CHECK(contains(first.err, phrase::kWasSkipped + ": it " + phrase::kDidNotStartWithin +
                                "1h00m (--max-delay)"));
  check_silent(cron(job, limit("1h")), 75);
  check_silent(cron(job, limit("1h", {"-E", "0", "-w", "inf", "--on-error", "run"})), 0);
  CHECK(job.starts() == "");
  const Json before = history(job);
  CHECK(before["runs"].empty());
  REQUIRE(before["skipped"].size() == 1);
  CHECK(before["skipped"][0]["reason"] == "too_late");
  CHECK(contains(job.manage({"--history"}).out, "skipped: not started within 1h00m"));

  // The only attempt is still available, and a done occurrence is never late.
  check_silent(cron(job, limit("4h")), 0);
  check_silent(cron(job, limit("1h")), 0);
  CHECK(history(job)["runs"].size() == 1);
}

TEST_CASE("a late occurrence is dropped and reported once, on each kind of deployment") {
  SUBCASE("one server with the minimal ACL") {
    RedisServer server;
    server.command({"ACL", "SETUSER", "cron", "on", ">secret", "~lock:*", "~{lock:*}:fence",
                    "+eval", "+get", "+set", "+pttl", "+pexpire", "+del"});
    check_dropped_once(OnceJob({"-r", server.url("cron:secret")}));
  }
  SUBCASE("a quorum with a failed server") {
    Quorum quorum(3);
    Proxy proxy(quorum[0].port());
    proxy.refuse();
    quorum.set_url(0, proxy.url());
    check_dropped_once(OnceJob(quorum.arguments()));
  }
  SUBCASE("Sentinel") {
    const SentinelGroup group;
    check_dropped_once(OnceJob({"-r", group.url()}));
  }
  SUBCASE("a cluster") {
    const Cluster cluster(3);
    check_dropped_once(OnceJob({"-r", cluster.url()}));
  }
}

TEST_CASE("a late run never takes the lock, and its files have the outcome late") {
  RedisServer server;
  const OnceJob job(server);
  const TempDir dir;
  const Args files{"--result-file", dir.file("r"), "--metrics-file", dir.file("m")};
  CHECK_EXIT(cron(job, limit("1h", files)).run(), exit_with(75));
  CHECK_FALSE(server.get(kJobFence));
  const Json result = Json::parse(read_file(dir.file("r")));
  CHECK(result["outcome"] == "too_late");
  CHECK(result["skip_reason"] == "too_late");
  CHECK(contains(read_file(dir.file("m")), R"(runs_total{name="job",outcome="too_late"} 1)"));
}

TEST_CASE("each dropped occurrence is listed, but only one in twelve hours is reported") {
  RedisServer server;
  VirtualTime time(server);
  for (const std::int64_t hour : {0, 1, 11, 13, 14}) {
    CAPTURE(hour);
    time.advance_to(hour * VirtualTime::kHour);
    const ProcessResult late =
        time.run({"-q", "--schedule", "@hourly", "--max-delay", "1m", "job", "true"});
    CHECK_EXIT(late, exit_with(75));
    CHECK((hour == 0 || hour == 13 ? contains(late.err, phrase::kDidNotStartWithin)
                                   : late.err.empty()));
  }
  CHECK(time.history("job")["skipped"].size() == 5);
}

TEST_CASE("an occurrence that is running or exhausted is not reported as late") {
  for (const std::size_t servers : {1U, 3U}) {
    for (const int status : {0, 1}) {
      CAPTURE(servers);
      CAPTURE(status);
      const Quorum quorum(servers);
      const OnceJob job(quorum.arguments());
      Run holder = hold(job, limit("4h"), status);
      Run waiter = cron(job, limit("1h", {"-w", "inf"})).start();
      check_silent(cron(job, limit("1h")), 75);
      CHECK_FALSE(waiter.ended());
      job.finish();
      CHECK_EXIT(holder.wait(), exit_with(status));
      CHECK_EXIT(waiter.wait(), exit_with(status == 0 ? 0 : 75));
      CHECK(waiter.err() == "");
      check_silent(cron(job, limit("1h")), status == 0 ? 0 : 75);
      CHECK_FALSE(history(job).contains("skipped"));
    }
  }
}

TEST_CASE("a waiter does not retry a failed attempt too late") {
  for (const std::size_t servers : {1U, 3U}) {
    CAPTURE(servers);
    const Quorum quorum(servers);
    const OnceJob job(quorum.arguments());
    Run holder = hold(job, limit("4h", {"--attempts", "3"}), 1);
    const std::string starts = job.starts();
    const Launch retry = cron(job, limit(ending_in(1), {"--attempts", "3", "-w", "inf"}));
    Run first = retry.start();
    Run second = retry.start();
    std::this_thread::sleep_for(std::chrono::seconds(2));
    job.finish();
    CHECK_EXIT(first.wait(), exit_with(75));
    CHECK_EXIT(second.wait(), exit_with(75));
    CHECK(contains(first.err() + second.err(), "attempt 2 " + phrase::kDidNotStartWithin));
    CHECK(first.err().empty() != second.err().empty());
    CHECK(job.starts() == starts);
  }
}

TEST_CASE("a wait for other work ends with --max-delay, and later runs repeat no report") {
  for (const std::size_t servers : {1U, 3U}) {
    CAPTURE(servers);
    const Quorum quorum(servers);
    const OnceJob job(quorum.arguments());
    Run other = job.hold({});
    const ProcessResult waiter = cron(job, limit(ending_in(2), {"-w", "inf"})).run();
    CHECK_EXIT(waiter, exit_with(75));
    CHECK(contains(waiter.err,
                   phrase::kTakenByOtherWork + " (use a longer --max-delay or --max-run"));
    job.finish();
    CHECK_EXIT(other.wait(), exit_with(0));
    check_silent(cron(job, limit("1h")), 75);
    CHECK(history(job)["skipped"].size() == 1);
    CHECK(job.starts() == ";");
  }
}

TEST_CASE("a run that begins late does not blame the holder") {
  const RedisServer server;
  const OnceJob job(server);
  const Run other = job.hold({});
  const ProcessResult late = cron(job, limit("1h", {"-w", "inf"})).run();
  CHECK_EXIT(late, exit_with(75));
  CHECK(contains(late.err, phrase::kDidNotStartWithin));
  CHECK_FALSE(contains(late.err, "other work"));
}

TEST_CASE("an occurrence that a pause has skipped is not reported, even after the pause") {
  const RedisServer server;
  const OnceJob job(server);
  CHECK_EXIT(job.manage({"--pause", "1h"}), exit_with(0));
  check_silent(cron(job, limit("1h", {"-w", "inf"})), 75);
  CHECK_EXIT(job.manage({"--resume"}), exit_with(0));
  check_silent(cron(job, limit("1h")), 75);
  CHECK(job.starts() == "");
}

TEST_CASE("a lock that is granted too late is released, and its start does not count") {
  RedisServer server;
  Proxy proxy(server.port());
  const OnceJob job({"-r", proxy.url()});
  proxy.freeze();
  Run run = cron(job, limit(ending_in(1))).start();
  std::this_thread::sleep_for(std::chrono::seconds(2));
  proxy.pass();
  CHECK_EXIT(run.wait(), exit_with(75));
  CHECK(contains(run.err(), "it " + phrase::kDidNotStartWithin));
  CHECK(job.starts() == "");
  CHECK(history(job)["runs"].empty());
  check_silent(cron(job, limit("4h")), 0);
}

TEST_CASE("COMMAND does not start if the run becomes late between the grant and exec") {
  const Quorum quorum(3);
  const OnceJob job(quorum.arguments());
  const TempDir dir;
  const ProcessResult result = under_strace(cron(job, limit(ending_in(2))), dir.file("strace"),
                                            {"-e", "inject=socketpair:delay_enter=3000000"})
                                   .run();
  CHECK_EXIT(result, exit_with(75));
  CHECK(contains(result.err, "it " + phrase::kDidNotStartWithin));
  CHECK(job.starts() == "");
  CHECK(history(job)["runs"].empty());
  check_silent(cron(job, limit("4h")), 0);
}

TEST_CASE("a clock that is set forward during the wait makes the run late") {
  RedisServer server;
  const OnceJob job(server);
  const TempDir dir;
  Run other = job.hold({});
  Run waiter = cron(job, limit("4h", {"-w", "inf"}))
                   .env("LD_PRELOAD", RR_CLOCK_AHEAD)
                   .env("RR_AHEAD", "10800")
                   .env("RR_AHEAD_SINCE", dir.file("set"))
                   .start();
  waiter.run_until([&] { return server.command({"EXISTS", "{lock:job}:waiters"}).integer == 1; });
  touch(dir.file("set"));
  job.finish();
  CHECK_EXIT(waiter.wait(), exit_with(75));
  CHECK(job.starts() == ";");
}

TEST_CASE("--on-error run does not start a late run, whose occurrence is unknown") {
  const RedisServer server;
  Proxy proxy(server.port());
  proxy.refuse();
  const OnceJob job({"-r", proxy.url(), "--on-error", "run", "-w", "200ms"});
  const ProcessResult late = cron(job, limit("1h")).run();
  CHECK_EXIT(late, exit_with(69));
  CHECK(contains(late.err, "not started despite --on-error run"));
  CHECK(job.starts() == "");
  CHECK_EXIT(cron(job, limit("4h")).run(), exit_with(0));
}

}  // namespace
}  // namespace redlock::test::max_delay
