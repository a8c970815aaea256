// Saves the state of the controlling terminal and restores it if COMMAND is killed before it can.
// Never blocks: output is not drained, and SIGTTOU is blocked (os/signals.h).
#pragma once

#include <sys/types.h>
#include <termios.h>

#include <cstddef>
#include <optional>

namespace redlock::os {

/// Whether TERM is unset, empty or `dumb`, so that output must not contain escape sequences.
bool is_dumb_terminal();

/// The width of the terminal `fd`, or 80 if it has none; nullopt if `fd` is not a terminal.
std::optional<std::size_t> terminal_columns(int fd);

/// Whether this process is in the foreground process group of the terminal `fd`.
bool is_foreground(int fd);

class Terminal {
 public:
  /// Detects the terminal and saves its modes. `in_background` marks a script's background job
  /// (SIGINT ignored); the script then owns the modes, so they are not saved.
  explicit Terminal(bool in_background = false);

  /// Whether there is a controlling terminal, even if this job is in the background for now.
  bool exists() const { return exists_; }

  /// Call these before the runner is suspended with COMMAND, and after it continues. If a
  /// descendant of `guard` led the foreground group (COMMAND is a shell), after_suspension()
  /// returns the terminal to that group if this process has it. It also saves the modes if none are
  /// saved.
  void before_suspension(pid_t guard);
  void after_suspension();

  /// Call after COMMAND was killed. Takes back the foreground only if the foreground group is dead,
  /// as when COMMAND was a shell running a job. Then restores the saved modes if this process is in
  /// the foreground, its parent waits for it, and no other group member may have set the modes.
  void restore() const;

 private:
  const bool in_background_;
  bool exists_ = false;
  /// The process group of COMMAND's tree that was in the foreground at before_suspension(), or 0.
  pid_t foreground_ = 0;
  std::optional<termios> modes_;
};

}  // namespace redlock::os
