#include "support/network/network.h"

#include <doctest/doctest.h>

#include "support/processes/process.h"
#include "support/runner/requirements.h"

namespace redlock::test {
namespace {

/// Runs a system utility; fails the test on error.
void run_tool(const std::vector<std::string>& under, const std::vector<std::string>& args,
              const std::string& input = "") {
  const ProcessResult result = Launch(args).under(under).stdin_text(input).run();
  REQUIRE_MESSAGE(result.termination == exit_with(0),
                  args.front() << ": " << result.termination << ": " << result.err
                               << "; partition tests require ip (iproute2), iptables, nsenter "
                                  "and unshare, and either root or user namespaces");
}

std::string veth_name(std::size_t host) {
  return "host" + std::to_string(host);
}

/// 10.77.(host + 1).end: an address on the subnet between the servers and one host.
std::string veth_address(std::size_t host, int end) {
  return "10.77." + std::to_string(host + 1) + "." + std::to_string(end);
}

}  // namespace

std::string Network::address(std::size_t server) {
  return "10.77.0.1" + std::to_string(server + 1);
}

/// Starts a process that keeps a new network namespace alive. Without root, the first call also
/// creates a user namespace.
Run Network::start_namespace(const std::vector<std::string>& under) const {
  const bool as_root = is_privileged().met || !under.empty();
  Run machine =
      Launch({"unshare", as_root ? "-n" : "-rn", "sleep", "infinity"}).under(under).start();
  const bool ready = wait_until([&machine] {
    const auto stat = process_stat(machine.pid());
    return machine.ended() || (stat && stat->name == "sleep");
  });
  REQUIRE_MESSAGE((ready && !machine.ended()),
                  "no network namespace; run as root or allow user namespaces: " << machine.err());
  return machine;
}

std::vector<std::string> Network::command_prefix(const Run& machine) {
  std::vector<std::string> args{"nsenter", "-t", std::to_string(machine.pid()), "-n"};
  if (!is_privileged().met) args.insert(args.end(), {"-U", "--preserve-credentials"});
  return args;
}

Network::Network() {
  namespaces_.push_back(std::make_unique<Run>(start_namespace({})));
  const std::vector<std::string> servers = on_server_host();
  std::string batch = "link set lo up\n";
  for (std::size_t i = 0; i < kServers; ++i) batch += "addr add " + address(i) + "/32 dev lo\n";
  for (std::size_t host = 0; host < kHosts; ++host) {
    namespaces_.push_back(std::make_unique<Run>(
        start_namespace(is_privileged().met ? std::vector<std::string>{} : servers)));
    batch += "link add " + veth_name(host) + " type veth peer name wire netns " +
             std::to_string(namespaces_.back()->pid()) + "\n";
    batch += "addr add " + veth_address(host, 1) + "/24 dev " + veth_name(host) + "\n";
    batch += "link set " + veth_name(host) + " up\n";
  }
  run_tool(servers, {"ip", "-batch", "-"}, batch);
  for (std::size_t host = 0; host < kHosts; ++host) {
    run_tool(on_host(host), {"ip", "-batch", "-"},
             "link set lo up\naddr add " + veth_address(host, 2) +
                 "/24 dev wire\nlink set wire up\nroute add 10.77.0.0/24 via " +
                 veth_address(host, 1) + "\n");
  }
  heal();
}

Network::~Network() = default;

std::vector<std::string> Network::on_server_host() const {
  return command_prefix(*namespaces_.at(0));
}
std::vector<std::string> Network::on_host(std::size_t host) const {
  return command_prefix(*namespaces_.at(1 + host));
}

void Network::cut(std::size_t host, std::size_t server, Cut direction) {
  const auto drop = [&](const std::string& chain, const std::string& interface,
                        const std::string& side) {
    run_tool(on_server_host(), {"iptables", "-w", "-A", chain, interface, veth_name(host), side,
                                address(server), "-j", "DROP"});
  };
  drop("OUTPUT", "-o", "-s");
  if (direction == Cut::both_ways) drop("INPUT", "-i", "-d");
}

void Network::heal() {
  run_tool(on_server_host(), {"iptables", "-w", "-F"});
}

}  // namespace redlock::test
