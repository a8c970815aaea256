#include "redis/node.h"

#include <algorithm>
#include <charconv>
#include <utility>

#include "base/assert.h"
#include "base/printable.h"
#include "redis/error_reply.h"
#include "redis/server_info.h"

namespace redlock::redis {
namespace {

constexpr const char* kNoRole =
    "ROLE is refused: a lagging replica cannot be told from a master that lost the key; allow it "
    "by ACL (+role)";
constexpr const char* kNoSlots =
    "CLUSTER SLOTS is refused: if the nodes of the URL are gone, no other one is known; allow it "
    "by ACL (+cluster|slots)";

constexpr Duration kFirstWait = Duration::milliseconds(50);

/// Parses TURNS[:SLOT], which a release publishes to a waiter. TURNS is one digit.
Node::Call parse_call(const std::string& message) {
  Node::Call call;
  const char* const end = message.data() + message.size();
  const auto turns = std::from_chars(message.data(), end, call.turns);
  if (turns.ptr != end && *turns.ptr == ':') std::from_chars(turns.ptr + 1, end, call.slot);
  call.turns = std::min(call.turns, 9U);
  return call;
}

bool is_listed(const Url& url, const Endpoint& endpoint) {
  return std::find(url.endpoints.begin(), url.endpoints.end(), endpoint) != url.endpoints.end();
}

}  // namespace

Node::Node(Url url, SentinelLogin sentinel_login, NodeLimits limits, const Outside& outside,
           const LockIdentity& identity, Sinks sinks)
    : url_(std::move(url)),
      limits_(limits),
      outside_(outside),
      identity_(identity),
      sinks_(std::move(sinks)),
      name_(url_.display()),
      commands_(identity),
      router_(outside, url_, std::move(sentinel_login),
              [this](const Sentinels::Found& found) { on_found(found); }),
      alarm_(outside.loop, [this] { on_alarm(); }) {}

Node::~Node() = default;

void Node::send(const core::Request& request) {
  if (identity_.outer_fence && request.kind == core::RequestKind::release) {
    core::Outcome nothing_to_do;
    nothing_to_do.answer = core::Answer::granted;
    return sinks_.outcome(request.id, std::move(nothing_to_do));
  }
  // After a failover during the wait, the old master could grant a lock that the new one has
  // already granted.
  if (url_.kind == Url::Kind::sentinel && state_ == State::ready &&
      request.kind == core::RequestKind::acquire) {
    give_up(transient("left to ask the Sentinels again"));
  }
  // A partitioned master keeps accepting writes after it has been replaced.
  const bool renews = request.kind == core::RequestKind::renew;
  if (url_.kind == Url::Kind::sentinel && state_ == State::ready && renews) {
    const TimePoint now = os::EventLoop::now();
    confirm_until_ = now + identity_.wait_limit / 2;
    if (!router_.sentinels().in_progress())
      router_.sentinels().start(limits_.connect, Sentinels::Need::any);
  }
  // If we exit during a WAIT, the server drops the requests behind it, so a release cannot wait.
  const bool blocked = !expected_.empty() && expected_.front().question == Question::wait;
  if (blocked && request.kind == core::RequestKind::release) {
    const Expected waiting = expected_.front();
    expected_.clear();
    settle(waiting.request, judge_wait(waiting.claim, identity_.wait_replicas, waiting.heard));
    leave();
  }
  // Requests behind a redirected one follow it to the other node.
  if (state_ == State::ready && !redirect_ && !visiting_) {
    ask({request});
    session_->flush();
    return set_alarm();
  }
  waiting_.push_back({request});
  if (state_ == State::idle) look();
}

void Node::ask(const Request& request) {
  if (std::exchange(subscribed_, false)) {
    session_->command({"UNSUBSCRIBE", commands_.channel()});
    expect(Question::unsubscribe, {});
  }
  const bool lasting =
      request.kind == core::RequestKind::renew || request.kind == core::RequestKind::queue;
  if (url_.kind == Url::Kind::cluster && lasting && !std::exchange(knows_hash_slots_, true)) {
    // Learn fallback nodes in case this one and the seeds fail. Short jobs skip the request.
    session_->command({"CLUSTER", "SLOTS"});
    expect(Question::hash_slots, {});
  }
  if (identity_.asks_for_memory && lasting && !std::exchange(asked_for_memory_, true)) {
    session_->command({"INFO", "memory"});
    expect(Question::memory, {});
  }
  if (visiting_) {
    session_->command({"ASKING"});
    expect(Question::asking, {});
  }
  Request sent = request;
  sent.history = std::max(request.history, history_);
  session_->command(commands_.script(sent));
  expect(Question::script, sent);
  if (request.kind != core::RequestKind::queue) return;
  // Pipelined with the script, to minimize the window in which a notification is missed.
  session_->command({"SUBSCRIBE", commands_.channel()});
  expect(Question::subscribe, request);
  subscribed_ = true;
}

void Node::expect(Question question, const Request& request) {
  expected_.push_back({.question = question, .request = request, .since = os::EventLoop::now()});
}

bool Node::Expected::settles() const {
  switch (question) {
    case Question::script:
      return request.kind != core::RequestKind::queue;
    case Question::subscribe:
      return !redirected;
    case Question::role:
    case Question::wait:
      return true;
    case Question::unsubscribe:
    case Question::asking:
    case Question::hash_slots:
    case Question::heir:
    case Question::memory:
      return false;
  }
  RR_UNREACHABLE();
}

void Node::on_news(const Session::News& news) {
  if (news.hides_role && sinks_.notice) sinks_.notice(kNoRole);
  if (news.ready) on_ready();
  for (const Reply& reply : news.replies) on_reply(reply);
  for (const std::string& message : news.messages) {
    if (sinks_.call) sinks_.call(parse_call(message));
  }
  if (drop_reason_) {
    give_up(transient(*drop_reason_));
  } else if (news.end && state_ != State::ready) {
    try_on(*news.end);
  } else if (news.end) {
    core::Outcome outcome = *news.end;
    const Endpoint& endpoint = session_->endpoint();
    if (!is_listed(url_, endpoint)) outcome.reason = endpoint.display() + ": " + outcome.reason;
    give_up(outcome);
  } else if (state_ == State::ready && expected_.empty() && (redirect_ || visiting_)) {
    follow_redirect();
  } else if (state_ == State::ready) {
    set_alarm();
  }
}

void Node::note_missing_right(const Reply& reply, const char* what) const {
  if (reply.kind == Reply::Kind::error && sinks_.notice) sinks_.notice(what);
}

void Node::on_reply(const Reply& reply) {
  RR_ASSERT(!expected_.empty());
  Expected expected = std::move(expected_.front());
  expected_.pop_front();
  switch (expected.question) {
    case Question::script:
      on_script_reply(expected.request, reply);
      return;
    case Question::subscribe:
      if (expected.redirected) return;
      note_subscription(reply, expected.claim.outcome);
      settle(expected.request, std::move(expected.claim));
      return;
    case Question::wait: {
      const bool enough = reply.integer >= identity_.wait_replicas;
      if (reply.kind == Reply::Kind::integer && !enough && expected_.empty() &&
          expected.patience >= expected.piece / 2) {
        expected.heard = reply;
        return ask_wait(std::move(expected));
      }
      Judgement verdict = judge_wait(expected.claim, identity_.wait_replicas, reply);
      verdict.outcome.transient = !enough && !identity_.strict_wait_limit;
      settle(expected.request, std::move(verdict));
      return;
    }
    case Question::role: {
      note_missing_right(reply, kNoRole);
      const bool about_eval = expected.claim.follow_up == FollowUp::explain_no_eval;
      settle(expected.request, about_eval ? explain_no_eval(expected.claim, reply)
                                          : confirm_absence(expected.claim, reply));
      return;
    }
    case Question::hash_slots:
      note_missing_right(reply, kNoSlots);
      router_.cluster().note_all(parse_hash_slots(reply, session_->endpoint()));
      [[fallthrough]];
    case Question::heir:
      if (redirect_) resolve_address(*redirect_, reply, session_->endpoint());
      return;
    case Question::memory:
      if (!ServerInfo(reply).may_evict() || !sinks_.notice) return;
      return sinks_.notice(name_ +
                           ": it may evict locks when its memory is full, as a cache does; keep "
                           "them on another server, or see redlock-run --check");
    case Question::unsubscribe:
    case Question::asking:
      return;
  }
}

/// Uses several short WAITs, because a release behind a WAIT is lost if we exit. The timeouts
/// double: up to Redis 7.0 each WAIT starts over, and distant replicas need a long one.
void Node::ask_wait(Expected expected) {
  expected.patience = expected.patience - expected.piece;
  session_->command(
      {"WAIT", std::to_string(identity_.wait_replicas), std::to_string(expected.piece.ms())});
  expected.piece = expected.piece * 2;
  session_->flush();
  expected.question = Question::wait;
  expected.since = os::EventLoop::now();
  expected_.push_back(std::move(expected));
}

/// Replaces or removes the optional part of `request` that the server may have rejected. Returns
/// whether the request is to be sent again.
bool Node::simplify(Request& request, const Judgement& verdict, const Reply& reply) {
  const bool cross_slot = is_cross_slot(reply.text);
  const bool helps =
      cross_slot || verdict.follow_up == FollowUp::ask_simpler || is_denied_a_key(reply.text);
  if (!helps || identity_.outer_fence) return false;
  const HistoryKey fallback =
      cross_slot && request.history == HistoryKey::standard ? HistoryKey::tagged : HistoryKey::none;
  switch (request.kind) {
    case core::RequestKind::release:
      // The acquire has tested the permission for the history, but not for the wait queue.
      if (fallback == HistoryKey::none && std::exchange(request.hand_over, false)) return true;
      return std::exchange(request.history, fallback) != HistoryKey::none;
    case core::RequestKind::acquire:
    case core::RequestKind::heal:
      history_ = fallback;
      // Resending it after a release that is already in flight would leave the key behind.
      return std::exchange(request.history, fallback) != HistoryKey::none && expected_.empty();
    case core::RequestKind::renew:
    case core::RequestKind::queue:
      return false;
  }
  RR_UNREACHABLE();
}

void Node::on_script_reply(const Request& request, const Reply& reply) {
  if (url_.kind == Url::Kind::cluster && is_redirected(request, reply)) return;
  const bool joins = identity_.outer_fence && (request.kind == core::RequestKind::acquire ||
                                               request.kind == core::RequestKind::heal);
  Judgement verdict =
      joins ? judge_join(reply, *identity_.outer_fence) : judge(request.kind, reply);
  // AUTH succeeded earlier, so the credentials have expired.
  if (url_.has_password() && requires_login(reply.text)) {
    verdict = {with_reason(core::Answer::failed, server_words(reply.text)), FollowUp::reconnect};
  }
  if (request.kind == core::RequestKind::queue) {
    expected_.front().claim = std::move(verdict);
    return;
  }
  if (Request simple = request; simplify(simple, verdict, reply)) {
    ask(simple);
    return session_->flush();
  }
  if (verdict.outcome.answer == core::Answer::granted && identity_.wait_replicas > 0 &&
      request.kind != core::RequestKind::release) {
    // A renewal must also reach the replicas to survive a failover.
    return ask_wait({.request = request,
                     .claim = std::move(verdict),
                     .piece = std::min(kFirstWait, identity_.wait_limit),
                     .patience = identity_.wait_limit});
  }
  if (verdict.follow_up == FollowUp::confirm_absence ||
      verdict.follow_up == FollowUp::explain_no_eval) {
    if (verdict.follow_up == FollowUp::explain_no_eval && sinks_.link) {
      sinks_.link(Link::doubtful);
    }
    session_->command({"ROLE"});
    session_->flush();
    expect(Question::role, request);
    expected_.back().claim = std::move(verdict);
    return;
  }
  settle(request, std::move(verdict));
}

void Node::settle(const Request& request, Judgement verdict) {
  redirections_ = 0;
  unreachable_ = {};
  router_.on_request_completed();
  if (verdict.follow_up == FollowUp::reconnect) {
    drop_reason_ = "connection dropped after: " + verdict.outcome.reason;
  }
  const bool renewed =
      verdict.outcome.answer == core::Answer::granted &&
      (request.kind == core::RequestKind::renew || request.kind == core::RequestKind::heal);
  // A replaced master accepts writes for several seconds, and then discards them.
  const bool ends_run = request.end && url_.kind == Url::Kind::sentinel && !drop_reason_;
  if (ends_run) {
    confirm_until_ = TimePoint::never();
    router_.sentinels().start(limits_.connect, Sentinels::Need::all);
  }
  if ((renewed || ends_run) && router_.sentinels().in_progress()) {
    unconfirmed_.emplace_back(request.id, std::move(verdict.outcome));
    return;
  }
  sinks_.outcome(request.id, std::move(verdict.outcome));
}

void Node::report_unconfirmed() {
  for (auto& [id, outcome] : std::exchange(unconfirmed_, {})) {
    sinks_.outcome(id, std::move(outcome));
  }
}

void Node::leave() {
  for (const auto& [id, outcome] : std::exchange(unconfirmed_, {})) {
    sinks_.outcome(id,
                   transient("the connection broke before the Sentinels had called it the master"));
  }
  const bool stood = std::exchange(state_, State::idle) == State::ready;
  session_.reset();
  router_.sentinels().stop();
  peer_.reset();
  deadline_ = TimePoint::never();
  alarm_.set(TimePoint::never());
  subscribed_ = false;
  drop_reason_.reset();
  failure_ = {};
  if (stood && sinks_.link) sinks_.link(Link::down);
}

/// Completes all pending requests with `outcome`. The next send() reconnects.
void Node::give_up(const core::Outcome& outcome) {
  for (const Expected& one : std::exchange(expected_, {})) {
    if (one.settles()) sinks_.outcome(one.request.id, outcome);
  }
  for (auto* requests : {&redirected_, &waiting_}) {
    for (const Request& request : std::exchange(*requests, {})) {
      sinks_.outcome(request.id, outcome);
    }
  }
  leads_.clear();
  redirect_.reset();
  visiting_ = false;
  leave();
}

void Node::set_limits(NodeLimits limits) {
  if (std::exchange(limits_, limits) == limits || state_ == State::idle) return;
  if (state_ == State::ready) return set_alarm();
  deadline_ = std::min(deadline_, os::EventLoop::now() + limits.connect);
  if (session_) session_->limit_to(deadline_);
}

void Node::set_alarm() {
  TimePoint when = TimePoint::never();
  if (!expected_.empty()) when = expected_.front().since + limits_.silence;
  if (!unconfirmed_.empty()) when = std::min(when, confirm_until_);
  alarm_.set(when);
}

void Node::on_alarm() {
  const TimePoint now = os::EventLoop::now();
  if (state_ == State::pausing && now < deadline_) return look();
  if (state_ == State::pausing) return give_up(failure_);
  if (!expected_.empty() && now >= expected_.front().since + limits_.silence) {
    router_.cluster().avoid(session_->endpoint());
    return give_up(transient("no answer for " + printable(limits_.silence)));
  }
  // If the Sentinels time out, the renewals count, so that the lease continues.
  if (now >= confirm_until_) report_unconfirmed();
  set_alarm();
}

}  // namespace redlock::redis
