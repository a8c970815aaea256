// A Redis Cluster of real servers, with step-by-step slot migration.
#pragma once

#include <cstddef>
#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "support/servers/redis_server.h"

namespace redlock::test {

/// The constructor returns when all slots are served and all replicas are in sync.
class Cluster {
 public:
  explicit Cluster(std::size_t masters, std::size_t replicas_per_master = 0)
      : Cluster(masters, replicas_per_master, [](std::size_t) { return RedisServer::Options(); }) {}
  /// `options_of` returns the options for each node index.
  Cluster(std::size_t masters, std::size_t replicas_per_master,
          const std::function<RedisServer::Options(std::size_t)>& options_of);

  std::size_t size() const { return nodes_.size(); }
  RedisServer& node(std::size_t index) { return *nodes_[index]; }
  /// redis+cluster://USERINFO@HOST:PORT of one node.
  std::string url(std::size_t index = 0, const std::string& userinfo = "") const;

  /// The master that owns the slot of `key`, according to CLUSTER SLOTS.
  RedisServer& owner(const std::string& key);
  /// A master that does not own the slot of `key`.
  RedisServer& non_owner(const std::string& key);
  /// Waits until the slot's owner is no longer `old`, which may be down.
  RedisServer& next_owner(const std::string& key, const RedisServer& old);

  /// The steps of `redis-cli --cluster reshard` for one slot: mark it as migrating, migrate keys,
  /// and assign it to the new owner.
  void begin_migration(const std::string& key, RedisServer& to);
  void migrate_key(const std::string& key, RedisServer& to);
  void finish_migration(const std::string& key, RedisServer& to);

 private:
  static std::string id(RedisServer& node);
  std::string slot(const std::string& key);

  std::deque<ReservedPort> bus_ports_;
  std::vector<std::unique_ptr<RedisServer>> nodes_;
};

}  // namespace redlock::test
