#include "os/child_call.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <climits>

#include "base/unique_fd.h"
#include "os/descriptors.h"
#include "os/signals.h"

namespace redlock::os {
namespace {

/// Readable while a signal that would end the run is pending; invalid on failure.
UniqueFd watch_termination_signals() {
  sigset_t signals;
  ::sigemptyset(&signals);
  for (const int signal : {SIGHUP, SIGINT, SIGQUIT, SIGTERM}) {
    if (!is_ignored(signal)) ::sigaddset(&signals, signal);
  }
  return UniqueFd(::signalfd(-1, &signals, SFD_CLOEXEC));
}

[[noreturn]] void write_call_result(const std::function<std::string()>& function, int out) {
  try {
    // The terminator distinguishes an empty result from the end of the pipe.
    const std::string result = function().substr(0, PIPE_BUF - 1);
    ::_exit(::write(out, result.c_str(), result.size() + 1) > 0 ? 0 : 1);
  } catch (...) {
    // Unwinding any further would continue the caller's work in this process.
    ::_exit(1);
  }
}

}  // namespace

std::optional<std::string> call_in_child(const std::function<std::string()>& function,
                                         Duration limit, ChildDescriptors descriptors) {
  int ends[2];
  if (::pipe2(ends, O_CLOEXEC) != 0) return std::nullopt;
  const UniqueFd in(ends[0]);
  UniqueFd out(ends[1]);
  const pid_t child = ::fork();
  if (child < 0) return std::nullopt;
  if (child == 0) {
    if (descriptors == ChildDescriptors::closed) {
      std::array kept = {out.get()};
      close_all_except(kept);
      for (int fd = 0; fd <= 2; ++fd) ::close(fd);
    }
    write_call_result(function, out.get());
  }
  out.reset();
  const UniqueFd signals = watch_termination_signals();
  pollfd polled[] = {{in.get(), POLLIN, 0}, {signals.get(), POLLIN, 0}};
  ::poll(polled, 2, static_cast<int>(std::min<std::int64_t>(limit.ms(), INT_MAX)));
  if (polled[0].revents == 0) {
    // Do not wait for the child, which may be in uninterruptible sleep.
    ::kill(child, SIGKILL);
    return std::nullopt;
  }
  std::array<char, PIPE_BUF> result{};
  const ssize_t size = ::read(in.get(), result.data(), result.size());
  ::waitpid(child, nullptr, 0);
  if (size <= 0) return std::nullopt;
  return std::string(result.data(), static_cast<std::size_t>(size) - 1);
}

}  // namespace redlock::os
