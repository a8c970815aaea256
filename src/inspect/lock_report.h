// How locks are shown: lines for people, objects for programs.
#pragma once

#include <string>
#include <vector>

#include "base/json.h"
#include "base/time.h"
#include "inspect/lock_view.h"

namespace redlock::inspect {

/// A lock and the name by which people know it.
struct NamedView {
  std::string name;
  LockView lock;
};

/// One line without its end: `nightly: held by web-07 (pid 4242) for 12m03s, lease ends in 21.3s`.
std::string headline(const NamedView& view, TimePoint now);

/// The headline of the lock, what else is known and, if there are several servers, what each says.
/// For several slots, a summary and a line for each.
std::string status_text(const std::string& name, const std::vector<NamedView>& slots,
                        TimePoint now);

/// The same as JSON, to which more can be added.
JsonObject status_json(const std::string& name, const std::vector<NamedView>& slots);
/// An array with a line end.
std::string list_json(const std::vector<NamedView>& locks);

}  // namespace redlock::inspect
