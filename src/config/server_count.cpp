#include "config/server_count.h"

#include <fmt/format.h>

#include "core/deadlines.h"

namespace redlock::config {

std::string server_count_warning(std::size_t servers) {
  if (servers < 2 || servers % 2 == 1) return {};
  if (servers == 2) {
    return "2 servers tolerate no failure, because the quorum requires both; use 1 or 3";
  }
  return fmt::format(
      "{} servers tolerate the loss of {}, the same as {} servers; use an odd number", servers,
      servers - core::quorum_of(servers), servers - 1);
}

}  // namespace redlock::config
