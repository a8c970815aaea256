// stamp: a COMMAND that writes its start time to stdout as eight bytes (CLOCK_REALTIME,
// nanoseconds). Kept minimal so that its cost is comparable to `true`.
#include <stdint.h>
#include <time.h>
#include <unistd.h>

int main(void) {
  struct timespec now;
  clock_gettime(CLOCK_REALTIME, &now);
  const int64_t ns = (int64_t)now.tv_sec * 1000000000 + now.tv_nsec;
  return write(STDOUT_FILENO, &ns, sizeof ns) == sizeof ns ? 0 : 1;
}
