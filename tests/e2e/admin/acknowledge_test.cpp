// --acknowledge. unit/job/acknowledgment_test.cpp has the rules for what it covers.
#include <doctest/doctest.h>

#include <csignal>
#include <cstdint>
#include <map>
#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "e2e/admin/fleet.h"
#include "e2e/once_job.h"
#include "e2e/repeated_break.h"
#include "e2e/virtual_time.h"
#include "support/program/phrases.h"
#include "support/servers/cluster.h"
#include "support/servers/quorum.h"
#include "support/servers/sentinel_group.h"

namespace redlock::test::acknowledge {
namespace {

using Args = VirtualTime::Args;
using Json = nlohmann::json;

constexpr std::int64_t kHour = VirtualTime::kHour;
constexpr std::int64_t kDay = VirtualTime::kDay;
const std::string kDaily = "30 2 * * *";

void cron(const VirtualTime& time, const std::string& name, int status = 0) {
  const std::string script = "exit " + std::to_string(status);
  CHECK_EXIT(time.run({"--schedule", kDaily, name, "-c", script}), exit_with(status));
}

/// Leaves the job `job` overdue after a failure.
void raise_alarm(VirtualTime& time) {
  cron(time, "job", 3);
  time.advance_to(kHour);
  REQUIRE(time.monitor() == exit_with(1));
}

Run start_holder(const VirtualTime& time, const Args& options) {
  Run run = time.launch(options).args({"job", "-c", "echo on; exec sleep 600"}).start();
  run.run_until([&run] { return !run.out().empty(); });
  return run;
}

std::map<std::string, std::string> stored_values(RedisServer& server) {
  std::map<std::string, std::string> values;
  for (const std::string& key : server.keys()) values[key] = server.get(key).value_or("");
  return values;
}

TEST_CASE("--acknowledge prints the failure or miss, and ends only that job's alarm") {
  RedisServer server;
  VirtualTime time(server);
  for (const char* const name : {"failed", "missed", "other", "healthy"}) cron(time, name);
  time.advance_to(kDay + 1);
  cron(time, "failed", 3);
  cron(time, "healthy");
  time.advance_to(kDay + kHour);

  const ProcessResult failed = time.run({"--acknowledge", "failed"});
  CHECK_EXIT(failed, exit_with(0));
  CHECK(failed.out.starts_with(
      "failed: acknowledged the failures and missed times since 2030-01-08 02:30:00; " +
      phrase::kLastRun + "2030-01-08 02:30:"));
  CHECK(failed.out.ends_with(": " + phrase::kExitStatus + "3\n"));
  CHECK(failed.err == "");

  const Json missed = Json::parse(time.run({"--json", "--acknowledge", "missed"}).out);
  CHECK(missed.at("name") == "missed");
  CHECK(missed.at("key") == "lock:missed");
  CHECK(missed.at("acknowledged") == true);
  CHECK(missed.at("due") == "2030-01-08T02:30:00Z");
  CHECK(missed.at("last_run").at("outcome") == "success");
  CHECK(missed.at("running").is_null());

  const auto stored = stored_values(server);
  for (const std::string name : {"failed", "missed", "healthy"}) {
    const ProcessResult again = time.run({"--acknowledge", name});
    CHECK_EXIT(again, exit_with(0));
    CHECK(again.out + again.err == name + ": nothing to acknowledge\n");
  }
  CHECK(stored_values(server) == stored);

  const Args check{"-q", "--history", "--overdue", "15m"};
  const std::vector<std::string> alarms = lines_of(time.run(check).out);
  REQUIRE(alarms.size() == 1);
  CHECK(alarms[0].starts_with("other: " + phrase::kOverdueBy));
  time.advance_to(2 * kDay + kHour);
  CHECK(lines_of(time.run(check).out).size() == 4);
}

TEST_CASE("--acknowledge neither sets nor changes a pause, and is silent with -q") {
  RedisServer server;
  VirtualTime time(server);
  raise_alarm(time);
  SUBCASE("not paused") {}
  SUBCASE("paused") {
    for (const char* const operand : {"job", "*"})
      CHECK_EXIT(time.run({"--pause", "inf", operand}), exit_with(0));
  }

  auto before = stored_values(server);
  const ProcessResult result = time.run({"-q", "--acknowledge", "job"});
  CHECK_EXIT(result, exit_with(0));
  CHECK(result.out + result.err == "");
  CHECK(time.monitor() == exit_with(0));

  auto after = stored_values(server);
  for (auto* const values : {&before, &after}) values->erase(kJobRecord);
  CHECK(after == before);
}

TEST_CASE("--acknowledge stores nothing for an unknown or unscheduled job, or for a pattern") {
  RedisServer server;
  VirtualTime time(server);
  raise_alarm(time);
  CHECK_EXIT(time.run({"plain", "false"}), exit_with(1));
  CHECK_EXIT(time.run({"--once-for", "v1", "migration", "false"}), exit_with(1));
  const auto stored = stored_values(server);

  const auto error_of = [&time](const std::string& operand, int status) {
    const ProcessResult result = time.run({"-q", "--acknowledge", operand});
    CHECK_EXIT(result, exit_with(status));
    CHECK(lines_of(result.out + result.err).size() == 1);
    return result.err;
  };
  CHECK(contains(error_of("jbo", 1), phrase::kNoSuchJob));
  for (const char* const name : {"plain", "migration"})
    CHECK(contains(error_of(name, 1), "no run with --schedule is recorded"));
  for (const char* const glob : {"*", "jo?"}) CHECK(contains(error_of(glob, 64), "not a pattern"));
  CHECK(Json::parse(time.run({"--json", "--acknowledge", "jbo"}).out).at("acknowledged") == false);
  CHECK(stored_values(server) == stored);

  cron(time, "jo?", 3);
  CHECK(time.run({"--acknowledge", "jo\\?"}).out.starts_with("jo?: acknowledged "));
}

TEST_CASE("--acknowledge says that a killed run is not acknowledged while it holds the lock") {
  RedisServer server;
  VirtualTime time(server);
  Run run = start_holder(time, {"--ttl", "1h", "--schedule", kDaily});
  run.signal(SIGKILL);
  run.wait();
  time.advance_to(kHour);

  const ProcessResult early = time.run({"-q", "--json", "--acknowledge", "job"});
  CHECK_EXIT(early, exit_with(0));
  CHECK(Json::parse(early.out).at("running").at("pid") == run.pid());
  CHECK(contains(early.err, "may still be running, and is not acknowledged"));

  server.del(kJobKey);
  CHECK(time.monitor() == exit_with(1));
  CHECK(time.run({"--acknowledge", "job"}).err == "");
  CHECK(time.monitor() == exit_with(0));
}

TEST_CASE("the last acknowledgment is shown with its user and note until a scheduled success") {
  team::Fleet fleet = team::single_or_degraded();
  VirtualTime& time = fleet.time;
  const auto check_shown = [&time](const std::string& user_and_note) {
    for (const char* const action : {"--status", "--history"}) {
      const std::string text = time.run({action, "job"}).out;
      CHECK_MESSAGE(contains(text, "acknowledged at 2030-01-") == !user_and_note.empty(), text);
      CHECK_MESSAGE(contains(text, user_and_note), text);
      CHECK(Json::parse(time.run({action, "--json", "job"}).out).contains("acknowledgment") ==
            !user_and_note.empty());
    }
  };

  raise_alarm(time);
  const std::string note = "ticket 4711 [schedule=x;zone=y;due=1]\t100%";
  fleet.run_silently({"--acknowledge", "--note", note, "job"}, team::kBob);
  const std::string by_bob = " by bob on db1; note: " + replace_all(note, "\t", "\\x09") + "\n";
  check_shown(by_bob);
  const Json stored = time.history("job").at("acknowledgment");
  CHECK(stored.value("time", "").starts_with("2030-01-07T03:30:"));
  CHECK(stored.at("user") == "bob");
  CHECK(stored.at("host") == "db1");

  // Neither an acknowledgment without effect, other work nor a further failure replaces it.
  fleet.run_silently({"--acknowledge", "--note", "again", "job"});
  fleet.run_silently({"job", "true"});
  time.advance_to(kDay + 1);
  cron(time, "job", 3);
  check_shown(by_bob);

  time.advance_to(kDay + kHour);
  fleet.run_silently({"--acknowledge", "job"});
  check_shown(" by alice on web1\n");
  time.advance_to(2 * kDay + 1);
  cron(time, "job");
  check_shown("");
}

TEST_CASE("--acknowledge warns that a run can still fail after --break") {
  RedisServer server;
  VirtualTime time(server);
  VirtualTime::Args options = kNoRenewal;
  options.insert(options.end(), {"--schedule", kDaily});
  const Run run = start_holder(time, options);
  time.advance_to(kHour);
  start_break(time.launch({"--break", "--yes", "job"}));
  CHECK(contains(time.run({"--acknowledge", "job"}).err, "may still be running, and is not"));

  time.advance_to(kHour + team::kMinute);
  CHECK_EXIT(time.run({"--break", "--yes", "job"}), exit_with(0));
  CHECK(contains(time.run({"--acknowledge", "job"}).err, "may not have noticed --break yet"));
  CHECK(time.monitor() == exit_with(0));
}

TEST_CASE("--acknowledge does not end an alarm that a rerun has suspended") {
  RedisServer server;
  VirtualTime time(server);
  raise_alarm(time);
  Run rerun = start_holder(time, {"--schedule", "30 2 * * *", "--attempts", "2", "--ttl", "1h"});
  CHECK(time.run({"--acknowledge", "job"}).out == "job: nothing to acknowledge\n");
  rerun.signal(SIGTERM);
  rerun.wait();
  CHECK(time.monitor() == exit_with(1));
}

TEST_CASE("--acknowledge fails if the holder has started before the end of the last failure") {
  RedisServer server;
  VirtualTime time(server);
  cron(time, "job", 3);
  time.advance_to(kDay);
  cron(time, "job", 1);
  // The holder's clock is behind, but by less than the minute for which its start time is trusted.
  Run holder = time.launch({"--ttl", "1h", "job", "-c", "echo on; exec sleep 600"})
                   .env("RR_AHEAD", std::to_string(time.offset_seconds() - 30))
                   .start();
  holder.run_until([&holder] { return !holder.out().empty(); });

  const auto record = server.get(kJobRecord);
  const ProcessResult result = time.run({"--acknowledge", "job"});
  CHECK_EXIT(result, exit_with(75));
  CHECK(result.out == "");
  CHECK(contains(result.err, "repeat --acknowledge when --status shows no holder"));
  CHECK(server.get(kJobRecord) == record);
}

TEST_CASE("--acknowledge needs a quorum, and a repetition completes a failed one") {
  Quorum quorum(3, [](std::size_t) { return Quorum::Options{.persistent = true}; });
  VirtualTime time(quorum.arguments(), {&quorum[0], &quorum[1], &quorum[2]});
  raise_alarm(time);
  const auto allow_writes = [&quorum](std::size_t server, bool allows) {
    quorum[server].command({"CONFIG", "SET", "min-replicas-to-write", allows ? "0" : "1"});
  };
  allow_writes(1, false);
  allow_writes(2, false);
  const ProcessResult failed = time.run({"--json", "--acknowledge", "job"});
  CHECK_EXIT(failed, exit_with(69));
  CHECK(Json::parse(failed.out).at("acknowledged") == false);
  CHECK(contains(failed.err, "the acknowledgment is not confirmed"));
  CHECK(time.monitor() == exit_with(1));

  allow_writes(1, true);
  quorum[2].kill9();
  CHECK_EXIT(time.run({"--acknowledge", "job"}), exit_with(0));
  quorum[2].restart();
  CHECK(time.monitor() == exit_with(0));

  quorum.each(0, 2, [](RedisServer& server) { server.kill9(); });
  const ProcessResult unread = time.run({"--json", "--acknowledge", "job"});
  CHECK_EXIT(unread, exit_with(69));
  CHECK(Json::parse(unread.out).at("incomplete") == true);
}

TEST_CASE("--acknowledge fails if the record is denied or invalid, or too few replicas have it") {
  RedisServer server;
  VirtualTime time(server);
  raise_alarm(time);
  server.command(
      {"ACL", "SETUSER", "cron", "on", ">pw", "+@all", "~lock:*", "~{lock:job}:[fhpw]*"});
  CHECK_EXIT(redlock({"-r", server.url("cron:pw"), "--acknowledge", "job"}).run(), exit_with(77));

  const ProcessResult unconfirmed = time.launch({"--ttl", "1s", "--acknowledge", "job"})
                                        .env("REDLOCK_RUN_WAIT_REPLICAS", "1")
                                        .run();
  CHECK_EXIT(unconfirmed, exit_with(69));
  CHECK(contains(unconfirmed.err, "only 0 of 1 replicas"));

  server.set(kJobRecord, "something else");
  const ProcessResult invalid = time.run({"--acknowledge", "job"});
  CHECK_EXIT(invalid, exit_with(69));
  CHECK(invalid.out == "");
}

TEST_CASE("--acknowledge works with Sentinel and in a cluster") {
  const auto check = [](const Args& servers) {
    CHECK_EXIT(redlock(servers).args({"--schedule", "@yearly", "job", "false"}).run(),
               exit_with(1));
    const Launch monitor = redlock(servers).args({"--history", "job", "--overdue", "0"});
    CHECK_EXIT(monitor.run(), exit_with(1));
    CHECK_EXIT(redlock(servers).args({"--acknowledge", "job"}).run(), exit_with(0));
    CHECK_EXIT(monitor.run(), exit_with(0));
  };
  SUBCASE("Sentinel") {
    const SentinelGroup group;
    check({"-r", group.url(), "--wait-replicas", "1"});
  }
  SUBCASE("Cluster") {
    const Cluster cluster(2);
    check({"-r", cluster.url()});
  }
}

}  // namespace
}  // namespace redlock::test::acknowledge
