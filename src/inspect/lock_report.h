// Formats locks as text and JSON.
#pragma once

#include <string>
#include <vector>

#include "base/json.h"
#include "base/time.h"
#include "inspect/lock_view.h"
#include "inspect/record_problem.h"

namespace redlock::inspect {

/// A lock and its display name.
struct NamedView {
  std::string name;
  LockView lock;
  /// Counted from 1; 0 for the key without a slot suffix.
  std::uint32_t slot = 0;
  /// The pause of the job.
  std::optional<store::Pause> pause = {};
  /// Only for --list: the holder's occurrence ID, if it has one; not sanitized.
  std::string occurrence = {};
  RecordProblem record_problem = {};
};

/// The servers of a partial pause, and the remedy.
std::string partial_pause_text(const PauseSpread& spread);

/// The state, the pause, details and, with several servers, the state on each. For several slots, a
/// summary and one line per slot.
std::string status_text(const std::string& name, const std::vector<NamedView>& slots,
                        TimePoint now);

/// The same data as a JSON object to which members can be added.
JsonObject status_json(const std::string& name, const std::vector<NamedView>& slots);
/// An element of the array that --list prints.
JsonObject list_json(const NamedView& view);

}  // namespace redlock::inspect
