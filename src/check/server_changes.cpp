#include "check/server_changes.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <climits>

#include "base/printable.h"
#include "store/keys.h"

namespace redlock::check {
namespace {

/// Quotes `text` for redis-cli, if necessary.
std::string cli_word(const std::string& text) {
  if (std::ranges::none_of(text, store::needs_cli_quotes)) return text;

  std::string escaped;
  for (const char c : text)
    escaped += store::needs_cli_quotes(c) || c == '\\' ? escaped_byte(c) : std::string{c};
  return '"' + escaped + '"';
}

}  // namespace

std::string keep_settings(const redis::ServerInfo& info,
                          const std::vector<std::string_view>& settings) {
  // The last value of a setting applies, and the command line is read after the file.
  const std::string file = info.field("config_file");
  if (file.empty()) {
    return fmt::format(
        "add this to the end of the server's command line, because it has no configuration "
        "file:\n  --{}",
        fmt::join(settings, " --"));
  }
  return fmt::format(
      "add this to the end of {}, but if a setting is on the server's command line, change it "
      "there:\n  {}",
      printable(file, PATH_MAX), fmt::join(settings, "\n  "));
}

std::string acl_command(const std::string& user, const std::string& rules) {
  return fmt::format("\n  ACL SETUSER {} {}\n", user.empty() ? "default" : cli_word(user), rules);
}

std::string acl_remedy(const std::string& user, const std::string& rules, const char* where) {
  return fmt::format("run this in redis-cli on {}:{}{}", where, acl_command(user, rules),
                     kKeepUser);
}

}  // namespace redlock::check
