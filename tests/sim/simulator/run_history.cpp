#include "sim/simulator/run_history.h"

#include <algorithm>

namespace redlock::sim {
namespace {

constexpr Duration kHistoryTtl = Duration::seconds(90LL * 24 * 3600);

}  // namespace

std::optional<core::PastRun> RunHistory::previous_run(const std::string& run, std::uint32_t slot,
                                                      TimePoint now) const {
  if (expires_ <= now) return std::nullopt;
  for (const Entry& entry : entries_) {
    if (entry.slot == slot && entry.run != run)
      return core::PastRun{entry.run, now - entry.at + entry.took, entry.unfinished};
  }
  return std::nullopt;
}

void RunHistory::record_acquisition(const std::string& run, core::Attempt attempt,
                                    std::uint32_t slot, TimePoint now) {
  const auto old = find(run, now);
  const bool repeated = old != entries_.end() && old->attempt == attempt;
  store({run, attempt, slot, repeated ? old->at : now, Duration(), true}, now);
}

void RunHistory::record_release(const std::string& run, core::Attempt attempt,
                                const std::optional<core::RunEnd>& end,
                                std::optional<std::uint32_t> default_slot, TimePoint now) {
  const auto old = find(run, now);
  const bool found = old != entries_.end();
  if (end) {
    TimePoint at = now;
    if (found && old->attempt == attempt)
      at = std::min(old->at + (old->has_end ? Duration() : end->took), now);
    store({run, attempt, found ? old->slot : default_slot, at, end->took, false, true}, now);
  } else if (found && old->attempt == attempt) {
    entries_.erase(old);
    expires_ = now + kHistoryTtl;
  }
}

void RunHistory::record_unknown(const std::string& run) {
  for (Entry& entry : entries_) {
    if (!run.empty() && entry.run.starts_with(run)) entry.unfinished = false;
  }
}

std::list<RunHistory::Entry>::iterator RunHistory::find(const std::string& run, TimePoint now) {
  if (expires_ <= now) entries_.clear();
  return std::ranges::find(entries_, run, &Entry::run);
}

void RunHistory::store(const Entry& entry, TimePoint now) {
  entries_.remove_if([&entry](const Entry& other) { return other.run == entry.run; });
  entries_.push_front(entry);
  expires_ = now + kHistoryTtl;
}

}  // namespace redlock::sim
