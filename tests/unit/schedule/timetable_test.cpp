// The times of a stored schedule, compared with those that its hosts compute. Requires tzdata.
#include <doctest/doctest.h>

#include <chrono>
#include <string>
#include <utility>

#include "schedule/canonical_text.h"
#include "schedule/cron.h"
#include "schedule/occurrence.h"
#include "schedule/time_zone.h"
#include "schedule/timetable.h"
#include "schedule/zone_name.h"
#include "support/base/wall_time.h"
#include "unit/schedule/civil_time.h"

namespace redlock::schedule::timetable_test {
namespace {

using namespace std::chrono_literals;

/// Each zone with the time of a transition, in UTC.
constexpr std::pair<const char*, const char*> kTransitions[] = {
    {"Europe/Berlin", "2027-03-28T01:00"},
    {"Europe/Berlin", "2027-10-31T01:00"},
    {"America/Santiago", "2024-09-08T04:00"},
    {"Australia/Lord_Howe", "2024-04-06T15:00"},
    {"Pacific/Apia", "2011-12-30T10:00"},
    {"AAA0BBB,M3.5.0/0,M10.5.0/1", "2027-03-28T00:00"},
    {"EST5EDT,M3.2.0,M11.1.0", "2027-11-07T06:00"},
};

TEST_CASE("the ID of a scheduled time leads back to that time, also around a transition") {
  for (const auto& [zone, transition] : kTransitions) {
    // The ID of a day that was skipped as a whole is not found.
    if (std::string(zone) == "Pacific/Apia") continue;
    for (const char* const text : {"30 2 * * *", "*/30 0-3 * * *", "15 * * * *"}) {
      const Timetable times = Timetable::parse(text, zone, DstRule::cron).value();
      const WallTime at = from_unix(test::parse_utc(transition));
      for (WallTime time = times.first_after(at - 50h); time < at + 50h;
           time = times.first_after(time)) {
        const std::string id =
            current_occurrence(parse_cron(text).value(), shared_zone(zone).value(), time).id;
        CAPTURE(id);
        CHECK(times.time_of(id) == time);
      }
    }
  }
}

TEST_CASE("other IDs have no scheduled time") {
  const Timetable times = Timetable::parse("30 2 * * *", "Europe/Berlin", DstRule::cron).value();
  for (const char* const id : {"", "v1", "2027-01-05", "2027-01-05T02:31", "2027-01-05T02:30Z",
                               "2027-01-05T02:30:00", "2027-02-31T02:30", "0000-01-01T02:30"})
    CHECK_FALSE(times.time_of(id));
}

TEST_CASE("a shared zone changes its offset in the same second as the zone of a host") {
  for (const auto& transition : kTransitions) {
    CAPTURE(std::string(transition.first));
    const UtcOffset host = time_zone(transition.first, nullptr).value();
    const UtcOffset shared = shared_zone(transition.first).value();
    const WallTime at = from_unix(test::parse_utc(transition.second));
    REQUIRE(host(at - 1s) != host(at));
    for (const int distance : {-86'401, -86'400, -3600, -1, 0, 1, 3600, 86'399, 86'400})
      CHECK(shared(at + Seconds(distance)) == host(at + Seconds(distance)));
  }
}

TEST_CASE("a timetable has the times of current_occurrence() around a transition") {
  for (const auto& transition : kTransitions) {
    for (const char* expression : {"30 2 * * *", "0,30 0-3 * * *", "15 * * * *"}) {
      // Samoa skipped a whole day, whose hourly times a timetable omits; see the next case.
      if (std::string(transition.first) == "Pacific/Apia" &&
          std::string(expression) == "15 * * * *")
        continue;
      CAPTURE(std::string(transition.first));
      CAPTURE(std::string(expression));
      const UtcOffset host = time_zone(transition.first, nullptr).value();
      const Expression cron = parse_cron(expression).value();
      const Timetable times =
          Timetable::parse(canonical_text(cron), transition.first, DstRule::cron).value();
      WallTime time = from_unix(test::parse_utc(transition.second)) - 7200s;
      for (int i = 0; i < 6; ++i) {
        const Occurrence expected = current_occurrence(cron, host, time);
        CHECK(times.last_until(expected.due) == expected.due);
        CHECK(times.last_until(expected.next_due - 1s) == expected.due);
        CHECK(times.first_after(expected.due - 1s) == expected.due);
        CHECK(times.first_after(expected.due) == expected.next_due);
        time = expected.next_due;
      }
    }
  }
}

TEST_CASE("a timetable omits a skipped local time if the minute or the hour is a wildcard") {
  // Berlin goes from 02:00 to 03:00 at this time.
  const WallTime transition = from_unix(test::parse_utc("2027-03-28T01:00"));
  const auto times_of = [](const char* expression) {
    return Timetable::parse(canonical_text(parse_cron(expression).value()), "Europe/Berlin",
                            DstRule::cron)
        .value();
  };
  CHECK(times_of("0 */2 * * *").first_after(transition - 60s) == transition + 3600s);
  CHECK(times_of("0 */2 * * *").last_until(transition + 60s) == transition - 7200s);
  CHECK(times_of("*/30 2 * * *").first_after(transition - 60s) == transition + 23h);
  CHECK(times_of("15 * * * *").first_after(transition - 60s) == transition + 900s);
  CHECK(times_of("*/30 2-3 * * *").first_after(transition - 60s) == transition);
  CHECK(times_of("0 0-22/2 * * *").first_after(transition - 60s) == transition);
  const WallTime new_day = from_unix(test::parse_utc("2011-12-30T10:00"));
  const Timetable samoa = Timetable::parse("15 * * * *", "Pacific/Apia", DstRule::cron).value();
  CHECK(samoa.first_after(new_day - 60s) == new_day + 900s);
}

TEST_CASE("a timetable accepts any time") {
  const Timetable times = Timetable::parse("0 0 29 2 *", "Europe/Berlin", DstRule::cron).value();
  for (const WallTime time : {WallTime::min(), WallTime::max()})
    CHECK(times.last_until(time) < times.first_after(time));
}

TEST_CASE("a stored zone cannot name a file outside of tzdata") {
  for (const char* name : {"/etc/localtime", ":/etc/localtime", ":Europe/Berlin", "localtime",
                           "../zoneinfo/Europe/Berlin", "Europe", "Mars/Olympus", ""}) {
    CAPTURE(std::string(name));
    CHECK_FALSE(shared_zone(name).has_value());
  }
}

TEST_CASE("an unreadable schedule is a printable error") {
  CHECK(Timetable::parse("0 2 * * \x1b", "UTC", DstRule::cron).error().message.find('\x1b') ==
        std::string::npos);
}

}  // namespace
}  // namespace redlock::schedule::timetable_test
