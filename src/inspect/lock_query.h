// Shared by the inspection commands: querying one lock, and reporting server failures.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "base/log.h"
#include "config/config.h"
#include "inspect/job_history.h"
#include "inspect/lock_report.h"
#include "inspect/occurrence_view.h"
#include "redis/query_client.h"

namespace redlock::inspect {

struct LockSnapshot {
  /// One view for each slot.
  std::vector<NamedView> slots;
  JobHistory job = {};
  /// Only for --status of a lock without slots.
  std::optional<OccurrenceView> occurrence = {};
};
LockSnapshot query_lock(const config::Config& config, redis::QueryClient& client);

bool has_state(const std::vector<NamedView>& slots, LockView::State state);

/// The first slot whose state is unknown; there must be one.
const LockView& first_unknown(const std::vector<NamedView>& slots);
/// The exit status for that slot: 69 or 77.
int unknown_code(const std::vector<NamedView>& slots);

/// Logs each failed server. Returns the exit status, which is 0 if a quorum has succeeded.
int report_failures(const config::Config& config, const std::vector<redis::ServerResult>& queries,
                    Log& log);

/// Writes `text` to stdout; errors are detected when stdout is flushed.
void print(const std::string& text);

}  // namespace redlock::inspect
