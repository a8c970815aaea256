#include "redis/query_client.h"

#include <algorithm>
#include <deque>
#include <utility>

#include "core/deadlines.h"
#include "redis/errors.h"

namespace redlock::redis {

/// Runs the queries for the servers of one URL.
class QueryClient::Deployment {
 public:
  Deployment(QueryClient& client, std::size_t index, Scope scope, const AddHandler& add_handler)
      : client_(client),
        url_(client.servers_.urls[index]),
        index_(index),
        scope_(scope),
        add_handler_(add_handler),
        timeout_(client.timing_.connect_timeout),
        router_(client.io(), url_, client.servers_.sentinel,
                [this](const Sentinels::Found& found) { on_found(found); }) {}

  void start() {
    if (scope_ == Scope::sentinels) {
      if (url_.kind == Url::Kind::sentinel) query(url_.endpoints);
      return;
    }
    seeds_ = router_.discover(timeout_, Sentinels::Need::any);
    if (url_.kind == Url::Kind::cluster) return try_seed();
    if (!seeds_.empty()) query({seeds_.front()});
  }

  void query(const std::vector<Endpoint>& nodes) {
    const SessionOptions options = scope_ == Scope::sentinels
                                       ? sentinel_session_options(url_, client_.servers_.sentinel)
                                       : session_options(url_);
    for (const Endpoint& node : nodes) {
      QueryHandler& handler = new_handler();
      handler.endpoint = node;
      queries_.emplace_back(client_.io(), router_, options, handler, timeout_);
    }
  }

  /// A replaced master accepts writes for several seconds, and then discards them.
  void confirm_master() {
    if (url_.kind == Url::Kind::sentinel && succeeded())
      router_.sentinels().start(timeout_, Sentinels::Need::all);
  }

  bool finished() const {
    return !seed_query_ && !router_.sentinels().in_progress() &&
           std::ranges::all_of(queries_, &RoutedQuery::finished);
  }

  bool succeeded() const {
    return !queries_.empty() && std::ranges::all_of(queries_, &RoutedQuery::succeeded);
  }

  void limit_to(Duration timeout) {
    timeout_ = std::min(timeout_, timeout);
    if (seed_query_) seed_query_->limit_to(timeout_);
    for (RoutedQuery& running : queries_) running.limit_to(timeout_);
  }

 private:
  QueryHandler& new_handler() {
    QueryHandler& handler = *add_handler_(index_);
    handler.deployment = index_;
    handler.server = url_.display();
    return handler;
  }

  void on_confirmation(const Sentinels::Found& found) {
    QueryHandler& handler = queries_.front().handler();
    if (found.masters.empty()) {
      handler.failure = found.failure;
    } else if (found.superseded || found.masters.front() != handler.endpoint) {
      handler.failure = transient("a failover is in progress, which may discard the change");
    }
  }

  void on_found(const Sentinels::Found& found) {
    if (!queries_.empty()) return on_confirmation(found);
    if (!found.masters.empty()) return query({found.masters.front()});
    new_handler().failure = found.failure;
  }

  void try_seed() {
    const Endpoint seed = seeds_.front();
    seeds_.pop_front();
    const auto next = [this, seed](const std::vector<Reply>& replies, Duration) {
      if (replies.empty()) return Query::Batch{{"CLUSTER", "SLOTS"}};
      on_slots(replies.front(), seed);
      return Query::Batch();
    };
    seed_query_ = std::make_unique<Query>(client_.io(), seed, session_options(url_), next,
                                          [this] { on_seed_closed(); });
    const Duration share = std::min(timeout_, client_.timing_.initial_connect_limit());
    seed_query_->start(seeds_.empty() ? timeout_ : share);
  }

  /// Starts the queries, unless they need the list of masters and the request for it has failed.
  void on_slots(const Reply& reply, const Endpoint& seed) {
    if (scope_ != Scope::masters || is_command_unavailable(reply.text)) return query({seed});
    if (reply.kind == Reply::Kind::array) {
      const std::vector<Endpoint> masters = parse_masters(reply, seed);
      return query(masters.empty() ? std::vector{seed} : masters);
    }
    if (first_failure_) return;
    first_failure_ = classify_unexpected(reply);
    first_failure_->reason.insert(0, "cannot find the masters: CLUSTER SLOTS failed: ");
  }

  void on_seed_closed() {
    const std::unique_ptr<Query> closed = std::exchange(seed_query_, nullptr);
    if (!queries_.empty()) return;
    if (!first_failure_) first_failure_ = closed->failure();
    if (!seeds_.empty()) return try_seed();
    new_handler().failure = first_failure_;
  }

  QueryClient& client_;
  const Url& url_;
  const std::size_t index_;
  const Scope scope_;
  const AddHandler& add_handler_;
  Duration timeout_;
  Router router_;
  std::deque<Endpoint> seeds_;
  std::unique_ptr<Query> seed_query_;
  std::optional<Failure> first_failure_;
  std::list<RoutedQuery> queries_;
};

QueryClient::QueryClient(const ServerConfig& servers, const core::Timing& timing, Tls* tls,
                         const os::InheritedSignals& signals)
    : servers_(servers),
      timing_(timing),
      lookups_(loop_, servers.password, signals),
      lookup_cache_(loop_, lookups_, timing.connect_timeout),
      tls_(tls) {}

QueryClient::~QueryClient() = default;

void QueryClient::run(Scope scope, const AddHandler& add_handler) {
  std::list<Deployment> deployments;
  for (std::size_t i = 0; i < servers_.urls.size(); ++i) {
    deployments.emplace_back(*this, i, scope, add_handler).start();
  }
  const TimePoint started = os::EventLoop::now();
  while (!std::ranges::all_of(deployments, &Deployment::finished)) {
    loop_.wait_until(TimePoint::never());
    const auto succeeded = std::ranges::count_if(deployments, &Deployment::succeeded);
    if (static_cast<std::size_t>(succeeded) < core::quorum_of(deployments.size())) continue;
    // A quorum is enough for a result, so an unresponsive minority gets a shorter timeout.
    const Duration timeout = os::EventLoop::now() - started + timing_.connect_limit();
    for (Deployment& deployment : deployments) deployment.limit_to(timeout);
  }
  if (scope != Scope::update) return;
  for (Deployment& deployment : deployments) deployment.confirm_master();
  while (!std::ranges::all_of(deployments, &Deployment::finished))
    loop_.wait_until(TimePoint::never());
}

void QueryClient::run(std::size_t index, const std::vector<Endpoint>& nodes,
                      const AddHandler& add_handler) {
  Deployment deployment(*this, index, Scope::masters, add_handler);
  deployment.query(nodes);
  while (!deployment.finished()) loop_.wait_until(TimePoint::never());
}

}  // namespace redlock::redis
