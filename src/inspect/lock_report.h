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
  /// Only for --list: the holder's occurrence ID, if it has one; not sanitized.
  std::string occurrence = {};
  RecordProblem record_problem = {};
};

/// Without a newline: `nightly: held by web-07 (pid 4242) for 12m03s, lease ends in 21.3s`.
std::string headline(const NamedView& view, TimePoint now);

/// The headline, details and, with several servers, the state on each. For several slots, a summary
/// and one line per slot.
std::string status_text(const std::string& name, const std::vector<NamedView>& slots,
                        TimePoint now);

/// The same data as a JSON object to which members can be added.
JsonObject status_json(const std::string& name, const std::vector<NamedView>& slots);
/// A JSON array followed by a newline.
std::string list_json(const std::vector<NamedView>& locks);

}  // namespace redlock::inspect
