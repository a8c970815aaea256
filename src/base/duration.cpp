#include "base/duration.h"

#include <fmt/format.h>

#include <cstdint>

#include "base/text.h"

namespace redlock {
namespace {

struct Unit {
  WordList names;
  std::int64_t ns;
};

constexpr std::int64_t kSecond = 1'000'000'000;
/// As in systemd.time(7): a year has 365.25 days, and a month is a twelfth of it.
constexpr Unit kUnits[] = {
    {{"ns", "nsec"}, 1},
    {{"us", "usec", "\u00B5s", "\u03BCs"}, 1'000},
    {{"ms", "msec"}, 1'000'000},
    {{"s", "sec", "second", "seconds"}, kSecond},
    {{"m", "min", "minute", "minutes"}, 60 * kSecond},
    {{"h", "hr", "hour", "hours"}, 3'600 * kSecond},
    {{"d", "day", "days"}, 86'400 * kSecond},
    {{"w", "week", "weeks"}, 604'800 * kSecond},
    {{"M", "month", "months"}, 2'629'800 * kSecond},
    {{"y", "year", "years"}, 31'557'600 * kSecond},
};

/// The fraction of the unit that the `digits` after a decimal point denote, rounded up.
Duration fraction_of_unit(std::string_view digits, std::int64_t unit_ns) {
  std::int64_t ns = 0;
  std::int64_t place = unit_ns;
  bool inexact = false;
  for (const char c : digits) {
    const int digit = c - '0';
    const bool is_place_exact = place != 0 && place % 10 == 0;
    if (digit != 0 && !is_place_exact) inexact = true;
    place /= 10;
    ns += place * digit;
  }
  return Duration::nanoseconds(inexact ? ns + 1 : ns);
}

/// Consumes a number and its unit. The unit defaults to seconds, but only if the number is the
/// entire input: `1h30` usually means 90 minutes, but systemd reads it as 1h30s.
std::optional<Duration> take_part(std::string_view& text, bool is_first) {
  const std::optional<std::int64_t> whole =
      text.starts_with('.') ? 0 : parse_integer<std::int64_t>(take_while(text, is_digit));
  const bool has_point = skip_char(text, '.');
  const std::string_view fraction = take_while(text, is_digit);
  if (!whole || (has_point && fraction.empty())) return std::nullopt;

  const bool is_entire_input = is_first && text.empty();
  const std::string_view name = text.substr(0, text.find_first_of("0123456789."));
  text.remove_prefix(name.size());

  for (const Unit& unit : kUnits) {
    if (is_one_of(is_entire_input ? "s" : trim_blanks(name), unit.names))
      return Duration::nanoseconds(*whole) * unit.ns + fraction_of_unit(fraction, unit.ns);
  }
  return std::nullopt;
}

}  // namespace

std::optional<Duration> parse_duration(std::string_view text) {
  text = trim_blanks(text);
  if (text == "inf" || text == "infinity") return Duration::infinite();
  if (text.empty()) return std::nullopt;

  Duration sum;
  for (bool is_first = true; !text.empty(); is_first = false) {
    const std::optional<Duration> part = take_part(text, is_first);
    if (!part) return std::nullopt;
    sum = sum + *part;
    if (sum.is_infinite()) return std::nullopt;
  }
  return sum;
}

std::string format_duration(Duration duration) {
  if (duration.is_infinite()) return "ever";

  const std::int64_t ms = duration.ms();
  const std::int64_t s = ms / 1000;
  if (ms < 1000) return fmt::format("{}ms", ms);
  if (s < 60) return fmt::format("{}.{}s", s, ms % 1000 / 100);
  if (s < 3600) return fmt::format("{}m{:02}s", s / 60, s % 60);
  if (s < 86400) return fmt::format("{}h{:02}m", s / 3600, s % 3600 / 60);
  return fmt::format("{}d{:02}h", s / 86400, s % 86400 / 3600);
}

}  // namespace redlock
