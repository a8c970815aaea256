// Makes the environment of COMMAND, and hides the passwords in our own.
#pragma once

#include <cstddef>
#include <optional>
#include <span>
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

/// COMMAND as exec wants it.
struct CommandImage {
  /// Both end with nullptr.
  char** argv = nullptr;
  char** envp = nullptr;
  /// Where in envp the value of LISTEN_PID begins if it names this process; nullptr otherwise.
  char* listen_pid = nullptr;
};

/// Writes the image into `memory`, which is aligned for pointers and as large as image_room() says.
CommandImage write_image(std::span<char> memory, const std::vector<std::string>& arguments,
                         const std::vector<std::string>& environment);

/// How many bytes that takes at most, when `environment` has the variables about the lock beside
/// these.
std::size_t image_room(const std::vector<std::string>& arguments,
                       const std::vector<std::string>& environment);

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
