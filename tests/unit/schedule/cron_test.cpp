// Crontab syntax, its error messages, and matching in civil time.
#include <doctest/doctest.h>

#include <string>
#include <vector>

#include "schedule/cron.h"
#include "schedule/syntax.h"
#include "support/base/text.h"
#include "unit/schedule/civil_time.h"

namespace redlock::schedule {
namespace {

/// Checks the first matches after Friday 2026-12-25T12:00, in both directions.
void check_matches(const std::string& text, const std::vector<std::string>& expected) {
  CAPTURE(text);
  const Result<Expression> cron = parse_cron(text);
  REQUIRE_MESSAGE(cron.has_value(), cron.error().message);
  CivilTime time(std::chrono::seconds(test::parse_utc("2026-12-25T12:00")));
  for (const std::string& match : expected) {
    time = cron.value().next(time);
    CHECK(test::format_utc(time.time_since_epoch().count()) == match);
    CHECK((cron.value().latest(time) == time));
    CHECK((cron.value().latest(cron.value().next(time) - std::chrono::seconds(1)) == time));
  }
}

void check_cron_error(const std::string& text, const std::string& expected) {
  CAPTURE(text);
  const Result<ParsedSchedule> cron = parse_schedule(text);
  REQUIRE_FALSE(cron.has_value());
  CHECK_MESSAGE(test::contains(cron.error().message, expected), cron.error().message);
}

TEST_CASE("cron fields accept lists, ranges, steps, names and extra blanks") {
  check_matches("5,10-30/20 * * * *", {"2026-12-25T12:05", "2026-12-25T12:10", "2026-12-25T12:30"});
  check_matches(" 08\t09  * * * ", {"2026-12-26T09:08"});
  check_matches("0 0 1 Feb-MAR,dec *",
                {"2027-02-01T00:00", "2027-03-01T00:00", "2027-12-01T00:00"});
  check_matches("*/90 * * * *", {"2026-12-25T13:00", "2026-12-25T14:00"});
  check_matches("1-59/4294967295 * * * *", {"2026-12-25T12:01", "2026-12-25T13:01"});
}

TEST_CASE("Sunday is 0 or 7 and can end a range") {
  for (const std::string day : {"0", "7", "SUN", "sun-sun", "0-0", "7-7", "7-0", "*/7"})
    check_matches("0 0 * * " + day, {"2026-12-27T00:00", "2027-01-03T00:00"});
  for (const std::string days : {"sat-sun", "6-7", "6-0"})
    check_matches("0 0 * * " + days, {"2026-12-26T00:00", "2026-12-27T00:00", "2027-01-02T00:00"});
  check_matches("0 0 * * mon-sun/3", {"2026-12-27T00:00", "2026-12-28T00:00", "2026-12-31T00:00"});
}

TEST_CASE("cron nicknames match the times in crontab(5)") {
  check_matches("@hourly", {"2026-12-25T13:00", "2026-12-25T14:00"});
  for (const char* text : {"@daily", "@midnight", " @DAILY "})
    check_matches(text, {"2026-12-26T00:00", "2026-12-27T00:00"});
  check_matches("@weekly", {"2026-12-27T00:00", "2027-01-03T00:00"});
  check_matches("@monthly", {"2027-01-01T00:00", "2027-02-01T00:00"});
  for (const char* text : {"@yearly", "@annually"})
    check_matches(text, {"2027-01-01T00:00", "2028-01-01T00:00"});
}

TEST_CASE("both day fields must match only if one starts with an asterisk") {
  check_matches("0 0 1 * mon", {"2026-12-28T00:00", "2027-01-01T00:00"});
  check_matches("0 0 */2 * mon", {"2027-01-11T00:00", "2027-01-25T00:00"});
  check_matches("0 0 1-7 * */7", {"2027-01-03T00:00", "2027-02-07T00:00"});
  check_matches("0 0 1-31/2 * mon", {"2026-12-27T00:00", "2026-12-28T00:00"});
  for (const char* text : {"0 0 1-31 * mon", "0 0 1,* * mon", "0 0 1 * mon-sun"})
    check_matches(text, {"2026-12-26T00:00", "2026-12-27T00:00"});
  check_matches("0 0 30 2 mon", {"2027-02-01T00:00", "2027-02-08T00:00"});
}

TEST_CASE("N/STEP runs to the end of the field, which is Saturday for a weekday") {
  check_matches("0 0/3 * * *", {"2026-12-25T15:00", "2026-12-25T18:00"});
  check_matches("5/25 * * * *", {"2026-12-25T12:05", "2026-12-25T12:30", "2026-12-25T12:55"});
  check_matches("0 0 1 feb/6 *", {"2027-02-01T00:00", "2027-08-01T00:00", "2028-02-01T00:00"});
  check_matches("0 0 * * 1/3", {"2026-12-28T00:00", "2026-12-31T00:00", "2027-01-04T00:00"});
}

TEST_CASE("a question mark matches every value") {
  check_matches("0 6 ? * MON", {"2026-12-28T06:00", "2027-01-04T06:00"});
  check_matches("0 6 1 ? ?", {"2027-01-01T06:00", "2027-02-01T06:00"});
  check_matches("?/20 ? * * *", {"2026-12-25T12:20", "2026-12-25T12:40", "2026-12-25T13:00"});
}

TEST_CASE("empty elements, plus signs and Unicode spaces are accepted, as in Kubernetes") {
  for (const char* text : {",1,,2, * * * *", "+1-+2/+1 * * * *", "1,2\u00a0*\v*\u3000* *",
                           "1,2/9223372036854775807 * * * *"})
    check_matches(text, {"2026-12-25T12:01", "2026-12-25T12:02", "2026-12-25T13:01"});
}

TEST_CASE("these spellings do not change the rule for the day fields") {
  for (const char* text : {"0 0 */2 * mon", "0 0 */2 * mon,", "0 0 ,*/2 * mon", "+0 0 */+2 * mon",
                           "0\u00a00 */2 * mon", "0 0 */2 * mon\v"})
    check_matches(text, {"2027-01-11T00:00", "2027-01-25T00:00", "2027-02-01T00:00"});
}

TEST_CASE("syntax that only Kubernetes defines selects its rule for the day fields") {
  for (const char* text : {"0 0 ?/2 * mon", "0 0 1/2 * mon", "0 0 */2 ? mon", "0 0/24 */2 * mon"})
    check_matches(text, {"2026-12-27T00:00", "2026-12-28T00:00", "2026-12-29T00:00"});
  for (const char* text : {"0 0 ?/1 * mon", "0 0 5,? * mon", "0 0 5,* ? mon", "0 0 */1 ? mon"})
    check_matches(text, {"2026-12-28T00:00", "2027-01-04T00:00"});
  for (const char* text : {"0 0 1/1 * mon", "0 0 5 * 0/1"})
    check_matches(text, {"2026-12-26T00:00", "2026-12-27T00:00"});
}

TEST_CASE("a schedule skips the dates that a month lacks") {
  check_matches("0 0 31 * *", {"2026-12-31T00:00", "2027-01-31T00:00", "2027-03-31T00:00"});
  check_matches("0 0 1,30 2,3 *", {"2027-02-01T00:00", "2027-03-01T00:00", "2027-03-30T00:00"});
  check_matches("0 0 29 2 *", {"2028-02-29T00:00", "2032-02-29T00:00"});
  check_matches("0 0 29 2 */7",
                {"2032-02-29T00:00", "2060-02-29T00:00", "2088-02-29T00:00", "2128-02-29T00:00"});
}

TEST_CASE("a schedule without five fields is rejected") {
  for (const char* text : {"", " \t"}) check_cron_error(text, "is empty; use five fields");
  check_cron_error("0 30 2 * * *", "has 6 fields instead of 5; remove the seconds");
  check_cron_error("30 2 * *", "has no day of week field; use five fields");
  check_cron_error("@reboot", "use --once-for");
  check_cron_error("@every 5m", "unknown nickname '@every'; use @hourly");
  check_cron_error("@daily root", "unexpected 'root' after @daily");
  check_cron_error("CRON_TZ=UTC 0 0 * * *", "set CRON_TZ in the environment");
}

TEST_CASE("a cron error names the field, the cause and the remedy") {
  check_cron_error("60 * * * *", "minute field '60': '60' is out of range; use 0-59");
  check_cron_error("0 1-24 * * *", "hour field '1-24': '24' is out of range; use 0-23");
  check_cron_error("0 0 0 * *", "day of month field '0': '0' is out of range; use 1-31");
  check_cron_error("0 0 * 13 *", "month field '13': '13' is out of range; use 1-12 or jan-dec");
  check_cron_error("0 0 * * 8", "day of week field '8': '8' is out of range; use 0-7 or sun-sat");
  check_cron_error("4294967296 * * * *", "out of range");
  check_cron_error("0 0 * * monday", "'monday' is not a valid value");
  check_cron_error("\x1b * * * *", "minute field '\\x1");
  check_cron_error("0 22-2 * * *", "reversed; to wrap around, use '22-23,0-2'");
  check_cron_error("0 0 * * 7/2", "a step cannot start at 7; use '0/2'");
  check_cron_error("*-5 * * * *", "'*' is not a valid value");
  for (const std::string step : {"0", "", "-1", "2/2"})
    check_cron_error("*/" + step + " * * * *", "invalid step '" + step + "'; use 1-59");
  for (const std::string minute : {",", "1-", "-1", "/5"})
    check_cron_error(minute + " * * * *", "a value is missing");
  check_cron_error("0 0 30 2 *", "day of month '30' never occurs in month '2'");
  check_cron_error("0 0 31 apr,jun */2", "never occurs");
}

TEST_CASE("the syntax of other schedulers is identified") {
  for (const std::string days : {"L * *", "L-2 * *", "15W * *", "* * 5L", "* * fri#2"})
    check_cron_error("0 0 " + days, "Quartz syntax");
  for (const std::string minute : {"H", "H/15", "H(0-29)"})
    check_cron_error(minute + " * * * *", "Jenkins syntax");
  for (const char* text : {"~ * * * *", "0~30 2 * * *"}) check_cron_error(text, "random value");
}

}  // namespace
}  // namespace redlock::schedule
