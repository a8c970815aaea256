#include "redis/survey.h"

#include <algorithm>
#include <deque>
#include <functional>
#include <utility>

#include "base/printable.h"
#include "core/validity.h"
#include "redis/cluster.h"
#include "redis/sentinel.h"

namespace redlock::redis {
namespace {

/// Where a batch has to be sent instead. MOVED counts for its last command, because the first may
/// read a history that the server hashes to another node than the lock (HistoryKey).
std::optional<Redirect> redirect_of(const std::vector<Reply>& replies, const Endpoint& server) {
  if (replies.empty()) return std::nullopt;
  std::optional<Redirect> last = parse_redirect(replies.back(), server);
  if (last && !last->once) return last;
  std::optional<Redirect> first = parse_redirect(replies.front(), server);
  return first && first->once ? first : std::nullopt;
}

}  // namespace

/// Finds the servers behind one URL, and talks with each.
class Survey::Deployment {
 public:
  Deployment(const ServerConfig& servers, const core::Timing& timing, const Url& url,
             const Outside& outside, std::size_t index, Scope scope, const MakeTalk& make_talk)
      : servers_(servers),
        timing_(timing),
        url_(url),
        limit_(timing.connect_timeout),
        outside_(outside),
        index_(index),
        scope_(scope),
        make_talk_(make_talk),
        sentinels_(outside, url_, servers.sentinel,
                   [this](const Sentinels::Found& found) { on_found(found); }) {}

  void start() {
    if (scope_ == Scope::sentinels) {
      if (url_.kind == Url::Kind::sentinel) start_at(url_.endpoints);
      return;
    }
    switch (url_.kind) {
      case Url::Kind::server:
        return visit(url_.endpoints.front());
      case Url::Kind::sentinel:
        return sentinels_.start(limit_, Sentinels::Need::any);
      case Url::Kind::cluster:
        seeds_.assign(url_.endpoints.begin(), url_.endpoints.end());
        return try_seed();
    }
  }

  void start_at(const std::vector<Endpoint>& nodes) {
    for (const Endpoint& node : nodes) visit(node);
  }

  bool over() const { return queries_ == 0 && !sentinels_.asking(); }

  bool succeeded() const {
    const auto failed = [](const Talking& one) { return one.query->failure().has_value(); };
    return over() && !talks_.empty() && std::ranges::none_of(talks_, failed);
  }

  void limit_to(Duration limit) {
    limit_ = std::min(limit_, limit);
    if (guide_) guide_->limit_to(limit_);
    for (Talking& one : talks_) one.query->limit_to(limit_);
  }

  void add_to(std::vector<Visit>& visits) {
    if (talks_.empty() && scope_ != Scope::sentinels) {
      visits.push_back({.deployment = index_, .server = url_.display(), .failure = failure_});
    }
    for (Talking& one : talks_) {
      visits.push_back({.deployment = index_,
                        .server = one.query->server().display(),
                        .failure = one.query->failure(),
                        .talk = std::move(one.talk),
                        .certificate_ends = one.query->certificate_ends()});
    }
  }

 private:
  struct Talking {
    std::unique_ptr<Talk> talk;
    std::unique_ptr<Query> query;
    std::optional<Endpoint> moved_to = {};
  };

  std::unique_ptr<Query> ask(const Endpoint& server, Query::Next next,
                             const std::function<void()>& follow) {
    ++queries_;
    Login login =
        scope_ == Scope::sentinels ? login_to_sentinel(url_, servers_.sentinel) : login_to(url_);
    return std::make_unique<Query>(outside_, server, std::move(login), std::move(next),
                                   [this, follow] {
                                     --queries_;
                                     follow();
                                   });
  }

  void visit(const Endpoint& server) {
    talks_.push_back({.talk = make_talk_(index_), .query = nullptr});
    talk_with(server, talks_.size() - 1);
  }

  void talk_with(const Endpoint& server, std::size_t at) {
    const auto next = [this, at, server](const std::vector<Reply>& replies, Duration took) {
      const auto redirect = redirect_of(replies, server);
      if (scope_ == Scope::one && redirect && hops_++ < kHopsMost) {
        talks_[at].moved_to = redirect->to;
        return Query::Batch();
      }
      if (scope_ == Scope::one && redirect) {
        Reply odd{.kind = Reply::Kind::error};
        odd.text = "ERR the nodes of the cluster do not agree on where the key belongs";
        return talks_[at].talk->next(std::vector(replies.size(), odd), took);
      }
      return talks_[at].talk->next(replies, took);
    };
    talks_[at].query = ask(server, next, [this, at] { follow_redirection(at); });
    talks_[at].query->start(limit_);
  }

  /// The key is elsewhere: the same talk begins anew there.
  void follow_redirection(std::size_t at) {
    if (!talks_[at].moved_to) return;
    const Endpoint to = *std::exchange(talks_[at].moved_to, std::nullopt);
    talks_[at].talk = make_talk_(index_);
    talk_with(to, at);
  }

  void on_found(const Sentinels::Found& found) {
    if (found.masters.empty()) {
      failure_ = found.failure;
    } else {
      visit(found.masters.front());
    }
  }

  /// Any node of a cluster can say where the others are, and where a key is.
  void try_seed() {
    const Endpoint seed = seeds_.front();
    seeds_.pop_front();
    masters_.clear();
    const auto next = [this, seed](const std::vector<Reply>& replies, Duration) {
      if (replies.empty()) return Query::Batch{{"CLUSTER", "SLOTS"}};
      masters_ = parse_masters(replies.front(), seed);
      // The seed may refuse to say, or be in no cluster.
      if (masters_.empty()) masters_ = {seed};
      return Query::Batch();
    };
    guide_ = ask(seed, next, [this] { follow_guide(); });
    guide_->start(seeds_.empty() ? limit_ : std::min(limit_, timing_.initial_connect_limit()));
  }

  void follow_guide() {
    const auto guide = std::exchange(guide_, nullptr);
    if (guide->failure()) {
      if (!failure_) failure_ = guide->failure();
      if (!seeds_.empty()) try_seed();
      return;
    }
    if (scope_ == Scope::one) return visit(guide->server());
    for (const Endpoint& master : masters_) visit(master);
  }

  /// After more redirections, the nodes of the cluster evidently disagree.
  static constexpr int kHopsMost = 5;

  const ServerConfig& servers_;
  const core::Timing& timing_;
  const Url& url_;
  Duration limit_;
  const Outside outside_;
  const std::size_t index_;
  const Scope scope_;
  const MakeTalk& make_talk_;
  Sentinels sentinels_;
  std::deque<Endpoint> seeds_;
  std::unique_ptr<Query> guide_;
  std::vector<Endpoint> masters_;
  std::vector<Talking> talks_;
  /// Those that are not over.
  int queries_ = 0;
  int hops_ = 0;
  std::optional<core::Outcome> failure_;
};

Survey::Survey(const ServerConfig& servers, const core::Timing& timing, Tls* tls,
               const os::InheritedSignals& signals)
    : servers_(servers),
      timing_(timing),
      lookups_(loop_, servers.password, signals),
      lookup_cache_(loop_, lookups_, timing.connect_timeout),
      tls_(tls) {}

Survey::~Survey() = default;

std::vector<Visit> Survey::ask(Scope scope, const MakeTalk& make_talk) {
  const std::vector<Url>& servers = servers_.urls;
  std::vector<std::unique_ptr<Deployment>> deployments;
  for (std::size_t i = 0; i < servers.size(); ++i) {
    deployments.push_back(std::make_unique<Deployment>(servers_, timing_, servers[i], outside(), i,
                                                       scope, make_talk));
    deployments.back()->start();
  }
  const auto is_over = [](const auto& one) { return one->over(); };
  const TimePoint began = os::EventLoop::now();
  while (!std::all_of(deployments.begin(), deployments.end(), is_over)) {
    loop_.wait_until(TimePoint::never());
    const auto answered = std::ranges::count_if(deployments, &Deployment::succeeded);
    if (static_cast<std::size_t>(answered) < core::quorum_of(servers.size())) continue;
    // A quorum is enough for a result, so a silent minority does not get the whole budget.
    const Duration limit = os::EventLoop::now() - began + timing_.connect_limit();
    for (const auto& one : deployments) one->limit_to(limit);
  }
  std::vector<Visit> visits;
  for (const auto& one : deployments) one->add_to(visits);
  return visits;
}

std::vector<Visit> Survey::ask_nodes(std::size_t deployment, const std::vector<Endpoint>& nodes,
                                     const MakeTalk& make_talk) {
  if (nodes.empty()) return {};
  Deployment one(servers_, timing_, servers_.urls[deployment], outside(), deployment,
                 Scope::masters, make_talk);
  one.start_at(nodes);
  while (!one.over()) loop_.wait_until(TimePoint::never());
  std::vector<Visit> visits;
  one.add_to(visits);
  return visits;
}

}  // namespace redlock::redis
