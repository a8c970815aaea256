// Delays execvpe() by 0.6 s, to simulate a slow file system in PATH.
#include <dlfcn.h>
#include <unistd.h>

#include <cerrno>
#include <ctime>

extern "C" int execvpe(const char* file, char* const* argv, char* const* envp) {
  timespec remaining{.tv_sec = 0, .tv_nsec = 600'000'000};
  while (::nanosleep(&remaining, &remaining) != 0 && errno == EINTR) continue;
  using Exec = int (*)(const char*, char* const*, char* const*);
  return reinterpret_cast<Exec>(::dlsym(RTLD_NEXT, "execvpe"))(file, argv, envp);
}
