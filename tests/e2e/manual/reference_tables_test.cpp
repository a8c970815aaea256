// Reads the tables of examples in redlock-run(1), and runs each row with the real program.
#include <doctest/doctest.h>
#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <list>
#include <sstream>
#include <string>
#include <string_view>
#include <vector>

#include "base/duration.h"
#include "e2e/virtual_time.h"
#include "support/manual/document.h"
#include "support/manual/markdown.h"
#include "support/program/phrases.h"

namespace redlock::test::manual_examples {
namespace {

using Words = std::vector<std::string>;

// Times are in seconds after VirtualTime::kStart, which is Monday, 2030-01-07 02:30 UTC.
constexpr std::int64_t kMinute = VirtualTime::kMinute;
constexpr std::int64_t kHour = VirtualTime::kHour;
constexpr std::int64_t kDay = VirtualTime::kDay;
constexpr std::int64_t kMondayMidnight = -(2 * kHour + 30 * kMinute);
constexpr std::int64_t kNewYear = kMondayMidnight - 6 * kDay;

const std::string kNightly = "30 2 * * *";

Words split(std::string_view text, std::string_view separator) {
  Words parts;
  for (std::size_t end = 0; (end = text.find(separator)) != std::string_view::npos;) {
    parts.emplace_back(text.substr(0, end));
    text.remove_prefix(end + separator.size());
  }
  parts.emplace_back(text);
  return parts;
}

/// Replaces each run of white space with one space, so that line breaks do not matter.
std::string on_one_line(const std::string& text) {
  std::string line;
  std::istringstream stream(text);
  for (std::string word; stream >> word;) line += (line.empty() ? "" : " ") + word;
  return line;
}

std::string section_text(const std::string& heading) {
  const auto sections = markdown_sections(source_text("man/redlock-run.1.md"));
  const auto section = std::ranges::find(sections, heading, &MarkdownSection::heading);
  REQUIRE_MESSAGE(section != sections.end(), "no section " << heading);
  return section->prose;
}

/// The cells of each row of the table under `heading`, without the header. Fails the test unless
/// the section contains `premise`, which is what the caller assumes about all rows.
std::vector<Words> examples(const std::string& heading, const std::string& premise) {
  const std::string text = section_text(heading);
  REQUIRE_MESSAGE(contains(on_one_line(text), premise), premise);
  std::vector<Words> rows;
  for (const std::string& line : lines_of(text)) {
    if (line.starts_with("| ")) rows.push_back(split(line.substr(2, line.size() - 4), " | "));
  }
  REQUIRE(rows.size() > 3);
  rows.erase(rows.begin());
  return rows;
}

/// The only code span in `text`.
std::string code_in(const std::string& text) {
  const Words parts = split(text, "`");
  REQUIRE_MESSAGE(parts.size() == 3, text);
  return parts[1];
}

/// The arguments in the only code span of `text`. They may be quoted, but cannot contain spaces.
Words arguments_in(const std::string& text) {
  std::string code = code_in(text);
  std::erase(code, '\'');
  return split(code, " ");
}

/// Converts "04:00" to that time on Monday.
std::int64_t time_on_monday(const std::string& text) {
  const Words parts = split(text, ":");
  REQUIRE_MESSAGE(parts.size() == 2, text);
  return kMondayMidnight + std::stoi(parts[0]) * kHour + std::stoi(parts[1]) * kMinute;
}

/// Converts the "Tue 04:00" with which `text` starts to that time in the first week.
std::int64_t time_in_week(const std::string& text) {
  const Words days{"Mon", "Tue", "Wed", "Thu", "Fri", "Sat", "Sun"};
  const auto day = std::ranges::find(days, text.substr(0, 3));
  REQUIRE_MESSAGE(day != days.end(), text);
  return (day - days.begin()) * kDay + time_on_monday(text.substr(4, 5));
}

/// Performs an event of the "Due time" table, such as "run fails". A run that hangs is added to
/// `hung_runs`, and ends with that list.
void perform(const std::string& event, const VirtualTime& time, std::list<Run>& hung_runs) {
  if (event == "no run") return;
  if (event == "run fails") {
    CHECK_EXIT(time.run({"--schedule", kNightly, "nightly", "false"}), exit_with(1));
  } else if (event == "run succeeds") {
    CHECK_EXIT(time.run({"--schedule", kNightly, "nightly", "true"}), exit_with(0));
  } else if (event == "run hangs") {
    const Words args{"--ttl", "10m", "--schedule", kNightly, "nightly", "-c", "echo on; sleep 600"};
    Run& run = hung_runs.emplace_back(time.launch(args).start());
    run.run_until([&run] { return !run.out().empty(); });
  } else if (event == "run without `--schedule` succeeds") {
    CHECK_EXIT(time.run({"nightly", "true"}), exit_with(0));
  } else if (event.starts_with("run ") && event.ends_with(" is refused")) {
    const std::string schedule = event == "run is refused" ? kNightly : code_in(event);
    CHECK_EXIT(time.run({"--schedule", schedule, "--max-delay", "1h", "nightly", "true"}),
               exit_with(75));
  } else {
    REQUIRE_MESSAGE(event.starts_with("`--"), "unknown event: " << event);
    CHECK_EXIT(time.run(arguments_in(event)), exit_with(0));
  }
}

TEST_CASE("each example of a due time is what --history shows and --overdue checks") {
  const std::string premise =
      "`nightly` has `--schedule '30 2 * * *'`, and last succeeded on Monday, January 7, 2030, at "
      "02:30";
  for (const Words& row : examples("Due time", premise)) {
    INFO(row.at(0));
    RedisServer server;
    VirtualTime time(server);
    Words events = split(row.at(0), "; ");
    if (events.front() == "new job") {
      events.erase(events.begin());
    } else {
      CHECK_EXIT(time.run({"--schedule", kNightly, "nightly", "true"}), exit_with(0));
    }
    std::list<Run> hung_runs;
    for (const std::string& event : events) {
      time.advance_to(time_in_week(event));
      perform(event.substr(std::string_view("Tue 02:30 ").size()), time, hung_runs);
    }

    const std::int64_t last_event = time_in_week(events.back());
    const std::int64_t due = time_in_week(row.at(1));
    if (due + 14 * kMinute > last_event) {
      time.advance_to(due + 14 * kMinute);
      CHECK(time.monitor() == exit_with(0));
    }
    time.advance_to(std::max(due + 16 * kMinute, last_event + kMinute));
    CHECK(time.monitor() == exit_with(1));
    const std::int64_t day_of_month = 1 + (due - kNewYear) / kDay;
    const std::string shown = time.history("nightly")["due"];
    CHECK(shown == fmt::format("2030-01-{:02}T{}:00Z", day_of_month, row.at(1).substr(4)));
  }
}

/// Advances to `seconds`, and returns whether a run with `schedule` in `zone` starts its command.
bool starts_at(VirtualTime& time, std::int64_t seconds, const std::string& schedule,
               const std::string& zone) {
  time.advance_to(seconds);
  const ProcessResult result =
      time.launch({"--schedule", schedule, "job", "echo", "started"}).env("CRON_TZ", zone).run();
  CHECK_EXIT(result, exit_with(0));
  return result.out == "started\n";
}

TEST_CASE("each example of the day fields runs on the listed days") {
  for (const Words& row : examples("Day fields", "From January 1 to 14, 2030")) {
    const std::string schedule = code_in(row.at(0));
    CAPTURE(schedule);
    RedisServer server;
    VirtualTime time(server);
    // The first run of a job always starts, so it must precede the examples.
    REQUIRE(starts_at(time, kNewYear, schedule, "UTC"));
    Words days;
    for (int day = 1; day <= 14; ++day) {
      const std::int64_t night = kNewYear + (day - 1) * kDay + 2 * kHour + 30 * kMinute;
      if (starts_at(time, night, schedule, "UTC")) days.push_back(std::to_string(day));
    }
    CHECK(days == split(row.at(1), ", "));
  }
}

/// What the program does about 02:30 on March 31 in Berlin, in the words of the manual.
std::string skipped_time_result(const std::string& schedule) {
  // The clocks move from 02:00 to 03:00 at 01:00 UTC.
  constexpr std::int64_t kTransition = kNewYear + 89 * kDay + kHour;
  RedisServer server;
  VirtualTime time(server);
  REQUIRE(starts_at(time, kTransition - kMinute, schedule, "Europe/Berlin"));
  time.advance_to(kTransition + 16 * kMinute);
  const bool is_overdue = time.history("job")["overdue"];
  if (starts_at(time, kTransition + 16 * kMinute, schedule, "Europe/Berlin"))
    return is_overdue ? "due at 03:00" : "may run at 03:00, but is never overdue";
  return is_overdue ? "overdue, but cannot run" : "not due";
}

/// The same for 02:30 on October 27.
std::string repeated_time_result(const std::string& schedule) {
  // The first 02:30 is at 00:30 UTC.
  constexpr std::int64_t kFirst = kNewYear + 299 * kDay + 30 * kMinute;
  RedisServer server;
  VirtualTime time(server);
  const auto is_due = [&](std::int64_t seconds) {
    // This run completes any earlier time, which the next run would otherwise start.
    starts_at(time, seconds - kMinute, schedule, "Europe/Berlin");
    return starts_at(time, seconds, schedule, "Europe/Berlin");
  };
  REQUIRE(is_due(kFirst));
  return is_due(kFirst + kHour) ? "due twice" : "due once";
}

TEST_CASE("each example of daylight saving time is due as listed") {
  const std::string premise =
      "In Berlin, 02:30 is skipped on March 31, 2030, and repeated on October 27";
  for (const Words& row : examples("Daylight saving time", premise)) {
    const std::string schedule = code_in(row.at(0));
    CAPTURE(schedule);
    CHECK(skipped_time_result(schedule) == row.at(1));
    CHECK(repeated_time_result(schedule) == row.at(2));
  }
}

/// The limit in "waiting up to 4m59s for the server" or "waiting for 1.0s of 1m00s", in seconds. It
/// is 0 if the run has given up without such a message.
std::int64_t announced_wait(Run& run) {
  const auto limit_after = [&run](const std::string& text) {
    const Words parts = split(run.err(), text);
    if (parts.size() == 1) return std::optional<Duration>();
    return parse_duration(parts[1].substr(0, parts[1].find_first_of(" :")));
  };
  std::optional<Duration> limit;
  REQUIRE(wait_until([&] {
    const bool has_ended = run.ended();
    limit = limit_after(phrase::kWaitingUpTo);
    if (!limit) limit = limit_after("s of ");
    return limit || has_ended;
  }));
  if (!limit) CHECK(contains(run.err(), "cannot get the lock"));
  return limit.value_or(Duration()).ms() / 1000;
}

// The test does not wait for the limit; unit.cli.wait_options checks that a run gives up there.
TEST_CASE("each example of an unavailable server announces the listed limit") {
  const std::string premise =
      "the run starts at 02:32, the server refuses connections, and `S` stands for "
      "`--schedule '30 2 * * *'`";
  const ReservedPort port;
  for (const Words& row : examples("Unavailable servers", premise)) {
    INFO(row.at(0));
    VirtualTime time({"-r", fmt::format("redis://127.0.0.1:{}", port.number())}, {});
    const std::int64_t start = time_on_monday("02:32");
    time.advance_to(start);
    Words options = row.at(0) == "none" ? Words() : arguments_in(row.at(0));
    if (std::erase(options, "S") > 0) options.insert(options.end(), {"--schedule", kNightly});
    Run run = time.launch(options).args({"nightly", "true"}).env("CI", "true").start();
    // The table has whole minutes, and the run takes a moment to print the remaining time.
    const std::int64_t minutes = (announced_wait(run) + kMinute / 2) / kMinute;
    CHECK(minutes == (time_on_monday(row.at(1)) - start) / kMinute);
  }
}

}  // namespace
}  // namespace redlock::test::manual_examples
