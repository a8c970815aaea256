// String helpers for tests.
#pragma once

#include <string>

namespace redlock::test {

inline bool contains(const std::string& text, const std::string& part) {
  return text.find(part) != std::string::npos;
}

}  // namespace redlock::test
