// LD_PRELOAD module that replaces vfork() with fork(), as qemu-user does, so that the parent is not
// suspended. The guard's child is delayed, as on a busy host.
#include <sys/prctl.h>
#include <unistd.h>

#include <cstring>

extern "C" pid_t vfork() noexcept {
  char name[16] = "";
  ::prctl(PR_GET_NAME, name);

  const pid_t pid = ::_Fork();
  if (pid == 0 && std::strcmp(name, "redlock-guard") == 0) ::usleep(200'000);
  return pid;
}
