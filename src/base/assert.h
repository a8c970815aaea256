// Assertions for bugs. They stay in release builds: a lock that continues after a broken invariant
// is worse than one that stops.
#pragma once

#include <unistd.h>

#include <cstdio>

namespace redlock {

/// Exits with status 70. There is no core dump, because it could contain passwords.
[[noreturn]] inline void internal_error(const char* what, const char* file, int line) {
  std::fprintf(stderr, "redlock-run: internal error: %s at %s:%d\n", what, file, line);
  ::_exit(70);
}

}  // namespace redlock

/// Marks code that only a bug can reach, such as the end of an exhaustive switch.
#define RR_UNREACHABLE() ::redlock::internal_error("unreachable code", __FILE__, __LINE__)

/// Checks an invariant. For bugs only, never for input.
#define RR_ASSERT(condition)                                                     \
  do {                                                                           \
    if (!(condition)) ::redlock::internal_error(#condition, __FILE__, __LINE__); \
  } while (false)
