#include "os/command_process.h"

#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/assert.h"
#include "os/procfs.h"
#include "os/reaping.h"

namespace redlock::os {

CommandProcess::CommandProcess(pid_t pid, pid_t group, const char* member_name)
    : pid_(pid),
      session_(pid == 0 ? 0 : ::getsid(0)),
      group_(group),
      member_name_(member_name),
      is_reaped_(pid == 0) {
  // Reject a PID of 1 or less, for which kill(-pid) would signal all processes or our own group.
  RR_ASSERT(pid_ == 0 || pid_ > 1);
}

void CommandProcess::poll_exit() {
  if (has_ended()) return;
  siginfo_t info{};
  if (::waitid(P_PID, static_cast<id_t>(pid_), &info, WEXITED | WNOHANG | WNOWAIT) != 0) return;
  if (info.si_pid != pid_) return;

  exit_ = ChildExit{.signalled = info.si_code != CLD_EXITED,
                    .value = info.si_status,
                    .dumped_core = info.si_code == CLD_DUMPED};
}

std::optional<int> CommandProcess::poll_suspension() const {
  if (is_reaped_) return std::nullopt;
  siginfo_t info{};
  const int kinds = WSTOPPED | WCONTINUED | WNOHANG;
  if (::waitid(P_PID, static_cast<id_t>(pid_), &info, kinds) != 0) return std::nullopt;
  if (info.si_pid != pid_) return std::nullopt;
  return info.si_code == CLD_STOPPED ? info.si_status : 0;
}

void CommandProcess::reap() {
  if (!is_reaped_) is_reaped_ = reap_if_exited(pid_);
}

void CommandProcess::reap_all() {
  while (::waitpid(-1, nullptr, WNOHANG) > 0) continue;
  is_reaped_ = true;
}

void CommandProcess::signal(int signal) const {
  // State Z hides a suspension if only the main thread has exited.
  if (signal == SIGCONT) {
    const char state = process_stat(pid_).state;
    if (state != 'T' && state != 'Z') return;
  }

  if (!is_reaped_) ::kill(pid_, signal);
}

/// The ID is reserved while COMMAND is a member of the group, even as a zombie.
pid_t CommandProcess::own_group() const {
  if (group_ <= 1 || is_reaped_) return 0;
  const pid_t group = ::getpgid(pid_);
  return group == group_ || group == pid_ ? group : 0;
}

bool CommandProcess::is_in_session(pid_t pid) const {
  const pid_t session = ::getsid(pid);
  return session == session_ || (!is_reaped_ && session == ::getsid(pid_)) ||
         has_name(pid, member_name_);
}

}  // namespace redlock::os
