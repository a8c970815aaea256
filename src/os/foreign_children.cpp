#include "os/foreign_children.h"

#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>

#include "os/procfs.h"

namespace redlock::os {
namespace {

bool has_children() {
  siginfo_t info{};
  return ::waitid(P_ALL, 0, &info, WEXITED | WNOHANG | WNOWAIT) == 0;
}

/// The children of this process except `ours`. The list is bounded; later calls find the rest.
std::vector<pid_t> children_except(std::span<const pid_t> ours) {
  std::vector<pid_t> children(1024);
  children.resize(children_of(::getpid(), children.data(), children.size()));
  std::erase_if(children, [ours](pid_t pid) {
    return std::find(ours.begin(), ours.end(), pid) != ours.end();
  });
  return children;
}

}  // namespace

// Unless this process is init, every foreign orphan it adopts descends from an inherited child.
ForeignChildren::ForeignChildren() : possible_(::getpid() == 1 || has_children()) {}

void ForeignChildren::refresh(std::span<const pid_t> ours,
                              const std::function<bool()>& still_valid) {
  if (!possible_) return;
  std::vector<pid_t> found = children_except(ours);
  if (still_valid()) pids_ = std::move(found);
}

void ForeignChildren::add(std::span<const pid_t> pids) {
  for (const pid_t pid : pids) {
    if (!contains(pid)) pids_.push_back(pid);
  }
}

void ForeignChildren::reap(std::span<const pid_t> ours) {
  if (!possible_) return;
  for (const pid_t pid : children_except(ours)) {
    // A reaped PID may be reused.
    if (::waitpid(pid, nullptr, WNOHANG) == pid) std::erase(pids_, pid);
  }
}

bool ForeignChildren::contains(pid_t pid) const {
  return std::find(pids_.begin(), pids_.end(), pid) != pids_.end();
}

}  // namespace redlock::os
