#include "base/printable.h"

#include <cstdint>

#include "base/utf8.h"

namespace redlock {
namespace {

/// The length in bytes of the first character; 0 if it is invalid or not printable.
std::size_t character_length(std::string_view text) {
  const Utf8Character character = first_character(text);
  return is_control(character.code_point) ? 0 : character.bytes;
}

}  // namespace

std::string printable(std::string_view text, std::size_t limit) {
  constexpr std::string_view kEllipsis = "...";
  std::string result;
  std::size_t cut = 0;  // where the ellipsis would go
  while (!text.empty()) {
    const std::size_t length = character_length(text);
    result += length == 0 ? escaped_byte(text.front()) : std::string(text.substr(0, length));
    if (result.size() > limit) {
      result.resize(cut);
      return result.append(kEllipsis.substr(0, limit - cut));
    }
    if (result.size() + kEllipsis.size() <= limit) cut = result.size();
    text.remove_prefix(length == 0 ? 1 : length);
  }
  return result;
}

std::string printable(Duration duration) {
  const std::int64_t ms = (duration + Duration::microseconds(500)).ms();
  return ms % 1000 == 0 ? std::to_string(ms / 1000) + "s" : std::to_string(ms) + "ms";
}

}  // namespace redlock
