#include "sim/simulator/occurrence_record.h"

#include <algorithm>
#include <utility>

namespace redlock::sim {
namespace {

constexpr std::size_t kMaxNotices = 20;
constexpr std::uint32_t kMaxCancelled = 8;

std::pair<core::Attempt, bool> rank_of(const core::Start& start) {
  return {start.attempt, start.state != core::Start::State::running};
}

/// Does not use core::merge(), which is under test.
core::Starts with_start(const core::Starts& starts, const core::Start& added) {
  core::Starts merged{added};
  std::uint32_t counted = 0;
  std::uint32_t cancelled = 0;
  for (const core::Start& start : starts) {
    if (start.run == added.run) {
      if (rank_of(start) >= rank_of(added)) return starts;
      continue;
    }
    const bool fits = start.counts() ? ++counted <= core::kMaxStarts : ++cancelled <= kMaxCancelled;
    if (fits || start.state == core::Start::State::succeeded) merged.push_back(start);
  }
  return merged;
}

}  // namespace

core::Starts OccurrenceRecord::starts_of(const std::string& id) const {
  const auto entry = std::ranges::find(entries, id, &Entry::id);
  return entry == entries.end() ? core::Starts() : entry->starts;
}

bool OccurrenceRecord::is_finished(const std::string& id, const std::string& run,
                                   std::uint32_t max_starts) const {
  std::uint32_t count = 0;
  for (const core::Start& start : starts_of(id)) {
    if (start.state == core::Start::State::succeeded) return true;
    if (start.counts() && start.run != run) ++count;
  }
  return max_starts > 0 && count >= max_starts;
}

void OccurrenceRecord::add(const std::string& id, const core::Start& start) {
  Entry updated{id, with_start(starts_of(id), start)};
  entries.remove_if([&id](const Entry& entry) { return entry.id == id; });
  entries.push_front(std::move(updated));
}

std::string OccurrenceRecord::add_notice(Notice notice, const std::string& id) {
  for (const core::Start& start : starts_of(id)) {
    if (start.run == notice.holder && start.counts()) return "-";
  }

  if (const auto same = std::ranges::find(notices, notice.subject, &Notice::subject);
      same != notices.end())
    return same->reporter;
  if (const auto latest = std::ranges::find(notices, notice.cause, &Notice::cause);
      latest != notices.end())
    notice.reporter = latest->reporter;
  notices.push_front(std::move(notice));
  if (notices.size() > kMaxNotices) notices.pop_back();
  return notices.front().reporter;
}

}  // namespace redlock::sim
