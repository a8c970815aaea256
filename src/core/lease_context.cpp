#include "core/lease_context.h"

#include <utility>

namespace redlock::core {
namespace {

/// Notes that `request` has reached a connection. From now on the server may execute it, even if no
/// reply arrives.
void mark_written(ServerState& server, PendingRequest& request, TimePoint now) {
  request.written_at = now;
  if (request.start_state == Start::State::running) server.may_have_start = true;
  if (!request.sets_key()) return;
  server.may_have_key = true;
  server.key_attempt = request.attempt;
}

/// Whether this reply to an acquire proves that the server has stored nothing.
bool is_rejection(ReplyCode code) {
  return code == ReplyCode::held || code == ReplyCode::below_min_uptime ||
         code == ReplyCode::finished || code == ReplyCode::is_sentinel || is_permanent_error(code);
}

bool is_error(ReplyCode code) {
  return code == ReplyCode::failed || code == ReplyCode::unknown ||
         code == ReplyCode::is_sentinel || is_permanent_error(code);
}

}  // namespace

void LeaseContext::send(std::size_t server, Request request) {
  ServerState& state = servers[server];
  const bool is_release = request.kind == RequestKind::release;
  std::optional<PendingRequest>& pending = is_release ? state.pending_release : state.pending;
  RR_ASSERT(!pending);
  request.id = RequestId(next_request++);
  pending = {.id = request.id,
             .kind = request.kind,
             .attempt = request.attempt,
             .fence = request.fence,
             .sent = now,
             .hand_over = request.hand_over};
  if (request.start) pending->start_state = request.start->state;
  if (state.up) mark_written(state, *pending, now);
  if (!is_release && state.report.awaiting_since.is_never()) state.report.awaiting_since = now;
  effects.emplace_back(Send{ServerIndex(server), std::move(request)});
}

void LeaseContext::set_link(const ServerLink& link) {
  ServerState& server = servers.at(link.server.get());
  server.up = link.up;
  server.suspect = link.suspect;
  if (!link.up) {
    // A server notifies only the waiters that are connected.
    server.in_queue = false;
    // A request that does not fail with this connection is written to the next one.
    if (server.pending) server.pending->written_at = TimePoint::never();
    return;
  }
  for (std::optional<PendingRequest>* request : {&server.pending, &server.pending_release}) {
    if (!request->has_value() || !(*request)->written_at.is_never()) continue;
    mark_written(server, **request, now);
    server.report.overdue = false;
  }
}

CompletedRequest LeaseContext::complete(const ServerReply& reply) {
  ServerState& server = servers.at(reply.server.get());
  const bool is_release = server.pending_release && server.pending_release->id == reply.request;
  std::optional<PendingRequest>& pending = is_release ? server.pending_release : server.pending;
  RR_ASSERT(pending && pending->id == reply.request);
  const PendingRequest request = *std::exchange(pending, std::nullopt);
  const ReplyCode code = reply.outcome.reply_code;
  if (request.sets_key() && is_rejection(code)) {
    if (server.key_attempt == request.attempt) server.may_have_key = false;
    if (request.start_state) server.may_have_start = false;
  }
  if (request.sets_key() && code != ReplyCode::unknown && !request.written_at.is_never()) {
    server.report.round_trip = now - request.written_at;
    server.report.latency = now - request.sent;
  }
  return {reply.server.get(), request, reply.outcome};
}

ServerReport LeaseContext::report_of(const CompletedRequest& reply, ServerReport previous) const {
  ServerReport report = std::move(previous);
  report.reply_code = reply.code();
  report.holder = reply.outcome.holder;
  report.slot = slot_of(reply.request.attempt, config.slots);
  report.transient = reply.outcome.transient;
  report.code_if_lasting = reply.outcome.code_if_lasting;
  report.reason = reply.outcome.reason;
  report.uptime_hidden = report.uptime_hidden || reply.outcome.uptime_hidden;
  report.overdue = false;
  report.received_at = now;
  if (!is_error(reply.code())) report.awaiting_since = TimePoint::never();
  return report;
}

void LeaseContext::record_reply(const CompletedRequest& reply) {
  ServerState& server = servers[reply.server];
  server.report = report_of(reply, std::move(server.report));
  if (!reply.outcome.server_id.empty()) server.id = reply.outcome.server_id;
}

bool LeaseContext::detect_duplicate(std::size_t server) {
  const std::string& id = servers[server].id;
  for (std::size_t i = 0; i < servers.size() && !id.empty(); ++i) {
    if (i == server || servers[i].id != id) continue;
    servers[server].report.duplicate_of = ServerIndex(i);
    return true;
  }
  return false;
}

Duration LeaseContext::error_backoff() const {
  const Duration ttl = config.timing.ttl;
  return random_between(random, std::min(Duration::milliseconds(100), ttl / 50),
                        std::min(Duration::milliseconds(500), ttl / 10));
}

}  // namespace redlock::core
