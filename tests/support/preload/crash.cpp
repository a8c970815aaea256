// Makes the process with the name RR_CRASH_IN crash when it calls chdir(), as the runner, the guard
// and the password lookup all do. A core file would be written to the original directory.
// RR_CRASH_BY is "fault" or "abort".
#include <signal.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cstdlib>
#include <cstring>

namespace {

bool is_set_to(const char* variable, const char* value) {
  const char* const actual = std::getenv(variable);
  return actual != nullptr && std::strcmp(actual, value) == 0;
}

void write_to_protected_page() {
  void* const page = ::mmap(nullptr, 1, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  *static_cast<volatile char*>(page) = 1;
}

/// Blocks the other signals, as abort() itself does in newer versions of glibc.
void abort_with_signals_blocked() {
  sigset_t others;
  ::sigfillset(&others);
  ::sigdelset(&others, SIGABRT);
  ::sigprocmask(SIG_BLOCK, &others, nullptr);
  std::abort();
}

}  // namespace

extern "C" int chdir(const char* path) noexcept {
  char name[16] = "";
  if (::prctl(PR_GET_NAME, name) == 0 && is_set_to("RR_CRASH_IN", name)) {
    if (is_set_to("RR_CRASH_BY", "fault")) write_to_protected_page();
    if (is_set_to("RR_CRASH_BY", "abort")) abort_with_signals_blocked();
  }
  return static_cast<int>(::syscall(SYS_chdir, path));
}
