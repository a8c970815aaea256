// Tracks the children that are not part of COMMAND's tree, which are reaped but never signalled:
// those inherited across exec (such as a shell's background jobs) and orphans adopted as init of a
// PID namespace.
#pragma once

#include <sys/types.h>

#include <functional>
#include <set>
#include <span>

namespace redlock::os {

class ForeignChildren {
 public:
  /// Construct it before this process forks, so that any existing child is an inherited one.
  ForeignChildren();

  /// Whether foreign children can exist. If not, refresh() and reap() do nothing.
  bool possible() const { return possible_; }
  /// Replaces the set with all current children except `ours`. Keeps the old set if `still_valid`,
  /// called after listing, returns false to indicate that the list may include COMMAND's processes.
  void refresh(std::span<const pid_t> ours, const std::function<bool()>& still_valid);
  /// Adds helper processes started by this process.
  void add(std::span<const pid_t> pids) { pids_.insert_range(pids); }
  /// Reaps the children that have exited, except `ours`.
  void reap(std::span<const pid_t> ours);
  bool contains(pid_t pid) const { return pids_.contains(pid); }
  bool empty() const { return pids_.empty(); }

 private:
  const bool possible_;
  std::set<pid_t> pids_;
};

}  // namespace redlock::os
