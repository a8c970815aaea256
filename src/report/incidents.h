// Finds the incidents that a run has to report although its result is routine, such as a dropped
// occurrence. Other runs observe them too, so they are logged through inspect/report_once.h.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/time.h"
#include "config/config.h"
#include "core/run.h"
#include "report/clock_check.h"
#include "store/notices.h"

namespace redlock::report {

/// Shorter than a day, so that a nightly job is reported every night.
inline constexpr Duration kQuietPeriod = Duration::seconds(12LL * 3600);

struct Incident {
  store::Notice notice;
  /// Printable. Empty if the notice only starts a quiet period.
  std::string message;
  Duration quiet_period = kQuietPeriod;
  /// The run that has recorded no result, if that is the incident. A prefix of its ID is enough.
  std::string unfinished_run = {};
};

struct Incidents {
  std::vector<Incident> all = {};
  /// The ID of this run.
  std::string run = {};
  /// The indexes of the servers that are worth asking, because they have just replied.
  std::vector<std::size_t> servers = {};
};

class IncidentFinder {
 public:
  /// `config` and `lease` must outlive this object.
  IncidentFinder(const config::Config& config, const core::Lease& lease)
      : config_(config), occurrence_(config.lock.occurrence), lease_(lease) {}

  void on_input(const core::RunInput& input);
  void on_effect(const core::RunEffect& effect);

  const ClockCheck& clocks() const { return clocks_; }
  /// Call when the run has ended with `verdict`. A run without an occurrence has no incidents.
  Incidents find(const core::Verdict& verdict, TimePoint now) const;

 private:
  std::optional<Incident> blocked(const core::Verdict& verdict, TimePoint now) const;
  std::optional<Incident> unfinished(const core::Verdict& verdict) const;
  std::optional<Incident> other_schedule(const core::Verdict& verdict) const;
  std::optional<Incident> wrong_clock(const core::Verdict& verdict) const;
  std::optional<Incident> early_success(const core::Verdict& verdict) const;
  std::optional<Incident> dialect(const core::Verdict& verdict) const;
  std::optional<Incident> eviction() const;
  /// An incident of this run's occurrence, which was not started because of `reason`.
  Incident dropped(store::Notice::Kind kind, std::string cause, std::string detail,
                   const std::string& reason) const;

  const config::Config& config_;
  const config::OccurrenceConfig& occurrence_;
  const core::Lease& lease_;
  ClockCheck clocks_;
  /// See core::Outcome::evicted.
  std::string evicted_;
  bool granted_ = false;
};

/// Whether the run must report its occurrence as dropped. This refines core::is_dropped().
bool drops_occurrence(const config::LockConfig& lock, const core::Lease& lease,
                      const core::Verdict& verdict);

}  // namespace redlock::report
