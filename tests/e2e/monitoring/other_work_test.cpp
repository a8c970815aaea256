// Only a job's own success or --acknowledge ends its alarm, whatever else runs under its lock.
#include <doctest/doctest.h>
#include <fmt/format.h>

#include <cstdint>
#include <string>
#include <vector>

#include "e2e/monitoring/cron_mails.h"
#include "support/runner/test_size.h"

namespace redlock::test::remind {
namespace {

const std::string kEveryNight = "30 2 * * *";
const std::string kUseAcknowledge = "the last run had no --schedule, so it does not count";

/// Fills the history and the record of "job" with successful deployments.
void deploy_many(const VirtualTime& time) {
  for (int version = 0; version < 70; ++version)
    CHECK_EXIT(time.run({"--once-for", "v" + std::to_string(version), "job", "true"}),
               exit_with(0));
}

TEST_CASE("other work does not end an alarm, which then says how to end it after a repair") {
  for (const Args& work : {Args{"-w", "1h"}, Args{"--once-for", "v1"}}) {
    CAPTURE(work);
    Quorum quorum(3);
    VirtualTime time = time_of(quorum);
    cron(time, "job", kEveryNight, 1);
    install_check(time);
    time.advance_to(5 * kMinute);
    CHECK_EXIT(time.run(work + Args{"job", "true"}), exit_with(0));
    CHECK(time.history("job")["job_state"] == "late");

    check_one_mail(mails_at(time, kHour, 1), {kUseAcknowledge});
    CHECK(time.history("job")["job_state"] == "failed");
    CHECK(contains(time.run({"--history", "job"}).out, kUseAcknowledge));

    CHECK(contains(time.run({"--acknowledge", "job"}).out, "job: acknowledged"));
    CHECK(mails_at(time, 2 * kHour, 0) == Mails{});
    CHECK(time.history("job")["job_state"] == "ok");
  }
}

TEST_CASE("a job that fails every minute between deployments gets two mails in a day") {
  for (const bool has_succeeded : {true, false}) {
    CAPTURE(has_succeeded);
    RedisServer server;
    VirtualTime time(server);
    cron(time, "job", kEveryMinute, has_succeeded ? 0 : 1);
    install_check(time);

    std::vector<std::int64_t> mailed_hours;
    const std::int64_t step = full_or_quick(has_succeeded ? 1 : 5, 15);
    for (std::int64_t minute = step; minute < kDay / kMinute; minute += step) {
      time.advance_to(minute * kMinute);
      cron(time, "job", kEveryMinute, 1);
      CHECK_EXIT(time.run({"--once-for", "v" + std::to_string(minute), "job", "true"}),
                 exit_with(0));
      if (minute % 30 != 0) continue;

      for (const std::string& mail : mails_at(time, minute * kMinute + 20, 1)) {
        CHECK(contains(mail,
                       has_succeeded ? "; due 2030-01-07 02:31:00" : "; due 2030-01-07 02:30:00"));
        mailed_hours.push_back(minute / 60);
      }
    }
    CHECK(mailed_hours == std::vector<std::int64_t>{0, 12});
  }
}

TEST_CASE("the record keeps the last scheduled success, however many deployments follow") {
  RedisServer server;
  VirtualTime time(server);
  cron(time, "job", kEveryNight);
  time.advance_to(kDay);
  cron(time, "job", kEveryNight);
  time.advance_to(3 * kDay);
  cron(time, "job", kEveryNight, 1);
  std::string due = "2030-01-09T02:30:00Z";
  SUBCASE("with --schedule") {}
  SUBCASE("with the ID of its time") {
    CHECK_EXIT(time.run({"--once-for", "2030-01-09T02:30", "job", "true"}), exit_with(0));
    due = "2030-01-10T02:30:00Z";
  }

  deploy_many(time);
  CHECK(time.history("job")["due"] == due);
  CHECK(nlohmann::json::parse(time.run({"--json", "--history"}).out)[0]["due"] == due);
}

TEST_CASE("IDs that only begin like a time do not revive an alarm that a make-up run has ended") {
  for (const std::string suffix : {":00Z", "+01:00", "-build"}) {
    CAPTURE(suffix);
    RedisServer server;
    VirtualTime time(server);
    cron(time, "job", kEveryNight);

    // The time has no scheduled start, for which the record would keep its line anyway.
    time.advance_to(kDay + kHour);
    REQUIRE(time.monitor() == exit_with(1));
    CHECK_EXIT(time.run({"--once-for", "2030-01-08T02:30", "job", "true"}), exit_with(0));

    time.advance_to(kDay + 10 * kHour);
    for (int minute = 0; minute < 70; ++minute) {
      const std::string id =
          fmt::format("2030-01-08T1{}:{:02}{}", minute / 60, minute % 60, suffix);
      CHECK_EXIT(time.run({"--once-for", id, "job", "true"}), exit_with(0));
    }
    CHECK(time.history("job")["due"] == "2030-01-09T02:30:00Z");
    CHECK(time.monitor() == exit_with(0));
  }
}

TEST_CASE("the record keeps a make-up run for a repeated local time, whose ID has an offset") {
  RedisServer server;
  VirtualTime time(server);
  // 2030-10-27T01:00:00Z, when it is 02:00 in Berlin for the second time.
  const std::int64_t repeated_hour = 1'919'293'200 - VirtualTime::kStart;
  time.advance_to(repeated_hour + 1);
  Launch scheduled = time.launch({"--schedule", "*/30 2 27 10 *", "job", "true"});
  CHECK_EXIT(scheduled.env("CRON_TZ", "Europe/Berlin").run(), exit_with(0));

  time.advance_to(repeated_hour + 2 * kHour);
  REQUIRE(time.history("job")["due"] == "2030-10-27T01:30:00Z");
  CHECK_EXIT(time.run({"--once-for", "2030-10-27T02:30+01:00", "job", "true"}), exit_with(0));
  deploy_many(time);
  CHECK(time.history("job")["due"] == "2031-10-27T01:00:00Z");
}

TEST_CASE("an alarm names the --schedule, which shows that the time fields have moved") {
  RedisServer server;
  VirtualTime time(server);
  time.advance_to(22 * kHour + 30 * kMinute);
  cron(time, "job", kEveryNight);
  const Mails mails = mails_at(time, kDay + 16 * kMinute, 1);
  check_one_mail(mails, {"; due 2030-01-08 02:30:00; --schedule '30 2 * * *' in UTC; " +
                             phrase::kLastRun + "2030-01-08 01:00:",
                         kNoState});
  CHECK_FALSE(contains(mails.front(), kUseAcknowledge));
}

TEST_CASE("a missed time of a frequent job is listed as soon as the next time has come") {
  RedisServer server;
  VirtualTime time(server);
  for (const std::int64_t minute : {0, 1, 3}) {
    time.advance_to(minute * kMinute);
    cron(time, "job", kEveryMinute);
  }
  CHECK(time.run({"--history", "job"}).out.ends_with("\nmissed 2030-01-07 02:32:00\n"));
}

TEST_CASE("a missing program is not recorded for a scheduled job whose history has expired") {
  RedisServer server;
  VirtualTime time(server);
  cron(time, "job", kEveryNight);
  time.advance_to(100 * kDay + kHour);

  CHECK_EXIT(time.run({"job", "./missing"}), exit_with(127));
  CHECK(time.history("job")["runs"].empty());
}

TEST_CASE("a job with --once-for is listed with its last run until --forget") {
  RedisServer server;
  VirtualTime time(server);
  CHECK_EXIT(time.run({"--once-for", "v1", "job", "true"}), exit_with(0));
  time.advance_to(100 * kDay + kHour);
  const std::vector<std::string> lines = lines_of(time.run({"--history"}).out);
  REQUIRE(lines.size() == 2);
  CHECK(lines[1].starts_with("job   ok     100d ago"));
  CHECK(time.run({"--history", "job"}).out.starts_with(phrase::kLastRun + "2030-01-07 02:30:"));

  CHECK_EXIT(time.run({"--forget", "job", "--yes"}), exit_with(0));
  CHECK(time.run({"--history"}).out == "");
}

}  // namespace
}  // namespace redlock::test::remind
