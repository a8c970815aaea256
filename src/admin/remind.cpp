// --remind: decides which alerts of a check this host prints. Each alert is stored as a notice, so
// that the servers select one reporter, as for the incidents of a run.
#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <functional>
#include <set>

#include "admin/actions.h"
#include "admin/outage_wait.h"
#include "base/wall_time.h"
#include "client/notice_vote.h"
#include "inspect/actions.h"
#include "os/clock.h"
#include "os/entropy.h"
#include "store/keys.h"

namespace redlock::admin {
namespace {

/// The quiet period of an alert that is never repeated.
constexpr Seconds kForever = std::chrono::days(100 * 365);
/// A quiet period ends up to this much early, because cron starts each check with a
/// different delay. Otherwise a daily check with --remind 1d would skip every other day.
constexpr Seconds kStartJitter{30};

/// A text that identifies the check by its options. Different checks may have different recipients,
/// so each has its own state.
std::string check_id(const config::Config& config) {
  const config::InspectConfig& check = config.inspect;
  const Duration limit = check.overdue ? *check.overdue : *check.within;
  return fmt::format("{} {} {} {} {}", check.overdue.has_value(), limit.ms(), check.remind->ms(),
                     check.glob, config.lock.name.get());
}

/// The lock in whose record the alerts about the whole check are stored. No run uses it.
LockKey check_key(const config::Config& config) {
  const std::uint64_t hash = store::stable_hash(check_id(config));
  return LockKey(fmt::format("{}{} {:016x}", config.lock.prefix, store::kRemindName, hash));
}

/// Stores `alerts` and sets their `is_repeat`. Returns the votes; see client::vote_on_notices().
std::vector<client::NoticeVote> vote(const config::Config& config, client::BatchClient& client,
                                     OutageWait& wait, const std::vector<inspect::Alert*>& alerts,
                                     const std::set<std::size_t>& failing) {
  if (alerts.empty()) return {};

  const std::string check = check_id(config);
  const WallTime now = os::wall_now();
  const Seconds interval = std::min(whole_seconds(*config.inspect.remind), kForever);
  const Seconds quiet = interval - std::min(interval / 100, kStartJitter);
  const std::string run = os::random_id();

  std::vector<store::NoticeRequest> requests;
  for (const inspect::Alert* const alert : alerts) {
    const std::uint64_t cause = store::stable_hash(check + ' ' + alert->topic);
    const Seconds period = alert->topic == inspect::kFirstCheck ? kForever : quiet;
    requests.push_back({.key = alert->job.value_or(check_key(config)),
                        .notice = {.cause = fmt::format("remind:{:016x}", cause), .time = now},
                        .candidate = {now + period, run},
                        .since = alert->since.value_or(kEpoch)});
  }

  const auto send = [&] {
    return client::vote_on_notices(client, requests, config.servers.urls.size(), failing);
  };
  std::vector<client::NoticeVote> votes = send();
  // The same requests can be repeated: a server that has taken the candidate names it again.
  while (wait.before_voting_again(votes)) votes = send();

  for (std::size_t i = 0; i < votes.size(); ++i) alerts[i]->is_repeat = !votes[i].is_reporter;
  return votes;
}

/// Stores the alert kFirstCheck, and removes it unless it applies. This write also finds the
/// servers that can be read but not written; they get an alert, and are added to `failing`.
void store_first_check(const config::Config& config, client::BatchClient& client, OutageWait& wait,
                       std::vector<inspect::Alert>& alerts, std::set<std::size_t>& failing) {
  const auto first = std::ranges::find(alerts, inspect::kFirstCheck, &inspect::Alert::topic);
  if (first == alerts.end()) return;

  const client::NoticeVote result = vote(config, client, wait, {&*first}, failing).front();
  if (!result.is_stored) {
    first->text = fmt::format(
        "cannot store the state of --remind, so every check prints this: {}; see --check, and "
        "PERMISSIONS in redlock-run-servers(7)",
        result.errors.rbegin()->second);
    return;
  }

  if (first->is_repeat) alerts.erase(first);
  for (const auto& [index, error] : result.errors) {
    const bool is_new = failing.insert(index).second;
    if (is_new) alerts.push_back(inspect::server_alert(config.servers.urls[index], error));
  }
}

void filter_alerts(const config::Config& config, client::BatchClient& client, OutageWait& wait,
                   std::vector<inspect::Alert>& alerts, const job::Problems& problems) {
  std::set<std::size_t> failing;
  for (const job::Problem& problem : problems) failing.insert(problem.server_index);
  store_first_check(config, client, wait, alerts, failing);

  std::vector<inspect::Alert*> others;
  for (inspect::Alert& alert : alerts) {
    if (!alert.topic.empty() && alert.topic != inspect::kFirstCheck) others.push_back(&alert);
  }
  vote(config, client, wait, others, failing);
}

}  // namespace

int check_and_remind(const config::Config& config, client::BatchClient& client, Log& log) {
  OutageWait wait(config, client);
  return inspect::show_history(
      config, client, log,
      {.should_read_again = std::bind_front(&OutageWait::before_reading_again, &wait),
       .filter =
           std::bind_front(filter_alerts, std::cref(config), std::ref(client), std::ref(wait))});
}

}  // namespace redlock::admin
