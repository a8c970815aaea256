// An environment in which the documented recipes run verbatim: lock-server is a Redis server on the
// default port, redlock-run is installed as in the README, and user programs are stubs.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "support/base/temp_dir.h"
#include "support/processes/launch.h"
#include "support/servers/redis_server.h"

namespace redlock::test {

/// An unprivileged user in the group that may read the configuration file.
inline const std::string kGroupMember = "app";

/// Runs the calling test case twice, and returns "root" and kGroupMember in turn.
std::string root_and_group_member();

/// Has a private network, /etc, /srv, /usr/local and sendmail; the rest is shared with the host.
/// Requires root, ip (iproute2), nsenter, setpriv and unshare (util-linux).
class Sandbox {
 public:
  /// Without a configuration file, and with a server that has no password.
  Sandbox();
  /// With the server password and the configuration file of the README. launch() runs as `user`.
  explicit Sandbox(const std::string& user);
  Sandbox(const Sandbox&) = delete;
  Sandbox& operator=(const Sandbox&) = delete;
  ~Sandbox();

  /// lock-server, at 127.0.0.1:6379 in the sandbox.
  RedisServer& server() { return *server_; }
  const std::string& password() const { return password_; }
  const std::string& user() const { return user_; }
  /// Options for an additional server at `address`.
  RedisServer::Options server_at(const std::string& address) const;

  /// Command prefix that runs a program in the sandbox as root.
  std::vector<std::string> command_prefix() const;
  /// Command prefix, for use inside the sandbox, that changes from root to user().
  std::vector<std::string> user_prefix() const;
  /// Prepares a program or a shell script to run as user() in /srv, which all users can write.
  Launch launch(const std::vector<std::string>& argv) const;
  Launch shell(const std::string& script) const { return launch({"sh", "-c", script}); }

  /// Writes a file in /etc, /srv or /usr/local, or a new file in /usr/sbin.
  void write(const std::string& path, const std::string& content, int mode = 0644) const;
  void remove(const std::string& path) const;
  std::string read(const std::string& path) const { return read_file(dir_.path() + path); }
  bool exists(const std::string& path) const { return test::exists(dir_.path() + path); }
  /// Installs a stub program that only logs its invocation; see ran().
  void install_stub(const std::string& path) const;
  /// One line per stub invocation: "LOCK_NAME: PROGRAM [ARGUMENT]...". Calls forbid_retry() if
  /// more lines are repeated than allow_repeats() has declared.
  std::string ran() const;
  /// All input passed to sendmail, without soft line breaks.
  std::string mail() const;

 private:
  void start();
  void add_accounts() const;

  std::string user_ = "root";
  std::string password_;
  TempDir dir_;
  std::unique_ptr<Run> namespace_;
  std::unique_ptr<RedisServer> server_;
};

}  // namespace redlock::test
