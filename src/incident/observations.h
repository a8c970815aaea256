// Collects the facts about a run that matter for incidents, and that its lease does not keep.
#pragma once

#include <optional>

#include "base/wall_time.h"
#include "core/run.h"
#include "incident/clock_check.h"

namespace redlock::incident {

struct Observations {
  /// `now` is this host's wall clock.
  void on_input(const core::RunInput& input, WallTime now);
  void on_effect(const core::RunEffect& effect, WallTime now);

  /// Only a run with --schedule compares the clocks.
  bool is_scheduled = false;
  ClockCheck clocks = {};
  /// An occurrence that a server has deleted to make room for this run's start.
  std::optional<core::StoredOccurrence> evicted = {};
  /// The latest run in a server's history, if it has left survivors. Its keeper may have the lock.
  std::optional<core::PastRun> run_with_survivors = {};
  bool was_granted = false;
  /// The run has requested the lock before the end of --max-delay.
  bool began_in_time = false;
};

}  // namespace redlock::incident
