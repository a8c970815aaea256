// Percent-encoding, as in URLs and in the fields of stored values.
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace redlock {

/// Encodes '%', the ASCII control characters and the characters in `reserved` as %XX.
std::string percent_encode(std::string_view text, std::string_view reserved);

/// Decodes each %XX; nullopt if a '%' is not followed by two hexadecimal digits.
std::optional<std::string> percent_decode(std::string_view text);

}  // namespace redlock
