// The due time of a job, rule by rule. job_year_test.cpp tests the rules together.
#include <doctest/doctest.h>
#include <fmt/format.h>

#include <limits>
#include <string>
#include <vector>

#include "job/job_state.h"
#include "job/missed_times.h"
#include "schedule/canonical_text.h"
#include "schedule/cron.h"
#include "schedule/occurrence.h"
#include "unit/stored_job.h"

TEST_SUITE_BEGIN("job.due_time");

namespace redlock::job::due_time {
namespace {

using store::RunState;
using test::StoredRun;
using Time = std::int64_t;

constexpr Time kMinute = 60;
constexpr Time kHour = 60 * kMinute;
constexpr Time kDay = 24 * kHour;
constexpr Time kTolerance = kDefaultTolerance.ms() / 1000;
/// 2027-01-01T00:00Z
constexpr Time kNewYear = 1'798'761'600;

/// 02:00 UTC, `count` days after kNewYear.
constexpr Time night(Time count) {
  return kNewYear + (count * kDay) + (2 * kHour);
}

/// A job on one server. The public members apply to the following runs.
class Nightly {
 public:
  std::string expression = "0 2 * * *";
  std::string zone = "UTC";
  /// Replaces `zone` in the stored details.
  std::optional<std::string> stored_zone;
  Time skew = 0;
  bool is_old_version = false;
  test::StoredJob server;

  void succeed(Time start, Time took = kMinute) { finish(run_at(start, took)); }
  void fail(Time start, Time took = kMinute) { finish(run_at(start, took, RunState::failure)); }
  /// Holds the lock for `took`, and records no end.
  void hold(Time start, Time took = 1000 * kDay) {
    server.acquire(std::make_shared<StoredRun>(run_at(start, took)));
  }
  void refuse(Time start, bool is_paused) { server.refuse(run_at(start, 0), is_paused); }
  void pause(Time start, Time end) {
    server.set_pause(end);
    server.mark_pause({start, end});
  }
  void pause_by_name(Time start, Time end) {
    pause(start, end);
    server.acknowledge(start);
  }

  /// A run without --schedule.
  StoredRun manual_run(Time start, Time took) {
    return {.number = ++count_, .start = start, .skew = skew, .end = start + took};
  }

  StoredRun run_at(Time start, Time took, RunState result = RunState::success) {
    const schedule::Expression cron = schedule::parse_cron(expression).value();
    const schedule::Occurrence occurrence =
        schedule::current_occurrence(cron, schedule::shared_zone(zone).value(), start + skew);
    StoredRun run = manual_run(start, took);
    run.occurrence = occurrence.id;
    run.result = result;
    if (!is_old_version)
      run.details = {schedule::canonical_text(cron), stored_zone.value_or(zone), occurrence.due,
                     occurrence.next_due};
    return run;
  }

  void finish(const StoredRun& run) {
    const auto stored = std::make_shared<StoredRun>(run);
    server.acquire(stored);
    server.release(stored);
  }

  Job at(Time now) const { return test::merged({server.read(now)}, {}, now); }
  Time due(Time now) const { return at(now).schedule.value().due; }
  Answer overdue(Time now) const { return is_overdue(at(now), kDefaultTolerance); }
  std::string state(Time now) const { return name_of(state_of(at(now), kDefaultTolerance)); }

 private:
  std::uint32_t count_ = 0;
};

/// A job that has succeeded at night(0).
Nightly healthy() {
  Nightly job;
  job.succeed(night(0));
  return job;
}

TEST_CASE("a job that stops is ok, then late, and missed after the tolerance") {
  const Nightly job = healthy();
  CHECK(job.state(night(1)) == "ok");
  CHECK(job.state(night(1) + 1) == "late");
  CHECK(job.overdue(night(1) + kTolerance) == Answer::no);
  CHECK(job.overdue(night(1) + kTolerance + 1) == Answer::yes);
  CHECK(job.state(night(1) + kTolerance + 1) == "missed");
  CHECK(job.due(night(9)) == night(1));
  CHECK(job.at(night(9)).schedule->next == night(10));
}

TEST_CASE("a job without a schedule is neither overdue nor behind") {
  Nightly job;
  job.finish(job.manual_run(night(0), 1));
  CHECK_FALSE(job.at(night(9)).schedule);
  CHECK(job.overdue(night(9)) == Answer::no);
  CHECK_FALSE(is_behind(job.at(night(9))));
  CHECK(missed_times(job.at(night(9)), kDefaultTolerance).empty());
}

TEST_CASE("a success that has ended before its scheduled time covers it") {
  Nightly job = healthy();
  SUBCASE("in this version") {}
  SUBCASE("in version 1.0.0") {
    job.is_old_version = true;
  }
  job.succeed(night(1) - 4, 1);
  CHECK(job.due(night(1) + kHour) == night(2));
}

TEST_CASE("a manual success covers the times until its end, and no later one") {
  Nightly job = healthy();
  job.finish(job.manual_run(night(2) - kHour, kHour - 1));
  CHECK(job.due(night(2) + kHour) == night(2));
  job.finish(job.manual_run(night(3) - kHour, 2 * kHour));
  CHECK(job.due(night(3) + kHour) == night(4));
}

TEST_CASE("a run that holds the lock has until the following time") {
  Nightly job = healthy();
  SUBCASE("a scheduled run") {
    job.hold(night(1));
  }
  SUBCASE("a manual run") {
    job.server.acquire(std::make_shared<StoredRun>(job.manual_run(night(1) - kHour, 9 * kDay)));
  }
  CHECK(job.state(night(2) + kTolerance) == "running");
  CHECK(job.state(night(2) + kTolerance + 1) == "missed");
  CHECK(job.due(night(5)) == night(2));
}

TEST_CASE("a run whose host has died covers nothing") {
  Nightly job = healthy();
  job.hold(night(1), kHour);
  CHECK(job.overdue(night(1) + kHour - 1) == Answer::no);
  CHECK(job.overdue(night(1) + kHour) == Answer::yes);
  CHECK(job.state(night(1) + kHour) == "failed");
}

TEST_CASE("a job that keeps failing stays overdue while it runs") {
  Nightly job = healthy();
  job.fail(night(1));
  job.hold(night(2) - 3);
  CHECK(job.due(night(2) + kHour) == night(1));
  CHECK(job.state(night(2) + kHour) == "failed");
}

TEST_CASE("a job that has never succeeded is due at its first time, also with a full record") {
  Nightly job;
  job.fail(night(0) + kHour);
  CHECK(job.due(night(0) + (2 * kHour)) == night(0));
  for (Time day = 1; day <= 100; ++day) job.fail(night(day));
  CHECK(job.due(night(100) + kHour) == night(0));
}

TEST_CASE("the due time remains when failures have displaced the success from the record") {
  Nightly job = healthy();
  for (Time day = 1; day <= 100; ++day) job.fail(night(day));
  CHECK(job.due(night(100) + kHour) == night(1));
}

TEST_CASE("a yearly job is monitored after its history has expired") {
  Nightly job;
  job.expression = "0 2 1 1 *";
  job.succeed(night(0));
  const Job summer = job.at(night(180));
  CHECK(summer.history.runs.empty());
  CHECK(summer.last_success() == night(0) + kMinute);
  CHECK(summer.last_run()->started == night(0));
  CHECK(job.state(night(180)) == "ok");
  CHECK(job.state(night(365) + kHour) == "missed");
  job.fail(night(365) + kHour);
  CHECK(job.due(night(500)) == night(365));
  CHECK(job.state(night(500)) == "failed");
}

TEST_CASE("the first run of a new schedule is not late for earlier times of that schedule") {
  Nightly job;
  SUBCASE("after a success under another schedule") {
    job.succeed(night(0));
  }
  SUBCASE("after a change that was reverted") {
    job.expression = "0 * * * *";
    job.succeed(night(0));
    job.expression = "30 2 * * *";
    job.refuse(night(0) + (30 * kMinute), true);
  }
  SUBCASE("after a success without a schedule") {
    job.finish(job.manual_run(night(0), kMinute));
  }
  SUBCASE("after a success of version 1.0.0, with a mark of the old schedule") {
    job.is_old_version = true;
    job.succeed(night(0), 1);
    job.is_old_version = false;
    job.refuse(night(0) + kMinute, false);
  }
  job.expression = "0 * * * *";
  const Time first = night(0) + (9 * kHour);
  job.hold(first, 30 * kMinute);
  CHECK(job.due(first + kMinute) == first + kHour);
  CHECK(job.due(first + kDay) == first);
}

TEST_CASE("version 1.0.0 may make the first run of a new schedule") {
  Nightly job = healthy();
  job.expression = "0 * * * *";
  const Time first = night(0) + (9 * kHour);
  job.is_old_version = true;
  job.hold(first, 30 * kMinute);
  job.is_old_version = false;
  job.refuse(first + 1, false);
  CHECK(job.due(first + kMinute) == first + kHour);
  CHECK(job.due(first + kDay) == first);
}

TEST_CASE("a time whose ID was done in the previous zone is not missed") {
  Nightly job = healthy();
  job.zone = "America/New_York";
  job.refuse(night(0) + (5 * kHour), false);
  CHECK(job.due(night(1)) == night(1) + (5 * kHour));
}

TEST_CASE("a pause covers the times until its end") {
  Nightly job = healthy();
  job.pause(night(0) + kHour, night(3) + kHour);
  CHECK(job.state(night(3)) == "paused");
  CHECK(job.at(night(1)).schedule->next == night(4));
  CHECK(job.due(night(9)) == night(4));
  job.pause(night(1) + kHour, night(1) + kHour);
  CHECK(job.due(night(9)) == night(2));
}

TEST_CASE("of the marks of several servers, that of --resume applies") {
  Nightly job = healthy();
  job.server.mark_pause({night(0) + kHour, std::nullopt});
  const JobCopy stale = job.server.read(night(5));
  job.server.mark_pause({night(2) + kHour, night(2) + kHour});
  const JobCopy current = job.server.read(night(5));
  CHECK(test::merged({stale, current, current}, {}, night(5)).schedule->due == night(3));
  CHECK(test::merged({current, current, stale}, {}, night(5)).schedule->due == night(3));
}

TEST_CASE("a pause that version 1.0.0 has ended early does not cover the future") {
  Nightly job = healthy();
  job.server.mark_pause({night(0) + kHour, night(30)});
  CHECK(job.due(night(2)) == night(1));
}

TEST_CASE("a run that a pause has refused covers its time, but not an earlier failure") {
  Nightly job = healthy();
  job.refuse(night(1), true);
  CHECK(job.due(night(1) + kHour) == night(2));
  job.fail(night(2));
  job.refuse(night(2) + kHour, true);
  CHECK(job.due(night(2) + (2 * kHour)) == night(2));
  job.refuse(night(3), true);
  CHECK(job.due(night(3) + kHour) == night(2));
}

TEST_CASE("a pause by name acknowledges the failures before it, and no later one") {
  Nightly job = healthy();
  job.fail(night(1));
  job.pause(night(1) + kHour, night(1) + kHour + 1);
  CHECK(job.due(night(1) + (2 * kHour)) == night(1));
  job.pause_by_name(night(1) + (3 * kHour), night(1) + (3 * kHour) + 1);
  CHECK(job.due(night(1) + (4 * kHour)) == night(2));
  job.fail(night(2));
  job.pause(night(2) + kHour, night(2) + (2 * kHour));
  CHECK(job.due(night(2) + (4 * kHour)) == night(2));
}

TEST_CASE("a pause by name does not acknowledge the run that holds the lock") {
  Nightly job = healthy();
  job.fail(night(1));
  const auto run = std::make_shared<StoredRun>(job.run_at(night(2), kHour, RunState::failure));
  job.server.acquire(run);
  job.pause_by_name(run->end - 1, run->end + kMinute);
  CHECK(job.due(run->end - 1) > night(2));
  SUBCASE("its host dies") {}
  SUBCASE("it fails") {
    job.server.release(run);
  }
  CHECK(job.due(run->end + kHour) == night(2));
}

TEST_CASE("a failure in version 1.0.0 can be acknowledged before the schedule is stored") {
  Nightly job;
  job.is_old_version = true;
  job.fail(night(0));
  job.pause_by_name(night(0) + kHour, night(0) + kHour + 1);
  job.is_old_version = false;
  job.refuse(night(0) + (2 * kHour), false);
  CHECK(job.due(night(0) + (3 * kHour)) == night(1));
}

TEST_CASE("an acknowledgement applies only if a quorum has it, and it is not in the future") {
  Nightly job = healthy();
  job.fail(night(1));
  job.pause(night(1) + kHour, night(1) + kHour + 1);
  const Time now = night(1) + (2 * kHour);
  const JobCopy without = job.server.read(now);
  job.server.acknowledge(night(1) + kHour);
  const JobCopy with = job.server.read(now);
  job.server.acknowledge(night(9));
  const JobCopy future = job.server.read(now);
  const auto due = [&](const JobCopies& copies) {
    return test::merged(copies, {}, now).schedule.value().due;
  };
  CHECK(due({with, with, without}) == night(2));
  CHECK(due({with, without, without}) == night(1));
  CHECK(due({future, future, future}) == night(1));
}

TEST_CASE("pauses do not extend the time of a hung run") {
  Nightly job = healthy();
  job.hold(night(1));
  job.pause(night(1) + kHour, night(1) + (2 * kHour));
  CHECK(job.due(night(3)) == night(2));
}

TEST_CASE("a pause between two times does not affect a manual run") {
  Nightly job = healthy();
  job.server.acquire(std::make_shared<StoredRun>(job.manual_run(night(1) - kHour, 3 * kHour)));
  job.pause(night(1) - (9 * kMinute), night(1) - kMinute);
  CHECK(job.state(night(1) + kHour) == "running");
}

TEST_CASE("a pause that only a minority has stored covers nothing") {
  Nightly paused = healthy();
  paused.pause(night(1) - kHour, night(1) + kHour);
  paused.refuse(night(1), /*is_paused=*/true);
  const JobCopy with = paused.server.read(night(1) + (2 * kHour));
  const JobCopy without = healthy().server.read(night(1) + (2 * kHour));
  const auto due = [](const JobCopies& copies) {
    return test::merged(copies, {}, night(1) + (2 * kHour)).schedule.value().due;
  };
  CHECK(due({with, without, without}) == night(1));
  CHECK(due({with, with, without}) == night(2));
  CHECK(due({with, test::failed_copy(), without}) == night(2));
}

TEST_CASE("a job is behind from its due time on, even during a pause") {
  Nightly job = healthy();
  job.server.set_pause(night(9));
  CHECK_FALSE(is_behind(job.at(night(1) - kMinute)));
  CHECK(is_behind(job.at(night(1))));
  job.fail(night(1));
  CHECK(is_behind(job.at(night(1) + kMinute)));
  job.pause_by_name(night(1) + (2 * kMinute), night(9));
  CHECK_FALSE(is_behind(job.at(night(5))));
}

TEST_CASE("a job is behind if a run after a missed time has failed") {
  Nightly job;
  job.expression = "*/5 * * * *";
  job.succeed(night(0));
  job.fail(night(0) + (10 * kMinute));
  CHECK(is_behind(job.at(night(0) + (12 * kMinute))));
}

TEST_CASE("a monitor that cannot compute the schedule uses the stored times") {
  Nightly job;
  std::string remedy = "install tzdata";
  SUBCASE("an unknown zone") {
    job.stored_zone = "Mars/Olympus";
  }
  SUBCASE("a path") {
    job.stored_zone = "/usr/share/zoneinfo/Asia/Tokyo";
  }
  SUBCASE("a relative path") {
    job.stored_zone = "../zoneinfo/Asia/Tokyo";
  }
  SUBCASE("control characters") {
    job.stored_zone = "\x1b[2J";
  }
  SUBCASE("a zone without a name") {
    job.stored_zone = "";
    remedy = "set CRON_TZ";
  }
  job.succeed(night(0));
  CHECK(job.state(night(1)) == "ok");
  CHECK(job.state(night(1) + kHour) == "missed");
  const Schedule late = job.at(night(1) + kHour).schedule.value();
  CHECK(late.problem.find(remedy) != std::string::npos);
  CHECK(late.problem.find('\x1b') == std::string::npos);
  CHECK_FALSE(late.next);
  // No run has stored the time that follows this success.
  job.finish(job.manual_run(night(1) + kHour, kMinute));
  CHECK(job.overdue(night(1) + (2 * kHour)) == Answer::unknown);
  CHECK(job.state(night(1) + (2 * kHour)) == "unknown");
}

TEST_CASE("alternating zones are reported, unless they have the same times") {
  Nightly job;
  const auto alternate = [&job](Time day, const char* other) {
    for (const char* zone : {"Europe/Berlin", other, "Europe/Berlin"}) {
      job.zone = zone;
      job.succeed(night(day++));
    }
    return job.at(night(day)).schedule->alternative;
  };
  CHECK_FALSE(alternate(0, "CET-1CEST,M3.5.0,M10.5.0/3"));
  CHECK(alternate(3, "UTC").value().zone == "UTC");
}

TEST_CASE("one change of the schedule is not an alternation, and old ones are forgotten") {
  Nightly job = healthy();
  job.expression = "0 1 * * *";
  job.succeed(night(1));
  CHECK_FALSE(job.at(night(2)).schedule->alternative);
  job.expression = "0 2 * * *";
  job.succeed(night(2));
  CHECK(job.at(night(3)).schedule->alternative.value().schedule == "0 1 * * *");
  for (Time day = 3; day < 13; ++day) job.succeed(night(day));
  CHECK_FALSE(job.at(night(13)).schedule->alternative);
}

TEST_CASE("a host with a wrong clock does not move the due time") {
  for (const Time skew : {-400 * kDay, -kDay, kDay, 400 * kDay}) {
    for (const bool is_old_version : {false, true}) {
      CAPTURE(skew);
      CAPTURE(is_old_version);
      Nightly job = healthy();
      job.skew = skew;
      job.is_old_version = is_old_version;
      job.succeed(night(1));
      CHECK(job.due(night(1) + kHour) == night(2));
      CHECK(job.due(night(5)) == night(2));
    }
  }
}

TEST_CASE("marks from the future are ignored") {
  Nightly job = healthy();
  job.server.mark_pause({night(30), night(31)});
  job.skew = 30 * kDay;
  job.expression = "0 2 1 * *";
  job.refuse(night(1), true);
  CHECK(job.due(night(2)) == night(1));
}

TEST_CASE("a run without an entry may have succeeded") {
  const Nightly job = healthy();
  const auto overdue = [&job](Time now) {
    JobCopy copy = job.server.read(now);
    copy.locks[0].fence = night(1) * 1000;
    return is_overdue(test::merged({copy}, {}, now), kDefaultTolerance);
  };
  CHECK(overdue(night(2) + kTolerance) == Answer::unknown);
  CHECK(overdue(night(2) + kTolerance + 1) == Answer::yes);
}

TEST_CASE("a success that no quorum confirms makes the answer unknown") {
  Nightly job = healthy();
  job.fail(night(2));
  const auto overdue = [&job](Time now) {
    JobCopy recent = job.server.read(now);
    recent.history.runs.pop_back();
    const JobCopy stale = recent;
    recent.history.success_age = Duration::seconds(now - night(2) + kHour);
    return is_overdue(test::merged({recent, stale, test::failed_copy()}, {}, now),
                      kDefaultTolerance);
  };
  CHECK(overdue(night(2) + kTolerance) == Answer::unknown);
  CHECK(overdue(night(2) + kTolerance + 1) == Answer::yes);
}

TEST_CASE("without a quorum of histories or records, the answer is unknown") {
  const JobCopy copy = healthy().server.read(night(1));
  JobCopy denied = copy;
  denied.record.error = redis::failed("NOPERM");
  for (const JobCopy& other : {test::failed_copy(), denied}) {
    CHECK(state_of(test::merged({copy, copy, other}, {}, night(1)), kDefaultTolerance) ==
          JobState::ok);
    const Job job = test::merged({copy, other, other}, {}, night(1));
    CHECK(is_overdue(job, kDefaultTolerance) == Answer::unknown);
    CHECK(missed_times(job, kDefaultTolerance).empty());
  }
}

/// As `FIRST-LAST:COUNT `, in days for night().
std::string gaps_of(const Nightly& job, Time now) {
  std::string text;
  for (const MissedTimes& gap : missed_times(job.at(now), kDefaultTolerance)) {
    text += fmt::format("{}-{}:{} ", (gap.first - night(0)) / kDay, (gap.last - night(0)) / kDay,
                        gap.count);
  }
  return text;
}

TEST_CASE("missed times are those without a start, outside of a success and the tolerance") {
  Nightly job = healthy();
  job.fail(night(3) - 4);
  job.succeed(night(5) + kHour, kDay);
  CHECK(gaps_of(job, night(7) + kTolerance) == "4-4:1 1-2:2 ");
  CHECK(gaps_of(job, night(7) + kTolerance + 1) == "7-7:1 4-4:1 1-2:2 ");
}

TEST_CASE("times before the last pause or change of the schedule are not listed as missed") {
  Nightly job = healthy();
  SUBCASE("a pause") {
    job.pause(night(1) - kHour, night(3) + kHour);
  }
  SUBCASE("a change") {
    job.expression = "0 2 * 1 *";
    job.succeed(night(3));
  }
  CHECK(gaps_of(job, night(5) + kHour) == "4-5:2 ");
}

TEST_CASE("missed times are listed after the history has expired, and counted up to a limit") {
  Nightly job;
  job.expression = "* * * * *";
  job.succeed(night(0), 1);
  const std::vector<MissedTimes> gaps = missed_times(job.at(night(100)), Duration());
  REQUIRE(gaps.size() == 1);
  CHECK(gaps[0].first == night(0) + kMinute);
  CHECK(gaps[0].last == night(100) - kMinute);
  CHECK(gaps[0].count == kMaxMissedCount);
}

TEST_CASE("extreme stored numbers do not overflow") {
  // The sanitizers make this fail. It uses an entry of the record that the history lacks.
  const std::vector<Time> numbers = {std::numeric_limits<Time>::min(), 1 - (Time{1} << 48U), 0,
                                     (Time{1} << 48U) - 1, std::numeric_limits<Time>::max()};
  for (const char* state : {"success", "failure:1", "running"}) {
    for (const Time a : numbers) {
      for (const Time b : numbers) {
        const std::string details =
            fmt::format("schedule=0 2 1 * *;zone=Europe/Berlin;due={};next={}", a, b);
        JobCopy copy = healthy().server.read(night(2));
        copy.starts.push_back(
            store::parse_starts(fmt::format("\t{} {:f<32}.1@host [{};offset={};took={}]:1:{}",
                                            state, "", details, b, a, b))
                .value()
                .front());
        copy.record.marks = store::parse_marks(fmt::format(
            "\tcancelled 0.0@paused {0} {0} {1}\tcancelled 0.0@pause_end {0} {0} {2} {0}",
            a < 0 ? night(1) : a, details, b));
        const Job job = test::merged({copy}, {}, night(2));
        CHECK(job.schedule);
        state_of(job, kDefaultTolerance);
        missed_times(job, Duration::seconds(kDay));
      }
    }
  }
}

TEST_CASE("parse_marks reads each mark, and skips malformed and unknown ones") {
  const store::Marks marks = store::parse_marks(
      "\tcancelled 0.0@schedule 5 10 schedule=0 2 * * *;zone=UTC;due=7;next=8"
      "\tcancelled 0.0@later 11 11 x\tcancelled 0.0@paused 12 12 due=9"
      "\tcancelled 0.0@pause_end 13 13 20 13\tcancelled 0.0@acknowledged 9 14 14");
  CHECK(marks.schedule.value().first_time == 5);
  CHECK(marks.schedule->time == 10);
  CHECK(marks.schedule->details.schedule == "0 2 * * *");
  CHECK(marks.schedule->details.next_due == 8);
  CHECK(marks.paused.value().details.due == 9);
  CHECK(marks.pause_end.value().time == 13);
  CHECK(marks.pause_end->end == 20);
  CHECK(marks.acknowledged == 14);
  CHECK_FALSE(store::parse_marks("\tcancelled 0.0@pause_end 13 13 inf 13").pause_end.value().end);
  for (const char* text :
       {"", "\t\t", "\tcancelled 0.0@pause_end 13 13", "\tcancelled 0.0@paused 1 -1 x",
        "\tcancelled 0.0@pause_end 13 13 soon", "\tcancelled 0.0@schedule x y",
        "\tcancelled 0.0@paused 1 99999999999999999999 due=1"}) {
    const store::Marks none = store::parse_marks(text);
    CHECK_FALSE((none.schedule || none.paused || none.pause_end));
  }
}

}  // namespace
}  // namespace redlock::job::due_time

TEST_SUITE_END();
