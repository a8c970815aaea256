#include "os/process_tree.h"

#include <unistd.h>

#include <cerrno>
#include <cstddef>
#include <cstdint>

#include "os/reaping.h"

namespace redlock::os {

ProcessTree::ProcessTree(const TreeSpec& spec)
    : spec_(spec),
      command_(spec.main, spec.group, spec.member_name),
      list_(command_, spec.foreign_children, spec.listing) {}

void ProcessTree::record_sessions() {
  list_.list_all();
  add_listed_sessions(recorded_);
  for (const pid_t session : polled_.sessions()) recorded_.add(session);
}

void ProcessTree::poll_sessions() {
  list_.list_all();
  // If COMMAND has exited during the listing, its descendants have looked like daemons.
  command_.poll_exit();
  if (command_.has_ended()) return;

  polled_.clear();
  add_listed_sessions(polled_);
}

void ProcessTree::add_listed_sessions(SessionSet& sessions) {
  for (const ListedProcess& process : list_.processes()) {
    const pid_t session = ::getsid(process.pid);
    if (session != command_.initial_session() && !sessions.contains(session) && !is_daemon(process))
      sessions.add(session);
  }
}

/// The guard of a nested run, which leads a session, adopts the orphans of that run.
bool ProcessTree::is_daemon(const ListedProcess& process) const {
  const auto is_nested_guard = [this](pid_t pid) {
    return ::getsid(pid) == pid &&
           (has_name(pid, spec_.guard_name) || has_name(pid, spec_.member_name));
  };

  for (const ListedProcess* next = &process; next != nullptr; next = next->parent) {
    if (next->pid == command_.pid() || ::getsid(next->pid) == command_.initial_session()) continue;
    if (next->parent == nullptr || is_nested_guard(next->parent->pid)) return true;
  }
  return false;
}

bool ProcessTree::is_in(TreePart part, pid_t pid) const {
  if (part == TreePart::all || command_.is_in_session(pid)) return true;
  // Until COMMAND has exited, it has to end the work in other sessions itself.
  return command_.has_ended() && recorded_.contains(::getsid(pid));
}

TreeStatus ProcessTree::tree_status() {
  constexpr TreeStatus kTreeEnded{.main_ended = true, .leftovers_ended = true, .tree_empty = true};
  command_.poll_exit();
  TreeStatus status{.main_ended = command_.has_ended()};

  if (command_.exit() && !command_.is_reaped() && has_only_dead_children()) {
    command_.reap_all();
    return kTreeEnded;
  }

  const std::uint64_t failures = failed_read_count();
  const auto was_readable = [failures] { return failed_read_count() == failures; };
  const bool complete = list_.list_living_children(reap_if_exited) && was_readable();
  const bool lists_main = !command_.is_reaped() && list_.find(command_.pid()) != nullptr;
  const bool others = !complete || list_.processes().size() > (lists_main ? 1U : 0U);
  if (!status.main_ended) return status;

  if (!others) {
    command_.reap();
    const bool has_child = has_children();
    // An empty listing may have missed a child, so confirm the end of the tree with ECHILD.
    if (!has_child && errno == ECHILD) return kTreeEnded;
    if (only_foreign_children_left() && was_readable()) return kTreeEnded;
    if (has_child && command_.is_reaped()) return status;
  }

  status.leftovers_ended = !is_alive(TreePart::leftovers) && was_readable();
  return status;
}

/// Whether several listings find only foreign children. While those exist, waitid(2) cannot confirm
/// the end of the tree with ECHILD.
bool ProcessTree::only_foreign_children_left() {
  if (spec_.foreign_children == nullptr || spec_.foreign_children->empty()) return false;

  constexpr int kListings = 3;
  for (int listing = 0; listing < kListings; ++listing) {
    list_.list_children();
    if (!list_.processes().empty()) return false;
  }
  return true;
}

/// Whether one listing finds `part` empty. A child of this process that has only just
/// exited counts as alive, because the listing may have missed its own children.
bool ProcessTree::lists_empty(TreePart part) {
  bool found = false;
  const bool complete = list_.list_living_children([&](pid_t child) {
    // Ask before reaping, because the session of a reaped process is unknown.
    const bool is_member = !found && is_in(part, child);
    const bool reaped = reap_if_exited(child);
    if (is_member && reaped) found = true;
    return reaped;
  });

  list_.walk([&](const ListedProcess& process) {
    const bool is_orphan = process.parent == nullptr && process.pid != command_.pid();
    if (is_in(part, process.pid) && (is_orphan || process.is_alive())) found = true;
    return !found;
  });
  return complete && !found;
}

/// Whether any process of `part` is alive. A listing misses a process that is reparented
/// concurrently, so false requires several empty listings. Their number is bounded, because
/// processes that have left the session may fork indefinitely.
bool ProcessTree::is_alive(TreePart part) {
  constexpr int kListings = 3;
  for (int listing = 0; listing < kListings; ++listing) {
    if (!lists_empty(part)) return true;
  }
  return false;
}

std::span<pid_t> ProcessTree::list_alive(std::span<pid_t> buffer, TreePart part) {
  list_.list_all();

  std::size_t written = 0;
  for (const ListedProcess& process : list_.processes()) {
    if (written == buffer.size()) break;
    if (is_in(part, process.pid) && process.is_alive()) buffer[written++] = process.pid;
  }
  return buffer.first(written);
}

}  // namespace redlock::os
