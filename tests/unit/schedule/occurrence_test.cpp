// Occurrence IDs across time zones and daylight saving changes. Requires tzdata.
#include <doctest/doctest.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <ctime>
#include <functional>
#include <set>
#include <string>
#include <vector>

#include "schedule/cron.h"
#include "schedule/occurrence.h"
#include "schedule/time_zone.h"
#include "support/base/wall_time.h"
#include "support/runner/test_size.h"
#include "unit/schedule/civil_time.h"

namespace redlock::schedule {
namespace {

constexpr std::int64_t kOneHour = 3600;
constexpr std::int64_t kOneDay = 24 * kOneHour;

UtcOffset required_zone(const std::string& name) {
  const Result<UtcOffset> zone = time_zone(name.c_str(), nullptr);
  REQUIRE_MESSAGE(zone.has_value(), zone.error().message);
  return zone.value();
}

/// Returns "ID until NEXT_DUE". `now` and NEXT_DUE are in UTC.
std::string occurrence_at(const char* text, const char* now, const char* zone = "Europe/Berlin") {
  const Occurrence found = current_occurrence(parse_cron(text).value(), required_zone(zone),
                                              from_unix(test::parse_utc(now)));
  return found.id + " until " + test::format_utc(to_unix(found.next_due));
}

TEST_CASE("an ID is in local time unless every hour matches") {
  CHECK(occurrence_at("30 2 * * *", "2024-12-25T12:00") ==
        "2024-12-25T02:30 until 2024-12-26T01:30");
  CHECK(occurrence_at("0 0 29 2 *", "2021-07-01T00:00") ==
        "2020-02-29T00:00 until 2024-02-28T23:00");
  CHECK(occurrence_at("@hourly", "2024-12-25T12:00", "Asia/Kolkata") ==
        "2024-12-25T11:30Z until 2024-12-25T12:30");
  for (const char* text : {"30 * * * *", "30 0-23 * * *", "30 */1 * * *", "30 0-11,12-23 * * *"}) {
    CHECK(occurrence_at(text, "2024-03-31T01:00") == "2024-03-31T00:30Z until 2024-03-31T01:30");
    CHECK(occurrence_at(text, "2024-10-27T01:40") == "2024-10-27T01:30Z until 2024-10-27T02:30");
  }
}

TEST_CASE("a start up to five seconds early belongs to the next occurrence") {
  const Expression cron = parse_cron("30 2 * * *").value();
  const WallTime due = from_unix(test::parse_utc("2024-12-25T02:30"));
  const Occurrence previous = current_occurrence(cron, required_zone("UTC"), due - Seconds(6));
  CHECK(previous.id == "2024-12-24T02:30");
  CHECK(previous.next_due == due);
  const Occurrence early = current_occurrence(cron, required_zone("UTC"), due - Seconds(5));
  CHECK(early.id == "2024-12-25T02:30");
  CHECK(early.next_due == due + Seconds(kOneDay));
}

TEST_CASE("skipped local times are one occurrence, due at the transition") {
  CHECK(occurrence_at("30 2 * * *", "2024-03-31T00:59") ==
        "2024-03-30T02:30 until 2024-03-31T01:00");
  CHECK(occurrence_at("0,30 2 * * *", "2024-03-31T01:00") ==
        "2024-03-31T02:30 until 2024-04-01T00:00");
  // These local times are skipped in every year.
  CHECK(occurrence_at("* 2 25-31 3 */7", "2024-01-01T00:00") ==
        "2023-03-26T02:59 until 2024-03-31T01:00");
  CHECK(occurrence_at("0 * 1 3 *", "2024-01-01T00:00", "AAA12BBB-12,J60/0,J300") ==
        "2023-03-01T12:00Z until 2024-03-01T12:00");
  // Samoa skipped this date.
  CHECK(occurrence_at("0 9 * * *", "2011-12-30T10:00", "Pacific/Apia") ==
        "2011-12-30T09:00 until 2011-12-30T19:00");
}

TEST_CASE("a repeated local time is due again only if cron starts the job again") {
  for (const char* now : {"2024-10-27T00:30", "2024-10-27T01:10", "2024-10-27T01:30"})
    CHECK(occurrence_at("30 2 * * *", now) == "2024-10-27T02:30 until 2024-10-28T01:30");
  CHECK(occurrence_at("0 */2 * * *", "2024-10-27T00:00") ==
        "2024-10-27T02:00 until 2024-10-27T01:00");
  CHECK(occurrence_at("0 */2 * * *", "2024-10-27T01:00") ==
        "2024-10-27T02:00+01:00 until 2024-10-27T03:00");
  CHECK(occurrence_at("*/5 1-3 * * *", "2024-11-03T04:36", "America/St_Johns") ==
        "2024-11-03T01:05-03:30 until 2024-11-03T04:40");
}

TEST_CASE("a question mark or N/STEP in the time repeats with the clock, as an asterisk does") {
  for (const char* text : {"0 0/2 * * *", "0 ?/2 * * *", "0 2/2 * * *"})
    CHECK(occurrence_at(text, "2024-10-27T01:00") ==
          "2024-10-27T02:00+01:00 until 2024-10-27T03:00");
  CHECK(occurrence_at("0 2 ? * *", "2024-10-27T01:00") ==
        "2024-10-27T02:00 until 2024-10-28T01:00");
}

/// An expression and an independent statement of its meaning.
struct OracleSchedule {
  enum Kind { fixed, wildcard, hourly };
  std::string text;
  Kind kind;
  bool (*matches)(const std::tm&);
};

std::vector<OracleSchedule> oracle_schedules() {
  using enum OracleSchedule::Kind;
  return {
      {"15 2 * * *", fixed, [](auto& t) { return t.tm_min == 15 && t.tm_hour == 2; }},
      {"@weekly", fixed, [](auto& t) { return t.tm_min + t.tm_hour + t.tm_wday == 0; }},
      {"59 23 * * 6", fixed,
       [](auto& t) { return t.tm_min == 59 && t.tm_hour == 23 && t.tm_wday == 6; }},
      {"0,30 0-3 * * 0", fixed,
       [](auto& t) { return t.tm_min % 30 == 0 && t.tm_hour <= 3 && t.tm_wday == 0; }},
      {"30 2 27,31 3,10 *", fixed,
       [](auto& t) {
         return t.tm_min == 30 && t.tm_hour == 2 && (t.tm_mday == 27 || t.tm_mday == 31) &&
                (t.tm_mon == 2 || t.tm_mon == 9);
       }},
      {"0 */2 * * 0", wildcard,
       [](auto& t) { return t.tm_min == 0 && t.tm_hour % 2 == 0 && t.tm_wday == 0; }},
      {"*/40 1,2,23 * * 6,0", wildcard,
       [](auto& t) {
         return t.tm_min % 40 == 0 && (t.tm_hour == 1 || t.tm_hour == 2 || t.tm_hour == 23) &&
                t.tm_wday % 6 == 0;
       }},
      {"15 * * * 0", hourly, [](auto& t) { return t.tm_min == 15 && t.tm_wday == 0; }},
  };
}

/// A schedule and the occurrences that the oracle found for it.
struct OracleLog {
  OracleSchedule schedule;
  std::vector<std::int64_t> due = {};
  std::vector<std::string> ids = {};

  /// Records a match of `local` at `now`. `highest` is the highest local time before `now`.
  void add(std::int64_t now, std::int64_t local, std::int64_t highest) {
    std::string id = test::format_utc(local);
    if (schedule.kind == OracleSchedule::hourly) {
      id = test::format_utc(now) + "Z";
    } else if (local <= highest) {
      if (schedule.kind == OracleSchedule::fixed) return;
      id += (local < now ? "-" : "+") + test::format_utc(std::abs(local - now)).substr(11);
    }
    if (due.empty() || due.back() != now) due.push_back(now);
    ids.resize(due.size());
    ids.back() = id;
  }
};

/// A UtcOffset for the oracle, in Unix seconds and in seconds.
using OracleZone = std::function<std::int64_t(std::int64_t)>;

/// Caches the offset of each day without a transition, because the oracle makes millions of calls.
OracleZone cached_zone(const UtcOffset& offset, std::int64_t begin, std::int64_t end) {
  const auto zone = [offset](std::int64_t time) { return offset(from_unix(time)).count(); };
  std::vector<std::int64_t> daily;
  for (std::int64_t time = begin; time <= end; time += kOneDay) daily.push_back(zone(time));
  return [=](std::int64_t time) {
    const auto day = static_cast<std::size_t>((time - begin) / kOneDay);
    return time >= begin && time < end && daily[day] == daily[day + 1] ? daily[day] : zone(time);
  };
}

/// Steps through every minute of [begin, end), as a cron daemon does.
std::vector<OracleLog> run_oracle(const OracleZone& zone, std::int64_t begin, std::int64_t end) {
  std::vector<OracleLog> logs;
  for (const OracleSchedule& schedule : oracle_schedules()) logs.push_back({schedule});
  std::int64_t highest = begin + zone(begin) - 60;
  for (std::int64_t now = begin; now < end; now += 60) {
    const std::int64_t clock = now + zone(now);
    for (std::int64_t local = std::min(highest + 60, clock); local <= clock; local += 60) {
      const std::tm parts = test::utc_parts(local);
      for (OracleLog& log : logs) {
        if (local < clock && log.schedule.kind == OracleSchedule::hourly) continue;
        if (log.schedule.matches(parts)) log.add(now, local, highest);
      }
    }
    highest = std::max(highest, clock);
  }
  return logs;
}

/// Compares both ends of each interval and samples in between, more densely near a transition.
void compare_with_oracle(const OracleLog& log, const OracleZone& zone) {
  CAPTURE(log.schedule.text);
  const Expression cron = parse_cron(log.schedule.text).value();
  const UtcOffset offset = [&zone](WallTime time) { return Seconds(zone(to_unix(time))); };
  REQUIRE(log.ids.size() >= 4);
  CHECK(std::set(log.ids.begin(), log.ids.end()).size() == log.ids.size());
  for (std::size_t i = 0; i + 1 < log.due.size(); ++i) {
    std::vector<std::int64_t> times = {log.due[i + 1] - 1};
    for (std::int64_t time = log.due[i]; time < log.due[i + 1];) {
      times.push_back(time);
      time += zone(time - 2 * kOneHour) == zone(time + kOneDay) ? kOneDay : kOneHour / 2;
    }
    for (const std::int64_t time : times) {
      CAPTURE(time);
      const Occurrence found = current_occurrence(cron, offset, from_unix(time) - kLookAhead);
      REQUIRE(found.id == log.ids[i]);
      REQUIRE(found.due == from_unix(log.due[i]));
      REQUIRE(found.next_due == from_unix(log.due[i + 1]));
    }
  }
}

TEST_CASE("occurrences agree with a minute-by-minute oracle for a year") {
  const std::vector<std::string> zones{
      "Europe/Berlin",
      "Australia/Lord_Howe",  // shifts by 30 minutes
      "Antarctica/Troll",     // shifts by two hours
      "America/Santiago",     // skips midnight and repeats 23:00
      "America/Havana",       // repeats midnight
      "America/St_Johns",     // negative half-hour offset
  };
  for (const std::string& name : test::all_or_sample(zones, 2)) {
    CAPTURE(name);
    const std::int64_t begin = test::parse_utc("2024-01-01T00:00");
    const std::int64_t end = test::parse_utc("2025-01-01T00:00");
    const OracleZone zone = cached_zone(required_zone(name), begin, end);
    REQUIRE(zone(begin) != zone(begin + 180 * kOneDay));
    for (const OracleLog& log : run_oracle(zone, begin, end)) compare_with_oracle(log, zone);
  }
}

}  // namespace
}  // namespace redlock::schedule
