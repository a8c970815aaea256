// A job that holds a lock on several servers while a test injects faults.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "support/base/temp_dir.h"
#include "support/servers/quorum.h"

namespace redlock::test {

/// The job logs heartbeats until check_completes() makes it exit with 11. Its child also logs
/// heartbeats, and ignores SIGTERM.
class QuorumJob {
 public:
  explicit QuorumJob(std::size_t servers) : QuorumJob(Quorum(servers)) {}
  explicit QuorumJob(Quorum servers) : quorum(std::move(servers)) {}

  Quorum quorum;
  TempDir dir;
  const std::string log = dir.file("log");

  /// Starts the job and waits until both processes have written to the log.
  Run start(const std::vector<std::string>& options, const std::vector<std::string>& under = {});
  /// The token that a majority of servers has; empty when there is none.
  std::string token() { return quorum.majority_value(key_); }
  /// Waits until server `index` has the token `value`.
  bool wait_for_token(std::size_t index, const std::string& value);
  /// Waits until every server has the token `value`.
  bool wait_for_token_on_all(const std::string& value);
  /// Waits until each server in [from, to) has handled `rounds` more renewals. The first may
  /// already be in flight.
  void wait_for_renewal_rounds(std::size_t from, std::size_t to, int rounds = 2);

  /// Checks that the job is still running, then lets it exit normally.
  void check_completes(Run& run);
  /// Checks for exit status 122, and that the whole job was dead by `deadline` (CLOCK_BOOTTIME ns).
  void check_lost(Run& run, std::int64_t deadline);

 private:
  std::size_t alive() const;

  const std::string key_ = "lock:job";
};

}  // namespace redlock::test
