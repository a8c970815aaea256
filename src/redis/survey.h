// Asks all servers at once what --status, --list, --break or --check wants, and waits for answers.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "core/node_io.h"
#include "core/timing.h"
#include "os/event_loop.h"
#include "os/signals.h"
#include "redis/forked_lookups.h"
#include "redis/query.h"
#include "redis/server_config.h"
#include "redis/tls.h"

namespace redlock::redis {

/// The questions for one server, and what is made of its answers.
class Talk {
 public:
  Talk() = default;
  Talk(const Talk&) = delete;
  Talk& operator=(const Talk&) = delete;
  virtual ~Talk() = default;

  /// As Query::Next.
  virtual Query::Batch next(const std::vector<Reply>& replies, Duration took) = 0;
};

/// One server, and how the talk with it went.
struct Visit {
  /// The index of its URL in the list.
  std::size_t deployment = 0;
  /// As messages call it; the name of the URL when no server was found.
  std::string server;
  /// Why it could not be reached, or was lost before the talk had ended.
  std::optional<core::Outcome> failure = {};
  /// nullptr when no server was found.
  std::unique_ptr<Talk> talk = {};
  /// The talk, as the kind that was made for this visit.
  template <class Kind>
  Kind* talk_as() const {
    return static_cast<Kind*>(talk.get());
  }
  /// When its certificate expires, in seconds since the epoch; nullopt without TLS.
  std::optional<std::int64_t> certificate_ends = {};
};

/// One batch of commands, and what came back.
class OneQuestion : public Talk {
 public:
  explicit OneQuestion(Query::Batch batch) : batch_(std::move(batch)) {}

  Query::Batch next(const std::vector<Reply>& answers, Duration) override {
    replies = answers;
    return std::exchange(batch_, {});
  }
  /// One for each command, or none when they were not answered.
  std::vector<Reply> replies;

 private:
  Query::Batch batch_;
};

enum class Scope {
  /// One server of each deployment; in a cluster the one that has the key of the last command.
  one,
  /// The same, but all masters of a cluster.
  masters,
  /// All Sentinels, and no other server.
  sentinels,
};

class Survey {
 public:
  /// For a server of the deployment with this index.
  using MakeTalk = std::function<std::unique_ptr<Talk>(std::size_t deployment)>;

  /// `servers` must outlive it; `tls` may be nullptr if no server is reached by TLS.
  Survey(const ServerConfig& servers, const core::Timing& timing, Tls* tls,
         const os::InheritedSignals& signals);
  ~Survey();

  /// Talks with all servers of the scope at once; returns them in the order of the list. A server
  /// that does not answer takes twice --connect-timeout at most; a cluster's seeds are tried in
  /// turn.
  std::vector<Visit> ask(Scope scope, const MakeTalk& make_talk);
  /// The same for exactly these nodes of one deployment, without following redirections.
  std::vector<Visit> ask_nodes(std::size_t deployment, const std::vector<Endpoint>& nodes,
                               const MakeTalk& make_talk);

 private:
  class Deployment;

  Outside outside() { return {.loop = loop_, .lookups = lookup_cache_, .tls = tls_}; }

  const ServerConfig& servers_;
  const core::Timing timing_;
  os::EventLoop loop_;
  ForkedLookups lookups_;
  LookupCache lookup_cache_;
  Tls* const tls_;
};

}  // namespace redlock::redis
