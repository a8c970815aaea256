#include "os/spawn.h"

#include <signal.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include <cerrno>
#include <charconv>

#include "os/clock.h"
#include "os/procfs.h"

namespace redlock::os {
namespace {

// 32-bit platforms have a separate system call for a 64-bit time_t.
#ifdef SYS_timer_settime64
constexpr long kSetTimer = sizeof(time_t) > sizeof(long) ? SYS_timer_settime64 : SYS_timer_settime;
#else
constexpr long kSetTimer = SYS_timer_settime;
#endif

/// Arms a SIGKILL timer in case exec hangs: the parent is suspended in vfork, and its own parent
/// may have died. A successful exec deletes the timer. Uses raw system calls, because the libc
/// wrappers keep state. If timer_create(2) fails (RLIMIT_SIGPENDING), exec has no time limit.
void arm_exec_timeout(std::int64_t kill_at_ns) {
  sigevent event{};
  event.sigev_notify = SIGEV_SIGNAL;
  event.sigev_signo = SIGKILL;

  int timer = 0;
  itimerspec when{};
  when.it_value.tv_sec = kill_at_ns / 1'000'000'000;
  when.it_value.tv_nsec = kill_at_ns % 1'000'000'000;
  if (::syscall(SYS_timer_create, CLOCK_BOOTTIME, &event, &timer) != 0) return;
  ::syscall(kSetTimer, timer, TIMER_ABSTIME, &when, nullptr);
}

/// The child's code up to exec. It shares the parent's memory (vfork), so it must not call
/// functions that keep state, and can report a failure through `result` instead of a pipe.
[[noreturn]] void exec_child(const SpawnSpec& spec, pid_t parent, volatile SpawnResult* result) {
  // Record as missed the signals that are pending only in the parent; those sent to the group after
  // the fork are pending in both. Read the parent's set first, so that a signal arriving between
  // the two reads is not counted as missed.
  if (spec.missed != nullptr) {
    const std::uint64_t parents = pending_signals_of(parent).value_or(0);
    *spec.missed |= parents & ~pending_signals();
  }

  // The group no longer exists if its creator has died. Do not run in the caller's group instead.
  if (spec.group > 0 && ::setpgid(0, spec.group) != 0) {
    result->error = errno;
    result->status = SpawnStatus::fork_failed;
    ::_exit(71);
  }

  ::prctl(PR_SET_PDEATHSIG, SIGKILL, 0, 0, 0);
  // Exit if the parent has died before prctl(). Compare with its PID rather than 1: a subreaper may
  // have adopted this process, and the parent may itself be PID 1.
  if (::getppid() != parent) ::_exit(71);

  if (spec.listen_pid != nullptr) {
    char* const end = std::to_chars(spec.listen_pid, spec.listen_pid + 11, ::getpid()).ptr;
    *end = '\0';
  }
  if (spec.cgroup >= 0 && ::write(spec.cgroup, "0", 1) != 1) {
    result->error = errno;
    result->status = SpawnStatus::cgroup_refused;
    ::_exit(71);
  }

  restore_signals(spec.signals);
  if (boot_now().ns() > spec.latest_start->load()) {
    result->status = SpawnStatus::too_late;
    ::_exit(71);
  }

  if (!spec.kill_at.is_never()) arm_exec_timeout(spec.kill_at.ns());
  ::execvpe(spec.argv[0], spec.argv, spec.envp);
  result->error = errno;
  result->status = SpawnStatus::exec_failed;
  ::_exit(127);
}

}  // namespace

pid_t create_leaderless_group() {
  const pid_t leader = ::vfork();
  if (leader == 0) ::_exit(0);
  if (leader > 0) ::setpgid(leader, leader);
  return leader;
}

/// Uses vfork because fork costs about 1 ms in page table copies and page faults. posix_spawn
/// cannot distinguish a failed exec from exit status 127 or set the parent-death signal. If exec
/// hangs on an unresponsive file system, so does the caller; killing the caller kills the child.
SpawnResult spawn(const SpawnSpec& spec) {
  volatile SpawnResult result;
  result.status = SpawnStatus::started;
  const pid_t parent = ::getpid();
  const pid_t pid = ::vfork();
  if (pid == 0) exec_child(spec, parent, &result);
  if (pid < 0) return {.status = SpawnStatus::fork_failed, .error = errno};

  if (result.status == SpawnStatus::started) {
    // Under qemu-user, vfork does not suspend this process, so the child may not have joined the
    // group yet. It must be a member before the group's leader is reaped.
    if (spec.group > 0) ::setpgid(pid, spec.group);
    return {.status = SpawnStatus::started, .pid = pid};
  }
  ::waitpid(pid, nullptr, 0);
  return {.status = result.status, .error = result.error};
}

}  // namespace redlock::os
