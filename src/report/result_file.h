// Records a run for the result file and the metrics file.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/strong.h"
#include "base/time.h"
#include "base/wall_time.h"
#include "config/config.h"
#include "config/exit_code.h"
#include "core/run.h"
#include "redis/url.h"

namespace redlock::report {

struct RunRecord {
  /// When the run began and ended.
  WallTimeMs began = {};
  WallTimeMs ended = {};
  /// The time until the lock was acquired or the run gave up.
  Duration waited;
  /// The time from acquiring the lock to the end of the run; zero without a lock.
  Duration held;
  /// COMMAND's run time and status; `command` is nullopt if it did not run.
  Duration ran;
  std::optional<core::CommandStatus> command = {};
  /// The latest fencing token; 0 without a lock.
  FencingToken fence = {};
  std::uint32_t slot = 0;
  std::uint32_t renewals = 0;
  /// The minimum remaining lease time at any renewal; nullopt without renewals.
  std::optional<Duration> min_remaining = {};
  std::optional<core::Loss> loss = {};
  /// The starts of the occurrence by other runs.
  core::Starts other_starts = {};
  /// Whether a quorum has stored this run's result in the record; nullopt if COMMAND did not run.
  std::optional<bool> recorded = {};
  /// Why the occurrence was dropped, as the name of a store::Notice::Kind; empty if it was not.
  std::string skip_reason = {};
  /// The previous holder, if it has recorded no result.
  std::optional<core::PastRun> unfinished_run = {};
  struct Server {
    std::string name;
    core::ReplyCode reply_code = core::ReplyCode::unknown;
    std::string reason;
  };
  std::vector<Server> servers = {};
};

class Recorder {
 public:
  /// `run` and `urls` must outlive this object.
  Recorder(const core::Run& run, const std::vector<redis::Url>& urls) : run_(run), urls_(urls) {}

  /// Call before the run processes `input`.
  void on_input(const core::RunInput& input, TimePoint now);
  void on_effect(const core::RunEffect& effect, TimePoint now);
  /// Returns the completed record. Call when the run has finished.
  RunRecord record(TimePoint now) const;

 private:
  void record_renewal(TimePoint valid_until, TimePoint now);

  const core::Run& run_;
  const std::vector<redis::Url>& urls_;
  RunRecord record_;
  TimePoint began_;
  std::optional<TimePoint> granted_;
  std::optional<TimePoint> started_;
  TimePoint valid_until_;
};

/// The content of the result file: one JSON object.
std::string result_text(const config::LockConfig& lock, const RunRecord& record,
                        const core::Verdict& verdict, const config::ProcessExit& end);

/// Returns the content `before` of the metrics file, updated for this run (metrics.cpp). Preserves
/// the series of other locks and, if COMMAND did not run, the gauges of its last execution.
std::string metrics_text(const config::LockConfig& lock, const RunRecord& record,
                         const core::Verdict& verdict, const config::ProcessExit& end,
                         const std::string& before);

}  // namespace redlock::report
