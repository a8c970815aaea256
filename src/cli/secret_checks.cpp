// Detects secrets in the values that a run would store on the servers.
#include <fmt/format.h>

#include <string_view>
#include <utility>

#include "base/secrets.h"
#include "cli/command_line.h"
#include "cli/settings.h"

namespace redlock::cli {

void check_secrets(const Settings& settings, const CommandLine& line) {
  // Masking the secret instead would make the run use another lock or occurrence.
  const config::LockConfig& lock = settings.lock;
  const std::pair<const char*, std::string_view> values[] = {
      {"NAME", *line.name}, {"--prefix", lock.prefix}, {"--once-for", lock.occurrence.id}};
  for (const auto& [source, value] : values) {
    if (!has_secret(value)) continue;
    fail(
        fmt::format("{} contains a secret, which every client of the server could read; "
                    "use a value without it",
                    source));
  }
}

}  // namespace redlock::cli
