// Signal names, as used by kill(1).
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace redlock::os {

/// Parses `TERM`, `SIGTERM`, `term` or `15`. Returns nullopt if there is no such signal.
std::optional<int> parse_signal(std::string_view text);

/// `SIGTERM` or `SIGRTMIN+3`; `signal 32` if it has no name.
std::string signal_name(int signal);

}  // namespace redlock::os
