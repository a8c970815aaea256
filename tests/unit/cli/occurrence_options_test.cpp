// The options --once-for, --schedule, --attempts and --max-delay.
#include <doctest/doctest.h>

#include <string>
#include <vector>

#include "cli/settings.h"
#include "support/base/text.h"
#include "support/base/wall_time.h"
#include "unit/cli/option_driver.h"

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
      {{"--schedule", "@daily", "--once-for", "x"}, "use --schedule with --attempts"},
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

TEST_CASE("a POSIX TZ string is valid in CRON_TZ, but not in a calendar expression") {
  for (const char* schedule : {"02:30 UTC+2", "02:30 GMT+2", "02:30 CET-1CEST,M3.5.0,M10.5.0"}) {
    const UsageError error = usage_error({"--schedule", schedule, "job", "true"});
    CHECK_MESSAGE(test::contains(error.message, "POSIX TZ string"), error.message);
  }

  const auto config_of = [](const std::string& schedule) {
    variables = {{"CRON_TZ", "UTC+2"}};
    const Words args{"--schedule", schedule, "job", "true"};
    return std::get<config::Config>(parse_options(args, fake_getenv));
  };
  CHECK(to_unix(config_of("02:30").lock.occurrence.details.due) % 86'400 == 270 * 60);
  for (const char* schedule : {"02:30 UTC", "02:30 Europe/Berlin", "02:30 Etc/GMT-2", "30 2 * * *"})
    CHECK(config_of(schedule).warnings.empty());
}

TEST_CASE("--attempts defaults to 1, with --schedule and with --once-for") {
  variables = {};
  const auto limit = [](Words args) {
    args.insert(args.end(), {"job", "true"});
    return std::get<config::Config>(parse_options(args, fake_getenv)).lock.occurrence.max_starts;
  };
  CHECK(limit({"--schedule", "@daily"}) == 1);
  CHECK(limit({"--schedule", "@daily", "--attempts", "inf"}) == 0);
  CHECK(limit({"--once-for", "x"}) == 1);
  CHECK(limit({"--once-for", "x", "--attempts", "inf"}) == 0);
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

TEST_CASE("the zone of a calendar expression overrides the environment") {
  variables = {{"CRON_TZ", "Asia/Tokyo"}};
  for (const auto& [text, due] : {std::pair("daily America/Lima", 5), {"daily", 15}}) {
    Settings settings;
    settings.schedule = text;
    resolve_occurrence(settings, fake_getenv, from_unix(86'400));
    CHECK(settings.lock.occurrence.details.due == from_unix(due * 3600LL));
    CHECK(settings.lock.occurrence.details.zone == (due == 5 ? "America/Lima" : "Asia/Tokyo"));
  }
}

}  // namespace
}  // namespace redlock::cli
