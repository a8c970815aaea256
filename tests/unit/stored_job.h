// A model of what one server stores about a job without slots, for the tests of the due time. It
// follows history.lua, occurrence.lua and marks.lua in store/lua/lib. Times are in seconds since
// the epoch.
#pragma once

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "unit/job_copies.h"

namespace redlock::test {

struct StoredRun {
  std::uint32_t number = 0;
  std::int64_t start = 0;
  /// How far the clock of its host is ahead.
  std::int64_t skew = 0;
  /// Empty for a run without --schedule.
  std::string occurrence = {};
  /// Empty for version 1.0.0.
  store::StartDetails details = {};
  /// When it ends or its lease expires.
  std::int64_t end = 0;
  /// `running` if its host dies.
  store::RunState result = store::RunState::success;

  std::string id() const { return fmt::format("{:08x}", number); }
  std::string token() const { return fmt::format("{:0<32}.1@host:1:{}", id(), start + skew); }
};

class StoredJob {
 public:
  using RunPointer = std::shared_ptr<const StoredRun>;
  static constexpr std::int64_t kHistorySeconds = store::kHistoryTtl.ms() / 1000;
  static constexpr std::int64_t kRecordSeconds = 400LL * 86'400;
  static constexpr std::size_t kRecordIds = 64;

  void acquire(const RunPointer& run) {
    holder_ = run;
    counter_ = static_cast<std::uint64_t>(run->start) * 1000;
    write(run->start, {run, false});
    history_.fence = counter_;
  }

  void release(const RunPointer& run) { write(run->end, {run, true}); }

  /// A run with --schedule that does not get the lock. Returns whether it leaves a mark.
  bool refuse(const StoredRun& run, bool is_paused) {
    touch_record(run.start);
    if (run.details.schedule.empty()) return false;
    create_record(run.start);
    const auto is_same = [&run](const store::StartDetails& other) {
      return other.due == run.details.due && other.schedule == run.details.schedule &&
             other.zone == run.details.zone;
    };
    const std::vector<Entry>& starts = starts_of(run.occurrence);
    const auto has_details = [&](const Entry& entry) { return is_same(entry.run->details); };
    if (!is_paused && std::ranges::any_of(starts, has_details)) return false;
    std::optional<store::RefusedRun>& mark = is_paused ? marks_.paused : marks_.schedule;
    if (mark && is_same(mark->details)) return true;
    const bool continues = mark && mark->details.schedule == run.details.schedule &&
                           mark->details.zone == run.details.zone;
    const std::int64_t time = run.start + run.skew;
    mark = {continues ? mark->first_time : time, time, run.details};
    return true;
  }

  void mark_pause(const store::PauseEnd& pause) {
    if (touch_record(pause.time)) marks_.pause_end = pause;
  }

  /// The additional mark of a pause by name.
  void acknowledge(std::int64_t now) {
    marks_.acknowledged = store::acknowledged_time(now, lock_value(now));
  }

  /// Sets the pause key, which expires at `end`.
  void set_pause(std::int64_t end) { paused_until_ = end; }

  std::size_t start_count(const std::string& id) const { return starts_of(id).size(); }
  bool is_done(const std::string& id) const {
    return std::ranges::any_of(starts_of(id), &Entry::is_success);
  }
  bool has_history(std::int64_t now) const { return now < history_.expiry; }
  bool has_record(std::int64_t now) const { return now < record_expiry_; }

  /// What a listing reads.
  job::JobCopy read(std::int64_t now) const {
    job::JobCopy copy = empty_copy();
    copy.locks[0] = key_with(lock_value(now));
    copy.locks[0].fence = counter_;
    if (now < paused_until_) copy.pause = {{}, Duration::seconds(paused_until_ - now)};
    if (has_history(now)) copy.history = read_history(now);
    if (!has_record(now)) return copy;
    store::OccurrenceRecord record{.marks = marks_};
    for (const Line& line : lines_) {
      store::StoredOccurrence& occurrence = record.occurrences.emplace_back();
      occurrence.id = line.id;
      for (const Entry& entry : line.starts) occurrence.starts.push_back(entry.start());
    }
    copy.starts = job::recent_starts(record);
    copy.record.marks = marks_;
    return copy;
  }

 private:
  struct Entry {
    RunPointer run;
    bool has_ended = false;
    mutable std::optional<core::Start> cached = {};

    bool is_success() const { return has_ended && run->result == store::RunState::success; }
    const core::Start& start() const {
      if (cached) return *cached;
      store::StartDetails details = run->details;
      if (has_ended && !details.schedule.empty()) {
        details.clock_offset = run->skew;
        details.took_ms = (run->end - run->start) * 1000;
      }
      const char* const result = is_success() ? "success" : "failure:1";
      const std::string text = fmt::format("\t{} {}", has_ended ? result : "running",
                                           store::with_details(run->token(), details));
      return cached.emplace(store::parse_starts(text).value().front());
    }
  };
  struct Line {
    std::string id;
    std::vector<Entry> starts = {};
  };
  struct History {
    std::int64_t created = 0;
    std::int64_t expiry = 0;
    std::uint64_t fence = 0;
    std::optional<std::int64_t> success = {};
    std::list<Entry> entries = {};
  };

  std::string lock_value(std::int64_t now) const {
    return holder_ && now < holder_->end ? holder_->token() : "";
  }

  const std::vector<Entry>& starts_of(const std::string& id) const {
    static const std::vector<Entry> kNone;
    // Older occurrences are not started again.
    int compared = 0;
    for (auto line = lines_.begin(); line != lines_.end() && compared < 4; ++line, ++compared) {
      if (line->id == id) return line->starts;
    }
    return kNone;
  }

  /// Extends the expiry of the record. Returns whether it exists.
  bool touch_record(std::int64_t now) {
    if (!has_record(now)) return false;
    record_expiry_ = now + kRecordSeconds;
    return true;
  }

  void create_record(std::int64_t now) {
    if (!has_record(now)) {
      lines_.clear();
      marks_ = {};
    }
    record_expiry_ = now + kRecordSeconds;
  }

  void write(std::int64_t now, const Entry& entry) {
    if (!has_history(now)) history_ = {.created = now};
    history_.expiry = now + kHistorySeconds;
    if (entry.is_success()) history_.success = now;
    std::list<Entry>& entries = history_.entries;
    if (!entries.empty() && entries.front().run == entry.run) entries.pop_front();
    entries.push_front(entry);
    if (entries.size() > store::kMaxHistoryEntries) entries.pop_back();

    const std::string& id = entry.run->occurrence;
    if (id.empty()) return;
    create_record(now);
    if (starts_of(id).empty()) lines_.push_front({id});
    lines_.splice(lines_.begin(), lines_, std::ranges::find(lines_, id, &Line::id));
    std::vector<Entry>& starts = lines_.front().starts;
    if (!starts.empty() && starts.front().run == entry.run) starts.erase(starts.begin());
    starts.insert(starts.begin(), entry);
    if (lines_.size() > kRecordIds) lines_.pop_back();
  }

  store::History read_history(std::int64_t now) const {
    store::History history{.fence = history_.fence,
                           .age = Duration::seconds(now - history_.created),
                           .is_full = history_.entries.size() > store::kMaxHistoryEntries * 3 / 4};
    if (history_.success) history.success_age = Duration::seconds(now - *history_.success);
    for (const Entry& entry : history_.entries) {
      const StoredRun& run = *entry.run;
      store::HistoryEntry& stored = history.runs.emplace_back();
      stored = {.id = run.id(),
                .origin = {.host = "host", .since = run.start + run.skew},
                .age = Duration::seconds(now - (entry.has_ended ? run.end : run.start))};
      if (!entry.has_ended) continue;
      stored.took = Duration::seconds(run.end - run.start);
      stored.state = run.result;
    }
    return history;
  }

  RunPointer holder_;
  std::uint64_t counter_ = 0;
  std::int64_t paused_until_ = 0;
  History history_;
  std::list<Line> lines_;
  store::Marks marks_;
  std::int64_t record_expiry_ = 0;
};

}  // namespace redlock::test
