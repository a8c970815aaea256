// Delays execvpe() by RR_EXEC_DELAY_MS milliseconds, to simulate a slow file system in PATH.
#include <dlfcn.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <ctime>

extern "C" int execvpe(const char* file, char* const* argv, char* const* envp) {
  const long ms = std::atol(std::getenv("RR_EXEC_DELAY_MS"));
  timespec remaining{.tv_sec = ms / 1'000, .tv_nsec = ms % 1'000 * 1'000'000};
  while (::nanosleep(&remaining, &remaining) != 0 && errno == EINTR) continue;
  using Exec = int (*)(const char*, char* const*, char* const*);
  return reinterpret_cast<Exec>(::dlsym(RTLD_NEXT, "execvpe"))(file, argv, envp);
}
