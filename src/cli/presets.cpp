#include "cli/presets.h"

#include <fmt/format.h>

#include <algorithm>
#include <string_view>

#include "base/printable.h"
#include "cli/config_file.h"
#include "cli/suggestions.h"

namespace redlock::cli {
namespace {

/// Strips the CR of a Windows line ending, and enclosing quotes, which systemd removes from an
/// environment file but Docker keeps.
std::string unquote(std::string text, const Option& option) {
  if (text.ends_with('\r')) text.pop_back();
  if (text.size() < 2 || option.has(kVerbatim)) return text;
  const char quote = text.front();
  const bool quoted = (quote == '"' || quote == '\'') && text.find(quote, 1) == text.size() - 1;
  return quoted ? text.substr(1, text.size() - 2) : text;
}

const Option& option_for(const ConfigLine& line) {
  for (const Option& option : all_options()) {
    if (option.is_presettable() && !option.has(kNotInFile) && option.key() == line.key)
      return option;
  }
  fail(fmt::format("{}: unknown configuration key '{}'{}", line.location, printable(line.key),
                   suggest(line.key, "--" + line.key, Origin::file)),
       config::kExitConfig);
}

}  // namespace

OptionValues environment_values(config::GetEnv get_env) {
  OptionValues values;
  for (const Option& option : all_options()) {
    if (option.has(kInformation)) continue;
    const std::string variable = option.variable();
    const char* const text = get_env(variable.c_str());
    if (text == nullptr || (*text == '\0' && !option.has(kAllowEmpty))) continue;
    values[&option].push_back({unquote(text, option), Origin::environment, variable});
  }
  return values;
}

OptionValues file_values(const std::string& path) {
  const Result<std::vector<ConfigLine>> lines = read_config(path);
  if (!lines) fail(lines.error().message, config::kExitConfig);
  OptionValues values;
  for (const ConfigLine& line : lines.value()) {
    const Option& option = option_for(line);
    const OptionValue value{unquote(line.value, option), Origin::file,
                            line.location + ": " + line.key};
    // "job #1" is a valid file name, but a URL cannot contain a space.
    const char* const comment = option.value_name == "URL" ? " #" : " # ";
    if (!option.has(kVerbatim) && line.value.find(comment) != std::string::npos) {
      value.reject("put the comment on a line of its own");
    }
    values[&option].push_back(value);
  }
  return values;
}

std::vector<std::string> unknown_variables(char* const* environment) {
  std::vector<std::string> warnings;
  std::vector<std::string> known;
  for (; *environment != nullptr; ++environment) {
    const std::string_view entry = *environment;
    if (!entry.starts_with(kVariablePrefix)) continue;
    const std::string_view name = entry.substr(0, entry.find('='));
    if (known.empty()) known = known_names(Origin::environment);
    if (std::find(known.begin(), known.end(), name) != known.end()) continue;
    const std::string key = normalize_key(name);
    warnings.push_back(fmt::format("{}: unknown variable, ignored{}", printable(name),
                                   suggest(name, "--" + key, Origin::environment)));
  }
  return warnings;
}

}  // namespace redlock::cli
