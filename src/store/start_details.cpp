#include "store/start_details.h"

#include <fmt/format.h>

#include "base/percent_encoding.h"
#include "base/text.h"
#include "base/wall_time.h"
#include "store/token.h"

namespace redlock::store {
namespace {

/// Parses a number; nullopt also if it is so large that a sum of such numbers could overflow.
std::optional<std::int64_t> parse_stored_number(std::string_view text) {
  constexpr std::int64_t kLimit = std::int64_t{1} << 48U;
  const std::optional<std::int64_t> number = parse_integer<std::int64_t>(text);
  if (!number || *number <= -kLimit || *number >= kLimit) return std::nullopt;
  return number;
}

}  // namespace

std::string format_schedule(const StartDetails& details) {
  if (details.schedule.empty()) return "";
  return fmt::format("schedule={};zone={};due={};next={}{}",
                     percent_encode(details.schedule, ";[]"), percent_encode(details.zone, ";[]"),
                     to_unix(details.due), to_unix(details.next_due),
                     details.has_systemd_dst ? ";dst=systemd" : "");
}

std::string with_details(const std::string& token, const StartDetails& details) {
  std::string text = format_schedule(details);
  const auto add = [&text](std::string_view name, std::int64_t value) {
    text += fmt::format("{}{}={}", text.empty() ? "" : ";", name, value);
  };
  if (details.clock_offset) add("offset", details.clock_offset->count());
  if (details.took_ms) add("took", *details.took_ms);
  if (details.forwarded_signal != 0) add("signal", details.forwarded_signal);

  std::string result = without_note(token);
  if (text.empty()) return result;

  // Inserts the note before the final :PID:SINCE.
  const std::size_t before_since = result.rfind(':');
  const std::size_t before_pid = result.rfind(':', before_since - 1);
  result.insert(before_pid, " [" + text + "]");
  return result;
}

StartDetails parse_details(std::string_view text) {
  StartDetails details;
  while (!text.empty()) {
    std::string_view value = take_field(text, ";");
    const std::string_view name = take_field(value, "=");
    const std::optional<std::int64_t> number = parse_stored_number(value);

    if (name == "schedule") details.schedule = percent_decode(value).value_or("");
    if (name == "zone") details.zone = percent_decode(value).value_or("");
    if (name == "due") details.due = from_unix(number.value_or(0));
    if (name == "next") details.next_due = from_unix(number.value_or(0));
    if (name == "dst") details.has_systemd_dst = value == "systemd";
    if (name == "offset") details.clock_offset = std::optional<Seconds>(number);
    if (name == "took") details.took_ms = number;
    if (name == "signal") details.forwarded_signal = parse_integer<int>(value).value_or(0);
  }
  return details;
}

StartDetails details_of(const core::Start& start) {
  // Reads the note from the last " [", because the host name may have an unescaped '['.
  const std::size_t open = start.token.rfind(" [");
  if (open == std::string::npos) return {};
  std::string_view text = std::string_view(start.token).substr(open + 2);
  return parse_details(take_field(text, "]"));
}

WallTime start_time(const core::Start& start) {
  return parse_holder(start.token).value_or(Holder()).since;
}

}  // namespace redlock::store
