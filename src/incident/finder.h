// Finds the incidents that a run has to report although its result is routine, such as a dropped
// occurrence. Other runs observe them too, so they are logged through run/report_once.h.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "base/time.h"
#include "base/wall_time.h"
#include "config/config.h"
#include "core/run.h"
#include "incident/clock_check.h"
#include "incident/incident.h"

namespace redlock::incident {

/// A smaller difference between two clocks is not reported.
inline constexpr Seconds kMaxClockOffset{60};

class IncidentFinder {
 public:
  /// `config` and `lease` must outlive this object.
  IncidentFinder(const config::Config& config, const core::Lease& lease)
      : config_(config), occurrence_(config.lock.occurrence), lease_(lease) {}

  void on_input(const core::RunInput& input);
  void on_effect(const core::RunEffect& effect);

  const ClockCheck& clocks() const { return clocks_; }
  /// Returns the incidents of a run that has ended with `verdict`.
  Incidents find(const core::Verdict& verdict, TimePoint now) const;

 private:
  std::optional<Incident> blocked(const core::Verdict& verdict, TimePoint now) const;
  std::optional<Incident> paused(const core::Verdict& verdict, TimePoint now) const;
  std::optional<Incident> paused_time(const core::Verdict& verdict, TimePoint now) const;
  std::optional<Incident> late(const core::Verdict& verdict) const;
  std::optional<Incident> failed(const core::Verdict& verdict, TimePoint now) const;
  std::optional<Incident> unfinished(const core::Verdict& verdict) const;
  std::optional<Incident> other_schedule(const core::Verdict& verdict) const;
  std::optional<Incident> wrong_clock(const core::Verdict& verdict) const;
  std::optional<Incident> early_success(const core::Verdict& verdict) const;
  std::optional<Incident> either_day(const core::Verdict& verdict) const;
  std::optional<Incident> repeated_start(const core::Verdict& verdict) const;
  /// Whether the run is skipped because its occurrence already has a start.
  bool is_preempted(const core::Verdict& verdict) const;
  std::optional<Incident> eviction() const;
  std::vector<std::size_t> responsive_servers(TimePoint now) const;

  const config::Config& config_;
  const config::OccurrenceConfig& occurrence_;
  const core::Lease& lease_;
  ClockCheck clocks_;
  /// An occurrence that a server has deleted to make room for this run's start.
  std::optional<core::StoredOccurrence> evicted_;
  /// The latest run in a server's history, if it has left survivors. Its keeper may have the lock.
  std::optional<core::PastRun> run_with_survivors_;
  bool granted_ = false;
  /// The run has requested the lock before the end of --max-delay.
  bool began_in_time_ = false;
};

}  // namespace redlock::incident
