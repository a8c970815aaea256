// Replaces the host name by RR_HOST_NAME.
#include <unistd.h>

#include <cstdio>
#include <cstdlib>

extern "C" int gethostname(char* name, size_t size) noexcept {
  return std::snprintf(name, size, "%s", std::getenv("RR_HOST_NAME")) < 0 ? -1 : 0;
}
