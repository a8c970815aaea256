#include "base/json.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "base/printable.h"

namespace redlock {
namespace {

/// Formats a code point as JSON escapes, using a UTF-16 surrogate pair above U+FFFF.
std::string escape_code_point(std::uint32_t code_point) {
  if (code_point < 0x10000) return fmt::format("\\u{:04x}", code_point);
  const std::uint32_t rest = code_point - 0x10000;
  return fmt::format("\\u{:04x}\\u{:04x}", 0xD800 + (rest >> 10U), 0xDC00 + (rest & 0x3FFU));
}

}  // namespace

std::string json_string(std::string_view text) {
  constexpr std::string_view kSpecial = "\"\\\b\f\n\r\t";
  constexpr std::string_view kLetters = "\"\\bfnrt";

  std::string json = "\"";
  while (!text.empty()) {
    const Utf8Character character = first_character(text);
    const std::size_t bytes = std::max<std::size_t>(character.bytes, 1);
    const std::size_t special = kSpecial.find(text.front());
    if (character.bytes == 0) {
      json += '\\' + escaped_byte(text.front());
    } else if (special != std::string_view::npos) {
      json.append(1, '\\').append(1, kLetters[special]);
    } else if (is_control(character.code_point)) {
      // Escape all control characters, because the output may be displayed on a terminal.
      json += escape_code_point(character.code_point);
    } else {
      json += text.substr(0, bytes);
    }
    text.remove_prefix(bytes);
  }
  return json + '"';
}

JsonObject& JsonObject::json(std::string_view name, std::string_view value) {
  if (!members_.empty()) members_ += ',';
  members_.append(json_string(name)).append(1, ':').append(value);
  return *this;
}

std::string json_array(const std::vector<std::string>& elements) {
  return fmt::format("[{}]", fmt::join(elements, ","));
}

}  // namespace redlock
