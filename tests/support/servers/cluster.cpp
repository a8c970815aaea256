#include "support/servers/cluster.h"

#include <doctest/doctest.h>

#include <algorithm>

#include "support/base/wait.h"

namespace redlock::test {
namespace {

constexpr int kSlots = 16384;

void require_ok(RedisServer& node, const std::vector<std::string>& args) {
  const Reply reply = node.command(args);
  REQUIRE_MESSAGE(reply.text == "OK", reply.text);
}

}  // namespace

Cluster::Cluster(std::size_t masters, std::size_t replicas_per_master,
                 const std::function<RedisServer::Options(std::size_t)>& options_of) {
  const std::size_t count = masters * (1 + replicas_per_master);
  for (std::size_t i = 0; i < count; ++i) {
    RedisServer::Options options = options_of(i);
    const std::string bus_port = std::to_string(bus_ports_.emplace_back().number());
    options.arguments.insert(options.arguments.end(),
                             {"--cluster-enabled", "yes", "--cluster-port", bus_port,
                              "--cluster-node-timeout", "1500", "--repl-diskless-sync-delay", "0"});
    nodes_.push_back(std::make_unique<RedisServer>(std::move(options)));
    require_ok(node(i), {"CLUSTER", "SET-CONFIG-EPOCH", std::to_string(i + 1)});
    if (i > 0) {
      require_ok(node(0),
                 {"CLUSTER", "MEET", "127.0.0.1", std::to_string(node(i).port()), bus_port});
    }
  }
  for (std::size_t i = 0; i < masters; ++i) {
    const auto bound = [masters](std::size_t n) {
      return static_cast<int>(n) * kSlots / static_cast<int>(masters);
    };
    require_ok(node(i), {"CLUSTER", "ADDSLOTSRANGE", std::to_string(bound(i)),
                         std::to_string(bound(i + 1) - 1)});
  }
  const auto all_agree = [&](RedisServer& each) {
    const std::string seen = each.command({"CLUSTER", "INFO"}).text;
    return seen.contains("cluster_state:ok") &&
           seen.contains("cluster_known_nodes:" + std::to_string(count));
  };
  for (const auto& each : nodes_) {
    REQUIRE(wait_until([&] { return all_agree(*each); }));
  }
  for (std::size_t i = masters; i < count; ++i) {
    require_ok(node(i), {"CLUSTER", "REPLICATE", id(node(i % masters))});
  }
  for (std::size_t i = masters; i < count; ++i) {
    REQUIRE(wait_until([&] { return node(i).info("replication", "master_link_status") == "up"; }));
  }
  for (std::size_t i = 0; i < masters; ++i) {
    REQUIRE(wait_until([&] { return node(i).online_replicas() == replicas_per_master; }));
  }
}

std::string Cluster::url(std::size_t index, const std::string& userinfo) const {
  return "redis+cluster://" + (userinfo.empty() ? "" : userinfo + "@") + nodes_[index]->name();
}

std::string Cluster::id(RedisServer& node) {
  return node.command({"CLUSTER", "MYID"}).text;
}

std::string Cluster::slot(const std::string& key) {
  for (const auto& each : nodes_) {
    const Reply reply = each->command({"CLUSTER", "KEYSLOT", key});
    if (reply.kind == Reply::Kind::integer) return std::to_string(reply.integer);
  }
  FAIL("no cluster node is reachable");
  return {};
}

RedisServer& Cluster::owner(const std::string& key) {
  const long long wanted = std::stoll(slot(key));
  for (const auto& queried : nodes_) {
    for (const Reply& range : queried->command({"CLUSTER", "SLOTS"}).elements) {
      if (wanted < range.elements[0].integer || wanted > range.elements[1].integer) continue;
      const long long port = range.elements[2].elements[1].integer;
      for (const auto& each : nodes_) {
        if (each->port() == port) return *each;
      }
    }
  }
  FAIL("no node owns the slot of " << key);
  return *nodes_[0];
}

RedisServer& Cluster::non_owner(const std::string& key) {
  const RedisServer& known = owner(key);
  for (const auto& each : nodes_) {
    if (each.get() != &known && each->info("replication", "role") == "master") return *each;
  }
  FAIL("the cluster has only one master");
  return *nodes_[0];
}

RedisServer& Cluster::next_owner(const std::string& key, const RedisServer& old) {
  REQUIRE(wait_until([&] { return &owner(key) != &old; }));
  return owner(key);
}

void Cluster::begin_migration(const std::string& key, RedisServer& to) {
  RedisServer& from = owner(key);
  require_ok(to, {"CLUSTER", "SETSLOT", slot(key), "IMPORTING", id(from)});
  require_ok(from, {"CLUSTER", "SETSLOT", slot(key), "MIGRATING", id(to)});
}

void Cluster::migrate_key(const std::string& key, RedisServer& to) {
  require_ok(owner(key), {"MIGRATE", "127.0.0.1", std::to_string(to.port()), key, "0", "5000"});
}

void Cluster::finish_migration(const std::string& key, RedisServer& to) {
  RedisServer& from = owner(key);
  require_ok(to, {"CLUSTER", "SETSLOT", slot(key), "NODE", id(to)});
  require_ok(from, {"CLUSTER", "SETSLOT", slot(key), "NODE", id(to)});
  REQUIRE(wait_until([&] { return &owner(key) == &to; }));
}

}  // namespace redlock::test
