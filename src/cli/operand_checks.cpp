// Detects operands that were probably not meant as NAME and COMMAND.
#include <fmt/format.h>

#include <algorithm>
#include <cerrno>
#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "base/files.h"
#include "base/launchers.h"
#include "base/text.h"
#include "cli/command_line.h"
#include "cli/option_table.h"
#include "cli/settings.h"
#include "redis/url.h"

namespace redlock::cli {
namespace {

/// An action that a user may type as a subcommand, such as `status` for `--status`.
struct Subcommand {
  WordList names;
  std::string_view usage;
  std::size_t max_operands;
};

constexpr Subcommand kSubcommands[] = {
    {{"status"}, "--status NAME", 1},
    {{"list"}, "--list [GLOB]", 1},
    {{"history"}, "--history [NAME]", 1},
    {{"break", "unlock"}, "--break NAME", 1},
    {{"pause"}, "--pause DURATION NAME", 2},
    {{"resume", "unpause"}, "--resume NAME", 1},
    {{"acknowledge"}, "--acknowledge NAME", 1},
    {{"forget"}, "--forget NAME", 1},
    {{"check"}, "--check", 1},
    {{"help"}, "--help", 0},
    {{"version"}, "--version", 0},
};

/// Whether `line` has an option that shows that it is a run. A preset does not show that.
bool has_run_option(const CommandLine& line) {
  return std::ranges::any_of(line.values, [](const auto& entry) {
    const auto& [option, values] = entry;
    return option->has(kImpliesRun) && !values.front().is_preset();
  });
}

/// Whether `args`, which follow NAME, are valid for `subcommand` and do not begin with a path.
bool fits_subcommand(const Subcommand& subcommand, std::vector<std::string> args) {
  args.insert(args.begin(), "--status");  // any action allows options after the operands
  const CommandLine line = parse_command_line(args);
  if (!line.errors.empty()) return false;
  if (!line.name) return true;
  return line.rest.size() < subcommand.max_operands && !line.name->starts_with('/') &&
         !line.name->starts_with('.');
}

void check_subcommand(Settings& settings, const CommandLine& line, const char* search_path) {
  const auto* const subcommand = std::ranges::find_if(
      kSubcommands, [&line](const Subcommand& each) { return is_one_of(*line.name, each.names); });
  if (subcommand == std::end(kSubcommands)) return;

  const std::string hint =
      fmt::format("'{}' was parsed as NAME; did you mean {}?", *line.name, subcommand->usage);
  if (line.rest.empty()) fail("COMMAND is missing: " + hint);

  // Do not warn if the line is evidently a run, because cron would mail the warning every time.
  if (has_run_option(line) || !fits_subcommand(*subcommand, line.rest)) return;
  const std::string& command = line.rest.front();
  if (is_program(command, search_path)) {
    if (!command.contains('/'))
      settings.warnings.push_back(hint + " If not, put -- before COMMAND");
  } else if (command.starts_with('-')) {
    fail("COMMAND is missing: " + hint);
  } else {
    fail(fmt::format("cannot run '{}': no such executable; {}", command, hint),
         config::exec_failure_code(ENOENT));
  }
}

void check_misplaced_option(const CommandLine& line, const char* search_path) {
  if (line.rest.empty()) return;
  const std::string& arg = line.rest.front();
  if (arg.size() < 2 || arg.front() != '-' || is_program(arg, search_path)) return;

  const std::string option = arg.substr(0, option_name_size(arg));
  if (option == "--") fail("-- and COMMAND must be separate arguments");

  const bool name_missing = is_program(*line.name, search_path);
  fail(fmt::format("{} follows NAME '{}', but options go before NAME{}", option, *line.name,
                   name_missing ? "; is NAME missing?" : ""));
}

/// Whether NAME is a relative path: it starts with `./` or `../`, or it is an existing file that
/// has a slash in its name or that COMMAND passes to a shell.
bool is_relative_path(const std::string& name, const std::vector<std::string>& args) {
  if (name.starts_with('/')) return false;
  const std::size_t slash = name.find('/');
  if (is_one_of(name.substr(0, slash), {".", ".."})) return true;

  // Recognize a script that was started with `sh SCRIPT` and re-executes itself under the lock.
  const auto runs_script = [&name](const std::string& shell, const std::string& script) {
    return script == name && launcher_of(shell) == Launcher::shell;
  };
  const bool is_script = std::ranges::adjacent_find(args, runs_script) != args.end();
  return (slash != std::string::npos || is_script) && is_regular_file(name);
}

/// Whether NAME, although it looks like a program or URL, seems to be meant as the lock's name.
bool is_intended_name(Launcher launcher, const CommandLine& line) {
  const std::string& next = line.rest.front();
  if (next == "--" || file_name_of(next) == file_name_of(*line.name)) return true;
  if (line.name_follows_separator) return false;
  if (next == "-c") return launcher != Launcher::shell;
  if (next == "--command") return true;
  return launcher == Launcher::interpreter && !next.contains('/');
}

/// Fails with `problem`, which says what was parsed as NAME, and with the correct `form`.
[[noreturn]] void reject_as_name(std::string_view problem, const char* form = "NAME -- COMMAND") {
  fail(fmt::format("{}; write {}", problem, form));
}

/// Checks for a NAME that is a program that starts another, or a URL. Unrelated jobs would then
/// share a lock, so that is an error unless the rest of `line` indicates that NAME is intended.
void check_launcher(Settings& settings, const CommandLine& line) {
  const bool is_url = redis::is_url(*line.name);
  // Treat a path as a program only in a bin directory; `team/php` or `/var/lock/php` is a name.
  const std::size_t slash = line.name->rfind('/');
  const bool may_be_program =
      slash == std::string::npos || line.name->substr(0, slash).ends_with("bin");
  const Launcher launcher = may_be_program ? launcher_of(*line.name) : Launcher::none;
  if (line.rest.empty() || (!is_url && launcher == Launcher::none)) return;

  const std::string question = is_url ? "is -r missing?" : "is NAME missing?";
  if (!is_intended_name(launcher, line)) {
    reject_as_name(fmt::format("{} '{}' was parsed as NAME", question, *line.name),
                   is_url ? "-r URL NAME -- COMMAND" : "NAME -- COMMAND");
  }
  settings.warnings.push_back(fmt::format("the lock is named '{}': {}", *line.name, question));
}

/// Whether `name` is a program that `search_path` finds, with or without its directory.
bool is_in_search_path(const std::string& name, const char* search_path) {
  const std::string program(file_name_of(name));
  const bool is_found =
      program == name || std::ranges::contains(program_paths(program, search_path), name);
  return is_found && is_program(name, search_path);
}

/// Rejects a line such as `rclone sync a b`, which would run sync(1). There must be no separator.
void check_program_as_name(const CommandLine& line, const char* search_path) {
  const std::string& name = *line.name;
  if (line.rest.empty()) return;

  // A job is often named after its program. A script that locks itself also passes its own path.
  const std::string& command = line.rest.front();
  if (command.contains('/') || command == file_name_of(name)) return;
  if (name.contains('/') && std::ranges::contains(line.rest, name)) return;

  if (is_in_search_path(name, search_path))
    reject_as_name(fmt::format("is NAME missing? The program '{}' was parsed as NAME", name));
}

}  // namespace

void check_assignment_as_name(const CommandLine& line) {
  const std::string& name = *line.name;
  if (is_assignment(name) && !line.has_separator()) {
    reject_as_name(fmt::format("is NAME missing? The assignment '{}=...' was parsed as NAME",
                               name.substr(0, name.find('='))),
                   "NAME -- env VARIABLE=VALUE COMMAND");
  }
}

void check_operands(Settings& settings, const CommandLine& line, config::GetEnv get_env) {
  settings.tree.follows_separator = line.has_separator();
  if (!settings.tree.follows_separator) {
    check_subcommand(settings, line, get_env("PATH"));
    check_misplaced_option(line, get_env("PATH"));
    check_program_as_name(line, get_env("PATH"));
  }

  if (is_relative_path(*line.name, line.rest)) {
    settings.warnings.push_back(
        "NAME is a relative path, and another path to the same file is a different lock; use a "
        "fixed NAME on all hosts");
  }

  check_launcher(settings, line);
}

}  // namespace redlock::cli
