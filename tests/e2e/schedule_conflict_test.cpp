// One ID that stands for two jobs or for the wrong time is reported instead of skipped silently.
#include <doctest/doctest.h>

#include <chrono>
#include <cstdint>
#include <ctime>
#include <nlohmann/json.hpp>
#include <string>

#include "e2e/once_job.h"
#include "support/quorum.h"

TEST_SUITE_BEGIN("schedule_conflict");

namespace redlock::test::schedule_conflict {
namespace {

using Json = nlohmann::json;

constexpr std::int64_t kDay = 86'400;

Launch cron(const OnceJob& job, const std::string& schedule, const std::string& script = "true") {
  return job.launch({"-q", "-E", "0", "--schedule", schedule}, script).env("CRON_TZ", "UTC");
}

Launch ahead(Launch launch, std::int64_t seconds) {
  return launch.env("LD_PRELOAD", RR_CLOCK_AHEAD).env("RR_AHEAD", std::to_string(seconds));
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
  CHECK(contains(cron(job, daily()).run().err, "was skipped: it was done too early"));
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

TEST_CASE("a start that only another scheduler explains is reported, unless the line polls") {
  using namespace std::chrono;
  const RedisServer server;
  const OnceJob job(server);
  // Debian's cron requires both day fields. 3 January 2026 is a Saturday.
  const auto output_at = [&job](int day, minutes time) {
    const sys_seconds when = sys_days(year(2026) / January / day) + time + seconds(10);
    const std::int64_t offset = when.time_since_epoch().count() - std::time(nullptr);
    return ahead(cron(job, "30 2 */2 * 6"), offset).run().err;
  };
  const std::string report = "use '30 2 1-31/2 * 6'";
  CHECK_FALSE(contains(output_at(3, 2h + 30min), report));
  CHECK_FALSE(contains(output_at(3, 2h + 45min), report));
  output_at(5, 2h + 30min);
  CHECK(contains(output_at(7, 2h + 30min), report));
  CHECK(skipped(job)[0]["reason"] == "dialect");
  CHECK_FALSE(contains(output_at(9, 2h), report));
  CHECK_FALSE(contains(output_at(9, 2h + 30min), report));
  CHECK(skipped(job)[0]["occurrence"] == "2026-01-07T02:30");
  CHECK(job.starts() == "2026-01-03T02:30;");
}

}  // namespace
}  // namespace redlock::test::schedule_conflict

TEST_SUITE_END();
