// Asks all Sentinels at once where a master is now, so that dead ones cost no time. Believes the
// majority, since a Sentinel that is cut off may name an old master.
// https://redis.io/docs/latest/develop/reference/sentinel-clients/
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/time.h"
#include "core/node_io.h"
#include "os/event_loop.h"
#include "redis/endpoint.h"
#include "redis/query.h"
#include "redis/session.h"
#include "redis/url.h"

namespace redlock::redis {

/// Credentials for the Sentinels themselves. If there are none and a Sentinel wants some, it gets
/// those of the URL.
struct SentinelLogin {
  std::string user;
  std::optional<std::string> password;
};

/// For a session with one of the Sentinels of `url`.
Login login_to_sentinel(const Url& url, const SentinelLogin& login);
/// The request for the address of the master of `url`.
Command master_address_request(const Url& url);
/// The request for the state and the settings of that master.
Command master_state_request(const Url& url);
/// One field of its reply; empty if the field is missing or the reply is an error.
std::string master_field(const Reply& state, std::string_view name);

class Sentinels {
 public:
  /// Which replies are waited for.
  enum class Need {
    any,       ///< the others get a moment after the first, unless a majority agrees
    majority,  ///< a majority that agrees and then briefly the others, or all
    all,       ///< the others always get a moment, because only its leader knows of a new failover
  };
  struct Found {
    /// The one that most Sentinels name comes first; if there is none, see `failure`.
    std::vector<Endpoint> masters = {};
    /// A majority of all Sentinels names the first one.
    bool agreed = false;
    /// Some Sentinel is replacing the first one, or has replaced it. Not read for Need::any.
    bool superseded = false;
    core::Outcome failure = {};
  };
  /// Called from the event loop, as the last thing it does.
  using Done = std::function<void(const Found&)>;

  /// `url` must outlive it.
  Sentinels(const Outside& outside, const Url& url, SentinelLogin login, Done done);
  ~Sentinels();

  /// Asks all of them again, with `limit` for each step.
  void start(Duration limit, Need need);
  /// Of the last start().
  Need need() const { return need_; }
  /// Ends without a result.
  void stop();
  bool asking() const { return !inquiries_.empty(); }
  /// Why those that have not named a master have not, so far.
  std::string pending() const { return found().failure.reason; }

 private:
  /// What one of them says.
  struct Inquiry {
    std::unique_ptr<Query> query;
    bool over = false;
    std::optional<Endpoint> master = {};
    /// The version of its configuration, and whether it is promoting a replica.
    std::uint64_t epoch = 0;
    bool promotes = false;
    /// Why it has not named one.
    core::Outcome failure = {};
  };

  void note(Inquiry& inquiry, const Reply& answer) const;
  static void parse_state(Inquiry& inquiry, const Reply& state);
  bool is_superseded(const Endpoint& master) const;
  void judge();
  void finish();
  Found found() const;

  const Outside outside_;
  const Url& url_;
  const SentinelLogin login_;
  const Done done_;
  Need need_ = Need::any;
  TimePoint started_at_;
  /// Set when the first Sentinel has named a master: how long the others are waited for.
  os::Alarm patience_;
  std::vector<std::unique_ptr<Inquiry>> inquiries_;
};

}  // namespace redlock::redis
