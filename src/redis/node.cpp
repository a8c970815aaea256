#include "redis/node.h"

#include <algorithm>
#include <charconv>
#include <utility>

#include "base/assert.h"
#include "base/printable.h"
#include "redis/server_info.h"

namespace redlock::redis {
namespace {

constexpr const char* kRoleDenied =
    "ROLE is denied: a lagging replica cannot be distinguished from a master that lost the key; "
    "allow it in the ACL (+role)";
constexpr const char* kSlotsDenied =
    "CLUSTER SLOTS is denied: there is no fallback if the nodes in the URL fail; allow it in the "
    "ACL "
    "(+cluster|slots)";

/// Parses TURNS[:SLOT], which a release publishes to a waiter. TURNS is one digit.
Node::Notification parse_notification(const std::string& message) {
  Node::Notification notification;
  const char* const end = message.data() + message.size();
  const auto turns = std::from_chars(message.data(), end, notification.turns);
  if (turns.ptr != end && *turns.ptr == ':') std::from_chars(turns.ptr + 1, end, notification.slot);
  notification.turns = std::min(notification.turns, 9U);
  return notification;
}

bool is_listed(const Url& url, const Endpoint& endpoint) {
  return std::find(url.endpoints.begin(), url.endpoints.end(), endpoint) != url.endpoints.end();
}

}  // namespace

Node::Node(Url url, SentinelCredentials sentinel_credentials, NodeTimeouts timeouts,
           const IoContext& io, const LockIdentity& identity, Sinks sinks)
    : url_(std::move(url)),
      timeouts_(timeouts),
      io_(io),
      identity_(identity),
      sinks_(std::move(sinks)),
      name_(url_.display()),
      commands_(identity),
      router_(io, url_, std::move(sentinel_credentials),
              [this](const Sentinels::Found& found) { on_found(found); }),
      alarm_(io.loop, [this] { on_alarm(); }) {}

Node::~Node() = default;

void Node::send(const core::Request& request) {
  if (identity_.outer_fence && request.kind == core::RequestKind::release) {
    core::Outcome nothing_to_do;
    nothing_to_do.reply_code = core::ReplyCode::granted;
    return sinks_.outcome(request.id, std::move(nothing_to_do));
  }
  // After a failover during the wait, the old master could grant a lock that the new one has
  // already granted.
  if (url_.kind == Url::Kind::sentinel && state_ == State::ready &&
      request.kind == core::RequestKind::acquire) {
    fail_all(transient("disconnected to query the Sentinels again"));
  }
  // A partitioned master keeps accepting writes after it has been replaced.
  const bool renews = request.kind == core::RequestKind::renew;
  if (url_.kind == Url::Kind::sentinel && state_ == State::ready && renews) {
    const TimePoint now = os::EventLoop::now();
    confirm_until_ = now + identity_.replica_timeout / 2;
    if (!router_.sentinels().in_progress())
      router_.sentinels().start(timeouts_.connect, Sentinels::Need::any);
  }
  // If we exit during a WAIT, the server drops the requests behind it, so a release cannot wait.
  const bool blocked =
      !pending_replies_.empty() && pending_replies_.front().command == CommandKind::wait;
  if (blocked && request.kind == core::RequestKind::release) {
    const PendingReply waiting = pending_replies_.front();
    pending_replies_.clear();
    complete(waiting.request,
             confirm_replication(waiting.provisional, identity_.wait_replicas, waiting.last_reply));
    disconnect();
  }
  // Requests behind a redirected one follow it to the other node.
  if (state_ == State::ready && !redirect_ && !follows_ask_) {
    send_script({request});
    session_->flush();
    return set_alarm();
  }
  waiting_.push_back({request});
  if (state_ == State::idle) discover();
}

void Node::send_script(const Request& request) {
  if (std::exchange(subscribed_, false)) {
    session_->command({"UNSUBSCRIBE", commands_.channel()});
    expect(CommandKind::ignored, {});
    send_for_occurrence_channel("UNSUBSCRIBE");
  }
  const bool long_lived =
      request.kind == core::RequestKind::renew || request.kind == core::RequestKind::queue;
  if (url_.kind == Url::Kind::cluster && long_lived && !std::exchange(knows_hash_slots_, true)) {
    // Learn fallback nodes in case this one and the seeds fail. Short jobs skip the request.
    session_->command({"CLUSTER", "SLOTS"});
    expect(CommandKind::cluster_slots, {});
  }
  if (identity_.checks_eviction && long_lived && !std::exchange(eviction_checked_, true)) {
    session_->command({"INFO", "memory"});
    expect(CommandKind::memory, {});
  }
  if (follows_ask_) {
    session_->command({"ASKING"});
    expect(CommandKind::ignored, {});
  }
  Request sent = request;
  sent.history = std::max(request.history, history_);
  sent.pause = std::max(request.pause, pause_check_);
  sent.archives = request.archives && archives_;
  session_->command(commands_.script(sent));
  expect(CommandKind::script, sent);
  if (request.kind != core::RequestKind::queue) return;
  // Pipelined with the script, to minimize the window in which a notification is missed.
  session_->command({"SUBSCRIBE", commands_.channel()});
  expect(CommandKind::subscribe, request);
  send_for_occurrence_channel("SUBSCRIBE");
  subscribed_ = true;
}

/// A separate command, because a command with two channels has two replies, but only one error.
void Node::send_for_occurrence_channel(const char* command) {
  if (identity_.occurrence.empty()) return;
  session_->command({command, commands_.occurrence_channel()});
  expect(CommandKind::ignored, {});
}

void Node::expect(CommandKind command, const Request& request) {
  pending_replies_.push_back(
      {.command = command, .request = request, .since = os::EventLoop::now()});
}

bool Node::PendingReply::completes_request() const {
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

void Node::on_events(const Session::Events& events) {
  if (events.role_denied && sinks_.notice) sinks_.notice(kRoleDenied);
  if (events.ready) on_ready();
  for (const Reply& reply : events.replies) on_reply(reply);
  for (const std::string& message : events.messages) {
    if (sinks_.notification) sinks_.notification(parse_notification(message));
  }
  if (drop_reason_) {
    fail_all(transient(*drop_reason_));
  } else if (events.end && state_ != State::ready) {
    on_connect_failed(*events.end);
  } else if (events.end) {
    Failure failure = *events.end;
    const Endpoint& endpoint = session_->endpoint();
    if (!is_listed(url_, endpoint)) failure.reason = endpoint.display() + ": " + failure.reason;
    fail_all(failure);
  } else if (state_ == State::ready && pending_replies_.empty() && (redirect_ || follows_ask_)) {
    follow_redirect();
  } else if (state_ == State::ready) {
    set_alarm();
  }
}

void Node::warn_if_denied(const Reply& reply, const char* what) const {
  if (reply.kind == Reply::Kind::error && sinks_.notice) sinks_.notice(what);
}

void Node::on_reply(const Reply& reply) {
  RR_ASSERT(!pending_replies_.empty());
  PendingReply pending_reply = std::move(pending_replies_.front());
  pending_replies_.pop_front();
  switch (pending_reply.command) {
    case CommandKind::script:
      on_script_reply(pending_reply.request, reply);
      return;
    case CommandKind::subscribe:
      if (pending_reply.redirected) return;
      apply_subscribe_reply(reply, pending_reply.provisional.outcome);
      complete(pending_reply.request, std::move(pending_reply.provisional));
      return;
    case CommandKind::wait: {
      const bool enough = reply.integer >= identity_.wait_replicas;
      if (reply.kind == Reply::Kind::integer && !enough && pending_replies_.empty() &&
          pending_reply.wait_budget >= pending_reply.wait_timeout / 2) {
        pending_reply.last_reply = reply;
        return send_wait(std::move(pending_reply));
      }
      ParsedReply parsed =
          confirm_replication(pending_reply.provisional, identity_.wait_replicas, reply);
      parsed.outcome.transient = !enough && !identity_.explicit_replica_timeout;
      complete(pending_reply.request, std::move(parsed));
      return;
    }
    case CommandKind::role: {
      warn_if_denied(reply, kRoleDenied);
      const bool about_eval = pending_reply.provisional.follow_up == FollowUp::explain_no_eval;
      complete(pending_reply.request, about_eval
                                          ? explain_no_eval(pending_reply.provisional, reply)
                                          : confirm_absence(pending_reply.provisional, reply));
      return;
    }
    case CommandKind::cluster_slots:
      warn_if_denied(reply, kSlotsDenied);
      router_.cluster().set_nodes(parse_hash_slots(reply, session_->endpoint()));
      [[fallthrough]];
    case CommandKind::cluster_nodes:
      if (redirect_) resolve_address(*redirect_, reply, session_->endpoint());
      return;
    case CommandKind::memory:
      if (!ServerInfo(reply).may_evict() || !sinks_.notice) return;
      return sinks_.notice(name_ +
                           ": the server may evict locks when its memory is full; use another "
                           "server, or see redlock-run --check");
    case CommandKind::ignored:
      return;
  }
}

void Node::complete(const Request& request, ParsedReply parsed) {
  redirects_ = 0;
  unreachable_ = {};
  router_.on_request_completed();
  if (parsed.follow_up == FollowUp::reconnect) {
    drop_reason_ = "connection dropped after: " + parsed.outcome.reason;
  }
  const bool renewed =
      parsed.outcome.reply_code == core::ReplyCode::granted &&
      (request.kind == core::RequestKind::renew || request.kind == core::RequestKind::heal);
  // A replaced master accepts writes for several seconds, and then discards them.
  const bool ends_run = request.end && url_.kind == Url::Kind::sentinel && !drop_reason_;
  if (ends_run) {
    confirm_until_ = TimePoint::never();
    router_.sentinels().start(timeouts_.connect, Sentinels::Need::all);
  }
  if ((renewed || ends_run) && router_.sentinels().in_progress()) {
    unconfirmed_.emplace_back(request.id, std::move(parsed.outcome));
    return;
  }
  sinks_.outcome(request.id, std::move(parsed.outcome));
}

void Node::report_unconfirmed() {
  for (auto& [id, outcome] : std::exchange(unconfirmed_, {})) {
    sinks_.outcome(id, std::move(outcome));
  }
}

void Node::disconnect() {
  for (const auto& [id, outcome] : std::exchange(unconfirmed_, {})) {
    sinks_.outcome(
        id,
        to_outcome(transient("the connection was lost before the Sentinels confirmed the master")));
  }
  const bool was_ready = std::exchange(state_, State::idle) == State::ready;
  session_.reset();
  router_.sentinels().stop();
  peer_.reset();
  deadline_ = TimePoint::never();
  alarm_.set(TimePoint::never());
  subscribed_ = false;
  drop_reason_.reset();
  failure_ = {};
  if (was_ready && sinks_.link) sinks_.link(Link::down);
}

/// Completes all pending requests with `failure`. The next send() reconnects.
void Node::fail_all(const Failure& failure) {
  const core::Outcome outcome = to_outcome(failure);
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

void Node::set_timeouts(NodeTimeouts timeouts) {
  if (std::exchange(timeouts_, timeouts) == timeouts || state_ == State::idle) return;
  if (state_ == State::ready) return set_alarm();
  deadline_ = std::min(deadline_, os::EventLoop::now() + timeouts.connect);
  if (session_) session_->limit_to(deadline_);
}

void Node::set_alarm() {
  TimePoint when = TimePoint::never();
  if (!pending_replies_.empty()) when = pending_replies_.front().since + timeouts_.reply;
  if (!unconfirmed_.empty()) when = std::min(when, confirm_until_);
  alarm_.set(when);
}

void Node::on_alarm() {
  const TimePoint now = os::EventLoop::now();
  if (state_ == State::backoff && now < deadline_) return discover();
  if (state_ == State::backoff) return fail_all(failure_);
  if (!pending_replies_.empty() && now >= pending_replies_.front().since + timeouts_.reply) {
    router_.cluster().avoid(session_->endpoint());
    return fail_all(transient("no reply for " + printable(timeouts_.reply)));
  }
  // If the Sentinels time out, the renewals count, so that the lease continues.
  if (now >= confirm_until_) report_unconfirmed();
  set_alarm();
}

}  // namespace redlock::redis
