#include "store/token.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstddef>

#include "base/printable.h"
#include "base/text.h"
#include "base/wall_time.h"

namespace redlock::store {
namespace {

constexpr std::size_t kRunIdDigits = 32;
constexpr std::string_view kNoteOpen = " [";
/// It precedes the run ID, because the scripts let a run overwrite any value that starts with that.
constexpr std::string_view kBreakPrefix = "break ";
/// With these limits a token stays below the 512 bytes at which the scripts truncate it.
constexpr std::size_t kMaxHostBytes = 120;
constexpr std::size_t kMaxUserBytes = 64;
constexpr std::size_t kMaxNoteBytes = 256;

bool is_hex_digit(char c) {
  return is_digit(c) || (c >= 'a' && c <= 'f');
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

}  // namespace

std::string stored_host(std::string_view host) {
  return escaped_field(host, "[", kMaxHostBytes);
}

std::string format_origin(const Holder& holder) {
  std::string text = stored_host(holder.host);
  if (!holder.user.empty()) {
    text += fmt::format("{}{}: {}]", kNoteOpen, escaped_field(holder.user, ":", kMaxUserBytes),
                        printable(holder.note, kMaxNoteBytes));
  }
  return fmt::format("{}:{}:{}", text, holder.pid, to_unix(holder.since));
}

Token make_token(std::string_view run_id, core::Attempt attempt, const Holder& holder) {
  return Token(fmt::format("{}.{}@{}", run_id, attempt.get(), format_origin(holder)));
}

std::string without_note(std::string token) {
  const std::size_t open = token.find(kNoteOpen);
  const std::size_t close = token.rfind(']');
  if (open < close && close != std::string::npos) token.erase(open, close + 1 - open);
  return token;
}

std::optional<Holder> parse_origin(std::string_view text) {
  const auto since = take_last_number(text);
  if (!since) return std::nullopt;
  const auto pid = take_last_number(text);
  if (!pid || *pid == 0) return std::nullopt;

  // A stored host name may be empty.
  if (text.empty()) text = "unknown";
  const std::size_t open = text.ends_with(']') ? text.find(kNoteOpen) : std::string_view::npos;
  Holder holder{printable(text.substr(0, open), 255), *pid, from_unix(*since)};
  if (open == std::string_view::npos) return holder;

  text.remove_suffix(1);
  text.remove_prefix(open + kNoteOpen.size());
  holder.user = printable(take_field(text, ":"), kMaxUserBytes);
  take_field(text, " ");
  holder.note = printable(text, kMaxNoteBytes);
  return holder;
}

std::optional<Holder> parse_holder(std::string_view token) {
  const bool finished = token.ends_with('+');
  if (finished) token.remove_suffix(1);

  const std::size_t at = token.find('@');
  if (at == std::string_view::npos || at < kRunIdDigits + 2) return std::nullopt;
  const std::string_view attempt = token.substr(kRunIdDigits + 1, at - kRunIdDigits - 1);
  const std::string_view run_id = token.substr(0, kRunIdDigits);
  if (!std::ranges::all_of(run_id, is_hex_digit) || token[kRunIdDigits] != '.') return std::nullopt;
  if (!std::ranges::all_of(attempt, is_digit)) return std::nullopt;

  std::optional<Holder> holder = parse_origin(token.substr(at + 1));
  if (holder) holder->finished = finished;
  return holder;
}

std::string format_break(const Break& broken) {
  return fmt::format("{}{}@{}", kBreakPrefix, broken.run, format_origin(broken.origin));
}

std::optional<Break> parse_break(std::string_view token) {
  if (!token.starts_with(kBreakPrefix)) return std::nullopt;
  token.remove_prefix(kBreakPrefix.size());

  const std::string_view run = take_field(token, "@");
  const std::optional<Holder> origin = parse_origin(token);
  if (run.size() != kRunIdDigits || !std::ranges::all_of(run, is_hex_digit) || !origin)
    return std::nullopt;
  return Break{std::string(run), *origin};
}

std::optional<std::string> active_run(std::string_view token) {
  if (const std::optional<Break> broken = parse_break(token)) return broken->run;
  const std::optional<Holder> holder = parse_holder(token);
  if (!holder || holder->finished) return std::nullopt;
  return std::string(token.substr(0, kRunIdDigits));
}

bool is_reservation(std::string_view token) {
  return token.size() == kRunIdDigits + 2 && token.ends_with(".0") &&
         std::all_of(token.begin(), token.end() - 2, is_hex_digit);
}

}  // namespace redlock::store
