#include "schedule/dialects.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cstddef>
#include <optional>
#include <utility>
#include <vector>

#include "base/printable.h"
#include "schedule/occurrence.h"

namespace redlock::schedule {
namespace {

// Each scheduler is two functions: one reads an element, and one decides whether a day field is a
// wildcard. For all of them, such a field has every value, and without one either day field
// suffices.
//
// Debian's cron, Vixie cron and cronie are absent: they match no time that parse_cron() does not.

/// nullopt if the scheduler rejects the element.
using Accepted = std::optional<CronElement>;

/// One of the two day fields, as a scheduler sees it.
struct DayField {
  FieldIndex index;
  const FieldSource& source;
  FieldValues values;
  const FieldSource& other;

  bool is_full() const { return values.count() >= kFieldSyntax[index].size(); }
  bool has(bool (*predicate)(const CronElement&)) const {
    return std::ranges::any_of(source.elements, predicate);
  }
};

bool is_bare_star(const CronElement& element) {
  return element.is_star() && !element.has_step;
}

bool has_weekday_seven(const CronElement& element, FieldIndex index) {
  return element.last > kFieldSyntax[index].max;
}

// Kubernetes uses robfig/cron 3.0.1.
Accepted kubernetes_element(CronElement element, FieldIndex index) {
  return has_weekday_seven(element, index) ? Accepted() : element;
}

bool kubernetes_wildcard(const DayField& field) {
  return field.has([](const CronElement& each) { return each.is_star() && each.step == 1; });
}

// supercronic converts 7 to 0 before it expands a range.
Accepted supercronic_element(CronElement element, FieldIndex index) {
  if (element.step > kFieldSyntax[index].max) return {};
  if (element.form == CronElement::Form::question_mark && element.has_step) return {};
  if (has_weekday_seven(element, index)) {
    element.first %= 7;
    element.last = 0;
  }
  return element.first > element.last && !element.has_step ? Accepted() : element;
}

bool supercronic_wildcard(const DayField& field) {
  return field.has(is_bare_star);
}

// GitLab uses fugit, which ignores the step of a single weekday, and `*` in a list of weekdays.
Accepted fugit_element(CronElement element, FieldIndex index) {
  if (element.form == CronElement::Form::question_mark || element.step > 99) return {};
  if (index == kWeekdayField && element.is_open_range()) element.last = element.first;
  if (index == kWeekdayField && is_bare_star(element)) element.first = element.last + 1;
  return element;
}

bool fugit_wildcard(const DayField& field) {
  if (field.index == kWeekdayField) return field.values.none();
  return field.has(
      [](const CronElement& each) { return each.first == 1 && each.last == 31 && each.step == 1; });
}

// croniter 6 reads a range with equal ends as the whole cycle, and croniter 1.3 continues `N/STEP`
// to the weekday 7. This reading combines both.
Accepted croniter_element(CronElement element, FieldIndex index) {
  const FieldSyntax& syntax = kFieldSyntax[index];
  const bool is_day = index == kDayField || index == kWeekdayField;
  if (element.form == CronElement::Form::question_mark && (element.has_step || !is_day)) return {};
  if (element.form == CronElement::Form::range &&
      (element.last - element.first) % syntax.size() == 0) {
    element.first = syntax.min;
    element.last = syntax.max;
  }
  if (element.is_open_range()) element.last = syntax.max_with_alias();
  return element;
}

bool croniter_wildcard(const DayField& field) {
  return field.has(is_bare_star) ||
         (field.is_full() && field.other.text.find('*') != std::string::npos);
}

// BusyBox counts the days of `*` from 0, so `*/2` selects the even days. It ignores the step of a
// single value, and logs a parse error for the weekday 7.
Accepted busybox_element(CronElement element, FieldIndex index) {
  if (element.form == CronElement::Form::question_mark ||
      (has_weekday_seven(element, index) && !element.wraps))
    return {};
  if (element.is_open_range()) element.last = element.first;
  if (index == kDayField && element.form == CronElement::Form::asterisk) element.first = 0;
  return element;
}

bool busybox_wildcard(const DayField& field) {
  return field.values.count() == kFieldSyntax[field.index].max + 1;
}

struct Scheduler {
  std::string_view name;
  Accepted (*element)(CronElement, FieldIndex);
  bool (*is_wildcard)(const DayField&);
};

constexpr std::array<Scheduler, 5> kSchedulers = {{
    {"Kubernetes", kubernetes_element, kubernetes_wildcard},
    {"supercronic", supercronic_element, supercronic_wildcard},
    {"GitLab", fugit_element, fugit_wildcard},
    {"croniter", croniter_element, croniter_wildcard},
    {"BusyBox", busybox_element, busybox_wildcard},
}};

/// Returns nullopt if `scheduler` rejects the text, never matches, or has the fields of `cron`.
std::optional<Cron> read_as(const Scheduler& scheduler, const Cron& cron) {
  const CronSource& source = cron.source();
  CronFields fields = cron.fields();
  for (const FieldIndex i : {kMinuteField, kHourField, kDayField, kMonthField, kWeekdayField}) {
    fields[i].values.reset();
    for (const CronElement& written : source[i].elements) {
      const Accepted element = scheduler.element(written, i);
      if (!element) return std::nullopt;
      fields[i].values |= element->values(kFieldSyntax[i]);
    }
  }
  for (const auto& [i, other] : {std::pair(kDayField, kWeekdayField), {kWeekdayField, kDayField}}) {
    fields[i].is_wildcard = scheduler.is_wildcard({i, source[i], fields[i].values, source[other]});
    if (fields[i].is_wildcard) fields[i].values = kFieldSyntax[i].all_values();
  }
  fields[kDayField].values.reset(0);
  if (fields == cron.fields()) return std::nullopt;
  return Cron::from_fields(fields);
}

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

std::vector<Reading> conflicting_readings(const Cron& cron) {
  std::vector<Reading> readings;
  for (const Scheduler& scheduler : kSchedulers) {
    std::optional<Cron> reading = read_as(scheduler, cron);
    if (reading && !cron.includes(*reading))
      readings.push_back({scheduler.name, std::move(*reading)});
  }
  return readings;
}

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
