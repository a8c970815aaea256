// The commands and replies of the Redis protocol as plain values.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace redlock::redis {

struct Reply {
  enum class Kind { nil, status, error, integer, text, array, other };

  Kind kind = Kind::nil;
  std::int64_t integer = 0;
  /// Set for status, error and text.
  std::string text = {};
  std::vector<Reply> elements = {};
  /// A copy of Url::password_withheld; it selects the advice in an error about a missing password.
  bool password_withheld = false;
};

/// A command name and its arguments.
using Command = std::vector<std::string>;

inline Command eval_command(const char* script, const std::vector<std::string>& keys,
                            const std::vector<std::string>& arguments = {}) {
  Command command{"EVAL", script, std::to_string(keys.size())};
  command.append_range(keys);
  command.append_range(arguments);
  return command;
}

}  // namespace redlock::redis
