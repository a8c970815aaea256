#include "os/foreign_children.h"

#include <unistd.h>

#include <vector>

#include "os/procfs.h"
#include "os/reaping.h"

namespace redlock::os {
namespace {

/// The children of this process except `ours`. The list is bounded; later calls find the rest.
std::vector<pid_t> children_except(std::span<const pid_t> ours) {
  std::vector<pid_t> children(1024);
  children.resize(children_of(::getpid(), children).size());
  for (const pid_t pid : ours) std::erase(children, pid);
  return children;
}

}  // namespace

// Foreign children can exist only if one was inherited, or if we are init and adopt all orphans.
ForeignChildren::ForeignChildren() : possible_(::getpid() == 1 || has_children()) {}

void ForeignChildren::refresh(std::span<const pid_t> ours,
                              const std::function<bool()>& still_valid) {
  if (!possible_) return;
  const std::vector<pid_t> found = children_except(ours);
  if (still_valid()) pids_ = std::set(found.begin(), found.end());
}

void ForeignChildren::reap(std::span<const pid_t> ours) {
  if (!possible_) return;
  for (const pid_t pid : children_except(ours)) {
    // Forget a reaped child, because its PID may be reused.
    if (reap_if_exited(pid)) pids_.erase(pid);
  }
}

}  // namespace redlock::os
