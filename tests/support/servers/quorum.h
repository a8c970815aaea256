// Several independent Redis servers, used as a quorum.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "support/processes/launch.h"
#include "support/servers/redis_server.h"

namespace redlock::test {

/// N new servers. By default they count towards the quorum immediately (--min-uptime 0).
class Quorum {
 public:
  explicit Quorum(std::size_t size) : Quorum(size, [](std::size_t) { return Options(); }) {}

  using Options = RedisServer::Options;
  /// `options_of` returns the options for each server index.
  Quorum(std::size_t size, const std::function<Options(std::size_t)>& options_of);

  std::size_t size() const { return servers_.size(); }
  std::size_t majority() const { return size() / 2 + 1; }
  /// The number of servers that may fail.
  std::size_t minority() const { return size() - majority(); }
  RedisServer& operator[](std::size_t index) { return *servers_[index]; }

  /// Overrides the URL that clients use for a server, for example to insert a proxy.
  void set_url(std::size_t index, const std::string& url) { urls_[index] = url; }
  /// Leaves --min-uptime at its default.
  void use_default_min_uptime() { min_uptime_ = false; }

  /// -r for each server, and --min-uptime.
  std::vector<std::string> arguments() const;

  /// The value of `key` on each server.
  std::vector<std::optional<std::string>> values(const std::string& key);
  /// The number of servers on which `key` equals `value`, or exists if `value` is empty.
  std::size_t count(const std::string& key, const std::string& value = "");
  /// The value of `key` on a majority of the servers; empty if there is no majority.
  std::string majority_value(const std::string& key);
  /// All keys except fencing counters and histories, each prefixed with its server's index.
  std::string keys_left();
  bool only_records_left() { return keys_left().empty(); }

  /// Calls `action` for the servers in [from, to).
  void each(std::size_t from, std::size_t to, const std::function<void(RedisServer&)>& action);

 private:
  std::vector<std::unique_ptr<RedisServer>> servers_;
  std::vector<std::string> urls_;
  bool min_uptime_ = true;
};

/// redlock-run for these servers, with more arguments.
Launch redlock(const Quorum& quorum, const std::vector<std::string>& args);
/// redlock() with `options`, the name "job", and the probe with `actions` as COMMAND.
Launch probe_job(const Quorum& quorum, const std::vector<std::string>& options,
                 const std::vector<std::string>& actions);

}  // namespace redlock::test
