#include "schedule/dialects.h"

#include <fmt/format.h>

#include <cstddef>
#include <utility>
#include <vector>

#include "base/printable.h"
#include "schedule/occurrence.h"
#include "schedule/readings.h"

namespace redlock::schedule {
namespace {

/// A start this long after one of our times may come from a late host or a random delay.
constexpr std::int64_t kLateStartSeconds = 3600;
/// The time that a scheduler may take to start a job, such as a pod.
constexpr std::int64_t kStartDelaySeconds = 120;

/// `a`, `a and b`, or `a, b and c`.
std::string join_with_and(const std::vector<std::string>& items) {
  std::string text;
  for (std::size_t i = 0; i < items.size(); ++i) {
    if (i > 0) text += i + 1 == items.size() ? " and " : ", ";
    text += items[i];
  }
  return text;
}

/// Quotes the fields of `cron` that cause the difference from `reading`.
std::string disputed_fields(const Cron& cron, const Cron& reading) {
  const bool same_day_rule = cron.requires_both_day_fields() == reading.requires_both_day_fields();
  std::vector<std::string> fields;
  for (std::size_t i = 0; i < kFieldCount; ++i) {
    const CronField& ours = cron.fields()[i];
    const CronField& theirs = reading.fields()[i];
    if (same_day_rule ? ours.values == theirs.values : ours == theirs) continue;
    fields.push_back(fmt::format("the {} field '{}'", kFieldSyntax[i].label,
                                 printable(cron.source()[i].text, 60)));
  }
  return join_with_and(fields);
}

/// One clause for each group of schedulers that agree with each other.
std::string explain(const Cron& cron, std::vector<Reading> readings) {
  std::string text;
  while (!readings.empty()) {
    const Cron reading = readings.front().cron;
    const auto agrees = [&](const Reading& each) { return same_times(each.cron, reading); };
    std::vector<std::string> names;
    for (const Reading& each : readings) {
      if (agrees(each)) names.emplace_back(each.scheduler);
    }
    std::erase_if(readings, agrees);
    text += fmt::format("{}{} {} {} differently (to run at those times, use '{}')",
                        text.empty() ? "" : "; ", join_with_and(names),
                        names.size() == 1 ? "interprets" : "interpret",
                        disputed_fields(cron, reading), reading.text());
  }
  return text;
}

}  // namespace

DialectCheck check_dialects(const Cron& cron, const UtcOffset& utc_offset, std::int64_t now) {
  std::vector<Reading> readings = conflicting_readings(cron);
  if (readings.empty()) return {};
  const std::int64_t due = current_occurrence(cron, utc_offset, now).due;
  if (now + kLookAheadSeconds - due < kLateStartSeconds) return {};

  DialectCheck check{.is_unexplained = true, .start = std::nullopt};
  std::vector<Reading> repeating;
  for (Reading& reading : readings) {
    const Occurrence foreign = current_occurrence(reading.cron, utc_offset, now);
    if (now - foreign.due > kStartDelaySeconds) continue;
    check.is_unexplained = false;
    const std::int64_t just_before = foreign.due - kLookAheadSeconds - 1;
    if (current_occurrence(reading.cron, utc_offset, just_before).due < due) continue;
    if (!check.start) check.start = ForeignStart{foreign.id, foreign.due, ""};
    repeating.push_back(std::move(reading));
  }
  if (check.start) check.start->explanation = explain(cron, std::move(repeating));
  return check;
}

}  // namespace redlock::schedule
