// The scheduled times that --history lists as missed, or as skipped by a pause.
#include <doctest/doctest.h>

#include <vector>

#include "job/missed_times.h"
#include "support/base/wall_time.h"
#include "unit/job/nightly_job.h"

namespace redlock::job::nightly {
namespace {

TEST_CASE("missed times are those without a start, outside of a success and the tolerance") {
  Nightly job = healthy();
  job.fail(night(3) - 4);
  job.succeed(night(5) + kHour, kDay);
  CHECK(gaps_of(job, night(7) + kTolerance) == "4-4:1 1-2:2 ");
  CHECK(gaps_of(job, night(7) + kTolerance + 1) == "7-7:1 4-4:1 1-2:2 ");
}

TEST_CASE("a time is listed as missed as soon as the next one has come") {
  Nightly job;
  job.expression = "* * * * *";
  job.succeed(night(0), 1);
  CHECK(gaps_of(job, night(0) + (2 * kMinute) - 1) == "");
  CHECK(gaps_of(job, night(0) + (2 * kMinute)) == "0-0:1 ");
  job.succeed(night(0) + (2 * kMinute), 1);
  CHECK(gaps_of(job, night(0) + (2 * kMinute) + 2) == "0-0:1 ");
}

TEST_CASE("other work under the lock hides no missed time, and adds none before the first run") {
  Nightly job;
  job.finish(job.manual_run(night(-5), 1));
  job.succeed(night(0));
  job.finish(job.manual_run(night(1) - kHour, 2 * kHour));
  job.finish(job.once_for("v1", night(2) + kHour));
  CHECK(gaps_of(job, night(2) + (2 * kHour)) == "1-2:2 ");

  // Nor does a run that makes up for the first time hide the second.
  job.finish(job.once_for("2027-01-02T02:00", night(2) + (3 * kHour)));
  CHECK(gaps_of(job, night(2) + (4 * kHour)) == "1-2:2 ");
}

TEST_CASE("times before the last change of the schedule are not listed as missed") {
  Nightly job = healthy();
  job.expression = "0 2 * 1 *";
  job.succeed(night(3));
  CHECK(gaps_of(job, night(5) + kHour) == "4-5:2 ");
}

TEST_CASE("the times of one gap are listed as skipped inside a pause, and as missed outside") {
  Nightly job = healthy();
  job.pause(night(1) + kHour, night(3) + kHour);
  job.pause(night(6) - kMinute, night(6) + kMinute);
  CHECK(gaps_of(job, night(6) + 1) == "(6-6:1) 4-5:2 (2-3:2) 1-1:1 ");
  job.succeed(night(8));
  CHECK(gaps_of(job, night(8) + kHour) == "7-7:1 (6-6:1) 4-5:2 (2-3:2) 1-1:1 ");
}

TEST_CASE("a time that is run after its pause is not listed as skipped") {
  Nightly job = healthy();
  job.pause(night(1) - kHour, night(2) + kHour);
  job.succeed(night(2) + (2 * kHour));
  CHECK(gaps_of(job, night(3)) == "(1-1:1) ");
}

TEST_CASE("missed times are listed after the history has expired, and counted up to a limit") {
  Nightly job;
  job.expression = "* * * * *";
  job.succeed(night(0), 1);
  const std::vector<MissedTimes> gaps = missed_times(job.at(night(100)), Duration());
  REQUIRE(gaps.size() == 1);
  CHECK(gaps[0].first == from_unix(night(0) + kMinute));
  CHECK(gaps[0].last == from_unix(night(100) - kMinute));
  CHECK(gaps[0].count == kMaxMissedCount);
}

}  // namespace
}  // namespace redlock::job::nightly
