// Checks that the job does run, as redlock-run-limits(7) guarantees under LIVENESS.
#include <algorithm>
#include <utility>

#include "core/deadlines.h"
#include "sim/checks.h"
#include "sim/host.h"
#include "sim/world.h"

namespace redlock::sim {
namespace {

/// A run may give up if refused connections, or a key that does not change, have blocked it for
/// longer than this: 1 s minus clock drift. See "Unavailable servers" in redlock-run(1).
constexpr Duration kMaxRefusal = Duration::milliseconds(950);
/// The part of the connect timeout needed to reconnect and reach a quorum.
constexpr Duration kTimeToVote = Duration::seconds(3);
/// How old a waiter's last report of a holder may be when it exits: 1 s, plus the time to exit.
constexpr Duration kMaxHolderAge = Duration::milliseconds(1500);

}  // namespace

bool Checks::others_contend(const Host& host) const {
  return std::ranges::any_of(world_.hosts, [&host](const auto& other) {
    return other.get() != &host && other->run() != nullptr;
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
  const std::string& token = outcome.holder.token;
  const bool has_same_key = is_held && std::exchange(run.servers[server].holder, token) == token;
  if (has_same_key || (outcome.reply_code == core::ReplyCode::unknown && !outcome.transient)) {
    run.last_refused = world_.schedule.now();
    run.first_refused = std::min(run.first_refused, run.last_refused);
  }

  if (!is_held) return;
  run.last_held = world_.schedule.now();
  const std::string& holder = outcome.holder.id;
  if (!holder.starts_with("run(") || std::stoull(holder.substr(4)) < contest_.first_run) {
    contest_.lock_was_free = false;
  }
}

void Checks::leave_contest(const Host& host, const core::Verdict& verdict) {
  if (contest_.job_ran || !contest_.lock_was_free) return;

  // A run that is past --max-delay must not start the job. ReportChecks requires a report for that.
  const std::optional<Duration>& late_in = host.command().late_in;
  const bool is_late = late_in && host.began() + *late_in <= world_.schedule.now();

  // A waiter whose last attempt gets no reply reports the holder that it has just seen. See
  // "Liveness" in redlock-run-limits(7).
  const bool has_link_fault = std::ranges::any_of(
      host.links, [&host](const auto& link) { return link->last_fault() >= host.attempt_began(); });
  const bool is_cut_off = host.command().wait > Duration() && has_link_fault &&
                          world_.schedule.now() < state_of(host).last_held + kMaxHolderAge;

  const bool is_skipped = verdict.ending == core::Ending::held && !is_late && !is_cut_off;
  if (is_skipped && ++contest_.skipped == contest_.started) {
    violate(Check::silent_miss, "all contenders report a holder, and none has run the job");
  }
  if (verdict.ending == core::Ending::unavailable) check_missed_run(host);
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
  const auto check = [this, &host, deadline, jobs = world_.counts.jobs] {
    const auto reachable = std::ranges::count_if(host.links, [deadline](const auto& link) {
      return link->last_fault() <= deadline - kTimeToVote;
    });
    const bool quorum = static_cast<std::size_t>(reachable) >= core::quorum_of(host.links.size());
    if (!quorum || world_.counts.jobs > jobs) return;
    violate(Check::missed_run, host_name(host.index) + " gives up although a quorum is reachable");
  };
  world_.schedule.at(std::max(deadline, world_.schedule.now()), check);
}

}  // namespace redlock::sim
