// Checks that --on-error run starts a job without the lock in an outage, and only then. plan.h
// lists the exceptions.
#include <algorithm>
#include <iterator>

#include "sim/simulator/checks/checks.h"
#include "sim/simulator/host.h"
#include "sim/simulator/world.h"

namespace redlock::sim {
namespace {

bool is_acquiring(const Host& host) {
  return host.run()->lease().state() == core::Lease::State::acquiring;
}

}  // namespace

/// Called for each request.
void Checks::record_attempt(const Host& host, const core::Request& request) {
  RunState& run = state_of(host);
  const auto [entry, is_new] = run.votes.try_emplace(host.attempt());
  Votes& votes = entry->second;

  // A backoff ends at the time of the fallback, and the attempt that follows it still counts.
  const Duration last_chance = host.command().fallback + world_.plan.max_runner_latency * 2;
  if (is_new) {
    const TimePoint previous_end = votes_of(host, 1).released_at.value_or(TimePoint::past());
    votes.is_after_fallback = host.local() > run.began + last_chance ||
                              previous_end >= run.began + host.command().fallback;
  }
  const bool ends_attempt =
      request.kind == core::RequestKind::release && request.attempt == host.attempt();
  if (ends_attempt && !votes.released_at) votes.released_at = host.local();
  if (!is_acquiring(host) && host.local() < run.began + host.command().wait)
    votes.ended_within_wait = true;
}

void Checks::record_vote(const Host& host, const core::Request& request,
                         const core::Outcome& outcome) {
  RunState& run = state_of(host);
  if (!outcome.holder.value.token.empty()) {
    std::optional<TimePoint>& earliest = run.votes[host.attempt()].other_key_expires;
    earliest =
        std::min(earliest.value_or(TimePoint::never()), host.local() + outcome.holder.remaining);
  }

  const core::ReplyCode code = outcome.reply_code;
  const bool is_refusal = code == core::ReplyCode::held || code == core::ReplyCode::finished;
  const bool is_vote = is_refusal || code == core::ReplyCode::granted;
  if (request.kind != core::RequestKind::acquire || !is_vote) return;
  // The runner handles its timers first, so a reply can follow the decision to give up.
  if (host.run()->lease().state() == core::Lease::State::ended) return;

  Votes& votes = run.votes[request.attempt];
  ++(is_refusal ? votes.refusals : votes.grants);
  if (request.attempt == host.attempt() && is_acquiring(host)) ++votes.before_rollback;

  for (const auto& other : world_.hosts) {
    if (votes_of(*other, 0).is_after_fallback && outcome.holder.id == run_name(other->run_id()))
      votes.was_blocked_after_fallback = true;
  }
}

/// The votes of the last attempt (0) or an earlier one; none if the run has made fewer attempts.
Checks::Votes Checks::votes_of(const Host& host, std::size_t attempts_ago) {
  const auto& votes = state_of(host).votes;
  if (attempts_ago >= votes.size()) return {};
  return std::next(votes.rbegin(), static_cast<std::ptrdiff_t>(attempts_ago))->second;
}

/// Such a job may overlap any other, so a fault of a minority of the servers does not justify it.
void Checks::on_unlocked_start(const Host& host) {
  ++world_.counts.jobs;
  contest_.job_ran = true;
  world_.record(host.index, "job starts without the lock");

  const auto is_healthy = [&](const auto& link) {
    return link->last_fault() < host.began() && state_of(host).servers[link->server()].has_answered;
  };
  if (std::ranges::count_if(host.links, is_healthy) * 2 <= std::ssize(host.links)) return;
  if (may_mistake_lost_vote(host)) return;
  violate(Check::false_outage,
          host_name(host.index) + " starts without the lock although a majority is healthy");
}

/// The exception "early loss" in plan.h.
bool Checks::may_mistake_lost_vote(const Host& host) {
  const auto is_down = [](const auto& server) { return !server->running(); };
  if (std::ranges::count_if(world_.servers, is_down) < 2) return false;

  const Duration wait = host.command().wait;
  if (wait == Duration() || host.local() < state_of(host).began + wait) return false;

  const auto is_majority = [&host](std::size_t count) { return count * 2 > host.links.size(); };
  const Votes last = votes_of(host, 0);
  if (last.refusals > 0 && is_majority(last.grants + last.refusals)) return false;

  const Votes lost = last.ended_within_wait ? last : votes_of(host, 1);
  const auto has_expired_key = [&host](const Votes& votes) {
    return votes.other_key_expires && *votes.other_key_expires <= host.local();
  };
  const bool was_lost_early = lost.refusals > 0 && !is_majority(lost.before_rollback);
  return was_lost_early && (has_expired_key(lost) || has_expired_key(last));
}

/// The exceptions "past fallback", "mixed replies" and "late grant" in plan.h, in that order.
bool Checks::may_miss_fallback(const Host& host, std::size_t remaining_servers) {
  // A run that cannot start the job at its fallback continues, but has no second fallback.
  const RunState& run = state_of(host);
  const auto is_later = [](const auto& entry) { return entry.second.is_after_fallback; };
  const auto later = static_cast<std::size_t>(std::ranges::count_if(run.votes, is_later));
  const Votes last = votes_of(host, later);
  if (last.was_blocked_after_fallback) return true;

  // If the last attempt was aborted, the one before it decides whether there is an outage.
  const auto is_mixed = [](const Votes& votes) {
    return votes.grants > 0 && votes.other_key_expires.has_value();
  };
  if (is_mixed(last) || is_mixed(votes_of(host, later + 1))) return true;

  return last.before_rollback < remaining_servers && run.last_held > host.began();
}

/// Called when a run gives up while the lock is free, and no contender has started the job.
void Checks::check_fallback(const Host& host) {
  const RunState& run = state_of(host);
  const auto has_failed = [&](const auto& link) {
    return link->last_fault() > world_.schedule.now() && !run.servers[link->server()].has_answered;
  };
  const auto failed = static_cast<std::size_t>(std::ranges::count_if(host.links, has_failed));
  if (failed * 2 <= host.links.size()) return;
  if (may_miss_fallback(host, host.links.size() - failed)) {
    ++world_.counts.excused_fallbacks;
    return;
  }

  if (++contest_.without_fallback == contest_.started)
    violate(Check::missed_fallback, "no contender starts the job, although a majority has failed");
}

}  // namespace redlock::sim
