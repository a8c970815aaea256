#include "store/schedule_marks.h"

#include <fmt/format.h>

#include <algorithm>
#include <string>

#include "base/text.h"
#include "store/keys.h"
#include "store/scripts.h"

namespace redlock::store {
namespace {

constexpr std::string_view kEndlessPause = "inf";

std::string format_end(std::int64_t time) {
  return time == kEndless ? std::string(kEndlessPause) : std::to_string(time);
}

/// Removes the first word from `text`. Returns nullopt if that is not a time or kEndlessPause.
std::optional<std::int64_t> take_time(std::string_view& text) {
  const std::string_view word = take_field(text, " ");
  if (word == kEndlessPause) return kEndless;
  return word.starts_with('-') ? std::nullopt : parse_integer<std::int64_t>(word);
}

std::optional<PauseLog> parse_pause_log(std::int64_t time, std::string_view value) {
  const std::optional<std::int64_t> excused_until = take_time(value);
  if (!excused_until) return std::nullopt;
  take_time(value);  // skips the copy of `time` that pause_log_command() stores
  // A value that ends here is from version 1.1.0, which stores only when the last pause ends.
  if (value.empty()) return PauseLog{time, {{time, *excused_until}}, time - 1};
  PauseLog log{.time = time, .unknown_until = std::min(take_time(value).value_or(0), time)};
  do {
    const std::optional<std::int64_t> begin = take_time(value);
    const std::optional<std::int64_t> end = take_time(value);
    if (!begin || !end) return std::nullopt;
    log.periods.push_back({*begin, *end});
  } while (!value.empty());
  return log;
}

}  // namespace

redis::Command pause_log_command(const LockKey& key, const PauseLog& log,
                                 std::int64_t excused_until) {
  // The value includes the time, because the script does not replace a mark with an equal value.
  std::string value =
      fmt::format("{} {} {}", format_end(excused_until), log.time, log.unknown_until);
  for (const PauseLog::Period& period : log.periods)
    value += fmt::format(" {} {}", period.begin, format_end(period.end));
  return redis::eval_command(scripts::kSetMark, {occurrence_key(key)},
                             {"pause_end", std::to_string(log.time), value});
}

redis::Command acknowledge_command(const LockKey& key, const Acknowledgement& acknowledged) {
  return redis::eval_command(
      scripts::kSetMark, {occurrence_key(key)},
      {"acknowledged", std::to_string(acknowledged.failures), std::to_string(acknowledged.misses)});
}

redis::Command repeated_start_command(const LockKey& key, std::int64_t time,
                                      const RepeatedStart& repeat) {
  const std::string value = std::to_string(repeat.next_due) + " " + repeat.occurrence;
  return redis::eval_command(scripts::kSetMark, {occurrence_key(key)},
                             {"repeated", std::to_string(time), value});
}

std::optional<RepeatedStart> parse_replaced_repeat(const redis::Reply& reply) {
  if (reply.elements.size() != 2) return std::nullopt;
  std::string_view value = reply.elements[1].text;
  const std::optional<std::int64_t> next_due = parse_integer<std::int64_t>(take_field(value, " "));
  if (!next_due) return std::nullopt;
  return RepeatedStart{std::string(value), *next_due};
}

Marks parse_marks(std::string_view text) {
  Marks marks;
  for (std::string_view mark : split_words(text, "\t")) {
    take_field(mark, "@");
    const std::string_view name = take_field(mark, " ");
    const std::optional<std::int64_t> first = parse_integer<std::int64_t>(take_field(mark, " "));
    const std::optional<std::int64_t> time = parse_integer<std::int64_t>(take_field(mark, " "));
    if (!first || !time || *first < 0 || *time < 0) continue;
    if (name == "schedule") marks.schedule = {*first, *time, parse_details(mark)};
    if (name == "paused") marks.paused = {*first, *time, parse_details(mark)};
    if (name == "acknowledged") marks.acknowledged = {*time, take_time(mark).value_or(*time)};
    if (name == "pause_end") marks.pauses = parse_pause_log(*time, mark);
  }
  return marks;
}

}  // namespace redlock::store
