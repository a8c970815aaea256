#include "os/recipients.h"

#include <unistd.h>

#include "base/assert.h"
#include "os/procfs.h"

namespace redlock::os {

void Recipients::select(Scope scope) {
  tree_.list().list_and_identify();
  copy_listing();
  mark_nested_runs();
  defer_ancestors_of_suspended_processes();

  for (Recipient& recipient : all()) recipient.selected = is_in_scope(recipient, scope);
}

void Recipients::deselect_nested_runs() {
  for (Recipient& recipient : all()) {
    if (recipient.nested) recipient.selected = false;
  }
}

/// The guard of a joined run has the same name as its runner, which is its parent.
bool Recipients::is_nested_guard(const Recipient& recipient) const {
  const TreeSpec& spec = tree_.spec();
  if (has_name(recipient.pid(), spec.guard_name)) return true;
  return recipient.parent != nullptr && has_name(recipient.pid(), spec.member_name) &&
         has_name(recipient.parent->pid(), spec.member_name);
}

/// Creates an entry for each listed process, at the same index, and marks the parents.
void Recipients::copy_listing() {
  const std::span<ListedProcess> processes = tree_.list().processes();
  count_ = 0;
  for (ListedProcess& process : processes) {
    Recipient& recipient = all_[count_++];
    recipient = {};
    recipient.process = &process;
    recipient.is_parent = process.pid == tree_.command().pid();
    if (process.parent == nullptr) continue;

    recipient.parent = all_.data() + (process.parent - processes.data());
    recipient.parent->is_parent = true;
  }
}

void Recipients::mark_nested_runs() {
  for (Recipient& recipient : all()) {
    const bool is_in_nested_run = recipient.parent != nullptr && recipient.parent->nested;
    const bool may_be_guard = recipient.is_parent && recipient.pid() != tree_.command().pid();
    recipient.nested = is_in_nested_run || (may_be_guard && is_nested_guard(recipient));
  }
}

/// The kernel sends SIGHUP to a process group that has a suspended member when it is orphaned, so
/// the ancestors of that member must stay alive until it has been continued.
void Recipients::defer_ancestors_of_suspended_processes() {
  for (const Recipient& recipient : all()) {
    if (!recipient.process->suspended || recipient.nested) continue;
    if (::getpgid(recipient.pid()) == ::getpgid(tree_.command().pid())) continue;

    for (Recipient* ancestor = recipient.parent; ancestor != nullptr; ancestor = ancestor->parent)
      ancestor->deferred = true;
  }
}

/// The parent of `recipient` must already be marked as selected or not.
bool Recipients::is_in_scope(const Recipient& recipient, Scope scope) const {
  const CommandProcess& command = tree_.command();
  const pid_t pid = recipient.pid();
  switch (scope) {
    case Scope::main:
      return pid == command.pid();
    case Scope::session:
      return command.is_in_session(pid);
    case Scope::leftovers:
      return tree_.is_in(TreePart::leftovers, pid);
    case Scope::daemons:
      if (recipient.parent != nullptr) return recipient.parent->selected;
      return pid != command.pid() && ::getsid(pid) != command.initial_session();
    case Scope::tree:
      return true;
  }
  RR_UNREACHABLE();
}

}  // namespace redlock::os
