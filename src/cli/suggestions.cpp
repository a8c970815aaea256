// Hints for unknown options, variables and configuration keys.
#include <algorithm>
#include <cstddef>
#include <numeric>
#include <utility>
#include <vector>

#include "base/text.h"
#include "cli/option_table.h"

namespace redlock::cli {
namespace {

/// Advice for options of other tools, and for our own options in the wrong place.
constexpr std::pair<std::string_view, std::string_view> kHints[] = {
    {"--host,--hostname,--port,-p,--url,--server,--servers",
     "use -r redis://HOST:PORT or REDLOCK_RUN_REDIS"},
    {"--password,--pass,-a,--auth", "use --password-file FILE or REDLOCK_RUN_PASSWORD"},
    {"-c,--command", "-c goes after NAME, as in: redlock-run job -c 'a && b'"},
    {"-s,--shared", "locks are exclusive; use --slots N to allow N concurrent holders"},
    {"-u,--unlock", "the lock is released when COMMAND exits; use --break NAME to force a release"},
    {"--config", "a configuration file cannot include another"},
    {"-=", "a flag takes no value"},  // the remainder of `-q=1`
};

std::string spelling(const Option& option, Origin origin) {
  if (origin == Origin::command_line) return option.name();
  return origin == Origin::file ? option.key() : option.variable();
}

/// The Damerau-Levenshtein distance (optimal string alignment).
std::size_t edit_distance(std::string_view a, std::string_view b) {
  std::vector<std::size_t> before;
  std::vector<std::size_t> last(b.size() + 1);
  std::iota(last.begin(), last.end(), std::size_t{0});
  for (std::size_t i = 1; i <= a.size(); ++i) {
    std::vector<std::size_t> row(b.size() + 1, i);
    for (std::size_t j = 1; j <= b.size(); ++j) {
      const std::size_t change = a[i - 1] == b[j - 1] ? 0 : 1;
      row[j] = std::min({last[j] + 1, row[j - 1] + 1, last[j - 1] + change});
      const bool swapped = i > 1 && j > 1 && a[i - 1] == b[j - 2] && a[i - 2] == b[j - 1];
      if (swapped) row[j] = std::min(row[j], before[j - 2] + 1);
    }
    before = std::exchange(last, std::move(row));
  }
  return last.back();
}

/// The long options, variables or configuration keys to suggest, depending on `origin`.
std::vector<std::string> known_names(Origin origin) {
  std::vector<std::string> names;
  if (origin == Origin::environment)
    names = {"REDLOCK_RUN_PASSWORD", "REDLOCK_RUN_SENTINEL_PASSWORD"};
  for (const Option& option : all_options()) {
    if (origin == Origin::command_line ? option.name().starts_with("--")
                                       : option.is_presettable()) {
      names.push_back(spelling(option, origin));
    }
  }
  return names;
}

}  // namespace

std::string suggest(std::string_view typed, std::string_view as_option, Origin origin) {
  for (const auto& [names, hint] : kHints) {
    if (in_comma_list(as_option, names)) return std::string("; ").append(hint);
  }
  for (const Option& option : all_options()) {
    if (origin != Origin::command_line && option.name() == as_option && !option.is_presettable())
      return "; this option is valid only on the command line";
  }
  std::string best;
  std::size_t limit = typed.size() / 3 + 1;
  for (const std::string& name : known_names(origin)) {
    const std::size_t distance = edit_distance(typed, name);
    if (distance >= std::min(limit, name.size())) continue;
    limit = distance;
    best = name;
  }
  // For an alias, suggest the main name, because aliases are valid only on the command line.
  for (const Option& option : all_options()) {
    if (as_option != option.name() && in_comma_list(as_option, option.names))
      best = spelling(option, origin);
  }
  return best.empty() ? "" : "; did you mean " + best + "?";
}

}  // namespace redlock::cli
