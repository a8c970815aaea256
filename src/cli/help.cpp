#include "cli/help.h"

#include <fmt/format.h>

#include <array>

#include "cli/option_names.h"

namespace redlock::cli {
namespace {

/// What -h shows.
constexpr std::array kDaily = {"--redis",    "--wait",    "--conflict-exit-code",
                               "--once-per", "--max-run", "--ttl",
                               "--quiet",    "--verbose", "--status",
                               "--list",     "--history", "--break",
                               "--check"};

}  // namespace

std::string short_help() {
  std::string text =
      "redlock-run [OPTION]... NAME [--] COMMAND [ARG]...\n"
      "Runs COMMAND on one host at a time: on the one that has the lock NAME on Redis.\n\n";
  for (const char* const name : kDaily) {
    const OptionInfo& option = *find_option(name);
    const std::string left =
        fmt::format("  {}{}{}", option.names, option.type == nullptr ? "" : " ",
                    option.type == nullptr ? "" : option.type);
    text += fmt::format("{:<30}{}\n", left, option.meaning);
  }
  return text +
         "\nIn the crontab of every host, so that one of them runs the job:\n"
         "  30 2 * * * redlock-run -r redis://lock-server -q --once-per 1d nightly report\n\n"
         "redlock-run --help has all options and exit statuses, man redlock-run the rest.\n";
}

std::string version() {
  return "redlock-run " RR_VERSION "\n";
}

}  // namespace redlock::cli
