// String helpers for tests.
#pragma once

#include <cstddef>
#include <sstream>
#include <string>
#include <vector>

namespace redlock::test {

inline bool contains(const std::string& text, const std::string& part) {
  return text.contains(part);
}

/// `text` with each `from`, which must not be empty, replaced by `to`.
[[nodiscard]] inline std::string replace_all(std::string text, const std::string& from,
                                             const std::string& to) {
  for (std::size_t at = 0; (at = text.find(from, at)) != std::string::npos; at += to.size()) {
    text.replace(at, from.size(), to);
  }
  return text;
}

/// The lines of `text`, without their newlines.
inline std::vector<std::string> lines_of(const std::string& text) {
  std::vector<std::string> lines;
  std::istringstream stream(text);
  for (std::string line; std::getline(stream, line);) lines.push_back(line);
  return lines;
}

}  // namespace redlock::test
