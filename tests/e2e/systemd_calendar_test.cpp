// Compares the times of generated calendar expressions with those of systemd-analyze(1).
#include <doctest/doctest.h>
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cstdint>
#include <map>
#include <random>
#include <string>
#include <vector>

#include "schedule/canonical_text.h"
#include "schedule/occurrence.h"
#include "schedule/syntax.h"
#include "schedule/timetable.h"
#include "support/lock_run.h"
#include "support/requirements.h"
#include "support/seed.h"
#include "support/text.h"
#include "unit/civil_time.h"

namespace redlock::test::systemd_calendar {
namespace {

constexpr int kIterations = 6;

/// A zone, and the time of one of its transitions in UTC.
constexpr std::pair<const char*, const char*> kTransitions[] = {
    {"Europe/Berlin", "2025-03-30T01:00"},       {"Europe/Berlin", "2024-10-27T01:00"},
    {"America/New_York", "2024-03-10T07:00"},    {"America/New_York", "2024-11-03T06:00"},
    {"America/Santiago", "2024-09-08T04:00"},    {"America/Santiago", "2024-04-07T03:00"},
    {"Australia/Sydney", "2024-10-05T16:00"},    {"Australia/Sydney", "2024-04-06T16:00"},
    {"Australia/Lord_Howe", "2024-10-05T15:30"}, {"Australia/Lord_Howe", "2024-04-06T15:00"},
    {"Asia/Kolkata", "2024-02-28T00:00"},        {"UTC", "2024-12-31T00:00"}};

class Generator {
 public:
  unsigned pick(unsigned min, unsigned max) {
    return min + static_cast<unsigned>(random_() % (max - min + 1));
  }

  std::string expression() {
    constexpr std::array kKeywords = {"minutely", "hourly",    "daily",        "weekly",
                                      "monthly",  "quarterly", "semiannually", "yearly"};
    if (pick(0, 30) == 0) return kKeywords.at(pick(0, kKeywords.size() - 1));
    std::string text = pick(0, 2) == 0 ? weekdays() + " " : "";
    if (pick(0, 1) == 0) text += date() + " ";
    if (!text.empty() && pick(0, 5) == 0) return text.substr(0, text.size() - 1);
    // Transitions are in the first hours of the day.
    text += component(0, pick(0, 1) == 0 ? 3 : 23);
    text += ":" + component(0, 59);
    return pick(0, 3) == 0 ? text + ":00" : text;
  }

 private:
  std::string weekdays() {
    constexpr std::array kNames = {"Mon", "tuesday", "WED", "Thu", "Friday", "sat", "Sun"};
    const unsigned first = pick(0, 6);
    std::string text = kNames.at(first);
    if (pick(0, 1) == 0) text += std::string("..") + kNames.at(pick(first, 6));
    return pick(0, 2) == 0 ? text + "," + weekdays() : text;
  }

  std::string date() {
    std::string text = pick(0, 1) == 0 ? "*-" : "";
    text += pick(0, 1) == 0 ? "*" : component(1, 12);
    if (pick(0, 2) != 0) return text + "-" + component(1, 31);
    // In a list after `~`, systemd lowers the maximum by three for each further element.
    if (pick(0, 2) == 0) return text + "~" + element(1, 20, true) + "," + element(1, 20, true);
    return text + "~" + element(1, 28, true);
  }

  std::string component(unsigned min, unsigned max) {
    if (pick(0, 3) == 0) return "*";
    std::string text = element(min, max, false);
    while (pick(0, 2) == 0) text += "," + element(min, max, false);
    return text;
  }

  std::string element(unsigned min, unsigned max, bool from_end) {
    const unsigned first = pick(min, max);
    const unsigned room = from_end ? first - min : max - first;
    const unsigned form = pick(0, 4);
    std::string text = pick(0, 1) == 0 ? std::to_string(first) : fmt::format("{:02}", first);
    if (form == 0 && room > 0) return text + "/" + std::to_string(pick(1, room));
    if (form > 2 || first == max) return text;
    const unsigned last = pick(first + 1, max);
    text += ".." + std::to_string(last);
    return form == 1 ? text + "/" + std::to_string(pick(1, last - first)) : text;
  }

  std::mt19937_64 random_{test_seed()};
};

using Times = std::vector<std::string>;

/// The next `count` times of each expression after `base`, in UTC. An expression is missing if
/// systemd has given up its search, which it does after 1,000 steps.
std::map<std::string, Times> systemd_times(std::vector<std::string> expressions, std::int64_t base,
                                           const std::string& zone, int count) {
  const ProcessResult result =
      Launch({"systemd-analyze", "calendar", fmt::format("--iterations={}", count),
              fmt::format("--base-time=@{}", base)})
          .args(expressions)
          .env("TZ", zone)
          .run(std::chrono::minutes(2));
  std::erase_if(expressions, [&result](const std::string& text) {
    return contains(result.err, "Failed to determine next elapse for '" + text + "'");
  });
  std::vector<Times> all;
  for (const std::string& line : lines_of(result.out)) {
    if (contains(line, "Normalized form:")) all.emplace_back();
    const std::size_t end = line.rfind(":00 UTC");
    if (end == std::string::npos || contains(line, " form:")) continue;
    all.back().push_back(line.substr(end - 16, 16).replace(10, 1, "T"));
  }
  REQUIRE_MESSAGE(all.size() == expressions.size(), result.err);
  std::map<std::string, Times> by_text;
  for (std::size_t i = 0; i < all.size(); ++i) by_text[expressions[i]] = all[i];
  return by_text;
}

/// systemd overlooks a time if a step carries over two fields, as `0/5:00` does at the end of a
/// month. Adds those of `own` to `expected` that it does find when it searches from just before
/// them.
Times with_overlooked(Times expected, const Times& own, const std::string& text,
                      const std::string& zone) {
  for (const std::string& time : own) {
    if (std::ranges::count(expected, time) > 0) continue;
    if (systemd_times({text}, parse_utc(time) - 1, zone, 1)[text] == Times{time})
      expected.push_back(time);
  }
  std::ranges::sort(expected);
  expected.resize(std::min<std::size_t>(expected.size(), kIterations));
  return expected;
}

/// The same as a run computes them. Also checks that a monitor finds them from the stored text.
Times own_times(const std::string& text, std::int64_t time, const std::string& default_zone) {
  const Result<schedule::ParsedSchedule> parsed = schedule::parse_schedule(text);
  if (!parsed) {
    CHECK_MESSAGE(contains(parsed.error().message, "never occurs"), parsed.error().message);
    return {};
  }
  const schedule::Expression& expression = parsed.value().expression;
  const std::string zone = parsed.value().zone.empty() ? default_zone : parsed.value().zone;
  const schedule::UtcOffset offset = schedule::shared_zone(zone).value();
  const schedule::Timetable stored =
      schedule::Timetable::parse(schedule::canonical_text(expression), zone, expression.dst_rule)
          .value();
  Times times;
  for (int i = 0; i < kIterations; ++i) {
    const schedule::Occurrence current =
        schedule::current_occurrence(expression, offset, time - schedule::kLookAheadSeconds);
    if (current.next_due - time > schedule::kMaxSearchSeconds) break;
    CHECK(stored.first_after(time) == current.next_due);
    if (i > 0) CHECK(stored.last_until(current.next_due - 1) == time);
    time = current.next_due;
    times.push_back(format_utc(time));
  }
  return times;
}

TEST_CASE("calendar expressions have the same times as in systemd") {
  SKIP_UNLESS(has_program("systemd-analyze", "systemd"));
  Generator generator;
  int compared = 0;
  for (const auto& transition : kTransitions) {
    const std::string zone = transition.first;
    for (const unsigned lead : {120U, 3000U, 7000U, 200'000U, 20'000'000U}) {
      const std::int64_t base = parse_utc(transition.second) - generator.pick(lead / 2, lead);
      // In one batch, the zone is part of the expression.
      const bool is_named = lead == 7000;
      std::vector<std::string> expressions(80);
      for (std::string& text : expressions)
        text = generator.expression() + (is_named ? " " + zone : "");
      const std::string host_zone = is_named ? "UTC" : zone;
      for (const auto& entry : systemd_times(expressions, base, host_zone, kIterations)) {
        const std::string& text = entry.first;
        INFO("'", text, "' in ", zone, " after @", base);
        const Times own = own_times(text, base, host_zone);
        const bool has_step = contains(text.substr(0, text.find(" " + zone)), "/");
        CHECK(own ==
              (has_step ? with_overlooked(entry.second, own, text, host_zone) : entry.second));
        ++compared;
      }
    }
  }
  CHECK(compared > 4000);
}

}  // namespace
}  // namespace redlock::test::systemd_calendar
