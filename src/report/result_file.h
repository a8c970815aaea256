// What there is to tell of a run when it is over, for files that programs read.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/strong.h"
#include "base/time.h"
#include "config/config.h"
#include "config/exit_code.h"
#include "core/run.h"

namespace redlock::report {

struct RunRecord {
  /// Milliseconds since the epoch.
  std::int64_t began_ms = 0;
  std::int64_t ended_ms = 0;
  /// Until the lock was granted, or nobody wanted it any more.
  Duration waited;
  /// From then to the end; zero without a lock.
  Duration held;
  /// How long COMMAND ran, and how it ended; nullopt if it did not.
  Duration ran;
  std::optional<core::CommandStatus> command = {};
  /// Of the last lease; 0 without a lock.
  FencingToken fence = {};
  std::uint32_t slot = 0;
  std::uint32_t renewals = 0;
  /// What was left of the lease when the latest of all renewals came; nullopt if there was none.
  std::optional<Duration> least_left = {};
  std::optional<core::Loss> loss = {};
  struct Server {
    std::string name;
    core::Answer answer = core::Answer::unknown;
    std::string reason;
  };
  std::vector<Server> servers = {};
};

class Recorder {
 public:
  /// `run` must outlive it; `servers` names the nodes by index.
  Recorder(const core::Run& run, std::vector<std::string> servers);

  /// To be told before the run is.
  void on_input(const core::RunInput& input, TimePoint now);
  void on_effect(const core::RunEffect& effect, TimePoint now);
  /// To be asked when the run is done.
  RunRecord record(TimePoint now) const;

 private:
  void note_renewal(TimePoint valid_until, TimePoint now);

  const core::Run& run_;
  const std::vector<std::string> servers_;
  RunRecord record_;
  TimePoint began_;
  std::optional<TimePoint> granted_;
  std::optional<TimePoint> started_;
  TimePoint valid_until_;
};

/// All of it as one JSON object.
std::string result_text(const config::Config& config, const RunRecord& record,
                        const core::Verdict& verdict, const config::ProcessEnd& end);

}  // namespace redlock::report
