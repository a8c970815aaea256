// A machine on which the README's commands for a server run verbatim. It has its own network, which
// is linked to that of a Sandbox, and its own /etc/redis, /var/lib and /run. sudo, apt and
// systemctl are stubs.
#pragma once

#include <doctest/doctest.h>

#include <cstdlib>
#include <string>

#include "support/manual/sandbox.h"
#include "support/program/lock_run.h"

namespace redlock::test {

class ServerMachine {
 public:
  /// Must precede the first machine.
  static void prepare(const Sandbox& sandbox) {
    sandbox.write("/usr/local/bin/sudo", "#!/bin/sh\nexec \"$@\"\n", 0755);
    sandbox.write("/usr/local/bin/apt", kApt, 0755);
    sandbox.write("/usr/local/bin/systemctl", kSystemctl, 0755);
    REQUIRE(sandbox.launch({"sh", "-ec", kLan}).run().termination == exit_with(0));
  }

  /// A machine without Redis. `number` is unique in the sandbox, and between 2 and 254.
  ServerMachine(const Sandbox& sandbox, int number)
      : sandbox_(sandbox), number_(std::to_string(number)), init_(boot()) {
    init_.run_until([this] { return !init_.out().empty(); });
  }

  std::string address() const { return "192.0.2." + number_; }

  /// The working directory of shell(), which the sandbox and the other machines can also access.
  std::string home() const { return "/srv/machine" + number_; }

  /// Prepares commands that must all succeed.
  Launch shell(const std::string& script) const {
    return sandbox_
        .launch({"nsenter", "-t", std::to_string(init_.pid()), "--net", "--mount", "--root", "--wd",
                 "sh", "-ec", script})
        .env("PATH", "/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin");
  }

  /// Commands for shell(): the server crashes, and the server restarts without its files.
  static constexpr const char* kCrash = "kill -KILL \"$(cat /run/pid)\"";
  static constexpr const char* kLoseData =
      "systemctl stop redis-server; rm -r /var/lib/redis/*; systemctl start redis-server";

 private:
  /// The sandbox's /etc/redis is a link to that of the host.
  static constexpr const char* kLan = R"(
    rm -f /etc/redis
    mkdir /etc/redis
    getent group redis || echo redis:x:60903: >> /etc/group
    getent passwd redis || echo redis:x:60903:60903::/:/bin/false >> /etc/passwd
    ip link add lan type bridge
    ip address add 192.0.2.1/24 dev lan
    ip link set lan up)";

  /// $1 is the machine's number, and $2 the server's executable. Each line in the pipe starts it.
  static constexpr const char* kInit = R"(
    mkdir "/srv/machine$1"
    cd "/srv/machine$1"
    for directory in /etc/redis /var/lib /run; do
      mkdir -p ".$directory"
      mount --bind ".$directory" "$directory"
    done
    ip link set lo up
    ip link add eth0 type veth peer name "machine$1" netns /proc/self/fd/3
    nsenter --net=/proc/self/fd/3 ip link set "machine$1" master lan up
    ip address add "192.0.2.$1/24" dev eth0
    ip link set eth0 up
    mkfifo /run/start
    exec 4<> /run/start
    echo ready
    while read -r _ <&4; do
      sh -c 'echo $$ > /run/pid; exec "$0" /etc/redis/redis.conf' "$2" || :
      rm /run/pid
    done)";

  /// Writes the relevant settings of Debian's package. The default delay of a copy is 5 s; 1 s
  /// still exposes a step that does not wait for it. Without TIME, the hosts can use VirtualTime.
  static constexpr const char* kApt = R"(#!/bin/sh -e
    [ "$1" = install ] || exit 0
    mkdir /var/lib/redis
    printf '%s\n' 'bind 127.0.0.1 -::1' 'protected-mode yes' 'appendonly no' \
      'dir /var/lib/redis' 'logfile /run/log' 'repl-diskless-sync-delay 1' \
      'rename-command TIME ""' > /etc/redis/redis.conf
    systemctl start redis-server)";

  static constexpr const char* kSystemctl = R"sh(#!/bin/sh -e
    cd /run
    case $1 in stop | disable | restart)
      if [ -e pid ]; then kill "$(cat pid)"; fi
      while [ -e pid ]; do sleep 0.05; done
    esac
    case $1 in start | enable | restart)
      [ -e pid ] || echo > start
      until redis-cli PING 2>&1 | grep -Eq 'PONG|NOAUTH'; do sleep 0.05; done
    esac)sh";

  Run boot() const {
    const char* const program = std::getenv("RR_REDIS_SERVER");
    return sandbox_
        .launch({"sh", "-c", R"(exec "$@" 3< /proc/self/ns/net)", "sh", "unshare", "--net",
                 "--mount", "sh", "-ec", kInit, "sh", number_,
                 program == nullptr ? "redis-server" : program})
        .start();
  }

  const Sandbox& sandbox_;
  const std::string number_;
  Run init_;
};

}  // namespace redlock::test
