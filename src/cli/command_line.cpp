#include "cli/command_line.h"

#include <CLI/App.hpp>
#include <CLI/Config.hpp>
#include <CLI/Formatter.hpp>
#include <algorithm>
#include <iterator>
#include <string_view>

#include "base/text.h"

namespace redlock::cli {
namespace {

/// Inserted into arguments to hide syntax from CLI11. It cannot occur in a real argument.
constexpr char kEscape = '\0';
/// A dummy last argument. An option that receives it as its value is missing its real value.
constexpr std::string_view kEndOfArguments{"\0end", 4};

bool is_option(std::string_view arg) {
  return arg.size() > 1 && arg.front() == '-' && arg != "--";
}

/// Inserts kEscape into `arg` wherever CLI11 would parse it differently from getopt_long(3).
std::string escape(std::string arg) {
  // Append kEscape, or CLI11 would read `--prefix=` as `--prefix` and `--quiet=true` as `--quiet`,
  // and might treat a value in brackets as a list.
  if (arg.contains('=') || arg.ends_with(']')) arg += kEscape;

  // Escape a later dash in short options, or CLI11 would read `-q-json` as `-q --json`.
  const std::size_t dash = arg.find('-', 1);
  if (is_option(arg) && dash != 1 && dash != std::string::npos) arg.insert(dash, 1, kEscape);
  return arg;
}

std::string unescape(std::string arg) {
  std::erase(arg, kEscape);
  return arg;
}

/// The message for an escaped argument that starts with a dash, but matches no option.
std::string unknown_option(const std::string& arg) {
  const std::string name = unescape(arg).substr(0, option_name_size(arg));
  if (name == "--" && arg.starts_with("--")) return "-- and NAME must be separate arguments";
  if (const Option* const option = find_option(name)) {
    const char* const rest = option->value_name.empty() ? "the text after it" : "its value";
    return name + " and " + rest + " must be separate arguments";
  }

  if (const std::string_view error = flock_option_error(name); !error.empty()) {
    // In a word such as -status, the letter was not meant as an option of flock.
    const bool is_word = name.size() == 2 && arg.size() > 3 && !is_digit(arg[3]);
    return is_word ? "unknown option " + name + "; a long option needs two dashes"
                   : std::string(error);
  }

  const std::string hint = suggest(name, Provenance::command_line);
  return "unknown option " + name + (hint.empty() ? "; see --help" : hint);
}

void add_value(CommandLine& line, const Option& option, const std::string& text) {
  const bool is_flag = option.value_name.empty();
  if (text == kEndOfArguments) {
    line.errors.push_back(option.name() + " needs a value; see --help");
  } else if (is_flag && text.ends_with(kEscape)) {
    line.errors.push_back(option.name() + " is a flag and takes no value; see --help");
  }

  if (option.has(kAction)) line.has_action = true;
  if (option.has(kInformation) && line.information == nullptr) line.information = &option;

  std::vector<OptionValue>& values = line.values[&option];
  values.push_back(
      {is_flag ? "1" : unescape(text), Provenance::command_line, option.name(), values.size() + 1});
}

/// Whether one of `args` might name `option`. False positives are harmless.
bool may_occur(const Option& option, const std::vector<std::string_view>& args) {
  for (std::string_view names = option.names; !names.empty();) {
    const std::string_view name = take_field(names, ",");
    for (const std::string_view arg : args) {
      const bool both_short = name[1] != '-' && arg[1] != '-';
      const bool may_match = both_short ? arg.contains(name[1]) : arg.starts_with(name);
      if (may_match) return true;
    }
  }
  return false;
}

void declare_options(CLI::App& app, const std::vector<std::string>& args) {
  std::vector<std::string_view> candidates;
  std::ranges::copy_if(args, std::back_inserter(candidates), is_option);

  app.set_help_flag();
  app.allow_extras()->prefix_command();
  for (const Option& option : all_options()) {
    // Skip options that do not occur: registering all would take most of the time for parsing.
    if (!may_occur(option, candidates)) continue;
    CLI::Option* const added = app.add_option(std::string(option.names));
    added->expected(option.value_name.empty() ? 0 : 1)->take_all();
  }
}

/// Moves the known options before the next operand from `pending` to `line`.
void take_options(CLI::App& app, std::vector<std::string>& pending, CommandLine& line) {
  app.parse(pending);
  for (CLI::Option* const parsed : app.parse_order()) {
    const Option& option = *find_option(parsed->get_name());
    for (const std::string& text : parsed->results()) add_value(line, option, text);
    parsed->clear();  // or a repeated option, which parse_order() lists again, is added twice
  }
}

}  // namespace

bool CommandLine::has_separator() const {
  return !rest.empty() && is_one_of(rest.front(), {"--", "-c", "--command"});
}

CommandLine parse_command_line(const std::vector<std::string>& args) {
  // CLI11 expects the arguments in reverse order.
  std::vector<std::string> pending{std::string(kEndOfArguments)};
  std::transform(args.rbegin(), args.rend(), std::back_inserter(pending), escape);
  const auto at_end = [&] { return pending.size() <= 1; };

  CLI::App app;
  declare_options(app, args);
  CommandLine line;
  for (; !at_end(); pending.pop_back()) {
    if (!line.name || line.has_action) {
      if (is_option(pending.back())) take_options(app, pending, line);
      if (!at_end() && is_option(pending.back())) {
        line.errors.push_back(unknown_option(pending.back()));
        continue;
      }
      if (!at_end() && pending.back() == "--") {
        pending.pop_back();
        if (!line.name) line.name_follows_separator = true;
      }
      if (at_end()) break;
    }

    if (line.name) {
      line.rest.push_back(unescape(pending.back()));
    } else {
      line.name = unescape(pending.back());
    }
  }
  return line;
}

std::size_t option_name_size(std::string_view arg) {
  return arg.starts_with("--") ? take_field(arg, "=: \t\n\v\f\r").size() : 2;
}

}  // namespace redlock::cli
