// Queries all Sentinels in parallel for the master's address, so that failed ones cause no delay.
// The majority decides, because a partitioned Sentinel may report an old master.
// https://redis.io/docs/latest/develop/reference/sentinel-clients/
#pragma once

#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/time.h"
#include "os/event_loop.h"
#include "redis/endpoint.h"
#include "redis/query.h"
#include "redis/session.h"
#include "redis/url.h"

namespace redlock::redis {

/// Credentials for the Sentinels. If there are none and a Sentinel requires authentication, those
/// of the URL are used.
struct SentinelCredentials {
  std::string user;
  std::optional<std::string> password;
};

SessionOptions sentinel_session_options(const Url& url, const SentinelCredentials& credentials);
/// The reason why a Sentinel of `url` has failed, with the advice that applies to Sentinels.
std::string sentinel_failure_text(const Failure& failure, const Url& url);
Command master_address_request(const Url& url);
/// The request for the state and the settings of the master of `url`.
Command master_state_request(const Url& url);
/// One field of the reply to master_state_request(); empty if it is missing or after an error.
std::string master_field(const Reply& state, std::string_view name);
/// The replicas in a reply to SENTINEL REPLICAS that a failover can promote.
std::vector<Endpoint> promotable_replicas(const Reply& replicas);

class Sentinels {
 public:
  /// How many Sentinels must reply before the query ends. A grace period is a short extra wait.
  enum class Need {
    any,       ///< a majority that agrees, or the first reply and a grace period
    majority,  ///< a majority that agrees and a grace period, or all replies
    all,       ///< all, or the first and a grace period: only the leader sees a failover early
  };
  struct Found {
    /// The masters that were reported, the one with the most votes first. If empty, see `failure`.
    std::vector<Endpoint> masters = {};
    /// A majority of all Sentinels reports the first of `masters`.
    bool agreed = false;
    /// Some Sentinel is replacing the first of `masters`, or has replaced it. Never set with
    /// Need::any, which does not ask for the state of the master.
    bool superseded = false;
    Failure failure = {};
  };
  /// Receives the result, from the event loop. The query has ended by then, so it may call start().
  using Done = std::function<void(const Found&)>;

  /// `url` must outlive this object.
  Sentinels(const IoContext& io, const Url& url, SentinelCredentials credentials, Done done);

  /// Starts a new query. The timeout applies to each step.
  void start(Duration timeout, Need need);
  Need need() const { return need_; }
  /// Cancels the query without calling `done`.
  void stop();
  bool in_progress() const { return !votes_.empty(); }
  /// The errors or timeout messages of the Sentinels that have not reported a master.
  std::string pending() const { return found().failure.reason; }

 private:
  struct Vote {
    std::unique_ptr<Query> query;
    bool finished = false;
    std::optional<Endpoint> master = {};
    /// The Sentinel's config-epoch for the master, and whether it is promoting a replica.
    std::uint64_t epoch = 0;
    bool promotes = false;
    /// Why `master` is not set.
    Failure failure = {};
  };

  void parse_address(Vote& vote, const Reply& reply) const;
  static void parse_state(Vote& vote, const Reply& state);
  bool is_superseded(const Endpoint& master) const;
  void check_complete();
  void finish();
  Found found() const;

  const IoContext io_;
  const Url& url_;
  const SentinelCredentials credentials_;
  const Done done_;
  Need need_ = Need::any;
  TimePoint started_at_;
  /// The end of the grace period for the remaining Sentinels.
  os::Alarm grace_timer_;
  std::list<Vote> votes_;
};

}  // namespace redlock::redis
