#include "cli/help.h"

#include <fmt/format.h>

#include "base/text.h"
#include "cli/option_table.h"

namespace redlock::cli {
namespace {

/// Formats the entry of `option` with the text `help`. CLI11's formatter is not used: it differs
/// between versions.
std::string format_option(const Option& option, std::string_view help) {
  constexpr std::size_t kHelpColumn = 30;
  std::string left = fmt::format("  {} {}", option.documented_names(), option.value_name);
  std::string text;
  if (left.size() >= kHelpColumn) {
    text = left + '\n';
    left.clear();
  }

  while (!help.empty()) {
    const std::string_view line = take_field(help, "\n");
    text += fmt::format("{:<{}}{}\n", left, kHelpColumn, line);
    left.clear();
  }
  return text;
}

std::string short_help() {
  std::string text =
      "redlock-run [OPTION]... NAME {-c 'SHELL COMMAND' | [--] COMMAND [ARG]...}\n"
      "Run COMMAND on one host at a time, while holding the lock NAME in Redis.\n";

  for (const Option& option : all_options()) {
    if (option.has(kCommon))
      text += format_option(option, option.help.substr(0, option.help.find('\n')));
  }

  return text + R"(
Of the hosts that share a server and have this crontab line, one runs the job:
  30 2 * * * redlock-run -q --schedule '30 2 * * *' dump -c 'dump-db > db.sql'
All options: --help. Manual: man redlock-run-guide, or man/ in the source tree.
)";
}

std::string long_help() {
  std::string text = R"(redlock-run [OPTION]... NAME [--] COMMAND [ARG]...
redlock-run [OPTION]... NAME -c 'SHELL COMMAND'
redlock-run [OPTION]... --status NAME | --list [GLOB] | --break NAME | --check
redlock-run [OPTION]... --history [NAME | GLOB] [--overdue DUR | --within DUR]
redlock-run [OPTION]... --pause DUR {NAME | GLOB} | --resume {NAME | GLOB}
redlock-run [OPTION]... --acknowledge NAME
redlock-run [OPTION]... --forget NAME [--once-for ID | --schedule EXPR]

Acquire the lock NAME in Redis, run COMMAND while renewing the lease, release
the lock, and exit with COMMAND's status. Defaults are shown in brackets.
)";

  std::string_view group;
  for (const Option& option : all_options()) {
    if (option.group != group) text += fmt::format("\n{}:\n", option.group);
    group = option.group;
    text += format_option(option, option.help);
  }

  return text + R"(
Durations: 10 (seconds), 0.5, 500ms, 30s, 2m, 1h30m, 1d, inf. Most options can
be set in the environment (REDLOCK_RUN_TTL=1m) or in a configuration file
(ttl = 1m): ~/.config/redlock-run.conf or /etc/redlock-run.conf.

Exit status: that of COMMAND, 0 if the scheduled time or ID has succeeded, or
   64 usage error           75 held, paused (-E)    123 COMMAND may still run
   69 servers unavailable   77 access denied        124 --max-run exceeded
   70 internal error        78 configuration error  126 COMMAND not executable
   71 system error         122 lease lost           127 COMMAND not found

Full documentation: man redlock-run-guide, man redlock-run
If the man pages are not installed, read them in man/ in the source tree.
)";
}

}  // namespace

std::string text_of(Information what) {
  if (what == Information::short_help) return short_help();
  if (what == Information::long_help) return long_help();
  return "redlock-run " RR_VERSION "\n";
}

}  // namespace redlock::cli
