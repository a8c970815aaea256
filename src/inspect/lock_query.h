// Shared by the inspection commands: querying one lock, and reporting server failures.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "base/log.h"
#include "client/batch_client.h"
#include "config/config.h"
#include "inspect/job_data.h"
#include "inspect/lock_report.h"
#include "inspect/occurrence_view.h"

namespace redlock::inspect {

struct LockSnapshot {
  /// The lock, or the slots of --slots; then the other slots that the job has used. --status and
  /// --break omit the latter if --slots is given. A server has a status either for all or for none.
  std::vector<NamedView> slots;
  JobHistory job = {};
  /// Only for --status of a lock without slots.
  std::optional<OccurrenceView> occurrence = {};
  std::optional<store::Pause> pause = {};
  /// One for each server whose locks, pause, history, record, counters or queue could not be read.
  std::vector<Problem> problems = {};
  /// A quorum has no problem.
  bool complete = true;
  /// Why `job` is incomplete, printable; otherwise empty. Also covers an ACL without the history.
  std::string history_problem = {};
  /// The name refers to one slot of a job with several.
  bool is_slot = false;
  /// No pause was found, but the ACL of a server denies the pause key.
  bool pause_denied = false;
};
LockSnapshot query_lock(const config::Config& config, client::BatchClient& client);

/// The state of a slot in one deployment; see JobData::locks.
LockView::Server server_view(const JobData& job, std::uint32_t slot);

bool has_state(const std::vector<NamedView>& slots, LockView::State state);

/// The first slot whose state is unknown; there must be one.
const LockView& first_unknown(const std::vector<NamedView>& slots);
/// The exit status for that slot: 69, 77 or 78.
int unknown_code(const std::vector<NamedView>& slots);

/// Logs each failed server. Returns the exit status, which is 0 if a quorum has succeeded.
int report_failures(const config::Config& config, const std::vector<client::ServerResult>& queries,
                    Log& log);

/// Writes `text` to stdout; errors are detected when stdout is flushed.
void print(const std::string& text);

}  // namespace redlock::inspect
