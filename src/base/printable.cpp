#include "base/printable.h"

#include <fmt/format.h>

#include <cstdint>

#include "base/secrets.h"

namespace redlock {
namespace {

std::string escape_and_truncate(std::string_view text, std::size_t limit) {
  constexpr std::string_view kEllipsis = "...";
  std::string result;
  std::size_t cut = 0;  // where the ellipsis would go
  while (!text.empty()) {
    const Utf8Character character = first_character(text);
    const bool is_escaped = character.bytes == 0 || is_control(character.code_point);
    const std::size_t length = is_escaped ? 1 : character.bytes;
    result += is_escaped ? escaped_byte(text.front()) : std::string(text.substr(0, length));

    if (result.size() > limit) {
      result.resize(cut);
      return result.append(kEllipsis.substr(0, limit - cut));
    }
    if (result.size() + kEllipsis.size() <= limit) cut = result.size();
    text.remove_prefix(length);
  }
  return result;
}

}  // namespace

std::string printable(std::string_view text, std::size_t limit) {
  std::string whole = escape_and_truncate(text, SIZE_MAX);
  if (whole.size() <= limit) return whole;
  // Mask secrets now, because Log would not recognize one whose end is cut off.
  return escape_and_truncate(mask_secrets(text), limit);
}

std::string printable(Duration duration) {
  const std::int64_t ms = (duration + Duration::microseconds(500)).ms();
  if (ms % 1000 == 0) return std::to_string(ms / 1000) + "s";
  return std::to_string(ms) + "ms";
}

Utf8Character first_character(std::string_view text) {
  const auto first = static_cast<unsigned char>(text.front());
  if (first < 0x80) return {.bytes = 1, .code_point = first};

  std::size_t length = 2;
  if (first >= 0xE0) length = 3;
  if (first >= 0xF0) length = 4;
  if (first < 0xC2 || first > 0xF4 || text.size() < length) return {};

  std::uint32_t code_point = first & (0xFFU >> (length + 1));
  for (std::size_t i = 1; i < length; ++i) {
    const auto byte = static_cast<unsigned char>(text[i]);
    const bool is_continuation = (byte & 0xC0U) == 0x80U;
    if (!is_continuation) return {};
    code_point = (code_point << 6U) | (byte & 0x3FU);
  }

  const bool overlong =
      (length == 3 && code_point < 0x800) || (length == 4 && code_point < 0x10000);
  const bool surrogate = code_point >= 0xD800 && code_point <= 0xDFFF;
  if (overlong || surrogate || code_point > 0x10FFFF) return {};
  return {.bytes = length, .code_point = code_point};
}

bool is_control(std::uint32_t code_point) {
  return code_point < 0x20 || (code_point >= 0x7F && code_point <= 0x9F) ||
         (code_point >= 0x2028 && code_point <= 0x202E) || code_point == 0x061C ||
         code_point == 0x200E || code_point == 0x200F ||
         (code_point >= 0x2066 && code_point <= 0x2069) || code_point == 0xFEFF ||
         (code_point >= 0xE0000 && code_point <= 0xE007F);
}

std::string escaped_byte(char byte) {
  return fmt::format("\\x{:02x}", static_cast<unsigned char>(byte));
}

}  // namespace redlock
