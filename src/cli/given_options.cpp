#include "cli/given_options.h"

#include <fmt/format.h>

#include <algorithm>
#include <cctype>
#include <initializer_list>
#include <string_view>

#include "base/duration.h"
#include "base/printable.h"
#include "base/text.h"
#include "cli/option_names.h"
#include "config/exit_code.h"

namespace redlock::cli {
namespace {

/// The long names of those that environment and file may give.
std::vector<std::string> preset_names() {
  std::vector<std::string> names;
  for (const OptionInfo& option : all_options()) {
    if (can_be_preset(option)) names.emplace_back(option.long_name);
  }
  return names;
}

/// What to write instead of `option`, which other tools have or which cannot stand where it is;
/// nullptr if we do not know.
const char* counterpart(std::string_view option) {
  struct Foreign {
    std::initializer_list<std::string_view> names;
    const char* ours;
  };
  static const Foreign kForeign[] = {
      {{"--host", "--hostname", "--port", "-p", "--url", "--server", "--servers"},
       "a server is -r redis://HOST:PORT, or REDLOCK_RUN_REDIS"},
      {{"--password", "--pass", "-a", "--auth"},
       "a password is --password-file FILE, or REDLOCK_RUN_PASSWORD"},
      {{"-c", "--command"}, "-c goes after NAME, as in: redlock-run job -c 'a && b'"},
      {{"-s", "--shared"}, "a lock has one holder; --slots N lets N runs have it at a time"},
      {{"-u", "--unlock"}, "the lock is released when COMMAND ends; --break NAME takes it away"},
      {{"--config"}, "a file cannot name another one"},
  };
  for (const Foreign& foreign : kForeign) {
    if (std::find(foreign.names.begin(), foreign.names.end(), option) != foreign.names.end()) {
      return foreign.ours;
    }
  }
  return nullptr;
}

/// What to say behind `written`, which is none of `known`; `option`: as a flag.
std::string hint_for(const std::string& option, std::string_view written,
                     const std::vector<std::string>& known) {
  const OptionInfo* const same = find_option(option);
  const std::string name(same == nullptr ? "" : same->long_name);
  // flock's name for an option of ours.
  const bool is_alias = same != nullptr && option != "--" + name;
  for (const std::string& word : known) {
    const bool is_meant = is_alias && (word == name || word == environment_name(name));
    if (is_meant) return "; did you mean " + word + "?";
  }
  const char* const other = counterpart(option);
  return other != nullptr ? std::string("; ") + other : suggestion(written, known);
}

UsageError unknown_option(const std::string& name) {
  std::vector<std::string> known;
  for (const OptionInfo& one : all_options()) known.push_back("--" + std::string(one.long_name));
  // One letter is near to any other.
  const std::string hint = hint_for(name, name.starts_with("--") ? name : "", known);
  return {config::kExitUsage,
          fmt::format("unknown option {}{}", name, hint.empty() ? "; see --help" : hint)};
}

/// A preset value without the quotes around it, which systemd removes and docker keeps, and without
/// the end of a Windows line. A password command keeps its quotes for the shell. So does a prefix,
/// and it is refused: the released version would make another key of it on other hosts.
std::string as_meant(std::string value, std::string_view long_name) {
  if (value.ends_with('\r')) value.pop_back();
  if (value.size() < 2 || long_name == "prefix" || long_name == "password-command") return value;
  const char quote = value.front();
  const bool quoted = (quote == '"' || quote == '\'') && value.find(quote, 1) == value.size() - 1;
  return quoted ? value.substr(1, value.size() - 2) : value;
}

}  // namespace

std::vector<std::string> unknown_variables(char* const* environment) {
  std::vector<std::string> unknown;
  std::vector<std::string> known;
  for (; *environment != nullptr; ++environment) {
    const std::string_view entry = *environment;
    if (!entry.starts_with("REDLOCK_RUN_")) continue;
    const std::string name(entry.substr(0, entry.find('=')));
    if (known.empty()) {
      known = {"REDLOCK_RUN_PASSWORD", "REDLOCK_RUN_SENTINEL_PASSWORD"};
      for (const std::string& option : preset_names()) known.push_back(environment_name(option));
    }
    if (std::find(known.begin(), known.end(), name) != known.end()) continue;
    std::string option = "--" + name.substr(std::string_view("REDLOCK_RUN_").size());
    std::transform(option.begin(), option.end(), option.begin(),
                   [](unsigned char c) { return static_cast<char>(std::tolower(c)); });
    unknown.push_back(fmt::format("{}: unknown variable, ignored{}", printable(name),
                                  hint_for(option, name, known)));
  }
  return unknown;
}

/// A file that is named has to be there.
void GivenOptions::read_file() {
  const std::optional<Given> named = last("config");
  const std::string path =
      named ? named->value : usual_config(get_env_("XDG_CONFIG_HOME"), get_env_("HOME"));
  if (path.empty()) return;
  Result<std::vector<ConfigLine>> lines = read_config(path);
  if (!lines.ok()) return fail(lines.error().message, config::kExitConfig);
  const std::vector<std::string> names = preset_names();
  for (const ConfigLine& line : lines.value()) {
    const bool known = std::find(names.begin(), names.end(), line.name) != names.end();
    // A file may be called "job #1"; a URL has no blank. A shell knows comments of its own.
    const char* const mark = line.name == "redis" ? " #" : " # ";
    const bool comment = line.value.find(mark) != std::string::npos && line.name != "prefix" &&
                         line.name != "password-command";
    if (comment) {
      return fail(fmt::format("{}: {}: put the comment on a line of its own", line.place,
                              printable(line.name)),
                  config::kExitConfig);
    }
    if (known && line.name != "config") continue;
    return fail(fmt::format("{}: '{}' is no option that can stand here{}", line.place,
                            printable(line.name), hint_for("--" + line.name, line.name, names)),
                config::kExitConfig);
  }
  file_ = std::move(lines).value();
}

std::vector<const WrittenOption*> GivenOptions::written(std::string_view long_name) const {
  std::vector<const WrittenOption*> all;
  for (const WrittenOption& one : line_.options) {
    if (one.info->long_name == long_name) all.push_back(&one);
  }
  return all;
}

std::vector<Given> GivenOptions::given(std::string_view long_name) const {
  std::vector<Given> all;
  for (const WrittenOption* one : written(long_name)) {
    if (one->value) all.push_back({*one->value, Origin::flag, "--" + std::string(long_name)});
  }
  if (!all.empty()) return all;
  const std::string variable = environment_name(long_name);
  const char* const text = get_env_(variable.c_str());
  // An empty variable is as good as none, but for the one option that may be empty.
  if (text != nullptr && (*text != '\0' || long_name == "prefix")) {
    return {{as_meant(text, long_name), Origin::environment, variable}};
  }
  for (const ConfigLine& line : file_) {
    if (line.name != long_name) continue;
    all.push_back({as_meant(line.value, long_name), Origin::file, line.place + ": " + line.name});
  }
  return all;
}

std::optional<Given> GivenOptions::last(std::string_view long_name) const {
  const std::vector<Given> all = given(long_name);
  return all.empty() ? std::nullopt : std::optional(all.back());
}

GivenOptions::Times GivenOptions::times(std::string_view long_name) {
  const int count = static_cast<int>(written(long_name).size());
  if (count > 0) return {count, Origin::flag};
  const std::optional<Given> given = last(long_name);
  if (!given) return {};
  const std::string& value = given->value;
  if (value == "0" || value == "false" || value == "no" || value == "off") return {};
  if (value == "1" || value == "true" || value == "yes" || value == "on") {
    return {1, given->origin};
  }
  if (value == "2" && long_name == "verbose") return {2, given->origin};
  reject(*given, "is neither 1 nor 0");
  return {};
}

void GivenOptions::fail(std::string message, int code) {
  if (!mistake_) mistake_ = UsageError{code, std::move(message)};
}

void GivenOptions::reject(const Given& given, const std::string& why) {
  fail(fmt::format("{}: '{}' {}", given.source, given.value, why),
       given.origin == Origin::file ? config::kExitConfig : config::kExitUsage);
}

std::optional<Duration> GivenOptions::duration(std::string_view long_name) {
  const std::optional<Given> given = last(long_name);
  if (!given) return std::nullopt;
  const std::optional<Duration> span = parse_duration(given->value);
  if (!span) {
    reject(*given, "is not a duration below 290 years; write 10, 0.5, 500ms, 30s, 2m, 1h30m or 1d");
  }
  return span;
}

std::optional<std::int64_t> GivenOptions::number(std::string_view long_name, std::int64_t least,
                                                 std::int64_t most) {
  const std::optional<Given> given = last(long_name);
  if (!given) return std::nullopt;
  const auto number = whole_number<std::int64_t>(given->value);
  if (number && *number >= least && *number <= most) return number;
  reject(*given, fmt::format("is not a number from {} to {}", least, most));
  return std::nullopt;
}

std::optional<std::variant<Information, UsageError>> GivenOptions::parse(
    const std::vector<std::string>& args) {
  line_ = split_command_line(args);
  // Help goes before everything that is wrong beside it.
  for (const WrittenOption& one : line_.options) {
    if (one.name == "-h" && line_.name && !line_.acts) {
      // redis-cli's -h HOST, for which a job would not run, and nobody would know.
      return UsageError{config::kExitUsage,
                        "-h is --help; a server is written as -r redis://HOST:PORT"};
    }
    if (one.name == "-h") return Information::daily_help;
    if (one.name == "--help") return Information::all_help;
    if (one.name == "-V" || one.name == "--version") return Information::version;
  }
  for (const WrittenOption& one : line_.options) {
    if (one.info == nullptr) return unknown_option(one.name);
    const bool takes_value = one.info->type != nullptr;
    if (takes_value == one.value.has_value()) continue;
    return UsageError{config::kExitUsage,
                      fmt::format("--{} {}; see --help", one.info->long_name,
                                  takes_value ? "needs a value" : "is a flag and takes no value")};
  }
  read_file();
  return std::nullopt;
}

}  // namespace redlock::cli
