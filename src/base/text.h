// Text parsing helpers.
#pragma once

#include <algorithm>
#include <charconv>
#include <cstddef>
#include <optional>
#include <string_view>
#include <system_error>

namespace redlock {

/// Parses all of `text` as an integer; nullopt if it is malformed or out of range.
template <class Number>
std::optional<Number> parse_integer(std::string_view text) {
  Number value{};
  const auto [end, failure] = std::from_chars(text.data(), text.data() + text.size(), value);
  if (failure != std::errc() || end != text.data() + text.size()) return std::nullopt;
  return value;
}

/// Returns the text before the first of `separators` and removes it, with the separator, from
/// `text`. Consumes all of `text` if there is no separator.
inline std::string_view take_field(std::string_view& text, std::string_view separators) {
  const std::size_t end = std::min(text.find_first_of(separators), text.size());
  const std::string_view field = text.substr(0, end);
  text.remove_prefix(std::min(end + 1, text.size()));
  return field;
}

}  // namespace redlock
