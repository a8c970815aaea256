// Formats and parses the starts of an occurrence, and their details.
#include <fmt/format.h>

#include <algorithm>
#include <cctype>
#include <utility>

#include "base/percent_encoding.h"
#include "base/printable.h"
#include "base/text.h"
#include "base/wall_time.h"
#include "store/formats.h"

namespace redlock::store {
namespace {

/// Parses a number; nullopt also if it is so large that a sum of such numbers could overflow.
std::optional<std::int64_t> parse_stored_number(std::string_view text) {
  constexpr std::int64_t kLimit = std::int64_t{1} << 48U;
  const std::optional<std::int64_t> number = parse_integer<std::int64_t>(text);
  if (!number || *number <= -kLimit || *number >= kLimit) return std::nullopt;
  return number;
}

constexpr std::pair<core::Start::State, std::string_view> kStartStates[] = {
    {core::Start::State::running, "running"},
    {core::Start::State::cancelled, "cancelled"},
    {core::Start::State::succeeded, "success"},
};

core::StartDetails details_in(std::string_view token) {
  // Reads the note from the last '[', because the host name may have an unescaped one.
  const std::size_t open = token.rfind('[');
  if (open == std::string_view::npos || !token.substr(0, open).ends_with(' ')) return {};
  token.remove_prefix(open + 1);
  return parse_details(take_field(token, "]"));
}

std::optional<core::Start> parse_start(std::string_view text) {
  std::string_view state = take_field(text, " ");
  if (state.empty() || !text.contains('@')) return std::nullopt;

  core::Start start{.state = core::Start::State::failed, .token = std::string(text)};
  for (const auto& [value, name] : kStartStates) {
    if (state == name) start.state = value;
  }
  start.result = printable(take_field(state, ":"));
  start.value = parse_integer<int>(state).value_or(0);

  start.run = take_field(text, ".");
  const auto attempt = parse_integer<std::uint32_t>(take_field(text, "@"));
  const bool is_hex =
      std::ranges::all_of(start.run, [](unsigned char c) { return std::isxdigit(c) != 0; });
  if (!attempt || start.run.empty() || !is_hex) return std::nullopt;
  start.attempt = core::Attempt(*attempt);

  start.origin = parse_origin(without_note(std::string(text)));
  start.details = details_in(text);
  return start;
}

}  // namespace

std::string format_start(const core::Start& start) {
  std::string text = start.result;
  if (start.value != 0) text += fmt::format(":{}", start.value);
  for (const auto& [value, name] : kStartStates) {
    if (start.state == value) text = name;
  }

  text += " " + start.token;
  std::ranges::replace_if(text, is_ascii_control, '?');
  return text;
}

std::optional<core::Starts> parse_starts(std::string_view text) {
  if (text.ends_with('\t') || !take_field(text, "\t").empty()) return std::nullopt;

  core::Starts starts;
  while (!text.empty()) {
    const std::string_view field = take_field(text, "\t");
    // Such a field extends the format, and is not the start of a run.
    if (field.starts_with("cancelled 0.0@")) continue;

    std::optional<core::Start> start = parse_start(field);
    if (!start) return std::nullopt;
    starts.push_back(std::move(*start));
  }
  return starts;
}

std::string format_schedule(const core::StartDetails& details) {
  if (details.schedule.empty()) return "";
  return fmt::format("schedule={};zone={};due={};next={}{}",
                     percent_encode(details.schedule, ";[]"), percent_encode(details.zone, ";[]"),
                     to_unix(details.due), to_unix(details.next_due),
                     details.has_systemd_dst ? ";dst=systemd" : "");
}

std::string with_details(const std::string& token, const core::StartDetails& details) {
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

core::StartDetails parse_details(std::string_view text) {
  core::StartDetails details;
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

}  // namespace redlock::store
