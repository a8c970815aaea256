#include "os/seccomp.h"

#include <linux/seccomp.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>

namespace redlock::os {

bool is_seccomp_safe(void (*call)()) {
  if (::prctl(PR_GET_SECCOMP, 0, 0, 0, 0) != SECCOMP_MODE_FILTER) return true;
  const pid_t child = ::fork();
  if (child == 0) {
    // Avoid a core dump if the filter kills the child.
    ::prctl(PR_SET_DUMPABLE, 0, 0, 0, 0);
    call();
    ::_exit(0);
  }
  int status = 0;
  while (child > 0 && ::waitpid(child, &status, 0) < 0 && errno == EINTR) continue;
  return child > 0 && WIFEXITED(status);
}

}  // namespace redlock::os
