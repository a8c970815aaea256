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

/// The negative replies to PTTL.
inline constexpr std::int64_t kPttlNoExpiry = -1;
inline constexpr std::int64_t kPttlNoKey = -2;

}  // namespace redlock::redis
