// Makes the guard exit if it allocates memory.
#include <sys/prctl.h>
#include <unistd.h>

#include <cstddef>
#include <cstring>

// NOLINTNEXTLINE(clang-diagnostic-reserved-identifier)
extern "C" void* __libc_malloc(std::size_t size);

extern "C" void* malloc(std::size_t size) noexcept {
  char name[16] = "";
  if (::prctl(PR_GET_NAME, name) == 0 && std::strcmp(name, "redlock-guard") == 0) ::_exit(1);
  return __libc_malloc(size);
}
