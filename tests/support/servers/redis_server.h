// A redis-server with its own loopback port and directory, and no persistence by default. It is
// killed when the object is destroyed or the test runner dies. The environment variable
// RR_REDIS_SERVER selects another executable, such as Valkey.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "support/base/temp_dir.h"
#include "support/base/wait.h"

struct redisContext;

namespace redlock::test {

/// A simplified reply. `text` holds bulk strings, status replies and error messages.
struct Reply {
  enum class Kind { nil, text, integer, array, error, none };
  Kind kind = Kind::none;  ///< none: no reply was received
  std::string text;
  long long integer = 0;
  std::vector<Reply> elements;
};

/// A loopback port that is bound but not listening, so connections to it are refused. A server
/// that sets SO_REUSEADDR, as Redis does, can listen on it. Keep the object for as long as the
/// number is in use, or the kernel may assign the port to another test.
class ReservedPort {
 public:
  ReservedPort();
  ReservedPort(const ReservedPort&) = delete;
  ReservedPort& operator=(const ReservedPort&) = delete;
  ~ReservedPort();

  std::uint16_t number() const { return number_; }

 private:
  int fd_ = -1;
  std::uint16_t number_ = 0;
};

/// The constructor waits until the server is ready, and fails the test if it does not start.
class RedisServer {
 public:
  struct Options {
    /// Additional redis-server arguments, such as {"--maxmemory", "10mb"}.
    std::vector<std::string> arguments{};
    /// Sets requirepass; command() authenticates with it.
    std::string password{};
    /// 0 selects a free port, which stays reserved while the server is stopped.
    std::uint16_t port = 0;
    /// Bind addresses; url() uses the first.
    std::vector<std::string> addresses{"127.0.0.1"};
    /// Command prefix, such as nsenter.
    std::vector<std::string> under{};
    /// If not empty, runs a Sentinel, which stores no keys, with these configuration lines.
    std::vector<std::string> sentinel{};
    /// Persists every write before replying, so that the data survives restart().
    bool persistent = false;
  };

  RedisServer() : RedisServer(Options()) {}
  explicit RedisServer(Options options);
  RedisServer(const RedisServer&) = delete;
  RedisServer& operator=(const RedisServer&) = delete;
  ~RedisServer();

  std::uint16_t port() const { return port_; }
  pid_t pid() const { return pid_; }
  /// HOST:PORT, as in redlock-run's messages.
  std::string name() const;
  /// redis://HOST:PORT, without the password.
  std::string url() const;
  /// unix:///PATH, reachable from every network namespace.
  std::string socket_url() const;
  /// url() with `userinfo` ("user:password") and `path` ("/3").
  std::string url(const std::string& userinfo, const std::string& path = "") const;

  /// Sends SIGSTOP: the kernel still accepts connections, but the server does not reply.
  void pause();
  /// Like pause(), and returns the time at which `key` will expire, as in boottime_ns(). A separate
  /// PTTL would miss a renewal that arrives before the signal.
  std::int64_t pause_and_get_expiry(const std::string& key);
  void resume();
  void kill9();
  /// Sends SIGTERM and waits for the server to exit.
  void stop();
  /// Restarts a stopped or killed server on the same port, with its persisted data, if any.
  void restart();
  /// Like restart(), but discards persisted data.
  void restart_empty();
  /// Like restart_empty(), with more redis-server arguments for this start.
  void restart_empty_with(const std::vector<std::string>& arguments);
  /// Suspends all clients for `duration`, including the test's own connection.
  void pause_clients(milliseconds duration);
  /// Closes all connections except the test's own.
  void disconnect_clients();

  /// Sends a command on the test's own connection, reconnecting if necessary.
  Reply command(const std::vector<std::string>& args);

  std::optional<std::string> get(const std::string& key);
  void set(const std::string& key, const std::string& value);
  void set_px(const std::string& key, const std::string& value, long long ms);
  void del(const std::string& key);
  bool exists(const std::string& key);
  /// Milliseconds; -1 without expiry, -2 without key.
  long long pttl(const std::string& key);
  /// All keys, sorted.
  std::vector<std::string> keys();
  /// How often clients have called `command` since the last reset_counters().
  long long calls(const std::string& command);
  /// Calls of EVAL, EVALSHA and FCALL together: the requests of lock clients.
  long long script_calls();
  void reset_counters();
  /// The value of `field` in INFO `section`.
  std::string info(const std::string& section, const std::string& field);
  /// The number of replicas that this master reports as online. A replica reports its link as up
  /// slightly earlier, before the master counts it in ROLE and WAIT.
  std::size_t online_replicas();
  /// The number of connected clients, excluding the test's own connection.
  long long other_clients();

 private:
  bool launch();
  void require_start();
  void terminate(int signal);
  bool connect();
  std::string sentinel_file() const;
  std::vector<std::string> command_line() const;

  struct ContextDeleter {
    void operator()(redisContext* context) const;
  };

  Options options_;
  TempDir directory_;
  std::optional<ReservedPort> reserved_port_;
  std::uint16_t port_ = 0;
  pid_t pid_ = -1;
  std::unique_ptr<redisContext, ContextDeleter> connection_;
};

}  // namespace redlock::test
