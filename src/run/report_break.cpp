#include "run/report_break.h"

#include <algorithm>
#include <optional>
#include <string>

#include "client/batch_client.h"
#include "render/holder_text.h"
#include "run/incident_client.h"
#include "store/history.h"

namespace redlock::run {

void report_break(const config::Config& config, const ProcessContext& context,
                  const incident::Incidents& incidents, Log& log) {
  if (incidents.servers_after_loss.empty()) return;
  IncidentClient client(config, context, incidents.servers_after_loss);
  const auto reads = client.get().query<client::FixedBatch>(
      client::Scope::one, store::history_commands(config.lock.key));

  // Prefer an entry with a name: some servers may have missed the --break, or had no room for it.
  std::optional<std::string> by;
  for (const client::FixedBatch& read : reads) {
    for (const redis::Reply& reply : read.replies) {
      const store::History history = store::parse_history(reply).value_or(store::History());
      for (const store::HistoryEntry& run : history.runs) {
        if (run.id == incidents.run.substr(0, store::kIdDigits)) by = std::max(by, run.broken_by);
      }
    }
  }
  if (by) log.error("the lock was " + render::break_text(*by));
}

}  // namespace redlock::run
