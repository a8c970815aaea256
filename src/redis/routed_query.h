// Runs a query handler against one server, and resends each redirected command where the Router
// directs it. It has one connection at a time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "redis/query.h"
#include "redis/router.h"

namespace redlock::redis {

struct ServerResult {
  /// The index of the URL in ServerConfig::urls.
  std::size_t deployment = 0;
  Endpoint endpoint;
  /// The name for messages; that of the URL if no server was found.
  std::string server;
  /// Why the query did not complete.
  std::optional<Failure> failure;
  /// In seconds since the epoch; nullopt without TLS.
  std::optional<std::int64_t> certificate_expiry;
};

/// Produces the commands for one server and stores the results.
class QueryHandler : public ServerResult {
 public:
  enum class Routing {
    none,    ///< the handler receives redirects as errors
    follow,  ///< redirects are followed, but each batch starts at the original server
    sticky,  ///< in addition, MOVED for the last command of a batch changes the server
  };

  explicit QueryHandler(Routing policy = Routing::none) : routing(policy) {}
  QueryHandler(const QueryHandler&) = delete;
  QueryHandler& operator=(const QueryHandler&) = delete;
  virtual ~QueryHandler() = default;

  /// See Query::Next.
  virtual Query::Batch next(const std::vector<Reply>& replies, Duration elapsed) = 0;

  const Routing routing;
};

class RoutedQuery {
 public:
  /// Connects to `handler.endpoint`. `router` and `handler` must outlive the query. `timeout`
  /// applies to each connection attempt and each batch.
  RoutedQuery(const IoContext& io, Router& router, SessionOptions options, QueryHandler& handler,
              Duration timeout);

  QueryHandler& handler() { return handler_; }
  bool finished() const { return !query_; }
  bool succeeded() const { return finished() && !handler_.failure; }
  void limit_to(Duration timeout);

 private:
  struct Pending {
    /// The position in the handler's batch.
    std::size_t index = 0;
    Redirect route;
    int redirects = 0;
  };

  void connect(const Endpoint& server);
  Query::Batch next(const std::vector<Reply>& replies, Duration elapsed);
  void on_replies(const std::vector<Reply>& replies);
  void resend(Pending request);
  void on_closed();

  const IoContext io_;
  Router& router_;
  const SessionOptions options_;
  QueryHandler& handler_;
  Duration timeout_;
  std::unique_ptr<Query> query_;
  /// The handler's current batch, and the latest reply to each command.
  Query::Batch commands_;
  std::vector<Reply> replies_;
  std::vector<Pending> unsent_;
  std::vector<Pending> sent_;
};

}  // namespace redlock::redis
