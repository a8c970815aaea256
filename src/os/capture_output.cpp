#include "os/capture_output.h"

#include <fcntl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cerrno>

#include "base/unique_fd.h"

namespace redlock::os {

// popen(3) uses system calls that the seccomp filters of older container runtimes reject.
std::optional<Output> capture_output(const char* const* argv, Until until, std::size_t max_bytes) {
  int ends[2];
  if (::pipe2(ends, O_CLOEXEC) != 0) return std::nullopt;
  // Keep the read end open until the child exits: a SIGPIPE would look like a failure.
  const UniqueFd in(ends[0]);
  UniqueFd out(ends[1]);
  const pid_t child = ::fork();
  if (child == 0) {
    ::dup2(out.get(), STDOUT_FILENO);
    ::execvp(argv[0], const_cast<char* const*>(argv));
    ::_exit(127);
  }
  if (child < 0) return std::nullopt;
  out.reset();
  Output output;
  std::array<char, 4096> buffer{};
  // A background process may keep the pipe open, so do not wait for EOF if one line is enough.
  while (output.text.size() <= max_bytes &&
         (until == Until::end || output.text.find('\n') == std::string::npos)) {
    const ssize_t got = ::read(in.get(), buffer.data(), buffer.size());
    if (got < 0 && errno == EINTR) continue;
    if (got <= 0) break;
    output.text.append(buffer.data(), static_cast<std::size_t>(got));
  }
  while (::waitpid(child, &output.status, 0) < 0 && errno == EINTR) continue;
  return output;
}

}  // namespace redlock::os
