#include "os/descriptors.h"

#include <fcntl.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>

#include "base/unique_fd.h"
#include "os/procfs.h"

namespace redlock::os {

void reserve_standard_descriptors() {
  for (int fd = 0; fd <= 2; ++fd) {
    if (::fcntl(fd, F_GETFD) >= 0) continue;
    // open() returns `fd`, because all lower descriptors are open.
    const int opened = ::open("/dev/null", O_RDWR | O_CLOEXEC);
    // Without /dev/null (a minimal chroot), use any descriptor that is not writable.
    if (opened < 0) static_cast<void>(::open("/", O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  }
}

void close_inherited_descriptors() {
  for_each_descriptor([](int fd) {
    if (fd < 3) return;
    const int flags = ::fcntl(fd, F_GETFD);
    if (flags >= 0 && (flags & FD_CLOEXEC) == 0) ::close(fd);
  });
}

void close_all_except(std::span<int> kept) {
  std::ranges::sort(kept);

  int next = 3;
  bool closed = true;
  for (const int fd : kept) {
    if (fd < next) continue;
    if (fd > next && ::syscall(SYS_close_range, next, fd - 1, 0) != 0) closed = false;
    next = fd + 1;
  }
  if (::syscall(SYS_close_range, next, ~0U, 0) != 0) closed = false;
  if (closed) return;

  // Fallback for kernels without close_range (before 5.9).
  for_each_descriptor([kept](int fd) {
    if (fd >= 3 && !std::ranges::binary_search(kept, fd)) ::close(fd);
  });
}

void detach_cwd() {
  // Ignore a failure, because nothing depends on the working directory.
  static_cast<void>(::chdir("/") == 0);
}

void detach_stdio(bool include_stderr) {
  const UniqueFd null(::open("/dev/null", O_RDWR | O_CLOEXEC));
  if (!null) return;

  const int last = include_stderr ? STDERR_FILENO : STDOUT_FILENO;
  for (int fd = 0; fd <= last; ++fd) ::dup2(null.get(), fd);
}

}  // namespace redlock::os
