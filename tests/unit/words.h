#pragma once

#include <string>
#include <vector>

namespace redlock {

/// Of a command line or an environment.
using Words = std::vector<std::string>;

}  // namespace redlock
