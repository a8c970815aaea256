// COMMAND's tree, and the decision whether it, or all of it but its daemons, has ended.
// os/tree_signaler.h sends signals to it. ProcessTree does not allocate, so it works under memory
// pressure.
//
// A *daemon* is an orphan that has left COMMAND's session, or a descendant of one. A stop can also
// make an orphan of other work in another session, as under `su -c`. Only a record from before the
// stop distinguishes the two. The *leftover processes* are therefore those in COMMAND's session
// and, once COMMAND has exited, those in a recorded session.
//
// Invariant: processes that cannot be listed count as alive.
#pragma once

#include <sys/types.h>

#include <span>

#include "os/command_process.h"
#include "os/foreign_children.h"
#include "os/process_list.h"
#include "os/procfs.h"
#include "os/session_set.h"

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
  /// COMMAND has exited, and no leftover process is alive.
  bool leftovers_ended = false;
  /// No live descendant remains.
  bool tree_empty = false;
};

enum class TreePart { leftovers, all };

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

  /// Records the other sessions that have a process which is not a daemon: the current ones, and
  /// those of the last poll.
  void record_sessions();
  void forget_recorded_sessions() { recorded_.clear(); }
  /// Lists those sessions in advance, unless COMMAND has ended.
  void poll_sessions();
  void forget_polled_sessions() { polled_.clear(); }

  bool is_in(TreePart part, pid_t pid) const;
  /// Reaps exited processes, polls COMMAND's exit, and reports what remains.
  TreeStatus tree_status();
  /// Lists as many live processes as fit, and returns that part of `buffer`.
  std::span<pid_t> list_alive(std::span<pid_t> buffer, TreePart part = TreePart::all);

 private:
  bool only_foreign_children_left();
  void add_listed_sessions(SessionSet& sessions);
  bool is_daemon(const ListedProcess& process) const;
  bool lists_empty(TreePart part);
  bool is_alive(TreePart part);

  const TreeSpec spec_;
  CommandProcess command_;
  ProcessList list_;
  SessionSet polled_;
  SessionSet recorded_;
};

}  // namespace redlock::os
