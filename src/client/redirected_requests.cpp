#include "client/redirected_requests.h"

#include "client/key_fallbacks.h"
#include "core/requests.h"
#include "store/lease_replies.h"

namespace redlock::client {

bool RedirectedRequests::intercept(store::Request request, const redis::Reply& reply,
                                   const redis::Endpoint& from) {
  if (std::optional<redis::Redirect> redirect = router_.redirect_for(reply, from)) {
    redirect_ = std::move(redirect);
    requests_.push_back(request);
  } else if (redis::needs_fewer_keys(reply) && drop_optional_key(request)) {
    reroute(request, from);
  } else if (request.start_only && store::parse_reply(request.kind, reply).outcome.reply_code ==
                                       core::ReplyCode::granted) {
    request.start_only = false;
    request.start.reset();
    reroute(request, from);
  } else if (request.history_only && reply.kind != redis::Reply::Kind::error) {
    request.history_only = false;
    request.history = store::HistoryKey::none;
    reroute(request, from);
  } else {
    return false;
  }
  return true;
}

/// Queues a request whose keys have changed for resending to this node. It is sent without ASKING,
/// because an earlier ASK does not apply to the new keys.
void RedirectedRequests::reroute(const store::Request& request, const redis::Endpoint& from) {
  redirect_ = redis::Redirect{.to = from, .guessed = true};
  requests_.push_back(request);
  redirects_ = 0;
}

void RedirectedRequests::resolve_address(const redis::Reply& reply, const redis::Endpoint& from) {
  if (redirect_) redis::resolve_address(*redirect_, reply, from);
}

RedirectedRequests::Route RedirectedRequests::follow() {
  const std::optional<redis::Redirect> redirect = std::exchange(redirect_, std::nullopt);
  follows_ask_ = false;
  if (!redirect) return {};

  if (router_.follow(*redirect, redirects_)) {
    follows_ask_ = redirect->is_ask;
    return {.to = redirect->to};
  }

  redirects_ = 0;
  redis::Failure disagreement = redis::failed(redis::kTooManyRedirects);
  disagreement.transient = true;
  return {.failure = std::exchange(unreachable_, std::nullopt).value_or(disagreement)};
}

std::deque<store::Request> RedirectedRequests::cancel() {
  redirect_.reset();
  forget_ask();
  return take();
}

void RedirectedRequests::on_unreachable(const redis::Failure& failure) {
  forget_ask();
  if (!requests_.empty() && !unreachable_) unreachable_ = failure;
}

void RedirectedRequests::on_request_completed() {
  redirects_ = 0;
  unreachable_.reset();
  router_.on_request_completed();
}

}  // namespace redlock::client
