// Option values from the configuration file: `key = value` lines, where the keys are long option
// names. Values are never expanded or executed.
#include <fmt/format.h>
#include <sys/stat.h>

#include <algorithm>
#include <cstddef>
#include <string_view>
#include <vector>

#include "base/files.h"
#include "base/printable.h"
#include "base/result.h"
#include "base/text.h"
#include "base/unicode.h"
#include "cli/presets.h"

namespace redlock::cli {
namespace {

constexpr const char* kFileName = "redlock-run.conf";
constexpr std::size_t kMaxFileSize = std::size_t{1} << 20U;

struct ConfigLine {
  std::string key;  ///< normalized
  std::string value;
  std::string location;  ///< FILE:LINE, for messages
};

/// Reads the file's `key = value` lines, skipping blank lines and those that begin with `#`. On
/// error, calls fail() with a message that names the file and, for a syntax error, the line.
std::vector<ConfigLine> read_config(const std::string& path) {
  const std::string shown = printable(path);
  const Result<std::string> content = read_text_file(path, kMaxFileSize);
  if (!content)
    fail(fmt::format("cannot read {}: {}", shown, content.error().message), config::kExitConfig);

  std::string_view rest = content.value();
  std::vector<ConfigLine> lines;
  int number = 0;
  while (!rest.empty()) {
    const std::string_view text = take_field(rest, "\n");
    const std::string location = fmt::format("{}:{}", shown, ++number);
    const std::string_view line = trim_spaces(text);
    if (line.empty() || line.front() == '#') continue;

    const std::size_t equals = line.find('=');
    if (equals == std::string_view::npos || equals == 0) {
      fail(fmt::format("{}: syntax error; expected key = value", location), config::kExitConfig);
    }
    lines.push_back({.key = normalize_key(trim_spaces(line.substr(0, equals))),
                     .value = std::string(trim_spaces(line.substr(equals + 1))),
                     .location = location});
  }
  return lines;
}

/// The text of a value from the file, without quotes and without a trailing comment. Rejects the
/// value if a comment cannot be distinguished from it.
std::string file_text(const OptionValue& value, const Option& option) {
  const std::string& text = value.text;
  if (text.empty() || option.has(kVerbatim)) return text;

  const bool starts_with_quote = text[0] == '"' || text[0] == '\'';
  const std::size_t end = text.find(text[0], 1);
  if (starts_with_quote && end != std::string::npos) {
    const std::string_view rest = trim_blanks(std::string_view(text).substr(end + 1));
    if (rest.empty() || rest.front() == '#') return text.substr(1, end - 1);
  }

  // Keep a '#' in a path, because "job #1" is a valid file name, but reject the ambiguous " # ".
  const bool is_cgroup_path = option.key() == "cgroup" && text.find('/') < text.find('#');
  if (is_one_of(option.value_name, {"FILE", "DIR"}) || is_cgroup_path) {
    if (!text.contains(" # ")) return text;
    value.reject(
        "'#' may be part of the path; put the path in quotes, or the comment on a line of its own");
  }

  for (std::size_t i = 1; i < text.size(); ++i) {
    const bool is_comment_sign = text[i] == '#' || text[i] == ';';
    const bool follows_blank = text[i - 1] == ' ' || text[i - 1] == '\t';
    if (!is_comment_sign || !follows_blank) continue;

    // After a URL, reject a "comment" that may be the rest of a password, or ';' and another URL.
    const bool may_continue_url = text[i] == ';' || text.find('@', i) < text.find(' ', i);
    if (option.value_name == "URL" && may_continue_url)
      value.reject("put the comment on a line of its own, and separate URLs with spaces");
    return std::string(trim_blanks(std::string_view(text).substr(0, i)));
  }
  return text;
}

/// Whether `text` has a URL with credentials or a password setting, as after a lost line break.
bool has_credentials(std::string_view text) {
  const std::size_t scheme_end = std::min(text.find("://"), text.size());
  if (text.find('@', scheme_end) != std::string_view::npos) return true;

  while (text.contains('=')) {
    const std::string key = normalize_key(trim_spaces(take_field(text, "=")));
    if (key.ends_with("password") || key.ends_with("password-command")) return true;
  }
  return false;
}

const Option& option_for(const ConfigLine& line) {
  for (const Option& option : all_options()) {
    if (option.is_presettable() && !option.has(kNotInFile) && option.key() == line.key)
      return option;
  }

  fail(fmt::format("{}: unknown configuration key{}", line.location,
                   suggest("--" + line.key, Provenance::file)),
       config::kExitConfig);
}

}  // namespace

std::string normalize_key(std::string_view name) {
  if (name.starts_with("export ")) name = trim_spaces(name.substr(7));
  std::string text = ascii_lower(name);
  std::ranges::replace(text, '_', '-');
  for (const std::string_view start : {"redlock-run-", "--"}) {
    if (text.starts_with(start)) text.erase(0, start.size());
  }
  return text;
}

std::string find_default_config(const char* config_home, const char* home) {
  std::string user_file;
  if (or_empty(config_home).starts_with('/')) {
    user_file = fmt::format("{}/{}", config_home, kFileName);
  } else if (or_empty(home).starts_with('/')) {
    user_file = fmt::format("{}/.config/{}", home, kFileName);
  }

  for (const std::string& path : {user_file, std::string("/etc/") + kFileName}) {
    // Use lstat, so that a dangling symlink is reported as unreadable instead of being skipped.
    struct stat file{};
    if (!path.empty() && ::lstat(path.c_str(), &file) == 0) return path;
  }
  return {};
}

OptionValues file_values(const std::string& path) {
  OptionValues values;
  for (const ConfigLine& line : read_config(path)) {
    const Option& option = option_for(line);
    OptionValue value{line.value, Provenance::file, line.location + ": " + line.key};
    value.text = file_text(value, option);

    // Reject credentials in other settings, because messages and key names would expose them.
    if (!option.has(kMayHavePassword) && has_credentials(value.text))
      value.reject("the value contains credentials; put each setting on a line of its own");
    values[&option].push_back(value);
  }
  return values;
}

}  // namespace redlock::cli
