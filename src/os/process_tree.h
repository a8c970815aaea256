// COMMAND's tree, and the decision whether it or its session has ended. os/tree_signaler.h sends
// signals to it. ProcessTree does not allocate, so it works under memory pressure.
//
// Invariant: processes that cannot be listed count as alive.
#pragma once

#include <sys/types.h>

#include <cstddef>

#include "os/command_process.h"
#include "os/foreign_children.h"
#include "os/process_list.h"
#include "os/procfs.h"

namespace redlock::os {

struct TreeSpec {
  /// COMMAND, a child of this process; 0 when it is unknown or already reaped.
  pid_t main = 0;
  /// The process group that was created for COMMAND; 0 if it has inherited that of this process.
  pid_t group = 0;
  /// Children to leave out of the tree, with their descendants, or nullptr. Must outlive the tree.
  const ForeignChildren* foreign_children = nullptr;
  /// Processes with this name count as part of COMMAND's session, even if they have left it.
  const char* member_name = nullptr;
  /// The guard of a nested run has this name or `member_name`. That run forwards signals to its own
  /// tree, so the guard's subtree is skipped to avoid duplicate delivery.
  const char* guard_name = nullptr;
  Listing listing = os::listing();
};

struct TreeStatus {
  bool main_ended = false;
  /// No live process remains in COMMAND's session or in a session recorded by adopt_descendants().
  bool session_empty = false;
  /// No live descendant remains.
  bool tree_empty = false;
};

class ProcessTree {
 public:
  /// This process must be a child subreaper, and still in the session in which it has started
  /// COMMAND.
  explicit ProcessTree(const TreeSpec& spec);
  ProcessTree(const ProcessTree&) = delete;
  ProcessTree& operator=(const ProcessTree&) = delete;

  const TreeSpec& spec() const { return spec_; }
  CommandProcess& command() { return command_; }
  /// The functions below replace its listing.
  ProcessList& list() { return list_; }

  /// Records the sessions of COMMAND's current descendants. They count as part of its session once
  /// COMMAND has exited.
  void adopt_descendants();
  /// Reaps exited processes, polls COMMAND's exit, and reports what remains.
  TreeStatus tree_status();
  /// Writes up to `capacity` PIDs of live processes and returns their number.
  std::size_t list_alive(pid_t* pids, std::size_t capacity, bool session_only = false);

 private:
  bool only_foreign_children_left();
  bool lists_empty_session();
  bool is_session_alive();

  const TreeSpec spec_;
  CommandProcess command_;
  ProcessList list_;
};

}  // namespace redlock::os
