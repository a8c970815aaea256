// Sends signals to COMMAND's tree, in a safe order. os/recipients.h and os/stop_records.h decide
// which processes get them. TreeSignaler does not allocate, so it works under memory pressure.
//
// Invariant: a process gets a signal no later than its children. Otherwise a shell could see its
// child die, and run the next line of its script. A parent that must not die yet gets SIGSTOP in
// its place: see Recipient::deferred. SIGCONT goes in the opposite order, so that a parent does not
// find its child still suspended.
#pragma once

#include <signal.h>
#include <sys/types.h>

#include <cstddef>

#include "base/time.h"
#include "os/process_tree.h"
#include "os/recipients.h"
#include "os/stop_records.h"

namespace redlock::os {

/// Tells the guard of a nested run that the outer run is stopping its job. The guard blocks this
/// signal, so it stays pending there. Any other process ignores it by default.
inline constexpr int kOuterStopSignal = SIGURG;

class TreeSignaler {
 public:
  /// `tree` must outlive this object. `grace` is the grace period of the stop signal.
  explicit TreeSignaler(ProcessTree& tree, Duration grace = Duration())
      : tree_(tree),
        command_(tree.command()),
        list_(tree.list()),
        recipients_(tree),
        stop_records_(grace) {}

  /// Sends `signal` to each process in `scope`. Unless that is only COMMAND, SIGCONT follows, so
  /// that suspended processes can handle it. COMMAND alone gets SIGCONT only if it is suspended.
  void signal(int signal, Scope scope);
  /// Like signal(), and records that the recipients have received a stop signal.
  void forward_stop_signal(TimePoint now, int signal, Scope scope);
  /// Sends a stop signal that SIGKILL will follow, to the processes that have not received one.
  /// Also notifies the nested runs that it concerns.
  void stop(TimePoint now, int signal, Scope scope);
  /// Like stop(), but for the processes that the last forwarded stop signal has missed.
  void complete_stop(int signal, Scope scope);
  /// Sends one round of SIGKILL; concurrently forked processes may survive until the next. Returns
  /// the number of processes for which permission was denied.
  int kill_all();

  const StopRecords& stop_records() const { return stop_records_; }
  /// The number of processes that were listed for the last signal.
  std::size_t listed_count() const { return recipients_.count(); }

 private:
  bool is_being_stopped(const Recipient& runner, Scope scope) const;
  void notify_nested_guards(Scope scope);
  void signal_parents_first(int signal);
  void continue_children_first(int deferred_signal);
  void signal_in_order(int signal);
  bool can_signal_first(pid_t group);
  void signal_selected(int signal, Scope scope);
  void kill_scope(Scope scope);

  const ProcessTree& tree_;
  const CommandProcess& command_;
  ProcessList& list_;
  Recipients recipients_;
  StopRecords stop_records_;
  bool has_killed_ = false;
};

}  // namespace redlock::os
