// What -q prints: nothing in a healthy fleet, and each incident once. Under cron, that is the mail.
#include <doctest/doctest.h>
#include <signal.h>

#include <algorithm>
#include <functional>
#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "e2e/once_job.h"
#include "support/processes/terminal.h"
#include "support/program/phrases.h"
#include "support/runner/test_size.h"
#include "support/servers/cluster.h"
#include "support/servers/quorum.h"
#include "support/servers/sentinel_group.h"

namespace redlock::test::quiet {
namespace {

using Args = std::vector<std::string>;
using Json = nlohmann::json;

Args cron(const std::string& id, Args more = {}) {
  more.insert(more.end(), {"-q", "-E", "0", "--once-for", id});
  return more;
}

/// Starts three hosts together. Returns the output of those that print anything.
Args mail_of(const Launch& launch) {
  std::vector<Run> hosts;
  while (hosts.size() < 3) hosts.push_back(launch.start());
  Args mail;
  for (Run& host : hosts) {
    CHECK_EXIT(host.wait(), exit_with(0));
    if (!host.err().empty()) mail.push_back(host.err());
  }
  return mail;
}

void check_one_mail(const Args& mail, const std::string& text) {
  CAPTURE(mail);
  REQUIRE(mail.size() == 1);
  CHECK(contains(mail.front(), text));
  CHECK(std::ranges::count(mail.front(), '\n') == 1);
}

/// Runs `scenario` with the options for each kind of deployment.
void on_all_deployments(const std::function<void(const Args&)>& scenario) {
  SUBCASE("one server") {
    scenario(Quorum(1).arguments());
  }
  SUBCASE("three servers") {
    scenario(Quorum(3).arguments());
  }
  SUBCASE("Sentinel") {
    scenario({"-r", SentinelGroup().url()});
  }
  SUBCASE("Cluster") {
    scenario({"-r", Cluster(2).url()});
  }
}

void kill_holder(const OnceJob& job, Args options) {
  options.insert(options.end(), {"--ttl", "2s"});
  Run holder = job.hold(options);
  holder.signal(SIGKILL);
  REQUIRE(wait_until([&] {
    sleep_for(milliseconds(100));  // each poll starts a process
    return job.manage({"--status"}).termination == exit_with(0);
  }));
}

TEST_CASE("a fleet sends no mail while it is healthy, and one for a hung or dead holder") {
  on_all_deployments([](const Args& servers) {
    const OnceJob job(servers);
    std::string starts;
    for (int night = 0; night < full_or_quick(10, 2); ++night) {
      const std::string id = std::to_string(night);
      CHECK(mail_of(job.launch(cron(id), night % 2 == 0 ? "true" : "sleep 0.05")) == Args());
      CHECK(mail_of(job.launch(cron(id))) == Args());
      starts += id + ";";
    }
    CHECK(job.starts() == starts);

    kill_holder(job, cron("dead"));
    check_one_mail(mail_of(job.launch(cron("dead", {"--attempts", "1"}))),
                   phrase::kRecordedNoResult);
    CHECK(mail_of(job.launch(cron("dead", {"--attempts", "1"}))) == Args());

    Run hung = job.hold(cron("hung"));
    CHECK(mail_of(job.launch(cron("hung"))) == Args());
    const std::string pid = "(pid " + std::to_string(hung.pid()) + ")";
    const Args mail = mail_of(job.launch(cron("first")));
    check_one_mail(mail, "occurrence 'first' " + phrase::kWasSkipped);
    check_one_mail(mail, pid + " for ");
    CHECK(mail_of(job.launch(cron("first"))) == Args());
    CHECK(mail_of(job.launch(cron("second"))) == Args());
    CHECK(contains(job.manage({"--history"}).out, "skipped: lock held by "));
    const Json history = Json::parse(job.manage({"--json", "--history"}).out);
    REQUIRE(history["skipped"].size() == 2);
    CHECK(history["skipped"][0]["occurrence"] == "second");
    CHECK(history["skipped"][0]["reason"] == "held");
    CHECK(contains(history["skipped"][0]["message"].get<std::string>(), pid));
    CHECK(history["runs"][0]["outcome"] == "running");
    job.finish();
    CHECK_EXIT(hung.wait(), exit_with(0));
    CHECK(hung.err() == "");
  });
}

TEST_CASE("the mail for a held lock advises no option that the line already has") {
  const std::pair<Args, const char*> rows[] = {
      {{}, "(use -w or --max-run; "},
      {{"--max-run", "1h"}, "(use -w or a shorter --max-run; "},
      {{"-w", "0.1"}, "(use a longer -w or --max-run; "}};
  for (const auto& [options, remedy] : rows) {
    RedisServer server;
    const OnceJob job(server);
    const Run hung = job.hold(kNoRenewal);
    const std::string mail = job.launch(cron("v1", options)).run().err;
    CHECK_MESSAGE(contains(mail, remedy), mail);
  }
}

TEST_CASE("a hung holder is reported once with a server down, and again after twelve hours") {
  Quorum quorum(3);
  const OnceJob job(quorum.arguments());
  quorum[0].kill9();
  const Run hung = job.hold({"--ttl", "1h"});
  const auto later = [&](const std::string& id, int hours) {
    return job.launch(cron(id, {"--ttl", "5s"}))
        .env("LD_PRELOAD", RR_CLOCK_AHEAD)
        .env("RR_AHEAD", std::to_string(hours * 3600));
  };
  check_one_mail(mail_of(later("a", 0)), phrase::kWasSkipped);
  CHECK(mail_of(later("b", 11)) == Args());
  check_one_mail(mail_of(later("c", 13)), phrase::kWasSkipped);
  CHECK(mail_of(later("d", 14)) == Args());
}

TEST_CASE("a dropped occurrence keeps its outcome, and the result file gives the reason") {
  const RedisServer server;
  const OnceJob job(server);
  const TempDir dir;
  CHECK_EXIT(job.launch({"--min-hold", "1h"}).run(), exit_with(0));
  const ProcessResult dropped =
      job.launch({"-q", "-w", "0.1", "--result-file", dir.file("r"), "--once-for", "x"}).run();
  CHECK_REFUSED(dropped);
  CHECK(contains(dropped.err,
                 "'x' " + phrase::kWasSkipped + ": the lock is retained after an earlier start"));
  const Json result = Json::parse(read_file(dir.file("r")));
  CHECK(result["outcome"] == "held");
  CHECK(result["skip_reason"] == "held");
}

TEST_CASE("a cooldown is routine only for a run without an occurrence, and a pause for any run") {
  const RedisServer server;
  const OnceJob job(server);
  CHECK_EXIT(job.launch({"--once-per", "1h"}).run(), exit_with(0));
  CHECK(mail_of(job.launch({"-q", "-E", "0"})) == Args());
  check_one_mail(
      mail_of(job.launch({"-q", "-E", "0", "--once-per", "1h", "--schedule", "@yearly"})),
      phrase::kWasSkipped);
  CHECK_EXIT(job.manage({"--pause", "1h"}), exit_with(0));
  CHECK(mail_of(job.launch(cron("x"))) == Args());
  CHECK(job.starts() == ";");
}

TEST_CASE("the next run reports a holder that died unobserved, whatever its options") {
  for (const std::size_t servers : {1U, 3U}) {
    CAPTURE(servers);
    const Quorum quorum(servers);
    const OnceJob job(quorum.arguments());
    CHECK_EXIT(job.run("done"), exit_with(0));
    for (const Args& next : {Args{"-q", "-w", "1m"}, cron("new", {"-w", "1m"}), cron("done")}) {
      CAPTURE(next);
      kill_holder(job, {});
      const ProcessResult first = job.launch(next).run();
      CHECK_EXIT(first, exit_with(0));
      CHECK(contains(first.err, "the previous run, started on "));
      CHECK(mail_of(job.launch({"-q", "-w", "1m"})) == Args());
    }
  }
}

TEST_CASE("a server that has missed the end of a run causes no report") {
  Quorum quorum(3);
  const OnceJob job(quorum.arguments());
  Run holder = job.hold({});
  REQUIRE(wait_until([&] { return quorum.count(kJobHistory) == 3; }));
  const std::string stale = quorum[1].get(kJobHistory).value();
  job.finish();
  CHECK_EXIT(holder.wait(), exit_with(0));
  REQUIRE(wait_until([&] { return quorum.count(kJobKey) == 0; }));
  quorum[1].command({"SET", kJobHistory, stale, "KEEPTTL"});
  quorum[0].kill9();
  CHECK(job.launch({"-q"}).run().err == "");
}

TEST_CASE("-q reports --max-run, and says when it was reached by leftover processes") {
  const RedisServer server;
  const OnceJob job(server);
  const ProcessResult hung = job.launch(cron("a", {"--max-run", "0.2"}), "sleep 600").run();
  CHECK_EXIT(hung, exit_with(124));
  CHECK(contains(hung.err, "(--max-run): stopping it"));
  const ProcessResult left = job.launch(cron("b", {"--max-run", "2"}), "sleep 600 &").run();
  CHECK_EXIT(left, exit_with(124));
  CHECK(contains(left.err, "ended with status 0, but its leftover processes reached"));
}

TEST_CASE("-q reports a signal that ends COMMAND or the wait") {
  RedisServer server;
  const OnceJob job(server);
  CHECK(contains(job.launch(cron("a"), "kill -9 $$").run().err, phrase::kTerminatedBy + "SIGKILL"));
  Run holder = job.hold(cron("b", {"--attempts", "1"}));
  const Launch standby = job.launch(cron("b", {"--attempts", "1", "-w", "1m"}));
  Run interrupted = standby.start();
  Run waiter = standby.start();
  REQUIRE(wait_until([&] { return server.command({"ZCARD", "{lock:job}:waiters"}).integer == 2; }));
  interrupted.signal(SIGTERM);
  CHECK_EXIT(interrupted.wait(), killed_by(SIGTERM));
  CHECK(contains(interrupted.err(), "received SIGTERM before COMMAND was started"));
  holder.signal(SIGTERM);
  CHECK_EXIT(holder.wait(), killed_by(SIGTERM));
  CHECK(contains(holder.err(), phrase::kTerminatedBy + "a forwarded SIGTERM"));
  CHECK_EXIT(waiter.wait(), exit_with(0));
  CHECK(waiter.err() == "");
}

TEST_CASE(
    "with --forward main, a success after TERM counts, but is reported and shown in the history") {
  const RedisServer server;
  const OnceJob job(server);
  const TempDir dir;
  const std::string script =
      "trap 'exit 0' TERM; touch " + dir.file("in") + "; while :; do sleep 0.05; done";
  Run run = job.launch(cron("1.4"), script).env("REDLOCK_RUN_FORWARD", "main").start();
  run.run_until([&] { return exists(dir.file("in")); });
  run.signal(SIGTERM);
  CHECK_EXIT(run.wait(), exit_with(0));
  CHECK(contains(run.err(), "status 0 after a forwarded SIGTERM, which counts as a success"));
  CHECK(contains(job.run("1.4").err, "and " + phrase::kExitedWithStatus + "0 after SIGTERM"));
  CHECK(contains(job.manage({"--history"}).out, "ok, after SIGTERM"));
  const Json entry = Json::parse(job.manage({"--json", "--history"}).out)["runs"][0];
  CHECK(entry["exit_status"] == 0);
  CHECK(entry["forwarded_signal"] == SIGTERM);
}

TEST_CASE("-q reports a lock that could not be released") {
  RedisServer server;
  const OnceJob job(server);
  Run run = job.hold({"-q", "--ttl", "4s"});
  server.kill9();
  job.finish();
  CHECK_EXIT(run.wait(), exit_with(0));
  CHECK(contains(run.err(), phrase::kNotReleased));
}

TEST_CASE("a terminal shows why a run without -w is still retrying") {
  const RedisServer replica({.arguments = {"--replicaof", "127.0.0.1", "0"}});
  for (const char* const type : {"xterm", "dumb"}) {
    const Terminal terminal;
    Run run = redlock(replica, {"--connect-timeout", "10m", "job", "true"})
                  .env("TERM", type)
                  .env("CI", "")
                  .on_terminal(terminal.path())
                  .start();
    std::string shown;
    run.run_until([&] { return contains(shown += terminal.shown(), " of 10m00s: "); });
    CHECK(contains(shown, phrase::kWaitingUpTo + "10m00s for the server"));
    shown.erase(0, shown.find(phrase::kWaitingFor));
    run.run_until([&] { return contains(shown += terminal.shown(), "of its master"); });
    CHECK(shown.starts_with(phrase::kWaitingFor));
  }
}

}  // namespace
}  // namespace redlock::test::quiet
