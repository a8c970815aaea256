#include "base/printable.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/secrets.h"
#include "base/unicode.h"

namespace redlock {
namespace {

std::string escape_unprintable(std::string_view text) {
  return replace_characters(text, &Character::is_unprintable, [](Character character) {
    std::string escaped;
    for (const char byte : character.bytes) escaped += escaped_byte(byte);
    return escaped;
  });
}

}  // namespace

std::string printable(std::string_view text, std::size_t limit) {
  std::string shown = escape_unprintable(text);
  // Mask secrets before a cut, because Log would not recognize one whose end is missing.
  if (shown.size() > limit) shown = escape_unprintable(mask_secrets(text));
  if (shown.size() <= limit) return shown;

  // Cut neither a character nor an escape in two.
  const std::string ellipsis(std::min<std::size_t>(limit, 3), '.');
  std::size_t cut = limit - ellipsis.size();
  while ((static_cast<unsigned char>(shown[cut]) & 0xC0U) == 0x80U) --cut;
  const std::size_t escape = shown.rfind("\\x", cut);
  if (escape != std::string::npos && cut < escape + escaped_byte(0).size()) cut = escape;
  return shown.substr(0, cut) + ellipsis;
}

std::string printable(Duration duration) {
  const std::int64_t ms = (duration + Duration::microseconds(500)).ms();
  if (ms % 1000 == 0) return std::to_string(ms / 1000) + "s";
  return std::to_string(ms) + "ms";
}

std::string escaped_byte(char byte) {
  return fmt::format("\\x{:02x}", static_cast<unsigned char>(byte));
}

}  // namespace redlock
