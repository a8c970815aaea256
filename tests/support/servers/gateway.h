// A command filter in front of a real redis-server, to emulate proxies and managed services.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "base/unique_fd.h"
#include "support/servers/fake_redis.h"

namespace redlock::test {

/// Runs in its own thread until destroyed.
class Gateway {
 public:
  using Command = FakeRedis::Command;
  /// Maps a client's command to the one to forward, such as a failing_command(). nullopt closes the
  /// connection; commands already forwarded are still executed. `more` is true if pipelined input
  /// follows. Called in the gateway's thread.
  using Rule = std::function<std::optional<Command>(const Command&, bool more)>;

  Gateway(std::uint16_t target, Rule rule);
  Gateway(const Gateway&) = delete;
  Gateway& operator=(const Gateway&) = delete;
  ~Gateway();

  /// redis://127.0.0.1:PORT
  std::string url() const;

  /// A command to which a server replies with this error.
  static Command failing_command(const std::string& error);
  /// A Rule for Redis Enterprise's standard hashing policy, which uses a key's last hash tag.
  static std::optional<Command> use_last_hash_tag(const Command& command, bool more);

 private:
  struct Link;

  void serve();
  void accept_client(std::vector<Link>& links) const;
  bool forward_commands(Link& link) const;

  const std::uint16_t target_;
  const Rule rule_;
  UniqueFd listener_;
  UniqueFd stop_;
  std::uint16_t port_ = 0;
  std::thread thread_;
};

}  // namespace redlock::test
