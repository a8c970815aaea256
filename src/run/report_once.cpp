#include "run/report_once.h"

#include <unistd.h>

#include <algorithm>
#include <vector>

#include "client/batch_client.h"
#include "client/notice_vote.h"
#include "run/incident_client.h"
#include "store/history.h"
#include "store/schedule_marks.h"

namespace redlock::run {
namespace {

/// Stores a repeated start on the servers. Keeps it in `incidents` only if the repeat that it
/// replaces on some server was of another, recent occurrence: a single one may be a manual run.
void filter_repeated_start(const config::LockConfig& lock,
                           std::vector<incident::Incident>& incidents,
                           client::BatchClient& client) {
  const auto repeat = std::ranges::find_if(incidents, [](const incident::Incident& incident) {
    return incident.notice.kind == store::Notice::Kind::repeated_start;
  });
  if (repeat == incidents.end()) return;

  const config::OccurrenceConfig& occurrence = lock.occurrence;
  const redis::Query::Batch batch{store::repeated_start_command(
      lock.key, repeat->notice.time, {occurrence.id, occurrence.details.next_due})};
  for (const auto& update : client.query<client::FixedBatch>(client::Scope::one, batch)) {
    if (update.replies.empty()) continue;
    const auto previous = store::parse_replaced_repeat(update.replies.front());
    if (previous && incident::is_recurring(occurrence, *previous)) return;
  }
  incidents.erase(repeat);
}

}  // namespace

void report_once(const config::Config& config, const ProcessContext& context,
                 incident::Incidents& incidents, Log& log) {
  if (incidents.all.empty()) return;
  IncidentClient client(config, context, incidents.servers);
  filter_repeated_start(config.lock, incidents.all, client.get());
  if (incidents.all.empty()) return;

  // A report on a terminal reaches no mailbox, so it must not suppress that of a later run.
  const Seconds quiet_period = ::isatty(STDERR_FILENO) == 1 ? Seconds(0) : store::kQuietPeriod;
  std::vector<store::NoticeRequest> requests;
  for (const incident::Incident& incident : incidents.all) {
    const store::Reporter self{incident.notice.time + quiet_period, incidents.run};
    requests.push_back({.key = config.lock.key,
                        .notice = incident.notice,
                        .once_per = incident.once_per,
                        .candidate = incident.message.empty() ? store::Reporter() : self,
                        .occurrence = config.lock.occurrence.id,
                        .blocking_run = incident.blocking_run});
  }

  const std::vector<client::NoticeVote> votes =
      client::vote_on_notices(client.get(), requests, config.servers.urls.size());
  for (std::size_t i = 0; i < votes.size(); ++i) {
    const incident::Incident& incident = incidents.all[i];
    if (!incident.message.empty())
      log.write(votes[i].is_reporter ? LogLevel::error : LogLevel::warning, incident.message);

    // If this fails, the next holder reports the dead run again.
    if (incident.unfinished_run.empty()) continue;
    client.get().query<client::FixedBatch>(
        client::Scope::one,
        store::record_unknown_commands(config.lock.key, incident.unfinished_run));
  }
}

}  // namespace redlock::run
