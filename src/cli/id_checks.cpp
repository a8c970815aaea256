// Detects values of --once-for that were evidently not meant as an ID.
#include <fmt/format.h>

#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "base/duration.h"
#include "base/text.h"
#include "cli/settings.h"
#include "schedule/syntax.h"

namespace redlock::cli {
namespace {

/// Whether `id` has `$(` or `${`, or is `$NAME`. Any other `$` may belong to a hash or a name.
bool has_unexpanded_variable(std::string_view id) {
  if (id.contains("$(") || id.contains("${")) return true;
  if (!skip_char(id, '$') || id.empty() || is_digit(id.front())) return false;

  take_while(id, [](char c) { return is_letter(c) || is_digit(c) || c == '_'; });
  return id.empty();
}

/// Whether each unit in the valid `duration` is shorter than the one before, as in `1h30m`.
bool has_descending_units(const std::string& duration) {
  Duration previous = Duration::infinite();
  for (const std::string_view name : split_words(duration, "0123456789. \t")) {
    const Duration unit = parse_duration(fmt::format("1{}", name)).value_or(previous);
    if (unit >= std::exchange(previous, unit)) return false;
  }
  return true;
}

/// The value of `id` if a person would type it as a period: it is valid for --once-per, or its
/// number is below 100. A hash, version or build number is longer (`123d`, `2024d`), has leading
/// zeros
/// (`000012d`), repeats its unit (`7d04d9d`) or has a dot (`1.4d`).
std::optional<Duration> as_period(const std::string& id) {
  const std::optional<Duration> period = parse_duration(id);
  if (!period || period->is_infinite() || !is_letter(id.back())) return std::nullopt;

  const bool has_small_number = id.find_first_not_of("0123456789") <= 2;
  if (*period > core::kMaxTtl && !has_small_number) return std::nullopt;
  if (id.starts_with("00") || id.contains('.') || !has_descending_units(id)) return std::nullopt;
  return period;
}

}  // namespace

void reject_constant_id(const std::string& id) {
  if (has_unexpanded_variable(id)) {
    fail(fmt::format(
        "--once-for: '{}' has a variable that was not expanded, so the job would never run again "
        "after a success; pass its value instead. Kubernetes expands only $(NAME), and only if the "
        "container defines NAME",
        id));
  }

  const std::optional<Duration> period = as_period(id);
  if (!period && !schedule::is_period_keyword(id)) return;

  const std::string problem = fmt::format(
      "--once-for: {} is an ID and not a period, so the job would never run again after a success",
      id);
  if (period && *period <= core::kMaxTtl)
    fail(fmt::format("{0}; write --once-per {1} to repeat it, or an ID such as v{1}", problem, id));
  fail(
      fmt::format("{}; to repeat it, use --schedule with the times at which it is started, or else "
                  "an ID such as v{}",
                  problem, id));
}

}  // namespace redlock::cli
