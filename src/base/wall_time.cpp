#include "base/wall_time.h"

#include <fmt/chrono.h>

#include <ctime>

namespace redlock {

std::string local_time(WallTime time) {
  const std::time_t seconds = to_unix(time);
  std::tm parts{};
  if (::localtime_r(&seconds, &parts) == nullptr) return "an unknown time";
  return fmt::format("{:%F %T}", parts);
}

std::string utc_time(WallTime time) {
  const std::time_t seconds = to_unix(time);
  std::tm parts{};
  if (::gmtime_r(&seconds, &parts) == nullptr) return "";
  return fmt::format("{:%FT%TZ}", parts);
}

}  // namespace redlock
