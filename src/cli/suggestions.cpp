// Hints for unknown options, variables and configuration keys.
#include <cstddef>
#include <span>
#include <string_view>
#include <vector>

#include "base/text.h"
#include "cli/option_table.h"
#include "cli/presets.h"

namespace redlock::cli {
namespace {

struct Hint {
  WordList names;
  std::string_view text;
};

constexpr WordList kServerNames = {"--host",       "--hostname",  "--port",    "-p",
                                   "--url",        "--server",    "--servers", "--redis-url",
                                   "--redis-host", "--redis-port"};
constexpr WordList kPasswordNames = {"--password", "--pass", "-a", "--auth", "--redis-password"};

/// Replaces the advice of kHints in the configuration file.
constexpr Hint kFileHints[] = {
    {kServerNames, "use redis = redis://HOST:PORT"},
    {{"--key-prefix", "--lock-prefix"}, "use prefix = STRING"},
    {{"--config-file"}, "a configuration file cannot include another"},
    {kPasswordNames, "use redis = redis://:PASSWORD@HOST, or password-file = FILE"},
};

/// Advice for options of other tools, and for our own options in the wrong place.
constexpr Hint kHints[] = {
    {kServerNames, "use -r redis://HOST:PORT or REDLOCK_RUN_REDIS"},
    {kPasswordNames, "use --password-file FILE"},
    {{"--key-prefix", "--lock-prefix"}, "use --prefix or REDLOCK_RUN_PREFIX"},
    {{"--config-file"}, "use --config or REDLOCK_RUN_CONFIG"},
    {{"--cron"}, "use --schedule EXPR on the command line"},
    {{"--config"}, "a configuration file cannot include another"},
    {{"-="}, "a flag takes no value"},  // the remainder of `-q=1`
};

/// Complete messages for the options of flock(1) that cannot precede NAME.
constexpr Hint kFlockErrors[] = {
    {{"-c", "--command"}, "-c goes after NAME, as in: redlock-run job -c 'a && b'"},
    // Do not suggest --slots: its holders do not exclude a run without it.
    {{"-s", "--shared"}, "there is no shared lock; omit -s or --shared to take the exclusive lock"},
    {{"-u", "--unlock"},
     "there is no descriptor form, and therefore no -u or --unlock: the lock is released when "
     "COMMAND exits; see \"Shell scripts\" in redlock-run-convert(7), or use --break NAME to "
     "remove the lock of another run"},
};

std::string_view find_hint(std::span<const Hint> hints, std::string_view option) {
  for (const auto& [names, hint] : hints) {
    if (is_one_of(option, names)) return hint;
  }
  return {};
}

std::string spelling(const Option& option, Provenance provenance) {
  if (provenance == Provenance::command_line) return option.name();
  return provenance == Provenance::file ? option.key() : option.variable();
}

/// Whether `a` and `b` are equal except for one wrong, missing or extra character, or one swap of
/// neighbors. With two such edits, many unrelated words would match, such as `force` and `forget`.
bool is_typo(std::string_view a, std::string_view b) {
  while (!a.empty() && !b.empty() && a.front() == b.front()) {
    a.remove_prefix(1);
    b.remove_prefix(1);
  }
  while (!a.empty() && !b.empty() && a.back() == b.back()) {
    a.remove_suffix(1);
    b.remove_suffix(1);
  }

  if (a.size() <= 1 && b.size() <= 1) return true;
  return a.size() == 2 && b.size() == 2 && a[0] == b[1] && a[1] == b[0];
}

bool is_abbreviation(std::string_view key, std::string_view known) {
  constexpr std::size_t kMinAbbreviation = 3;
  return key.size() >= kMinAbbreviation && known.starts_with(key);
}

/// The long options, variables or configuration keys to suggest, depending on `provenance`.
std::vector<std::string> known_names(Provenance provenance) {
  std::vector<std::string> names;
  if (provenance == Provenance::environment)
    names = {"REDLOCK_RUN_PASSWORD", "REDLOCK_RUN_SENTINEL_PASSWORD"};
  for (const Option& option : all_options()) {
    const bool is_candidate = provenance == Provenance::command_line
                                  ? option.name().starts_with("--")
                                  : option.is_presettable();
    if (is_candidate) names.push_back(spelling(option, provenance));
  }
  return names;
}

/// The only known name that `key` mistypes or, failing that, abbreviates; otherwise empty.
std::string similar_name(const std::string& key, Provenance provenance) {
  std::vector<std::string> mistyped;
  std::vector<std::string> abbreviated;
  for (const std::string& name : known_names(provenance)) {
    const std::string known = normalize_key(name);
    if (is_typo(key, known)) mistyped.push_back(name);
    if (is_abbreviation(key, known)) abbreviated.push_back(name);
  }

  const std::vector<std::string>& found = mistyped.empty() ? abbreviated : mistyped;
  return found.size() == 1 ? found.front() : "";
}

}  // namespace

std::vector<const Option*> similar_options(std::string_view key) {
  const std::string as_option = std::string("--").append(key);
  std::vector<const Option*> similar;
  for (const Option& option : all_options()) {
    if (option.has(kAction | kInformation)) continue;
    const std::string known = option.key();
    if (is_typo(key, known) || is_abbreviation(key, known) ||
        in_comma_list(as_option, option.names))
      similar.push_back(&option);
  }
  return similar;
}

std::string_view flock_option_error(std::string_view option) {
  return find_hint(kFlockErrors, option);
}

std::string suggest(std::string_view as_option, Provenance provenance) {
  const std::string_view file_hint =
      provenance == Provenance::file ? find_hint(kFileHints, as_option) : "";
  for (const std::string_view hint :
       {file_hint, find_hint(kHints, as_option), flock_option_error(as_option)}) {
    if (!hint.empty()) return std::string("; ").append(hint);
  }

  const Option* const option = find_option(as_option);
  const bool is_main_name = option != nullptr && option->name() == as_option;
  if (is_main_name && provenance != Provenance::command_line && !option->is_presettable())
    return "; this option is valid only on the command line";

  // For an alias, suggest the main name, because aliases are valid only on the command line.
  const bool is_alias = option != nullptr && !is_main_name;
  const std::string best =
      is_alias ? spelling(*option, provenance) : similar_name(normalize_key(as_option), provenance);
  return best.empty() ? "" : "; did you mean " + best + "?";
}

}  // namespace redlock::cli
