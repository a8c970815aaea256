// What --acknowledge covers: rule 4 of the due time.
#include <doctest/doctest.h>

#include <memory>

#include "job/acknowledgment.h"
#include "support/base/wall_time.h"
#include "unit/job/nightly_job.h"

namespace redlock::job::nightly {
namespace {

TEST_CASE("an acknowledgment covers the misses before it, which stay listed") {
  Nightly job = healthy();
  job.acknowledge(night(2) + kHour);
  CHECK(job.due(night(2) + (2 * kHour)) == night(3));
  CHECK(gaps_of(job, night(2) + (2 * kHour)) == "1-2:2 ");
}

TEST_CASE("an acknowledgment covers the times that a hung run has blocked, but not that run") {
  Nightly job = healthy();
  job.hold(night(1), 5 * kDay);
  CHECK(job.overdue(night(3)) == Answer::yes);
  job.acknowledge(night(3) + kHour);
  CHECK(job.overdue(night(4) + kTolerance) == Answer::no);
  CHECK(job.overdue(night(4) + kTolerance + 1) == Answer::yes);
  CHECK(job.due(night(6)) == night(1));
}

TEST_CASE("an acknowledgment covers the failures before it, and no later one") {
  Nightly job = healthy();
  job.fail(night(1));
  job.pause(night(1) + kHour, night(1) + kHour + 1);
  CHECK(job.due(night(1) + (2 * kHour)) == night(1));
  job.acknowledge(night(1) + (3 * kHour));
  CHECK(job.due(night(1) + (4 * kHour)) == night(2));
  job.fail(night(2));
  job.pause(night(2) + kHour, night(2) + (2 * kHour));
  CHECK(job.due(night(2) + (4 * kHour)) == night(2));
}

TEST_CASE("an acknowledgment does not cover the run that holds the lock") {
  Nightly job = healthy();
  job.fail(night(1));
  const auto run = std::make_shared<StoredRun>(job.run_at(night(2), kHour, RunState::failure));
  job.server.acquire(run);
  job.acknowledge(run->end - 1);
  CHECK(job.due(run->end - 1) > night(2));
  SUBCASE("its host dies") {}
  SUBCASE("it fails") {
    job.server.release(run);
  }
  CHECK(job.due(run->end + kHour) == night(2));
}

TEST_CASE("a pause by name acknowledges neither a failure nor a miss") {
  Nightly job = healthy();
  SUBCASE("a failure") {
    job.fail(night(1));
  }
  SUBCASE("a miss") {}
  job.pause_by_name(night(1) + kHour, test::kEndless);
  job.execute({"", night(1) + (2 * kHour)});
  CHECK(job.due(night(1) + (3 * kHour)) == night(1));
}

TEST_CASE("a second acknowledgment in the same second covers a run that has ended in between") {
  Nightly job = healthy();
  job.fail(night(1));
  const auto run = std::make_shared<StoredRun>(job.run_at(night(2), kHour, RunState::failure));
  job.server.acquire(run);
  const Job running = job.at(run->end - 1);
  const store::Acknowledgment first{acknowledgment_of(running, running.now).value().failures,
                                    from_unix(run->end)};
  job.server.set_mark(store::acknowledge_command(running.key, first), run->end);
  job.server.release(run);
  REQUIRE(job.due(run->end) == night(2));

  job.acknowledge(run->end);
  CHECK(job.due(run->end + kHour) == night(3));
}

TEST_CASE("an acknowledgment covers the time of a run that has failed just before it") {
  Nightly job = healthy();
  job.finish(job.run_at(night(1) - 4, 1, RunState::failure));
  job.acknowledge(night(1) - 2);
  CHECK(job.due(night(1) + kHour) == night(2));
}

TEST_CASE("an acknowledgment covers a failure that other work has followed in the same second") {
  Nightly job = healthy();
  job.fail(night(1), kHour);
  job.finish(job.manual_run(night(1) + kHour, 0));
  job.acknowledge(night(1) + kHour);
  CHECK(job.due(night(1) + (2 * kHour)) == night(2));
}

TEST_CASE("an acknowledgment cannot cover a failure if the holder has started in that second") {
  for (const Time gap : {0, 1}) {
    Nightly job = healthy();
    job.finish(job.run_at(night(1), kDay - gap, RunState::failure));
    job.hold(night(2));
    const Job read = job.at(night(2) + kMinute);
    CHECK(covers_last_failure(acknowledgment_of(read, read.now).value(), read) == (gap > 0));
  }
}

TEST_CASE("an acknowledgment does not cover a run that has ended while the job was read") {
  Nightly job = healthy();
  job.fail(night(1));
  const WallTime read_at = from_unix(night(2) - 3);
  CHECK(acknowledgment_of(job.at(night(2) + 3), read_at).value().failures < read_at);
}

TEST_CASE("an acknowledgment applies only if a quorum has it, and it is not in the future") {
  Nightly job = healthy();
  job.fail(night(1));
  const Time now = night(1) + (2 * kHour);
  const JobCopy without = job.server.read(now);
  job.acknowledge(night(1) + kHour);
  const JobCopy with = job.server.read(now);
  job.server.set_mark(
      store::acknowledge_command(with.key, {from_unix(night(9)), from_unix(night(9))}), now);
  const JobCopy future = job.server.read(now);
  const auto due = [&](const JobCopies& copies) {
    return to_unix(test::merged(copies, {}, now).schedule.value().due);
  };
  CHECK(due({with, with, without}) == night(2));
  CHECK(due({with, without, without}) == night(1));
  CHECK(due({future, future, future}) == night(1));
}

}  // namespace
}  // namespace redlock::job::nightly
