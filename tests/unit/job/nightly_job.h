// A scheduled job on a model server, for the tests of the due time and of the missed times.
#pragma once

#include <doctest/doctest.h>
#include <fmt/format.h>

#include <string>

#include "job/job_state.h"
#include "job/missed_times.h"
#include "schedule/canonical_text.h"
#include "schedule/cron.h"
#include "schedule/occurrence.h"
#include "schedule/zone_name.h"
#include "support/base/wall_time.h"
#include "unit/job/stored_job.h"
#include "unit/job/stored_pause.h"

namespace redlock::job::nightly {

using store::RunState;
using test::StoredRun;
using Time = std::int64_t;

inline constexpr Time kMinute = 60;
inline constexpr Time kHour = 60 * kMinute;
inline constexpr Time kDay = 24 * kHour;
inline constexpr Time kTolerance = kDefaultTolerance.ms() / 1000;
/// 2027-01-01T00:00Z
inline constexpr Time kNewYear = 1'798'761'600;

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
    REQUIRE(server.acquire(std::make_shared<StoredRun>(run_at(start, took))));
  }
  /// A run that a pause refuses, or else --max-delay.
  void refuse(Time start) {
    StoredRun run = run_at(start, 0);
    run.is_late = true;
    server.acquire(std::make_shared<StoredRun>(run));
  }
  void execute(const test::PauseCommand& command) {
    command.execute(server, command.target(at(command.now)));
  }
  void pause(Time start, Time end) { execute({"*", start, end}); }
  void pause_by_name(Time start, Time end) { execute({"", start, end}); }
  void resume(Time now) { execute({"*", now}); }
  void acknowledge(Time now) { test::acknowledge(at(now), server); }
  /// A pause by version 1.0.0, which writes no mark.
  void pause_without_mark(Time start, Time end) { server.pause("", start, end); }

  /// A run without --schedule.
  StoredRun manual_run(Time start, Time took) {
    return {.number = ++count_, .start = start, .skew = skew, .end = start + took};
  }

  /// A run of one second with --once-for.
  StoredRun once_for(const std::string& id, Time start) {
    StoredRun run = manual_run(start, 1);
    run.occurrence = id;
    return run;
  }

  StoredRun run_at(Time start, Time took, RunState result = RunState::success) {
    const schedule::Expression cron = schedule::parse_cron(expression).value();
    const schedule::Occurrence occurrence = schedule::current_occurrence(
        cron, schedule::shared_zone(zone).value(), from_unix(start + skew));
    StoredRun run = manual_run(start, took);
    run.occurrence = occurrence.id;
    run.result = result;
    run.is_old = is_old_version;
    if (!is_old_version)
      run.details = {schedule::canonical_text(cron), stored_zone.value_or(zone), occurrence.due,
                     occurrence.next_due};
    return run;
  }

  void finish(const StoredRun& run) {
    const auto stored = std::make_shared<StoredRun>(run);
    REQUIRE(server.acquire(stored));
    server.release(stored);
  }

  Job at(Time now) const { return test::merged({server.read(now)}, {}, now); }
  Time due(Time now) const { return to_unix(at(now).schedule.value().due); }
  Answer overdue(Time now) const { return is_overdue(at(now), kDefaultTolerance); }
  std::string state(Time now) const { return name_of(state_of(at(now), kDefaultTolerance)); }

 private:
  std::uint32_t count_ = 0;
};

/// A job that has succeeded at night(0).
inline Nightly healthy() {
  Nightly job;
  job.succeed(night(0));
  return job;
}

/// The missed times as `FIRST-LAST:COUNT `, in days for night(). Skipped ones are in parentheses.
inline std::string gaps_of(const Nightly& job, Time now) {
  std::string text;
  for (const MissedTimes& gap : missed_times(job.at(now), kDefaultTolerance)) {
    const std::string range = fmt::format("{}-{}:{}", (to_unix(gap.first) - night(0)) / kDay,
                                          (to_unix(gap.last) - night(0)) / kDay, gap.count);
    text += gap.is_paused ? "(" + range + ") " : range + " ";
  }
  return text;
}

}  // namespace redlock::job::nightly
