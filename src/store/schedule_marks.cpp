#include "store/schedule_marks.h"

#include <algorithm>
#include <string>

#include "base/text.h"
#include "store/keys.h"
#include "store/scripts.h"
#include "store/token.h"

namespace redlock::store {
namespace {

constexpr std::string_view kEndlessPause = "inf";

}  // namespace

redis::Command pause_end_command(const LockKey& key, const PauseEnd& pause) {
  const std::string end = pause.end ? std::to_string(*pause.end) : std::string(kEndlessPause);
  // The value includes the time, because the script does not replace a mark with an equal value.
  const std::string time = std::to_string(pause.time);
  return redis::eval_command(scripts::kSetMark, {occurrence_key(key)},
                             {"pause_end", time, end + " " + time});
}

std::int64_t acknowledged_time(std::int64_t time, std::string_view lock_value) {
  const std::optional<Holder> holder = parse_holder(lock_value);
  if (!holder || holder->finished) return time;
  return std::min(time, std::max<std::int64_t>(holder->since, 1) - 1);
}

redis::Command acknowledge_command(const LockKey& key, std::int64_t time) {
  const std::string text = std::to_string(time);
  return redis::eval_command(scripts::kSetMark, {occurrence_key(key)},
                             {"acknowledged", text, text});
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
    if (name == "acknowledged") marks.acknowledged = time;
    if (name != "pause_end") continue;
    const std::string_view value = take_field(mark, " ");
    const std::optional<std::int64_t> end = parse_integer<std::int64_t>(value);
    if (end || value == kEndlessPause) marks.pause_end = {*time, end};
  }
  return marks;
}

}  // namespace redlock::store
