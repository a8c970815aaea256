#include "os/process_list.h"

#include <signal.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>

#include "base/unique_fd.h"
#include "os/reaping.h"

namespace redlock::os {
namespace {

/// Also finds the processes that /proc omits with hidepid: those that this user may not inspect.
bool exists(pid_t pid) {
  return ::kill(pid, 0) == 0 || errno == EPERM;
}

}  // namespace

/// The first call checks the parent. Later calls check the start time, because the parent may have
/// died, and in another PID namespace (nsenter(1)) its children are not reparented to this process.
bool ListedProcess::identify() {
  if (parent == nullptr) return true;

  const std::uint64_t failures = failed_read_count();
  const ProcessStat stat = process_stat(pid);
  // Keep the previous result if /proc is unreadable, or a parent could miss a signal that its
  // children get.
  if (failed_read_count() != failures) return identified;

  const bool is_hidden = stat.state == 0 && exists(pid);
  if (identified) return is_hidden || (stat.state != 0 && stat.start_time == start_time);

  const bool is_parent_ours = parent->identified || parent->parent == nullptr;
  const bool has_listed_parent = is_hidden || stat.parent == parent->pid;
  identified = (is_parent_ours && has_listed_parent) || stat.parent == ::getpid();
  start_time = stat.start_time;
  suspended = stat.state == 'T';
  hidden = is_hidden;
  return identified;
}

bool ListedProcess::send(int signal) {
  if (pid <= 1) return true;

  // Open the pidfd before the check, so that the PID cannot be reused in between. A direct child
  // needs none, and old kernels have none.
  UniqueFd pidfd;
  if (parent != nullptr) pidfd.reset(static_cast<int>(::syscall(SYS_pidfd_open, pid, 0)));
  if (!identify()) return true;

  const long result = pidfd ? ::syscall(SYS_pidfd_send_signal, pidfd.get(), signal, nullptr, 0)
                            : ::kill(pid, signal);
  return result == 0 || errno != EPERM;
}

bool ListedProcess::is_alive() const {
  const ProcessStat stat = process_stat(pid);
  return stat.state != 0 ? stat.alive() : exists(pid);
}

ListedProcess* ProcessList::find(pid_t pid) {
  const auto found = std::ranges::find(processes(), pid, &ListedProcess::pid);
  return found != processes().end() ? &*found : nullptr;
}

bool ProcessList::is_foreign(pid_t pid) const {
  return foreign_children_ != nullptr && foreign_children_->contains(pid);
}

/// Appends a process to the listing, unless that is full.
void ProcessList::add(pid_t pid, ListedProcess* parent) {
  if (count_ == kCapacity) return;
  ListedProcess& process = processes_[count_++];
  process = {};
  process.pid = pid;
  process.parent = parent;
}

/// `parent` is nullptr for this process. Returns whether the list may be truncated.
bool ProcessList::add_children_of(ListedProcess* parent) {
  const pid_t pid = parent != nullptr ? parent->pid : ::getpid();
  const std::span<pid_t> found = children_of(pid, children_, listing_);
  for (const pid_t child : found) add(child, parent);
  return found.size() == children_.size();
}

/// Scans all processes until no new descendant is found. Two passes usually suffice, because
/// children tend to have higher PIDs than their parents.
void ProcessList::add_by_scan() {
  std::size_t before = 0;
  do {
    before = count_;
    for_each_process([this](pid_t pid) {
      ListedProcess* const parent = find(process_stat(pid).parent);
      if (parent != nullptr && find(pid) == nullptr) add(pid, parent);
    });
  } while (count_ > before);
}

bool ProcessList::list_children() {
  count_ = 0;
  const bool more = add_children_of(nullptr);

  const auto is_omitted = [this](const ListedProcess& child) { return is_foreign(child.pid); };
  count_ -= std::ranges::remove_if(processes(), is_omitted).size();
  return more;
}

void ProcessList::list_all() {
  list_living_children(reap_if_exited);
  walk([](const ListedProcess&) { return true; });
}

void ProcessList::list_and_identify() {
  constexpr int kListings = 3;
  for (int listing = 0; listing < kListings; ++listing) {
    const std::uint64_t failures = failed_read_count();
    list_all();
    for (ListedProcess& process : processes()) process.identify();
    if (failed_read_count() == failures) break;
  }

  if (!command_.is_reaped() && find(command_.pid()) == nullptr) add(command_.pid(), nullptr);
}

void ProcessList::kill_newest_children() {
  if (listing_ == Listing::by_kernel) {
    list_living_children(reap_if_exited);
    std::array<pid_t, 256> buffer;
    for (const pid_t child : newest_children(buffer)) {
      if (!is_foreign(child)) ::kill(child, SIGKILL);
    }
    return;
  }

  count_ = 0;
  for_each_process([this](pid_t pid) {
    const ProcessStat stat = process_stat(pid);
    const bool is_child = stat.parent == ::getpid();
    if (is_foreign(pid)) return;

    if (!stat.alive()) {
      if (is_child && !command_.reserves(pid)) reap_if_exited(pid);
    } else if (ListedProcess* const parent = find(stat.parent); is_child || parent != nullptr) {
      add(pid, parent);
      processes().back().send(SIGKILL);
    }
  });
}

}  // namespace redlock::os
