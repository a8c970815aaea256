// Option values from the REDLOCK_RUN_* variables.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <string_view>
#include <utility>

#include "base/printable.h"
#include "base/text.h"
#include "cli/presets.h"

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

/// Whether environment_values() or the server options read this variable.
bool is_read_variable(std::string_view name) {
  return is_one_of(name, {"REDLOCK_RUN_PASSWORD", "REDLOCK_RUN_SENTINEL_PASSWORD"}) ||
         std::ranges::any_of(all_options(), [name](const Option& option) {
           return option.has_variable() && option.variable() == name;
         });
}

/// Whether Kubernetes has set this variable for a service whose name begins with redlock-run.
bool is_service_link(std::string_view name, std::string_view value) {
  if (name.ends_with("_SERVICE_HOST") || name.contains("_SERVICE_PORT")) return true;

  // Match NAME_PORT only with a value like tcp://HOST:PORT; a plain number was set by the user.
  if (name.ends_with("_PORT") && is_one_of(take_field(value, ":"), {"tcp", "udp", "sctp"}))
    return true;

  // Match PORT followed by a number, as in REDLOCK_RUN_PORT_6379_TCP_ADDR.
  for (std::string_view previous; !name.empty();) {
    const std::string_view word = take_field(name, "_");
    if (previous == "PORT" && parse_integer<unsigned>(word)) return true;
    previous = word;
  }
  return false;
}

/// Whether the variable describes the program's download, as in a container image.
bool is_about_download(std::string_view key, std::string_view value) {
  return is_one_of(key, {"version", "ver"}) || is_one_of(take_field(value, ":"), {"http", "https"});
}

/// The end of the error for an unknown variable with this `key`, if that seems to be meant as a
/// setting of `action`; otherwise empty. `hint` is the result of suggest().
std::string resemblance(const std::string& key, const std::string& hint, config::Action action) {
  // Without a similar option, any hint is about a setting such as the host or the password.
  std::vector<const Option*> similar = similar_options(key);
  if (similar.empty()) return hint;

  std::erase_if(similar, [action](const Option* one) { return !one->affects(action); });
  if (similar.empty()) return {};
  if (!hint.empty()) return hint;

  // `key` can abbreviate several options. The shortest is the closest, so it comes first.
  std::ranges::sort(similar, {},
                    [](const Option* one) { return std::pair(one->key().size(), one); });
  std::vector<std::string> names;
  names.reserve(similar.size());
  for (const Option* one : similar)
    names.push_back(one->is_presettable() ? one->variable() : one->name());
  return fmt::format("; it resembles {}", fmt::join(names, " or "));
}

}  // namespace

OptionValues environment_values(config::GetEnv get_env) {
  OptionValues values;
  for (const Option& option : all_options()) {
    if (!option.has_variable()) continue;
    const std::string variable = option.variable();
    const char* const text = get_env(variable.c_str());
    if (text == nullptr || (*text == '\0' && !option.has(kAllowEmpty))) continue;
    values[&option].push_back({unquote(text, option), Provenance::environment, variable});
  }
  return values;
}

void reject_empty_variables(const OptionValues& given, config::Action action,
                            config::GetEnv get_env) {
  for (const Option& option : all_options()) {
    if (!option.has(kSafeguard) || !option.affects(action) || given.contains(&option)) continue;
    const std::string variable = option.variable();
    if (get_env(variable.c_str()) == nullptr) continue;

    fail(variable +
         " is empty, and the default can weaken the lock; give the variable a value, or unset it");
  }
}

std::vector<std::string> check_unknown_variables(char* const* environment, config::Action action) {
  std::vector<std::string> warnings;
  for (; environment != nullptr && *environment != nullptr; ++environment) {
    std::string_view value = *environment;
    if (!value.starts_with(kVariablePrefix)) continue;
    const std::string_view name = take_field(value, "=");
    if (is_read_variable(name) || is_service_link(name, value)) continue;

    const std::string key = normalize_key(name);
    const std::string hint = suggest("--" + key, Provenance::environment);
    const std::string reason = resemblance(key, hint, action);
    if (!value.empty() && !reason.empty() && !is_about_download(key, value)) {
      fail(fmt::format("{}: unknown variable{}{} Rename or unset it", printable(name), reason,
                       reason.ends_with('?') ? "" : "."));
    }
    warnings.push_back(fmt::format("{}: unknown variable, ignored{}", printable(name), hint));
  }
  return warnings;
}

}  // namespace redlock::cli
