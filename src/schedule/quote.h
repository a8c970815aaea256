// Quotes a part of an expression in an error message.
#pragma once

#include <string>
#include <string_view>

#include "base/printable.h"

namespace redlock::schedule {

inline std::string quote(std::string_view text) {
  return "'" + printable(text, 60) + "'";
}

}  // namespace redlock::schedule
