// The starts that only a scheduler which accepts either day field explains.
#include <doctest/doctest.h>

#include <cstdint>
#include <string>

#include "schedule/day_fields.h"
#include "schedule/syntax.h"
#include "support/base/wall_time.h"
#include "unit/schedule/civil_time.h"

namespace redlock::schedule::day_fields_test {
namespace {

/// Returns "ID: PORTABLE_TEXT", or "". `time` is in UTC; 2027-01-09 is a Saturday.
std::string found_at(const char* text, const char* time, std::int64_t seconds = 0) {
  const UtcOffset utc = [](WallTime) { return Seconds(0); };
  const std::optional<EitherDayTime> found = find_either_day_time(
      parse_schedule(text).value().expression, utc, from_unix(test::parse_utc(time) + seconds));
  return found ? found->id + ": " + found->portable_text : "";
}

TEST_CASE("schedulers agree about an ordinary schedule, so no time zone is needed") {
  for (const char* text :
       {"30 2 * * *", "0 9 * * 1-5", "0 0 1 * *", "0 0 1,15 * fri", "0 0 */2 * *", "0 0 * * */2",
        "0 6 ? * MON", "30 2 1-31/2 * 6", "Sat *-*-1/2 02:30"}) {
    CAPTURE(text);
    CHECK_FALSE(find_either_day_time(parse_schedule(text).value().expression, UtcOffset(),
                                     from_unix(1'800'000'000)));
  }
}

TEST_CASE("a time at which only one day field matches has a portable spelling") {
  CHECK(found_at("30 2 */2 * 6", "2027-01-11T02:30") == "2027-01-11T02:30: 30 2 1-31/2 * 6");
  CHECK(found_at("30 2 */2 * 6", "2027-01-16T02:30") == "2027-01-16T02:30: 30 2 1-31/2 * 6");
  CHECK(found_at("0 0 1-7 * */2", "2027-01-09T00:00") == "2027-01-09T00:00: 0 0 1-7 * 0-6/2");
  CHECK(found_at("0 0 */2 * 0-6", "2027-01-10T00:00") == "2027-01-10T00:00: 0 0 * * *");
  CHECK(found_at("30 2 */2 * 6", "2027-01-09T02:30") == "");
  CHECK(found_at("30 2 */2 * 6", "2027-01-10T02:30") == "");
}

TEST_CASE("a start belongs to such a time from five seconds early to two minutes late") {
  for (const int seconds : {-5, 0, 120})
    CHECK(found_at("30 2 */2 * 6", "2027-01-11T02:30", seconds) != "");
  for (const int seconds : {-6, 121, 3600})
    CHECK(found_at("30 2 */2 * 6", "2027-01-11T02:30", seconds) == "");
}

}  // namespace
}  // namespace redlock::schedule::day_fields_test
