// systemd calendar expressions. e2e.schedules.calendar_vs_systemd compares their times with
// systemd's.
#include <doctest/doctest.h>

#include <string>
#include <utility>
#include <vector>

#include "schedule/canonical_text.h"
#include "schedule/occurrence.h"
#include "schedule/syntax.h"
#include "schedule/zone_name.h"
#include "support/base/text.h"
#include "support/base/wall_time.h"
#include "unit/schedule/civil_time.h"

namespace redlock::schedule::calendar_test {
namespace {

using Pairs = std::vector<std::pair<std::string, std::string>>;

ParsedSchedule parsed(const std::string& text) {
  Result<ParsedSchedule> result = parse_schedule(text);
  REQUIRE_MESSAGE(result.has_value(), text, ": ", result.error().message);
  return std::move(result).value();
}

Occurrence in_berlin(const std::string& text, const char* now) {
  return current_occurrence(parsed(text).expression, shared_zone("Europe/Berlin").value(),
                            from_unix(test::parse_utc(now)));
}

/// Returns "ID until NEXT_DUE". `now` and NEXT_DUE are in UTC.
std::string summary(const std::string& text, const char* now) {
  const Occurrence found = in_berlin(text, now);
  return found.id + " until " + test::format_utc(to_unix(found.next_due));
}

TEST_CASE("a calendar expression has the text and the IDs of the equivalent cron expression") {
  for (const auto& pair : Pairs{{"minutely", "* * * * *"},
                                {"hourly", "0 * * * *"},
                                {"Daily", "0 0 * * *"},
                                {"weekly", "0 0 * * 1"},
                                {"monthly", "0 0 1 * *"},
                                {"quarterly", "0 0 1 */3 *"},
                                {"semiannually", "0 0 1 */6 *"},
                                {"yearly", "0 0 1 1 *"},
                                {"Mon..Fri *-*-* 02:30", "30 2 * * 1-5"},
                                {"mon-WED,Sunday, 2:30:00.000", "30 2 * * 0-3"},
                                {"*:0/15", "*/15 * * * *"},
                                {"00/2:00", "0 */2 * * *"},
                                {"*-*-* 00,12:00:00", "0 0,12 * * *"},
                                {"*-*~* 9..17/4:5,10", "5,10 9,13,17 * * *"},
                                {"0..24/5:00", "0 0-20/5 * * *"},
                                {"Sun *-*-8..14 4:00", "0 4 8-14 * */7"},
                                {"12-24", "0 0 24 12 *"}}) {
    CAPTURE(pair.first);
    CHECK(canonical_text(parsed(pair.first).expression) == pair.second);
    CHECK(summary(pair.first, "2027-01-20T12:34") == summary(pair.second, "2027-01-20T12:34"));
  }
}

TEST_CASE("days that cron cannot express keep the calendar syntax") {
  for (const auto& pair : Pairs{{"Sat *-*-8..14 04:00", "Sat *-*-8..14 04:00"},
                                {"*~01 4:5", "*-*~1 04:05"},
                                {"Sun,Mon *-05~07/2 *:0/20", "Mon,Sun *-5~1..7/2 *:0,20,40"}}) {
    CHECK(canonical_text(parsed(pair.first).expression) == pair.second);
    CHECK(compare_schedules(pair.first, pair.second) == Comparison::same_times);
  }
  CHECK(summary("Sat *-*-8..14 04:00", "2027-01-20T00:00") ==
        "2027-01-09T04:00 until 2027-02-13T03:00");
  CHECK(summary("*-*~1 04:00", "2028-02-20T00:00") == "2028-01-31T04:00 until 2028-02-29T03:00");
  CHECK(summary("*-02~1", "2027-06-01T00:00") == "2027-02-28T00:00 until 2028-02-28T23:00");
}

TEST_CASE("schedules are compared by their times in both syntaxes") {
  CHECK(compare_schedules("*-12~1", "0 0 31 12 *") == Comparison::same_times);
  CHECK(compare_schedules("0,12:00", "0 */12 * * *") == Comparison::same_times);
  CHECK(compare_schedules("*-02~1", "0 0 28 2 *") == Comparison::different_times);
  CHECK(compare_schedules("*-02~1", "0 0 29 2 *") == Comparison::different_times);
  CHECK(compare_schedules("weekly", "@weekly") == Comparison::different_times);
  CHECK(compare_schedules("Sat *-*-8..14", "0 0 8-14 * 6") == Comparison::different_times);
  CHECK(compare_schedules("daily", "") == Comparison::unknown);
}

TEST_CASE("a calendar expression can end with a time zone") {
  CHECK(parsed("Sun 03:10 utc").zone == "UTC");
  CHECK(parsed("weekly Pacific/Auckland").zone == "Pacific/Auckland");
  CHECK(parsed("Mon Etc/GMT+5").zone == "Etc/GMT+5");
  CHECK(parsed("Mon").zone == "");
}

TEST_CASE("as in systemd, a skipped time is not due, and a repeated time is due once") {
  CHECK(summary("02:30", "2027-03-28T12:00") == "2027-03-27T02:30 until 2027-03-29T00:30");
  CHECK(summary("02:30", "2027-10-31T01:40") == "2027-10-31T02:30 until 2027-11-01T01:30");
  CHECK(summary("*:0/30", "2027-10-31T01:10") == "2027-10-31T00:30Z until 2027-10-31T02:00");
}

TEST_CASE("the search ends if daylight saving time skips every match") {
  const Occurrence found = in_berlin("Sun *-03~7/1 02:30", "2200-01-01T00:00");
  CHECK(found.next_due - from_unix(test::parse_utc("2200-01-01T00:00")) > kMaxSearch);
  CHECK(from_unix(test::parse_utc("2200-01-01T00:00")) - found.due > kMaxSearch);
}

TEST_CASE("a calendar error names the part, the cause and the remedy") {
  for (const auto& pair : Pairs{{"2027-*-* 02:30", "the year '2027' is not supported; use '*'"},
                                {"02:30:15", "the seconds '15' are not supported"},
                                {"*:*:*", "the seconds '*' are not supported"},
                                {"*:*:0/30", "the seconds '0/30' are not supported"},
                                {"2:30:00.5", "the seconds '00.5' are not supported"},
                                {"24:00", "hour '24': use numbers from 0 to 23"},
                                {"1,,2:00", "hour '1,,2': use numbers"},
                                {"*:0..60", "minute '0..60': use numbers from 0 to 59"},
                                {"*:*/15", "a step cannot follow '*'; use '0/STEP'"},
                                {"*:0/0", "invalid step"},
                                {"*:0/60", "the step exceeds"},
                                {"22..2:00", "the range is reversed"},
                                {"Fri..Mon", "use 'Fri..Sun,Mon..Mon'"},
                                {"*-*~29", "use numbers from 1 to 28"},
                                {"*~*-1", "is not a date"},
                                {"*-02-30", "the date '*-02-30' never occurs"},
                                {"dayly", "'dayly' is not a weekday or keyword"},
                                {"OnCalendar=daily", "is not a weekday or keyword"},
                                {"daily 02:30", "unexpected '02:30' after 'daily'"},
                                {"02:30 Mon", "unexpected 'Mon' after the time"},
                                {"Mon Tue", "'Tue' is not a date"},
                                {"1:2:3:4", "is not a time"},
                                {"\x1b:00", "hour '\\x1"},
                                {"1-5 2 * *", "has no day of week field"}}) {
    const Result<ParsedSchedule> result = parse_schedule(pair.first);
    REQUIRE_FALSE_MESSAGE(result.has_value(), pair.first);
    CHECK_MESSAGE(test::contains(result.error().message, pair.second), result.error().message);
  }
}

}  // namespace
}  // namespace redlock::schedule::calendar_test
