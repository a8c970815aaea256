#include "inspect/status.h"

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

int show_status(const config::Config& config, redis::QueryClient& client) {
  const auto [slots, job, occurrence] = query_lock(config, client);
  const std::string& name = config.lock.name.get();
  if (config.output.json) {
    JsonObject object = status_json(name, slots);
    if (occurrence) add_occurrence(object, *occurrence);
    print(object.json("last_run", last_end_json(job)).done() + '\n');
  } else {
    print(status_text(name, slots, os::boot_now()));
    if (occurrence && occurrence->is_relevant) {
      print(printable(name) + ": " + occurrence_text(*occurrence) + '\n');
    }
    const std::string last = last_end_text(job);
    if (!last.empty()) print(printable(name) + ": " + last + '\n');
  }
  if (has_state(slots, LockView::State::free)) return 0;
  return has_state(slots, LockView::State::unknown) ? unknown_code(slots) : config::kExitHeld;
}

}  // namespace redlock::inspect
