// What is in a lock key, and whether a COMMAND may be running under it. The store parses every
// token into this type, and all other code asks it.
#pragma once

#include <string>
#include <string_view>

#include "core/origin.h"

namespace redlock::core {

struct LockValue {
  enum class Kind {
    foreign,      ///< another program's value; also that of a missing key
    running,      ///< `run` has the lock, and has not ended
    retained,     ///< `run` has ended, and the lock is kept until it expires
    broken,       ///< --break has taken the lock from `run`, and holds it until that has stopped
    reservation,  ///< a release keeps the lock for `run`, the next waiter
    pause,        ///< a copy of the job's pause
  };

  Kind kind = Kind::foreign;
  /// A run ID; empty for `foreign` and `pause`.
  std::string run = {};
  /// Who has written the value: the run, --break or --pause. Not set for the other kinds.
  Origin origin = {};
  /// The stored text, truncated and not sanitized; empty if the key is not a string. Outside the
  /// store it is only compared, printed in JSON, or passed back.
  std::string token = {};

  /// Whether `run` has acquired the lock.
  bool has_acquired() const { return may_be_running() || kind == Kind::retained; }
  /// Whether `run` has written this value itself, so that `origin` is its own.
  bool is_written_by_run() const { return kind == Kind::running || kind == Kind::retained; }
  /// Whether the COMMAND of `run` may be running. A run notices --break only at its next renewal.
  bool may_be_running() const { return kind == Kind::running || kind == Kind::broken; }
  /// The same for the run whose ID is or begins with `id`, which must not be empty.
  bool may_be_running(std::string_view id) const { return may_be_running() && run.starts_with(id); }
};

}  // namespace redlock::core
