#include "redis/history.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "base/printable.h"
#include "base/text.h"
#include "redis/scripts.h"

namespace redlock::redis {
namespace {

std::optional<Duration> take_ms(std::string_view& text) {
  const auto ms = whole_number<std::int64_t>(take_piece(text, " "));
  if (!ms || *ms < 0) return std::nullopt;
  return Duration::milliseconds(*ms);
}

/// Parses "ID AT DURATION OUTCOME HOST:PID:SINCE". `clock` is the current time on the scale of AT.
std::optional<PastRun> parse_run(std::string_view line, Duration clock) {
  PastRun run;
  std::string_view id = take_piece(line, " ");
  run.id = printable(take_piece(id, "."));
  take_piece(id, "#");
  run.slot = whole_number<std::uint32_t>(id).value_or(0);
  const std::optional<Duration> at = take_ms(line);
  if (!at) return std::nullopt;
  run.ago = std::max(clock - *at, Duration());
  run.took = take_ms(line);
  std::string_view outcome = take_piece(line, " ");
  run.lost_lock = outcome.ends_with('!');
  if (run.lost_lock) outcome.remove_suffix(1);
  run.outcome = printable(take_piece(outcome, ":"));
  run.value = whole_number<int>(outcome);
  std::optional<Holder> who = parse_place(line);
  if (!who) return std::nullopt;
  run.who = std::move(*who);
  return run;
}

}  // namespace

void History::merge(const History& other) {
  fence = std::max(fence, other.fence);
  if (other.success_ago && (!success_ago || other.success_ago < success_ago)) {
    success_ago = other.success_ago;
  }
  runs.insert(runs.end(), other.runs.begin(), other.runs.end());
}

std::string note_of(const core::RunEnd& end) {
  std::string text = std::to_string(end.took.ms()) + " " + core::outcome_of(end.verdict);
  if (end.verdict.value != 0) text += ":" + std::to_string(end.verdict.value);
  return end.lost_lock ? text + "!" : text;
}

Command recall(const LockKey& key, HistoryKey which) {
  return eval_command(scripts::kReadHistory, {history_key(key, which)});
}

std::optional<History> parse_history(const Reply& reply) {
  const auto& parts = reply.elements;
  if (reply.kind != Reply::Kind::array || parts.size() != 2) return std::nullopt;
  History history;
  std::string_view text = parts[0].text;
  std::string_view header = take_piece(text, "\n");
  const std::optional<Duration> updated_at = take_ms(header);
  const auto fence = whole_number<std::uint64_t>(take_piece(header, " "));
  const std::optional<Duration> success = take_ms(header);
  if (!updated_at || !fence || !success) return history;
  const Duration clock = *updated_at + kHistoryLife - Duration::milliseconds(parts[1].integer);
  history.fence = *fence;
  if (*success > Duration()) history.success_ago = std::max(clock - *success, Duration());
  while (!text.empty()) {
    std::optional<PastRun> run = parse_run(take_piece(text, "\n"), clock);
    if (run) history.runs.push_back(std::move(*run));
  }
  return history;
}

}  // namespace redlock::redis
