#pragma once

#include <string>
#include <vector>

namespace redlock {

/// Command-line arguments or environment entries.
using Words = std::vector<std::string>;

}  // namespace redlock
