#include "store/incident_notices.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/percent_encoding.h"
#include "base/text.h"
#include "base/wall_time.h"
#include "store/formats.h"
#include "store/keys.h"
#include "store/scripts.h"
#include "store/token.h"

namespace redlock::store {
namespace {

/// The stored name of each Notice::Kind, in the order of the enum.
constexpr const char* kKindNames[] = {"held",     "other_schedule", "wrong_clock", "dialect",
                                      "too_late", "repeated_start", "other"};
constexpr std::string_view kNone = "-";

std::string encode_field(std::string_view text) {
  if (text.empty()) return std::string(kNone);
  return percent_encode(text, text == kNone ? kNone : " ");
}

std::string take_decoded(std::string_view& text) {
  const std::string_view field = take_field(text, " ");
  return field == kNone ? "" : percent_decode(field).value_or("");
}

/// Whether the field DETAIL is a token.
bool has_holder(const Notice& notice) {
  return notice.kind == Notice::Kind::held || notice.kind == Notice::Kind::wrong_clock;
}

std::string format_detail(const Notice& notice) {
  if (!has_holder(notice)) return notice.detail;
  // Another program's value may be long or a secret.
  return notice.holder.has_acquired() ? without_note(notice.holder.token) : "";
}

}  // namespace

core::LockValue lock_value_of(const core::Start& start) {
  return parse_token(without_note(start.token));
}

const char* name_of(Notice::Kind kind) {
  return kKindNames[static_cast<std::size_t>(kind)];
}

redis::Command notice_command(const NoticeRequest& request) {
  const Notice& notice = request.notice;
  const std::string details =
      fmt::format("{} {} {}", name_of(notice.kind), encode_field(notice.host),
                  encode_field(format_detail(notice)));
  return scripts::call(
      scripts::kAddNotice, {occurrence_key(request.key)},
      {encode_field(request.candidate.run), std::to_string(to_unix(request.candidate.quiet_until)),
       encode_field(notice.cause), encode_field(notice.subject),
       std::to_string(to_unix(notice.time)), details, std::to_string(to_unix(request.since)),
       encode_occurrence(request.occurrence), encode_field(request.blocking_run),
       request.once_per == OncePer::subject_and_cause ? "1" : "0"});
}

std::optional<Reporter> parse_reporter(const redis::Reply& reply) {
  if (reply.elements.size() != 3) return std::nullopt;
  return Reporter{from_unix(parse_integer<std::int64_t>(reply.elements[2].text).value_or(0)),
                  reply.elements[1].text};
}

std::vector<Notice> parse_notices(std::string_view text) {
  std::vector<Notice> notices;
  while (!text.empty()) {
    std::string_view fields = take_field(text, "\t");
    // Skip the reporter, which only add_notice.lua needs.
    for (const char* const separator : {"@", " "}) take_field(fields, separator);
    const auto quiet_until = parse_integer<std::uint32_t>(take_field(fields, " "));

    Notice notice{.cause = take_decoded(fields)};
    notice.subject = take_decoded(fields);
    const auto time = parse_integer<std::uint32_t>(take_field(fields, " "));
    if (!time) continue;
    notice.time = from_unix(*time);
    if (quiet_until > time) notice.reported = from_unix(*quiet_until) - kQuietPeriod;

    const auto* const name = std::ranges::find(kKindNames, take_field(fields, " "));
    if (name != std::end(kKindNames)) notice.kind = static_cast<Notice::Kind>(name - kKindNames);
    notice.host = take_decoded(fields);
    notice.detail = take_decoded(fields);
    if (has_holder(notice)) notice.holder = parse_token(std::exchange(notice.detail, ""));
    notices.push_back(std::move(notice));
  }
  return notices;
}

}  // namespace redlock::store
