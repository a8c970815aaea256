// Decides which processes of the tree get a signal, and marks those that need a special place in
// its order. Nothing here allocates.
#pragma once

#include <array>
#include <cstddef>
#include <span>

#include "os/process_list.h"
#include "os/process_tree.h"

namespace redlock::os {

/// The processes for which a signal is meant.
enum class Scope {
  main,       ///< COMMAND
  session,    ///< the processes of its session
  leftovers,  ///< the same and, after its exit, those of the recorded sessions; see ProcessTree
  daemons,    ///< the orphans that have left its session, and their descendants
  tree,       ///< all descendants
};

/// A process of the tree, and its role for one signal. It has no initializers, so that constructing
/// an array touches no pages.
struct Recipient {
  ListedProcess* process;
  /// An earlier entry; nullptr for a child of this process.
  Recipient* parent;
  bool is_parent;        ///< it has children, or is COMMAND
  bool nested;           ///< the guard of a nested run, or a descendant of one
  bool deferred;         ///< it is suspended at first, and signalled after its descendants
  bool selected;         ///< it gets the signal
  bool has_stop_signal;  ///< it has received an earlier one; set by StopRecords

  pid_t pid() const { return process->pid; }
};

class Recipients {
 public:
  /// `tree` must outlive this object.
  explicit Recipients(ProcessTree& tree) : tree_(tree) {}

  /// Lists and identifies the whole tree, and selects the processes in `scope`. That must precede
  /// the first signal: a dying process orphans its children, and a handler may start a cleanup,
  /// which must not be signalled. The result is valid until the tree is listed again.
  void select(Scope scope);
  /// Leaves the trees of nested runs out, because those runs forward the signal themselves.
  void deselect_nested_runs();

  /// All listed processes, selected or not. Parents precede their children.
  std::span<Recipient> all() { return std::span(all_).first(count_); }
  std::size_t count() const { return count_; }
  bool is_nested_guard(const Recipient& recipient) const;

 private:
  void copy_listing();
  void mark_nested_runs();
  void defer_ancestors_of_suspended_processes();
  bool is_in_scope(const Recipient& recipient, Scope scope) const;

  ProcessTree& tree_;
  std::array<Recipient, ProcessList::kCapacity> all_;
  std::size_t count_ = 0;
};

}  // namespace redlock::os
