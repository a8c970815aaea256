// How long it takes from one holder to the next, and what many that wait cost the server.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cmath>
#include <map>

#include "reports.h"
#include "rush.h"

namespace redlock::bench {
namespace {

/// One that holds and two that wait.
constexpr int kAtOnce = 3;
constexpr double kOverPubsub = 1.5;

void print_aim(const char* subject, double at_most, const char* yardstick, double value,
               double of) {
  if (value == 0 || of == 0) return;
  fmt::print("aim: {} at most {:.2f} x {}; measured {:.2f} x, {}\n", subject, at_most, yardstick,
             value / of, value / of <= at_most ? "met" : "missed");
}

std::vector<std::string> with_section(std::vector<std::string> argv, const std::string& section) {
  argv.push_back(section);
  return argv;
}

/// So long that the others are in line by then, however slow they start.
int section_for(const Peer& peer, const std::string& section, const std::string& work) {
  const RushPlan alone{with_section(peer.argv, section), 1, 0, 0, 0};
  rush(alone, work);
  return 20 + static_cast<int>(std::lround(rush(alone, work).wall_ms * 3));
}

void print_ratio(double value, double yardstick) {
  if (yardstick > 0) {
    fmt::print("{:>10.2f}", value / yardstick);
  } else {
    fmt::print("{:>10}", "-");
  }
}

}  // namespace

void report_handoff(const std::vector<Peer>& peers, Sampling sampling, const std::string& section,
                    const std::string& work) {
  std::map<std::string, std::vector<double>> gaps;
  std::map<std::string, int> lengths;
  for (const Peer& peer : peers) {
    if (peer.present()) lengths[peer.id] = section_for(peer, section, work);
  }
  for (int round = 0; round < sampling.rounds; ++round) {
    for (const Peer& peer : peers) {
      if (!peer.present()) continue;
      const Rush one =
          rush({with_section(peer.argv, section), kAtOnce, lengths[peer.id], 2, 0}, work);
      const std::vector<double> more = one.gaps();
      gaps[peer.id].insert(gaps[peer.id].end(), more.begin(), more.end());
    }
  }
  const double pubsub = median(gaps["pubsub"]);
  const double etcd = median(gaps["etcd"]);
  fmt::print("{:<38}{:>10}{:>10}{:>10}{:>10}{:>10}\n", "from one COMMAND to the next, ms", "median",
             "p90", "p99", "x pubsub", "x etcd");
  for (const Peer& peer : peers) {
    if (!peer.present()) {
      fmt::print("{:<38}  missing: {}\n", peer.label, peer.missing);
      continue;
    }
    const std::vector<double>& all = gaps[peer.id];
    fmt::print("{:<38}{:>10.2f}{:>10.2f}{:>10.2f}", peer.label, median(all), quantile(all, 0.9),
               quantile(all, 0.99));
    print_ratio(median(all), pubsub);
    print_ratio(median(all), etcd);
    fmt::print("\n");
    record_median(peer, all);
  }
  print_aim("redlock-run", kOverPubsub, "pubsub", median(gaps["redlock-run"]), pubsub);
  print_aim("redlock-run", 1, "etcd", median(gaps["redlock-run"]), etcd);
}

void report_stampede(const std::vector<Peer>& peers, std::uint16_t port, const std::string& section,
                     const std::string& work) {
  constexpr int kSectionMs = 5;
  fmt::print("{:<30}{:>8}{:>12}{:>12}{:>14}{:>14}{:>10}\n", "all want it at once, 5 ms each",
             "waiters", "total, ms", "ms for each", "requests each", "server CPU", "disorder");
  for (const Peer& peer : peers) {
    if (!peer.present()) {
      fmt::print("{:<30}  missing: {}\n", peer.label, peer.missing);
      continue;
    }
    // The largest number that is bearable stands before the label.
    const int most = std::atoi(peer.label.c_str());
    const std::string label = peer.label.substr(peer.label.find(' ') + 1);
    for (const int waiters : {10, 100, 1000}) {
      if (waiters > most) continue;
      const ServerCost before = server_cost(port);
      const Rush one = rush({with_section(peer.argv, section), waiters, kSectionMs, 0, 0}, work);
      const ServerCost cost = server_cost(port) - before;
      fmt::print("{:<30}{:>8}{:>12.0f}{:>12.2f}{:>14.2f}{:>11.2f} ms{:>9.1f}%\n", label, waiters,
                 one.wall_ms, one.wall_ms / waiters, cost.requests / waiters, cost.cpu_ms / waiters,
                 one.inversions() * 100);
    }
  }
}

void report_refusals(const std::vector<std::string>& argv, std::uint16_t port,
                     const std::string& work) {
  constexpr int kStarters = 1000;
  const ServerCost before = server_cost(port);
  const Rush all = rush({argv, kStarters, 0, 0, 75}, work);
  const ServerCost cost = server_cost(port) - before;
  fmt::print(
      "{} starts with -n while the lock is held: {:.2f} requests and {:.3f} ms of server CPU "
      "each, {:.0f} ms in all\n",
      kStarters, cost.requests / kStarters, cost.cpu_ms / kStarters, all.wall_ms);
}

}  // namespace redlock::bench
