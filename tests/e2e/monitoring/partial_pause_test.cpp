// Inspection of a pause or a holder that only some servers of a quorum have.
#include <doctest/doctest.h>

#include <atomic>
#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "e2e/monitoring/cron_mails.h"
#include "e2e/once_job.h"
#include "support/servers/gateway.h"
#include "support/servers/quorum.h"

namespace redlock::test::partial_pause {
namespace {

using Args = std::vector<std::string>;
using Json = nlohmann::json;

/// Leaves the state after a --resume that the last server has missed.
void leave_pause(Quorum& quorum, const std::string& name) {
  CHECK_EXIT(redlock(quorum[2], {"--pause", "inf", name}).run(), exit_with(0));
}

std::string leftover_text(Quorum& quorum) {
  return "a pause is stored on " + quorum[2].name() + " but not on " + quorum[0].name() + ", " +
         quorum[1].name() + "; repeat --resume or --pause when all servers are available";
}

/// The texts of the warnings of --check about all servers.
Args list_warnings(const Quorum& quorum) {
  const ProcessResult result = redlock(quorum, {"--check", "--json"}).run();
  CHECK_EXIT(result, exit_with(0));
  const Json report = Json::parse(result.out);
  Args texts;
  for (const Json& finding : report["findings"]) {
    if (finding["grade"] == "WARN") texts.push_back(finding["text"]);
  }
  return texts;
}

TEST_CASE("a pause on a minority is unknown while a server that could confirm it is down") {
  Quorum quorum(3);
  CHECK_EXIT(redlock(quorum, {"job", "true"}).run(), exit_with(0));
  leave_pause(quorum, "job");
  quorum[0].kill9();
  for (const char* slots : {"1", "2"}) {
    const ProcessResult status = redlock(quorum, {"--status", "job", "--slots", slots}).run();
    CHECK_EXIT(status, exit_with(69));
    CHECK(status.out.starts_with("job: unknown"));
    CHECK(contains(status.out, "connection refused"));
  }
  const Json json = Json::parse(redlock(quorum, {"--status", "job", "--json"}).run().out);
  CHECK(json["state"] == "unknown");
  CHECK(!json.contains("pause"));
  for (const Args& args : {Args{"--list"}, Args{"--history"}, Args{"--history", "job"}}) {
    CAPTURE(args);
    const ProcessResult result = redlock(quorum, args).run();
    CHECK_EXIT(result, exit_with(69));
    CHECK(!contains(result.out, "paused"));
    CHECK(contains(result.err, "connection refused"));
  }
  CHECK_EXIT(redlock(quorum, {"--history", "job", "--within", "1h"}).run(), exit_with(0));
  // Two servers decide.
  CHECK_EXIT(redlock(quorum, {"--pause", "1h", "job"}).run(), exit_with(0));
  CHECK_EXIT(redlock(quorum, {"--status", "job"}).run(), exit_with(75));
}

TEST_CASE("a holder on a minority is unknown unless the answer is the same either way") {
  Quorum quorum(3);
  quorum[0].kill9();
  quorum[2].set(kJobKey, "other");
  quorum[2].set(kJobKey + "#1", "other");
  CHECK_EXIT(redlock(quorum, {"--status", "job"}).run(), exit_with(69));
  CHECK_EXIT(redlock(quorum, {"--list"}).run(), exit_with(69));
  CHECK_EXIT(redlock(quorum, {"--status", "job", "--slots", "2"}).run(), exit_with(0));
  CHECK_EXIT(redlock(quorum, {"--break", "--yes", "job"}).run(), exit_with(0));
  CHECK_EXIT(redlock(quorum, {"--status", "job"}).run(), exit_with(0));
}

TEST_CASE("--status and --check show a leftover pause until --resume is repeated") {
  Quorum quorum(3);
  CHECK_EXIT(redlock(quorum, {"--pause", "1h", "everywhere"}).run(), exit_with(0));
  for (const char* name : {"job", "{a}b"}) leave_pause(quorum, name);
  const std::string text = leftover_text(quorum);
  const ProcessResult status = redlock(quorum, {"--status", "job"}).run();
  CHECK_EXIT(status, exit_with(0));
  CHECK(contains(status.out, "job: " + text + "\n"));
  CHECK(Json::parse(redlock(quorum, {"--status", "job", "--json"}).run().out)["partial_pause"] ==
        text);
  CHECK(list_warnings(quorum) == Args{"job: " + text, "{a}b: " + text});
  for (const char* name : {"job", "{a}b"})
    CHECK_EXIT(redlock(quorum, {"--resume", name}).run(), exit_with(0));
  CHECK(!contains(redlock(quorum, {"--status", "job"}).run().out, "pause"));
  CHECK(list_warnings(quorum).empty());
}

TEST_CASE("the monitor reminds of a missed --resume until it is repeated, with status 0") {
  Quorum quorum(3);
  VirtualTime time = remind::time_of(quorum);
  remind::cron(time, "job", "30 2 7 * *");
  remind::install_check(time);
  leave_pause(quorum, "job");

  const remind::Mails mails = remind::mails_at(time, remind::kHour, 0);
  remind::check_one_mail(mails, {"job: " + leftover_text(quorum)});
  CHECK(remind::mails_at(time, 13 * remind::kHour, 0) == mails);

  CHECK_EXIT(time.run({"--resume", "job"}), exit_with(0));
  CHECK(remind::mails_at(time, 26 * remind::kHour, 0) == remind::Mails{});
}

TEST_CASE("without --remind, a check warns of a missed --pause, and names the server") {
  Quorum quorum(3);
  CHECK_EXIT(redlock(quorum, {"job", "true"}).run(), exit_with(0));
  CHECK_EXIT(redlock(quorum, {"--pause", "1h", "job"}).run(), exit_with(0));
  quorum[2].command({"FLUSHALL"});

  Run listing = redlock(quorum, {"--history", "--within", "1h"}).start();
  Run by_name = redlock(quorum, {"--history", "job", "--within", "1h"}).start();
  Run quiet = redlock(quorum, {"-q", "--history", "--within", "1h"}).start();
  for (Run* const check : {&listing, &by_name}) {
    CHECK_EXIT(check->wait(), exit_with(0));
    CHECK(contains(check->wait().err, "job: a pause is stored on "));
    CHECK(contains(check->wait().err, " but not on " + quorum[2].name() + "; "));
  }
  CHECK_EXIT(quiet.wait(), exit_with(0));
  CHECK(quiet.wait().out + quiet.wait().err == "");
}

TEST_CASE("the monitor does not report a pause that is just beginning, in either of its readings") {
  Quorum quorum(3);
  for (const char* name : {"first", "second"})
    CHECK_EXIT(redlock(quorum, {name, "true"}).run(), exit_with(0));
  leave_pause(quorum, "first");

  // Each reading begins with a SCAN, and reads no job before that has ended on all servers.
  std::atomic<int> scans = 0;
  std::atomic<bool> is_changed = false;
  const Gateway gateway(quorum[0].port(), [&](const Args& command, bool) {
    const bool begins_second = command[0] == "SCAN" && ++scans == 2;
    if (begins_second && !wait_until([&] { return is_changed.load(); }))
      return Gateway::failing_command("ERR the test has timed out");
    return command;
  });
  quorum.set_url(0, gateway.url());
  Run check = redlock(quorum, {"--history", "--within", "1h"}).start();
  REQUIRE(wait_until([&] { return scans == 2; }));

  for (const std::size_t i : {0U, 1U})
    CHECK_EXIT(redlock(quorum[i], {"--pause", "inf", "first"}).run(), exit_with(0));
  leave_pause(quorum, "second");
  is_changed = true;

  CHECK_EXIT(check.wait(), exit_with(0));
  CHECK(check.wait().err == "");
}

TEST_CASE("--check reports an unfinished search for pauses, and concludes nothing from it") {
  Quorum quorum(3);
  CHECK_EXIT(redlock(quorum, {"--pause", "1h", "job"}).run(), exit_with(0));
  std::atomic<bool> is_denied = true;
  std::atomic<int> scans = 0;
  const Gateway gateway(quorum[0].port(), [&](const Args& command, bool) {
    if (command[0] != "SCAN") return command;
    if (is_denied) return Gateway::failing_command("NOPERM no");
    return Args{"EVAL", "return {ARGV[1], {}}", "0", std::to_string(++scans)};
  });
  quorum.set_url(0, gateway.url());
  for (const char* cause : {"+scan", "too many keys"}) {
    const Args warnings = list_warnings(quorum);
    REQUIRE(warnings.size() == 1);
    CHECK(contains(warnings[0], "the search for leftover pauses did not finish"));
    CHECK(contains(warnings[0], cause));
    is_denied = false;
  }
  CHECK(scans < 200);
}

}  // namespace
}  // namespace redlock::test::partial_pause
