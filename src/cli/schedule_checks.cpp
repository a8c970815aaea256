// Detects a value of --schedule that the shell has split, because its quotes are missing.
#include <fmt/format.h>

#include <algorithm>
#include <cstddef>
#include <string>
#include <vector>

#include "base/assert.h"
#include "base/result.h"
#include "cli/command_line.h"
#include "cli/settings.h"
#include "schedule/syntax.h"
#include "schedule/time_zone.h"

namespace redlock::cli {
namespace {

/// Whether `text` is a valid schedule. Its zone must have a file, because a name such as `web1` is
/// also a valid POSIX TZ string.
bool is_schedule(const std::string& text) {
  const Result<schedule::ParsedSchedule> parsed = schedule::parse_schedule(text);
  if (!parsed) return false;
  const std::string& zone = parsed.value().zone;
  return zone.empty() || schedule::is_utc_name(zone) ||
         schedule::read_zone_file(schedule::zone_path(zone)).has_value();
}

}  // namespace

void check_schedule_quotes(const Settings& settings, const CommandLine& line,
                           const std::vector<std::string>& args) {
  const bool is_run = settings.action == config::Action::run;
  const bool has_only_name =
      is_run ? line.has_separator() : line.rest.empty() && settings.action != config::Action::check;
  if (!settings.schedule || has_only_name || !is_schedule(*settings.schedule)) return;

  std::string text = *settings.schedule;
  auto next = std::ranges::find_if(
      args, [&text](const std::string& arg) { return arg == text || arg == "--schedule=" + text; });
  RR_ASSERT(next != args.end());

  std::string longest;
  // The longest expression is that of cron, with one word for each field.
  for (std::size_t words = 1; words < schedule::kFieldCount; ++words) {
    ++next;
    if (next == args.end()) break;
    text.append(" ").append(*next);
    if (is_schedule(text)) longest = text;
  }
  if (longest.empty()) return;

  std::string message = fmt::format(
      "--schedule: the expression ends after '{}'; put all of it in quotes, as in --schedule '{}'",
      *settings.schedule, longest);
  if (is_run) {
    message += fmt::format(", or put -- after '{}' if that is NAME", line.name.value_or(""));
  }
  fail(message);
}

}  // namespace redlock::cli
