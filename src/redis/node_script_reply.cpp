// Handles the reply to a script: completes the request, resends it in a simpler form, or follows it
// with WAIT or ROLE.
#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/printable.h"
#include "redis/errors.h"
#include "redis/node.h"
#include "redis/occurrence_record.h"
#include "redis/scripts.h"

namespace redlock::redis {
namespace {

constexpr Duration kFirstWait = Duration::milliseconds(50);

/// Whether the request has written something that must survive a failover: a lease, or the success
/// of an occurrence.
bool needs_replication(const core::Request& request, core::ReplyCode code) {
  if (request.kind != core::RequestKind::release) return code == core::ReplyCode::granted;
  const bool executed = code == core::ReplyCode::granted || code == core::ReplyCode::gone ||
                        code == core::ReplyCode::foreign;
  return executed && request.end && request.start && request.end->verdict.is_success();
}

}  // namespace

/// Uses several short WAITs, because a release behind a WAIT is lost if we exit. The timeouts
/// double: up to Redis 7.0 each WAIT starts over, and distant replicas need a long one.
void Node::send_wait(PendingReply pending_reply) {
  pending_reply.wait_budget = pending_reply.wait_budget - pending_reply.wait_timeout;
  session_->command({"WAIT", std::to_string(identity_.wait_replicas),
                     std::to_string(pending_reply.wait_timeout.ms())});
  pending_reply.wait_timeout = pending_reply.wait_timeout * 2;
  session_->flush();
  pending_reply.command = CommandKind::wait;
  pending_reply.since = os::EventLoop::now();
  pending_replies_.push_back(std::move(pending_reply));
}

/// Replaces or removes the optional part of `request` that the server may have rejected. Returns
/// whether the request is to be sent again.
bool Node::simplify(Request& request, const Reply& reply) {
  const bool cross_slot = is_cross_slot(reply.text);
  const bool helps = cross_slot || is_script_rejected(reply.text) || is_key_denied(reply.text);
  if (!helps || identity_.outer_fence) return false;
  const HistoryKey fallback =
      cross_slot && request.history == HistoryKey::standard ? HistoryKey::tagged : HistoryKey::none;
  switch (request.kind) {
    case core::RequestKind::release:
      // The acquire has tested the permission for the history, but not for the wait queue.
      if (fallback == HistoryKey::none && std::exchange(request.hand_over, false)) return true;
      if (std::exchange(request.history, fallback) != HistoryKey::none) return true;
      return request.start && std::exchange(request.archives, false);
    case core::RequestKind::acquire:
    case core::RequestKind::heal:
      if (request.reads_starts && request.archives && is_key_denied(reply.text)) {
        // An ACL that lists individual keys has no archives, whereas patterns cover all keys.
        archives_ = false;
      } else if (request.history != HistoryKey::none) {
        history_ = fallback;
      } else if (request.reads_pause() && is_key_denied(reply.text)) {
        // The error does not name the key. The pause is dropped last, so it is never skipped merely
        // because the history is denied.
        pause_check_ = PauseCheck::skip;
        history_ = HistoryKey::standard;
      } else {
        // Neither was the cause.
        pause_check_ = PauseCheck::read;
        archives_ = true;
        return false;
      }
      request.history = history_;
      // Resending it after a release that is already in flight would leave the key behind.
      return pending_replies_.empty();
    case core::RequestKind::renew:
    case core::RequestKind::queue:
      return false;
  }
  RR_UNREACHABLE();
}

ParsedReply Node::parse_script_reply(const Request& request, const Reply& reply) const {
  // AUTH succeeded earlier, so the credentials have expired.
  if (url_.has_password() && requires_authentication(reply.text)) {
    return {to_outcome(failed(server_error_text(reply.text))), FollowUp::reconnect};
  }
  const bool joins = identity_.outer_fence && (request.kind == core::RequestKind::acquire ||
                                               request.kind == core::RequestKind::heal);
  if (joins) return parse_join_reply(reply, *identity_.outer_fence);
  ParsedReply parsed =
      request.reads_starts ? parse_once_reply(reply) : parse_reply(request.kind, reply);
  parsed.outcome.pause_hidden = request.checks_pause && request.pause == PauseCheck::skip;
  if (parsed.outcome.reply_code == core::ReplyCode::invalid_record) {
    const bool in_archive =
        scripts::Code{reply.elements[0].integer} == scripts::Code::invalid_archive;
    parsed.outcome.reason =
        invalid_record_text(in_archive ? archive_key(identity_.key, identity_.occurrence)
                                       : occurrence_key(identity_.key));
  } else if ((request.reads_starts || request.start) && is_key_denied(reply.text)) {
    parsed.outcome.reason +=
        " (an occurrence also requires the key '" + printable(occurrence_key(identity_.key)) + "')";
  }
  return parsed;
}

void Node::on_script_reply(const Request& request, const Reply& reply) {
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
  if (identity_.wait_replicas > 0 && needs_replication(request, parsed.outcome.reply_code)) {
    return send_wait({.request = request,
                      .provisional = std::move(parsed),
                      .wait_timeout = std::min(kFirstWait, identity_.replica_timeout),
                      .wait_budget = identity_.replica_timeout});
  }
  if (parsed.follow_up == FollowUp::confirm_absence ||
      parsed.follow_up == FollowUp::explain_no_eval) {
    if (parsed.follow_up == FollowUp::explain_no_eval && sinks_.link) {
      sinks_.link(Link::suspect);
    }
    session_->command({"ROLE"});
    session_->flush();
    expect(CommandKind::role, request);
    pending_replies_.back().provisional = std::move(parsed);
    return;
  }
  complete(request, std::move(parsed));
}

}  // namespace redlock::redis
