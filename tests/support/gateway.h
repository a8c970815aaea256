// What stands in front of a redis-server and does not pass on everything: a proxy, or the front end
// of a service. Real replies come from the real server behind it.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "base/unique_fd.h"
#include "support/fake_redis.h"

namespace redlock::test {

/// Runs in a thread of its own until destroyed.
class Gateway {
 public:
  using Command = FakeRedis::Command;
  /// What is passed on instead of a client's command, refusal() among others; nullopt hangs up.
  /// What was passed on before is carried out all the same. `more`: others came right behind it.
  /// Called in the gateway's thread.
  using Rule = std::function<std::optional<Command>(const Command&, bool more)>;

  Gateway(std::uint16_t target, Rule rule);
  Gateway(const Gateway&) = delete;
  Gateway& operator=(const Gateway&) = delete;
  ~Gateway();

  /// redis://127.0.0.1:PORT
  std::string url() const;

  /// A command to which a server replies with this error.
  static Command refusal(const std::string& error);
  /// A Rule: Redis Enterprise's standard hashing policy, under which the last braces of a key
  /// count.
  static std::optional<Command> hash_last_braces(const Command& command, bool more);

 private:
  struct Link;

  void serve();
  void accept_client(std::vector<Link>& links) const;
  bool pass_commands(Link& link) const;

  const std::uint16_t target_;
  const Rule rule_;
  UniqueFd listener_;
  UniqueFd stop_;
  std::uint16_t port_ = 0;
  std::thread thread_;
};

}  // namespace redlock::test
