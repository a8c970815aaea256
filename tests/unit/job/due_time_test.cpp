// The due time of a job, rule by rule. simulated_year_test.cpp tests the rules together.
#include <doctest/doctest.h>
#include <fmt/format.h>

#include <limits>
#include <string>
#include <vector>

#include "job/job_state.h"
#include "store/formats.h"
#include "support/base/wall_time.h"
#include "unit/job/nightly_job.h"

namespace redlock::job::nightly {
namespace {

TEST_CASE("a job that stops is ok, then late, and missed after the tolerance") {
  const Nightly job = healthy();
  CHECK(job.state(night(1)) == "ok");
  CHECK(job.state(night(1) + 1) == "late");
  CHECK(job.overdue(night(1) + kTolerance) == Answer::no);
  CHECK(job.overdue(night(1) + kTolerance + 1) == Answer::yes);
  CHECK(job.state(night(1) + kTolerance + 1) == "missed");
  CHECK(job.due(night(9)) == night(1));
  CHECK(job.at(night(9)).schedule->next == from_unix(night(10)));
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

TEST_CASE("a success covers the times until its end, and no later one") {
  Nightly job = healthy();
  job.succeed(night(2) - kHour, kHour - 1);
  CHECK(job.due(night(2) + kHour) == night(2));
  job.succeed(night(3) - kHour, 2 * kHour);
  CHECK(job.due(night(3) + kHour) == night(4));
}

TEST_CASE("other work under the lock neither ends an alarm nor makes the job ok") {
  Nightly job = healthy();
  std::string state = "missed";
  SUBCASE("a missed time") {}
  SUBCASE("a failure") {
    job.fail(night(1));
    state = "failed";
  }

  // These displace the job's own runs from the history, and from the recent lines of the record.
  for (Time count = 1; count <= 200; ++count) {
    const Time start = night(1) + kHour + (count * kMinute);
    job.finish(job.once_for(count % 2 == 0 ? "" : fmt::format("v{}", count), start));
    CHECK(job.due(start + 30) == night(1));
    CHECK(job.state(start + 30) == state);
  }
  job.acknowledge(night(1) + (9 * kHour));
  CHECK(job.due(night(1) + (10 * kHour)) == night(2));
  CHECK(job.state(night(1) + (10 * kHour)) == "ok");
}

TEST_CASE("other work does not postpone an alarm while it holds the lock") {
  Nightly job = healthy();
  job.server.acquire(std::make_shared<StoredRun>(job.manual_run(night(1) - kHour, 9 * kDay)));
  CHECK(job.due(night(1) + kHour) == night(1));
  CHECK(job.state(night(1) + kHour) == "missed");
}

TEST_CASE("the due time of a job that fails between deployments never moves") {
  Nightly job;
  job.expression = "* * * * *";
  SUBCASE("a new job") {}
  SUBCASE("after a success") {
    job.succeed(night(0) - kMinute, 1);
  }
  SUBCASE("after a success under another schedule") {
    job.expression = "0 * * * *";
    job.succeed(night(0) - kHour, 1);
    job.expression = "* * * * *";
  }
  SUBCASE("a new job under the lock of earlier deployments") {
    for (Time day = 80; day > 0; --day)
      job.finish(job.once_for(fmt::format("old{}", day), night(-day)));
  }

  for (Time count = 0; count < 200; ++count) {
    const Time start = night(0) + (count * kMinute);
    job.fail(start, 1);
    job.finish(job.once_for(fmt::format("v{}", count), start + 30));
    REQUIRE(job.due(start + 40) == night(0));
  }
}

TEST_CASE("a run with the ID of a scheduled time makes up for that time, and for no later one") {
  Nightly job = healthy();
  job.fail(night(1));
  const Time noon = night(3) + (10 * kHour);
  job.finish(job.once_for("2027-01-02T02:00", noon));
  CHECK(job.due(noon + 2) == night(2));

  // The schedule has no such time.
  job.finish(job.once_for("2027-01-04T03:00", noon + kMinute));
  CHECK(job.due(noon + kMinute + 2) == night(2));

  job.finish(job.once_for("2027-01-04T02:00", noon + kHour));
  CHECK(job.due(noon + kHour + 2) == night(4));
  SUBCASE("also after many deployments") {
    for (Time count = 1; count <= 100; ++count)
      job.finish(job.once_for(fmt::format("v{}", count), noon + kHour + (count * kMinute)));
    CHECK(job.due(night(4) - kHour) == night(4));
  }
  SUBCASE("also after a change of the schedule") {
    job.expression = "0 3 * * *";
    job.refuse(noon + (2 * kHour));
    CHECK(job.due(night(4) - kHour) == night(4) + kHour);
  }
}

TEST_CASE("a job keeps its alarm if 2.0.0 has dropped the line of its last success") {
  Nightly job = healthy();
  job.succeed(night(5));
  for (Time day = 6; day <= 100; ++day) job.fail(night(day));

  const Time now = night(100) + (2 * kHour);
  JobCopy copy = job.server.read(now);
  std::erase_if(copy.starts,
                [](const core::Start& start) { return start.began() < from_unix(night(40)); });
  CHECK(to_unix(test::merged({copy}, {}, now).schedule.value().due) == night(40));
}

TEST_CASE("a run before the job had a schedule never moves the due time of its failures back") {
  Nightly job;
  job.finish(job.manual_run(night(0) + kHour, 1));
  for (Time day = 3; day <= 100; ++day) {
    CAPTURE(day);
    job.fail(night(day));
    CHECK(job.due(night(day) + kHour) == night(3));
    CHECK(job.state(night(day) + kHour) == "failed");
  }
}

TEST_CASE("a run that holds the lock has until the following time") {
  Nightly job = healthy();
  job.hold(night(1));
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
  CHECK(summer.last_success() == from_unix(night(0) + kMinute));
  CHECK(summer.last_run()->started == from_unix(night(0)));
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
    job.pause_without_mark(night(0) + (20 * kMinute), night(0) + (40 * kMinute));
    job.refuse(night(0) + (30 * kMinute));
  }
  SUBCASE("after a success without a schedule") {
    job.finish(job.manual_run(night(0), kMinute));
  }
  SUBCASE("after a success of version 1.0.0, with a mark of the old schedule") {
    job.is_old_version = true;
    job.succeed(night(0), 1);
    job.is_old_version = false;
    job.refuse(night(0) + kMinute);
  }
  job.expression = "0 * * * *";
  const Time first = night(0) + (9 * kHour);
  job.hold(first, 30 * kMinute);
  CHECK(job.due(first + kMinute) == first + kHour);
  CHECK(job.due(first + kDay) == first);
}

TEST_CASE("a run with the ID of a scheduled time may be the first of a new schedule") {
  Nightly job = healthy();
  job.expression = "0 * * * *";
  const Time first = night(0) + (9 * kHour);
  StoredRun by_id = job.run_at(first, 30 * kMinute);
  by_id.details = {};
  REQUIRE(job.server.acquire(std::make_shared<StoredRun>(by_id)));
  job.refuse(first + 1);
  CHECK(job.due(first + kMinute) == first + kHour);
  CHECK(job.due(first + kDay) == first);
}

TEST_CASE("a new schedule is due from its first run, even if 1.0.0 has filled the record") {
  Nightly job;
  job.is_old_version = true;
  for (Time day = 0; day < 70; ++day) job.succeed(night(day));
  job.is_old_version = false;
  job.zone = "America/New_York";
  job.refuse(night(69) + (6 * kHour));
  CHECK(job.due(night(69) + (7 * kHour)) == night(70) + (5 * kHour));
}

TEST_CASE("a time whose ID was done in the previous zone is not missed") {
  Nightly job = healthy();
  job.zone = "America/New_York";
  job.refuse(night(0) + (5 * kHour));
  CHECK(job.due(night(1)) == night(1) + (5 * kHour));
}

TEST_CASE("a job with hosts in two zones is not overdue if the earlier host runs it") {
  Nightly job;
  for (Time day = 0; day < 4; ++day) {
    CAPTURE(day);
    job.zone = "UTC";
    job.succeed(night(day));
    job.zone = "America/New_York";
    job.refuse(night(day) + (5 * kHour));
    CHECK(job.due(night(day) + (6 * kHour)) == night(day + 1) + (5 * kHour));
    CHECK(gaps_of(job, night(day) + (6 * kHour)) == "");
  }
  job.zone = "UTC";
  SUBCASE("while that run holds the lock") {
    job.hold(night(4));
    job.zone = "America/New_York";
    job.refuse(night(4) + (5 * kHour));
    CHECK(job.overdue(night(4) + (6 * kHour)) == Answer::no);
  }
  SUBCASE("unless that run fails") {
    job.fail(night(4));
    job.zone = "America/New_York";
    job.refuse(night(4) + (5 * kHour));
    CHECK(job.due(night(4) + (6 * kHour)) == night(4));
  }
}

TEST_CASE("a job whose runs are all refused is due from the first, also after --once-for") {
  Nightly job;
  job.refuse(night(0) + kHour);
  StoredRun once = job.manual_run(night(0) + (2 * kHour), kMinute);
  once.occurrence = "v1";
  job.finish(once);
  for (Time day = 1; day <= 5; ++day) {
    job.refuse(night(day) + kHour);
    CHECK(job.due(night(day) + (2 * kHour)) == night(1));
    CHECK(job.overdue(night(day) + (2 * kHour)) == Answer::yes);
  }
}

TEST_CASE("a time that was missed after --once-for stays due, however many failures follow") {
  Nightly job = healthy();
  StoredRun once = job.manual_run(night(0) + kHour, kMinute);
  once.occurrence = "v1";
  job.finish(once);
  for (Time day = 2; day <= 20; ++day) job.fail(night(day));
  CHECK(job.due(night(20) + kHour) == night(1));
}

TEST_CASE("a failure stays due after a change of the schedule") {
  Nightly job = healthy();
  job.fail(night(1));
  job.expression = "0 2 1 * *";
  SUBCASE("whose first run is refused") {
    job.refuse(night(31) + kHour);
  }
  SUBCASE("whose first run holds the lock") {
    job.hold(night(31), kDay);
  }
  CHECK(job.due(night(31) + (2 * kHour)) == night(1));
  job.succeed(night(59));
  CHECK(job.due(night(60)) == night(90));
}

TEST_CASE("forgetting an occurrence does not end an alarm") {
  Nightly job;
  SUBCASE("of a new job") {}
  SUBCASE("of a job that has succeeded") {
    job.succeed(night(0));
  }
  job.fail(night(1));
  job.server.forget(job.run_at(night(1), 0).occurrence);
  CHECK(job.due(night(1) + (2 * kHour)) == night(1));
  CHECK(job.overdue(night(1) + (2 * kHour)) == Answer::yes);
}

TEST_CASE("only a later success clears a failure") {
  Nightly job = healthy();
  const Time end = night(1) + (10 * kMinute);
  SUBCASE("the run has waited for the success of an earlier time") {
    job.server.forget(job.run_at(night(0), 0).occurrence);
    job.succeed(night(1) - (10 * kMinute), 20 * kMinute);
  }
  SUBCASE("a success was forgotten") {
    job.succeed(end - 1, 1);
    job.server.forget(job.run_at(night(1), 0).occurrence);
  }
  CHECK(job.due(end) == night(2));
  job.fail(end, 1);
  CHECK(job.due(end + kHour) == night(1));
  CHECK(job.overdue(end + kHour) == Answer::yes);
  CHECK(job.state(end + kHour) == "failed");

  Nightly acknowledged = job;
  acknowledged.acknowledge(end + kHour);
  CHECK(acknowledged.due(end + (2 * kHour)) == night(2));
  Nightly retried = job;
  retried.hold(end + kHour);
  CHECK(retried.due(end + (2 * kHour)) == night(2));
  job.succeed(end + 1, 1);
  CHECK(job.due(end + kHour) == night(2));
}

TEST_CASE("a failure after a success stays due when the history no longer lists them") {
  Nightly job;
  const StoredRun success = job.run_at(night(1) - kHour, 2 * kHour);
  job.finish(success);
  job.fail(success.end, 1);
  for (Time count = 1; count <= 25; ++count) {
    StoredRun manual = job.manual_run(success.end + (count * kMinute), 1);
    manual.result = RunState::failure;
    job.finish(manual);
    CHECK(job.due(manual.end) == night(1));
  }
  CHECK(job.due(night(200)) == night(1));
}

TEST_CASE("a run that dies makes its time due, although an earlier success has covered it") {
  Nightly job;
  job.succeed(night(1) - kHour, 2 * kHour);
  job.hold(night(1) + kHour, kHour);
  CHECK(job.overdue(night(1) + (2 * kHour) - 1) == Answer::no);
  CHECK(job.due(night(1) + (2 * kHour)) == night(1));
}

TEST_CASE("a failed run without --schedule does not make a completed time due") {
  Nightly job = healthy();
  StoredRun run = job.manual_run(night(0) + kHour, kMinute);
  run.result = RunState::failure;
  SUBCASE("a manual run") {}
  SUBCASE("a run with --once-for") {
    run.occurrence = "v1";
  }
  job.finish(run);
  CHECK(job.due(night(0) + (2 * kHour)) == night(1));
}

TEST_CASE("a start on a server that has missed the success does not make its time due") {
  Nightly stale = healthy();
  Nightly current = stale;
  current.succeed(night(1));
  stale.manual_run(0, 0);  // skips the run ID of the success
  stale.hold(night(1) + kHour, kMinute);
  const Time now = night(1) + (2 * kHour);
  const JobCopy copy = current.server.read(now);
  for (const JobCopy& third : {copy, test::failed_copy()})
    CHECK(test::merged({copy, stale.server.read(now), third}, {}, now).schedule->due ==
          from_unix(night(2)));
}

TEST_CASE("a pause excuses the times until its end") {
  Nightly job = healthy();
  job.pause(night(0) + kHour, night(3) + kHour);
  CHECK(job.state(night(3)) == "paused");
  CHECK(job.at(night(1)).schedule->next == from_unix(night(4)));
  CHECK(job.due(night(9)) == night(4));
  job.resume(night(1) + kHour);
  CHECK(job.due(night(9)) == night(2));
}

TEST_CASE("a pause by pattern does not excuse an earlier time, even while it lasts") {
  Nightly job = healthy();
  job.pause(night(1) + kHour, night(3) + kHour);
  job.refuse(night(2));
  CHECK(job.overdue(night(2) + kHour) == Answer::yes);
  CHECK(job.due(night(9)) == night(1));
}

TEST_CASE("--resume stores the end of the pause for a job that is behind") {
  Nightly job;
  job.expression = "0 2 * * 5";
  job.succeed(night(0));
  const auto run = std::make_shared<StoredRun>(job.run_at(night(7), kHour, RunState::failure));
  job.server.acquire(run);
  job.pause(night(7) + kMinute, night(16));
  job.server.release(run);
  job.resume(night(7) + (2 * kHour));
  job.succeed(night(8));
  for (const Time day : {15, 16, 17, 30, 200}) CHECK(job.overdue(night(day)) == Answer::yes);
  CHECK(job.due(night(17)) == night(14));
}

TEST_CASE("later pauses keep the time that an earlier one has skipped") {
  Nightly job;
  job.expression = "0 2 1 * *";
  job.succeed(night(0));
  job.pause(night(31) - kMinute, night(31) + (9 * kMinute));
  // These are more pauses than the mark can list.
  for (Time count = 1; count <= 50; ++count) {
    const Time start = night(31) + (count * 12 * kHour);
    job.pause(start, start + kHour);
    if (count % 2 == 0) job.resume(start + kMinute);
  }
  CHECK(job.due(night(58)) == night(59));
  CHECK(gaps_of(job, night(58)) == "(31-31:1) ");
}

TEST_CASE("of the marks of several servers, that of --resume applies") {
  Nightly job = healthy();
  job.pause(night(0) + kHour, test::kEndless);
  const JobCopy stale = job.server.read(night(5));
  job.resume(night(2) + kHour);
  const JobCopy current = job.server.read(night(5));
  CHECK(test::merged({stale, current, current}, {}, night(5)).schedule->due == from_unix(night(3)));
  CHECK(test::merged({current, current, stale}, {}, night(5)).schedule->due == from_unix(night(3)));
}

TEST_CASE("a pause by version 1.1.0 excuses all times until its end") {
  Nightly job = healthy();
  test::PauseCommand{"*", night(1) + kHour, night(3) + kHour}.execute_in_1_1_0(job.server);
  CHECK(job.due(night(2)) == night(4));
  CHECK(job.due(night(5)) == night(4));
  CHECK(gaps_of(job, night(4) + kHour) == "4-4:1 (2-3:2) ");
  SUBCASE("which --resume changes") {
    test::PauseCommand{"*", night(2) + kHour}.execute_in_1_1_0(job.server);
    CHECK(job.due(night(5)) == night(3));
  }
  SUBCASE("also after a pause by this version") {
    job.pause(night(4) - kHour, night(4) + kHour);
    CHECK(job.due(night(9)) == night(5));
  }
}

TEST_CASE("a pause that an older version has ended without a mark does not cover the future") {
  Nightly job = healthy();
  const test::PauseCommand pause{"*", night(0) + kHour, night(30)};
  SUBCASE("a pause by version 1.1.0") {
    pause.execute_in_1_1_0(job.server);
  }
  SUBCASE("a pause by this version") {
    job.execute(pause);
  }
  Nightly unused = job;
  unused.server.resume("*", night(0) + (2 * kHour));
  CHECK(unused.due(night(2)) == night(1));
  job.refuse(night(1));
  job.server.resume("*", night(1) + kHour);
  CHECK(job.due(night(3)) == night(2));
  // A run proves that the pause has ended, also once the stored end has passed.
  job.succeed(night(3));
  CHECK(job.due(night(31)) == night(4));
}

TEST_CASE("a pause that leaves only the mark of a refused run excuses its time, but no failure") {
  Nightly job = healthy();
  job.pause_without_mark(night(1) - kHour, night(1) + kMinute);
  job.refuse(night(1));
  CHECK(job.due(night(1) + kHour) == night(2));
  CHECK(gaps_of(job, night(1) + kHour) == "(1-1:1) ");
  job.fail(night(2));
  job.pause_without_mark(night(2) + kHour - 1, night(3) + kMinute);
  job.refuse(night(2) + kHour);
  CHECK(job.due(night(2) + (2 * kHour)) == night(2));
  job.refuse(night(3));
  CHECK(job.due(night(3) + kHour) == night(2));
}

TEST_CASE("pauses do not extend the time of a hung run") {
  Nightly job = healthy();
  job.hold(night(1));
  job.pause(night(1) + kHour, night(1) + (2 * kHour));
  CHECK(job.due(night(3)) == night(2));
}

TEST_CASE("a pause between two times does not affect a running job") {
  Nightly job = healthy();
  job.hold(night(1), 3 * kHour);
  job.pause(night(1) + kMinute, night(1) + (9 * kMinute));
  CHECK(job.state(night(1) + kHour) == "running");
}

TEST_CASE("a pause that only a minority has stored covers nothing") {
  Nightly paused = healthy();
  paused.pause(night(1) - kHour, night(1) + kHour);
  paused.refuse(night(1));
  const JobCopy with = paused.server.read(night(1) + (2 * kHour));
  const JobCopy without = healthy().server.read(night(1) + (2 * kHour));
  const auto due = [](const JobCopies& copies) {
    return to_unix(test::merged(copies, {}, night(1) + (2 * kHour)).schedule.value().due);
  };
  CHECK(due({with, without, without}) == night(1));
  CHECK(due({with, with, without}) == night(2));
  CHECK(due({with, test::failed_copy(), without}) == night(2));
}

TEST_CASE("a server that has missed --resume excuses nothing, also while another is down") {
  Nightly stale = healthy();
  stale.pause(night(0) + kHour, test::kEndless);
  Nightly resumed = stale;
  resumed.resume(night(0) + (2 * kHour));
  stale.refuse(night(2));
  const Time now = night(2) + kHour;
  const Job job = test::merged(
      {stale.server.read(now), test::failed_copy(), resumed.server.read(now)}, {}, now);
  CHECK(job.schedule->due == from_unix(night(1)));
  CHECK(is_overdue(job, kDefaultTolerance) == Answer::unknown);
}

TEST_CASE("a start that is cancelled on a server without the pause does not make its time due") {
  Nightly paused = healthy();
  paused.pause(night(1) - kHour, night(1) + kHour);
  paused.refuse(night(1));
  Nightly stale = healthy();
  const auto run = std::make_shared<StoredRun>(stale.run_at(night(1), kMinute));
  REQUIRE(stale.server.acquire(run));
  stale.server.cancel(run);
  const Time now = night(1) + (2 * kHour);
  const JobCopy with = paused.server.read(now);
  CHECK(test::merged({with, with, stale.server.read(now)}, {}, now).schedule->due ==
        from_unix(night(2)));
}

TEST_CASE("a job is behind from its due time on, even during a pause") {
  Nightly job = healthy();
  CHECK_FALSE(is_behind(job.at(night(1) - kMinute)));
  CHECK(is_behind(job.at(night(1))));
  job.fail(night(1));
  job.pause(night(1) + kMinute, night(9));
  CHECK(is_behind(job.at(night(1) + kMinute)));
  job.acknowledge(night(1) + (2 * kMinute));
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
  std::string remedy = "tzdata";  // whether to install or update it depends on the machine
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
  CHECK(late.problem.contains(remedy));
  CHECK(!late.problem.contains('\x1b'));
  CHECK_FALSE(late.next);
  // No run has stored the time that follows the end of this success.
  job.succeed(night(1) + kHour, kDay);
  CHECK(job.overdue(night(2) + (2 * kHour)) == Answer::unknown);
  CHECK(job.state(night(2) + (2 * kHour)) == "unknown");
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

TEST_CASE("12 hosts that each have their own minute are reported as alternating") {
  Nightly job;
  for (Time day = 0; day < 3; ++day) {
    for (Time host = 0; host < 12; ++host) {
      job.expression = fmt::format("{} 2 * * *", host * 5);
      job.succeed(night(day) + (host * 5 * kMinute));
    }
    CHECK(job.at(night(day) + kHour).schedule->alternative);
    CHECK(job.at(night(day + 1) - kMinute).schedule->alternative);
  }
}

TEST_CASE("a host with a wrong clock does not move the due time") {
  for (const Time skew : {-400 * kDay, -2 * kDay, kDay, 400 * kDay}) {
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
  const store::PauseLog future{.time = from_unix(night(30)),
                               .periods = {{from_unix(night(0)), from_unix(night(31))}}};
  job.server.set_mark(store::pause_log_command(LockKey("job"), future), night(1));
  job.pause_without_mark(night(1) - 1, night(1) + 1);
  job.skew = 30 * kDay;
  job.expression = "0 2 1 * *";
  job.refuse(night(1));
  CHECK(job.due(night(2)) == night(1));
}

TEST_CASE("a run that is in neither the history nor the record was not for a scheduled time") {
  JobCopy copy = healthy().server.read(night(1) + kHour);
  copy.locks[0].fence = night(1) * 1000;
  CHECK(is_overdue(test::merged({copy}, {}, night(1) + kHour), kDefaultTolerance) == Answer::yes);
}

TEST_CASE("the record of one server is enough to confirm a success") {
  const Nightly stale = healthy();
  Nightly current = stale;
  current.succeed(night(1));
  const Time now = night(1) + kHour;
  const Job job = test::merged(
      {current.server.read(now), stale.server.read(now), test::failed_copy()}, {}, now);
  CHECK(is_overdue(job, kDefaultTolerance) == Answer::no);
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
        copy.record.marks =
            store::parse_marks(fmt::format("\tcancelled 0.0@paused {0} {0} {1}\tcancelled "
                                           "0.0@pause_end {0} {0} {2} {0} {2} {3} {2}",
                                           a < 0 ? night(1) : a, details, b, a));
        const Job job = test::merged({copy}, {}, night(2));
        CHECK(job.schedule);
        state_of(job, kDefaultTolerance);
        missed_times(job, Duration::seconds(kDay));
      }
    }
  }
}

}  // namespace
}  // namespace redlock::job::nightly
