// A real master with replicas, monitored by three Sentinels.
#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <vector>

#include "support/base/wait.h"
#include "support/servers/redis_server.h"

namespace redlock::test {

/// Ready for a failover when the constructor returns.
class SentinelGroup {
 public:
  struct Options {
    std::size_t replicas = 2;
    /// Password of the master and its replicas.
    std::string password{};
    std::string sentinel_password{};
  };

  SentinelGroup() : SentinelGroup(Options()) {}
  explicit SentinelGroup(Options options);

  /// redis+sentinel://USERINFO@..., all three Sentinels.
  std::string url(const std::string& userinfo = "") const;
  RedisServer& server(std::size_t index) { return *servers_[index]; }
  RedisServer& sentinel(std::size_t index) { return *sentinels_[index]; }
  /// The current master according to the Sentinels.
  RedisServer& master();
  /// Enables automatic failover. It is off initially, since a healthy master can time out under
  /// load.
  void allow_failover() { set_down_after(kShortDownAfter); }
  /// Sets down-after-milliseconds on all Sentinels.
  void set_down_after(milliseconds timeout);
  /// Allows one failover and waits until a server other than `old` has been promoted.
  RedisServer& next_master(const RedisServer& old);
  /// Waits until all Sentinels report `master`.
  void wait_for_agreement(const RedisServer& master);

  /// The master name in the Sentinel configuration.
  static constexpr const char* kName = "locks";

 private:
  /// Values of down-after-milliseconds.
  static constexpr milliseconds kShortDownAfter{700};
  static constexpr milliseconds kLongDownAfter{120'000};

  /// HOST:PORT of the master according to `sentinel`.
  std::string reported_master(RedisServer& sentinel) const;

  std::vector<std::unique_ptr<RedisServer>> servers_;
  std::vector<std::unique_ptr<RedisServer>> sentinels_;
};

}  // namespace redlock::test
