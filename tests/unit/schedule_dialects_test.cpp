// Other schedulers' readings of an expression, and the starts that only they explain.
#include <doctest/doctest.h>
#include <fmt/format.h>

#include <cstdint>
#include <string>

#include "schedule/dialects.h"
#include "unit/civil_time.h"

namespace redlock::schedule {
namespace {

/// Returns "SCHEDULER: TEXT; " for each conflicting reading.
std::string readings_of(const std::string& text) {
  std::string result;
  for (const Reading& reading : conflicting_readings(parse_cron(text).value()))
    result += fmt::format("{}: {}; ", reading.scheduler, reading.cron.text());
  return result;
}

/// `time` is local, in a zone one hour east of UTC. 2027-01-09 is a Saturday.
DialectCheck dialects_at(const char* text, const char* time, std::int64_t seconds = 0) {
  const UtcOffset zone = [](std::int64_t) { return std::int64_t{3600}; };
  return check_dialects(parse_cron(text).value(), zone, test::parse_utc(time) - 3600 + seconds);
}

/// Returns the ID of the foreign start, "unexplained", or "routine".
std::string dialect_verdict(const char* text, const char* time, std::int64_t seconds = 0) {
  const DialectCheck check = dialects_at(text, time, seconds);
  CHECK_FALSE((check.start && check.is_unexplained));
  if (check.start) return check.start->id;
  return check.is_unexplained ? "unexplained" : "routine";
}

TEST_CASE("an ordinary schedule has no conflicting reading and needs no time zone") {
  for (const char* text :
       {"30 2 * * *", "*/5 * * * *", "0 9 * * 1-5", "0 0 1 * *", "@weekly", "0 0 1,15 * fri",
        "0 0 * * 7", "0 0 * * 5-7", "0 0 * * sat-sun", "0 0 * * */2", "0 0 1 */3 *", "0 0/3 * * *",
        "0 6 ? * MON", "0 0 1/2 * ?", "0 0 1-31 * 1", "30 2 1-31/2 * 6"}) {
    CAPTURE(text);
    REQUIRE(readings_of(text) == "");
    const DialectCheck check = check_dialects(parse_cron(text).value(), UtcOffset(), 1'800'000'000);
    CHECK_FALSE((check.is_unexplained || check.start));
  }
}

TEST_CASE("other schedulers accept either day field if an asterisk has a step") {
  CHECK(readings_of("0 0 1-7 * */2") ==
        "Kubernetes: 0 0 1-7 * 0-6/2; supercronic: 0 0 1-7 * 0-6/2; GitLab: 0 0 1-7 * 0-6/2; "
        "croniter: 0 0 1-7 * 0-6/2; BusyBox: 0 0 1-7 * 0-6/2; ");
  CHECK(readings_of("0 0 */1 * 1") == "supercronic: 0 0 * * *; croniter: 0 0 * * *; ");
  CHECK(readings_of("0 0 1 * */1") ==
        "supercronic: 0 0 * * *; GitLab: 0 0 * * *; croniter: 0 0 * * *; ");
}

TEST_CASE("a scheduler that rejects the expression has no reading") {
  CHECK(readings_of("0 0 */2 * 6-7") == "GitLab: 0 0 1-31/2 * 0,6; croniter: 0 0 1-31/2 * 0,6; ");
  CHECK(readings_of("0 0 */1 ? 1") == "supercronic: 0 0 * * *; ");
}

TEST_CASE("some schedulers select other values") {
  CHECK(readings_of("0 0 */2 * *") == "BusyBox: 0 0 2-30/2 * *; ");
  CHECK(readings_of("0 9-9 * * *") == "croniter: 0 * * * *; ");
  CHECK(readings_of("0 0 * * 1/2") == "croniter: 0 0 * * 0,1,3,5; ");
  CHECK(readings_of("0 0 5 * *,1") == "GitLab: 0 0 5 * 1; ");
}

TEST_CASE("a foreign start names the schedulers, the field and a portable spelling") {
  const DialectCheck check = dialects_at("30 2 */2 * 6", "2027-01-11T02:30", 20);
  REQUIRE(check.start);
  CHECK(check.start->id == "2027-01-11T02:30");
  CHECK(check.start->due == test::parse_utc("2027-01-11T01:30"));
  CHECK(check.start->explanation ==
        "Kubernetes, supercronic, GitLab and croniter interpret the day of month field '*/2' "
        "differently (to run at those times, use '30 2 1-31/2 * 6')");
  CHECK(dialects_at("30 2 */2 * 6", "2027-01-16T02:30").start.value().explanation ==
        check.start->explanation +
            "; BusyBox interprets the day of month field '*/2' differently (to run at those times, "
            "use '30 2 2-30/2 * 6')");
  CHECK(dialects_at("0 9-9 */2 * *", "2027-01-11T11:00").start.value().explanation ==
        "croniter interprets the hour field '9-9' differently (to run at those times, use "
        "'0 * */2 * *')");
}

TEST_CASE("a foreign start is from five seconds early to two minutes late") {
  for (const int seconds : {-5, 0, 120})
    CHECK(dialect_verdict("30 2 */2 * 6", "2027-01-11T02:30", seconds) == "2027-01-11T02:30");
  for (const int seconds : {-6, 121, 3600})
    CHECK(dialect_verdict("30 2 */2 * 6", "2027-01-11T02:30", seconds) == "unexplained");
}

TEST_CASE("a start in the hour after one of our times is routine") {
  for (const int seconds : {-5, 0, 121, 3594})
    CHECK(dialect_verdict("30 2 */2 * 6", "2027-01-09T02:30", seconds) == "routine");
  CHECK(dialect_verdict("30 2 */2 * 6", "2027-01-09T03:30") == "unexplained");
  CHECK(dialect_verdict("*/30 * */2 * 6", "2027-01-10T00:00") == "routine");
  CHECK(dialect_verdict("*/30 * */2 * 6", "2027-01-10T00:30", -5) == "2027-01-09T23:30Z");
}

TEST_CASE("a scheduler's first start within an occurrence loses no run") {
  CHECK(dialect_verdict("0 9 */2 * *", "2027-01-10T09:00") == "routine");
  CHECK(dialect_verdict("0 9,17 */2 * *", "2027-01-10T09:00") == "routine");
  CHECK(dialect_verdict("0 9,17 */2 * *", "2027-01-10T17:00") == "2027-01-10T17:00");
}

}  // namespace
}  // namespace redlock::schedule
