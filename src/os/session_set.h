// A set of session IDs that does not allocate.
#pragma once

#include <sys/types.h>

#include <algorithm>
#include <array>

namespace redlock::os {

/// Holds the first 16 sessions that are added.
class SessionSet {
 public:
  bool empty() const { return sessions_.front() == 0; }
  bool contains(pid_t session) const {
    return session > 0 && std::ranges::count(sessions_, session) > 0;
  }

  /// Whether add() would insert `session`, which is -1 after a failed getsid(2).
  bool accepts(pid_t session) const {
    return session > 0 && sessions_.back() == 0 && !contains(session);
  }
  void add(pid_t session) {
    if (accepts(session)) *std::ranges::find(sessions_, 0) = session;
  }

 private:
  /// Unused entries are 0.
  std::array<pid_t, 16> sessions_{};
};

}  // namespace redlock::os
