#include "redis/occurrence_record.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <utility>

#include "base/printable.h"
#include "base/text.h"
#include "redis/lock_text.h"
#include "redis/scripts.h"

namespace redlock::redis {
namespace {

constexpr std::string_view kRecordHeader = "occurrences\n";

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
  if (state.empty() || text.find('@') == std::string_view::npos) return std::nullopt;
  core::Start start{.state = core::Start::State::failed, .token = std::string(text)};
  for (const auto& [value, name] : kStartStates) {
    if (state == name) start.state = value;
  }
  start.outcome = printable(take_field(state, ":"));
  start.value = parse_integer<int>(state).value_or(0);
  start.run = take_field(text, ".");
  const auto attempt = parse_integer<std::uint32_t>(take_field(text, "@"));
  const bool is_hex = start.run.find_first_not_of("0123456789abcdefABCDEF") == std::string::npos;
  if (!attempt || start.run.empty() || !is_hex) return std::nullopt;
  start.attempt = core::Attempt(*attempt);
  return start;
}

/// Empty unless `text` is a result of encode_occurrence(), because runs match no other form.
std::string decode_occurrence(std::string_view text) {
  std::string id;
  for (std::size_t i = 0; i < text.size(); ++i) {
    auto byte = static_cast<unsigned char>(text[i]);
    if (byte == '%') {
      const std::string_view digits = text.substr(i + 1, 2);
      std::from_chars(digits.data(), digits.data() + digits.size(), byte, 16);
      i += 2;
    }
    id += static_cast<char>(byte);
  }
  return encode_occurrence(id) == text ? id : "";
}

OccurrenceRecord invalid_record(const LockKey& key) {
  return {.error = RecordError{invalid_record_text(key)}};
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
  text += " " + without_note(start.token);
  std::ranges::replace_if(text, is_ascii_control, '?');
  return text;
}

std::optional<core::Starts> parse_starts(std::string_view text) {
  if (text.ends_with('\t') || !take_field(text, "\t").empty()) return std::nullopt;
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

std::string OccurrenceRecord::id_of_run(std::string_view run) const {
  for (const Occurrence& occurrence : occurrences) {
    for (const core::Start& start : occurrence.starts) {
      if (start.run == run) return occurrence.id;
    }
  }
  return {};
}

Command record_command(const LockKey& key) {
  // This script returns the value and the PTTL of any string key.
  return eval_command(scripts::kReadHistory, {occurrence_key(key)});
}

OccurrenceRecord parse_record(const Reply& reply, const LockKey& key, std::string_view id) {
  if (reply.text.find("WRONGTYPE") != std::string::npos) return invalid_record(key);
  if (reply.elements.size() != 2) {
    const core::Outcome error = classify_unexpected(reply);
    return {.error = RecordError{error.reason, error.reply_code == core::ReplyCode::refused}};
  }
  if (reply.elements[1].integer == scripts::kPttlNoKey) return {};
  std::string_view text = reply.elements[0].text;
  if (!text.starts_with(kRecordHeader) || !text.ends_with('\n')) return invalid_record(key);
  text.remove_prefix(kRecordHeader.size());
  OccurrenceRecord record;
  while (!text.empty()) {
    const std::string_view line = take_field(text, "\n");
    const std::string_view encoded = line.substr(0, line.find('\t'));
    std::string decoded = decode_occurrence(encoded);
    std::optional<core::Starts> starts = parse_starts(line.substr(encoded.size()));
    if (starts && !starts->empty() && !decoded.empty()) {
      record.occurrences.push_back({std::move(decoded), std::move(*starts)});
    } else if (id.empty() || id == decoded) {
      return invalid_record(key);
    }
  }
  return record;
}

}  // namespace redlock::redis
