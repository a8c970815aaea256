// A set of session IDs that does not allocate.
#pragma once

#include <sys/types.h>

#include <algorithm>
#include <array>
#include <cstddef>
#include <span>

#include "os/process_list.h"

namespace redlock::os {

/// Has room for the sessions of a whole listing. Construction touches only one page.
class SessionSet {
 public:
  /// In ascending order.
  std::span<const pid_t> sessions() const { return std::span(sessions_).first(count_); }
  bool contains(pid_t session) const { return std::ranges::binary_search(sessions(), session); }

  /// Ignores -1, the result of a failed getsid(2), and any session beyond the capacity.
  void add(pid_t session) {
    if (session <= 0 || count_ == sessions_.size() || contains(session)) return;
    sessions_[count_++] = session;

    const auto used = std::span(sessions_).first(count_);
    std::rotate(std::upper_bound(used.begin(), used.end() - 1, session), used.end() - 1,
                used.end());
  }
  void clear() { count_ = 0; }

 private:
  std::size_t count_ = 0;
  std::array<pid_t, ProcessList::kCapacity> sessions_;
};

}  // namespace redlock::os
