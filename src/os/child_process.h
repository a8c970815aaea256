// Short-lived child processes for work that may block or be fatal, so that the caller can stop
// waiting for it or survive it.
#pragma once

#include <sys/types.h>

#include <cstddef>
#include <functional>
#include <optional>
#include <string>

#include "base/time.h"
#include "base/unique_fd.h"

namespace redlock::os {

/// A child and the read end of a pipe from it. Destruction closes the pipe, but neither kills nor
/// reaps the child.
struct PipedChild {
  /// Forks a child that calls `work` with the write end of the pipe, which is close-on-exec. The
  /// child does not inherit a raised priority. It exits with 0 when `work` returns, and with 1 if
  /// it throws. Returns nullopt and sets errno if pipe or fork fails.
  static std::optional<PipedChild> start(const std::function<void(int out)>& work);

  /// Appends the data of one blocking read to `text`. Returns false at EOF or on an error.
  bool read(std::string& text) const;
  /// Reaps the child and returns its waitpid(2) status.
  int wait() const;
  /// Sends SIGKILL without reaping the child, which may be in uninterruptible sleep.
  void kill() const;

  pid_t pid = 0;
  UniqueFd pipe;
};

/// Whether the child keeps the caller's descriptors. A child that may become unkillable must not,
/// because it would hold the caller's pipes and file locks open.
enum class ChildDescriptors { kept, closed };

/// Calls `function` in a child and returns its result, truncated to one atomic pipe write. Returns
/// nullopt if the child cannot be created, dies or throws, if `limit` passes, or if HUP, INT, QUIT
/// or TERM is pending and not ignored; that signal stays pending. In the last two cases the child
/// is killed but not reaped. Requires block_signals().
std::optional<std::string> call_in_child(const std::function<std::string()>& function,
                                         Duration limit, ChildDescriptors descriptors);

struct Output {
  std::string text;
  /// The waitpid(2) status; the exit status is 127 if exec failed. nullopt if the program was
  /// killed, because it has printed megabytes more than was collected.
  std::optional<int> status;
};

enum class Until { end, line_end };

/// Runs `argv` (null-terminated; searched in PATH), waits for it, and returns its stdout. Stops
/// collecting once the text has reached `until` or exceeds `max_bytes`, so it may extend beyond
/// either. Returns nullopt and sets errno if pipe or fork fails.
std::optional<Output> capture_output(const char* const* argv, Until until, std::size_t max_bytes);

bool has_seccomp_filter();

/// Whether `call` can run without being killed by a seccomp(2) filter, such as systemd's
/// SystemCallFilter=. If a filter is active, tries it in a child; returns false if fork fails.
/// SIGCHLD must not be ignored, or the status of that child is lost.
bool is_seccomp_safe(void (*call)());

}  // namespace redlock::os
