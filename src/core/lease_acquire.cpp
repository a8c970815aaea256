// One attempt to acquire the lock: requests, vote counting, the fencing token and Granted.
#include <algorithm>
#include <map>
#include <string>
#include <utility>

#include "base/assert.h"
#include "core/lease.h"

namespace redlock::core {
namespace {

/// A losing contender releases its keys almost immediately. Those servers are retried after this
/// delay, so that the lease does not stay on a minimal quorum.
constexpr Duration kMinContendedRetry = Duration::milliseconds(5);
constexpr Duration kMaxContendedRetry = Duration::milliseconds(25);
/// Once a quorum has granted, the other servers get 1/kStragglerFraction of the elapsed time. Most
/// reply within that, which exposes errors in the server list.
constexpr std::int64_t kStragglerFraction = 8;
constexpr Duration kMinStragglerWait = Duration::microseconds(500);
constexpr Duration kMaxStragglerWait = Duration::milliseconds(20);
/// An attempt that begins this soon after the previous one counts towards throttling.
constexpr Duration kRapidAttemptInterval = Duration::milliseconds(50);
/// Time allowed for rolling back the last attempt after --wait has expired.
constexpr Duration kFinalRollbackTimeout = Duration::milliseconds(60);

}  // namespace

void Lease::begin_attempt() {
  state_ = State::acquiring;
  attempt_ = next_attempt(attempt_, choose_slot(), config_.slots);
  notified_slot_.reset();
  rapid_attempts_ = now_ - attempt_began_ < kRapidAttemptInterval ? rapid_attempts_ + 1 : 0;
  attempt_began_ = now_;
  stragglers_until_ = TimePoint::never();
  records_until_ = TimePoint::never();
  handing_over_ = false;
  fence_ = FencingToken();
  for (std::size_t i = 0; i < servers_.size(); ++i) {
    ServerState& server = servers_[i];
    server.holds = false;
    server.replied = false;
    server.previous_run.reset();
    server.was_free = false;
    server.starts.reset();
    server.has_start = false;
    server.lost_key = false;
    server.foreign = false;
    server.release_refused = false;
    server.counter = FencingToken();
    server.raise_target = FencingToken();
    server.lease_end = TimePoint::past();
    server.confirmed = TimePoint::past();
    server.missing = TimePoint::past();
    server.errors = 0;
    server.report.overdue = false;
    send_acquire(i);
  }
  mark_overdue();
  evaluate_attempt();
}

/// Prefers the slot of the last notification, then the one that most servers report free. Ties are
/// broken randomly, so that simultaneous starts rarely collide.
std::uint32_t Lease::choose_slot() const {
  if (config_.slots == 1) return 0;
  if (notified_slot_) return *notified_slot_ % config_.slots;
  auto best = static_cast<std::uint32_t>(random_() % config_.slots);
  const std::uint32_t first = best;
  for (std::uint32_t i = 1; i < config_.slots; ++i) {
    const std::uint32_t slot = (first + i) % config_.slots;
    if (free_count(slot) > free_count(best)) best = slot;
  }
  return best;
}

std::size_t Lease::free_count(std::uint32_t slot) const {
  return count_servers([slot](const ServerState& server) {
    const bool reported = server.replied && slot < server.report.holder.slots.size();
    return reported && server.report.holder.slots[slot].empty();
  });
}

bool Lease::sees_free_slot() const {
  return config_.slots > 1 && free_count(choose_slot()) >= quorum();
}

bool Lease::has_other_slot(const ServerState& server) const {
  return server.may_have_key &&
         slot_of(server.key_attempt, config_.slots) != slot_of(attempt_, config_.slots);
}

void Lease::send_acquire(std::size_t index) {
  ServerState& server = servers_[index];
  if (server.pending || server.pending_release || server.replied) return;
  if (has_other_slot(server)) return send(index, RequestKind::release, server.key_attempt);
  ServerReport previous = std::exchange(server.report, {});
  server.report.uptime_hidden = previous.uptime_hidden;
  server.report.round_trip = previous.round_trip;
  server.report.latency = previous.latency;
  server.report.previous_reason = std::move(previous.reason);
  server.report.previous_holder = std::move(previous.holder.token);
  send(index, RequestKind::acquire, attempt_);
}

void Lease::handle_acquire_reply(std::size_t index, const PendingRequest& request,
                                 const Outcome& outcome) {
  ServerState& server = servers_[index];
  const bool denied =
      outcome.reply_code == ReplyCode::held || outcome.reply_code == ReplyCode::below_min_uptime ||
      outcome.reply_code == ReplyCode::refused || outcome.reply_code == ReplyCode::misconfigured ||
      outcome.reply_code == ReplyCode::is_sentinel || outcome.reply_code == ReplyCode::finished ||
      outcome.reply_code == ReplyCode::invalid_record;
  if (denied && server.key_attempt == request.attempt) server.may_have_key = false;
  if (denied && request.records) server.may_have_start = false;
  read_starts(server, request, outcome);
  if (outcome.reply_code != ReplyCode::unknown && !request.written_at.is_never()) {
    server.report.round_trip = now_ - request.written_at;
    server.report.latency = now_ - request.sent;
  }
  if (request.attempt != attempt_) return;
  server.replied = true;
  if (!outcome.server_id.empty()) server.id = outcome.server_id;
  // The server does not have our key, and its restart may have erased a contender's.
  if (outcome.reply_code == ReplyCode::below_min_uptime) server.missing = request.sent;
  record_reply(server, request, outcome);
  if (state_ == State::held) {
    handle_heal_reply(index, request, outcome);
  } else if (state_ == State::acquiring) {
    server.was_free =
        outcome.reply_code == ReplyCode::granted || outcome.reply_code == ReplyCode::finished;
    server.previous_run = outcome.previous_run;
    if (server.previous_run)
      server.previous_run->age = server.previous_run->age - (now_ - attempt_began_);
    if (outcome.reply_code == ReplyCode::held) set_last_held(server.report);
    if (outcome.reply_code == ReplyCode::granted) record_grant(server, request, outcome);
  }
}

void Lease::record_grant(ServerState& server, const PendingRequest& request,
                         const Outcome& outcome) {
  // A pending release would delete the key that was just granted.
  RR_ASSERT(!server.pending_release);
  server.holds = true;
  server.in_history = true;
  confirm_record(server, request);
  server.lost_key = false;
  server.foreign = false;
  server.errors = 0;
  server.lease_end = std::max(server.lease_end, lease_end(request.sent, config_.timing));
  server.counter = outcome.fence;
  // A key requested before this round began still has to be renewed in this round.
  server.renewed_in = request.sent >= round_began_ ? round_ : 0;
  server.retry_at = TimePoint::never();
}

std::size_t Lease::grant_count() const {
  return count_servers(&ServerState::holds);
}

std::size_t Lease::count_replies(ReplyCode code) const {
  return count_servers([code](const ServerState& server) { return server.replied_with(code); });
}

void Lease::evaluate_attempt() {
  if (detect_invalid_list()) {
    fail_attempt(Refusal::misconfigured, Retry::never);
    return;
  }
  if (waits_for_records()) return;
  if (result_) return fail_attempt(Refusal::already_done, Retry::never);
  if (is_exhausted()) {
    if (awaits_unfinished_start()) return fail_attempt(Refusal::unavailable, Retry::until_timeout);
    return fail_attempt(Refusal::exhausted, Retry::never);
  }
  if (is_free_too_late()) return fail_attempt(Refusal::late, Retry::never);
  const std::size_t held = count_replies(ReplyCode::held);
  const std::size_t finished = count_replies(ReplyCode::finished);
  const std::size_t outstanding = count_servers(
      [](const ServerState& server) { return !server.replied && !server.report.overdue; });
  if (grant_count() >= quorum() && other_holder_outlasts_ttl()) {
    fail_attempt(Refusal::unconfirmed, Retry::until_timeout);
    return;
  }
  if (grant_count() >= quorum()) {
    grant_or_raise();
    return;
  }
  const bool grant_possible = grant_count() + outstanding >= quorum();
  const bool held_possible =
      max_held_by_other() < quorum() && max_held_by_other() + outstanding >= quorum();
  const bool exhausted_possible =
      finished > 0 && records_read() < quorum() && records_read() + outstanding >= quorum();
  // Otherwise a wrong password would be taken for an outage whenever one server is down.
  const std::size_t usable = servers_.size() - count_servers(&ServerState::has_permanent_error);
  const bool denial_possible =
      usable < servers_.size() && usable >= quorum() && usable < quorum() + outstanding;
  if (outstanding > 0 && (grant_possible || held_possible || exhausted_possible || denial_possible))
    return;
  // The vote is lost. A waiter joins only the queues of servers that have replied, so it waits for
  // the slow ones for as long again as the attempt has taken.
  if (config_.use_queue && waits_ && waits_for_stragglers(1)) return;
  Refusal why = refusal_of_votes();
  if (why == Refusal::unavailable && grant_count() + held + finished >= quorum()) {
    // The merged records permit a start, although some servers have counted too many.
    const bool miscounted = finished > 0 && !is_late();
    if (miscounted) ignores_server_counts_ = true;
    if (!miscounted && (is_blocked_on_purpose() || may_be_held_on_unreachable())) {
      return fail_attempt(Refusal::unconfirmed, Retry::briefly);
    }
    why = Refusal::split;
  }
  fail_attempt(why, retry_for(why));
}

bool Lease::detect_invalid_list() {
  bool invalid = false;
  for (std::size_t i = 0; i < servers_.size(); ++i) {
    ServerState& server = servers_[i];
    if (!server.replied) continue;
    const std::optional<std::size_t> duplicate_of = find_duplicate(i);
    if (duplicate_of) server.report.duplicate_of = ServerIndex(*duplicate_of);
    invalid = invalid || duplicate_of || server.report.reply_code == ReplyCode::is_sentinel;
  }
  return invalid;
}

bool Lease::other_holder_outlasts_ttl() const {
  return std::ranges::any_of(servers_, [this](const ServerState& server) {
    const bool held = server.replied_with(ReplyCode::held) && server.report.holder.is_running;
    const Duration remaining =
        server.report.holder.slot_remaining.value_or(server.report.holder.remaining);
    return held && !remaining.is_infinite() && remaining > config_.timing.ttl;
  });
}

std::size_t Lease::held_count(const std::string& holder_id) const {
  return count_servers([&holder_id](const ServerState& server) {
    return server.replied_with(ReplyCode::held) && server.report.holder.id == holder_id;
  });
}

std::size_t Lease::max_held_by_other() const {
  std::size_t max_count = 0;
  for (const ServerState& one : servers_) {
    if (!one.replied_with(ReplyCode::held)) continue;
    max_count = std::max(max_count, held_count(one.report.holder.id));
  }
  return max_count;
}

bool Lease::is_held() const {
  if (max_held_by_other() < quorum()) return false;
  for (std::uint32_t slot = 0; config_.slots > 1 && slot < config_.slots; ++slot) {
    std::map<std::string, std::size_t> votes;
    std::size_t max_count = 0;
    for (const ServerState& server : servers_) {
      const bool reported = server.replied && slot < server.report.holder.slots.size();
      if (!reported || server.report.holder.slots[slot].empty()) continue;
      max_count = std::max(max_count, ++votes[server.report.holder.slots[slot]]);
    }
    if (max_count < quorum()) return false;
  }
  return true;
}

Refusal Lease::refusal_of_votes() const {
  const std::size_t blocking = servers_.size() - quorum() + 1;
  if (max_held_by_other() >= quorum()) return is_held() ? Refusal::held : Refusal::contended;
  if (count_replies(ReplyCode::misconfigured) >= blocking) return Refusal::misconfigured;
  if (count_replies(ReplyCode::refused) >= blocking) return Refusal::denied;
  return Refusal::unavailable;
}

std::size_t Lease::paused_count() const {
  return count_servers([](const ServerState& server) { return server.report.holder.is_pause; });
}

/// Servers may have missed a --pause or --resume, so the more common kind of report is kept.
void Lease::set_last_held(const ServerReport& report) {
  // The key of a contender must not hide the holder.
  const bool in_minority =
      report.reply_code == ReplyCode::held && held_count(report.holder.id) < quorum();
  if (in_minority && max_held_by_other() >= quorum()) return;
  const auto held = count_servers(
      [](const ServerState& server) { return server.report.reply_code == ReplyCode::held; });
  const bool paused = paused_count() > 0 && paused_count() * 2 >= held;
  if (report.holder.is_pause == paused) last_held_ = report;
}

bool Lease::is_blocked_on_purpose() const {
  return std::ranges::all_of(servers_, [](const ServerState& server) {
    return !server.replied_with(ReplyCode::held) || server.report.holder.is_retained ||
           server.report.holder.is_pause;
  });
}

bool Lease::may_be_held_on_unreachable() const {
  std::size_t unknown = 0;
  for (const ServerState& server : servers_) {
    const ServerReport& report = server.report;
    if (server.replied_with(ReplyCode::held)) {
      if (report.holder.token.empty() || report.holder.token != report.previous_holder)
        return false;
    } else if (!server.holds) {
      ++unknown;
    }
  }
  return max_held_by_other() + unknown >= quorum();
}

/// COMMAND may start once a quorum of the servers that hold our key have a counter of at least the
/// maximum seen on them. The next holder's quorum intersects that quorum, so its token is larger.
/// Taking the maximum without raising the other counters, or counting servers that do not hold our
/// key, would produce duplicate tokens.
void Lease::grant_or_raise() {
  // The replies may be old, so the next attempt decides whether the occurrence is dropped.
  if (is_late()) return fail_attempt(Refusal::unavailable, Retry::until_timeout);
  if (waits_for_stragglers(kStragglerFraction)) return;
  for (const ServerState& server : servers_) {
    if (server.holds) fence_ = std::max(fence_, server.counter);
  }
  std::size_t agreeing = 0;
  std::size_t possible = 0;
  for (std::size_t i = 0; i < servers_.size(); ++i) {
    send_raise(i);
    const ServerState& server = servers_[i];
    if (server.holds && server.counter >= fence_ && !lacks_start(server)) {
      ++agreeing;
      continue;
    }
    const bool outstanding = server.pending || !server.replied;
    if (outstanding && !server.report.overdue) ++possible;
  }
  if (agreeing >= quorum()) {
    grant();
  } else if (agreeing + possible < quorum()) {
    fail_attempt(Refusal::unavailable, Retry::until_timeout);
  }
}

void Lease::send_raise(std::size_t index) {
  ServerState& server = servers_[index];
  if (!server.holds || server.pending || server.raise_target >= fence_) return;
  if (server.counter >= fence_ && !lacks_start(server)) return;
  server.raise_target = fence_;
  send(index, RequestKind::renew, attempt_);
}

bool Lease::waits_for_stragglers(std::int64_t fraction) {
  if (stragglers_until_.is_never()) {
    const Duration share = (now_ - attempt_began_) / fraction;
    stragglers_until_ = now_ + std::clamp(share, kMinStragglerWait, kMaxStragglerWait);
  }
  const bool within_timeout = now_ < stragglers_until_;
  // No reply is imminent from a server that is disconnected or has a release pending.
  return std::ranges::any_of(servers_, [within_timeout](const ServerState& server) {
    return server.up && !server.pending_release && !server.replied && !server.report.overdue &&
           (within_timeout || server.suspect);
  });
}

/// A run's entry and its key are written and removed together, so an unfinished entry on a server
/// without that key belongs to a run that has died, or whose release has missed this server.
std::optional<PastRun> Lease::unfinished_run() const {
  if (count_servers(&ServerState::was_free) < quorum()) return std::nullopt;
  for (const ServerState& candidate : servers_) {
    const std::optional<PastRun>& run = candidate.previous_run;
    if (!candidate.was_free || !run || !run->unfinished) continue;
    // The servers on which it may have held the lock. Without a quorum it did not start COMMAND.
    std::size_t possible = 0;
    std::size_t certain = 0;
    bool ended = false;
    bool superseded = false;
    for (const ServerState& server : servers_) {
      const std::optional<PastRun>& other = server.previous_run;
      if (!server.was_free || (other && other->unfinished)) {
        ++possible;
        if (server.was_free && other->id == run->id) ++certain;
      } else if (other) {
        ended = ended || other->id == run->id;
        // The margin covers the delays with which different servers record one event.
        superseded = superseded || other->age + config_.timing.node_timeout < run->age;
      }
    }
    // A later holder would have left its entry in every quorum. An earlier one can look more
    // recent, if its release was delayed.
    if (!ended && (certain >= quorum() || (possible >= quorum() && !superseded))) return run;
  }
  return std::nullopt;
}

void Lease::grant() {
  const TimePoint stop = deadlines_for(valid_until(), config_.timing).stop;
  if (stop - now_ < config_.timing.renew_interval) {
    fail_attempt(Refusal::unavailable, Retry::until_timeout);
    return;
  }
  state_ = State::held;
  round_ = 0;
  round_began_ = attempt_began_;
  next_round_at_ = attempt_began_ + config_.timing.renew_interval;
  for (ServerState& server : servers_) {
    server.renewed_in = 0;
    server.healed_in = 0;
    server.retry_at = TimePoint::never();
    if (server.holds) continue;
    if (!server.replied) {
      // A request of an earlier attempt, or the release of another slot, may still be pending. Send
      // the acquire as soon as that completes.
      server.retry_at = now_;
      continue;
    }
    // Below minimum uptime only a confirmed heal can set the key, so begin the next round early.
    if (server.report.reply_code == ReplyCode::below_min_uptime) {
      next_round_at_ = attempt_began_ + min_round_interval();
      continue;
    }
    const bool contended = server.report.reply_code == ReplyCode::held;
    server.retry_at =
        now_ + (contended ? random_between(random_, kMinContendedRetry, kMaxContendedRetry)
                          : error_backoff());
  }
  if (config_.min_hold > config_.timing.ttl) {
    hold_until_ = now_ + config_.min_hold;
    // Renew before COMMAND starts, since it may shut down this host; see min_key_life().
    if (servers_.size() > 1) {
      begin_round();
      renew_and_heal();
    }
  }
  effects_.emplace_back(
      Granted{.attempt = attempt_, .valid_until = valid_until(), .fence = fence_});
}

void Lease::fail_attempt(Refusal why, Retry retry) {
  last_refusal_ = why;
  vote_duration_ = now_ - attempt_began_;
  plan_retry(retry);
  // Notify waiters if we had a quorum or are giving up, not when merely releasing a minority.
  handing_over_ = grant_count() >= quorum() || give_up_at_ <= now_ ||
                  why == Refusal::already_done || why == Refusal::exhausted || why == Refusal::late;
  state_ = State::rolling_back;
  const TimePoint last = std::max(give_up_at_, now_) + kFinalRollbackTimeout;
  begin_releases(std::min(now_ + config_.timing.node_timeout, last), Duration());
  if (releases_settled()) finish_rollback();
}

TimePoint Lease::acquiring_wakeup() const {
  TimePoint when = attempt_deadline();
  if (stragglers_until_ > now_) when = std::min(when, stragglers_until_);
  if (records_until_ > now_) when = std::min(when, records_until_);
  for (const ServerState& server : servers_) {
    when = std::min(when, overdue_at(server));
  }
  return when;
}

}  // namespace redlock::core
