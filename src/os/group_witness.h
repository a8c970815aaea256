// Tells a signal to this process's group from one to this process alone. The kernel does not, so an
// idle child stays in the group, and keeps each signal pending.
#pragma once

#include <sys/types.h>

#include <optional>
#include <span>

#include "os/child_process.h"

namespace redlock::os {

class GroupWitness {
 public:
  /// Forks the child, which exits with this process. `arguments` is the memory of argv. Requires
  /// block_signals(). If the fork fails, no signal counts as sent to the group.
  explicit GroupWitness(std::span<char> arguments);
  GroupWitness(const GroupWitness&) = delete;
  GroupWitness& operator=(const GroupWitness&) = delete;
  /// Kills and reaps the child, so nothing else may reap it.
  ~GroupWitness();

  /// 0 if the fork has failed.
  pid_t pid() const { return child_ ? child_->pid : 0; }
  /// Whether `signal`, which must not be a real-time signal, has ever been sent to the group.
  bool has_received(int signal) const;

 private:
  std::optional<PipedChild> child_;
};

}  // namespace redlock::os
