// A pause belongs to its user and its argument: no command ends another one without --yes.
#include <doctest/doctest.h>

#include <string>

#include "e2e/admin/fleet.h"
#include "support/program/phrases.h"

namespace redlock::test::team {
namespace {

const std::string kRemains = "another user's pause remains";

/// Runs a command that must exit with `status`, and returns its standard error.
std::string control(Fleet& fleet, const Args& args, const Operator& by, int status = 0) {
  INFO(by.user, ": ", Json(args).dump());
  const ProcessResult result = fleet.run(args, by);
  CHECK_EXIT(result, exit_with(status));
  return result.err;
}

void check_stays_paused(Fleet& fleet, const std::string& name) {
  CAPTURE(name);
  CHECK_REFUSED(fleet.run({name, "--", "true"}));
}

/// The pauses of a job as "USER ARGUMENT", the longest first.
Lines pauses_of(Fleet& fleet, const std::string& name) {
  Lines lines;
  const Json status = Json::parse(fleet.run({"--json", "--status", name}).out);
  for (const Json& pause : status.value("pauses", Json::array())) {
    const std::string argument = pause.at("glob").is_null() ? name : pause.value("glob", "");
    lines.push_back(pause.value("user", "") + " " + argument);
  }
  return lines;
}

TEST_CASE("a deployment that resumes its own lock does not end a colleague's pause of it") {
  Fleet fleet = single_or_degraded();
  for (const char* const name : {"migrate", "web"}) fleet.cron(name);
  control(fleet, {"--pause", "10m", "--note", "restore", "migrate"}, kAlice);
  control(fleet, {"--pause", "30m", "*"}, kBob);
  CHECK(pauses_of(fleet, "migrate") == Lines{"bob *", "alice migrate"});

  for (const int status : {0, 75}) {
    const std::string errors = control(fleet, {"--resume", "migrate"}, kBob, status);
    CHECK(contains(errors, kRemains + ": " + phrase::kPausedBy + "alice on web1 until "));
    CHECK(contains(errors, "; note: restore\n"));
    check_stays_paused(fleet, "migrate");
  }

  // A pattern ignores a pause by name, even if it finds nothing to end.
  for (int i = 0; i < 2; ++i) CHECK(!contains(control(fleet, {"--resume", "*"}, kBob), kRemains));
  fleet.run_silently({"web", "true"});
  check_stays_paused(fleet, "migrate");

  control(fleet, {"--resume", "migrate"}, kAlice);
  fleet.run_silently({"migrate", "--", "true"});
}

TEST_CASE("two users with the same argument have separate pauses, each with its own end") {
  Fleet fleet = single_or_degraded();
  fleet.cron("job");
  std::int64_t now = 0;
  for (const std::string argument : {"*", "job"}) {
    CAPTURE(argument);
    control(fleet, {"--pause", "4h", argument}, kAlice);
    CHECK(control(fleet, {"--pause", "30m", argument}, kBob) == "");
    CHECK(pauses_of(fleet, "job") == Lines{"alice " + argument, "bob " + argument});

    CHECK(contains(control(fleet, {"--resume", argument}, kAlice), kRemains));
    fleet.time.advance_to(now += 25 * kMinute);
    check_stays_paused(fleet, "job");
    fleet.time.advance_to(now += 10 * kMinute);
    fleet.run_silently({"job", "true"});
  }
}

TEST_CASE("--pause confirms its own pause even if another user's lasts longer") {
  Fleet fleet(1);
  fleet.cron("job");
  control(fleet, {"--pause", "inf", "*"}, kAlice);
  for (const char* const argument : {"*", "job"}) {
    const Lines lines =
        lines_of(fleet.time.launch({"--pause", "1h", argument}).env("SUDO_USER", "bob").run().out);
    REQUIRE(lines.size() == 2);
    CHECK(lines[0].starts_with("job: " + phrase::kPausedBy + "bob on "));
    CHECK(lines[1].starts_with("job: the pause set with '*' remains: " + phrase::kPausedBy +
                               "alice"));
  }
}

TEST_CASE("after a freeze has expired, its --resume ends no pause of another pattern") {
  Fleet fleet = single_or_degraded();
  for (const char* const name : {"db-a", "db-b", "web"}) fleet.cron(name);
  control(fleet, {"--pause", "10m", "*"}, kAlice);
  fleet.time.advance_to(kHour);
  control(fleet, {"--pause", "inf", "db-*"}, kBob);

  // --yes extends a pattern to other users, but not to other patterns.
  for (const Args& command : {Args{"--resume", "*"}, Args{"--resume", "--yes", "*"}}) {
    CHECK(contains(control(fleet, command, kAlice, 75),
                   kRemains + ", set with 'db-*', for 2 of 3 jobs (db-a, db-b): " +
                       phrase::kPausedBy + "bob on db1 until --resume\n"));
    check_stays_paused(fleet, "db-a");
  }

  control(fleet, {"--resume", "--yes", "db-*"}, kAlice);
  fleet.run_silently({"db-a", "true"});
}

TEST_CASE("a server that has missed a freeze keeps the other pauses after its --resume") {
  Fleet fleet(3);
  fleet.cron("db-a");
  control(fleet, {"--pause", "inf", "db-*"}, kBob);
  fleet.quorum[0].command({"ACL", "SETUSER", "default", "-set"});
  control(fleet, {"--pause", "1h", "*"}, kAlice);
  fleet.quorum[0].command({"ACL", "SETUSER", "default", "+set"});

  control(fleet, {"--resume", "*"}, kAlice);
  CHECK(fleet.quorum.count("{lock:db-a}:pause{lock:db-a}:fence") == 3);
  CHECK(pauses_of(fleet, "db-a") == Lines{"bob db-*"});
}

TEST_CASE("--forget keeps every pause, and says so") {
  Fleet fleet(one_or_three());
  fleet.cron("job");
  control(fleet, {"--pause", "inf", "job"}, kAlice);
  control(fleet, {"--pause", "1h", "*"}, kBob);
  CHECK(fleet.error({"--forget", "--yes", "job"}) ==
        "redlock-run: job: --forget does not end the pause (see --resume): " + phrase::kPausedBy +
            "alice on web1 until --resume");
  CHECK(fleet.time.history("job").at("runs").empty());
  CHECK(pauses_of(fleet, "job") == Lines{"alice job", "bob *"});
  check_stays_paused(fleet, "job");

  control(fleet, {"--resume", "*"}, kBob);
  fleet.run_silently({"--resume", "job"});
  CHECK(fleet.run({"--json", "--history"}).out == "[]\n");
}

TEST_CASE("--forget keeps a pause if it fails because a server is down") {
  Fleet fleet(3, 1);
  fleet.cron("job");
  control(fleet, {"--pause", "inf", "job"}, kAlice);
  control(fleet, {"--forget", "--yes", "job"}, kBob, 69);
  check_stays_paused(fleet, "job");
}

TEST_CASE("--status shows every pause with its pattern, also if only the lock key has them") {
  Fleet fleet = single_or_degraded();
  fleet.cron("job");
  control(fleet, {"--pause", "1h", "--note", "restore", "job"}, kAlice);
  control(fleet, {"--pause", "inf", "j*"}, kBob);
  control(fleet, {"--pause", "1m", "job"}, {"carol", "web2"});
  fleet.time.advance_to(30 * kMinute);

  for (int i = 0; i < 2; ++i) {
    const Lines lines = lines_of(fleet.run({"--status", "job"}).out);
    REQUIRE(lines.size() > 3);
    CHECK(lines[0] == "job: " + phrase::kPausedBy + "bob on db1 until --resume");
    CHECK(lines[1] == "  set with 'j*'");
    CHECK(
        lines[2].starts_with("job: " + phrase::kPausedBy + "alice on web1 until 2030-01-07 03:3"));
    CHECK(lines[2].ends_with("; note: restore"));
    CHECK(!contains(lines[3], "carol"));
    fleet.quorum.each(0, fleet.quorum.majority(),
                      [](RedisServer& server) { server.del("{lock:job}:pause{lock:job}:fence"); });
  }
}

TEST_CASE("--status and --resume name the user of a pause that only a minority has") {
  Fleet fleet(3);
  fleet.cron("job");
  CHECK_EXIT(redlock(fleet.quorum[0], {"--pause", "inf", "job"}).env("SUDO_USER", "bob").run(),
             exit_with(0));
  const ProcessResult status = fleet.run({"--status", "job"});
  CHECK_EXIT(status, exit_with(0));
  CHECK(status.out.starts_with("job: free\n"));
  CHECK(contains(status.out, "\njob: on 1 of 3 servers: " + phrase::kPausedBy + "bob on "));
  CHECK(contains(control(fleet, {"--resume", "job"}, kAlice), kRemains));
}

TEST_CASE("a note or a similar name does not make a pause somebody else's") {
  Fleet fleet(1);
  fleet.cron("job");
  control(fleet, {"--pause", "inf", "--note", "for [bob: later]", "job"}, {"bob:x", "h [bob: "});
  for (const char* const user : {"bob", "bo", "b.b", "bob:", "%a+"})
    control(fleet, {"--resume", "job"}, {user, "db1"}, 75);
  control(fleet, {"--resume", "job"}, {"bob:x", "db1"});
  fleet.run_silently({"job", "true"});
}

TEST_CASE("a job can have 16 pauses by name and 16 by pattern, of the largest size") {
  Fleet fleet(1);
  const std::string name = std::string(1000, ' ') + "job";
  fleet.run_silently({name, "true"});
  const auto user = [](int number) {
    return Operator{std::to_string(number) + std::string(100, 'u'), std::string(64, 'h')};
  };
  const auto pause = [](const std::string& argument) {
    return Args{"--pause", "1h", "--note", std::string(300, 'n'), argument};
  };

  for (const auto& [argument, kind] : {std::pair(name, "name"), {name + "*", "pattern"}}) {
    for (int number = 0; number < 16; ++number) control(fleet, pause(argument), user(number));
    CHECK(contains(control(fleet, pause(argument), user(16), 78),
                   std::string("the maximum of 16 pauses by ") + kind));
    control(fleet, pause(argument), user(0));
  }

  CHECK(pauses_of(fleet, name).size() == 32);
  check_stays_paused(fleet, name);
}

}  // namespace
}  // namespace redlock::test::team
