#include "core/key_release.h"

#include <utility>

namespace redlock::core {

void KeyRelease::end_run(const std::optional<RunEnd>& end, TimePoint keep_until) {
  is_final_ = true;
  hands_over_ = true;
  end_ = end;
  keep_until_ = keep_until;
}

void KeyRelease::begin(LeaseContext& context, const OccurrenceProgress& occurrence,
                       TimePoint deadline, Duration linger) {
  deadline_ = deadline;
  linger_until_ = context.now + linger;

  // If any server may have our start, cancel it on all of them. One copy of a start counts, so
  // every quorum has to find the cancellation.
  const bool has_started = std::ranges::any_of(context.servers, &ServerState::may_have_start);
  for (std::size_t i = 0; i < context.servers.size(); ++i) {
    if (has_started) context.servers[i].on_start_revoked();
    context.servers[i].schedule_retry(context.now);
    errors_[i].retryable = false;
  }

  send_due(context, occurrence);
}

/// Whether the server may have, or may get, something of this run that a release has to remove or
/// complete: the key, the entry in the history, the start, or the entry in the wait queue.
bool KeyRelease::is_needed(const LeaseContext& context, const OccurrenceProgress& occurrence,
                           std::size_t server) const {
  if (errors_[server].permanent) return false;
  const ServerState& state = context.servers[server];
  return state.may_have_key() || state.is_setting_key() || (end_ && state.in_history()) ||
         occurrence.needs_record(context, server) || (hands_over_ && state.in_queue());
}

void KeyRelease::send_due(LeaseContext& context, const OccurrenceProgress& occurrence) {
  for (std::size_t i = 0; i < context.servers.size(); ++i) {
    const ServerState& server = context.servers[i];
    const bool is_due = !server.pending_release() && server.retry_at() <= context.now;
    if (is_due && is_needed(context, occurrence, i)) send(context, occurrence, i);
  }
}

/// The releases are repeated although a new acquire follows. A restarted server may refuse that and
/// then get no release, so its history would show the earlier attempt as a dead run.
void KeyRelease::repeat_failed(LeaseContext& context, const OccurrenceProgress& occurrence) {
  for (ServerState& server : context.servers) server.schedule_retry(context.now);
  send_due(context, occurrence);
}

void KeyRelease::send(LeaseContext& context, const OccurrenceProgress& occurrence,
                      std::size_t server) const {
  const ServerState& state = context.servers[server];
  const bool follows_acquire = state.is_setting_key();
  // If our acquire is still pending, a slow server may grant it after we have exited, and so block
  // a waiter. The release that follows it therefore notifies the next waiter, if there may be one.
  const bool may_have_waiters = state.in_queue() || context.servers.size() == 1;
  Request request{.kind = RequestKind::release,
                  .attempt = follows_acquire ? state.pending()->attempt : state.key_attempt(),
                  .hand_over = hands_over_ || (follows_acquire && may_have_waiters)};

  if (request.attempt == context.attempt) {
    request.keep = kept_for(context.now);
    request.end = end_;
  }

  occurrence.add_to_release(context, server, request);
  context.send(server, std::move(request));
}

/// How much longer the lock stays taken after the release.
Duration KeyRelease::kept_for(TimePoint now) const {
  return keep_until_.is_never() ? Duration::infinite() : std::max(keep_until_, now) - now;
}

bool KeyRelease::on_reply(LeaseContext& context, OwnKeys& keys, OccurrenceProgress& occurrence,
                          const CompletedRequest& reply, bool is_outage) {
  Errors& errors = errors_[reply.server];
  const ReplyCode code = reply.code();
  if (!is_release_executed(code)) {
    context.record_reply(reply);
    if (is_permanent_error(code) || code == ReplyCode::is_sentinel) {
      errors.permanent = true;
    } else {
      errors.retryable = true;
      context.servers[reply.server].schedule_retry(
          is_outage ? TimePoint::never() : context.now + context.error_backoff());
    }
    return false;
  }

  occurrence.confirm_release(reply);
  if (code == ReplyCode::granted || !keys[reply.server].is_ours) return false;

  // Do not report the key as lost if an earlier release, whose reply was lost, may have deleted it.
  // A release that keeps the lock taken deletes nothing.
  const bool was_kept = kept_for(context.now) > Duration() && code == ReplyCode::gone;
  const bool may_have_deleted_it = errors.retryable && !was_kept;
  if (may_have_deleted_it) return false;

  if (is_final_) context.record_reply(reply);
  keys.mark_lost(reply);
  return true;
}

/// Whether the server can be ignored once the lock is free: its release has failed or timed out,
/// or follows a pending request and will execute after we exit, or it never received a request.
bool KeyRelease::is_lagging(const LeaseContext& context, std::size_t server) const {
  const ServerState& state = context.servers[server];
  if (!state.pending_release()) return errors_[server].retryable;
  if (state.pending_release()->sent + context.config.timing.max_linger() <= context.now)
    return true;
  const bool is_connecting = state.pending_release()->written_at.is_never();
  if (is_connecting) return !state.may_have_key();
  return state.pending().has_value();
}

bool KeyRelease::is_settled(const LeaseContext& context, const OwnKeys& keys,
                            const OccurrenceProgress& occurrence) const {
  const bool is_kept = kept_for(context.now) > Duration();
  std::size_t released = 0;
  bool is_any_needed = false;
  for (std::size_t i = 0; i < context.servers.size(); ++i) {
    // If the lock is to stay taken, a server counts as released only if it has our key to keep.
    if (!context.servers[i].may_have_key() && (keys[i].is_ours || !is_kept)) ++released;
    if (!is_needed(context, occurrence, i)) continue;
    if (!is_lagging(context, i)) return false;
    is_any_needed = true;
  }

  if (!is_any_needed) return true;
  return released >= context.quorum() && is_result_recorded(context, occurrence) &&
         linger_until_ <= context.now;
}

bool KeyRelease::is_result_recorded(const LeaseContext& context,
                                    const OccurrenceProgress& occurrence) const {
  return !end_ || occurrence.is_result_recorded(context);
}

TimePoint KeyRelease::wakeup(const LeaseContext& context,
                             const OccurrenceProgress& occurrence) const {
  TimePoint when = linger_until_ > context.now ? linger_until_ : TimePoint::never();
  for (std::size_t i = 0; i < context.servers.size(); ++i) {
    const ServerState& server = context.servers[i];
    if (!is_needed(context, occurrence, i)) continue;
    if (!server.pending_release()) {
      when = std::min(when, server.retry_at());
    } else if (!is_lagging(context, i)) {
      when = std::min(when, server.pending_release()->sent + context.config.timing.max_linger());
    }
  }
  return when;
}

}  // namespace redlock::core
