#include <CLI/CLI.hpp>
#include <memory>

#include "cli/help.h"
#include "cli/option_names.h"

namespace redlock::cli {
namespace {

constexpr const char* kUsageText =
    "redlock-run [OPTION]... NAME [--] COMMAND [ARG]...\n"
    "redlock-run [OPTION]... NAME -c 'SHELL COMMAND'\n"
    "redlock-run [OPTION]... --status NAME | --list [GLOB] | --break NAME | --check\n"
    "redlock-run [OPTION]... --history [NAME | GLOB] [--within DUR]\n"
    "\n"
    "Acquire the lock NAME on Redis, run COMMAND while keeping the lease alive,\n"
    "release, exit with COMMAND's status.";

constexpr const char* kFooter =
    "Durations: 10 (seconds), 0.5, 500ms, 30s, 2m, 1h30m, 1d, inf. Options can also\n"
    "be given as REDLOCK_RUN_TTL=1m in the environment, or as a line ttl = 1m in\n"
    "~/.config/redlock-run.conf or /etc/redlock-run.conf.\n"
    "\n"
    "Exit status: COMMAND's own, or\n"
    "   64 usage                 75 held elsewhere       123 COMMAND may still run\n"
    "   69 no server can grant   77 credentials refused  124 --max-run reached\n"
    "   70 internal error        78 configuration        126 COMMAND not executable\n"
    "   71 system error         122 lease lost           127 COMMAND not found\n"
    "\n"
    "More: man redlock-run";

/// CLI11's help without its own usage line, which knows nothing of NAME and COMMAND. Text goes out
/// as it is written here: CLI11 from 2.5 on would fill paragraphs, and so break the table of
/// statuses.
class HelpFormat : public CLI::Formatter {
 public:
  std::string make_help(const CLI::App* app, std::string, CLI::AppFormatMode mode) const override {
    return make_description(app) + make_groups(app, mode) + "\n" + make_footer(app);
  }
};

std::string with_single_gaps(std::string text) {
  std::size_t at = 0;
  while ((at = text.find("\n\n\n", at)) != std::string::npos) text.erase(at, 1);
  return text;
}

}  // namespace

std::string long_help() {
  CLI::App parser(kUsageText, "redlock-run");
  parser.footer(kFooter);
  const auto format = std::make_shared<HelpFormat>();
  format->column_width(30);
  parser.formatter(format);
  parser.set_help_flag();
  for (const OptionInfo& option : all_options()) {
    const std::string names(option.names);
    CLI::Option* const added = option.type == nullptr
                                   ? parser.add_flag(names)
                                   : parser.add_option(names)->type_name(option.type);
    added->description(option.meaning)->group(title_of(option.group));
  }
  return with_single_gaps(parser.help());
}

}  // namespace redlock::cli
