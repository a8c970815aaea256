// Host name resolution: multiple addresses, changing addresses and unresponsive name servers. A
// mount namespace gives each job its own /etc/hosts and /etc/resolv.conf.
#include <arpa/inet.h>
#include <doctest/doctest.h>
#include <netinet/in.h>
#include <sys/socket.h>

#include <fstream>
#include <string>
#include <vector>

#include "support/processes/process.h"
#include "support/program/lock_run.h"
#include "support/runner/requirements.h"
#include "support/servers/sentinel_group.h"

namespace redlock::test {
namespace {

/// A name server on a loopback address. It replies only within reply().
class NameServer {
 public:
  static constexpr const char* kFirst = "127.0.53.53";
  static constexpr const char* kSecond = "127.0.53.54";

  explicit NameServer(const char* ip) : socket_(::socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0)) {
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_port = htons(53);
    REQUIRE(::inet_pton(AF_INET, ip, &address.sin_addr) == 1);
    REQUIRE_MESSAGE(
        ::bind(socket_.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0,
        "listening on port 53 requires root");
  }

  /// Replies to one pending query, if any: every name has the address 127.0.0.1 (RFC 1035, 4.1).
  void reply() const {
    using namespace std::string_literals;
    std::string packet(512, '\0');
    sockaddr from{};
    socklen_t length = sizeof from;
    const ssize_t size =
        ::recvfrom(socket_.get(), packet.data(), packet.size(), MSG_DONTWAIT, &from, &length);
    if (size <= 0) return;
    packet.resize(static_cast<std::size_t>(size));
    packet.replace(2, 2, "\x81\x80");     // a response without an error
    if (packet.ends_with("\0\1\0\1"s)) {  // type A, class IN
      packet[7] = 1;                      // one answer
      packet += "\xc0\x0c\0\1\0\1\0\0\0\0\0\4\x7f\0\0\1"s;
    }
    CHECK(::sendto(socket_.get(), packet.data(), packet.size(), 0, &from, length) > 0);
  }

 private:
  UniqueFd socket_;
};

class HostsFile {
 public:
  HostsFile() {
    set_entries("");
    dir_.write("resolv.conf", std::string("nameserver ") + NameServer::kFirst + "\nnameserver " +
                                  NameServer::kSecond + "\n");
  }
  /// Rewrites the file in place, because it is bind-mounted.
  void set_entries(const std::string& lines) {
    std::ofstream(dir_.file("hosts"), std::ios::trunc) << "127.0.0.1 localhost\n" << lines;
  }
  std::vector<std::string> wrapper() const {
    const std::string mount = "mount --bind '" + dir_.file("hosts") +
                              "' /etc/hosts && mount --bind '" + dir_.file("resolv.conf") +
                              "' /etc/resolv.conf && exec \"$@\"";
    return {"unshare", "--mount", "--propagation", "private", "sh", "-c", mount, "sh"};
  }

 private:
  TempDir dir_;
};

std::string url(const RedisServer& server) {
  return "redis://locks.test:" + std::to_string(server.port());
}

TEST_CASE("the addresses of a host name are tried until one connects") {
  SKIP_UNLESS(is_privileged());
  RedisServer server;
  HostsFile names;
  names.set_entries("127.0.0.7 locks.test\n127.0.0.8 locks.test\n127.0.0.1 locks.test\n");
  CHECK_EXIT(redlock({"-r", url(server), "job", "true"}).under(names.wrapper()).run(),
             exit_with(0));
}

/// Two servers on one port, and the name locks.test for the addresses of both.
struct TwoServers {
  explicit TwoServers(const std::vector<std::string>& arguments = {})
      : first({.arguments = arguments, .addresses = {"127.0.0.1", "127.0.0.3"}}),
        second({.arguments = arguments, .port = first.port(), .addresses = {"127.0.0.2"}}) {
    names.set_entries("127.0.0.1 locks.test\n127.0.0.2 locks.test\n");
  }

  ProcessResult check() const {
    return redlock({"-r", url(first), "--check", "--json"}).under(names.wrapper()).run();
  }
  void expect_approval() const {
    const ProcessResult result = check();
    CHECK_MESSAGE(!contains(result.out, " leads to "), result.out);
  }

  RedisServer first;
  RedisServer second;
  HostsFile names;
};

TEST_CASE("--check fails if a host name leads to two unrelated masters") {
  SKIP_UNLESS(is_privileged());
  TwoServers site;
  const ProcessResult result = site.check();
  CHECK_EXIT(result, exit_with(78));
  CHECK(contains(result.out, site.first.name()));
  CHECK(contains(result.out, site.second.name()));
  CHECK(contains(result.out, "which are unrelated masters"));

  site.second.command({"ACL", "SETUSER", "default", "-info"});
  const ProcessResult unknown = site.check();
  CHECK_EXIT(unknown, exit_with(0));
  CHECK(contains(unknown.out, "unknown whether they are the same server"));
}

TEST_CASE("--check accepts a name that also leads to a replica, the same server, or nothing") {
  SKIP_UNLESS(is_privileged());
  TwoServers site;
  site.second.command({"REPLICAOF", "127.0.0.1", std::to_string(site.first.port())});
  site.names.set_entries(
      "127.0.0.1 locks.test\n127.0.0.2 locks.test\n127.0.0.3 locks.test\n127.0.0.7 locks.test\n");
  site.expect_approval();
}

TEST_CASE("--check accepts a name for the nodes of one cluster, but not of two") {
  SKIP_UNLESS(is_privileged());
  const ReservedPort bus;
  const std::string bus_port = std::to_string(bus.number());
  TwoServers site({"--cluster-enabled", "yes", "--cluster-port", bus_port});
  CHECK(contains(site.check().out, "which are unrelated masters"));

  site.first.command({"CLUSTER", "MEET", "127.0.0.2", std::to_string(site.first.port()), bus_port});
  const auto knows = [](RedisServer& node, RedisServer& other) {
    return contains(node.command({"CLUSTER", "NODES"}).text,
                    other.command({"CLUSTER", "MYID"}).text);
  };
  REQUIRE(
      wait_until([&] { return knows(site.first, site.second) && knows(site.second, site.first); }));
  site.expect_approval();
}

TEST_CASE("a server is reachable over IPv6, by address and by name") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_ipv6());
  RedisServer server({.addresses = {"127.0.0.1", "::1"}});
  const std::string port = std::to_string(server.port());
  CHECK_EXIT(redlock({"-r", "redis://[::1]:" + port, "job", "true"}).run(), exit_with(0));
  HostsFile names;
  names.set_entries("::1 locks.test\n");
  CHECK_EXIT(redlock({"-r", url(server), "job", "true"}).under(names.wrapper()).run(),
             exit_with(0));
}

TEST_CASE("a server is reachable at a link-local address with a zone") {
  SKIP_UNLESS(can_unshare());
  SKIP_UNLESS(has_ipv6());
  const std::string script = R"(
    ip link set lo up && ip address add fe80::1/64 dev lo nodad || exit
    redis-server --bind '::*' --protected-mode no --save '' >/dev/null &
    until redis-cli -h fe80::1%lo ping >/dev/null 2>&1; do sleep 0.05; done
    for zone in lo 1 missing; do "$0" -r "redis://[fe80::1%25$zone]" job true; echo $?; done
    kill $!)";

  const ProcessResult result =
      Launch({binary()}).under(unshare_command({"--net", "sh", "-c", script})).run();
  CHECK_MESSAGE(result.out == "0\n0\n69\n", result.err);
  CHECK_MESSAGE(contains(result.err, "cannot resolve 'fe80::1%missing'"), result.err);
}

TEST_CASE("the lease is kept when the host name moves to a promoted replica") {
  SKIP_UNLESS(is_privileged());
  const ReservedPort reserved;
  const std::uint16_t port = reserved.number();
  RedisServer first({.port = port, .addresses = {"127.0.0.11"}});
  RedisServer second({.arguments = {"--replicaof", "127.0.0.11", std::to_string(port)},
                      .port = port,
                      .addresses = {"127.0.0.12"}});
  HostsFile names;
  names.set_entries("127.0.0.11 locks.test\n");
  const TempDir dir;
  const std::string go = dir.file("go");
  Run run = redlock({"-r", url(first), "--ttl", "6s", "job", probe(), "await", go, "exit", "3"})
                .under(names.wrapper())
                .start();
  REQUIRE(wait_until([&] { return second.exists(kJobKey); }));
  second.command({"REPLICAOF", "NO", "ONE"});
  names.set_entries("127.0.0.12 locks.test\n");
  first.command({"REPLICAOF", "127.0.0.12", std::to_string(port)});
  second.reset_counters();
  REQUIRE(wait_until([&] { return second.script_calls() > 1; }));
  touch(go);
  CHECK_EXIT(run.wait(), exit_with(3));
  CHECK(!second.exists(kJobKey));
}

TEST_CASE("an unresponsive name server times out at startup but does not affect a held lease") {
  SKIP_UNLESS(is_privileged());
  const NameServer silent(NameServer::kFirst);
  RedisServer server;
  HostsFile names;
  for (const char* limit : {"--connect-timeout", "-w"}) {
    const ProcessResult start =
        redlock({"-r", url(server), limit, "1s", "job", "true"}).under(names.wrapper()).run();
    CHECK_EXIT(start, exit_with(69));
    CHECK_MESSAGE(contains(start.err, "'locks.test': the DNS lookup timed out"), start.err);
    CHECK(start.elapsed < milliseconds(4'000));
  }

  names.set_entries("127.0.0.1 locks.test\n");
  const TempDir dir;
  const std::string go = dir.file("go");
  Run run = redlock({"-r", url(server), "--ttl", "3s", "job", probe(), "await", go, "exit", "3"})
                .under(names.wrapper())
                .start();
  REQUIRE(wait_until([&] { return server.exists(kJobKey); }));
  names.set_entries("");
  server.disconnect_clients();
  // Wait longer than the TTL: renewals continue at the last working address.
  CHECK(holds_for(milliseconds(3'500), [&] { return server.exists(kJobKey) && !run.ended(); }));
  touch(go);
  CHECK_EXIT(run.wait(), exit_with(3));
}

TEST_CASE("the job runs with any TTL when the first of two name servers is down") {
  SKIP_UNLESS(is_privileged());
  const NameServer dead(NameServer::kFirst);
  const NameServer second(NameServer::kSecond);
  SentinelGroup group({.replicas = 1});
  const HostsFile names;
  const std::string sentinel =
      "redis+sentinel://locks.test:" + std::to_string(group.sentinel(0).port()) + "/locks";
  std::vector<Run> runs;
  for (const std::string& server : {url(group.master()), sentinel}) {
    const Launch launch = redlock({"-r", server}).under(names.wrapper());
    for (const char* ttl : {"3s", "30s"}) {
      runs.push_back(
          Launch(launch).args({"--ttl", ttl, std::to_string(runs.size()), "true"}).start());
    }
    runs.push_back(Launch(launch).args({"--status", "job"}).start());
  }
  for (Run& run : runs) {
    REQUIRE(wait_until([&] {
      second.reply();
      return run.ended();
    }));
    CHECK_EXIT(run.wait(), exit_with(0));
  }
}

TEST_CASE("a slow name server is not an outage, so a held lock is not retried") {
  SKIP_UNLESS(is_privileged());
  const NameServer slow(NameServer::kFirst);
  const HostsFile names;
  RedisServer server;
  Run holder = redlock(server, kNoRenewal).args({"job", "sleep", "300"}).start();
  holder.run_until([&] { return server.exists(kJobKey); });

  server.reset_counters();
  Run run =
      redlock({"-r", url(server), "--once-for", "x", "--connect-timeout", "1m", "job", "true"})
          .under(names.wrapper())
          .start();
  sleep_for(milliseconds(2'500));
  REQUIRE(wait_until([&] {
    slow.reply();
    return run.ended();
  }));
  CHECK_EXIT(run.wait(), exit_with(75));
  // One attempt, and the notice of the skipped occurrence.
  CHECK(server.script_calls() == 2);
}

}  // namespace
}  // namespace redlock::test
