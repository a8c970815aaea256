// A private path to a shared server, which can be cut without affecting the other clients.
#pragma once

#include <doctest/doctest.h>
#include <sys/socket.h>
#include <sys/un.h>

#include <filesystem>
#include <string>
#include <utility>

#include "base/unique_fd.h"
#include "e2e/compatibility/differential/outage.h"
#include "support/servers/redis_server.h"

namespace redlock::test::differential {

/// A symbolic link to the server's Unix socket. Unlike a real restart, restoring it takes no time
/// on a busy machine, and another test cannot take its port meanwhile.
class ServerLink {
 public:
  /// The clients log in as `user`, with any password. That identifies their connections.
  ServerLink(RedisServer& server, std::string path, std::string user)
      : server_(&server), path_(std::move(path)), user_(std::move(user)) {
    REQUIRE(server.command({"ACL", "SETUSER", user_, "on", "nopass", "~*", "&*", "+@all"}).text ==
            "OK");
    restore();
  }

  std::string url() const { return kScheme + path_; }

  /// Also closes the existing connections.
  void cut(Outage::Kind kind) {
    if (kind == Outage::Kind::silent) listen_silently();
    // A server that shuts down removes its socket.
    point_to(path_ + (kind == Outage::Kind::silent ? ".silent" : ".missing"));
    REQUIRE(server_->command({"CLIENT", "KILL", "USER", user_}).kind == Reply::Kind::integer);
  }

  /// Resets the connections that got no reply, as a host does after a reboot.
  void restore() {
    point_to(server_->socket_url().substr(kScheme.size()));
    silent_.reset();
  }

 private:
  inline static const std::string kScheme = "unix://";

  void point_to(const std::string& target) const {
    std::filesystem::create_symlink(target, path_ + ".new");
    std::filesystem::rename(path_ + ".new", path_);
  }

  void listen_silently() {
    const std::string path = path_ + ".silent";
    sockaddr_un address{};
    address.sun_family = AF_UNIX;
    REQUIRE(path.size() < sizeof address.sun_path);
    path.copy(address.sun_path, path.size());
    silent_.reset(::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0));
    REQUIRE(::bind(silent_.get(), reinterpret_cast<sockaddr*>(&address), sizeof address) == 0);
    REQUIRE(::listen(silent_.get(), SOMAXCONN) == 0);
  }

  RedisServer* server_;
  std::string path_;
  std::string user_;
  UniqueFd silent_;
};

}  // namespace redlock::test::differential
