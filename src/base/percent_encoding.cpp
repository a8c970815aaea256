#include "base/percent_encoding.h"

#include <fmt/format.h>

#include "base/text.h"

namespace redlock {

std::string percent_encode(std::string_view text, std::string_view reserved) {
  std::string encoded;
  for (const char c : text) {
    if (c == '%' || is_ascii_control(c) || reserved.contains(c)) {
      encoded += fmt::format("%{:02X}", static_cast<unsigned char>(c));
    } else {
      encoded += c;
    }
  }
  return encoded;
}

std::optional<std::string> percent_decode(std::string_view text) {
  std::string decoded;
  while (text.contains('%')) {
    decoded += take_field(text, "%");
    const auto byte = parse_integer<unsigned char>(text.substr(0, 2), 16);
    if (!byte || text.size() < 2) return std::nullopt;

    decoded += static_cast<char>(*byte);
    text.remove_prefix(2);
  }
  return decoded.append(text);
}

}  // namespace redlock
