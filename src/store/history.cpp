#include "store/history.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <string_view>
#include <utility>

#include "base/printable.h"
#include "base/text.h"
#include "base/wall_time.h"
#include "os/clock.h"
#include "store/formats.h"
#include "store/scripts.h"

namespace redlock::store {
namespace {

constexpr std::size_t kIdDigits = 8;

/// Precedes the forwarded signal of a success, as in `success:signal=15`.
constexpr std::string_view kSignalMark = "signal=";

/// Stands in place of the user name in the note that records a --break: `[break: alice@web-03]`.
constexpr std::string_view kBreakMark = "break";
constexpr std::size_t kMaxBrokenByBytes = 80;

/// The most bytes that a history's entries take. Must equal MAX_ENTRIES_BYTES in lib/history.lua.
constexpr std::size_t kMaxEntriesBytes = 1984;

/// The stored name of each RunState, in the order of the enum.
constexpr std::array<std::string_view, 11> kStateNames = {
    "success",   "failure", "killed", "not_started", "max_run",   "lost",
    "survivors", "running", "broken", "unknown",     "unrecorded"};
static_assert(kStateNames.size() == static_cast<std::size_t>(RunState::other));

std::optional<Duration> take_ms(std::string_view& text) {
  const auto ms = parse_integer<std::int64_t>(take_field(text, " "));
  if (!ms || *ms < 0) return std::nullopt;
  return Duration::milliseconds(*ms);
}

void set_state(HistoryEntry& run, std::string_view name) {
  run.state = static_cast<RunState>(std::ranges::find(kStateNames, name) - kStateNames.begin());
  if (run.state == RunState::other) run.other_name = printable(name);
}

/// Whether the entry in `line` has ATTEMPT 0, which marks the last failure that was displaced.
bool is_trimmed_failure(std::string_view line) {
  take_field(line, ".");
  return take_field(line, " #") == "0";
}

/// Parses "ID AT DURATION OUTCOME HOST:PID:SINCE". `clock` is the current time on the scale of AT.
std::optional<HistoryEntry> parse_run(std::string_view line, Duration clock) {
  HistoryEntry run;
  std::string_view id = take_field(line, " ");
  run.id = printable(take_field(id, "."));
  take_field(id, "#");
  run.slot = parse_integer<std::uint32_t>(id).value_or(0);

  const std::optional<Duration> at = take_ms(line);
  if (!at) return std::nullopt;
  run.age = std::max(clock - *at, Duration());
  run.took = take_ms(line);

  std::string_view result = take_field(line, " ");
  run.lost_lock = result.ends_with('!');
  if (run.lost_lock) result.remove_suffix(1);
  set_state(run, take_field(result, ":"));
  run.value = parse_integer<int>(result);
  if (result.starts_with(kSignalMark))
    run.forwarded_signal = parse_integer<int>(result.substr(kSignalMark.size())).value_or(0);

  std::optional<core::Origin> origin = parse_origin(line);
  if (!origin) return std::nullopt;
  run.origin = std::move(*origin);

  const std::string user = std::exchange(run.origin.user, {});
  if (user == kBreakMark) {
    run.broken_by = std::exchange(run.origin.note, {});
  } else if (run.state == RunState::broken || (run.state == RunState::lost && run.lost_lock)) {
    // The lock was broken by an unknown user. `lost!` proves that too: only --break leads to it.
    run.broken_by = "";
  }
  return run;
}

/// Returns the history's own clock, on which its entries' times count. `entries` follow the header.
Duration current_clock(Duration updated_at, Duration ttl, std::string_view entries) {
  if (ttl >= Duration() && ttl <= kHistoryTtl) return updated_at + kHistoryTtl - ttl;

  // The TTL was changed, so the elapsed time is estimated from the latest entry, as in the script.
  // Without an entry the maximum is assumed, so that an old success does not appear recent.
  const std::optional<HistoryEntry> latest = parse_run(take_field(entries, "\n"), updated_at);
  if (!latest) return updated_at + kHistoryTtl;
  const Duration written = to_duration(latest->origin.since - kEpoch) + latest->start_age();
  return updated_at + std::max(to_duration(os::wall_now_ms() - kEpoch) - written, Duration());
}

std::vector<redis::Command> for_each_history(const char* script, const LockKey& key,
                                             const std::vector<std::string>& arguments = {}) {
  return {scripts::call(script, {history_key(key, HistoryKey::standard)}, arguments),
          scripts::call(script, {history_key(key, HistoryKey::tagged)}, arguments)};
}

}  // namespace

std::string history_id(std::string_view run) {
  return std::string(run.substr(0, kIdDigits));
}

std::string HistoryEntry::state_name() const {
  if (state == RunState::other) return other_name;
  return std::string(kStateNames.at(static_cast<std::size_t>(state)));
}

void History::merge(const History& other) {
  is_full = is_full || other.is_full;
  fence = std::max(fence, other.fence);
  if (other.success_age && (!success_age || other.success_age < success_age)) {
    success_age = other.success_age;
  }
  if (!trimmed_failure) trimmed_failure = other.trimmed_failure;
  runs.append_range(other.runs);
}

HistoryEntry entry_of(const core::Start& start) {
  const core::StartDetails& details = start.details;
  HistoryEntry run{.id = history_id(start.run),
                   .origin = start.origin.value_or(core::Origin()),
                   .value = start.value,
                   .forwarded_signal = details.forwarded_signal};
  if (details.took_ms) run.took = Duration::milliseconds(*details.took_ms);
  set_state(run, start.result);
  return run;
}

std::string format_run_end(const core::RunEnd& end) {
  std::string text = std::to_string(end.took.ms()) + " " + core::result_name(end.verdict);
  if (end.verdict.value != 0) text += ":" + std::to_string(end.verdict.value);
  if (end.verdict.is_success() && end.verdict.forwarded_signal != 0)
    text.append(":").append(kSignalMark).append(std::to_string(end.verdict.forwarded_signal));
  return end.lost_lock ? text + "!" : text;
}

std::vector<redis::Command> record_break_commands(const LockKey& key,
                                                  const core::LockValue& running,
                                                  const std::string& by) {
  const std::string note = fmt::format(" [{}: {}]", kBreakMark, printable(by, kMaxBrokenByBytes));
  return for_each_history(scripts::kRecordBreak, key, {running.token, "broken", note});
}

std::vector<redis::Command> record_unknown_commands(const LockKey& key, const std::string& run) {
  return for_each_history(scripts::kRecordBreak, key, {run, "unknown", ""});
}

std::optional<core::PastRun> parse_previous_run(std::string_view text) {
  const std::optional<Duration> clock = take_ms(text);
  if (!clock) return std::nullopt;
  const std::optional<HistoryEntry> run = parse_run(text, *clock);
  if (!run) return std::nullopt;
  return core::PastRun{.id = run->id,
                       .age = run->start_age(),
                       .unfinished = run->state == RunState::running,
                       .origin = run->origin,
                       .has_survivors = run->state == RunState::survivors};
}

redis::Command history_command(const LockKey& key, HistoryKey which) {
  return scripts::call(scripts::kReadHistory, {history_key(key, which)});
}

std::optional<History> parse_history(const redis::Reply& reply) {
  const auto& parts = reply.elements;
  if (reply.kind != redis::Reply::Kind::array || parts.size() != 2) return std::nullopt;
  if (parts[1].integer == redis::kPttlNoKey) return History();

  std::string_view text = parts[0].text;
  if (!text.ends_with('\n')) return std::nullopt;

  std::string_view header = take_field(text, "\n");
  const std::optional<Duration> updated_at = take_ms(header);
  const auto fence = parse_integer<std::uint64_t>(take_field(header, " "));
  const std::optional<Duration> success = take_ms(header);
  const auto count = parse_integer<std::uint64_t>(take_field(header, " "));
  if (!updated_at || !fence || !success || !count) return std::nullopt;

  const Duration clock = current_clock(*updated_at, Duration::milliseconds(parts[1].integer), text);
  History history{
      .fence = *fence,
      .is_full = *count > kMaxHistoryEntries * 3 / 4 || text.size() > kMaxEntriesBytes * 3 / 4};
  if (*success > Duration()) history.success_age = std::max(clock - *success, Duration());

  while (!text.empty()) {
    const std::string_view line = take_field(text, "\n");
    std::optional<HistoryEntry> run = parse_run(line, clock);
    if (!run) return std::nullopt;
    if (is_trimmed_failure(line)) {
      history.trimmed_failure = std::move(run);
    } else {
      history.runs.push_back(std::move(*run));
    }
  }
  return history;
}

}  // namespace redlock::store
