#include "os/process_tree.h"

#include <signal.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstddef>
#include <memory>
#include <ranges>
#include <utility>
#include <vector>

#include "base/assert.h"
#include "base/unique_fd.h"
#include "os/procfs.h"
#include "os/reaping.h"

namespace redlock::os {
namespace {

/// Also finds the processes that /proc omits with hidepid: those that this user may not inspect.
bool exists(pid_t pid) {
  return ::kill(pid, 0) == 0 || errno == EPERM;
}

}  // namespace

ProcessTree::ProcessTree(const TreeSpec& spec)
    : main_(spec.main),
      session_(spec.main == 0 ? 0 : ::getsid(0)),
      group_(spec.group),
      foreign_children_(spec.foreign_children),
      member_name_(spec.member_name),
      guard_name_(spec.guard_name),
      listing_(spec.listing),
      main_reaped_(spec.main == 0) {
  // Reject a PID of 1 or less, for which kill(-pid) would signal all processes or our own group.
  RR_ASSERT(main_ == 0 || main_ > 1);
}

/// COMMAND's process group, if it is the one created for it or one that it has created; else 0. The
/// ID is reserved while COMMAND is a member, even as a zombie.
pid_t ProcessTree::own_group() const {
  if (group_ <= 1 || main_reaped_) return 0;
  const pid_t group = ::getpgid(main_);
  return group == group_ || group == main_ ? group : 0;
}

/// Whether all of `group` can be signalled before the other members.
bool ProcessTree::can_signal_first(pid_t group) {
  bool keeps_order = true;
  bool has_hidden_member = false;
  for (const Member& member : members()) {
    const pid_t actual = ::getpgid(member.pid);
    if (actual == group && !member.selected) return false;
    if (actual == group && member.hidden) has_hidden_member = true;

    const bool is_outside = actual >= 0 && actual != group;
    if (member.selected && member.is_parent && (member.deferred || is_outside)) keeps_order = false;
  }

  // Give up the order of deliver_in_order() if nothing else can reach a hidden member's children.
  return keeps_order || has_hidden_member;
}

bool ProcessTree::in_session(pid_t pid) const {
  const pid_t session = ::getsid(pid);
  if (session == session_ || (!main_reaped_ && session == ::getsid(main_))) return true;

  const bool adopted = session > 0 && std::ranges::count(adopted_sessions_, session) > 0;
  // An adopted session counts only after COMMAND's exit; until then COMMAND has to end it.
  if (adopted && (main_exit_ || main_reaped_)) return true;

  return has_name(pid, member_name_);
}

/// Appends a process to the listing, unless that is full.
void ProcessTree::add(pid_t pid, Member* parent) {
  if (count_ == kCapacity) return;
  Member& member = members_[count_++];
  member = {};
  member.pid = pid;
  member.parent = parent;
}

/// `parent` is nullptr for this process. Returns whether the list may be truncated.
bool ProcessTree::add_children_of(Member* parent) {
  const pid_t pid = parent != nullptr ? parent->pid : ::getpid();
  const std::size_t found = children_of(pid, children_.data(), children_.size(), listing_);
  for (const pid_t child : std::span(children_).first(found)) add(child, parent);
  return found == children_.size();
}

/// Returns whether the list may be truncated.
bool ProcessTree::list_children() {
  count_ = 0;
  const bool more = add_children_of(nullptr);
  if (foreign_children_ == nullptr) return more;
  const auto is_foreign = [this](pid_t pid) { return foreign_children_->contains(pid); };
  count_ -= std::ranges::remove_if(members(), is_foreign, &Member::pid).size();
  return more;
}

/// Reaps zombie children except COMMAND, by calling `reap` like reap_if_exited(), and lists the
/// rest. Zombies come first in the list, and a fork storm can create more than can be reaped within
/// the caller's deadlines, so the work is bounded. Returns false if the list may be incomplete.
template <class Reap>
bool ProcessTree::list_living_children(const Reap& reap) {
  constexpr int kListings = 2;
  for (int listing = 0; listing < kListings; ++listing) {
    const bool more = list_children();
    const std::size_t found = std::exchange(count_, 0);
    for (const Member member : std::span(members_).first(found)) {
      const bool pinned = member.pid == main_ && !main_reaped_;
      // Do not list a reaped child, because its PID may be reused.
      if (pinned || !reap(member.pid)) members_[count_++] = member;
    }
    if (!more) return true;
  }
  return false;
}

/// Extends the result of list_living_children() to the whole tree, breadth-first. Calls `visit` on
/// each member before listing its children, until `visit` returns false.
template <class Visit>
void ProcessTree::walk(const Visit& visit) {
  if (listing_ == Listing::by_scan) add_by_scan();

  // Limit the depth, or a fork-and-exit loop would keep the walk going. Deeper processes are
  // reparented to this process when their ancestors exit.
  constexpr int kMaxGenerations = 128;
  std::size_t generation_end = count_;
  int generation = 0;
  for (std::size_t next = 0; next < count_; ++next) {
    if (!visit(members_[next])) break;
    if (listing_ == Listing::by_kernel && generation < kMaxGenerations) {
      add_children_of(&members_[next]);
    }
    if (next + 1 == generation_end) {
      generation_end = count_;
      ++generation;
    }
  }
}

void ProcessTree::list_all() {
  list_living_children(reap_if_exited);
  walk([](const Member&) { return true; });
}

ProcessTree::Member* ProcessTree::find(pid_t pid) {
  const auto found = std::ranges::find(members(), pid, &Member::pid);
  return found != members().end() ? &*found : nullptr;
}

/// Scans all processes until no new member is found. Two passes usually suffice, because children
/// tend to have higher PIDs than their parents.
void ProcessTree::add_by_scan() {
  std::size_t before = 0;
  do {
    before = count_;
    for_each_process([this](pid_t pid) {
      Member* const parent = find(process_stat(pid).parent);
      if (parent != nullptr && find(pid) == nullptr) add(pid, parent);
    });
  } while (count_ > before);
}

/// Whether the PID of `member` belongs to a process of the tree. The first call checks the parent,
/// and must follow the call for that. Later calls check the start time, because the parent may have
/// died, and in another PID namespace (nsenter(1)) its children are not reparented to this process.
bool ProcessTree::identify(Member& member) {
  if (member.parent == nullptr) return true;

  const std::uint64_t failures = failed_read_count();
  const ProcessStat stat = process_stat(member.pid);
  // Keep the previous result if /proc is unreadable. Skipping a parent would break invariant (1).
  if (failed_read_count() != failures) return member.identified;

  const bool hidden = stat.state == 0 && exists(member.pid);
  if (member.identified) return hidden || (stat.state != 0 && stat.start_time == member.start_time);

  const Member& parent = *member.parent;
  const bool is_parent_ours = parent.identified || parent.parent == nullptr;
  const bool has_listed_parent = hidden || stat.parent == parent.pid;
  member.identified = (is_parent_ours && has_listed_parent) || stat.parent == ::getpid();
  member.start_time = stat.start_time;
  member.stopped = stat.state == 'T';
  member.hidden = hidden;
  return member.identified;
}

/// Sends `signal` to `member`. Returns false only if it exists and permission is denied.
bool ProcessTree::deliver(Member& member, int signal) {
  if (member.pid <= 1) return true;

  // Open the pidfd before the check, so that the PID cannot be reused in between. A direct child
  // needs none, and old kernels have none.
  UniqueFd pidfd;
  if (member.parent != nullptr)
    pidfd.reset(static_cast<int>(::syscall(SYS_pidfd_open, member.pid, 0)));
  if (!identify(member)) return true;

  const long result = pidfd ? ::syscall(SYS_pidfd_send_signal, pidfd.get(), signal, nullptr, 0)
                            : ::kill(member.pid, signal);
  return result == 0 || errno != EPERM;
}

void ProcessTree::signal_main(int signal) {
  // Send SIGCONT only if COMMAND is stopped (state T), or may be: state Z hides a stop if only its
  // main thread has exited.
  if (signal == SIGCONT) {
    const char state = process_stat(main_).state;
    if (state != 'T' && state != 'Z') return;
  }

  if (!main_reaped_) ::kill(main_, signal);
}

/// The guard of a joined run has the same name as its runner, which is its parent.
bool ProcessTree::is_nested_guard(const Member& member) const {
  if (has_name(member.pid, guard_name_)) return true;
  return member.parent != nullptr && has_name(member.pid, member_name_) &&
         has_name(member.parent->pid, member_name_);
}

/// Lists and identifies the whole tree. That must precede the first signal: a dying process orphans
/// its children, and a handler may start a cleanup, which must not be signalled.
void ProcessTree::list_and_identify() {
  constexpr int kListings = 3;
  for (int listing = 0; listing < kListings; ++listing) {
    const std::uint64_t failures = failed_read_count();
    list_all();
    for (Member& member : members()) identify(member);
    if (failed_read_count() == failures) break;
  }

  if (!main_reaped_ && find(main_) == nullptr) add(main_, nullptr);
}

void ProcessTree::mark_parents() {
  for (Member& member : members()) {
    if (member.pid == main_) member.is_parent = true;
    if (member.parent != nullptr) member.parent->is_parent = true;
  }
}

void ProcessTree::mark_nested_runs() {
  for (Member& member : members()) {
    const bool is_in_nested_run = member.parent != nullptr && member.parent->nested;
    const bool may_be_guard = member.is_parent && member.pid != main_;
    member.nested = is_in_nested_run || (may_be_guard && is_nested_guard(member));
  }
}

/// The kernel sends SIGHUP to a process group that has a stopped member when it is orphaned, so the
/// ancestors of that member must stay alive until it has been continued.
void ProcessTree::defer_ancestors_of_stopped_members() {
  for (const Member& member : members()) {
    if (!member.stopped || member.nested || ::getpgid(member.pid) == ::getpgid(main_)) continue;
    for (Member* ancestor = member.parent; ancestor != nullptr; ancestor = ancestor->parent)
      ancestor->deferred = true;
  }
}

/// The parent of `member` must already be marked as selected or not.
bool ProcessTree::is_in_scope(const Member& member, Scope scope) const {
  switch (scope) {
    case Scope::main:
      return member.pid == main_;
    case Scope::session:
      return in_session(member.pid);
    case Scope::daemons:
      if (member.parent != nullptr) return member.parent->selected;
      return member.pid != main_ && ::getsid(member.pid) != session_;
    case Scope::tree:
      return true;
  }
  RR_UNREACHABLE();
}

/// Lists the tree, and decides which members get a signal and in which order.
void ProcessTree::list_recipients(Scope scope) {
  list_and_identify();
  mark_parents();
  mark_nested_runs();
  defer_ancestors_of_stopped_members();

  for (Member& member : members()) member.selected = is_in_scope(member, scope);
}

/// A nested run forwards the signal to its tree itself.
void ProcessTree::deselect_nested_runs() {
  for (Member& member : members()) {
    if (member.nested) member.selected = false;
  }
}

/// A process that has started since the last stop signal takes its state from its parent. If it is
/// already an orphan, it counts as a cleanup that runs in the background.
void ProcessTree::recall_stop_signals() {
  const auto records = std::span(stop_records_).first(stop_record_count_);
  for (Member& member : members()) {
    const auto record = std::ranges::lower_bound(records, member.pid, {}, &StopRecord::pid);
    if (record != records.end() && record->pid == member.pid) {
      member.has_stop_signal = record->has_stop_signal;
    } else {
      member.has_stop_signal =
          member.parent != nullptr ? member.parent->has_stop_signal : !records.empty();
    }
  }
}

void ProcessTree::record_stop_signals() {
  stop_record_count_ = 0;
  for (const Member& member : members())
    stop_records_[stop_record_count_++] = {member.pid, member.has_stop_signal || member.selected};
  std::ranges::sort(std::span(stop_records_).first(stop_record_count_), {}, &StopRecord::pid);
}

/// Whether a stop of `scope` concerns the nested run of `runner`, even if it gets no signal now.
bool ProcessTree::is_being_stopped(const Member& runner, Scope scope) const {
  switch (scope) {
    case Scope::main:
    case Scope::session:
      return in_session(runner.pid);
    case Scope::daemons:
      // It gets the signal from its parent, or once it is an orphan, unless it counts as a cleanup.
      return !runner.has_stop_signal;
    case Scope::tree:
      return true;
  }
  RR_UNREACHABLE();
}

/// Notifies only the outermost guards. Each notifies those in its own tree when it stops that. A
/// notification is permanent, so a run that outlives this stop must not get one.
void ProcessTree::notify_nested_guards(Scope scope) {
  for (Member& guard : members()) {
    const Member* const runner = guard.parent;
    if (!guard.nested || runner == nullptr || runner->nested) continue;
    if (!is_being_stopped(*runner, scope)) continue;

    deliver(guard, kOuterStopSignal);
    // Wake the guard if its runner gets no signal, which would do so.
    if (runner->has_stop_signal) deliver(guard, SIGCHLD);
  }
}

/// Signals all parents before any process without children. In a pipeline, the death of one step
/// ends the steps of other scripts, through EOF or SIGPIPE. Among the rest the youngest comes
/// first, because that is the reader, which would take EOF for the end of the data.
void ProcessTree::signal_parents_first(int signal) {
  for (Member& member : members()) {
    if (member.selected && member.is_parent) deliver(member, member.deferred ? SIGSTOP : signal);
  }
  for (Member& member : std::views::reverse(members())) {
    if (member.selected && !member.is_parent) deliver(member, signal);
  }
}

/// Sends SIGCONT to the children before their parents. A deferred member first gets
/// `deferred_signal`, unless that is 0.
void ProcessTree::continue_children_first(int deferred_signal) {
  for (Member& member : std::views::reverse(members())) {
    if (!member.selected) continue;
    if (member.deferred && deferred_signal != 0) deliver(member, deferred_signal);

    if (member.pid == main_ && !member.deferred) {
      signal_main(SIGCONT);
    } else {
      deliver(member, SIGCONT);
    }
  }
}

/// Sends any signal but SIGKILL to the selected members, one by one.
void ProcessTree::deliver_in_order(int signal) {
  switch (signal) {
    case SIGSTOP:
      return signal_parents_first(SIGSTOP);
    case SIGCONT:
      return continue_children_first(0);
    default:
      signal_parents_first(signal);
      return continue_children_first(signal);
  }
}

/// If the order permits, signals COMMAND's process group with one kill(), which cannot race with
/// fork. All other members are signalled individually.
void ProcessTree::signal_selected(int signal) {
  const pid_t group = own_group();
  if (group == 0 || !can_signal_first(group)) return deliver_in_order(signal);

  if (signal != SIGCONT) ::kill(-group, signal);
  for (Member& member : members()) {
    if (::getpgid(member.pid) == group) member.selected = false;
  }
  deliver_in_order(signal);
  if (signal != SIGSTOP) ::kill(-group, SIGCONT);
}

void ProcessTree::signal(int signal, Scope scope) {
  if (scope == Scope::main) return signal_main(signal);
  if (signal == SIGKILL) return kill_members(scope);

  list_recipients(scope);
  // A nested run cannot forward SIGSTOP, nor can it undo that.
  if (signal != SIGSTOP && signal != SIGCONT) deselect_nested_runs();
  signal_selected(signal);
}

void ProcessTree::forward_stop_signal(int signal, Scope scope) {
  list_recipients(scope);
  recall_stop_signals();
  send_stop_signal(signal, scope);
}

void ProcessTree::stop(int signal, Scope scope) {
  if (signal == SIGKILL) return kill_members(scope);

  list_recipients(scope);
  recall_stop_signals();
  for (Member& member : members()) {
    if (member.has_stop_signal) member.selected = false;
  }

  // This must precede the signal to their runners, which those pass on to the guards.
  notify_nested_guards(scope);
  send_stop_signal(signal, scope);
}

/// Signals the selected members, and records that.
void ProcessTree::send_stop_signal(int signal, Scope scope) {
  deselect_nested_runs();
  record_stop_signals();

  if (scope != Scope::main) return signal_selected(signal);
  if (std::ranges::any_of(members(), &Member::selected)) signal_main(signal);
}

/// Stops only COMMAND's process group and the guards of nested runs beforehand. Any other group
/// with a stopped member would get SIGHUP and SIGCONT from the kernel once we kill its parent, and
/// a script that traps SIGHUP would then continue without its child.
void ProcessTree::kill_members(Scope scope) {
  // Stop the process group first, because a fork storm would slow down the listing.
  const pid_t group = own_group();
  if (group != 0) ::kill(-group, SIGSTOP);
  list_recipients(scope);

  // A guard whose runner dies signals its tree, which would interrupt a step of a script's cleanup.
  const auto signal_nested_guards = [this](int signal) {
    for (Member& member : members()) {
      if (member.nested && is_nested_guard(member)) deliver(member, signal);
    }
  };
  signal_nested_guards(SIGSTOP);

  signal_parents_first(SIGKILL);
  for (Member& member : std::views::reverse(members())) {
    if (member.selected && member.deferred) deliver(member, SIGKILL);
  }
  if (group != 0) ::kill(-group, SIGKILL);

  // The guards outside the session have survived, and still have to stop their daemons.
  if (scope == Scope::session) signal_nested_guards(SIGCONT);
}

int ProcessTree::kill_all() {
  if (!std::exchange(killed_, true)) kill_members(Scope::tree);

  // Kill the process group with one call, which a concurrently forked child cannot escape.
  if (const pid_t group = own_group(); group != 0) ::kill(-group, SIGKILL);
  kill_newest_children();

  int denied = 0;
  list_living_children(reap_if_exited);
  // Kill each process before listing its children, so that it cannot fork new ones.
  walk([&](Member& member) {
    if (!deliver(member, SIGKILL)) ++denied;
    return true;
  });
  return denied;
}

/// Kills our newest children, to stop a process that forks and exits faster than the tree can be
/// listed. Each time it exits, we adopt its child, which thus becomes our newest.
void ProcessTree::kill_newest_children() {
  if (listing_ == Listing::by_kernel) {
    list_living_children(reap_if_exited);
    std::array<pid_t, 256> newest;
    const std::size_t found = newest_children(newest.data(), newest.size());
    for (std::size_t i = 0; i < found; ++i) {
      const bool foreign = foreign_children_ != nullptr && foreign_children_->contains(newest[i]);
      if (!foreign) ::kill(newest[i], SIGKILL);
    }
    return;
  }

  count_ = 0;
  for_each_process([this](pid_t pid) {
    const ProcessStat stat = process_stat(pid);
    const bool ours = stat.parent == ::getpid();
    if (foreign_children_ != nullptr && foreign_children_->contains(pid)) return;
    if (!stat.alive()) {
      if (ours && (pid != main_ || main_reaped_)) reap_if_exited(pid);
    } else if (Member* const parent = find(stat.parent); ours || parent != nullptr) {
      add(pid, parent);
      deliver(members().back(), SIGKILL);
    }
  });
}

void ProcessTree::poll_main_exit() {
  if (main_exit_ || main_reaped_) return;
  siginfo_t info{};
  if (::waitid(P_PID, static_cast<id_t>(main_), &info, WEXITED | WNOHANG | WNOWAIT) != 0) return;
  if (info.si_pid != main_) return;

  main_exit_ = ChildExit{.signalled = info.si_code != CLD_EXITED,
                         .value = info.si_status,
                         .dumped_core = info.si_code == CLD_DUMPED};
}

std::optional<int> ProcessTree::main_stop_changed() {
  if (main_reaped_) return std::nullopt;
  siginfo_t info{};
  const int kinds = WSTOPPED | WCONTINUED | WNOHANG;
  if (::waitid(P_PID, static_cast<id_t>(main_), &info, kinds) != 0) return std::nullopt;
  if (info.si_pid != main_) return std::nullopt;
  return info.si_code == CLD_STOPPED ? info.si_status : 0;
}

void ProcessTree::adopt_descendants() {
  list_all();

  auto next = std::find(adopted_sessions_.begin(), adopted_sessions_.end(), 0);
  for (std::size_t i = 0; i < count_ && next != adopted_sessions_.end(); ++i) {
    const pid_t session = ::getsid(members_[i].pid);
    const bool known = session <= 0 || session == session_ ||
                       std::find(adopted_sessions_.begin(), next, session) != next;
    if (!known && descends_from(members_[i].pid, main_)) *next++ = session;
  }
}

TreeStatus ProcessTree::tree_status() {
  constexpr TreeStatus kTreeEnded{.main_ended = true, .session_empty = true, .tree_empty = true};
  poll_main_exit();
  TreeStatus status;
  status.main_ended = main_exit_.has_value() || main_reaped_;

  if (main_exit_ && !main_reaped_ && has_only_dead_children()) {
    while (::waitpid(-1, nullptr, WNOHANG) > 0) continue;
    main_reaped_ = true;
    return kTreeEnded;
  }

  const std::uint64_t failures = failed_read_count();
  const auto was_readable = [failures] { return failed_read_count() == failures; };
  const bool complete = list_living_children(reap_if_exited) && was_readable();
  const bool lists_main = !main_reaped_ && find(main_) != nullptr;
  const std::size_t other_children = lists_main ? count_ - 1 : count_;
  const bool others = !complete || other_children > 0;
  if (!status.main_ended) return status;

  if (!others) {
    if (!main_reaped_) main_reaped_ = reap_if_exited(main_);
    const bool has_child = has_children();
    // An empty listing may have missed a child, so confirm the end of the tree with ECHILD.
    if (!has_child && errno == ECHILD) return kTreeEnded;
    if (only_foreign_children_left() && was_readable()) return kTreeEnded;
    if (has_child && main_reaped_) return status;
  }

  status.session_empty = !is_session_alive() && was_readable();
  return status;
}

/// Whether several listings find only foreign children. While those exist, waitid(2) cannot confirm
/// the end of the tree with ECHILD.
bool ProcessTree::only_foreign_children_left() {
  if (foreign_children_ == nullptr || foreign_children_->empty()) return false;
  constexpr int kListings = 3;
  for (int listing = 0; listing < kListings; ++listing) {
    list_children();
    if (count_ > 0) return false;
  }
  return true;
}

bool ProcessTree::is_alive(pid_t pid) const {
  const ProcessStat stat = process_stat(pid);
  return stat.state != 0 ? stat.alive() : exists(pid);
}

/// Whether one listing finds the session empty. A child of this process that has only just
/// exited counts as alive, because the listing may have missed its own children.
bool ProcessTree::lists_empty_session() {
  bool found = false;
  const bool complete = list_living_children([&](pid_t child) {
    // Ask before reaping, because the session of a reaped process is unknown.
    const bool is_member = !found && in_session(child);
    const bool reaped = reap_if_exited(child);
    if (is_member && reaped) found = true;
    return reaped;
  });

  walk([&](const Member& member) {
    const bool is_orphan = member.parent == nullptr && member.pid != main_;
    if (in_session(member.pid) && (is_orphan || is_alive(member.pid))) found = true;
    return !found;
  });
  return complete && !found;
}

/// Whether any process of the session is alive. A listing misses a process that is reparented
/// concurrently, so false requires several empty listings. Their number is bounded, because
/// processes that have left the session may fork indefinitely.
bool ProcessTree::is_session_alive() {
  constexpr int kListings = 3;
  for (int listing = 0; listing < kListings; ++listing) {
    if (!lists_empty_session()) return true;
  }
  return false;
}

std::size_t ProcessTree::list_alive(pid_t* pids, std::size_t capacity, bool session_only) {
  list_all();

  std::size_t written = 0;
  for (std::size_t i = 0; i < count_ && written < capacity; ++i) {
    const pid_t pid = members_[i].pid;
    if (session_only && !in_session(pid)) continue;
    if (is_alive(pid)) pids[written++] = pid;
  }
  return written;
}

std::size_t count_descendants(pid_t ancestor) {
  if (listing() != Listing::by_kernel) return 0;

  // Bound the work in case COMMAND forks indefinitely.
  constexpr std::size_t kMaxDescendants = 100'000;
  constexpr std::size_t kMaxChildren = 20'000;
  // The array is left uninitialized, so that typically only one page is touched.
  const auto children = std::make_unique_for_overwrite<pid_t[]>(kMaxChildren);

  std::vector<pid_t> found{ancestor};
  for (std::size_t next = 0; next < found.size() && found.size() < kMaxDescendants; ++next) {
    const std::size_t count = children_of(found[next], children.get(), kMaxChildren);
    found.insert(found.end(), children.get(), children.get() + count);
  }
  return found.size() - 1;
}

bool descends_from(pid_t pid, pid_t ancestor) {
  // Limit the steps, because PID reuse during the traversal could create a cycle.
  for (int step = 0; step < 4096 && pid > 1; ++step) {
    if (pid == ancestor) return true;
    pid = process_stat(pid).parent;
  }
  return pid == ancestor && pid > 0;
}

}  // namespace redlock::os
