#include "run/report_break.h"

#include <algorithm>
#include <optional>
#include <string>

#include "client/batch_client.h"
#include "report/holder_text.h"
#include "run/incident_client.h"
#include "store/history.h"

namespace redlock::run {
namespace {

class BreakLookup : public client::Pipeline {
 public:
  BreakLookup(const LockKey& key, const std::string& run, std::size_t /*index*/)
      : Pipeline(Routing::follow), id_(run.substr(0, store::kIdDigits)) {
    for (const auto which : {store::HistoryKey::standard, store::HistoryKey::tagged})
      send(store::history_command(key, which),
           [this](const redis::Reply& reply) { on_history(reply); });
  }

  /// Set if this server's history shows a --break of the run; see store::HistoryEntry::broken_by.
  std::optional<std::string> broken_by;

 private:
  void on_history(const redis::Reply& reply) {
    const std::optional<store::History> history = store::parse_history(reply);
    if (!history) return;
    const auto run = std::ranges::find(history->runs, id_, &store::HistoryEntry::id);
    if (run != history->runs.end() && run->broken_by) broken_by = run->broken_by;
  }

  const std::string id_;
};

}  // namespace

void report_break(const config::Config& config, const ProcessContext& context,
                  const report::Incidents& incidents, Log& log) {
  if (incidents.servers_after_loss.empty()) return;
  IncidentClient client(config, context, incidents.servers_after_loss);
  const auto lookups =
      client.get().query<BreakLookup>(client::Scope::one, config.lock.key, incidents.run);

  // Prefer an entry with a name: some servers may have missed the --break, or had no room for it.
  std::optional<std::string> by;
  for (const BreakLookup& one : lookups) by = std::max(by, one.broken_by);
  if (by) log.error("the lock was " + report::break_text(*by));
}

}  // namespace redlock::run
