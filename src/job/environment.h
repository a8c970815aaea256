// Makes the environment of COMMAND, and hides the passwords in our own.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "config/lock_facts.h"

namespace redlock::job {

/// Appended to the name of each variable that is about an outer run's lock: once for the nearest
/// outer run, twice for the next, and so on.
inline constexpr std::string_view kOuterVariable = "_OUTER";

/// Who gets the service manager's variables.
enum class ManagerVariables { removed, kept };

/// What COMMAND gets of the environment `inherited` (ends with nullptr), one NAME=VALUE each: all
/// but our secrets, and but for the service manager's variables unless they are for COMMAND. A
/// LISTEN_PID that names this process has room for 12 bytes as its value. Variables about an outer
/// run's lock are kept, with kOuterVariable, unless they are about `joined`, whose lease this run
/// has joined.
std::vector<std::string> kept_environment(char* const* inherited,
                                          const std::optional<config::LockFacts>& joined = {},
                                          ManagerVariables manager = ManagerVariables::removed);

/// The variables that tell COMMAND of its lock.
std::vector<std::string> lock_environment(const config::LockFacts& facts);

/// Owns COMMAND's arguments and environment in the form that exec takes.
class ExecArguments {
 public:
  /// A LISTEN_PID in `environment` must have been padded by kept_environment().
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

/// The environment from which COMMAND's is made.
struct KeptEnvironment {
  std::vector<char*> entries;  ///< ends with nullptr
  /// Copies of the entries that are overwritten in our own environment.
  std::vector<std::vector<char>> copies;
};

/// Overwrites, in place, every password in the arguments and the environment of this process, since
/// ps and /proc show them to others. Returns the environment with those that COMMAND gets as well.
KeptEnvironment hide_passwords(int argc, char** argv, char** environment);

}  // namespace redlock::job
