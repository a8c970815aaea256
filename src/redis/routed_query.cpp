#include "redis/routed_query.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace redlock::redis {

RoutedQuery::RoutedQuery(const IoContext& io, Router& router, SessionOptions options,
                         QueryHandler& handler, Duration timeout)
    : io_(io), router_(router), options_(std::move(options)), handler_(handler), timeout_(timeout) {
  connect(handler.endpoint);
}

void RoutedQuery::limit_to(Duration timeout) {
  timeout_ = std::min(timeout_, timeout);
  if (query_) query_->limit_to(timeout_);
}

void RoutedQuery::connect(const Endpoint& server) {
  query_ = std::make_unique<Query>(io_, server, options_, std::bind_front(&RoutedQuery::next, this),
                                   [this] { on_closed(); });
  query_->start(timeout_);
}

/// Returns the commands for the connected server. If there are none, the connection closes.
Query::Batch RoutedQuery::next(const std::vector<Reply>& replies, Duration elapsed) {
  if (handler_.routing == QueryHandler::Routing::none) return handler_.next(replies, elapsed);
  on_replies(replies);
  if (unsent_.empty()) {
    commands_ = handler_.next(replies_, elapsed);
    replies_.assign(commands_.size(), {});
    for (std::size_t i = 0; i < commands_.size(); ++i) unsent_.push_back({i, {handler_.endpoint}});
  }
  Query::Batch batch;
  for (const Pending& request : std::exchange(unsent_, {})) {
    if (request.route.unresolved_slot) {
      batch.push_back(address_request(request.route));
    } else if (request.route.to == query_->server()) {
      if (request.route.is_ask) batch.push_back({"ASKING"});
      batch.push_back(commands_[request.index]);
    } else {
      unsent_.push_back(request);
      continue;
    }
    sent_.push_back(request);
  }
  return batch;
}

void RoutedQuery::on_replies(const std::vector<Reply>& replies) {
  auto reply = replies.begin();
  for (Pending& request : std::exchange(sent_, {})) {
    const Reply& first = *reply++;
    if (request.route.unresolved_slot) {
      resolve_address(request.route, first, query_->server());
      request.route.unresolved_slot.reset();
      resend(request);
      continue;
    }
    Reply& result = replies_[request.index];
    result = request.route.is_ask ? *reply++ : first;
    const std::optional<Redirect> redirect = router_.redirect_for(result, query_->server());
    if (!redirect) continue;
    if (request.route.is_ask && first.kind == Reply::Kind::error) {
      result = first;  // the rejected ASKING is the root cause
    } else {
      request.route = *redirect;
      resend(request);
    }
  }
}

void RoutedQuery::resend(Pending request) {
  const Redirect& route = request.route;
  if (route.unresolved_slot) return unsent_.push_back(std::move(request));
  if (!router_.follow(route, request.redirects)) {
    replies_[request.index] = {.kind = Reply::Kind::error, .text = kTooManyRedirects};
    return;
  }
  // Earlier commands may read a history key that hashes to another node (see HistoryKey).
  const bool moved = !route.is_ask && request.index + 1 == commands_.size();
  if (moved && handler_.routing == QueryHandler::Routing::sticky) handler_.endpoint = route.to;
  unsent_.push_back(std::move(request));
}

void RoutedQuery::on_closed() {
  const std::unique_ptr<Query> closed = std::exchange(query_, nullptr);
  std::optional<Failure> failure = closed->failure();
  if (!failure && !unsent_.empty()) return connect(unsent_.front().route.to);
  handler_.server = handler_.endpoint.display();
  handler_.certificate_expiry = closed->certificate_expiry();
  if (!failure) return;
  if (closed->server() != handler_.endpoint) {
    failure->reason =
        fmt::format("redirected to {}: {}", closed->server().display(), failure->reason);
  }
  handler_.failure = std::move(failure);
}

}  // namespace redlock::redis
