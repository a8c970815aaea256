#include "run/report_once.h"

#include <algorithm>
#include <list>
#include <optional>
#include <string>
#include <vector>

#include "client/batch_client.h"
#include "core/incident.h"
#include "run/incident_client.h"
#include "store/history.h"
#include "store/schedule_marks.h"

namespace redlock::run {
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
                                 report::kQuietPeriod, lock.occurrence.id),
           [this, i](const redis::Reply& reply) { reporters[i] = store::parse_reporter(reply); });
      if (incident.unfinished_run.empty()) continue;
      // Record the unfinished run as unknown. If that fails, the next holder reports it again.
      for (const auto which : {store::HistoryKey::standard, store::HistoryKey::tagged}) {
        send(store::record_unknown_command(lock.key, which, incident.unfinished_run),
             [](const redis::Reply&) {});
      }
    }
  }

  /// For each incident, the run that this server has selected to report it; nullopt after an error.
  std::vector<std::optional<std::string>> reporters;
};

class RepeatUpdate : public client::Pipeline {
 public:
  RepeatUpdate(const config::LockConfig& lock, const store::Notice& notice, std::size_t /*index*/)
      : Pipeline(Routing::follow) {
    const config::OccurrenceConfig& occurrence = lock.occurrence;
    send(store::repeated_start_command(lock.key, notice.time,
                                       {occurrence.id, occurrence.details.next_due}),
         [this, &occurrence](const redis::Reply& reply) {
           const std::optional<store::RepeatedStart> previous = store::parse_replaced_repeat(reply);
           is_recurring = previous && report::is_recurring(occurrence, *previous);
         });
  }

  bool is_recurring = false;
};

/// Stores a repeated start on the servers. Keeps it in `incidents` only if the repeat that it
/// replaces on some server was of another, recent occurrence: a single one may be a manual run.
void filter_repeated_start(const config::LockConfig& lock, std::vector<report::Incident>& incidents,
                           client::BatchClient& client) {
  const auto repeat = std::ranges::find_if(incidents, [](const report::Incident& incident) {
    return incident.notice.kind == store::Notice::Kind::repeated_start;
  });
  if (repeat == incidents.end()) return;
  const std::list<RepeatUpdate> updates =
      client.query<RepeatUpdate>(client::Scope::one, lock, repeat->notice);
  if (std::ranges::none_of(updates, &RepeatUpdate::is_recurring)) incidents.erase(repeat);
}

}  // namespace

void report_once(const config::Config& config, const ProcessContext& context,
                 report::Incidents& incidents, Log& log) {
  if (incidents.all.empty()) return;
  IncidentClient client(config, context, incidents.servers);
  filter_repeated_start(config.lock, incidents.all, client.get());
  if (incidents.all.empty()) return;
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

}  // namespace redlock::run
