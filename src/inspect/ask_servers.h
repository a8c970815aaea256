// What --status, --list and --break have in common: asking the servers about one lock, and judging
// those that did not answer.
#pragma once

#include <string>
#include <vector>

#include "base/log.h"
#include "config/config.h"
#include "inspect/job_history.h"
#include "inspect/lock_report.h"
#include "redis/survey.h"

namespace redlock::inspect {

/// What all servers say of a lock.
struct LockAnswers {
  /// One view for each slot, with the name that people know it by.
  std::vector<NamedView> slots;
  JobHistory job = {};
};
/// Asks every server about the lock of `options`.
LockAnswers ask_for_lock(const config::Config& config, redis::Survey& survey);

/// Whether one of `slots` is in this state.
bool has_state(const std::vector<NamedView>& slots, LockView::State state);

/// The exit status when too few servers have answered about `slots`: 69 or 77.
int unknown_code(const std::vector<NamedView>& slots);

/// Logs a line for each server that has not answered; returns the exit status, 0 if a quorum has.
int judge_failures(const config::Config& config, const std::vector<redis::Visit>& visits, Log& log);

/// Writes `text` to stdout; an error shows when stdout is flushed.
void print(const std::string& text);

}  // namespace redlock::inspect
