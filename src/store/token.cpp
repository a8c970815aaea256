// Formats and parses the value of a lock key.
#include "store/token.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstddef>
#include <utility>

#include "base/printable.h"
#include "base/text.h"
#include "base/wall_time.h"
#include "store/formats.h"

namespace redlock::store {
namespace {

using Kind = core::LockValue::Kind;

constexpr std::size_t kRunIdDigits = 32;
constexpr std::string_view kNoteOpen = " [";
/// It precedes the run ID, because the scripts let a run overwrite any value that starts with that.
constexpr std::string_view kBreakPrefix = "break ";
/// Must match the pattern in lua/lib/pause.lua.
constexpr std::string_view kPausePrefix = "paused by ";
/// With these limits a token stays below kMaxTokenBytes.
constexpr std::size_t kMaxHostBytes = 120;
constexpr std::size_t kMaxUserBytes = 64;
constexpr std::size_t kMaxNoteBytes = 256;

bool is_run_id(std::string_view text) {
  const auto is_hex_digit = [](char c) { return is_digit(c) || (c >= 'a' && c <= 'f'); };
  return text.size() == kRunIdDigits && std::ranges::all_of(text, is_hex_digit);
}

/// Removes the trailing ":NUMBER" from `text` and returns the number.
std::optional<std::int64_t> take_last_number(std::string_view& text) {
  const std::size_t colon = text.rfind(':');
  if (colon == std::string_view::npos) return std::nullopt;
  const auto number = parse_integer<std::int64_t>(text.substr(colon + 1));
  text = text.substr(0, colon);
  return number && *number >= 0 ? number : std::nullopt;
}

/// Like printable(), and also escapes the characters in `reserved`.
std::string escaped_field(std::string_view text, std::string_view reserved, std::size_t limit) {
  std::string escaped;
  for (const char c : text) {
    if (!reserved.contains(c)) {
      escaped += c;
    } else {
      escaped += escaped_byte(c);
    }
  }
  return printable(escaped, limit);
}

/// Returns a `foreign` value if `origin` is malformed.
core::LockValue with_origin(Kind kind, std::string_view run, std::string_view origin) {
  std::optional<core::Origin> parsed = parse_origin(origin);
  if (!parsed) return {};
  return {.kind = kind, .run = std::string(run), .origin = std::move(*parsed)};
}

/// Sets all members except `token`.
core::LockValue parse_fields(std::string_view text) {
  if (text.starts_with(kPausePrefix))
    return with_origin(Kind::pause, "", text.substr(kPausePrefix.size()));

  if (text.starts_with(kBreakPrefix)) {
    text.remove_prefix(kBreakPrefix.size());
    const std::string_view run = take_field(text, "@");
    return is_run_id(run) ? with_origin(Kind::broken, run, text) : core::LockValue();
  }

  const std::string_view run = take_field(text, ".");
  if (!is_run_id(run)) return {};
  if (text == "0") return {.kind = Kind::reservation, .run = std::string(run)};

  const std::string_view attempt = take_field(text, "@");
  if (attempt.empty() || !std::ranges::all_of(attempt, is_digit)) return {};
  if (!text.ends_with('+')) return with_origin(Kind::running, run, text);
  return with_origin(Kind::retained, run, text.substr(0, text.size() - 1));
}

}  // namespace

Token make_token(std::string_view run_id, core::Attempt attempt, const core::Origin& origin) {
  return Token(fmt::format("{}.{}@{}", run_id, attempt.get(), format_origin(origin)));
}

core::LockValue parse_token(std::string_view token) {
  core::LockValue value = parse_fields(token);
  value.token = token;
  return value;
}

core::Origin as_stored(const core::Origin& origin) {
  return parse_origin(format_origin(origin)).value();
}

std::string format_origin(const core::Origin& origin) {
  // Escapes '[' in the host name, because it would start a note.
  std::string text = escaped_field(origin.host, "[", kMaxHostBytes);
  if (!origin.user.empty()) {
    text += fmt::format("{}{}: {}]", kNoteOpen, escaped_field(origin.user, ":", kMaxUserBytes),
                        printable(origin.note, kMaxNoteBytes));
  }
  return fmt::format("{}:{}:{}", text, origin.pid, to_unix(origin.since));
}

std::string without_note(std::string token) {
  const std::size_t open = token.find(kNoteOpen);
  const std::size_t close = token.rfind(']');
  if (open < close && close != std::string::npos) token.erase(open, close + 1 - open);
  return token;
}

std::optional<core::Origin> parse_origin(std::string_view text) {
  const auto since = take_last_number(text);
  if (!since) return std::nullopt;
  const auto pid = take_last_number(text);
  if (!pid || *pid == 0) return std::nullopt;

  // A stored host name may be empty.
  if (text.empty()) text = "unknown";
  const std::size_t open = text.ends_with(']') ? text.find(kNoteOpen) : std::string_view::npos;
  core::Origin origin{printable(text.substr(0, open), 255), *pid, from_unix(*since)};
  if (open == std::string_view::npos) return origin;

  text.remove_suffix(1);
  text.remove_prefix(open + kNoteOpen.size());
  origin.user = printable(take_field(text, ":"), kMaxUserBytes);
  take_field(text, " ");
  origin.note = printable(text, kMaxNoteBytes);
  return origin;
}

std::string format_break(std::string_view run, const core::Origin& by) {
  return fmt::format("{}{}@{}", kBreakPrefix, run, format_origin(by));
}

std::string format_pause(const core::Origin& by) {
  return fmt::format("{}{}", kPausePrefix, format_origin(by));
}

}  // namespace redlock::store
