#include "monitor/remind.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <ranges>
#include <set>
#include <utility>

#include "base/wall_time.h"
#include "client/notice_vote.h"
#include "os/clock.h"
#include "os/entropy.h"
#include "store/keys.h"

namespace redlock::monitor {
namespace {

/// The topic of the alerts that the servers, or some of them, lack the state of this check.
constexpr const char* kFirstCheck = "first check";
/// The quiet period of an event.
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
                                     OutageWait& wait, const std::vector<Alert*>& alerts,
                                     const std::set<std::size_t>& failing,
                                     const std::set<std::size_t>& excluded = {}) {
  if (alerts.empty()) return {};

  const std::string check = check_id(config);
  const WallTime now = os::wall_now();
  const Seconds interval = std::min(whole_seconds(*config.inspect.remind), kForever);
  const Seconds quiet = interval - std::min(interval / 100, kStartJitter);
  const std::string run = os::random_id();

  std::vector<store::NoticeRequest> requests;
  for (const Alert* const alert : alerts) {
    const std::uint64_t cause = store::stable_hash(check + ' ' + alert->topic);
    const Seconds period = alert->is_event ? kForever : quiet;
    requests.push_back({.key = alert->job.value_or(check_key(config)),
                        .notice = {.cause = fmt::format("remind:{:016x}", cause), .time = now},
                        .candidate = {now + period, run},
                        .since = alert->since.value_or(kEpoch)});
  }

  const auto send = [&] {
    return client::vote_on_notices(client, requests, config.servers.urls.size(), failing, excluded);
  };
  std::vector<client::NoticeVote> votes = send();
  // The same requests can be repeated: a server that has taken the candidate names it again.
  // However, a server that has lacked a notice no longer shows that.
  while (wait.before_voting_again(votes)) {
    std::vector<client::NoticeVote> earlier = std::exchange(votes, send());
    for (std::size_t i = 0; i < votes.size(); ++i) votes[i].lacking.merge(earlier[i].lacking);
  }

  for (std::size_t i = 0; i < votes.size(); ++i) alerts[i]->is_repeat = !votes[i].is_reporter;
  return votes;
}

Alert lost_data_alert(const std::string& server) {
  return {fmt::format("{} lacks the state of this check, so it has lost its data, is new, or was "
                      "unavailable during the first check; to restore the data, see "
                      "\"Refill a server\" in redlock-run-servers(7)",
                      server),
          kFirstCheck};
}

/// Returns the alert for a first check, if it applies. Storing it also finds the servers that have
/// lost their data, and those that can be read but not written. Each gets an alert, and the latter
/// are added to `failing`.
std::vector<Alert> store_first_check(const config::Config& config, client::BatchClient& client,
                                     OutageWait& wait, const job::Problems& problems,
                                     std::size_t job_count, std::set<std::size_t>& failing) {
  Alert first{.text = fmt::format("this check has no earlier state, because it is new or the "
                                  "servers have lost their data; it covers {} job{}",
                                  job_count, job_count == 1 ? "" : "s"),
              .topic = kFirstCheck,
              .is_event = true};

  // A silent server could execute the request later, which would hide that it had lacked the state.
  std::set<std::size_t> unavailable;
  if (job::has_quorum(problems, config.servers.urls.size()))
    unavailable = job::failed_servers(problems, client::is_outage);
  const client::NoticeVote result =
      vote(config, client, wait, {&first}, failing, unavailable).front();

  std::vector<Alert> alerts = result.lacking | std::views::values |
                              std::views::transform(lost_data_alert) |
                              std::ranges::to<std::vector>();
  if (!result.is_stored) {
    first.text = fmt::format(
        "cannot store the state of --remind, so every check prints this: {}; see --check, and "
        "PERMISSIONS in redlock-run-servers(7)",
        result.errors.rbegin()->second);
    alerts.push_back(first);
    return alerts;
  }

  if (!first.is_repeat) alerts.push_back(first);
  for (const auto& [index, error] : result.errors) {
    const bool is_new = failing.insert(index).second;
    if (is_new) alerts.push_back(server_alert(config.servers.urls[index], error));
  }
  return alerts;
}

}  // namespace

void mark_repeats(const config::Config& config, client::BatchClient& client, OutageWait& wait,
                  const job::ListingResult& listing, std::size_t job_count,
                  std::vector<Alert>& alerts) {
  std::set<std::size_t> failing = job::failed_servers(listing.problems);
  if (listing.is_complete) {
    for (const Alert& alert :
         store_first_check(config, client, wait, listing.problems, job_count, failing))
      alerts.push_back(alert);
  }

  std::vector<Alert*> others;
  for (Alert& alert : alerts) {
    if (!alert.topic.empty() && alert.topic != kFirstCheck) others.push_back(&alert);
  }
  vote(config, client, wait, others, failing);
}

}  // namespace redlock::monitor
