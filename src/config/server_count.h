// Judges the number of configured servers, for runs and for --check.
#pragma once

#include <cstddef>
#include <string>

namespace redlock::config {

/// A warning if the number of servers is even, because one server fewer would tolerate as many
/// failures; otherwise empty.
std::string server_count_warning(std::size_t servers);

}  // namespace redlock::config
