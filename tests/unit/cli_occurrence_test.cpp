// The options --once-for, --schedule, --attempts and --max-delay.
#include <doctest/doctest.h>

#include <string>
#include <vector>

#include "cli/settings.h"
#include "support/text.h"
#include "unit/option_driver.h"

TEST_SUITE_BEGIN("cli_occurrence");

namespace redlock::cli {
namespace {

TEST_CASE("invalid occurrence options are usage errors that name the cause") {
  const std::vector<std::pair<Words, std::string>> cases{
      {{"--once-for", ""}, "the ID is empty"},
      {{"--once-for", "-q"}, "the ID is missing"},
      {{"--once-for="}, "the ID is empty"},
      {{"--once-for", std::string(129, 'x')}, "longer than 128 bytes"},
      {{"--schedule", ""}, "empty"},
      {{"--schedule", "0 30 2 * * *"}, "fields"},
      {{"--schedule", "@reboot"}, "@reboot"},
      {{"--schedule", "0 0 30 2 *"}, "never"},
      {{"--schedule", "daily Mars/Olympus"}, "unknown time zone 'Mars/Olympus'"},
      {{"--schedule", "Sun *-03~7/1 02:30 Europe/Berlin"}, "skips every scheduled time"},
      {{"--schedule", "@daily", "--once-for", "x"}, "mutually exclusive"},
      {{"--schedule", "@daily", "--slots", "2"}, "--slots"},
      {{"--attempts", "2"}, "requires --schedule or --once-for"},
      {{"--once-for", "x", "--attempts", "0"}, "--attempts"},
      {{"--once-for", "x", "--attempts", "101"}, "100"},
      {{"--max-delay", "1h"}, "requires --schedule"},
      {{"--once-for", "x", "--max-delay", "1h"}, "requires --schedule"},
      {{"--schedule", "@daily", "--max-delay", "0"}, "use inf for no limit"},
  };
  for (auto [args, cause] : cases) {
    args.insert(args.end(), {"job", "true"});
    const UsageError error = usage_error(args);
    CAPTURE(error.message);
    CHECK(error.code == 64);
    CHECK(test::contains(error.message, cause));
  }
  CHECK(test::contains(usage_error({"--once-for", "x", "--break", "job"}).message, "--break"));
  CHECK(test::contains(usage_error({"job", "true"}, {{"REDLOCK_RUN_SCHEDULE", "@daily"}}).message,
                       "use --schedule on the command line"));
}

TEST_CASE("--attempts defaults to 1 with --schedule, and to no limit with --once-for") {
  variables = {};
  const auto limit = [](Words args) {
    args.insert(args.end(), {"job", "true"});
    return std::get<config::Config>(parse_options(args, fake_getenv)).lock.occurrence.max_starts;
  };
  CHECK(limit({"--schedule", "@daily"}) == 1);
  CHECK(limit({"--schedule", "@daily", "--attempts", "inf"}) == 0);
  CHECK(limit({"--once-for", "x"}) == 0);
  CHECK(limit({"--once-for", "x", "--attempts", "3"}) == 3);
}

TEST_CASE("--max-delay has no limit by default, and is valid wherever --schedule is") {
  variables = {};
  const auto limit = [](Words args) {
    args.insert(args.begin(), {"--schedule", "@daily"});
    return std::get<config::Config>(parse_options(args, fake_getenv)).lock.occurrence.max_delay;
  };
  CHECK(limit({"job", "true"}).is_infinite());
  CHECK(limit({"--max-delay", "inf", "job", "true"}).is_infinite());
  CHECK(limit({"--max-delay", "1m", "--status", "job"}) == Duration::seconds(60));
  CHECK(limit({"--max-delay", "1m", "--check"}) == Duration::seconds(60));
}

TEST_CASE("the wait ends when the next occurrence is due") {
  variables = {{"CRON_TZ", "UTC"}};
  const auto resolved = [](Duration wait) {
    Settings settings;
    settings.schedule = "0 9,12 * * *";
    settings.lock.wait = wait;
    resolve_occurrence(settings, fake_getenv, 11LL * 3'600'000 + 250);
    return settings.lock;
  };
  CHECK(resolved(Duration()).occurrence.id == "1970-01-01T09:00");
  CHECK(resolved(Duration()).wait == Duration());
  CHECK(resolved(Duration::seconds(60)).wait == Duration::seconds(60));
  CHECK(resolved(Duration::infinite()).wait == Duration::milliseconds(3'599'750));
  CHECK(resolved(Duration::infinite()).occurrence.limits_wait);
}

TEST_CASE("the zone of a calendar expression overrides the environment") {
  variables = {{"CRON_TZ", "Asia/Tokyo"}};
  for (const auto& [text, due] : {std::pair("daily America/Lima", 5), {"daily", 15}}) {
    Settings settings;
    settings.schedule = text;
    resolve_occurrence(settings, fake_getenv, 86'400'000);
    CHECK(settings.lock.occurrence.details.due == due * 3600);
    CHECK(settings.lock.occurrence.details.zone == (due == 5 ? "America/Lima" : "Asia/Tokyo"));
  }
}

/// The outage limit in seconds of a run that starts `delay` seconds after midnight.
std::int64_t outage_seconds(Settings settings, std::int64_t delay) {
  variables = {{"CRON_TZ", "UTC"}};
  resolve_occurrence(settings, fake_getenv, (86'400 + delay) * 1000);
  return outage_limit(settings, (86'400 + delay) * 1000).ms() / 1000;
}

Settings with_schedule(const char* expression) {
  Settings settings;
  settings.schedule = expression;
  return settings;
}

TEST_CASE("a scheduled run waits for its servers until five minutes after the scheduled time") {
  Settings daily = with_schedule("@daily");
  CHECK(outage_seconds(daily, -3) == 303);
  CHECK(outage_seconds(daily, 60) == 240);
  CHECK(outage_seconds(daily, 301) == 0);
  daily.lock.wait = Duration::seconds(10);
  CHECK(outage_seconds(daily, 0) == 300);
  daily.connect_timeout = Duration::seconds(20);
  CHECK(outage_seconds(daily, 0) == 20);
  CHECK(outage_seconds(daily, 3600) == 20);
}

TEST_CASE("the wait for the servers ends at --max-delay and before the next occurrence") {
  for (const std::optional<Duration> timeout :
       {std::optional<Duration>(), {Duration::infinite()}}) {
    Settings settings = with_schedule("* * * * *");
    settings.connect_timeout = timeout;
    CHECK(outage_seconds(settings, 10) == 45);
    settings.max_delay = Duration::seconds(30);
    CHECK(outage_seconds(settings, 10) == 20);
    CHECK(outage_seconds(settings, 40) == 0);
  }
}

TEST_CASE("other runs wait for their servers only with an explicit --connect-timeout") {
  std::vector<Settings> runs(3, with_schedule("@daily"));
  runs[0].servers.is_default = true;
  runs[1].lock.on_error = config::OnError::skip;
  runs[2].lock.on_error = config::OnError::run;
  runs.emplace_back();
  for (Settings& settings : runs) {
    CHECK(outage_seconds(settings, 0) == 0);
    settings.connect_timeout = Duration::seconds(60);
    CHECK(outage_seconds(settings, 0) == 60);
  }
  runs.back().lock.wait = Duration::seconds(5);
  CHECK(outage_seconds(runs.back(), 0) == 0);
}

}  // namespace
}  // namespace redlock::cli

TEST_SUITE_END();
