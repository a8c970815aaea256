// Executes the scripts for a real redis-server on Lua 5.4; see script_host.lua.
#pragma once

#include <cstdint>
#include <map>
#include <mutex>
#include <set>
#include <string>
#include <vector>

#include "support/base/temp_dir.h"
#include "support/servers/gateway.h"

namespace redlock::test {

/// The text that is sent for each script, by the name of its file in src/store/lua. It is empty if
/// the build has not embedded that file.
std::map<std::string, std::string> embedded_scripts();

/// Thread-safe, and executes one script at a time. Supports neither AUTH nor SELECT.
class ScriptHost {
 public:
  enum class Interpreter {
    server,  ///< the scripts are only recorded
    lua54,
  };

  ScriptHost(std::uint16_t server_port, Interpreter interpreter);

  /// Executes `command` if it is an EVAL for this interpreter, and returns a command to which the
  /// server replies with the result. Suitable as a Gateway::Rule.
  Gateway::Command execute(const Gateway::Command& command);
  /// The text of each script so far.
  std::set<std::string> scripts() const;
  /// The errors that Lua 5.4 has raised, except for the error replies of commands.
  std::vector<std::string> faults() const;

 private:
  std::string interpret(const Gateway::Command& command, bool is_new_script) const;

  const Interpreter interpreter_;
  const UniqueFd connection_;
  const TempDir directory_;
  mutable std::mutex mutex_;
  std::set<std::string> scripts_;
  std::vector<std::string> faults_;
};

}  // namespace redlock::test
