// The TTL that --ttl auto selects, and when that is the default.
#include <doctest/doctest.h>

#include <variant>

#include "cli/options.h"
#include "support/base/temp_dir.h"
#include "support/base/text.h"
#include "unit/cli/option_driver.h"

namespace redlock::cli::timing_options {
namespace {

/// The lock settings of `args`, followed by a NAME and a COMMAND.
config::LockConfig lock_of(Words args, Variables environment = {}, Duration outer_ttl = {}) {
  environment.emplace("CRON_TZ", "UTC");
  variables = environment;
  args.insert(args.end(), {"job", "true"});
  const auto result = parse_options(args, fake_getenv, nullptr, outer_ttl);
  REQUIRE(std::holds_alternative<config::Config>(result));
  return std::get<config::Config>(result).lock;
}

std::int64_t ttl_seconds(const Words& args, const Variables& environment = {}) {
  return lock_of(args, environment).timing.ttl.ms() / 1000;
}

/// The same within a run whose TTL is `outer` seconds.
std::int64_t nested_ttl_seconds(const Words& args, std::int64_t outer = 300) {
  return lock_of(args, {}, Duration::seconds(outer)).timing.ttl.ms() / 1000;
}

TEST_CASE("--ttl auto gives a scheduled run half its interval, from 30 s to five minutes") {
  const std::pair<const char*, int> rows[] = {{"* * * * *", 30},    {"*/2 * * * *", 60},
                                              {"*/5 * * * *", 150}, {"*/10 * * * *", 300},
                                              {"@daily", 300},      {"*:0/3", 90}};
  for (const auto& [schedule, seconds] : rows)
    CHECK_MESSAGE(ttl_seconds({"--ttl", "auto", "--schedule", schedule}) == seconds, schedule);
}

TEST_CASE("--ttl auto gives 30 s to a run without a schedule, or on several servers") {
  CHECK(ttl_seconds({"--ttl", "auto"}) == 30);
  CHECK(ttl_seconds({"--ttl", "auto", "--once-for", "1"}) == 30);
  const config::LockConfig lock = lock_of({"--ttl", "auto", "--schedule", "@daily"},
                                          {{"REDLOCK_RUN_REDIS", "redis://a redis://b redis://c"}});
  CHECK(lock.timing.ttl == Duration::seconds(30));
  CHECK(lock.min_uptime == Duration::seconds(30));
  CHECK(ttl_seconds({"--ttl", "auto", "--schedule", "@daily", "-r", "redis+sentinel://a,b,c/m"}) ==
        300);
}

TEST_CASE("--ttl auto changes no other duration") {
  const core::Timing plain = lock_of({"--ttl", "30s", "--schedule", "@daily"}).timing;
  const core::Timing timing = lock_of({"--ttl", "auto", "--schedule", "@daily"}).timing;
  CHECK(timing.renew_interval == Duration::seconds(10));
  for (const auto member :
       {&core::Timing::node_timeout, &core::Timing::kill_after, &core::Timing::kill_margin})
    CHECK(timing.*member == plain.*member);
  CHECK(timing.connect_limit() == plain.connect_limit());
}

TEST_CASE("a holder renews every 10 s, unless its TTL is shorter or its node timeout longer") {
  const std::pair<Words, int> rows[] = {{{"--ttl", "6s"}, 2},
                                        {{"--ttl", "31s"}, 10},
                                        {{"--ttl", "5m"}, 10},
                                        {{"--ttl", "30d"}, 10},
                                        {{"--ttl", "5m", "--node-timeout", "9.9s"}, 10},
                                        {{"--ttl", "5m", "--node-timeout", "10s"}, 11},
                                        {{"--ttl", "5m", "--node-timeout", "20s"}, 21},
                                        {{"--schedule", "@daily", "--node-timeout", "20s"}, 21},
                                        {{"--ttl", "1h", "--node-timeout", "15m"}, 901}};
  for (const auto& [args, seconds] : rows)
    CHECK(lock_of(args).timing.renew_interval == Duration::seconds(seconds));
}

TEST_CASE("timeouts that fit beside a renewal interval of TTL/3 are accepted") {
  // The grace period takes what such an interval, the timeouts, the margin and the drift leave.
  for (const int ttl_ms : {36'000, 45'000, 60'000, 300'000, 3'600'000}) {
    const int rest_ms = ttl_ms - (ttl_ms / 3) - 2'000 - (ttl_ms / 100) - 2;
    for (const int timeout_ms : {1'000, 9'999, 10'000, 10'500, (ttl_ms / 3) - 1'000}) {
      if (timeout_ms * 2 > rest_ms) continue;
      CAPTURE(ttl_ms);
      CAPTURE(timeout_ms);
      const auto text = [](int ms) { return std::to_string(ms) + "ms"; };
      CHECK(ttl_seconds({"--ttl", text(ttl_ms), "--kill-margin", "2s", "--node-timeout",
                         text(timeout_ms), "-k", text(rest_ms - (timeout_ms * 2))}) ==
            ttl_ms / 1000);
    }
  }
}

TEST_CASE("auto is accepted from every source, and overridden like a duration") {
  const test::TempDir directory;
  directory.write("redlock-run.conf", "ttl = auto\n" + kServerLine);
  const Variables file{{"XDG_CONFIG_HOME", directory.path()}};
  CHECK(ttl_seconds({"--schedule", "@daily"}, file) == 300);
  CHECK(ttl_seconds({"--schedule", "@daily"}, {{"REDLOCK_RUN_TTL", "auto"}}) == 300);
  CHECK(ttl_seconds({"--schedule", "@daily", "--ttl", "10s"}, file) == 10);
  CHECK(ttl_seconds({"--schedule", "@daily", "--ttl", "auto"}, {{"REDLOCK_RUN_TTL", "10s"}}) ==
        300);
  CHECK(test::contains(usage_error({"--ttl", "automatic", "job", "true"}).message, "or use auto"));
}

TEST_CASE("explicit timeouts must fit into the TTL that auto selects") {
  CHECK(lock_of({"--ttl", "auto", "-k", "1m", "--schedule", "@daily"}).timing.kill_after ==
        Duration::seconds(60));
  CHECK(usage_error({"--ttl", "auto", "-k", "1m", "job", "true"}).code == config::kExitConfig);
}

TEST_CASE("a TTL of 30 s allows a grace period of 15 s, but not 16 s") {
  CHECK(ttl_seconds({"-k", "15s"}) == 30);
  CHECK(usage_error({"-k", "16s", "job", "true"}).code == config::kExitConfig);
}

TEST_CASE("auto is the default, and an explicit TTL keeps its meaning") {
  CHECK(ttl_seconds({"--schedule", "@daily"}) == 300);
  CHECK(ttl_seconds({"--schedule", "*/2 * * * *"}) == 60);
  CHECK(ttl_seconds({}) == 30);
  CHECK(ttl_seconds({"--schedule", "@daily", "--ttl", "30s"}) == 30);
  CHECK(ttl_seconds({"--schedule", "@daily", "-r", "redis://a", "-r", "redis://b"}) == 30);
}

TEST_CASE("the default is 30 s with --min-uptime, which a longer lease would defeat") {
  CHECK(ttl_seconds({"--schedule", "@daily", "--min-uptime", "30s"}) == 30);
  CHECK(nested_ttl_seconds({"--min-uptime", "30s"}) == 30);
  CHECK(ttl_seconds({"--schedule", "@daily", "--min-uptime", "0"}) == 300);
  CHECK(ttl_seconds({"--schedule", "@daily", "--min-uptime", "5m", "--ttl", "auto"}) == 300);
}

TEST_CASE("the default is 30 s if --max-delay leaves a retry less than an hour") {
  const std::pair<Words, int> rows[] = {{{}, 300},
                                        {{"-w", "59m"}, 300},
                                        {{"--max-delay", "59m"}, 30},
                                        {{"-w", "1h", "--max-delay", "4m"}, 30},
                                        {{"-w", "1h"}, 300},
                                        {{"-w", "1m", "--max-delay", "1h"}, 300},
                                        {{"--max-delay", "inf"}, 300},
                                        {{"--ttl", "auto"}, 300}};
  for (const char* const attempts : {"2", "inf"}) {
    for (auto [args, seconds] : rows) {
      args.insert(args.end(), {"--schedule", "@daily", "--attempts", attempts});
      CHECK(ttl_seconds(args) == seconds);
    }
  }
  CHECK(ttl_seconds({"--schedule", "@daily", "-w", "1m", "--max-delay", "4m"}) == 300);
}

TEST_CASE("a nested run takes the outer TTL, within the limits of auto") {
  const std::pair<int, int> rows[] = {{300, 300},       {90, 90}, {3600, 300},
                                      {2'592'000, 300}, {2, 30},  {0, 30}};
  for (const auto& [outer, seconds] : rows)
    CHECK_MESSAGE(nested_ttl_seconds({}, outer) == seconds, outer);

  CHECK(lock_of({}, {}, Duration::seconds(300)).timing.renew_interval == Duration::seconds(10));
  CHECK(nested_ttl_seconds({"--ttl", "auto"}) == 300);
  CHECK(nested_ttl_seconds({"--once-for", "1"}) == 300);
  CHECK(nested_ttl_seconds({"--ttl", "10s"}) == 10);
  CHECK(nested_ttl_seconds({"--schedule", "*/2 * * * *"}) == 60);
  CHECK(nested_ttl_seconds({"-r", "redis://a", "-r", "redis://b", "-r", "redis://c"}) == 30);
}

}  // namespace
}  // namespace redlock::cli::timing_options
