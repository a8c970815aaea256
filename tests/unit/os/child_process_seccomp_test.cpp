#include <doctest/doctest.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "os/child_process.h"
#include "support/system/seccomp.h"

namespace redlock::os {
namespace {

/// Uses the raw system call, because sanitizers replace mlockall() with a no-op.
void lock_memory() {
  ::syscall(SYS_mlockall, MCL_CURRENT);
}
void do_nothing() {}

TEST_CASE("a call that is fatal under seccomp is detected in a child process") {
  const pid_t child = ::fork();
  if (child == 0) {
    test::SeccompFilter{SYS_mlockall}.install();
    ::_exit(!is_seccomp_safe(lock_memory) && is_seccomp_safe(do_nothing) ? 7 : 1);
  }
  int status = 0;
  REQUIRE(::waitpid(child, &status, 0) == child);
  CHECK(WEXITSTATUS(status) == 7);
  CHECK(is_seccomp_safe(do_nothing));
}

}  // namespace
}  // namespace redlock::os
