// Resends the requests that a Redis Cluster node did not execute, preserving their order.
#include <utility>

#include "redis/errors.h"
#include "redis/node.h"

namespace redlock::redis {

/// Resends a request whose keys have changed. It starts without ASKING, because an earlier ASK does
/// not apply to these keys.
void Node::reroute(const Request& request) {
  redirect_ = Redirect{.to = session_->endpoint(), .guessed = true};
  redirected_.push_back(request);
  redirects_ = 0;
}

/// If the request was not executed here, or only in part, queues it again and returns true.
bool Node::is_redirected(Request request, const Reply& reply) {
  if (std::optional<Redirect> redirect = router_.redirect_for(reply, session_->endpoint())) {
    redirect_ = std::move(redirect);
    redirected_.push_back(request);
  } else if (needs_fewer_keys(reply) && drop_optional_key(request)) {
    reroute(request);
  } else if (request.start_only &&
             parse_reply(request.kind, reply).outcome.reply_code == core::ReplyCode::granted) {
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
    // The reply arrives before follow_redirect() is called.
    session_->command(address_request(*redirect_));
    session_->flush();
    expect(redirect_->is_ask ? CommandKind::cluster_nodes : CommandKind::cluster_slots, {});
  }
  if (request.kind == core::RequestKind::queue) pending_replies_.front().redirected = true;
  return true;
}

/// Called only when no reply is pending, so that no request is executed twice and none overtakes a
/// redirected request.
void Node::follow_redirect() {
  const std::optional<Redirect> redirect = std::exchange(redirect_, std::nullopt);
  disconnect();
  candidates_.clear();
  follows_ask_ = redirect && redirect->is_ask;
  if (redirect && !router_.follow(*redirect, redirects_)) {
    redirects_ = 0;
    follows_ask_ = false;
    Failure disagreement = failed(kTooManyRedirects);
    disagreement.transient = true;
    const core::Outcome outcome =
        to_outcome(unreachable_.reason.empty() ? disagreement : std::exchange(unreachable_, {}));
    for (const Request& request : std::exchange(redirected_, {})) {
      sinks_.outcome(request.id, outcome);
    }
  } else if (redirect) {
    candidates_ = {redirect->to};
  }
  if (redirected_.empty() && waiting_.empty()) return;
  if (candidates_.empty()) return discover();
  deadline_ = os::EventLoop::now() + timeouts_.connect;
  open_next();
}

}  // namespace redlock::redis
