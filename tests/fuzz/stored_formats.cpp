// Fuzzes the formats of stored data. Any client can write to the keys, so a parser must handle
// arbitrary text. It must also return what this program has written, whatever the values contain.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <optional>
#include <tuple>
#include <utility>
#include <vector>

#include "base/printable.h"
#include "base/text.h"
#include "base/wall_time.h"
#include "fuzz/fuzz.h"
#include "store/formats.h"
#include "store/history.h"
#include "store/occurrences.h"
#include "store/pause.h"
#include "store/token.h"

namespace redlock::fuzz {
namespace {

constexpr std::string_view kRunId = "0123456789abcdef0123456789abcdef";

std::string take_text(std::string_view& text) {
  return std::string(take_field(text, kSeparator));
}

std::uint32_t take_number(std::string_view& text) {
  return parse_integer<std::uint32_t>(take_field(text, kSeparator)).value_or(1);
}

std::size_t count_lines(std::string_view text) {
  return static_cast<std::size_t>(std::ranges::count(text, '\n'));
}

auto fields_of(const store::Notice& notice) {
  return std::tie(notice.kind, notice.cause, notice.subject, notice.detail, notice.host,
                  notice.time, notice.holder.token);
}

auto fields_of(const core::StartDetails& details) {
  return std::tie(details.schedule, details.zone, details.due, details.next_due,
                  details.has_systemd_dst, details.clock_offset, details.took_ms,
                  details.forwarded_signal);
}

void check_origin(const core::Origin& origin) {
  RR_ASSERT(is_printable(origin.host + origin.user + origin.note));
  RR_ASSERT(origin.pid > 0 && origin.since >= kEpoch);
}

}  // namespace

/// The input is the value of a lock key, and also HOST|SINCE|USER|NOTE.
void fuzz_token(std::string_view text) {
  using Kind = core::LockValue::Kind;
  const core::LockValue value = store::parse_token(text);
  RR_ASSERT(value.token == text && text.contains(value.run));
  RR_ASSERT(value.run.empty() == (value.kind == Kind::foreign || value.kind == Kind::pause));
  if (value.has_acquired() || value.kind == Kind::pause) {
    check_origin(value.origin);
  } else {
    RR_ASSERT(value.origin == core::Origin());
  }

  const core::Origin written{.host = take_text(text),
                             .pid = 7,
                             .since = from_unix(take_number(text)),
                             .user = take_text(text),
                             .note = take_text(text)};
  const std::string token = store::make_token(kRunId, core::Attempt(1), written).get();
  const core::Origin read = store::as_stored(written);
  RR_ASSERT(read.pid == written.pid && read.since == written.since);
  const std::string paused =
      *(store::pause_command("key", {{written, Duration::infinite()}}).end() - 2);
  for (const auto& [stored, kind] : {std::pair(token, Kind::running),
                                     {token + "+", Kind::retained},
                                     {store::format_break(kRunId, written), Kind::broken},
                                     {paused, Kind::pause}}) {
    const core::LockValue parsed = store::parse_token(stored);
    RR_ASSERT(parsed.kind == kind && parsed.origin == read);
    RR_ASSERT(kind == Kind::pause || parsed.run == kRunId);
  }

  // Names that are empty, very long or contain a delimiter are not returned as they were.
  for (const std::string& name : {printable(written.host), printable(written.user)}) {
    if (name.empty() || name.size() > 64 || name.find_first_of("[]:") != std::string::npos) return;
  }
  RR_ASSERT(read.host == printable(written.host) && read.user == printable(written.user));
  RR_ASSERT(read.note == printable(written.note, 256));
}

/// The input is ID|NOTE|SCHEDULE|ZONE|DUE|TOOK of a start that is written to a record.
void fuzz_start(std::string_view text) {
  const std::string id = take_text(text);
  // An ID comes from the command line.
  if (id.empty() || id.contains('\0')) return;
  const core::Origin holder{.host = "host", .pid = 7, .user = "user", .note = take_text(text)};
  const core::StartDetails details{.schedule = "@" + take_text(text),
                                   .zone = take_text(text),
                                   .due = from_unix(take_number(text)),
                                   .has_systemd_dst = id.size() % 2 == 0,
                                   .clock_offset = Seconds(-1),
                                   .took_ms = take_number(text)};
  const std::string token = store::make_token(kRunId, core::Attempt(2), holder).get();
  const core::Start start{.state = core::Start::State::succeeded,
                          .token = store::with_details(token, details)};
  const std::string stored = fmt::format("occurrences\n{}\t{}\n", store::encode_occurrence(id),
                                         store::format_start(start));

  const store::OccurrenceRecord record = store::parse_record(stored_value(stored, 1), "key");
  RR_ASSERT(record.occurrences.size() == 1 && record.id_of_run(kRunId) == id);
  const core::Start& read = record.occurrences.front().starts.front();
  RR_ASSERT(read.state == start.state && read.attempt == core::Attempt(2));
  RR_ASSERT(fields_of(read.details) == fields_of(details));
  RR_ASSERT(store::entry_of(read).origin.host == holder.host);
}

/// The input is the value of an occurrence record.
void fuzz_record(std::string_view text) {
  const store::OccurrenceRecord record = store::parse_record(stored_value(text, 1), "key");
  RR_ASSERT(record.is_invalid == record.error.has_value());
  RR_ASSERT(!record.is_invalid || record.occurrences.empty());
  if (record.is_invalid) return;

  // A line that was skipped could be a success, and its occurrence would run again.
  auto occurrence = record.occurrences.begin();
  std::string_view lines = text;
  RR_ASSERT(take_field(lines, "\n") == "occurrences");
  while (!lines.empty()) {
    const std::string_view line = take_field(lines, "\n");
    const std::string_view id = line.substr(0, line.find('\t'));
    if (id == store::kNoticesId || id == store::kMarksId) continue;
    RR_ASSERT(occurrence != record.occurrences.end());
    RR_ASSERT(store::encode_occurrence(occurrence->id) == id && !occurrence->starts.empty());
    for (const core::Start& start : occurrence->starts) {
      if (start.state == core::Start::State::succeeded)
        RR_ASSERT(line.contains("\tsuccess " + start.token));
      const store::HistoryEntry entry = store::entry_of(start);
      RR_ASSERT(is_printable(entry.id + entry.origin.host + entry.state_name()));
      const std::string schedule = store::format_schedule(start.details);
      RR_ASSERT(is_printable(schedule));
      RR_ASSERT(store::format_schedule(store::parse_details(schedule)) == schedule);
    }
    ++occurrence;
  }
  RR_ASSERT(occurrence == record.occurrences.end());
}

/// The input is CAUSE|SUBJECT|DETAIL|HOST|TIME|NOTICES. The notice is added to the others.
void fuzz_notices(std::string_view text) {
  constexpr auto kKinds = static_cast<std::size_t>(store::Notice::Kind::other) + 1;
  store::Notice notice{.kind = static_cast<store::Notice::Kind>(text.size() % kKinds),
                       .cause = take_text(text),
                       .subject = take_text(text),
                       .detail = take_text(text),
                       .host = take_text(text),
                       .time = from_unix(take_number(text))};
  if (notice.kind == store::Notice::Kind::held || notice.kind == store::Notice::Kind::wrong_clock) {
    const core::Origin origin{.host = std::exchange(notice.detail, ""), .pid = 7};
    notice.holder = store::parse_token(store::make_token(kRunId, core::Attempt(1), origin).get());
  }

  // lua/add_notice.lua stores the first six of its ten arguments.
  const redis::Command command = store::notice_command(
      {.key = LockKey("key"), .notice = notice, .candidate = {kEpoch, "run"}});
  const std::vector<store::Notice> read = store::parse_notices(fmt::format(
      "\tcancelled 0.0@{}\t{}", fmt::join(command.end() - 10, command.end() - 4, " "), text));
  RR_ASSERT(read.size() == store::parse_notices(text).size() + 1);
  RR_ASSERT(fields_of(read.front()) == fields_of(notice));
}

/// The input is TIME|END|MARKS. A pause from TIME to END is added to the other marks.
void fuzz_marks(std::string_view text) {
  const WallTime time = from_unix(take_number(text));
  const WallTime end =
      from_unix(parse_integer<std::uint32_t>(take_field(text, kSeparator)).value_or(0));
  const store::PauseLog written{.time = time,
                                .periods = {{time, end == kEpoch ? kEndOfTime : end}}};
  const std::string value = store::pause_log_command(LockKey("key"), written).back();
  const store::Marks before = store::parse_marks(text);
  const store::Marks after = store::parse_marks(
      fmt::format("{}\tcancelled 0.0@pause_end 0 {} {}", text, to_unix(time), value));
  RR_ASSERT(after.pauses.value().time == time && after.pauses->periods.size() == 1);
  RR_ASSERT(after.pauses->periods[0].begin == time);
  RR_ASSERT(after.pauses->periods[0].end == written.periods[0].end);
  RR_ASSERT(!before.pauses || !before.pauses->periods.empty());
  RR_ASSERT(after.acknowledged == before.acknowledged);
  RR_ASSERT(!after.acknowledged || after.acknowledged->failures >= kEpoch);
  for (const auto mark : {&store::Marks::schedule, &store::Marks::paused}) {
    RR_ASSERT((after.*mark).has_value() == (before.*mark).has_value());
    if (!(after.*mark)) continue;
    RR_ASSERT((after.*mark)->first_time >= kEpoch && (after.*mark)->time >= kEpoch);
    RR_ASSERT(fields_of((after.*mark)->details) == fields_of((before.*mark)->details));
  }
}

/// The input is the value of a history key.
void fuzz_history(std::string_view text) {
  if (const auto previous = store::parse_previous_run(text))
    RR_ASSERT(is_printable(previous->id + previous->origin.host) && previous->age >= Duration());

  const auto read = [text](std::int64_t ttl_ms) {
    return store::parse_history(stored_value(text, ttl_ms));
  };
  const std::optional<store::History> fresh = read(store::kHistoryTtl.ms());
  // The same key just before it expires, and without an expiry.
  for (const std::optional<store::History>& later : {read(1), read(-1)}) {
    RR_ASSERT(later.has_value() == fresh.has_value());
    if (!later) continue;
    RR_ASSERT(later->fence == fresh->fence && later->success_age >= fresh->success_age);
    RR_ASSERT(std::ranges::equal(later->runs, fresh->runs, [](const auto& old, const auto& run) {
      return old.id == run.id && old.state == run.state && old.age >= run.age;
    }));
  }
  if (!fresh) return;
  // Every line after the header is a run or the trimmed failure.
  RR_ASSERT((fresh->runs.size() + 1 < count_lines(text)) == fresh->trimmed_failure.has_value());
  for (const store::HistoryEntry& run : fresh->runs) {
    check_origin(run.origin);
    RR_ASSERT(is_printable(run.id + run.state_name() + run.broken_by.value_or("")));
    RR_ASSERT(run.age >= Duration() && run.took.value_or(Duration()) >= Duration());
  }
}

}  // namespace redlock::fuzz
