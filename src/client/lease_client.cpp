#include "client/lease_client.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <utility>

#include "base/assert.h"
#include "base/printable.h"
#include "redis/server_info.h"
#include "store/occurrences.h"
#include "store/scripts.h"

namespace redlock::client {
namespace {

using redis::Failure;
using redis::Reply;
using redis::Sentinels;
using redis::Url;
using store::FollowUp;
using store::HistoryKey;
using store::ParsedReply;
using store::Request;

constexpr const char* kRoleDenied =
    "ROLE is denied: a lagging replica cannot be distinguished from a master that lost the key; "
    "allow it in the ACL (+role)";
constexpr const char* kSlotsDenied =
    "CLUSTER SLOTS is denied: there is no fallback if the nodes in the URL fail; allow it in the "
    "ACL (+cluster|slots)";

/// Parses TURNS[:SLOT], which a release publishes to a waiter. TURNS is one digit.
LeaseClient::Notification parse_notification(const std::string& message) {
  LeaseClient::Notification notification;
  const char* const end = message.data() + message.size();
  const auto turns = std::from_chars(message.data(), end, notification.turns);
  if (turns.ptr != end && *turns.ptr == ':') std::from_chars(turns.ptr + 1, end, notification.slot);
  notification.turns = std::min(notification.turns, 9U);
  return notification;
}

/// The delay between discovery attempts. It is short, because the connect timeout is only seconds.
constexpr Duration kRetryDelay = Duration::milliseconds(100);
/// The shortest possible failover. After a faster connect, the Sentinels are not asked again.
constexpr Duration kMinFailoverTime = Duration::milliseconds(250);

constexpr Duration kFirstWait = Duration::milliseconds(50);

/// Whether the request has written something that must survive a failover: a lease, or the success
/// of an occurrence.
bool needs_replication(const core::Request& request, core::ReplyCode code) {
  if (request.kind != core::RequestKind::release) return code == core::ReplyCode::granted;
  const bool executed = code == core::ReplyCode::granted || code == core::ReplyCode::gone ||
                        code == core::ReplyCode::foreign;
  return executed && request.end && request.start && request.end->verdict.is_success();
}

/// Whether the request maintains a granted lease, or records the end of its run.
bool serves_lease(const core::Request& request) {
  return request.kind == core::RequestKind::renew || request.kind == core::RequestKind::heal ||
         request.end;
}

}  // namespace

LeaseClient::LeaseClient(Url url, redis::SentinelCredentials sentinel_credentials,
                         LeaseTimeouts timeouts, const redis::IoContext& io,
                         const store::LeaseParameters& lease, Sinks sinks)
    : url_(std::move(url)),
      timeouts_(timeouts),
      io_(io),
      lease_(lease),
      sinks_(std::move(sinks)),
      name_(redis::with_database(url_.display(), url_.db)),
      sentinels_(io, url_, std::move(sentinel_credentials),
                 [this](const Sentinels::Found& found) { on_found(found); }),
      router_(url_),
      alarm_(io.loop, [this] { on_alarm(); }) {}

void LeaseClient::send(const core::Request& request) {
  if (lease_.outer_fence && request.kind == core::RequestKind::release) {
    core::Outcome nothing_to_do;
    nothing_to_do.reply_code = core::ReplyCode::granted;
    return sinks_.outcome(request.id, std::move(nothing_to_do));
  }
  // Ask the Sentinels for the master again before each attempt. After a failover during the wait,
  // the old master could grant a lock that the new one has already granted.
  if (url_.kind == Url::Kind::sentinel && state_ == State::ready &&
      request.kind == core::RequestKind::acquire) {
    fail_all(redis::transient("disconnected to query the Sentinels again"));
  }
  // Ask the Sentinels during each renewal, because a replaced master may still accept writes.
  const bool renews = request.kind == core::RequestKind::renew;
  if (url_.kind == Url::Kind::sentinel && state_ == State::ready && renews) {
    confirm_until_ = os::EventLoop::now() + lease_.replica_timeout / 2;
    if (!sentinels_.in_progress()) sentinels_.start(timeouts_.connect, Sentinels::Need::any);
  }
  // Abandon a pending WAIT, and send the release over a new connection. A release queued behind the
  // WAIT would be dropped by the server if this process exited first.
  const bool blocked =
      !pending_replies_.empty() && pending_replies_.front().command == CommandKind::wait;
  if (blocked && request.kind == core::RequestKind::release) {
    const PendingReply waiting = pending_replies_.front();
    pending_replies_.clear();
    complete(waiting.request, store::confirm_replication(waiting.provisional, lease_.wait_replicas,
                                                         waiting.last_reply));
    disconnect();
  }
  // Send at once, unless a redirect is pending: the request must then follow it to the other node.
  if (state_ == State::ready && !redirect_ && !follows_ask_) {
    send_script({request});
    session_->flush();
    return set_alarm();
  }
  waiting_.push_back({request});
  if (state_ == State::idle) discover();
}

/// Queues the script for `request` on the ready session, with the commands that must accompany it.
void LeaseClient::send_script(const Request& request) {
  if (std::exchange(subscribed_, false)) {
    enqueue(CommandKind::ignored, {"UNSUBSCRIBE", store::waiter_channel(lease_)});
    send_for_occurrence_channel("UNSUBSCRIBE");
  }
  const bool long_lived =
      request.kind == core::RequestKind::renew || request.kind == core::RequestKind::queue;
  if (url_.kind == Url::Kind::cluster && long_lived && !std::exchange(knows_hash_slots_, true)) {
    // Fetch the cluster's nodes in case this one and the seeds fail. Short runs skip this.
    enqueue(CommandKind::cluster_slots, {"CLUSTER", "SLOTS"});
  }
  if (lease_.checks_eviction && long_lived && !std::exchange(eviction_checked_, true)) {
    enqueue(CommandKind::memory, {"INFO", "memory"});
  }
  if (follows_ask_) {
    enqueue(CommandKind::ignored, {"ASKING"});
  }
  Request sent = request;
  sent.history = std::max(request.history, history_);
  sent.pause = std::max(request.pause, pause_check_);
  sent.archives = request.archives && archives_;
  enqueue(CommandKind::script, store::script_command(lease_, sent), sent);
  if (request.kind != core::RequestKind::queue) return;
  // Subscribe in the same write as the script, to shorten the time in which a notification is lost.
  enqueue(CommandKind::subscribe, {"SUBSCRIBE", store::waiter_channel(lease_)}, request);
  send_for_occurrence_channel("SUBSCRIBE");
  subscribed_ = true;
}

/// Subscribes to the channel of the occurrence, or unsubscribes. One command for both channels
/// would have two replies on success but only one on error, so the replies could not be counted.
void LeaseClient::send_for_occurrence_channel(const char* command) {
  if (lease_.occurrence.empty()) return;
  enqueue(CommandKind::ignored, {command, store::occurrence_channel(lease_)});
}

/// Queues `command` on the ready session, and records how its reply is to be handled.
void LeaseClient::enqueue(CommandKind kind, const redis::Command& command, const Request& request) {
  session_->command(command);
  pending_replies_.push_back({.command = kind, .request = request, .since = os::EventLoop::now()});
}

bool LeaseClient::PendingReply::completes_request() const {
  switch (command) {
    case CommandKind::script:
      return request.kind != core::RequestKind::queue;
    case CommandKind::subscribe:
      return !redirected;
    case CommandKind::role:
    case CommandKind::wait:
      return true;
    case CommandKind::ignored:
    case CommandKind::cluster_slots:
    case CommandKind::cluster_nodes:
    case CommandKind::memory:
      return false;
  }
  RR_UNREACHABLE();
}

void LeaseClient::on_events(const redis::Session::Events& events) {
  if (events.role_denied) sinks_.warning(kRoleDenied);
  if (events.ready) on_ready();
  for (const Reply& reply : events.replies) on_reply(reply);
  for (const std::string& message : events.messages) {
    sinks_.notification(parse_notification(message));
  }
  if (drop_reason_) {
    fail_all(redis::transient(*drop_reason_));
  } else if (events.end && state_ != State::ready) {
    on_connect_failed(*events.end);
  } else if (events.end) {
    Failure failure = *events.end;
    const redis::Endpoint& endpoint = session_->endpoint();
    const bool is_in_url = std::ranges::count(url_.endpoints, endpoint) > 0;
    if (!is_in_url) failure.reason = endpoint.display() + ": " + failure.reason;
    fail_all(failure);
  } else if (state_ == State::ready && pending_replies_.empty() && (redirect_ || follows_ask_)) {
    follow_redirect();
  } else if (state_ == State::ready) {
    set_alarm();
  }
}

void LeaseClient::on_reply(const Reply& reply) {
  RR_ASSERT(!pending_replies_.empty());
  PendingReply pending_reply = std::move(pending_replies_.front());
  pending_replies_.pop_front();
  switch (pending_reply.command) {
    case CommandKind::script:
      on_script_reply(pending_reply.request, reply);
      return;
    case CommandKind::subscribe:
      if (pending_reply.redirected) return;
      store::apply_subscribe_reply(reply, pending_reply.provisional.outcome);
      complete(pending_reply.request, std::move(pending_reply.provisional));
      return;
    case CommandKind::wait: {
      const bool enough = reply.integer >= lease_.wait_replicas;
      if (reply.kind == Reply::Kind::integer && !enough && pending_replies_.empty() &&
          pending_reply.wait_budget >= pending_reply.wait_timeout / 2) {
        pending_reply.last_reply = reply;
        return send_wait(std::move(pending_reply));
      }
      ParsedReply parsed =
          store::confirm_replication(pending_reply.provisional, lease_.wait_replicas, reply);
      parsed.outcome.transient = !enough && !lease_.explicit_replica_timeout;
      complete(pending_reply.request, std::move(parsed));
      return;
    }
    case CommandKind::role: {
      if (reply.kind == Reply::Kind::error) sinks_.warning(kRoleDenied);
      const bool about_eval = pending_reply.provisional.follow_up == FollowUp::explain_no_eval;
      complete(pending_reply.request,
               about_eval ? store::explain_no_eval(pending_reply.provisional, reply)
                          : store::confirm_absence(pending_reply.provisional, reply));
      return;
    }
    case CommandKind::cluster_slots:
      if (reply.kind == Reply::Kind::error) sinks_.warning(kSlotsDenied);
      router_.set_nodes(redis::parse_hash_slots(reply, session_->endpoint()));
      [[fallthrough]];
    case CommandKind::cluster_nodes:
      if (redirect_) redis::resolve_address(*redirect_, reply, session_->endpoint());
      return;
    case CommandKind::memory:
      if (!redis::ServerInfo(reply).may_evict()) return;
      return sinks_.warning(name_ +
                            ": the server may evict locks when its memory is full; use another "
                            "server, or see redlock-run --check");
    case CommandKind::ignored:
      return;
  }
}

/// Reports the outcome of `request`, or defers it until the Sentinels have confirmed the master.
void LeaseClient::complete(const Request& request, ParsedReply parsed) {
  redirects_ = 0;
  unreachable_ = {};
  router_.on_request_completed();
  if (parsed.follow_up == FollowUp::reconnect) {
    drop_reason_ = "connection dropped after: " + parsed.outcome.reason;
  }
  const bool renewed =
      parsed.outcome.reply_code == core::ReplyCode::granted &&
      (request.kind == core::RequestKind::renew || request.kind == core::RequestKind::heal);
  // After the release, ask the Sentinels whether the node is still the master. If it is not, the
  // write will be lost: a replaced master accepts writes for some seconds, then discards them.
  const bool ends_run = request.end && url_.kind == Url::Kind::sentinel && !drop_reason_;
  if (ends_run) {
    confirm_until_ = TimePoint::never();
    sentinels_.start(timeouts_.connect, Sentinels::Need::all);
  }
  if ((renewed || ends_run) && sentinels_.in_progress()) {
    unconfirmed_.emplace_back(request.id, std::move(parsed.outcome));
    return;
  }
  sinks_.outcome(request.id, std::move(parsed.outcome));
}

void LeaseClient::report_unconfirmed() {
  for (auto& [id, outcome] : std::exchange(unconfirmed_, {})) {
    sinks_.outcome(id, std::move(outcome));
  }
}

void LeaseClient::disconnect() {
  for (const auto& [id, outcome] : std::exchange(unconfirmed_, {})) {
    sinks_.outcome(id, store::to_outcome(redis::transient(
                           "the connection was lost before the Sentinels confirmed the master")));
  }
  const bool was_ready = std::exchange(state_, State::idle) == State::ready;
  session_.reset();
  sentinels_.stop();
  peer_.reset();
  deadline_ = TimePoint::never();
  alarm_.set(TimePoint::never());
  subscribed_ = false;
  drop_reason_.reset();
  failure_ = {};
  if (was_ready) sinks_.link(Link::down);
}

/// Completes all pending requests with `failure`. The next send() reconnects.
void LeaseClient::fail_all(const Failure& failure) {
  const core::Outcome outcome = store::to_outcome(failure);
  for (const PendingReply& one : std::exchange(pending_replies_, {})) {
    if (one.completes_request()) sinks_.outcome(one.request.id, outcome);
  }
  for (auto* requests : {&redirected_, &waiting_}) {
    for (const Request& request : std::exchange(*requests, {})) {
      sinks_.outcome(request.id, outcome);
    }
  }
  candidates_.clear();
  redirect_.reset();
  follows_ask_ = false;
  disconnect();
}

void LeaseClient::set_timeouts(LeaseTimeouts timeouts) {
  if (std::exchange(timeouts_, timeouts) == timeouts || state_ == State::idle) return;
  if (state_ == State::ready) return set_alarm();
  deadline_ = std::min(deadline_, os::EventLoop::now() + timeouts.connect);
  if (session_) session_->limit_to(deadline_);
}

void LeaseClient::set_alarm() {
  TimePoint when = TimePoint::never();
  if (!pending_replies_.empty()) when = pending_replies_.front().since + timeouts_.reply;
  if (!unconfirmed_.empty()) when = std::min(when, confirm_until_);
  alarm_.set(when);
}

void LeaseClient::on_alarm() {
  const TimePoint now = os::EventLoop::now();
  if (state_ == State::backoff && now < deadline_) return discover();
  if (state_ == State::backoff) return fail_all(failure_);
  if (!pending_replies_.empty() && now >= pending_replies_.front().since + timeouts_.reply) {
    router_.avoid(session_->endpoint());
    return fail_all(redis::transient("no reply for " + printable(timeouts_.reply)));
  }
  // If the Sentinels have not replied in time, report the renewals anyway, so the lease continues.
  if (now >= confirm_until_) report_unconfirmed();
  set_alarm();
}

// --- discovery and connection setup --------------------------------------------------------------

void LeaseClient::discover() {
  const TimePoint now = os::EventLoop::now();
  if (deadline_.is_never()) deadline_ = now + timeouts_.connect;
  follows_ask_ = false;
  state_ = State::discovering;
  if (url_.kind == Url::Kind::sentinel)
    return sentinels_.start(timeouts_.connect, required_sentinels());
  candidates_ = router_.in_order();
  open_next(now);
}

bool LeaseClient::wants_new_lock() const {
  return !lease_.outer_fence &&
         std::any_of(waiting_.begin(), waiting_.end(), [](const auto& request) {
           return request.kind == core::RequestKind::acquire;
         });
}

/// Requires a majority of Sentinels for a new lock, because a minority may report an old master.
Sentinels::Need LeaseClient::required_sentinels() const {
  return wants_new_lock() ? Sentinels::Need::majority : Sentinels::Need::any;
}

/// Reports the deferred outcomes, or fails them if the master has changed. A renewal fails only if
/// a majority reports another master. A release fails at any sign of a failover, so that the lease
/// repeats it, because no later request would detect the loss.
void LeaseClient::confirm_master(const Sentinels::Found& found) {
  const redis::Endpoint& current = session_->endpoint();
  const bool counts =
      sentinels_.need() == Sentinels::Need::all ? !found.masters.empty() : found.agreed;
  if (counts && found.masters.front() != current) {
    return fail_all(redis::transient(
        fmt::format("the Sentinels report that the master has changed from {} to {}",
                    current.display(), found.masters.front().display())));
  }
  report_unconfirmed();
}

void LeaseClient::on_found(const Sentinels::Found& found) {
  // Fail all requests during a failover, because a lock or release on the old master would be lost.
  if (found.superseded) {
    return fail_all(redis::transient(
        fmt::format("a failover of {} is in progress", found.masters.front().display())));
  }
  if (state_ == State::ready) return confirm_master(found);
  if (found.masters.empty()) return fail_all(found.failure);
  if (!found.agreed && wants_new_lock()) {
    const std::string& why = found.failure.reason;
    Failure failure = redis::no_reply(
        "a new lock requires a majority of the Sentinels to report the same master, but " +
        (why.empty() ? "they disagree" : why));
    failure.transient = found.failure.transient || found.masters.size() > 1;
    return fail_all(failure);
  }
  if (state_ == State::verifying && found.masters.front() == session_->endpoint()) {
    return become_ready();
  }
  const TimePoint now = os::EventLoop::now();
  // Restart the connect timeout, so that slow Sentinels are not reported as a slow master.
  if (failure_.reason.empty()) deadline_ = now + timeouts_.connect;
  session_.reset();
  candidates_.assign(found.masters.begin(), found.masters.end());
  open_next(now);
}

void LeaseClient::open_next(TimePoint now) {
  redis::SessionOptions options = redis::session_options(url_);
  options.refreshes_password = std::exchange(password_used_, true);
  options.master = url_.kind == Url::Kind::sentinel;
  options.cluster = url_.kind == Url::Kind::cluster;
  options.checks_wait = lease_.wait_replicas > 0;
  const redis::Endpoint to = candidates_.front();
  candidates_.pop_front();
  opened_at_ = now;
  session_ = std::make_unique<redis::Session>(
      io_, to, options, [this](const redis::Session::Events& events) { on_events(events); });
  state_ = State::connecting;
  // The remaining candidates get equal shares of the remaining time.
  const auto shares = static_cast<std::int64_t>(candidates_.size()) + 1;
  // Allow cached addresses as a fallback for DNS, except for a new lock, which needs current ones.
  session_->start(now, (deadline_ - now) / shares, !wants_new_lock());
}

/// Starts to send requests. If connecting to a Sentinel's master was slow, first asks the Sentinels
/// again, because the master may have been replaced meanwhile.
void LeaseClient::on_ready() {
  const TimePoint now = os::EventLoop::now();
  if (url_.kind != Url::Kind::sentinel || now - opened_at_ <= kMinFailoverTime)
    return become_ready();
  state_ = State::verifying;
  sentinels_.start(timeouts_.connect, required_sentinels());
}

/// Tries the next node. If none is left, a renewal, heal or final release repeats discovery until
/// the deadline in case of a failover. Other requests fail, and the lease retries them later.
void LeaseClient::on_connect_failed(Failure failure) {
  if (url_.kind == Url::Kind::server) return fail_all(failure);
  const bool permanent = !failure.is_retryable();
  router_.avoid(session_->endpoint());
  failure.reason = session_->endpoint().display() + ": " + failure.reason;
  // In a cluster, wait for a failover only if a node has redirected us to the unreachable one.
  const bool no_failover = url_.kind == Url::Kind::cluster && redirected_.empty();
  if (!no_failover && !permanent) failure.transient = true;
  if (failure.transient) failure_.transient = true;
  if (!redirected_.empty() && unreachable_.reason.empty()) unreachable_ = failure;
  if (failure_.reason.empty()) failure_ = std::move(failure);
  const TimePoint now = os::EventLoop::now();
  const bool is_urgent =
      std::ranges::any_of(waiting_, serves_lease) || std::ranges::any_of(redirected_, serves_lease);
  const bool repeats = !permanent && !no_failover && is_urgent;
  if (now >= deadline_ || (candidates_.empty() && !repeats)) return fail_all(failure_);
  session_.reset();
  sentinels_.stop();
  if (!candidates_.empty()) return open_next(now);
  state_ = State::backoff;
  alarm_.set(std::min(now + kRetryDelay, deadline_));
}

std::string LeaseClient::pending() const {
  if (state_ == State::idle || state_ == State::ready) return {};
  if (!failure_.reason.empty()) return failure_.reason;
  if (state_ != State::connecting) return sentinels_.pending();
  if (url_.kind == Url::Kind::server) return session_->pending();
  return session_->endpoint().display() + ": " + session_->pending();
}

void LeaseClient::become_ready() {
  state_ = State::ready;
  deadline_ = TimePoint::never();
  failure_ = {};
  knows_hash_slots_ = false;
  if (lease_.multiple_servers) peer_ = redis::peer_of(session_->fd());
  sinks_.link(Link::up);
  for (const Request& request : std::exchange(redirected_, {})) send_script(request);
  if (!follows_ask_) {
    for (const Request& request : std::exchange(waiting_, {})) send_script(request);
  }
  session_->flush();
  set_alarm();
}

// --- the reply to a script: complete the request, simplify it, or follow it with WAIT or ROLE ----

/// Sends the next WAIT. Several short ones are used, because a release behind a long one would be
/// lost if this process exited. Their timeouts double, because up to Redis 7.0 each WAIT asks the
/// replicas anew, so one of them must outlast a round trip to the replicas.
void LeaseClient::send_wait(PendingReply pending_reply) {
  pending_reply.wait_budget = pending_reply.wait_budget - pending_reply.wait_timeout;
  session_->command({"WAIT", std::to_string(lease_.wait_replicas),
                     std::to_string(pending_reply.wait_timeout.ms())});
  pending_reply.wait_timeout = pending_reply.wait_timeout * 2;
  session_->flush();
  pending_reply.command = CommandKind::wait;
  pending_reply.since = os::EventLoop::now();
  pending_replies_.push_back(std::move(pending_reply));
}

/// Replaces or removes the optional part of `request` that the server may have rejected. Returns
/// whether the request is to be sent again.
bool LeaseClient::simplify(Request& request, const Reply& reply) {
  const bool cross_slot = redis::is_cross_slot(reply.text);
  const bool helps =
      cross_slot || redis::is_script_rejected(reply.text) || redis::is_key_denied(reply.text);
  if (!helps || lease_.outer_fence) return false;
  const HistoryKey fallback =
      cross_slot && request.history == HistoryKey::standard ? HistoryKey::tagged : HistoryKey::none;
  switch (request.kind) {
    case core::RequestKind::release:
      // First retry without the handover: the acquire has tested the history key, not the queue.
      if (fallback == HistoryKey::none && std::exchange(request.hand_over, false)) return true;
      if (std::exchange(request.history, fallback) != HistoryKey::none) return true;
      return request.start && std::exchange(request.archives, false);
    case core::RequestKind::acquire:
    case core::RequestKind::heal:
      if (request.reads_starts && request.archives && redis::is_key_denied(reply.text)) {
        // First retry without the archive key, which an ACL that lists single keys may well lack.
        archives_ = false;
      } else if (request.history != HistoryKey::none) {
        history_ = fallback;
      } else if (request.reads_pause() && redis::is_key_denied(reply.text)) {
        // Skip the pause key, and try the history again. The error does not name the denied key, so
        // the pause is dropped last: it must never be skipped only because the history is denied.
        pause_check_ = store::PauseCheck::skip;
        history_ = HistoryKey::standard;
      } else {
        // Every optional key was dropped in vain, so restore the pause and archive, and give up.
        pause_check_ = store::PauseCheck::read;
        archives_ = true;
        return false;
      }
      request.history = history_;
      // Resend only if no request followed: after a release, the acquire would leave the key set.
      return pending_replies_.empty();
    case core::RequestKind::renew:
    case core::RequestKind::queue:
      return false;
  }
  RR_UNREACHABLE();
}

ParsedReply LeaseClient::parse_script_reply(const Request& request, const Reply& reply) const {
  // Reconnect if the server demands AUTH: it succeeded earlier, so the credentials have expired.
  if (url_.has_password() && redis::requires_authentication(reply.text)) {
    return {store::to_outcome(redis::failed(redis::server_error_text(reply.text))),
            FollowUp::reconnect};
  }
  const bool joins = lease_.outer_fence && (request.kind == core::RequestKind::acquire ||
                                            request.kind == core::RequestKind::heal);
  if (joins) return store::parse_join_reply(reply, *lease_.outer_fence);
  ParsedReply parsed = request.reads_starts ? store::parse_once_reply(reply)
                                            : store::parse_reply(request.kind, reply);
  parsed.outcome.pause_hidden = request.checks_pause && request.pause == store::PauseCheck::skip;
  const store::scripts::Code code{reply.elements.empty() ? 0 : reply.elements[0].integer};
  if (parsed.outcome.reply_code == core::ReplyCode::misconfigured &&
      code == store::scripts::Code::invalid_counter) {
    parsed.outcome.reason =
        fmt::format("the key '{}' does not contain a valid counter; delete or rename it",
                    printable(store::fence_key(lease_.key_of(request.attempt))));
  } else if (parsed.outcome.reply_code == core::ReplyCode::invalid_record &&
             reply.elements.size() == 1) {  // a longer reply has the server's own error text
    const bool in_archive = code == store::scripts::Code::invalid_archive;
    parsed.outcome.reason =
        store::invalid_record_text(in_archive ? store::archive_key(lease_.key, lease_.occurrence)
                                              : store::occurrence_key(lease_.key));
  } else if ((request.reads_starts || request.start) && redis::is_key_denied(reply.text)) {
    parsed.outcome.reason += " (an occurrence also requires the key '" +
                             printable(store::occurrence_key(lease_.key)) + "')";
  }
  return parsed;
}

void LeaseClient::on_script_reply(const Request& request, const Reply& reply) {
  if (url_.kind == Url::Kind::cluster && is_redirected(request, reply)) return;
  ParsedReply parsed = parse_script_reply(request, reply);
  if (request.kind == core::RequestKind::queue) {
    pending_replies_.front().provisional = std::move(parsed);
    return;
  }
  if (Request simple = request; simplify(simple, reply)) {
    send_script(simple);
    return session_->flush();
  }
  if (lease_.wait_replicas > 0 && needs_replication(request, parsed.outcome.reply_code)) {
    return send_wait({.request = request,
                      .provisional = std::move(parsed),
                      .wait_timeout = std::min(kFirstWait, lease_.replica_timeout),
                      .wait_budget = lease_.replica_timeout});
  }
  if (parsed.follow_up == FollowUp::confirm_absence ||
      parsed.follow_up == FollowUp::explain_no_eval) {
    if (parsed.follow_up == FollowUp::explain_no_eval) sinks_.link(Link::suspect);
    enqueue(CommandKind::role, {"ROLE"}, request);
    session_->flush();
    pending_replies_.back().provisional = std::move(parsed);
    return;
  }
  complete(request, std::move(parsed));
}

// --- Redis Cluster: resend the requests that a node did not execute, in their order --------------

/// Queues a request whose keys have changed for resending to this node. It is sent without ASKING,
/// because an earlier ASK does not apply to the new keys.
void LeaseClient::reroute(const Request& request) {
  redirect_ = redis::Redirect{.to = session_->endpoint(), .guessed = true};
  redirected_.push_back(request);
  redirects_ = 0;
}

/// If the request was not executed here, or only in part, queues it again and returns true.
bool LeaseClient::is_redirected(Request request, const Reply& reply) {
  if (std::optional<redis::Redirect> redirect = router_.redirect_for(reply, session_->endpoint())) {
    redirect_ = std::move(redirect);
    redirected_.push_back(request);
  } else if (redis::needs_fewer_keys(reply) && store::drop_optional_key(request)) {
    reroute(request);
  } else if (request.start_only && store::parse_reply(request.kind, reply).outcome.reply_code ==
                                       core::ReplyCode::granted) {
    request.start_only = false;
    request.start.reset();
    reroute(request);
  } else if (request.history_only && reply.kind != Reply::Kind::error) {
    request.history_only = false;
    request.history = HistoryKey::none;
    reroute(request);
  } else {
    return false;
  }
  if (redirect_->unresolved_slot) {
    // Ask for the target's address. follow_redirect() is not called until the reply has arrived.
    const auto kind = redirect_->is_ask ? CommandKind::cluster_nodes : CommandKind::cluster_slots;
    enqueue(kind, redis::address_request(*redirect_));
    session_->flush();
  }
  if (request.kind == core::RequestKind::queue) pending_replies_.front().redirected = true;
  return true;
}

/// Connects to the target of the redirect. It is called only when no reply is pending, so that no
/// request is executed twice and none overtakes a redirected request.
void LeaseClient::follow_redirect() {
  const std::optional<redis::Redirect> redirect = std::exchange(redirect_, std::nullopt);
  disconnect();
  candidates_.clear();
  follows_ask_ = redirect && redirect->is_ask;
  if (redirect && !router_.follow(*redirect, redirects_)) {
    redirects_ = 0;
    follows_ask_ = false;
    Failure disagreement = redis::failed(redis::kTooManyRedirects);
    disagreement.transient = true;
    const core::Outcome outcome = store::to_outcome(
        unreachable_.reason.empty() ? disagreement : std::exchange(unreachable_, {}));
    for (const Request& request : std::exchange(redirected_, {})) {
      sinks_.outcome(request.id, outcome);
    }
  } else if (redirect) {
    candidates_ = {redirect->to};
  }
  if (redirected_.empty() && waiting_.empty()) return;
  if (candidates_.empty()) return discover();
  const TimePoint now = os::EventLoop::now();
  deadline_ = now + timeouts_.connect;
  open_next(now);
}

}  // namespace redlock::client
