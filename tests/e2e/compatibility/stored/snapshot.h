// A copy of everything that a program has stored, and its form in a fixture.
#pragma once

#include <doctest/doctest.h>

#include <chrono>
#include <cstdint>
#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "base/text.h"
#include "support/servers/redis_server.h"

namespace redlock::test::stored {

/// The real time, in milliseconds since the epoch.
inline long long real_time_ms() {
  return std::chrono::system_clock::now().time_since_epoch() / milliseconds(1);
}

struct Key {
  std::string name;
  /// As TYPE reports it: "string" or "zset".
  std::string type;
  /// For a sorted set, `SCORE MEMBER` for each member, separated by spaces.
  std::string value;
  /// As PTTL reports it: -1 if the key does not expire.
  long long ttl_ms = -1;

  /// Stores the key as if its TTL had been read at `read_at_ms`, which is a real_time_ms().
  void store_on(RedisServer& server, long long read_at_ms) const {
    std::vector<std::string> command{"SET", name, value};
    if (type == "zset") {
      command = {"ZADD", name};
      for (const std::string_view word : split_words(value)) command.emplace_back(word);
    }
    REQUIRE(server.command(command).kind != Reply::Kind::error);

    if (ttl_ms >= 0) server.command({"PEXPIREAT", name, std::to_string(read_at_ms + ttl_ms)});
  }
};

inline std::vector<Key> read_keys(RedisServer& server) {
  std::vector<Key> keys;
  for (const std::string& name : server.keys()) {
    Key key{name, server.command({"TYPE", name}).text, "", server.pttl(name)};
    if (key.type == "zset") {
      const Reply set = server.command({"ZRANGE", name, "0", "-1", "WITHSCORES"});
      for (std::size_t i = 0; i < set.elements.size(); i += 2)
        key.value += (i == 0 ? "" : " ") + set.elements[i + 1].text + " " + set.elements[i].text;
    } else {
      key.value = server.get(name).value();
    }
    keys.push_back(key);
  }
  return keys;
}

struct Snapshot {
  /// When the TTLs were read, in seconds since the epoch by the clock of the program.
  std::int64_t time = 0;
  std::vector<Key> keys = {};
  /// The content of the program's --metrics-file, if it had one.
  std::string metrics = {};
};

inline nlohmann::json to_fixture(const Snapshot& snapshot) {
  nlohmann::json json{{"time", snapshot.time}, {"keys", nlohmann::json::object()}};
  for (const Key& key : snapshot.keys)
    json["keys"][key.name] = {{"type", key.type}, {"value", key.value}, {"ttl_ms", key.ttl_ms}};
  if (!snapshot.metrics.empty()) json["metrics"] = snapshot.metrics;
  return json;
}

inline Snapshot from_fixture(const nlohmann::json& json) {
  Snapshot snapshot{.time = json.at("time"), .metrics = json.value("metrics", "")};
  for (const auto& [name, key] : json.at("keys").items())
    snapshot.keys.push_back({name, key.at("type"), key.at("value"), key.at("ttl_ms")});
  return snapshot;
}

}  // namespace redlock::test::stored
