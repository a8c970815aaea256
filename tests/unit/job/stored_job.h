// A model of what one server stores about a job without slots, for the tests of the merged job.
// e2e/servers/lua_vs_job_model_test.cpp compares it with the Lua scripts. It has no archives, so an
// occurrence must not be started again after it has left the record. Times are in seconds since the
// epoch.
#pragma once

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "store/formats.h"
#include "support/base/wall_time.h"
#include "unit/job/job_copies.h"

namespace redlock::test {

/// The end of a pause that lasts until --resume.
inline constexpr std::int64_t kEndless = to_unix(kEndOfTime);

struct StoredRun {
  std::uint32_t number = 0;
  std::int64_t start = 0;
  /// How far the clock of its host is ahead.
  std::int64_t skew = 0;
  /// Empty for a run with neither --schedule nor --once-for.
  std::string occurrence = {};
  /// Empty without --schedule, and for version 1.0.0.
  core::StartDetails details = {};
  /// When it ends or its lease expires.
  std::int64_t end = 0;
  /// `running` if its host dies.
  store::RunState result = store::RunState::success;
  /// It is past --max-delay, and therefore never gets the lock.
  bool is_late = false;
  /// It uses version 1.0.0.
  bool is_old = false;

  std::string id() const { return fmt::format("{:08x}", number); }
  std::string token() const { return fmt::format("{:0<32}.1@host:1:{}", id(), start + skew); }
};

class StoredJob {
 public:
  using RunPointer = std::shared_ptr<const StoredRun>;
  static constexpr std::int64_t kHistorySeconds = store::kHistoryTtl.ms() / 1000;
  static constexpr std::size_t kRecordLines = 64;
  /// --attempts of all runs.
  static constexpr std::uint32_t kAttempts = 3;

  /// Makes the following runs keep kRecordLines even if fewer suffice, as those of 2.0.0 do.
  bool keeps_full_record = false;

  // A request is executed at `at` by the server's clock or, without that, when its run sends it.
  using At = std::optional<std::int64_t>;

  /// Returns whether `run` gets the lock. A refused run with --schedule may leave a mark.
  bool acquire(const RunPointer& run, At at = {}) {
    const std::int64_t now = at.value_or(run->start);
    expire(now);
    const bool is_paused = now < pause_end();
    if (is_paused || holder_ || run->is_late || is_finished(run->occurrence)) {
      refuse(*run, is_paused);
      return false;
    }
    holder_ = run;
    lease_end_ = now + run->end - run->start;
    counter_ = std::max(counter_ + 1, static_cast<std::uint64_t>(run->start + run->skew) * 1000);
    write(now, {run, Entry::State::running});
    history_.fence = counter_;
    return true;
  }

  /// Raises the fencing counter to at least `fence`, as a renewal does.
  void raise(std::uint64_t fence) { counter_ = std::max(counter_, fence); }
  std::uint64_t counter() const { return counter_; }

  /// Records the result of `run`.
  void release(const RunPointer& run, At at = {}) {
    finish(at.value_or(run->end), {run, Entry::State::ended});
  }

  /// Releases the lock that `run` has just acquired, because the other servers have refused it.
  void cancel(const RunPointer& run, At at = {}) {
    finish(at.value_or(run->start), {run, Entry::State::cancelled});
  }

  /// Cancels the starts of the occurrence `id`, which must have some, as --forget does.
  void forget(const std::string& id) {
    Line& line = *std::ranges::find(lines_, id, &Line::id);
    for (Entry& entry : line.starts) {
      entry.start();
      entry.cached->state = core::Start::State::cancelled;
      entry.state = Entry::State::cancelled;
    }
    line.is_archived = false;
  }

  /// Executes `command`, which must be a call of set_mark.lua.
  void set_mark(const redis::Command& command, std::int64_t now) {
    expire(now);
    const auto arguments = command.end() - 3;
    set_mark(arguments[0], arguments[1], arguments[2]);
  }

  /// --pause until `end`, which may be kEndless. `glob` is empty for a pause by name.
  void pause(const std::string& glob, std::int64_t now, std::int64_t end) {
    if (now >= pause_end()) pauses_.clear();
    if (end > pauses_[glob].end) pauses_[glob] = {now, end};
  }

  /// --resume, by the only user. Returns whether it has ended a pause.
  bool resume(const std::string& glob, std::int64_t now) {
    return std::erase_if(pauses_, [&](const auto& pause) {
             return (glob.empty() || pause.first == glob) && pause.second.end > now;
           }) > 0;
  }

  /// When the last pause ends or has ended; kEndless if only --resume ends it.
  std::int64_t pause_end() const { return pauses_.empty() ? 0 : last_pause().end; }
  Duration pause_left(std::int64_t now) const {
    if (pause_end() == kEndless) return Duration::infinite();
    return Duration::seconds(std::max<std::int64_t>(pause_end() - now, 0));
  }
  bool has_record() const { return !lines_.empty(); }
  /// The IDs in the record, last updated first.
  std::vector<std::string> occurrence_ids() const {
    std::vector<std::string> ids;
    for (const Line& line : lines_) {
      if (!line.starts.empty()) ids.push_back(line.id);
    }
    return ids;
  }

  /// What a listing reads, except for the last failure that the history has trimmed. `starts` is
  /// the count for job::recent_starts().
  job::JobCopy read(std::int64_t now, std::size_t starts = 0) const {
    job::JobCopy copy = empty_copy();
    copy.locks[0] = key_with(holder_ && now < lease_end_ ? holder_->token() : "");
    copy.locks[0].fence = counter_;
    if (now < pause_end())
      copy.pause = {{.host = "host", .since = from_unix(last_pause().begin)}, pause_left(now)};
    if (has_history(now)) copy.history = read_history(now);
    if (!has_record()) return copy;
    store::OccurrenceRecord record{.marks = parsed_marks_};
    for (const Line& line : lines_) {
      if (line.starts.empty()) continue;
      core::StoredOccurrence& occurrence = record.occurrences.emplace_back();
      occurrence.id = line.id;
      for (const Entry& entry : line.starts) {
        occurrence.starts.push_back(entry.start());
        copy.occurrence_ids[entry.run->id()] = line.id;
      }
    }
    copy.starts = job::recent_starts(record, starts);
    copy.record.marks = parsed_marks_;
    return copy;
  }

 private:
  struct Entry {
    enum class State { running, ended, cancelled };
    RunPointer run;
    State state = State::running;
    /// In the history: the field AT.
    std::int64_t at = 0;
    mutable std::optional<core::Start> cached = {};

    bool has_ended() const { return state == State::ended; }
    bool is_success() const { return has_ended() && run->result == store::RunState::success; }
    const core::Start& start() const {
      if (cached) return *cached;
      core::StartDetails details = run->details;
      if (has_ended() && !details.schedule.empty()) details.clock_offset = Seconds(run->skew);
      if (has_ended() && !run->is_old) details.took_ms = (run->end - run->start) * 1000;
      const char* name = state == State::running ? "running" : "cancelled";
      if (has_ended()) name = is_success() ? "success" : "failure:1";
      const std::string text =
          fmt::format("\t{} {}", name, store::with_details(run->token(), details));
      return cached.emplace(store::parse_starts(text).value().front());
    }
  };
  /// The line of the marks has no starts.
  struct Line {
    std::string id;
    std::vector<Entry> starts = {};
    bool is_archived = false;

    /// The schedule of the latest start that has one; empty if none has.
    std::string schedule() const {
      for (const Entry& entry : starts) {
        if (!entry.run->details.schedule.empty()) return entry.run->details.schedule;
      }
      return "";
    }
    bool has_schedule() const { return !schedule().empty(); }
    bool has_scheduled_success() const {
      return std::ranges::any_of(starts, [](const Entry& entry) {
        return entry.start().state == core::Start::State::succeeded &&
               !entry.run->details.schedule.empty();
      });
    }
    bool has_success() const { return std::ranges::any_of(starts, &Entry::is_success); }
    bool has_success_for_time() const { return id.contains('T') && has_success(); }
  };
  struct Mark {
    std::string first;
    std::string time;
    std::string value;
  };
  struct History {
    std::int64_t expiry = 0;
    std::uint64_t fence = 0;
    std::optional<std::int64_t> success = {};
    std::list<Entry> entries = {};
  };
  struct Period {
    std::int64_t begin = 0;
    std::int64_t end = 0;
  };

  bool has_history(std::int64_t now) const { return now < history_.expiry; }

  /// Deletes the keys that have expired.
  void expire(std::int64_t now) {
    if (holder_ && now >= lease_end_) holder_ = nullptr;
    if (!has_history(now)) history_ = {};
  }

  const std::vector<Entry>& starts_of(const std::string& id) const {
    static const std::vector<Entry> kNone;
    for (const Line& line : lines_) {
      if (line.id == id) return line.starts;
    }
    return kNone;
  }

  bool is_finished(const std::string& id) const {
    std::uint32_t count = 0;
    for (const Entry& entry : starts_of(id)) {
      if (entry.is_success()) return true;
      if (entry.state != Entry::State::cancelled) ++count;
    }
    return count >= kAttempts;
  }

  void refuse(const StoredRun& run, bool is_paused) {
    if (run.occurrence.empty()) return;
    if (run.details.schedule.empty()) return;
    for (const Entry& entry : starts_of(run.occurrence)) {
      const core::StartDetails& stored = entry.run->details;
      if (!is_paused && stored.due == run.details.due && stored.schedule == run.details.schedule &&
          stored.zone == run.details.zone)
        return;
    }
    set_mark(is_paused ? "paused" : "schedule", std::to_string(run.start + run.skew),
             store::format_schedule(run.details));
  }

  void set_mark(const std::string& name, const std::string& time, const std::string& value) {
    const auto schedule_of = [](const std::string& text) {
      return text.substr(0, text.rfind(";due=") + 1);
    };
    Mark& mark = marks_[name];
    if (mark.value == value) return;
    if (mark.value.empty() || schedule_of(mark.value) != schedule_of(value)) mark.first = time;
    mark.time = time;
    mark.value = value;
    std::string text;
    for (const auto& [its_name, each] : marks_)
      text +=
          fmt::format("\tcancelled 0.0@{} {} {} {}", its_name, each.first, each.time, each.value);
    parsed_marks_ = store::parse_marks(text);
    update_line(std::string(store::kMarksId));
  }

  /// Moves the line `id` to the front of the record, or adds it there.
  Line& update_line(const std::string& id) {
    auto line = lines_.begin();
    while (line != lines_.end() && line->id != id) ++line;
    if (line == lines_.end()) return lines_.emplace_front(Line{id});
    lines_.splice(lines_.begin(), lines_, line);
    return *line;
  }

  void finish(std::int64_t now, const Entry& entry) {
    expire(now);
    if (holder_ == entry.run) holder_ = nullptr;
    write(now, entry);
  }

  void write(std::int64_t now, Entry entry) {
    const auto is_same_run = [&entry](const Entry& other) { return other.run == entry.run; };
    std::list<Entry>& entries = history_.entries;
    entry.at = now;
    if (const auto old = std::ranges::find_if(entries, is_same_run); old != entries.end()) {
      const std::int64_t took = entry.has_ended() ? entry.run->end - entry.run->start : 0;
      entry.at = std::min(old->at + took, now);
      entries.erase(old);
    }

    history_.expiry = now + kHistorySeconds;
    if (entry.is_success()) history_.success = std::max(history_.success, At(entry.at));
    if (entry.state != Entry::State::cancelled) entries.push_front(entry);
    if (entries.size() > store::kMaxHistoryEntries) entries.pop_back();

    if (entry.run->occurrence.empty()) return;
    Line& line = update_line(entry.run->occurrence);
    line.is_archived = true;
    std::erase_if(line.starts, is_same_run);
    line.starts.insert(line.starts.begin(), entry);
    drop_old_lines();
  }

  /// How many lines it takes to include the runs of a full history and the last success.
  std::size_t needed_lines() const {
    const bool is_scheduled = marks_.contains("schedule") || marks_.contains("paused") ||
                              std::ranges::any_of(lines_, &Line::has_schedule);
    std::size_t count = 0;
    std::size_t runs = 0;
    bool has_success = false;
    for (const Line& line : lines_) {
      if (runs >= store::kMaxHistoryEntries && has_success) break;
      ++count;
      if (line.is_archived && line.starts.front().state != Entry::State::cancelled) ++runs;
      if (is_scheduled ? line.has_scheduled_success() : line.has_success()) has_success = true;
    }
    return count;
  }

  /// Drops the archived lines beyond the limit, unless the due time depends on them.
  void drop_old_lines() {
    const std::size_t limit =
        keeps_full_record ? kRecordLines : std::min(needed_lines(), kRecordLines);
    if (lines_.size() <= limit) return;
    const auto last_schedule = std::ranges::find_if(lines_, &Line::has_schedule);
    const auto last_success = std::ranges::find_if(lines_, &Line::has_scheduled_success);
    const auto last_time = std::ranges::find_if(lines_, &Line::has_success_for_time);

    auto line = std::next(lines_.begin(), static_cast<std::ptrdiff_t>(limit));
    bool precedes_success =
        std::any_of(lines_.begin(), line, std::mem_fn(&Line::has_scheduled_success));
    while (line != lines_.end()) {
      const auto has_same_schedule = [&line](const Line& older) {
        return std::ranges::any_of(older.starts, [&line](const Entry& entry) {
          return entry.run->details.schedule == line->schedule();
        });
      };
      const bool is_first = line->has_schedule() && !precedes_success &&
                            std::none_of(std::next(line), lines_.end(), has_same_schedule);
      const bool is_last = line == last_schedule || line == last_success || line == last_time;
      precedes_success = precedes_success || line == last_success;
      line = !line->is_archived || is_first || is_last ? std::next(line) : lines_.erase(line);
    }
  }

  store::History read_history(std::int64_t now) const {
    const auto age = [now](std::int64_t at) {
      return Duration::seconds(std::max<std::int64_t>(now - at, 0));
    };
    store::History history{.fence = history_.fence,
                           .is_full = history_.entries.size() > store::kMaxHistoryEntries * 3 / 4};
    if (history_.success) history.success_age = age(*history_.success);
    for (const Entry& entry : history_.entries) {
      const StoredRun& run = *entry.run;
      store::HistoryEntry& stored = history.runs.emplace_back();
      stored = {.id = run.id(),
                .origin = {.host = "host", .since = from_unix(run.start + run.skew)},
                .age = age(entry.at)};
      if (!entry.has_ended()) continue;
      stored.took = Duration::seconds(run.end - run.start);
      stored.state = run.result;
    }
    return history;
  }

  const Period& last_pause() const {
    return std::ranges::max_element(pauses_, {}, [](const auto& one) { return one.second.end; })
        ->second;
  }

  RunPointer holder_;
  std::int64_t lease_end_ = 0;
  std::uint64_t counter_ = 0;
  /// By glob.
  std::map<std::string, Period> pauses_;
  History history_;
  std::list<Line> lines_;
  /// By name.
  std::map<std::string, Mark> marks_;
  store::Marks parsed_marks_;
};

}  // namespace redlock::test
