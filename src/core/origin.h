// Who has written a token, a pause or a mark, and when.
#pragma once

#include <cstdint>
#include <string>

#include "base/wall_time.h"

namespace redlock::core {

/// In an origin that the store returns, each text is printable and of bounded length.
struct Origin {
  std::string host = {};
  std::int64_t pid = 0;
  /// By the clock of `host`.
  WallTime since = {};
  /// The user name and the --note text; either may be empty, and `note` requires `user`.
  std::string user = {};
  std::string note = {};

  friend bool operator==(const Origin&, const Origin&) = default;
};

}  // namespace redlock::core
