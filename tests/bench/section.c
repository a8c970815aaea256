// section FILE NUMBER MILLISECONDS: a COMMAND that sleeps, then appends three 64-bit integers to
// FILE: NUMBER and its start and end times (CLOCK_MONOTONIC, nanoseconds).
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

static int64_t now_ns(void) {
  struct timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  return (int64_t)now.tv_sec * 1000000000 + now.tv_nsec;
}

int main(int argc, char** argv) {
  int64_t record[3] = {0, now_ns(), 0};
  if (argc != 4) return 64;
  const int fd = open(argv[1], O_WRONLY | O_APPEND);
  const long ms = atol(argv[3]);
  const struct timespec span = {.tv_sec = ms / 1000, .tv_nsec = ms % 1000 * 1000000};
  record[0] = atol(argv[2]);
  nanosleep(&span, NULL);
  record[2] = now_ns();
  return write(fd, record, sizeof record) == sizeof record ? 0 : 1;
}
