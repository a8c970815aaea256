#include "run/report_once.h"

#include <unistd.h>

#include <algorithm>
#include <list>
#include <optional>
#include <string>
#include <vector>

#include "client/batch_client.h"
#include "client/notice_vote.h"
#include "run/incident_client.h"
#include "store/history.h"
#include "store/schedule_marks.h"

namespace redlock::run {
namespace {

/// Records a dead run's result as unknown. If that fails, the next holder reports the run again.
class UnfinishedUpdate : public client::Pipeline {
 public:
  UnfinishedUpdate(const LockKey& key, const std::string& run, std::size_t /*index*/)
      : Pipeline(Routing::follow) {
    for (const auto which : {store::HistoryKey::standard, store::HistoryKey::tagged})
      send(store::record_unknown_command(key, which, run), [](const redis::Reply&) {});
  }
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

  // A report on a terminal reaches no mailbox, so it must not suppress that of a later run.
  const Seconds quiet_period = ::isatty(STDERR_FILENO) == 1 ? Seconds(0) : report::kQuietPeriod;
  std::vector<store::NoticeRequest> requests;
  for (const report::Incident& incident : incidents.all) {
    const store::Reporter self{incident.notice.time + quiet_period, incidents.run};
    requests.push_back({.key = config.lock.key,
                        .notice = incident.notice,
                        .once_per = incident.once_per,
                        .candidate = incident.message.empty() ? store::Reporter() : self,
                        .occurrence = config.lock.occurrence.id,
                        .holder = incident.holder});
  }

  const std::vector<client::NoticeVote> votes =
      client::vote_on_notices(client.get(), requests, config.servers.urls.size());
  for (std::size_t i = 0; i < votes.size(); ++i) {
    const report::Incident& incident = incidents.all[i];
    if (!incident.message.empty())
      log.write(votes[i].is_reporter ? LogLevel::error : LogLevel::warning, incident.message);
    if (const std::string& run = incident.unfinished_run; !run.empty())
      client.get().query<UnfinishedUpdate>(client::Scope::one, config.lock.key, run);
  }
}

}  // namespace redlock::run
