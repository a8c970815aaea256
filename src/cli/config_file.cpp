#include "cli/config_file.h"

#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstddef>
#include <string_view>

#include "base/printable.h"
#include "base/small_file.h"
#include "base/text.h"

namespace redlock::cli {
namespace {

constexpr const char* kFileName = "redlock-run.conf";
constexpr std::size_t kMaxFileSize = std::size_t{1} << 20U;

/// Also trims no-break spaces, which are common in text copied from a web page.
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

/// Converts CR LF and CR to LF.
std::string normalize_newlines(const std::string& text) {
  std::string normalized;
  for (std::size_t i = 0; i < text.size(); ++i) {
    const bool is_crlf = text[i] == '\r' && i + 1 < text.size() && text[i + 1] == '\n';
    if (!is_crlf) normalized += text[i] == '\r' ? '\n' : text[i];
  }
  return normalized;
}

}  // namespace

std::string normalize_key(std::string_view name) {
  if (name.starts_with("export ")) name = trimmed(name.substr(7));
  std::string text = ascii_lower(name);
  std::ranges::replace(text, '_', '-');
  for (const std::string_view start : {"redlock-run-", "--"}) {
    if (text.starts_with(start)) text.erase(0, start.size());
  }
  return text;
}

Result<std::vector<ConfigLine>> read_config(const std::string& path) {
  const std::string shown = printable(path);
  const Result<std::string> content = read_small_file(path, kMaxFileSize);
  if (!content.ok()) {
    const bool denied = ::access(path.c_str(), R_OK) != 0 && errno == EACCES;
    return Error{
        fmt::format("cannot read {}: {}{}", shown, content.error().message,
                    denied ? "; grant this user read permission, or use --config FILE" : "")};
  }
  if (content.value().find('\0') != std::string::npos) {
    return Error{fmt::format("{} is binary or UTF-16; save it as UTF-8", shown)};
  }
  const std::string normalized = normalize_newlines(content.value());
  std::string_view rest = normalized;
  std::vector<ConfigLine> lines;
  int number = 0;
  while (!rest.empty()) {
    std::string_view text = take_field(rest, "\n");
    const std::string location = fmt::format("{}:{}", shown, ++number);
    if (number == 1 && text.starts_with("\xEF\xBB\xBF")) text.remove_prefix(3);  // UTF-8 BOM
    const std::string_view line = trimmed(text);
    if (line.empty() || line.front() == '#') continue;
    const std::size_t equals = line.find('=');
    if (equals == std::string_view::npos || equals == 0) {
      return Error{fmt::format("{}: syntax error; expected key = value", location)};
    }
    lines.push_back({.key = normalize_key(trimmed(line.substr(0, equals))),
                     .value = std::string(trimmed(line.substr(equals + 1))),
                     .location = location});
  }
  return lines;
}

std::string find_default_config(const char* config_home, const char* home) {
  const auto is_set = [](const char* text) { return text != nullptr && *text == '/'; };
  std::string user_file;
  if (is_set(config_home)) {
    user_file = fmt::format("{}/{}", config_home, kFileName);
  } else if (is_set(home)) {
    user_file = fmt::format("{}/.config/{}", home, kFileName);
  }
  for (const std::string& path : {user_file, std::string("/etc/") + kFileName}) {
    // lstat, so that a dangling symlink is reported as unreadable instead of being skipped.
    struct stat file{};
    if (!path.empty() && ::lstat(path.c_str(), &file) == 0) return path;
  }
  return {};
}

}  // namespace redlock::cli
