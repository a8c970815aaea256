// Text parsing helpers.
#pragma once

#include <algorithm>
#include <charconv>
#include <cstddef>
#include <initializer_list>
#include <optional>
#include <string>
#include <string_view>
#include <system_error>
#include <vector>

namespace redlock {

/// ASCII character classes. Unlike those in <cctype>, they accept any char and ignore the locale.
constexpr bool is_digit(char c) {
  return c >= '0' && c <= '9';
}
constexpr bool is_letter(char c) {
  return (c >= 'A' && c <= 'Z') || (c >= 'a' && c <= 'z');
}
constexpr bool is_ascii_control(char c) {
  return static_cast<unsigned char>(c) < ' ' || c == '\x7f';
}

/// Converts nullptr to an empty string, for a variable from getenv(3) that may be unset.
inline std::string or_empty(const char* text) {
  return text == nullptr ? "" : text;
}

/// Parses all of `text` as an integer; nullopt if it is malformed or out of range.
template <class Number>
std::optional<Number> parse_integer(std::string_view text, int base = 10) {
  Number value{};
  const auto [end, failure] = std::from_chars(text.data(), text.data() + text.size(), value, base);
  if (failure != std::errc() || end != text.data() + text.size()) return std::nullopt;
  return value;
}

/// Returns the text before the first of `separators` and removes it, with the separator, from
/// `text`. Consumes all of `text` if there is no separator.
inline std::string_view take_field(std::string_view& text, std::string_view separators) {
  // find() is much faster than find_first_of(), which calls memchr(3) for each character.
  const std::size_t found =
      separators.size() == 1 ? text.find(separators.front()) : text.find_first_of(separators);
  const std::size_t end = std::min(found, text.size());
  const std::string_view field = text.substr(0, end);
  text.remove_prefix(std::min(end + 1, text.size()));
  return field;
}

/// Returns the leading characters that satisfy `predicate`, and removes them from `text`.
inline std::string_view take_while(std::string_view& text, bool (*predicate)(char)) {
  const std::string_view prefix(text.begin(), std::ranges::find_if_not(text, predicate));
  text.remove_prefix(prefix.size());
  return prefix;
}

/// Removes `c` from the start of `text`, or returns false.
inline bool skip_char(std::string_view& text, char c) {
  if (!text.starts_with(c)) return false;
  text.remove_prefix(1);
  return true;
}

/// The non-empty parts of `text` between any of `separators`, as views into `text`.
inline std::vector<std::string_view> split_words(std::string_view text,
                                                 std::string_view separators = " \t\n") {
  std::vector<std::string_view> words;
  while (!text.empty()) {
    const std::string_view word = take_field(text, separators);
    if (!word.empty()) words.push_back(word);
  }
  return words;
}

/// A fixed list of words. It does not own them: the braced list lives only as long as the variable,
/// aggregate or parameter that it initializes. So a table of such lists needs plain structs as its
/// rows; the constructor of std::pair would leave them dangling.
using WordList = std::initializer_list<std::string_view>;

constexpr bool is_one_of(std::string_view word, WordList words) {
  return std::ranges::contains(words, word);
}

/// Whether `name` is an element of the comma-separated `list`. Use it only where the kernel, a
/// server or a library defines that format, and otherwise is_one_of().
inline bool in_comma_list(std::string_view name, std::string_view list) {
  while (!list.empty()) {
    if (take_field(list, ",") == name) return true;
  }
  return false;
}

/// Whether `word` has the form of a shell's variable assignment, `NAME=VALUE`.
inline bool is_assignment(std::string_view word) {
  const auto is_in_name = [](char c) { return is_letter(c) || is_digit(c) || c == '_'; };
  return !take_while(word, is_in_name).empty() && word.starts_with('=');
}

/// Removes spaces and tabs from both ends.
inline std::string_view trim_blanks(std::string_view text) {
  text.remove_prefix(std::min(text.find_first_not_of(" \t"), text.size()));
  return text.substr(0, text.find_last_not_of(" \t") + 1);  // npos + 1 is 0
}

/// Inserts a backslash before each character of `text` that occurs in `special`.
inline std::string backslash_escaped(std::string_view text, std::string_view special) {
  std::string escaped;
  for (const char c : text) {
    if (special.contains(c)) escaped += '\\';
    escaped += c;
  }
  return escaped;
}

constexpr char ascii_lower(char c) {
  return c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
}

/// Converts only ASCII letters to lower case, so offsets into `text` remain valid.
inline std::string ascii_lower(std::string_view text) {
  std::string lower(text);
  for (char& c : lower) c = ascii_lower(c);
  return lower;
}

inline std::string ascii_upper(std::string_view text) {
  std::string upper(text);
  for (char& c : upper) {
    if (c >= 'a' && c <= 'z') c = static_cast<char>(c - 'a' + 'A');
  }
  return upper;
}

}  // namespace redlock
