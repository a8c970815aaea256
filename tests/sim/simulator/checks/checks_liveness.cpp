// Checks that the job does run, as redlock-run-limits(7) guarantees under LIVENESS.
#include <algorithm>
#include <utility>

#include "core/deadlines.h"
#include "sim/simulator/checks/checks.h"
#include "sim/simulator/host.h"
#include "sim/simulator/world.h"

namespace redlock::sim {
namespace {

/// A run may give up if refused connections, a full server, or a key that does not change have
/// blocked it for longer than this: 1 s minus clock drift. See "Unavailable servers" in
/// redlock-run(1).
constexpr Duration kMaxRefusal = Duration::milliseconds(950);
/// The part of the connect timeout needed to reconnect and reach a quorum.
constexpr Duration kTimeToVote = Duration::seconds(3);
/// How old a waiter's last report of a holder may be when it exits: 1 s, plus the time to exit.
constexpr Duration kMaxHolderAge = Duration::milliseconds(1500);
/// The time from the start of an attempt to the exit, if it is aborted after at most 100 ms.
constexpr Duration kBriefAttempt = Duration::milliseconds(170);

}  // namespace

bool Checks::others_contend(const Host& host) {
  return std::ranges::any_of(world_.hosts, [this, &host](const auto& other) {
    return other.get() != &host && other->run() != nullptr &&
           state_of(*other).job_attempt == core::Attempt();
  });
}

void Checks::join_contest(const Host& host) {
  if (!others_contend(host)) contest_ = {.first_run = host.run_id()};
  ++contest_.started;
}

void Checks::record_rejection(const Host& host, std::size_t server, const core::Outcome& outcome) {
  RunState& run = state_of(host);
  if (outcome.reply_code == core::ReplyCode::below_min_uptime) run.saw_low_uptime = true;
  for (const core::Start& start : outcome.starts.value_or(core::Starts())) {
    if (start.counts() && start.run != run_name(host.run_id())) run.other_starts.insert(start.run);
  }

  const bool is_held = outcome.reply_code == core::ReplyCode::held;
  const std::string& token = outcome.holder.value.token;
  const bool has_same_key = is_held && std::exchange(run.servers[server].holder, token) == token;
  const bool is_error = outcome.reply_code == core::ReplyCode::unknown ||
                        outcome.reply_code == core::ReplyCode::failed;
  if (has_same_key || (is_error && !outcome.transient)) {
    run.last_refused = world_.schedule.now();
    run.first_refused = std::min(run.first_refused, run.last_refused);
  }

  if (is_held) run.last_held = world_.schedule.now();
  if (is_held && token.ends_with(".0")) contest_.reserved_for.insert(outcome.holder.id);
  if (is_held && world_.plan.slots == 1) record_holder(host, server, 0, outcome.holder.id);
  for (std::uint32_t slot = 0; slot < outcome.holder.slots.size(); ++slot) {
    const std::string& holder = outcome.holder.slots[slot];
    if (holder.empty()) continue;

    if (is_held) {
      record_holder(host, server, slot, holder);
    } else {
      // The list in a grant can confirm a holder, but does not excuse a missed run.
      run.holders[slot][holder][server] = world_.schedule.now();
    }
  }
}

void Checks::record_holder(const Host& host, std::size_t server, std::uint32_t slot,
                           const std::string& holder) {
  state_of(host).holders[slot][holder][server] = world_.schedule.now();
  const bool is_contender =
      holder.starts_with("run(") && std::stoull(holder.substr(4)) >= contest_.first_run;
  if (!is_contender) contest_.taken_slots.insert(slot);
}

/// The third guarantee. Slow replies make a confirmation older, and so does a pause of the runner.
void Checks::check_held(const Host& host) {
  const RunState& run = state_of(host);
  const Duration max_age = kMaxHolderAge + world_.plan.timing.node_timeout + run.slowest_reply * 4;

  // A run that has a quorum of keys may exceed its wait to record its start; see plan.h.
  const Command& command = host.command();
  const bool may_exceed_wait = !command.occurrence.empty() && command.wait > Duration() &&
                               votes_of(host, 0).grants * 2 > host.links.size();
  TimePoint end = world_.schedule.now();
  if (may_exceed_wait)
    end = std::min(end, host.began() + std::max(command.wait, command.outage_limit));

  const TimePoint since = host.was_paused() ? host.began() : end - max_age;
  const auto is_confirmed = [&](const auto& holder) {
    const auto is_recent = [since](const auto& report) { return report.second >= since; };
    const auto servers = static_cast<std::size_t>(std::ranges::count_if(holder.second, is_recent));
    return servers * 2 > host.links.size();
  };

  for (std::uint32_t slot = 0; slot < world_.plan.slots; ++slot) {
    if (std::ranges::any_of(run.holders[slot], is_confirmed)) continue;
    return violate(Check::false_held, host_name(host.index) + " has no confirmed holder for slot " +
                                          std::to_string(slot + 1));
  }
}

/// The limits of the second guarantee: a waiter reports the holder that it has just seen, although
/// the other runs may have skipped the job because of its own key.
bool Checks::may_miss_silently(const Host& host) {
  if (host.command().wait == Duration()) return false;
  const RunState& run = state_of(host);
  const TimePoint now = world_.schedule.now();

  // With several servers, its last vote can be split between unreplicated keys.
  const bool lacks_replica = std::ranges::any_of(
      world_.servers, [](const auto& server) { return server->has(WriteFault::missing_replica); });
  if (lacks_replica && host.links.size() > 1) return true;

  // Otherwise its last attempt must have got no reply. A longer wait for a replica is reported.
  const bool has_link_fault = std::ranges::any_of(host.links, [&host](const auto& link) {
    return link->last_outage() >= host.attempt_began();
  });
  const auto unanswered = static_cast<std::size_t>(
      std::ranges::count(run.servers, host.attempt(), &ServerState::unanswered));
  const bool is_aborted = unanswered * 2 >= host.links.size() &&
                          (!lacks_replica || now < host.attempt_began() + kBriefAttempt);
  return (has_link_fault || is_aborted) && now < run.last_held + kMaxHolderAge;
}

/// The same limit, if a server has stopped replying only when the waiter left the queue. It can
/// then still reserve the lock for that waiter.
bool Checks::was_blocked_by_departed_waiter() const {
  return std::ranges::any_of(contest_.left_unconfirmed, [this](const std::string& run) {
    return contest_.reserved_for.contains(run);
  });
}

/// The first and the second guarantee.
void Checks::leave_contest(const Host& host, const core::Verdict& verdict) {
  const bool has_free_slot = contest_.taken_slots.size() < world_.plan.slots;
  if (contest_.job_ran || !has_free_slot || host.run_id() < contest_.first_run) return;

  // A run that is past --max-delay must not start the job. ReportChecks requires a report for that.
  const std::optional<Duration>& late_in = host.command().late_in;
  const bool is_late = late_in && host.began() + *late_in <= world_.schedule.now();

  const auto has_pending = [](const ServerState& server) { return !server.pending.empty(); };
  if (std::ranges::any_of(state_of(host).servers, has_pending))
    contest_.left_unconfirmed.insert(run_name(host.run_id()));

  const bool is_skipped =
      verdict.ending == core::Ending::held && !is_late && !may_miss_silently(host);
  if (is_skipped && ++contest_.skipped == contest_.started && !was_blocked_by_departed_waiter()) {
    violate(Check::silent_miss, "all contenders report a holder, and none has run the job");
  }

  if (verdict.ending != core::Ending::unavailable) return;
  check_missed_run(host);
  if (host.command().runs_unlocked) check_fallback(host);
}

void Checks::on_exec_failure(const Host& host) {
  if (state_of(host).granted) winner_failed_at_ = world_.schedule.now();
}

/// Evaluated when the connect timeout expires, because the host may have given up too early.
void Checks::check_missed_run(const Host& host) {
  const RunState& run = state_of(host);
  const bool is_still_refused = run.first_refused + kMaxRefusal < world_.schedule.now() &&
                                run.last_refused >= host.attempt_began();
  const bool definite = run.saw_low_uptime || is_still_refused;
  // A run that was granted the lock has failed to start its job in time.
  if (definite || run.granted || host.was_paused() || host.command().wait > Duration()) return;
  const TimePoint deadline = host.began() + world_.plan.timing.connect_timeout;
  const bool gave_up_early = world_.schedule.now() < deadline - kTimeToVote;
  const auto check = [this, &host, deadline, gave_up_early, began = host.began(),
                      jobs = world_.counts.jobs] {
    const auto reachable = std::ranges::count_if(host.links, [deadline](const auto& link) {
      return link->last_fault() <= deadline - kTimeToVote;
    });
    const bool quorum = static_cast<std::size_t>(reachable) >= core::quorum_of(host.links.size());
    if (!quorum || world_.counts.jobs > jobs) return;
    // The exception "failed winner" in plan.h.
    if (!gave_up_early && winner_failed_at_ >= began) return;
    violate(Check::missed_run, host_name(host.index) + " gives up although a quorum is reachable");
  };
  world_.schedule.at(std::max(deadline, world_.schedule.now()), check);
}

}  // namespace redlock::sim
