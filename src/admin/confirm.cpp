#include "admin/confirm.h"

#include <unistd.h>

#include <array>
#include <cstdio>
#include <string_view>

#include "base/text.h"
#include "config/exit_code.h"

namespace redlock::admin {

int confirm(const config::Config& config, const std::string& action, const std::string& question,
            Log& log) {
  if (config.admin.assume_yes) return 0;
  if (::isatty(STDIN_FILENO) != 1) {
    log.error("stdin is not a terminal: use --yes to " + action);
    return config::kExitUsage;
  }

  std::fflush(stdout);
  std::fputs((question + " [y/N] ").c_str(), stderr);

  std::array<char, 8> line{};
  if (std::fgets(line.data(), line.size(), stdin) == nullptr) return config::kExitHeld;
  std::string_view text = line.data();
  const std::string_view answer = take_field(text, "\n");
  const bool is_confirmed = answer == "y" || answer == "Y" || answer == "yes";
  return is_confirmed ? 0 : config::kExitHeld;
}

}  // namespace redlock::admin
