// Redis Cluster: decides which requests of a lease a node did not execute, and where to resend
// them, in their order. No I/O. `from` is the node that has replied.
#pragma once

#include <deque>
#include <optional>
#include <utility>

#include "redis/cluster_routing.h"
#include "redis/endpoint.h"
#include "redis/errors.h"
#include "redis/reply.h"
#include "store/lease_scripts.h"

namespace redlock::client {

class RedirectedRequests {
 public:
  /// What to do after the current connection. With neither member set, find the master again.
  struct Route {
    std::optional<redis::Endpoint> to = {};
    /// There were too many redirects: the requests of take() must fail with this.
    std::optional<redis::Failure> failure = {};
  };

  /// `router` must outlive this object.
  explicit RedirectedRequests(redis::Router& router) : router_(router) {}

  /// If the request was not executed, or only in part, queues what remains and returns true.
  bool intercept(store::Request request, const redis::Reply& reply, const redis::Endpoint& from);
  /// The redirect to follow once no reply is pending; set after intercept() has returned true.
  const std::optional<redis::Redirect>& redirect() const { return redirect_; }
  /// Completes redirect(), if there is one, with the reply to redis::address_request().
  void resolve_address(const redis::Reply& reply, const redis::Endpoint& from);

  /// Whether the current connection must get no new request, and be replaced with follow().
  bool needs_new_connection() const { return redirect_ || follows_ask_; }
  /// Consumes redirect(). Call it only when no reply is pending, so that no request is executed
  /// twice and none overtakes a redirected request.
  Route follow();
  /// Whether the connection was opened for an ASK, and is used only for the redirected requests.
  bool follows_ask() const { return follows_ask_; }
  /// Call it before connecting to any node but the one that follow() has returned.
  void forget_ask() { follows_ask_ = false; }

  /// The requests to send first on the next connection, oldest first.
  const std::deque<store::Request>& requests() const { return requests_; }
  /// Removes and returns requests(). The caller must send or complete each of them.
  std::deque<store::Request> take() { return std::exchange(requests_, {}); }
  /// Like take(), and also forgets the redirect.
  std::deque<store::Request> cancel();

  /// Records that connecting to a node has failed. If the redirects then do not end, the first such
  /// failure is reported as the cause.
  void on_unreachable(const redis::Failure& failure);
  /// Gives the next request the full number of redirects again.
  void on_request_completed();

 private:
  void reroute(const store::Request& request, const redis::Endpoint& from);

  redis::Router& router_;
  std::optional<redis::Redirect> redirect_;
  std::deque<store::Request> requests_;
  int redirects_ = 0;
  bool follows_ask_ = false;
  /// Why the target of a redirect was unreachable; cleared when a request completes.
  std::optional<redis::Failure> unreachable_;
};

}  // namespace redlock::client
