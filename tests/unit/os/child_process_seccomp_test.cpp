#include <doctest/doctest.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cstddef>

#include "os/child_process.h"

namespace redlock::os {
namespace {

/// Uses the raw system call, because sanitizers replace mlockall() with a no-op.
void lock_memory() {
  ::syscall(SYS_mlockall, MCL_CURRENT);
}
void do_nothing() {}

/// Makes mlockall kill the process, which is systemd's default for a filtered call.
void forbid_locking() {
  sock_filter code[] = {
      BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(seccomp_data, nr)),
      BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_mlockall, 0, 1),
      BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_KILL_PROCESS),
      BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
  };
  const sock_fprog program{.len = 4, .filter = code};
  ::prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0);
  ::prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &program);
}

TEST_CASE("a call that is fatal under seccomp is detected in a child process") {
  const pid_t child = ::fork();
  if (child == 0) {
    forbid_locking();
    ::_exit(!is_seccomp_safe(lock_memory) && is_seccomp_safe(do_nothing) ? 7 : 1);
  }
  int status = 0;
  REQUIRE(::waitpid(child, &status, 0) == child);
  CHECK(WEXITSTATUS(status) == 7);
  CHECK(is_seccomp_safe(do_nothing));
}

}  // namespace
}  // namespace redlock::os
