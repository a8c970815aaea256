// The characters of untrusted text, which is decoded as UTF-8 whatever the locale.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace redlock {

/// A character, or one byte that is not valid UTF-8.
struct Character {
  std::string_view bytes;
  std::int32_t code_point = -1;  ///< negative for an invalid byte

  bool is_invalid() const { return code_point < 0; }
  /// Whether it is unsafe on a terminal: an invalid byte, a control code, a line separator, a
  /// bidirectional control, a byte order mark or a tag.
  bool is_unprintable() const;
  /// Whether it is white space in Unicode, which includes line breaks and no-break spaces.
  bool is_space() const;
};

/// Removes the first character from `text`, which must not be empty, and returns a view of it.
Character take_character(std::string_view& text);

/// Returns `text` with each character that `matches` replaced by the result of `replacement`.
/// Visible ASCII characters never match.
std::string replace_characters(std::string_view text, bool (Character::*matches)() const,
                               std::string (*replacement)(Character));

/// Removes white space from both ends; see Character::is_space().
std::string_view trim_spaces(std::string_view text);

/// The columns that printable `text` takes on a terminal.
std::size_t display_width(std::string_view text);

}  // namespace redlock
