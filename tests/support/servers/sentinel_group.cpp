#include "support/servers/sentinel_group.h"

#include <doctest/doctest.h>

#include <algorithm>

namespace redlock::test {
namespace {

/// The value of `field` in a reply of alternating names and values.
std::string value_of(const Reply& reply, const std::string& field) {
  for (std::size_t i = 0; i + 1 < reply.elements.size(); i += 2) {
    if (reply.elements[i].text == field) return reply.elements[i + 1].text;
  }
  return {};
}

}  // namespace

SentinelGroup::SentinelGroup(Options options) {
  std::vector<std::string> common{"--repl-diskless-sync-delay", "0", "--repl-ping-replica-period",
                                  "1"};
  if (!options.password.empty()) {
    common.insert(common.end(), {"--masterauth", options.password});
  }
  for (std::size_t i = 0; i <= options.replicas; ++i) {
    std::vector<std::string> arguments = common;
    if (i > 0) {
      arguments.insert(arguments.end(),
                       {"--replicaof", "127.0.0.1", std::to_string(servers_[0]->port())});
    }
    servers_.push_back(std::make_unique<RedisServer>(
        RedisServer::Options{.arguments = arguments, .password = options.password}));
  }
  // Wait before starting the Sentinels: they discover replicas at startup, then only every 10 s.
  REQUIRE(wait_until([&] { return server(0).online_replicas() == options.replicas; }));
  const std::string name = kName;
  std::vector<std::string> lines{
      "sentinel monitor " + name + " 127.0.0.1 " + std::to_string(server(0).port()) + " 2",
      "sentinel down-after-milliseconds " + name + " " + std::to_string(kLongDownAfter.count()),
      "sentinel failover-timeout " + name + " 3000"};
  if (!options.password.empty()) {
    lines.push_back("sentinel auth-pass " + name + " " + options.password);
  }
  for (int i = 0; i < 3; ++i) {
    sentinels_.push_back(std::make_unique<RedisServer>(
        RedisServer::Options{.password = options.sentinel_password, .sentinel = lines}));
  }
  for (const auto& each : sentinels_) {
    REQUIRE(wait_until([&] {
      const Reply seen = each->command({"SENTINEL", "MASTER", name});
      return value_of(seen, "num-slaves") == std::to_string(options.replicas) &&
             value_of(seen, "num-other-sentinels") == "2";
    }));
  }
}

std::string SentinelGroup::url(const std::string& userinfo) const {
  std::string hosts;
  for (const auto& each : sentinels_) hosts += (hosts.empty() ? "" : ",") + each->name();
  return "redis+sentinel://" + (userinfo.empty() ? "" : userinfo + "@") + hosts + "/" + kName;
}

std::string SentinelGroup::reported_master(RedisServer& sentinel) const {
  const Reply address = sentinel.command({"SENTINEL", "GET-MASTER-ADDR-BY-NAME", kName});
  if (address.elements.size() != 2) return {};
  return address.elements[0].text + ":" + address.elements[1].text;
}

RedisServer& SentinelGroup::master() {
  for (const auto& sentinel : sentinels_) {
    const std::string reported = reported_master(*sentinel);
    for (const auto& each : servers_) {
      if (each->name() == reported) return *each;
    }
  }
  FAIL("no Sentinel reports a master");
  return *servers_[0];
}

void SentinelGroup::set_down_after(milliseconds timeout) {
  for (const auto& sentinel : sentinels_) {
    const Reply reply = sentinel->command(
        {"SENTINEL", "SET", kName, "down-after-milliseconds", std::to_string(timeout.count())});
    REQUIRE(reply.text == "OK");
  }
}

void SentinelGroup::wait_for_agreement(const RedisServer& master) {
  REQUIRE(wait_until([&] {
    return std::all_of(sentinels_.begin(), sentinels_.end(), [&](const auto& sentinel) {
      return reported_master(*sentinel) == master.name();
    });
  }));
}

RedisServer& SentinelGroup::next_master(const RedisServer& old) {
  allow_failover();
  REQUIRE(wait_until([&] {
    RedisServer& now = master();
    return &now != &old && now.info("replication", "role") == "master";
  }));
  set_down_after(kLongDownAfter);
  return master();
}

}  // namespace redlock::test
