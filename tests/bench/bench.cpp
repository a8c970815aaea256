// bench ports COUNT
// bench delays PORT:MS...
// bench cost ROUNDS SEED < PEERS
// bench phases ROUNDS SEED PORT < PEERS
// bench holding PORT COMMAND [ARG]...
// bench handoff ROUNDS SEED SECTION WORK < PEERS
// bench stampede PORT SECTION WORK < PEERS
// bench refusals PORT WORK COMMAND [ARG]...
// bench once ROUNDS PORT SECTION WORK COMMAND [ARG]...
// bench busy SECONDS SEED SECTION WORK < PEERS
//
// Benchmark driver for scripts/bench, which starts the servers and lists the programs to compare.
//
//   execution   runs and measures one program
//   peers       runs the compared programs in shuffled rounds
//   monitor     records when requests reach the server
//   contention  runs concurrent contenders for one lock
//   delays      delays the traffic to servers
//   cost, phases, holding, waiting, once, busy   report sections
//   floor, floor_tls, pubsub                     baseline programs for locking and waiting
//   stamp, section                               COMMANDs that record timestamps
#include <arpa/inet.h>
#include <fmt/format.h>
#include <netinet/in.h>
#include <sys/socket.h>

#include <cstdlib>
#include <string>
#include <vector>

#include "base/unique_fd.h"
#include "delays.h"
#include "reports.h"

namespace redlock::bench {
namespace {

UniqueFd bind_any(sockaddr_in& address) {
  socklen_t length = sizeof address;
  UniqueFd fd(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
  auto* generic = reinterpret_cast<sockaddr*>(&address);
  if (!fd || ::bind(fd.get(), generic, length) != 0 ||
      ::getsockname(fd.get(), generic, &length) != 0) {
    fatal("no free port on 127.0.0.1");
  }
  return fd;
}

// Prints distinct free ports on 127.0.0.1. They are not reserved after this returns.
void print_free_ports(int count) {
  std::vector<UniqueFd> bound;
  for (int i = 0; i < count; ++i) {
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    bound.push_back(bind_any(address));
    fmt::print("{}\n", ntohs(address.sin_port));
  }
}

std::uint16_t parse_port(const std::string& arg) {
  return static_cast<std::uint16_t>(std::atoi(arg.c_str()));
}

std::uint32_t parse_seed(const std::string& arg) {
  return static_cast<std::uint32_t>(std::strtoul(arg.c_str(), nullptr, 10));
}

Sampling parse_sampling(const std::string& rounds, const std::string& seed) {
  return {std::atoi(rounds.c_str()), parse_seed(seed)};
}

int run(const std::vector<std::string>& args) {
  const std::string part = args.empty() ? "" : args[0];
  if (part == "ports" && args.size() == 2) {
    print_free_ports(std::atoi(args[1].c_str()));
  } else if (part == "delays" && args.size() > 1) {
    serve_delays({args.begin() + 1, args.end()});
  } else if (part == "cost" && args.size() == 3) {
    report_cost(read_peers(), parse_sampling(args[1], args[2]));
  } else if (part == "phases" && args.size() == 4) {
    report_phases(read_peers(), parse_sampling(args[1], args[2]), parse_port(args[3]));
  } else if (part == "holding" && args.size() > 2) {
    report_holding({args.begin() + 2, args.end()}, parse_port(args[1]));
  } else if (part == "handoff" && args.size() == 5) {
    report_handoff(read_peers(), parse_sampling(args[1], args[2]), args[3], args[4]);
  } else if (part == "stampede" && args.size() == 4) {
    report_stampede(read_peers(), parse_port(args[1]), args[2], args[3]);
  } else if (part == "refusals" && args.size() > 3) {
    report_refusals({args.begin() + 3, args.end()}, parse_port(args[1]), args[2]);
  } else if (part == "once" && args.size() > 5) {
    report_once({args.begin() + 5, args.end()}, std::atoi(args[1].c_str()), parse_port(args[2]),
                args[3], args[4]);
  } else if (part == "busy" && args.size() == 5) {
    report_busy(read_peers(), std::chrono::seconds(std::atoi(args[1].c_str())), parse_seed(args[2]),
                args[3], args[4]);
  } else {
    fatal("invalid arguments; see the usage at the top of bench.cpp");
  }
  return 0;
}

}  // namespace
}  // namespace redlock::bench

int main(int argc, char** argv) {
  return redlock::bench::run({argv + 1, argv + argc});
}
