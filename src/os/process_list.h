// Lists the descendants of this process, and identifies each before it is signalled. This process
// must be a child subreaper, so that everything COMMAND starts remains a descendant even after
// daemonizing. Nothing here allocates.
//
// Invariant: no process outside the tree is signalled, even if a PID is reused. The PID of a direct
// child is reserved until this process reaps it. Other descendants are identified by their start
// time, which survives reparenting, and signalled through a pidfd. The exception is one that /proc
// hides (hidepid): its PID is trusted from the listing until the signal.
#pragma once

#include <sys/types.h>

#include <array>
#include <cstddef>
#include <cstdint>
#include <span>
#include <utility>

#include "os/command_process.h"
#include "os/foreign_children.h"
#include "os/procfs.h"

namespace redlock::os {

/// A process of the tree. It has no initializers, so that constructing an array touches no pages.
struct ListedProcess {
  pid_t pid;
  /// An earlier entry of the listing; nullptr for a child of this process.
  ListedProcess* parent;

  // Set by identify().
  std::uint64_t start_time;
  bool identified;
  bool suspended;
  bool hidden;  ///< it exists, but /proc shows neither it nor its children

  /// Whether `pid` belongs to a process of the tree. The first call must follow that for `parent`.
  bool identify();
  /// Sends `signal` if identify() succeeds. Returns false only if permission is denied.
  bool send(int signal);
  bool is_alive() const;
};

class ProcessList {
 public:
  /// The most processes in one listing. The rest of a larger tree gets only the signals for
  /// COMMAND's process group, and the later rounds of SIGKILL.
  static constexpr std::size_t kCapacity = 8192;

  /// `command` and `foreign_children`, which may be nullptr, must outlive this object.
  ProcessList(const CommandProcess& command, const ForeignChildren* foreign_children,
              Listing listing)
      : command_(command), foreign_children_(foreign_children), listing_(listing) {}

  /// The result of the last listing; each of the functions below replaces or extends it.
  std::span<ListedProcess> processes() { return std::span(processes_).first(count_); }
  /// nullptr if `pid` is not in that result.
  ListedProcess* find(pid_t pid);

  /// Lists the children of this process. Returns whether the list may be truncated.
  bool list_children();
  /// Reaps zombie children except COMMAND, by calling `reap` like reap_if_exited(), and lists the
  /// rest. Returns false if the list may be incomplete.
  template <class Reap>
  bool list_living_children(const Reap& reap);
  /// Extends the result of list_living_children() to the whole tree, breadth-first. Calls `visit`
  /// on each process before listing its children, until `visit` returns false.
  template <class Visit>
  void walk(const Visit& visit);
  /// Reaps zombie children except COMMAND, and lists the whole tree.
  void list_all();
  /// Like list_all(), and identifies each process. The result includes COMMAND unless it is reaped.
  void list_and_identify();

  /// Sends SIGKILL to our newest children as soon as they are listed. That stops a process that
  /// forks and exits faster than the tree can be listed, because we adopt its child each time.
  void kill_newest_children();

 private:
  bool is_foreign(pid_t pid) const;
  void add(pid_t pid, ListedProcess* parent);
  bool add_children_of(ListedProcess* parent);
  void add_by_scan();

  const CommandProcess& command_;
  const ForeignChildren* const foreign_children_;
  const Listing listing_;
  std::array<pid_t, kCapacity> children_;
  std::array<ListedProcess, kCapacity> processes_;
  std::size_t count_ = 0;
};

template <class Reap>
bool ProcessList::list_living_children(const Reap& reap) {
  // Zombies come first in the list, and a fork storm can create more than can be reaped within the
  // caller's deadlines, so the work is bounded.
  constexpr int kListings = 2;
  for (int listing = 0; listing < kListings; ++listing) {
    const bool more = list_children();
    const std::size_t found = std::exchange(count_, 0);
    for (const ListedProcess child : std::span(processes_).first(found)) {
      // Do not list a reaped child, because its PID may be reused.
      if (command_.reserves(child.pid) || !reap(child.pid)) processes_[count_++] = child;
    }
    if (!more) return true;
  }
  return false;
}

template <class Visit>
void ProcessList::walk(const Visit& visit) {
  if (listing_ == Listing::by_scan) add_by_scan();

  // Limit the depth, or a fork-and-exit loop would keep the walk going. Deeper processes are
  // reparented to this process when their ancestors exit.
  constexpr int kMaxGenerations = 128;
  std::size_t generation_end = count_;
  int generation = 0;
  for (std::size_t next = 0; next < count_; ++next) {
    if (!visit(processes_[next])) break;
    if (listing_ == Listing::by_kernel && generation < kMaxGenerations) {
      add_children_of(&processes_[next]);
    }
    if (next + 1 == generation_end) {
      generation_end = count_;
      ++generation;
    }
  }
}

}  // namespace redlock::os
