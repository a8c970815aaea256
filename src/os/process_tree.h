// Lists, signals and reaps the descendants of this process. It must be a child subreaper, so that
// everything COMMAND starts remains a descendant even after daemonizing. ProcessTree does not
// allocate, so it works under memory pressure.
//
// Invariants
// (1) A process gets a signal no later than its children. Otherwise a shell could see its child
//     die, and run the next line of its script. A parent that must not die yet gets SIGSTOP in its
//     place: see defer_ancestors_of_stopped_members(). SIGCONT goes in the opposite order, so that
//     a parent does not find its child still stopped.
// (2) No process outside the tree is signalled, even if a PID is reused. The PID of a direct child
//     is reserved until this process reaps it. COMMAND is reaped last, which also reserves its
//     process group ID. Other descendants are identified by their start time, which survives
//     reparenting, and signalled through a pidfd. The exception is one that /proc hides
//     (hidepid): its PID is trusted from the listing until the signal.
// (3) Processes that cannot be listed count as alive.
#pragma once

#include <signal.h>
#include <sys/types.h>

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>

#include "os/foreign_children.h"
#include "os/procfs.h"

namespace redlock::os {

struct ChildExit {
  bool signalled = false;
  int value = 0;
  bool dumped_core = false;
};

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

/// The recipients of a signal.
enum class Scope {
  main,     ///< COMMAND
  session,  ///< the processes of its session
  daemons,  ///< the orphans that have left that session, and their descendants
  tree,     ///< all descendants
};

/// Tells the guard of a nested run that the outer run is stopping its job. The guard blocks this
/// signal, so it stays pending there. Any other process ignores it by default.
inline constexpr int kOuterStopSignal = SIGURG;

class ProcessTree {
 public:
  /// This process must still be in the session in which it has started COMMAND.
  explicit ProcessTree(const TreeSpec& spec);

  /// Sends `signal` to each process in `scope`. Unless that is only COMMAND, SIGCONT follows, so
  /// that stopped processes can handle it. COMMAND alone gets SIGCONT only if it is stopped.
  void signal(int signal, Scope scope);
  /// Like signal(), and records that the recipients have received a stop signal.
  void forward_stop_signal(int signal, Scope scope);
  /// Like forward_stop_signal(), but omits the processes that have received one, and those that
  /// they have started since, such as the steps of a cleanup.
  void stop(int signal, Scope scope);
  /// Makes the next stop() reach every process in its scope.
  void forget_stop_signals() { stop_record_count_ = 0; }
  /// Sends one round of SIGKILL; concurrently forked processes may survive until the next. Returns
  /// the number of processes for which permission was denied.
  int kill_all();

  /// Records the sessions of COMMAND's current descendants. They count as part of its session once
  /// COMMAND has exited.
  void adopt_descendants();

  /// Reaps exited processes and reports what remains. COMMAND is reaped only after all others.
  TreeStatus tree_status();
  /// Updates main_exit() without reaping; cheaper than tree_status(), which also does so.
  void poll_main_exit();
  /// Set once COMMAND's exit has been observed.
  const std::optional<ChildExit>& main_exit() const { return main_exit_; }
  /// COMMAND's state change since the last call: the stop signal, 0 if continued, nullopt if none.
  std::optional<int> main_stop_changed();
  /// The number of processes listed for the immediately preceding signal.
  std::size_t listed_count() const { return count_; }

  /// Writes up to `capacity` PIDs of live processes and returns their number.
  std::size_t list_alive(pid_t* pids, std::size_t capacity, bool session_only = false);

 private:
  // A process of the tree. It has no initializers, so that constructing the array touches no pages.
  struct Member {
    pid_t pid;
    /// An earlier entry of the listing; nullptr for a child of this process.
    Member* parent;

    // Set by identify().
    std::uint64_t start_time;
    bool identified;
    bool stopped;
    bool hidden;  ///< it exists, but /proc shows neither it nor its children

    // Set by list_recipients().
    bool is_parent;  ///< it has children, or is COMMAND
    bool nested;     ///< the guard of a nested run, or a descendant of one
    bool deferred;   ///< it is stopped at first, and signalled after its descendants
    bool selected;   ///< deliver_in_order() signals it

    bool has_stop_signal;  ///< set by recall_stop_signals()
  };
  /// A process that was listed for the last stop signal.
  struct StopRecord {
    pid_t pid;
    bool has_stop_signal;
  };
  // The most processes in one listing. The rest of a larger tree gets only the signals for
  // COMMAND's process group, and the later rounds of SIGKILL.
  static constexpr std::size_t kCapacity = 8192;

  /// The result of the last listing.
  std::span<Member> members() { return std::span(members_).first(count_); }
  bool list_children();
  template <class Reap>
  bool list_living_children(const Reap& reap);
  template <class Visit>
  void walk(const Visit& visit);
  void list_all();
  void signal_main(int signal);
  void list_and_identify();
  void mark_parents();
  void mark_nested_runs();
  void defer_ancestors_of_stopped_members();
  bool is_in_scope(const Member& member, Scope scope) const;
  void list_recipients(Scope scope);
  void deselect_nested_runs();
  void recall_stop_signals();
  void record_stop_signals();
  bool is_being_stopped(const Member& runner, Scope scope) const;
  void notify_nested_guards(Scope scope);
  void signal_parents_first(int signal);
  void continue_children_first(int deferred_signal);
  void deliver_in_order(int signal);
  void signal_selected(int signal);
  void send_stop_signal(int signal, Scope scope);
  void kill_members(Scope scope);
  bool is_nested_guard(const Member& member) const;
  pid_t own_group() const;
  bool can_signal_first(pid_t group);
  void add(pid_t pid, Member* parent);
  bool add_children_of(Member* parent);
  void add_by_scan();
  Member* find(pid_t pid);
  bool only_foreign_children_left();
  void kill_newest_children();
  bool in_session(pid_t pid) const;
  bool is_alive(pid_t pid) const;
  bool lists_empty_session();
  bool is_session_alive();
  static bool identify(Member& member);
  static bool deliver(Member& member, int signal);

  const pid_t main_;
  /// COMMAND's initial session; it may call setsid() later.
  const pid_t session_;
  /// COMMAND's initial process group; 0 if shared with this process.
  const pid_t group_;
  const ForeignChildren* const foreign_children_;
  const char* const member_name_;
  const char* const guard_name_;
  const Listing listing_;
  bool main_reaped_ = false;
  bool killed_ = false;
  std::optional<ChildExit> main_exit_;
  /// Sessions recorded by adopt_descendants(); unused entries are 0.
  std::array<pid_t, 16> adopted_sessions_{};
  std::array<pid_t, kCapacity> children_;
  std::array<Member, kCapacity> members_;
  std::size_t count_ = 0;
  /// Sorted by PID.
  std::array<StopRecord, kCapacity> stop_records_;
  std::size_t stop_record_count_ = 0;
};

/// The number of descendants of `ancestor`; 0 without CONFIG_PROC_CHILDREN. Allocates.
std::size_t count_descendants(pid_t ancestor);

/// Whether `pid` is `ancestor` or an existing descendant of it.
bool descends_from(pid_t pid, pid_t ancestor);

}  // namespace redlock::os
