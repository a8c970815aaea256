// The examples in src/store/README.md, as the program names and parses them.
#include <doctest/doctest.h>

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/text.h"
#include "store/formats.h"
#include "store/history.h"
#include "store/keys.h"
#include "store/lock_status.h"
#include "store/occurrences.h"
#include "store/pause.h"
#include "store/token.h"
#include "support/base/wall_time.h"
#include "support/manual/document.h"

namespace redlock::store::readme {
namespace {

struct Example {
  std::string key;
  /// Ends with a newline, which only a history, a record and an archive really have.
  std::string text;

  std::string without_newline() const { return text.substr(0, text.size() - 1); }
};

/// Replaces the README's notation for tabs and for padding by the stored bytes.
std::string stored_bytes(std::string text) {
  constexpr std::string_view kTab = "\n\\t";
  for (std::size_t at = 0; (at = text.find(kTab, at)) != std::string::npos;) {
    text.replace(at, kTab.size(), "\t");
  }
  constexpr std::string_view kZeros = " zeros>";
  if (const std::size_t end = text.find(kZeros); end != std::string::npos) {
    const std::size_t begin = text.rfind('<', end);
    const std::size_t count = std::stoul(text.substr(begin + 1));
    text.replace(begin, end + kZeros.size() - begin, count, '0');
  }
  return text;
}

Example parse_example(std::string_view block) {
  const std::string key(take_field(block, "\n"));
  while (block.ends_with('\n')) block.remove_suffix(1);
  return {key, stored_bytes(std::string(block) + '\n')};
}

redis::Reply text_reply(std::string text) {
  return {.kind = redis::Reply::Kind::text, .text = std::move(text)};
}

redis::Reply integer_reply(std::int64_t value) {
  return {.kind = redis::Reply::Kind::integer, .integer = value};
}

redis::Reply array_reply(std::vector<redis::Reply> elements) {
  return {.kind = redis::Reply::Kind::array, .elements = std::move(elements)};
}

/// The reply of read_history.lua for a key that has just been written.
redis::Reply read_reply(const Example& example) {
  return array_reply({text_reply(example.text), integer_reply(kHistoryTtl.ms())});
}

/// Parses the reply of status.lua, which truncates the value of the lock key.
LockStatus status_of(const std::string& value, const std::string& counter = "0") {
  const std::optional<LockStatus> status = parse_lock_status(
      array_reply({integer_reply(1000), text_reply(value.substr(0, kMaxTokenBytes)),
                   text_reply(counter), integer_reply(0)}));
  REQUIRE(status);
  return *status;
}

LockKey job_key() {
  return make_lock_key("lock:", LockName("backup")).value();
}

constexpr std::string_view kOccurrenceId = "2026-12-27T01:30";

void check_token(const Example& example) {
  CHECK(example.key == job_key().get());
  const core::LockValue value = parse_token(example.without_newline());
  CHECK(value.kind == core::LockValue::Kind::running);
  CHECK(value.origin.host == "web-01");
  CHECK(value.origin.user == "alice");
  CHECK(value.origin.note == "restore test");
  CHECK(value.origin.pid == 32165);
  CHECK(value.origin.since == from_unix(1798331868));
  CHECK(make_token("a43883113496fc6a362fdd75d5ab699d", core::Attempt(1), value.origin).get() ==
        example.without_newline());
}

void check_break(const Example& example) {
  CHECK(example.key == job_key().get());
  const core::LockValue broken = parse_token(example.without_newline());
  CHECK(broken.kind == core::LockValue::Kind::broken);
  CHECK(broken.run == "a43883113496fc6a362fdd75d5ab699d");
  CHECK(broken.origin.user == "bob");
  CHECK(format_break(broken.run, broken.origin) == example.without_newline());
}

void check_counter(const Example& example) {
  CHECK(example.key == fence_key(job_key()));
  CHECK(status_of("", example.without_newline()).fence == 1798331868674);
}

/// Only the scripts read the queue. A release turns a member into a reservation.
void check_queue(const Example& example) {
  CHECK(example.key == waiters_key(job_key()));
  std::string_view entry = example.text;
  CHECK(parse_token(std::string(take_field(entry, " ")) + ".0").kind ==
        core::LockValue::Kind::reservation);
  CHECK(entry == "1798331868674\n");
}

void check_history(const Example& example) {
  CHECK(example.key == history_key(job_key()));
  const std::optional<History> history = parse_history(read_reply(example));
  REQUIRE(history);
  CHECK(history->fence == 1798331868674);
  CHECK(history->success_age.value().ms() == 3317 - 3253);
  REQUIRE(history->runs.size() == 3);
  CHECK(history->runs[0].state == RunState::running);
  CHECK_FALSE(history->runs[0].took);
  CHECK(history->runs[1].state == RunState::success);
  CHECK(history->runs[1].origin.host == "web-02");
  const HistoryEntry& failure = history->runs[2];
  CHECK(failure.id == "ba512e56");
  CHECK(failure.state == RunState::failure);
  CHECK(failure.value == 3);
  CHECK(failure.age.ms() == 3317 - 1229);
  CHECK(failure.took.value().ms() == 1226);
}

/// Checks the occurrence that the record and the archive share.
OccurrenceRecord checked_record(const Example& example) {
  OccurrenceRecord record = parse_record(read_reply(example), example.key);
  REQUIRE_FALSE(record.error);
  REQUIRE(record.occurrences.size() == 1);
  CHECK(record.occurrences[0].id == kOccurrenceId);
  const core::Starts& starts = record.occurrences[0].starts;
  REQUIRE(starts.size() == 2);
  CHECK(starts[0].state == core::Start::State::succeeded);
  CHECK(starts[0].run == "fc0edac6820694dbe8d7f0652ca078fc");
  CHECK(starts[1].state == core::Start::State::failed);
  CHECK(starts[1].value == 3);
  CHECK(entry_of(starts[1]).origin.host == "web-01");
  return record;
}

void check_marks(const Marks& marks) {
  CHECK(marks.pauses.value().time == from_unix(1798331873));
  REQUIRE(marks.pauses->periods.size() == 1);
  CHECK(marks.pauses->periods[0].begin == from_unix(1798331867));
  CHECK(marks.pauses->periods[0].end == from_unix(1798360673));
  CHECK(marks.paused.value().time == from_unix(1798331873));
  CHECK(marks.paused.value().details.schedule == "30 1 * * *");
  CHECK(marks.paused.value().paused_by.value().note == "upgrade");
  CHECK(marks.acknowledged == Acknowledgment{.failures = from_unix(1798331871),
                                             .misses = from_unix(1798331872),
                                             .origin = core::Origin{.host = "web-03",
                                                                    .pid = 32360,
                                                                    .since = from_unix(1798331872),
                                                                    .user = "alice",
                                                                    .note = "ticket 4711"}});
  CHECK(marks.schedule.value().first_time == from_unix(1798331868));
  CHECK(marks.schedule.value().details.schedule == "30 1 * * 0");
}

/// This mark is parsed from the reply of set_mark.lua, which is its VALUE.
void check_repeated_start(std::string_view text) {
  const std::size_t at = text.find("@repeated ");
  REQUIRE(at != std::string_view::npos);
  text.remove_prefix(at);
  for (int field = 0; field < 3; ++field) take_field(text, " ");
  const std::optional<RepeatedStart> repeat = parse_replaced_repeat(
      array_reply({integer_reply(1), text_reply(std::string(take_field(text, "\t\n")))}));
  REQUIRE(repeat);
  CHECK(repeat->occurrence == kOccurrenceId);
  CHECK(repeat->next_due == from_unix(1798417800));
}

void check_notice(const Notice& notice) {
  CHECK(notice.kind == Notice::Kind::other_schedule);
  CHECK(notice.cause == "schedule:1d2f69ec61f777ed");
  CHECK(notice.subject == kOccurrenceId);
  CHECK(notice.time == from_unix(1798331868));
  CHECK(notice.host == "web-03");
  CHECK(notice.detail == "30 1 * * *");
}

void check_record(const Example& example) {
  CHECK(example.key == occurrence_key(job_key()));
  const OccurrenceRecord record = checked_record(example);
  const core::StartDetails& details = record.occurrences[0].starts[0].details;
  CHECK(details.schedule == "30 1 * * *");
  CHECK(details.zone == "Europe/Berlin");
  CHECK(details.due == from_unix(1798331400));
  CHECK(details.next_due == from_unix(1798417800));
  CHECK(details.clock_offset == Seconds(0));
  CHECK(details.took_ms == 2003);
  check_marks(record.marks);
  check_repeated_start(example.text);
  REQUIRE(record.notices.size() == 1);
  check_notice(record.notices[0]);
}

void check_archive(const Example& example) {
  CHECK(example.key == archive_key(job_key(), kOccurrenceId));
  const OccurrenceRecord archive = checked_record(example);
  CHECK(archive.occurrences[0].starts[0].details.schedule.empty());
}

void check_pause_by_name(const Example& example) {
  CHECK(example.key == job_key().get());
  const LockStatus status = status_of(example.without_newline());
  CHECK_FALSE(status.exists);
  REQUIRE(status.pause);
  CHECK(status.pause->origin.host == "web-03");
  CHECK(status.pause->origin.user == "alice");
  CHECK(status.pause->origin.note == "upgrade");
}

/// Only the scripts split the further lines. They return the PAUSE of each.
void check_pause_by_glob(const Example& example) {
  CHECK(example.key == pause_key(job_key()));
  const LockStatus status = status_of(example.without_newline());
  REQUIRE(status.pause);
  CHECK(status.pause->origin.note == "freeze");
  CHECK(status.pause->origin.since == from_unix(1798331873));

  std::string_view lines = example.text;
  CHECK(take_field(lines, "\n").size() == kMaxTokenBytes);
  for (const auto& [glob, note] : {std::pair("b*", "freeze"), {"", "upgrade"}}) {
    CHECK(parse_integer<std::int64_t>(take_field(lines, " ")));
    CHECK(std::string(take_field(lines, " ")) == glob);
    CHECK(parse_token(take_field(lines, "\n")).origin.note == note);
  }
  CHECK(lines.empty());
}

TEST_CASE("each example has the documented key and meaning") {
  const std::string page = "src/store/README.md";
  std::multiset<std::string> unchecked = test::every_code_block(page, test::kWholePage);
  const auto check = [&](const char* heading, const char* text,
                         void (*check_example)(const Example&)) {
    const std::string block = test::code_block(page, heading, text);
    unchecked.erase(block);
    const Example example = parse_example(block);
    CAPTURE(example.key);
    check_example(example);
  };
  check("Lock, fencing counter and wait queue", "restore test", check_token);
  check("Lock, fencing counter and wait queue", "\nbreak ", check_break);
  check("Lock, fencing counter and wait queue", "}:fence\n", check_counter);
  check("Lock, fencing counter and wait queue", "}:waiters\n", check_queue);
  check("History", "}:history{", check_history);
  check("Occurrence record", "}:once{", check_record);
  check("Occurrence record", "}:archive/", check_archive);
  check("Pause", "lock:backup\n", check_pause_by_name);
  check("Pause", "}:pause{", check_pause_by_glob);
  for (const std::string& block : unchecked) {
    FAIL_CHECK("add a check to this test for the example:\n" << block);
  }
}

TEST_CASE("the key names in the text are those of the program") {
  const std::string text = test::source_text("src/store/README.md");
  const LockKey key("KEY");
  for (const std::string& name : {history_key(key, HistoryKey::tagged), pause_key(key),
                                  notification_channel(key) + "RUNID"}) {
    CAPTURE(name);
    CHECK(text.contains('`' + name + '`'));
  }
}

}  // namespace
}  // namespace redlock::store::readme
