#include "store/occurrences.h"

#include <fmt/format.h>

#include <utility>

#include "base/percent_encoding.h"
#include "base/printable.h"
#include "base/text.h"
#include "redis/errors.h"
#include "store/formats.h"
#include "store/scripts.h"

namespace redlock::store {
namespace {

constexpr std::string_view kRecordHeader = "occurrences\n";

OccurrenceRecord invalid_record(std::string_view key) {
  return {.error = redis::invalid_key(invalid_record_text(key)), .is_invalid = true};
}

}  // namespace

std::string encode_occurrence(std::string_view id) {
  return percent_encode(id, "");
}

std::optional<core::StoredOccurrence> parse_occurrence(std::string_view line) {
  const std::string_view encoded = line.substr(0, line.find('\t'));
  std::string id = percent_decode(encoded).value_or("");
  std::optional<core::Starts> starts = parse_starts(line.substr(encoded.size()));

  // Rejects an ID that is not encoded exactly as a run encodes it, because no run would find it.
  if (!starts || starts->empty() || id.empty() || encode_occurrence(id) != encoded)
    return std::nullopt;
  return core::StoredOccurrence{std::move(id), std::move(*starts)};
}

std::string invalid_record_text(std::string_view key) {
  return fmt::format("the key '{}' does not contain a valid occurrence record; delete or rename it",
                     printable(key));
}

std::string OccurrenceRecord::id_of_run(std::string_view run) const {
  for (const core::StoredOccurrence& occurrence : occurrences) {
    for (const core::Start& start : occurrence.starts) {
      if (start.run == run) return occurrence.id;
    }
  }
  return {};
}

redis::Command record_command(const std::string& key) {
  // Despite its name, this script returns the value and the PTTL of any string key.
  return scripts::call(scripts::kReadHistory, {key});
}

OccurrenceRecord parse_record(const redis::Reply& reply, std::string_view key,
                              std::string_view id) {
  if (redis::is_wrong_type(reply.text)) return invalid_record(key);
  if (reply.elements.size() != 2) return {.error = redis::classify_unexpected(reply)};
  if (reply.elements[1].integer == redis::kPttlNoKey) return {};

  std::string_view text = reply.elements[0].text;
  if (!text.starts_with(kRecordHeader) || !text.ends_with('\n')) return invalid_record(key);
  text.remove_prefix(kRecordHeader.size());

  OccurrenceRecord record;
  while (!text.empty()) {
    const std::string_view line = take_field(text, "\n");
    const std::string_view encoded = line.substr(0, line.find('\t'));
    if (encoded == kNoticesId) {
      record.notices = parse_notices(line.substr(encoded.size()));
    } else if (encoded == kMarksId) {
      record.marks = parse_marks(line.substr(encoded.size()));
    } else if (std::optional<core::StoredOccurrence> occurrence = parse_occurrence(line)) {
      record.occurrences.push_back(std::move(*occurrence));
    } else if (id.empty() || encode_occurrence(id) == encoded) {
      return invalid_record(key);
    }
  }
  return record;
}

}  // namespace redlock::store
