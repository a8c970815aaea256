#include "os/core_dumps.h"

#include <pthread.h>
#include <signal.h>
#include <sys/prctl.h>
#include <unistd.h>

#include <array>
#include <cstddef>

#include "base/assert.h"
#include "os/signals.h"

namespace redlock::os {
namespace {

/// The actions that on_program_error() has replaced, in the order of kProgramErrorSignals.
std::array<struct sigaction, kProgramErrorSignals.size()> inherited_actions;

/// The default action of PID 1, without the core dump: a fault ends the process, and a signal that
/// a process has sent is ignored.
void on_program_error(int signal, siginfo_t* info, void* /*context*/) {
  const bool is_fault = info->si_code > 0;
  if (is_fault) ::_exit(128 + signal);

  // If abort() survives its SIGABRT, it causes a fault. Since glibc 2.41, it blocks all signals
  // first, so this handler would not be called again.
  if (info->si_pid == ::getpid()) clear_dumpable();
}

/// Applies the normal rule to a new child of PID 1.
void on_fork_in_child() {
  clear_dumpable();
  for (std::size_t i = 0; i < kProgramErrorSignals.size(); ++i)
    ::sigaction(kProgramErrorSignals[i], &inherited_actions[i], nullptr);
}

}  // namespace

void prevent_core_dumps() {
  if (::getpid() != 1) return clear_dumpable();

  struct sigaction action{};
  action.sa_sigaction = on_program_error;
  action.sa_flags = SA_SIGINFO | SA_RESTART;
  for (std::size_t i = 0; i < kProgramErrorSignals.size(); ++i)
    ::sigaction(kProgramErrorSignals[i], &action, &inherited_actions[i]);

  RR_ASSERT(::pthread_atfork(nullptr, nullptr, on_fork_in_child) == 0);
}

void clear_dumpable() {
  ::prctl(PR_SET_DUMPABLE, 0, 0, 0, 0);
}

}  // namespace redlock::os
