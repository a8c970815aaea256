// Decodes untrusted text as UTF-8, and escapes it for display on one line of a terminal.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/time.h"

namespace redlock {

/// Escapes control characters and invalid UTF-8 as \xNN. A result longer than `limit` bytes is
/// truncated to fit, including a trailing "...", and its secrets are masked.
std::string printable(std::string_view text, std::size_t limit = 200);

/// Rounds to milliseconds: `2s` for whole seconds, otherwise `1500ms`.
std::string printable(Duration duration);

struct Utf8Character {
  std::size_t bytes = 0;  ///< 0 for invalid UTF-8
  std::uint32_t code_point = 0;
};

/// Decodes the first character of `text`, which must not be empty.
Utf8Character first_character(std::string_view text);

/// Whether a character is unsafe to print on a terminal: a control code, a line separator, a
/// bidirectional control or an invisible character.
bool is_control(std::uint32_t code_point);

std::string escaped_byte(char byte);

}  // namespace redlock
