#include "os/signal_name.h"

#include <fmt/format.h>
#include <signal.h>
#include <string.h>

#include "base/text.h"

namespace redlock::os {
namespace {

/// Parses RTMIN, RTMIN+3, RTMAX-3 or RTMAX.
std::optional<int> real_time_signal(std::string_view name) {
  const bool from_min = name.starts_with("RTMIN");
  if (!from_min && !name.starts_with("RTMAX")) return std::nullopt;
  const int base = from_min ? SIGRTMIN : SIGRTMAX;
  name.remove_prefix(5);
  if (name.empty()) return base;
  if (name.front() != (from_min ? '+' : '-')) return std::nullopt;
  const auto distance = parse_integer<int>(name.substr(1));
  if (!distance || *distance < 0 || *distance > SIGRTMAX - SIGRTMIN) return std::nullopt;
  return from_min ? base + *distance : base - *distance;
}

}  // namespace

std::optional<int> parse_signal(std::string_view text) {
  if (const auto number = parse_integer<int>(text)) {
    return *number > 0 && *number <= SIGRTMAX ? number : std::nullopt;
  }
  std::string name = ascii_upper(text);
  if (name.starts_with("SIG")) name.erase(0, 3);
  if (name.starts_with("RTM")) return real_time_signal(name);
  for (int signal = 1; signal < SIGRTMIN; ++signal) {
    const char* const known = ::sigabbrev_np(signal);
    if (known != nullptr && name == known) return signal;
  }
  return std::nullopt;
}

std::string signal_name(int signal) {
  if (signal >= SIGRTMIN) return fmt::format("SIGRTMIN+{}", signal - SIGRTMIN);
  const char* const known = ::sigabbrev_np(signal);
  return known != nullptr ? fmt::format("SIG{}", known) : fmt::format("signal {}", signal);
}

}  // namespace redlock::os
