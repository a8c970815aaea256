#include "run/classify_signal.h"

#include <signal.h>
#include <unistd.h>

#include "os/procfs.h"

namespace redlock::run {
namespace {

/// Whether the kernel also delivered the signal to COMMAND. Keyboard signals go to the foreground
/// process group, which COMMAND may not have joined yet or may have left. A hangup goes only to the
/// session leader, and a timer signal only to the timer's owner.
bool command_received(const os::Signal& signal, guard::Controller& guard) {
  if (!signal.from_kernel) return false;

  const pid_t command = guard.command_at(signal.number);
  if (command == 0) return false;

  const bool is_session_leader = ::getsid(0) == ::getpid();
  switch (signal.number) {
    case SIGINT:
    case SIGQUIT:
    case SIGTSTP:
    case SIGWINCH:
      return ::getpgid(command) == ::getpgrp();
    case SIGHUP:
    case SIGCONT:
      return !is_session_leader && ::getpgid(command) == ::getpgrp();
    default:
      return false;
  }
}

}  // namespace

core::SignalArrived classify_signal(const os::Signal& signal, guard::Controller* guard,
                                    const os::Terminal& terminal) {
  core::SignalArrived arrived{.number = signal.number,
                              .from_kernel = signal.from_kernel,
                              .has_terminal = terminal.exists()};
  if (guard == nullptr) return arrived;

  arrived.delivered_to_command = command_received(signal, *guard);
  arrived.from_tree = guard->is_in_tree(signal.sender);
  arrived.is_caught = signal.number == SIGHUP && os::catches_signal(guard->command(), SIGHUP);
  return arrived;
}

}  // namespace redlock::run
