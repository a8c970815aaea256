#include "cli/config_file.h"

#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cctype>
#include <cerrno>
#include <cstddef>
#include <string_view>

#include "base/printable.h"
#include "base/small_file.h"
#include "base/text.h"

namespace redlock::cli {
namespace {

constexpr const char* kFileName = "redlock-run.conf";
constexpr std::size_t kFileMost = std::size_t{1} << 20U;

/// Without blanks at its ends; a no-break space, as copied from a web page, is one.
std::string_view trimmed(std::string_view text) {
  constexpr std::string_view kBlanks[] = {" ", "\t", "\xC2\xA0"};
  for (bool again = true; again;) {
    again = false;
    for (const std::string_view blank : kBlanks) {
      if (text.starts_with(blank)) {
        text.remove_prefix(blank.size());
      } else if (text.ends_with(blank)) {
        text.remove_suffix(blank.size());
      } else {
        continue;
      }
      again = true;
    }
  }
  return text;
}

/// Windows ends lines with CR LF, old Macs with CR.
std::string with_plain_line_ends(const std::string& text) {
  std::string plain;
  for (std::size_t i = 0; i < text.size(); ++i) {
    const bool of_windows = text[i] == '\r' && i + 1 < text.size() && text[i + 1] == '\n';
    if (!of_windows) plain += text[i] == '\r' ? '\n' : text[i];
  }
  return plain;
}

/// The long name of the option that is meant by `name`: people also write it as in the environment,
/// `export REDLOCK_RUN_MAX_RUN`, and in capitals.
std::string option_name(std::string_view name) {
  if (name.starts_with("export ")) name = trimmed(name.substr(7));
  std::string text(name);
  std::transform(text.begin(), text.end(), text.begin(), [](unsigned char c) {
    return c == '_' ? '-' : static_cast<char>(std::tolower(c));
  });
  for (const std::string_view start : {"redlock-run-", "--"}) {
    if (text.starts_with(start)) text.erase(0, start.size());
  }
  return text;
}

}  // namespace

Result<std::vector<ConfigLine>> read_config(const std::string& path) {
  const std::string shown = printable(path);
  const Result<std::string> content = read_small_file(path, kFileMost);
  if (!content.ok()) {
    const bool forbidden = ::access(path.c_str(), R_OK) != 0 && errno == EACCES;
    return Error{
        fmt::format("cannot read {}: {}{}", shown, content.error().message,
                    forbidden ? "; let this user read it, or name another file by --config" : "")};
  }
  if (content.value().find('\0') != std::string::npos) {
    return Error{fmt::format("{} is no plain text, or saved as UTF-16: save it as UTF-8", shown)};
  }
  const std::string plain = with_plain_line_ends(content.value());
  std::string_view rest = plain;
  std::vector<ConfigLine> lines;
  int number = 0;
  while (!rest.empty()) {
    std::string_view text = take_piece(rest, "\n");
    const std::string place = fmt::format("{}:{}", shown, ++number);
    if (number == 1 && text.starts_with("\xEF\xBB\xBF")) text.remove_prefix(3);  // of editors
    const std::string_view line = trimmed(text);
    if (line.empty() || line.front() == '#') continue;
    const std::size_t equals = line.find('=');
    if (equals == std::string_view::npos || equals == 0) {
      return Error{fmt::format("{}: not a line of the form name = value", place)};
    }
    lines.push_back({.name = option_name(trimmed(line.substr(0, equals))),
                     .value = std::string(trimmed(line.substr(equals + 1))),
                     .place = place});
  }
  return lines;
}

std::string usual_config(const char* config_home, const char* home) {
  const auto is_set = [](const char* text) { return text != nullptr && *text == '/'; };
  std::string own;
  if (is_set(config_home)) {
    own = fmt::format("{}/{}", config_home, kFileName);
  } else if (is_set(home)) {
    own = fmt::format("{}/.config/{}", home, kFileName);
  }
  for (const std::string& path : {own, std::string("/etc/") + kFileName}) {
    // One that is there and cannot be read, such as a link to nowhere, is told of when it is read.
    struct stat file{};
    if (!path.empty() && ::lstat(path.c_str(), &file) == 0) return path;
  }
  return {};
}

}  // namespace redlock::cli
