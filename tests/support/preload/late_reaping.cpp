// Makes most of the guard's waitpid() calls for one child wait until that child has exited, as if
// the guard were preempted between listing the child and reaping it.
#include <dlfcn.h>
#include <sys/prctl.h>
#include <sys/wait.h>

#include <cstring>

extern "C" pid_t waitpid(pid_t pid, int* status, int options) {
  char name[16] = "";
  ::prctl(PR_GET_NAME, name);

  // The guard checks the session only after it has seen a live child, so some calls do not wait.
  static unsigned calls = 0;
  if (pid > 0 && std::strcmp(name, "redlock-guard") == 0 && ++calls % 5 != 0) {
    siginfo_t info{};
    ::waitid(P_PID, static_cast<id_t>(pid), &info, WEXITED | WNOWAIT);
  }

  using Waitpid = pid_t (*)(pid_t, int*, int);
  return reinterpret_cast<Waitpid>(::dlsym(RTLD_NEXT, "waitpid"))(pid, status, options);
}
