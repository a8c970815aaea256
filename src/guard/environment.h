// Builds COMMAND's environment and hides the passwords in the runner's.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "config/config.h"

namespace redlock::guard {

/// Appended to the lock variables of an outer run, once per nesting level.
inline constexpr std::string_view kOuterSuffix = "_OUTER";

/// The NAME=VALUE entries of `inherited` (null-terminated) that COMMAND inherits. Removes our
/// passwords, and the variables for systemd notifications unless `notify` is `child`. Pads the
/// value of a LISTEN_PID that names this process to 12 bytes. Appends kOuterSuffix to the lock
/// variables of outer runs. If this run has `joined` the lease of the nearest one, that run's
/// variables are removed instead, and the others keep their names.
std::vector<std::string> filter_environment(char* const* inherited,
                                            const std::optional<config::LeaseDetails>& joined = {},
                                            config::Notify notify = config::Notify::self);

/// The variables that describe the lock to COMMAND.
std::vector<std::string> lock_environment(const config::LeaseDetails& facts);
/// Appends REDLOCK_OCCURRENCE unless `id` is empty.
void add_occurrence(std::vector<std::string>& environment, const std::string& id);

/// Owns COMMAND's arguments and environment in the form that exec takes.
class ExecArguments {
 public:
  /// A LISTEN_PID in `environment` must have been padded by filter_environment().
  ExecArguments(std::vector<std::string> arguments, std::vector<std::string> environment);
  ExecArguments(const ExecArguments&) = delete;
  ExecArguments& operator=(const ExecArguments&) = delete;

  char* const* argv() const { return argv_.data(); }
  char* const* envp() const { return envp_.data(); }
  /// The value of LISTEN_PID within envp() if it names this process; otherwise nullptr.
  char* listen_pid() const { return listen_pid_; }

 private:
  std::vector<std::string> arguments_;
  std::vector<std::string> environment_;
  std::vector<char*> argv_;
  std::vector<char*> envp_;
  char* listen_pid_ = nullptr;
};

/// The environment as it was before hide_passwords(), as far as COMMAND needs it.
struct SavedEnvironment {
  std::vector<char*> entries;  ///< null-terminated
  /// Owns the entries that COMMAND needs but that hide_passwords() has overwritten.
  std::vector<std::vector<char>> copies;
};

/// Overwrites every password in the arguments and environment of this process, because ps and /proc
/// expose them. The returned environment retains REDISCLI_AUTH for COMMAND.
SavedEnvironment hide_passwords(int argc, char** argv, char** environment);

}  // namespace redlock::guard
