#include "os/process_tree.h"

#include <signal.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstddef>
#include <cstring>
#include <memory>
#include <utility>
#include <vector>

#include "base/assert.h"
#include "base/unique_fd.h"
#include "os/procfs.h"

namespace redlock::os {
namespace {

/// Whether this process has a child, even a zombie. If not, sets errno, normally to ECHILD.
bool has_children() {
  siginfo_t info{};
  return ::waitid(P_ALL, 0, &info, WEXITED | WNOHANG | WNOWAIT) == 0;
}

/// The children of this process except `ours`. The list is bounded; later calls find the rest.
std::vector<pid_t> children_except(std::span<const pid_t> ours) {
  std::vector<pid_t> children(1024);
  children.resize(children_of(::getpid(), children.data(), children.size()));
  for (const pid_t pid : ours) std::erase(children, pid);
  return children;
}

/// Sends `signal`, then SIGCONT so that a stopped process can handle it. Returns false on EPERM.
template <class Send>
bool send_and_continue(int signal, const Send& send) {
  const bool allowed = send(signal) == 0 || errno != EPERM;
  if (signal != SIGSTOP && signal != SIGCONT && signal != SIGKILL) send(SIGCONT);
  return allowed;
}

}  // namespace

// Foreign children can exist only if one was inherited, or if we are init and adopt all orphans.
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
    // Forget a reaped child, because its PID may be reused.
    if (::waitpid(pid, nullptr, WNOHANG) == pid) std::erase(pids_, pid);
  }
}

bool ForeignChildren::contains(pid_t pid) const {
  return std::find(pids_.begin(), pids_.end(), pid) != pids_.end();
}

ProcessTree::ProcessTree(const TreeSpec& spec)
    : main_(spec.main),
      session_(spec.main == 0 ? 0 : ::getsid(spec.main)),
      group_(spec.main != 0 && spec.own_group ? ::getpgid(spec.main) : 0),
      foreign_children_(spec.foreign_children),
      member_name_(spec.member_name),
      guard_name_(spec.guard_name),
      listing_(spec.listing),
      main_reaped_(spec.main == 0) {
  // Reject a PID of 1 or less, for which kill(-pid) would signal all processes or our own group.
  RR_ASSERT(main_ == 0 || main_ > 1);
}

/// COMMAND's process group, or 0 if the ID may have been reused. The ID is reserved while COMMAND
/// is a member, even as a zombie.
pid_t ProcessTree::own_group() const {
  if (group_ <= 1 || main_reaped_) return 0;
  return ::getpgid(main_) == group_ ? group_ : 0;
}

bool ProcessTree::in_session(pid_t pid) const {
  const pid_t session = ::getsid(pid);
  if (session == session_ || (!main_reaped_ && session == ::getsid(main_))) return true;

  const bool recorded = session > 0 && std::ranges::count(gathered_sessions_, session) > 0;
  // A session from gather() counts only after COMMAND's exit; until then COMMAND has to end it.
  if (recorded && (main_exit_ || main_reaped_)) return true;

  if (member_name_ == nullptr) return false;
  char name[16];
  process_name(pid, name);
  return std::strcmp(name, member_name_) == 0;
}

/// Returns whether the list may be truncated.
bool ProcessTree::add_children_of(pid_t parent) {
  const std::size_t found = children_of(parent, children_.data(), children_.size(), listing_);
  for (std::size_t i = 0; i < found && count_ < kCapacity; ++i) {
    members_[count_++] = {children_[i], parent};
  }
  return found == children_.size();
}

/// Returns whether the list may be truncated.
bool ProcessTree::list_children() {
  count_ = 0;
  const bool more = add_children_of(::getpid());
  if (foreign_children_ == nullptr) return more;
  const auto is_foreign = [this](pid_t pid) { return foreign_children_->contains(pid); };
  count_ -= std::ranges::remove_if(members(), is_foreign, &Member::pid).size();
  return more;
}

/// Reaps zombie children except COMMAND and lists the rest. Zombies come first in the list, and a
/// fork storm can create more than can be reaped within the caller's deadlines, so the work is
/// bounded. Returns false if the list may be incomplete.
bool ProcessTree::list_living_children() {
  constexpr int kListings = 2;
  for (int listing = 0; listing < kListings; ++listing) {
    const bool more = list_children();
    const std::size_t found = std::exchange(count_, 0);
    for (std::size_t i = 0; i < found; ++i) {
      const Member member = members_[i];
      const bool pinned = member.pid == main_ && !main_reaped_;
      // Ask before reaping, because the session of a reaped process is unknown.
      const bool note_exit = !pinned && member_exited_ == false && in_session(member.pid);

      // Reap any child but COMMAND, and do not list a reaped one, because its PID may be reused.
      if (pinned || ::waitpid(member.pid, nullptr, WNOHANG) != member.pid) {
        members_[count_++] = member;
      } else if (note_exit) {
        member_exited_ = true;
      }
    }
    if (!more) return true;
  }
  return false;
}

/// Lists the tree breadth-first, calling `visit` on each member before listing its children, until
/// `visit` returns false. Returns false if the list of direct children may be incomplete.
template <class Visit>
bool ProcessTree::walk(const Visit& visit) {
  // Reap first: zombies have no children, but querying them costs just as much.
  const bool complete = list_living_children();
  if (listing_ == Listing::by_scan) add_by_scan();

  // Limit the depth, or a fork-and-exit loop would keep the walk going. Deeper processes are
  // reparented to this process when their ancestors exit.
  constexpr int kMaxGenerations = 128;
  std::size_t generation_end = count_;
  int generation = 0;
  for (std::size_t next = 0; next < count_; ++next) {
    if (!visit(members_[next])) break;
    if (listing_ == Listing::by_kernel && generation < kMaxGenerations) {
      add_children_of(members_[next].pid);
    }
    if (next + 1 == generation_end) {
      generation_end = count_;
      ++generation;
    }
  }
  return complete;
}

void ProcessTree::list_all() {
  walk([](const Member&) { return true; });
}

bool ProcessTree::listed(pid_t pid) const {
  return std::any_of(members_.begin(), members_.begin() + static_cast<std::ptrdiff_t>(count_),
                     [pid](const Member& one) { return one.pid == pid; });
}

/// Scans all processes until no new member is found. Two passes usually suffice, because children
/// tend to have higher PIDs than their parents.
void ProcessTree::add_by_scan() {
  std::size_t before = 0;
  do {
    before = count_;
    for_each_process([this](pid_t pid) {
      const pid_t parent = process_stat(pid).parent;
      if (count_ < kCapacity && listed(parent) && !listed(pid)) members_[count_++] = {pid, parent};
    });
  } while (count_ > before);
}

/// Sends `signal` to `member`. Returns false only if it exists and permission is denied.
bool ProcessTree::deliver(const Member& member, int signal) const {
  const auto kill = [&member](int number) { return ::kill(member.pid, number); };
  if (member.pid <= 1) return true;
  if (member.parent == ::getpid()) return send_and_continue(signal, kill);

  const UniqueFd pidfd(static_cast<int>(::syscall(SYS_pidfd_open, member.pid, 0)));
  // The PID may have been reused since it was listed, so check again after opening the pidfd.
  const pid_t parent = process_stat(member.pid).parent;
  if (parent != member.parent && parent != ::getpid()) return true;
  if (!pidfd) return send_and_continue(signal, kill);  // a kernel without pidfds
  return send_and_continue(signal, [&pidfd](int number) {
    return static_cast<int>(::syscall(SYS_pidfd_send_signal, pidfd.get(), number, nullptr, 0));
  });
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

/// Removes the guards of nested runs and their descendants from the list.
void ProcessTree::exclude_nested_runs() {
  std::array<pid_t, 16> guards{};
  std::size_t found = 0;
  for (const Member& member : members()) {
    if (found == guards.size()) break;
    // Skip processes that are not session leaders, because every guard is one.
    if (guard_name_ == nullptr || ::getsid(member.pid) != member.pid) continue;
    char name[16];
    process_name(member.pid, name);
    const bool is_guard = std::strcmp(name, guard_name_) == 0 ||
                          (member_name_ != nullptr && std::strcmp(name, member_name_) == 0);
    if (is_guard) guards[found++] = member.pid;
  }

  for (const pid_t guard : std::span(guards).first(found)) {
    const auto is_guarded = [guard](pid_t pid) { return descends_from(pid, guard); };
    count_ -= std::ranges::remove_if(members(), is_guarded, &Member::pid).size();
  }
}

/// Signals COMMAND's process group with one kill(), which cannot race with fork, and all other
/// members individually.
void ProcessTree::signal_members(int signal, bool session_only) {
  const pid_t group = own_group();
  // List first, and signal COMMAND last: its exit reparents its children, which a listing may miss.
  list_all();

  // Skip the trees of nested runs, because those runs forward the signal themselves. They cannot do
  // so for SIGKILL, SIGSTOP and SIGCONT.
  const bool never_forwarded = signal == SIGKILL || signal == SIGSTOP || signal == SIGCONT;
  if (!never_forwarded) exclude_nested_runs();
  for (const Member& member : members()) {
    const pid_t pid = member.pid;
    const bool signalled_last = pid == main_ || (group != 0 && ::getpgid(pid) == group);
    if (signalled_last) continue;
    if (!session_only || in_session(pid)) deliver(member, signal);
  }

  if (group != 0) {
    send_and_continue(signal, [group](int number) { return ::kill(-group, number); });
  } else {
    send_and_continue(signal, [this](int number) {
      signal_main(number);
      return 0;
    });
  }
}

int ProcessTree::kill_all() {
  if (!killed_) {
    killed_ = true;
    // Stop the process group first, because a fork storm would slow down the listing.
    if (const pid_t group = own_group(); group != 0) ::kill(-group, SIGSTOP);
    // In the first round, kill children before parents: if COMMAND has joined another PID namespace
    // (nsenter(1)), orphans are reparented to that namespace's init instead of this process.
    list_all();
    while (count_ > 0) deliver(members_[--count_], SIGKILL);
  }

  // Kill the process group with one call, which a concurrently forked child cannot escape.
  if (const pid_t group = own_group(); group != 0) ::kill(-group, SIGKILL);
  kill_newest_children();

  int denied = 0;
  // Kill each process before listing its children, so that it cannot fork new ones.
  walk([&](const Member& member) {
    if (!deliver(member, SIGKILL)) ++denied;
    return true;
  });
  return denied;
}

/// Kills our newest children, to stop a process that forks and exits faster than the tree can be
/// listed. Each time it exits, we adopt its child, which thus becomes our newest.
void ProcessTree::kill_newest_children() {
  if (listing_ == Listing::by_kernel) {
    list_living_children();
    std::array<pid_t, 256> newest;
    const std::size_t found = newest_children(newest.data(), newest.size());
    for (std::size_t i = 0; i < found; ++i) {
      const bool foreign = foreign_children_ != nullptr && foreign_children_->contains(newest[i]);
      if (!foreign) deliver({newest[i], ::getpid()}, SIGKILL);
    }
    return;
  }

  count_ = 0;
  for_each_process([this](pid_t pid) {
    const ProcessStat stat = process_stat(pid);
    const bool ours = stat.parent == ::getpid();
    if (foreign_children_ != nullptr && foreign_children_->contains(pid)) return;
    if (!stat.alive()) {
      if (ours && (pid != main_ || main_reaped_)) ::waitpid(pid, nullptr, WNOHANG);
    } else if ((ours || listed(stat.parent)) && count_ < kCapacity) {
      members_[count_++] = {pid, stat.parent};
      deliver({pid, stat.parent}, SIGKILL);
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

void ProcessTree::gather() {
  list_all();

  auto next = std::find(gathered_sessions_.begin(), gathered_sessions_.end(), 0);
  for (std::size_t i = 0; i < count_ && next != gathered_sessions_.end(); ++i) {
    const pid_t session = ::getsid(members_[i].pid);
    const bool known = session <= 0 || session == session_ ||
                       std::find(gathered_sessions_.begin(), next, session) != next;
    if (!known && descends_from(members_[i].pid, main_)) *next++ = session;
  }
}

/// Whether all children have exited, without reading /proc. May return a false negative.
bool has_only_dead_children() {
  siginfo_t info{};
  // A zombie cannot stop, so WSTOPPED fails with ECHILD if only zombies remain.
  return ::waitid(P_ALL, 0, &info, WSTOPPED | WNOHANG | WNOWAIT) != 0 && errno == ECHILD;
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

  const bool complete = list_living_children();
  const bool lists_main = !main_reaped_ && listed(main_);
  const std::size_t other_children = lists_main ? count_ - 1 : count_;
  const bool others = !complete || other_children > 0;
  if (!status.main_ended) return status;

  if (!others) {
    if (!main_reaped_) main_reaped_ = ::waitpid(main_, nullptr, WNOHANG) == main_;
    const bool has_child = has_children();
    // An empty listing may have missed a child, so confirm the end of the tree with ECHILD.
    if ((!has_child && errno == ECHILD) || only_foreign_children_left()) return kTreeEnded;
    // Report the tree as alive if a child could not be listed, as when the file table is full.
    if (has_child && main_reaped_) return status;
  }

  status.session_empty = !is_session_alive();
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
  if (stat.state != 0) return stat.alive();
  // With hidepid, /proc omits other users' processes, so fall back to kill().
  return ::kill(pid, 0) == 0 || errno == EPERM;
}

/// Whether any process of the session is alive. A listing misses a process that is reparented
/// concurrently, so false requires several empty listings. Their number is bounded, because
/// processes that have left the session may fork indefinitely.
bool ProcessTree::is_session_alive() {
  constexpr int kListings = 3;
  member_exited_ = false;
  bool alive = false;
  for (int listing = 0; listing < kListings && !alive; ++listing) {
    bool found = false;
    const bool complete = walk([&](const Member& member) {
      if (!in_session(member.pid)) return true;
      found = is_alive(member.pid);
      // Note a member that has exited during the listing: it may have left a child that was missed.
      if (!found && member.pid != main_ && member.parent == ::getpid()) member_exited_ = true;
      return !found;
    });
    alive = found || !complete || member_exited_ == true;
  }

  member_exited_.reset();
  return alive;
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
