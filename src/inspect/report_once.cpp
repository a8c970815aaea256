#include "inspect/report_once.h"

#include <algorithm>
#include <list>
#include <optional>
#include <string>
#include <vector>

#include "client/batch_client.h"
#include "core/incident.h"
#include "inspect/exit_client.h"
#include "store/history.h"

namespace redlock::inspect {
namespace {

class NoticeUpdate : public client::Pipeline {
 public:
  NoticeUpdate(const config::LockConfig& lock, const report::Incidents& incidents,
               std::size_t /*index*/)
      : Pipeline(Routing::follow), reporters(incidents.all.size()) {
    for (std::size_t i = 0; i < incidents.all.size(); ++i) {
      const report::Incident& incident = incidents.all[i];
      send(store::notice_command(lock.key, incident.notice,
                                 incident.message.empty() ? "" : incidents.run,
                                 incident.quiet_period, lock.occurrence.id),
           [this, i](const redis::Reply& reply) { reporters[i] = store::parse_reporter(reply); });
      if (incident.unfinished_run.empty()) continue;
      // If this fails, the next holder merely repeats the report.
      for (const auto which : {store::HistoryKey::standard, store::HistoryKey::tagged}) {
        send(store::record_unknown_command(lock.key, which, incident.unfinished_run),
             [](const redis::Reply&) {});
      }
    }
  }

  /// By incident; nullopt if the request has failed.
  std::vector<std::optional<std::string>> reporters;
};

}  // namespace

void report_once(const config::Config& config, const report::Incidents& incidents, redis::Tls* tls,
                 const os::InheritedSignals& signals, Log& log) {
  if (incidents.all.empty()) return;
  // A failure costs only a duplicate report.
  ExitClient client(config, incidents.servers, tls, signals);
  const std::list<NoticeUpdate> updates =
      client.get().query<NoticeUpdate>(client::Scope::one, config.lock, incidents);
  for (std::size_t i = 0; i < incidents.all.size(); ++i) {
    if (incidents.all[i].message.empty()) continue;
    std::vector<std::optional<std::string>> reporters;
    reporters.reserve(updates.size());
    for (const NoticeUpdate& update : updates) reporters.push_back(update.reporters[i]);
    const bool reports = core::is_reporter(incidents.run, reporters, config.servers.urls.size());
    log.write(reports ? LogLevel::error : LogLevel::warning, incidents.all[i].message);
  }
}

}  // namespace redlock::inspect
