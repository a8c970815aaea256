#include "inspect/status.h"

#include <algorithm>
#include <string>
#include <vector>

#include "base/printable.h"
#include "config/exit_code.h"
#include "inspect/history_report.h"
#include "inspect/lock_query.h"
#include "inspect/lock_report.h"
#include "inspect/occurrence_report.h"
#include "os/clock.h"

namespace redlock::inspect {
namespace {

constexpr const char* kPauseDenied =
    "the ACL denies the pause key; see PERMISSIONS in redlock-run-servers(7)";

void print_status_json(const std::string& name, const LockSnapshot& snapshot) {
  JsonObject object = status_json(name, snapshot.slots);
  if (snapshot.occurrence) add_occurrence(object, *snapshot.occurrence);
  object.json("last_run", last_end_json(snapshot.job));
  if (!snapshot.history_problem.empty()) object.text("history_problem", snapshot.history_problem);
  if (snapshot.pause_denied) object.text("pause_problem", kPauseDenied);
  if (!snapshot.complete) object.flag("incomplete", true);
  print(object.done() + '\n');
}

void print_status_text(const std::string& name, const LockSnapshot& snapshot) {
  const auto print_line = [&name](const std::string& text) {
    if (!text.empty()) print(printable(name) + ": " + text + '\n');
  };
  print(status_text(name, snapshot.slots, os::boot_now()));
  if (const PauseSpread spread = snapshot.slots.front().lock.pause_spread(); spread.is_partial())
    print_line(partial_pause_text(spread));
  if (snapshot.pause_denied) print_line(std::string("pause unknown: ") + kPauseDenied);
  if (snapshot.occurrence && snapshot.occurrence->is_relevant)
    print_line(occurrence_text(*snapshot.occurrence));
  if (snapshot.history_problem.empty()) return print_line(last_end_text(snapshot.job));
  // In that case the table of servers has the errors.
  if (has_state(snapshot.slots, LockView::State::unknown)) return;
  print_line("last run unknown; " + snapshot.history_problem);
  if (!snapshot.complete) print_line("the result is incomplete");
}

/// Whether a run could start, if the undecided locks count as free or as taken.
bool is_available(const config::Config& config, const LockSnapshot& snapshot,
                  bool undecided_is_free) {
  const auto is_free = [undecided_is_free](const NamedView& slot) {
    return slot.lock.is_undecided() ? undecided_is_free : slot.lock.state == LockView::State::free;
  };
  if (snapshot.pause) return false;
  // Without --slots their number is unknown, so no slot can be assumed to be available.
  return config.lock.slot_keys.size() > 1 ? std::ranges::any_of(snapshot.slots, is_free)
                                          : std::ranges::all_of(snapshot.slots, is_free);
}

}  // namespace

int show_status(const config::Config& config, client::BatchClient& client) {
  LockSnapshot snapshot = query_lock(config, client);
  const bool available = is_available(config, snapshot, false);
  // The answer depends on the servers that have failed.
  if (available != is_available(config, snapshot, true)) {
    for (NamedView& slot : snapshot.slots) slot.lock.state = LockView::State::unknown;
  }
  (config.output.json ? print_status_json : print_status_text)(config.lock.name.get(), snapshot);
  const std::vector<NamedView>& slots = snapshot.slots;
  if (has_state(slots, LockView::State::unknown)) return unknown_code(slots);
  if (!snapshot.complete) return exit_status_of(snapshot.problems);
  return available ? 0 : config::kExitHeld;
}

}  // namespace redlock::inspect
