// --break with partial failures and pauses, and its effect on the history. break_exclusion_test.cpp
// checks when it frees the lock.
#include <doctest/doctest.h>
#include <signal.h>
#include <nlohmann/json.hpp>

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "e2e/once_job.h"
#include "e2e/repeated_break.h"
#include "os/identity.h"
#include "support/processes/terminal.h"
#include "support/program/lock_run.h"
#include "support/program/phrases.h"
#include "support/servers/gateway.h"
#include "support/servers/quorum.h"

namespace redlock::test::break_lock {
namespace {

using Args = std::vector<std::string>;

const Args kBreak{"--break", "--yes", "job"};

/// The holder does not renew during a test, so it never notices a break.
Run start_holder(Launch launch) {
  Run run = launch.args(kNoRenewal).args({"job", "sh", "-c", "echo; exec sleep 3600"}).start();
  run.run_until([&run] { return !run.out().empty(); });
  return run;
}

TEST_CASE("--break fails if one of three servers cannot be read and another cannot delete") {
  Quorum quorum(3);
  quorum.each(0, 3, [](RedisServer& server) { server.set(kJobKey, "other"); });
  quorum[0].command({"ACL", "SETUSER", "u", "on", ">pw", "~*", "+@all", "-get"});
  quorum.set_url(0, quorum[0].url("u:pw"));
  const Gateway gateway(quorum[1].port(), [](const Gateway::Command& command, bool) {
    return std::ranges::contains(command, "other") ? std::nullopt : std::optional(command);
  });
  quorum.set_url(1, gateway.url());
  // As for a run, one denial among three servers does not determine the status.
  CHECK_EXIT(redlock(quorum, kBreak).run(), exit_with(69));
  CHECK(quorum.count(kJobKey) == 2);
}

TEST_CASE("--break does not end a pause") {
  RedisServer server;
  std::optional<Run> holder;
  SUBCASE("free") {}
  SUBCASE("running") {
    holder.emplace(start_holder(redlock(server, {})));
  }
  CHECK_EXIT(redlock(server, {"--pause", "1h", "job"}).run(), exit_with(0));
  const std::optional<std::string> value = server.get(kJobKey);
  const ProcessResult result = break_twice(redlock(server, kBreak));
  CHECK_EXIT(result, exit_with(holder ? 0 : 75));
  CHECK(contains(result.err, "--break does not end the pause: " + phrase::kPausedBy));
  CHECK((server.get(kJobKey) != value) == holder.has_value());
  CHECK_EXIT(redlock(server, {"job", "true"}).run(), exit_with(75));
}

TEST_CASE("the history shows a break if the lock is freed before the holder records its end") {
  for (const char* slots : {"1", "2"}) {
    CAPTURE(slots);
    const Quorum quorum(3);
    const auto history = [&] { return redlock(quorum, {"--history", "job"}).run().out; };
    Run holder = start_holder(redlock(quorum, {"--slots", slots}));
    CHECK_EXIT(break_twice(redlock(quorum, {"--slots", slots}).args(kBreak)), exit_with(0));
    CHECK_MESSAGE(contains(history(), "lock " + phrase::kRemovedWithBreak), history());
    holder.signal(SIGTERM);
    holder.wait();
    CHECK_MESSAGE(!contains(history(), phrase::kNoEndRecorded), history());
  }
}

TEST_CASE("while --break holds the lock, its run counts as running for every command") {
  for (const std::size_t servers : {1U, 3U}) {
    CAPTURE(servers);
    Quorum quorum(servers);
    const OnceJob job(quorum.arguments());
    Args options = kNoRenewal;
    options.append_range(Args{"--once-for", "v1"});
    Run holder = job.hold(options);
    REQUIRE(wait_until([&] { return quorum.count(kJobKey) == servers; }));
    Run breaking = start_break(redlock(quorum, kBreak));

    const ProcessResult forget_job = job.manage({"--yes", "--forget"});
    const ProcessResult forget_once = job.manage({"--yes", "--forget", "--once-for", "v1"});
    CHECK(contains(forget_job.err, "--break still holds the lock, so nothing was deleted"));
    CHECK(contains(forget_once.err, "--break still holds the lock of occurrence 'v1'"));
    for (const ProcessResult* forget : {&forget_job, &forget_once}) {
      CHECK_EXIT(*forget, exit_with(75));
      CHECK(contains(forget->err, "repeat --break if you know that the job has ended"));
    }

    const std::string status = job.manage({"--status"}).out;
    CHECK_MESSAGE(contains(status, "occurrence 'v1': running"), status);
    CHECK_MESSAGE(!contains(status, phrase::kRemovedWithBreak), status);
    const auto listed = nlohmann::json::parse(redlock(quorum, {"--list", "--json"}).run().out);
    CHECK(listed[0]["occurrence"] == "v1");

    const auto history = nlohmann::json::parse(job.manage({"--history", "--json"}).out);
    CHECK(history["job_state"] == "running");
    REQUIRE(history["runs"].size() == 1);
    CHECK(history["runs"][0]["outcome"] == "running");
    CHECK(history["runs"][0]["broken_by"] == os::user_name() + "@" + os::host_name());
    CHECK(contains(job.manage({"--history"}).out, "running, despite --break by "));

    CHECK(contains(job.manage({"--pause", "1h"}).err, "still running on " + os::host_name()));
    quorum.each(0, servers, [](RedisServer& server) { server.del("{lock:job}:history{}:fence"); });
    CHECK(contains(job.manage({"--pause", "2h"}).err, "still running on unknown"));

    job.finish();
    CHECK_EXIT(breaking.wait(), exit_with(0));
    CHECK(contains(job.manage({"--status"}).out, "occurrence 'v1': done"));
  }
}

TEST_CASE("a nested run with an occurrence is refused also while --break holds the outer lock") {
  RedisServer server;
  const OnceJob job(server);
  const std::string nested = std::string(OnceJob::kBlock) + R"(
    "$PROGRAM" -r "$SERVER" --once-for v1 job -- true; echo $?)";
  Run holder =
      job.launch(kNoRenewal, nested).env("PROGRAM", binary()).env("SERVER", server.url()).start();
  holder.run_until([&job] { return !job.starts().empty(); });
  Run breaking = start_break(redlock(server, kBreak));

  job.finish();
  const ProcessResult result = holder.wait();
  CHECK(result.out == "64\n");
  CHECK(contains(result.err, "--once-for cannot be used in a nested run"));
  CHECK_EXIT(breaking.wait(), exit_with(0));
}

TEST_CASE("the holder and the history name who has used --break") {
  const std::string by = os::user_name() + "@" + os::host_name();
  for (const std::size_t servers : {1U, 3U}) {
    for (const Args& options :
         {Args{"--slots", "1"}, Args{"--slots", "2"}, Args{"--once-for", "v1"}}) {
      CAPTURE(servers);
      CAPTURE(options[1]);
      const Quorum quorum(servers);
      Run holder = redlock(quorum, options)
                       .args({"-q", "--ttl", "6s", "job", "sh", "-c", "echo; exec sleep 3600"})
                       .start();
      holder.run_until([&holder] { return !holder.out().empty(); });
      const char* const slots = options[1] == "2" ? "2" : "1";
      CHECK_EXIT(redlock(quorum, {"--slots", slots}).args(kBreak).run(), exit_with(0));
      const ProcessResult result = holder.wait();
      CHECK_EXIT(result, exit_with(122));
      CHECK(result.err == "redlock-run: job: " + phrase::kLeaseLost + ": the lock was " +
                              phrase::kRemovedWithBreak + " by " + by + "; stopping COMMAND\n");
      CHECK(contains(redlock(quorum, {"--history", "job"}).run().out,
                     "stopped: lock " + phrase::kRemovedWithBreak + " by " + by + "\n"));
      const auto run = nlohmann::json::parse(
          redlock(quorum, {"--history", "--json", "job"}).run().out)["runs"][0];
      CHECK(run["outcome"] == "lost");
      CHECK(run["host"] == os::host_name());
      CHECK(run["broken_by"] == by);
    }
  }
}

TEST_CASE("a script that runs --break on two hosts at once succeeds on both") {
  for (const std::size_t servers : {1U, 3U}) {
    CAPTURE(servers);
    Quorum quorum(servers);
    const OnceJob job(quorum.arguments());
    Run holder = job.hold(kNoRenewal);
    REQUIRE(wait_until([&] { return quorum.count(kJobKey) == servers; }));
    const auto on_host = [&quorum](const char* host, const Args& options) {
      return redlock(quorum, options).env("LD_PRELOAD", RR_HOST_NAME).env("RR_HOST_NAME", host);
    };

    // The prompt holds one of them between its read of the holder and its change.
    const Terminal terminal;
    Run slow = on_host("web1", {"--break", "job"}).on_terminal(terminal.path()).start();
    std::string shown;
    REQUIRE(wait_until([&] { return contains(shown += terminal.shown(), "Break the lock?"); }));
    Run fast = start_break(on_host("web2", kBreak));
    terminal.type("y\n");
    REQUIRE(wait_until([&] {
      return contains(shown += terminal.shown(), "for the job to stop") || slow.ended();
    }));

    job.finish();
    CHECK_EXIT(fast.wait(), exit_with(0));
    CHECK_EXIT(slow.wait(), exit_with(0));
    CHECK(lines_of(holder.wait().err).size() == 1);
    CHECK(quorum.count(kJobKey) == 0);
  }
}

TEST_CASE("a run that ends first reports a --break, but does not take a deleted key for one") {
  RedisServer server;
  const OnceJob job(server);
  Run ending = job.hold(kNoRenewal, 3);
  Run breaking = start_break(redlock(server, kBreak));
  job.finish();
  CHECK_EXIT(breaking.wait(), exit_with(0));
  const ProcessResult broken = ending.wait();
  CHECK_EXIT(broken, exit_with(3));
  CHECK_MESSAGE(contains(broken.err, "the lock was " + phrase::kRemovedWithBreak + " by "),
                broken.err);
  CHECK(lines_of(broken.err).size() == 1);
  CHECK(contains(
      redlock(server, {"--history", "job"}).run().out,
      phrase::kExitStatus + "3, after the lock was " + phrase::kRemovedWithBreak + " by "));
  Run holder = start_holder(redlock(server, {}));
  server.del(kJobKey);
  holder.signal(SIGTERM);
  const std::string err = holder.wait().err;
  CHECK_MESSAGE(contains(err, "was deleted or evicted, or the server restarted without it"), err);
  CHECK(!contains(err, phrase::kRemovedWithBreak));
}

TEST_CASE("a full history records a --break without the name, and keeps its entries") {
  RedisServer server;
  const Run holder = start_holder(redlock(server, {}));
  std::string text = server.get(kJobHistory).value() + "0a1b2c3d.1 1 5 success ";
  text += std::string(2040 - text.size(), 'h') + ":1:2\n";
  server.set_px(kJobHistory, text, 60'000);
  CHECK_EXIT(break_twice(redlock(server, kBreak)), exit_with(0));
  CHECK(server.get(kJobHistory) == text.replace(text.find("running"), 7, "broken"));
}

TEST_CASE("--break removes a slot only if it is specified") {
  RedisServer server;
  const Run holder = start_holder(redlock(server, {"--slots", "2"}));
  const std::string slot = server.exists(kJobKey + "#1") ? "#1" : "#2";
  const ProcessResult result = redlock(server, kBreak).run();
  CHECK_EXIT(result, exit_with(75));
  CHECK(contains(result.err, "add --slots N for all"));
  CHECK(server.exists(kJobKey + slot));
  CHECK_EXIT(break_twice(redlock(server, {"--break", "--yes", "job" + slot})), exit_with(0));
  CHECK(contains(redlock(server, {"--history", "job"}).run().out,
                 "lock " + phrase::kRemovedWithBreak));
}

TEST_CASE("breaking a cooldown does not change the history") {
  RedisServer server;
  CHECK_EXIT(redlock(server, {"--once-per", "1h", "job", "true"}).run(), exit_with(0));
  const std::string before = server.get(kJobHistory).value();
  CHECK_EXIT(redlock(server, kBreak).run(), exit_with(0));
  CHECK(server.get(kJobHistory) == before);
}

}  // namespace
}  // namespace redlock::test::break_lock
