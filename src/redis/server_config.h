// Which servers hold the lock, and how to connect to them.
#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <vector>

#include "redis/password_source.h"
#include "redis/sentinel.h"
#include "redis/tls.h"
#include "redis/url.h"

namespace redlock::redis {

struct ServerConfig {
  /// One URL for each vote in the quorum; never empty.
  std::vector<Url> urls;
  /// Supplies the password for URLs that have none. It may change during a run.
  PasswordSource password;
  SentinelCredentials sentinel;
  TlsOptions tls;
  /// The number of replicas that must acknowledge a write before the server's vote counts.
  std::int64_t wait_replicas = 0;

  /// Whether any server is a cluster. If so, all servers use the cluster's key names for --slots.
  bool has_cluster() const { return std::ranges::contains(urls, Url::Kind::cluster, &Url::kind); }
  /// Calls Tls::open() if any server uses TLS; otherwise returns nullptr.
  Result<std::unique_ptr<Tls>> open_tls() const {
    if (std::ranges::none_of(urls, &Url::tls)) return std::unique_ptr<Tls>();
    return Tls::open(tls);
  }
};

}  // namespace redlock::redis
