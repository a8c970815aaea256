#include "redis/occurrence_record.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/printable.h"
#include "base/text.h"
#include "redis/lock_text.h"

namespace redlock::redis {
namespace {

constexpr std::pair<core::Start::State, std::string_view> kStartStates[] = {
    {core::Start::State::running, "running"},
    {core::Start::State::cancelled, "cancelled"},
    {core::Start::State::succeeded, "success"},
};

bool is_ascii_control(char c) {
  return static_cast<unsigned char>(c) < ' ' || c == '\x7f';
}

std::optional<core::Start> parse_start(std::string_view text) {
  std::string_view state = take_field(text, " ");
  core::Start start{.state = core::Start::State::failed, .token = std::string(text)};
  for (const auto& [value, name] : kStartStates) {
    if (state == name) start.state = value;
  }
  start.outcome = printable(take_field(state, ":"));
  start.value = parse_integer<int>(state).value_or(0);
  start.run = take_field(text, ".");
  const auto attempt = parse_integer<std::uint32_t>(take_field(text, "@"));
  if (!attempt || start.run.empty()) return std::nullopt;
  start.attempt = core::Attempt(*attempt);
  return start;
}

}  // namespace

std::string encode_occurrence(std::string_view id) {
  std::string text;
  for (const char c : id) {
    const bool reserved = c == '%' || is_ascii_control(c);
    text += reserved ? fmt::format("%{:02X}", static_cast<unsigned char>(c)) : std::string(1, c);
  }
  return text;
}

std::string format_start(const core::Start& start) {
  std::string text = start.outcome;
  if (start.value != 0) text += fmt::format(":{}", start.value);
  for (const auto& [value, name] : kStartStates) {
    if (start.state == value) text = name;
  }
  text += " " + start.token;
  std::ranges::replace_if(text, is_ascii_control, '?');
  return text;
}

std::optional<core::Starts> parse_starts(std::string_view text) {
  if (!take_field(text, "\t").empty()) return std::nullopt;
  core::Starts starts;
  while (!text.empty()) {
    std::optional<core::Start> start = parse_start(take_field(text, "\t"));
    if (!start) return std::nullopt;
    starts.push_back(std::move(*start));
  }
  return starts;
}

std::string invalid_record_text(const LockKey& key) {
  return fmt::format("the key '{}' does not contain a valid occurrence record; delete or rename it",
                     printable(occurrence_key(key)));
}

}  // namespace redlock::redis
