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
#include "schedule/zone_name.h"
#include "support/base/text.h"
#include "support/base/wall_time.h"
#include "support/program/lock_run.h"
#include "support/runner/requirements.h"
#include "support/runner/seed.h"
#include "support/runner/test_size.h"
#include "unit/schedule/civil_time.h"

namespace redlock::test::systemd_calendar {
namespace {

constexpr int kIterations = 6;

/// A zone, and the time of one of its transitions in UTC.
const std::vector<std::pair<const char*, const char*>> kTransitions{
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

  /// The implicit end of a step is in brackets; see spelling().
  std::string expression() {
    constexpr std::array kKeywords = {"minutely", "hourly",    "daily",        "weekly",
                                      "monthly",  "quarterly", "semiannually", "yearly"};
    if (pick(0, 30) == 0) return kKeywords.at(pick(0, kKeywords.size() - 1));
    std::string text = pick(0, 2) == 0 ? weekdays() + " " : "";
    if (pick(0, 1) == 0) text += date() + " ";
    if (!text.empty() && pick(0, 5) == 0) return text.substr(0, text.size() - 1);
    // Transitions are in the first hours of the day.
    text += pick(0, 1) == 0 ? fmt::format("{},{}", pick(0, 3), pick(0, 3)) : component(0, 23);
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
    if (form == 0 && room > 0) {
      const unsigned step = pick(1, room);
      if (from_end) return fmt::format("[{}..]{}/{}", first - room / step * step, text, step);
      return fmt::format("{}[..{}]/{}", text, max, step);
    }
    if (form > 2 || first == max) return text;
    const unsigned last = pick(first + 1, max);
    text += ".." + std::to_string(last);
    return form == 1 ? text + "/" + std::to_string(pick(1, last - first)) : text;
  }

  std::mt19937_64 random_{test_seed()};
};

/// A generated expression with or without the parts in brackets, which do not change its meaning.
std::string spelling(const std::string& generated, bool with_ends) {
  std::string text;
  bool in_brackets = false;
  for (const char c : generated) {
    if (c == '[' || c == ']') {
      in_brackets = c == '[';
    } else if (with_ends || !in_brackets) {
      text += c;
    }
  }
  return text;
}

using Times = std::vector<std::string>;

/// The next times of each expression after `base`, in UTC. An expression is missing if
/// systemd has given up its search, which it does after 1,000 steps.
std::map<std::string, Times> systemd_times(std::vector<std::string> expressions, std::int64_t base,
                                           const std::string& zone) {
  const ProcessResult result =
      Launch({"systemd-analyze", "calendar", fmt::format("--iterations={}", kIterations),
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
  WallTime at = from_unix(time);
  for (int i = 0; i < kIterations; ++i) {
    const schedule::Occurrence current =
        schedule::current_occurrence(expression, offset, at - schedule::kLookAhead);
    if (current.next_due - at > schedule::kMaxSearch) break;
    CHECK(stored.first_after(at) == current.next_due);
    if (i > 0) CHECK(stored.last_until(current.next_due - Seconds(1)) == at);
    at = current.next_due;
    times.push_back(format_utc(to_unix(at)));
  }
  return times;
}

/// Whether one of `times` is in the last hour before the clock is set back.
bool has_repeated_time(const Times& times, const std::string& zone) {
  const schedule::UtcOffset offset = schedule::shared_zone(zone).value();
  return std::ranges::any_of(times, [&offset](const std::string& time) {
    return offset(from_unix(parse_utc(time))) > offset(from_unix(parse_utc(time) + 3600));
  });
}

/// Returns the number of expressions whose times are exactly those of systemd. The others must be
/// explained by one of its two known faults.
int compare_batch(Generator& generator, const std::string& zone, std::int64_t base,
                  bool names_zone) {
  const std::string host_zone = names_zone ? "UTC" : zone;
  std::vector<std::string> expressions;
  std::map<std::string, std::string> with_ends;
  for (int i = 0; i < 80; ++i) {
    const std::string generated = generator.expression() + (names_zone ? " " + zone : "");
    expressions.push_back(spelling(generated, false));
    with_ends[expressions.back()] = spelling(generated, true);
  }
  int identical = 0;
  for (const auto& entry : systemd_times(expressions, base, host_zone)) {
    const std::string& text = entry.first;
    INFO("'", text, "' in ", zone, " after @", base);
    const Times own = own_times(text, base, host_zone);
    if (own == entry.second) {
      ++identical;
      continue;
    }
    // With `~`, it can choose the second pass through a repeated time.
    if (contains(text, "~") && has_repeated_time(own, zone)) continue;
    // It can omit a time after a step without an end has exceeded its field.
    for (const auto& bounded : systemd_times({with_ends[text]}, base, host_zone))
      CHECK(own == bounded.second);
  }
  return identical;
}

TEST_CASE("calendar expressions have the same times as in systemd") {
  SKIP_UNLESS(has_program("systemd-analyze", "systemd"));
  Generator generator;
  int identical = 0;
  for (const auto& [zone, transition] : all_or_sample(kTransitions, 2)) {
    for (const unsigned lead : {120U, 3000U, 7000U, 200'000U, 20'000'000U}) {
      const std::int64_t base = parse_utc(transition) - generator.pick(lead / 2, lead);
      identical += compare_batch(generator, zone, base, /*names_zone=*/lead == 7000);
    }
  }
  MESSAGE(identical, " expressions have identical times");
  CHECK(identical > full_or_quick(4000, 400));
}

}  // namespace
}  // namespace redlock::test::systemd_calendar
