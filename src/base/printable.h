// Escapes untrusted text for display on one line of a terminal.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "base/time.h"

namespace redlock {

/// Escapes control characters and invalid UTF-8 as \xNN. A result longer than `limit` bytes is
/// truncated to fit, including a trailing "...", and its secrets are masked.
std::string printable(std::string_view text, std::size_t limit = 200);

/// Rounds to milliseconds: `2s` for whole seconds, otherwise `1500ms`.
std::string printable(Duration duration);

/// Formats `byte` as \xNN.
std::string escaped_byte(char byte);

}  // namespace redlock
