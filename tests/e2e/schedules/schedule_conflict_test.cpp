// One ID that stands for two jobs or for the wrong time is reported instead of skipped silently.
#include <doctest/doctest.h>

#include <cstdint>
#include <ctime>
#include <nlohmann/json.hpp>
#include <string>

#include "e2e/once_job.h"
#include "e2e/virtual_time.h"
#include "support/program/phrases.h"
#include "support/servers/quorum.h"

namespace redlock::test::schedule_conflict {
namespace {

using Json = nlohmann::json;

constexpr std::int64_t kDay = 86'400;

Launch cron(const OnceJob& job, const std::string& schedule, const std::string& script = "true") {
  return job.launch({"-q", "-E", "0", "--schedule", schedule}, script).env("CRON_TZ", "UTC");
}

/// A run on a new host, whose clock is ahead.
Launch ahead(Launch launch, std::int64_t seconds) {
  static int hosts = 0;
  return launch.env("LD_PRELOAD", RR_CLOCK_AHEAD " " RR_HOST_NAME)
      .env("RR_AHEAD", std::to_string(seconds))
      .env("RR_HOST_NAME", "web" + std::to_string(++hosts));
}

Json skipped(const OnceJob& job) {
  return Json::parse(job.manage({"--json", "--history"}).out)["skipped"];
}

/// Twelve hours ago, so that the ID of daily() does not change during a test.
std::tm due_time() {
  static const std::time_t due = std::time(nullptr) - kDay / 2;
  return *std::gmtime(&due);
}

std::string daily() {
  return "0 " + std::to_string(due_time().tm_hour) + " * * *";
}

TEST_CASE("a run warns if the previous one had a time zone with other scheduled times") {
  RedisServer server;
  VirtualTime time(server);
  const auto errors_in = [&time](const char* zone, const char* name, const char* schedule) {
    const ProcessResult result =
        time.launch({"--schedule", schedule, name, "true"}).env("TZ", zone).run();
    CHECK_EXIT(result, exit_with(0));
    return result.err;
  };
  const char* const nightly = "30 2 * * *";
  CHECK(errors_in("UTC", "nightly", nightly) == "");
  CHECK(errors_in("UTC", "hourly", "30 * * * *") == "");

  // In Berlin it is Tuesday 03:00, but cron starts the job at 02:30 UTC.
  time.advance_to(VirtualTime::kDay - 30 * VirtualTime::kMinute);
  CHECK(contains(errors_in("Europe/Berlin", "nightly", nightly),
                 "this run has the time zone Europe/Berlin, but the previous one had UTC"));
  CHECK(errors_in("Europe/Berlin", "hourly", "30 * * * *") == "");

  time.advance_to(VirtualTime::kDay);
  time.host = "web2";
  CHECK(contains(errors_in("UTC", "nightly", nightly), "the previous one had Europe/Berlin"));
  time.advance_to(2 * VirtualTime::kDay);
  CHECK(errors_in("Europe/Paris", "nightly", nightly) == "");
}

TEST_CASE("an ID that was started under a different schedule is reported once, and not run") {
  for (const std::size_t servers : {1U, 3U}) {
    for (const bool running : {false, true}) {
      CAPTURE(servers);
      CAPTURE(running);
      const Quorum quorum(servers);
      const OnceJob job(quorum.arguments());
      Run first = cron(job, daily(), OnceJob::kBlock).start();
      first.run_until([&] { return !job.starts().empty(); });
      if (!running) {
        job.finish();
        CHECK_EXIT(first.wait(), exit_with(0));
      }
      const std::string starts = job.starts();
      const std::string time = daily().substr(0, daily().find('*'));
      CHECK(cron(job, "0" + time + "1-31 * ?").run().err == "");
      // The same time, but only on the day of the week of the current occurrence.
      const Launch weekly = cron(job, time + "* * " + std::to_string(due_time().tm_wday));
      CHECK(contains(weekly.run().err, "under a different schedule, '" + daily() + "'"));
      CHECK(weekly.run().err == "");
      CHECK(skipped(job)[0]["reason"] == "other_schedule");
      const Launch monthly = cron(job, time + std::to_string(due_time().tm_mday) + " * *");
      CHECK(contains(monthly.run().err, "under a different schedule"));
      CHECK(skipped(job).size() == 2);
      CHECK(job.starts() == starts);
    }
  }
}

TEST_CASE("each attempt stores its schedule and its zone") {
  const RedisServer server;
  const OnceJob job(server);
  CHECK_EXIT(cron(job, "@yearly").env("CRON_TZ", "Europe/Berlin").run(), exit_with(0));
  const Json attempt = Json::parse(job.manage({"--json", "--status"}).out)["attempts"][0];
  CHECK(attempt["schedule"] == "0 0 1 1 *");
  CHECK(attempt["time_zone"] == "Europe/Berlin");
}

TEST_CASE("a host whose clock is a day ahead runs the job, and says so once") {
  const RedisServer server;
  const OnceJob job(server);
  CHECK(ahead(cron(job, daily()), 30).run().err == "");
  const ProcessResult wrong = ahead(cron(job, daily()), kDay).run();
  CHECK_EXIT(wrong, exit_with(0));
  CHECK(contains(wrong.err, "ahead of that of the server"));
  CHECK(contains(wrong.err, "synchronize the clocks"));
  CHECK(job.starts().size() == 2 * std::string("2026-12-25T02:00;").size());
  CHECK(ahead(cron(job, daily()), kDay).run().err == "");
  CHECK(cron(job, daily()).run().err == "");
}

TEST_CASE("an occurrence that a wrong clock has done early is reported when it is due") {
  RedisServer server;
  const OnceJob job(server);
  CHECK_EXIT(cron(job, daily()).run(), exit_with(0));
  // The same record as if that run had been made a day ago, by a clock that was a day ahead.
  std::string record = server.get(kJobRecord).value();
  record.replace(record.find("offset=0"), 8, "offset=86400");
  server.set(kJobRecord, record);
  CHECK(contains(cron(job, daily()).run().err, phrase::kWasSkipped + ": it was done too early"));
  CHECK(cron(job, daily()).run().err == "");
  CHECK(skipped(job)[0]["reason"] == "wrong_clock");
}

TEST_CASE("without the permission for TIME, a clock is compared with that of the previous run") {
  RedisServer server;
  server.command({"ACL", "SETUSER", "default", "-time"});
  const OnceJob job(server);
  CHECK(cron(job, daily()).run().err == "");
  CHECK(cron(job, daily()).run().err == "");
  CHECK(contains(ahead(cron(job, daily()), kDay).run().err, "behind that of this host"));
}

TEST_CASE("a start for which only one day field matches is reported, unless the line polls") {
  RedisServer server;
  VirtualTime time(server);
  // Debian's cron requires both day fields. Day 0 is Monday the 7th, and each Pod has its own name.
  const auto output_on = [&time](int day, const VirtualTime::Args& options = {}) {
    time.advance_to(day * kDay + 10);
    time.host = "pod" + std::to_string(day);
    return time.launch(options).args({"-q", "--schedule", "30 2 */2 * 1", "job", "true"}).run().err;
  };
  const std::string report = "use '30 2 1-31/2 * 1'";
  CHECK(output_on(0) == "");
  CHECK(output_on(1) == "");
  const std::string skipped = output_on(2);
  CHECK(contains(skipped, phrase::kWasSkipped + ", because it is not a time of"));
  CHECK(contains(skipped, report));
  CHECK(output_on(4, {"--max-delay", "inf"}) == "");
  CHECK(contains(output_on(6, {"--attempts", "2", "-w", "2h"}), report));
  const Json history = time.history("job");
  CHECK(history["runs"].size() == 1);
  CHECK(history["skipped"].size() == 2);
  CHECK(history["skipped"][1]["reason"] == "dialect");
  CHECK(history["skipped"][1]["occurrence"] == "2030-01-09T02:30");
}

TEST_CASE("hosts with cron and with timers share the occurrences and the schedule of a job") {
  RedisServer server;
  VirtualTime time(server);
  for (int day = 0; day < 4; ++day) {
    time.advance_to(day * kDay);
    for (const bool timer : {day % 2 == 0, day % 2 == 1}) {
      time.host = timer ? "timer" : "cron";
      const char* const schedule = timer ? "02,14:30" : "30 2/12 * * *";
      const ProcessResult result = time.run({"-q", "--schedule", schedule, "job", "echo", "ran"});
      CHECK_SAFETY(result.out == (timer == (day % 2 == 0) ? "ran\n" : ""));
      CHECK(result.err == "");
    }
  }
  const Json history = time.history("job");
  CHECK(history["job_state"] == "ok");
  CHECK_FALSE(history.contains("schedule_problem"));
}

TEST_CASE("a timer is not overdue for a time that daylight saving skips, or between its days") {
  RedisServer server;
  VirtualTime time(server);
  const auto run = [&time](const char* schedule, const char* name) {
    CHECK_EXIT(time.run({"--schedule", schedule, name, "true"}), exit_with(0));
  };
  // Day 83 is 31 March, on which Berlin has no 02:30.
  time.advance_to(81 * kDay);
  run("02:30 Europe/Berlin", "nightly");
  run("Sat *-*-8..14 04:00", "second_saturday");
  run("*-*~1 23:00", "last_day");
  CHECK(time.history("second_saturday")["due"] == "2030-04-13T04:00:00Z");
  CHECK(time.history("last_day")["due"] == "2030-03-31T23:00:00Z");
  time.advance_to(82 * kDay + VirtualTime::kHour);
  // Without --schedule, so that the monitor has to compute the next time.
  CHECK_EXIT(time.run({"--once-for", "2030-03-30T02:30", "nightly", "true"}), exit_with(0));
  time.advance_to(83 * kDay + 12 * VirtualTime::kHour);
  CHECK(time.monitor() == exit_with(0));
  time.advance_to(84 * kDay);
  const Json nightly = time.history("nightly");
  CHECK(nightly["due"] == "2030-04-01T00:30:00Z");
  CHECK(nightly["missed"][0]["first"] == nightly["due"]);
  CHECK(time.history("last_day")["job_state"] == "missed");
}

}  // namespace
}  // namespace redlock::test::schedule_conflict
