// The state of COMMAND, a child of this process: whether it is suspended or has exited, and which
// process group and session belong to it. Nothing here allocates.
//
// Invariant: COMMAND is reaped after all other processes of its tree. Until then, its PID and its
// process group ID cannot be reused, so both are safe to signal.
#pragma once

#include <sys/types.h>

#include <optional>

namespace redlock::os {

struct ChildExit {
  bool signalled = false;
  int value = 0;
  bool dumped_core = false;
};

class CommandProcess {
 public:
  /// The arguments are those of TreeSpec. This process must still be in the session in which it has
  /// started COMMAND.
  CommandProcess(pid_t pid, pid_t group, const char* member_name);

  pid_t pid() const { return pid_; }
  /// Whether `pid` is COMMAND, and has not been reaped.
  bool reserves(pid_t pid) const { return pid == pid_ && !is_reaped_; }
  bool is_reaped() const { return is_reaped_; }
  bool has_ended() const { return exit_ || is_reaped_; }

  /// Updates exit() without reaping.
  void poll_exit();
  /// Set once COMMAND's exit has been observed.
  const std::optional<ChildExit>& exit() const { return exit_; }
  /// The state change since the last call: the signal that has suspended COMMAND, 0 if it was
  /// continued, and nullopt if there is none.
  std::optional<int> poll_suspension() const;
  /// Reaps COMMAND if it has exited. No other process of the tree may remain.
  void reap();
  /// Reaps COMMAND and all other children of this process, which must have exited.
  void reap_all();

  /// Sends `signal` to COMMAND, unless it is reaped. SIGCONT is sent only if it may be suspended.
  void signal(int signal) const;
  /// COMMAND's process group, if it is the one created for it or one that it has created; else 0.
  pid_t own_group() const;

  /// COMMAND may call setsid() later.
  pid_t initial_session() const { return session_; }
  /// Whether `pid` counts as part of COMMAND's session.
  bool is_in_session(pid_t pid) const;

 private:
  const pid_t pid_;
  const pid_t session_;
  /// COMMAND's initial process group; 0 if shared with this process.
  const pid_t group_;
  const char* const member_name_;
  bool is_reaped_;
  std::optional<ChildExit> exit_;
};

}  // namespace redlock::os
