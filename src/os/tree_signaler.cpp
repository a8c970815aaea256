#include "os/tree_signaler.h"

#include <unistd.h>

#include <algorithm>
#include <ranges>
#include <utility>

#include "base/assert.h"
#include "os/reaping.h"

namespace redlock::os {

void TreeSignaler::signal(int signal, Scope scope) {
  if (scope == Scope::main) return command_.signal(signal);
  if (signal == SIGKILL) return kill_scope(scope);

  recipients_.select(scope);
  // A nested run cannot forward SIGSTOP, nor can it undo that.
  if (signal != SIGSTOP && signal != SIGCONT) recipients_.deselect_nested_runs();
  signal_selected(signal, scope);
}

void TreeSignaler::forward_stop_signal(TimePoint now, int signal, Scope scope) {
  recipients_.select(scope);
  recipients_.deselect_nested_runs();
  stop_records_.on_forward(now, recipients_.all());

  signal_selected(signal, scope);
}

void TreeSignaler::stop(TimePoint now, int signal, Scope scope) {
  if (signal == SIGKILL) return kill_scope(scope);

  recipients_.select(scope);
  recipients_.deselect_nested_runs();
  stop_records_.on_stop(now, recipients_.all());

  notify_nested_guards(scope);
  signal_selected(signal, scope);
}

void TreeSignaler::complete_stop(int signal, Scope scope) {
  recipients_.select(scope);
  recipients_.deselect_nested_runs();
  stop_records_.on_completion(recipients_.all());

  notify_nested_guards(scope);
  signal_selected(signal, scope);
}

/// Whether a stop of `scope` concerns the nested run of `runner`, even if it gets no signal now.
bool TreeSignaler::is_being_stopped(const Recipient& runner, Scope scope) const {
  switch (scope) {
    case Scope::main:
    case Scope::session:
    case Scope::leftovers:
      return tree_.is_in(TreePart::leftovers, runner.pid());
    case Scope::daemons:
      // It gets the signal from its parent, or once it is an orphan, unless it counts as a cleanup.
      return !runner.has_stop_signal;
    case Scope::tree:
      return true;
  }
  RR_UNREACHABLE();
}

/// Notifies only the outermost guards. Each notifies those in its own tree when it stops that. This
/// must precede the signal to their runners, which those pass on to the guards. A notification is
/// permanent, so a run that outlives this stop must not get one.
void TreeSignaler::notify_nested_guards(Scope scope) {
  for (const Recipient& guard : recipients_.all()) {
    const Recipient* const runner = guard.parent;
    if (!guard.nested || runner == nullptr || runner->nested) continue;
    if (!is_being_stopped(*runner, scope)) continue;

    guard.process->send(kOuterStopSignal);
    // Wake the guard if its runner gets no signal, which would do so.
    if (runner->has_stop_signal) guard.process->send(SIGCHLD);
  }
}

/// Signals all parents before any process without children. In a pipeline, the death of one command
/// ends the commands of other scripts, through EOF or SIGPIPE. Among the rest the youngest comes
/// first, because that is the reader, which would take EOF for the end of the data.
void TreeSignaler::signal_parents_first(int signal) {
  for (const Recipient& recipient : recipients_.all()) {
    if (recipient.selected && recipient.is_parent)
      recipient.process->send(recipient.deferred ? SIGSTOP : signal);
  }
  for (const Recipient& recipient : std::views::reverse(recipients_.all())) {
    if (recipient.selected && !recipient.is_parent) recipient.process->send(signal);
  }
}

/// Sends SIGCONT to the children before their parents. A deferred process first gets
/// `deferred_signal`, unless that is 0.
void TreeSignaler::continue_children_first(int deferred_signal) {
  for (const Recipient& recipient : std::views::reverse(recipients_.all())) {
    if (!recipient.selected) continue;
    if (recipient.deferred && deferred_signal != 0) recipient.process->send(deferred_signal);

    if (recipient.pid() == command_.pid() && !recipient.deferred) {
      command_.signal(SIGCONT);
    } else {
      recipient.process->send(SIGCONT);
    }
  }
}

/// Sends any signal but SIGKILL to the selected processes, one by one.
void TreeSignaler::signal_in_order(int signal) {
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

/// Whether all of `group` can be signalled before the other processes.
bool TreeSignaler::can_signal_first(pid_t group) {
  bool keeps_order = true;
  bool has_hidden_member = false;
  for (const Recipient& recipient : recipients_.all()) {
    const pid_t actual = ::getpgid(recipient.pid());
    if (actual == group && !recipient.selected) return false;
    if (actual == group && recipient.process->hidden) has_hidden_member = true;

    const bool is_outside = actual >= 0 && actual != group;
    if (recipient.selected && recipient.is_parent && (recipient.deferred || is_outside))
      keeps_order = false;
  }

  // Give up the order of signal_in_order() if nothing else can reach a hidden member's children.
  return keeps_order || has_hidden_member;
}

/// If the order permits, signals COMMAND's process group with one kill(), which cannot race with
/// fork. All other processes are signalled individually.
void TreeSignaler::signal_selected(int signal, Scope scope) {
  if (scope == Scope::main) {
    if (std::ranges::any_of(recipients_.all(), &Recipient::selected)) command_.signal(signal);
    return;
  }

  const pid_t group = command_.own_group();
  if (group == 0 || !can_signal_first(group)) return signal_in_order(signal);

  if (signal != SIGCONT) ::kill(-group, signal);
  for (Recipient& recipient : recipients_.all()) {
    if (::getpgid(recipient.pid()) == group) recipient.selected = false;
  }
  signal_in_order(signal);
  if (signal != SIGSTOP) ::kill(-group, SIGCONT);
}

/// Suspends only COMMAND's process group and the guards of nested runs beforehand. Any other group
/// with a suspended member would get SIGHUP and SIGCONT from the kernel once we kill its parent,
/// and a script that traps SIGHUP would then continue without its child.
void TreeSignaler::kill_scope(Scope scope) {
  // Suspend the process group first, because a fork storm would slow down the listing.
  const pid_t group = command_.own_group();
  if (group != 0) ::kill(-group, SIGSTOP);
  recipients_.select(scope);

  // A guard whose runner dies signals its tree, which would interrupt a step of a script's cleanup.
  const auto signal_nested_guards = [this](int signal) {
    for (const Recipient& recipient : recipients_.all()) {
      if (recipient.nested && recipients_.is_nested_guard(recipient))
        recipient.process->send(signal);
    }
  };
  signal_nested_guards(SIGSTOP);

  signal_parents_first(SIGKILL);
  for (const Recipient& recipient : std::views::reverse(recipients_.all())) {
    if (recipient.selected && recipient.deferred) recipient.process->send(SIGKILL);
  }
  if (group != 0) ::kill(-group, SIGKILL);

  // The guards of nested runs may have been spared, and still have to stop their daemons.
  if (scope == Scope::leftovers) signal_nested_guards(SIGCONT);
}

int TreeSignaler::kill_all() {
  if (!std::exchange(has_killed_, true)) kill_scope(Scope::tree);

  // Kill the process group with one call, which a concurrently forked child cannot escape.
  if (const pid_t group = command_.own_group(); group != 0) ::kill(-group, SIGKILL);
  list_.kill_newest_children();

  int denied = 0;
  list_.list_living_children(reap_if_exited);
  // Kill each process before listing its children, so that it cannot fork new ones.
  list_.walk([&denied](ListedProcess& process) {
    if (!process.send(SIGKILL)) ++denied;
    return true;
  });
  return denied;
}

}  // namespace redlock::os
