// Replaces the command line that ps shows, and that `pkill -f` matches.
#pragma once

#include <algorithm>
#include <span>
#include <string_view>

namespace redlock::os {

/// `arguments` is the memory of argv. `title` is truncated to fit into it.
inline void set_process_title(std::span<char> arguments, std::string_view title) {
  if (arguments.empty()) return;
  std::ranges::fill(arguments, '\0');
  title.copy(arguments.data(), arguments.size() - 1);
}

}  // namespace redlock::os
