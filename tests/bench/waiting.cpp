// Handoff latency, and server load with many waiters.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cmath>
#include <map>

#include "contention.h"
#include "reports.h"

namespace redlock::bench {
namespace {

/// One holder and two waiters.
constexpr int kHandoffContenders = 3;
constexpr double kMaxPubsubRatio = 1.5;

void print_target(const char* subject, double limit, const char* baseline, double value,
                  double reference) {
  if (value == 0 || reference == 0) return;
  fmt::print("target: {} at most {:.2f} x {}; measured {:.2f} x, {}\n", subject, limit, baseline,
             value / reference, value / reference <= limit ? "met" : "missed");
}

std::vector<std::string> with_section(std::vector<std::string> argv, const std::string& section) {
  argv.push_back(section);
  return argv;
}

/// Returns a job duration in ms that gives the other contenders time to start and queue.
int section_for(const Peer& peer, const std::string& section, const std::string& work) {
  const ContentionPlan alone{with_section(peer.argv, section), 1, 0, 0, 0};
  run_contention(alone, work);
  return 20 + static_cast<int>(std::lround(run_contention(alone, work).wall_ms * 3));
}

void print_ratio(double value, double baseline) {
  if (baseline > 0) {
    fmt::print("{:>10.2f}", value / baseline);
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
      const ContentionResult result = run_contention(
          {with_section(peer.argv, section), kHandoffContenders, lengths[peer.id], 2, 0}, work);
      const std::vector<double> more = result.gaps();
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
  print_target("redlock-run", kMaxPubsubRatio, "pubsub", median(gaps["redlock-run"]), pubsub);
  print_target("redlock-run", 1, "etcd", median(gaps["redlock-run"]), etcd);
}

void report_stampede(const std::vector<Peer>& peers, std::uint16_t port, const std::string& section,
                     const std::string& work) {
  constexpr int kSectionMs = 5;
  fmt::print("{:<30}{:>8}{:>12}{:>12}{:>14}{:>14}{:>10}\n", "stampede, 5 ms per job", "waiters",
             "total, ms", "ms each", "requests each", "server CPU", "reordered");
  for (const Peer& peer : peers) {
    if (!peer.present()) {
      fmt::print("{:<30}  missing: {}\n", peer.label, peer.missing);
      continue;
    }
    // The label starts with the maximum number of waiters.
    const int max_waiters = std::atoi(peer.label.c_str());
    const std::string label = peer.label.substr(peer.label.find(' ') + 1);
    for (const int waiters : {10, 100, 1000}) {
      if (waiters > max_waiters) continue;
      const ServerCost before = server_cost(port);
      const ContentionResult result =
          run_contention({with_section(peer.argv, section), waiters, kSectionMs, 0, 0}, work);
      const ServerCost cost = server_cost(port) - before;
      fmt::print("{:<30}{:>8}{:>12.0f}{:>12.2f}{:>14.2f}{:>11.2f} ms{:>9.1f}%\n", label, waiters,
                 result.wall_ms, result.wall_ms / waiters, cost.requests / waiters,
                 cost.cpu_ms / waiters, result.inversions() * 100);
    }
  }
}

void report_refusals(const std::vector<std::string>& argv, std::uint16_t port,
                     const std::string& work) {
  constexpr int kContenders = 1000;
  const ServerCost before = server_cost(port);
  const ContentionResult all = run_contention({argv, kContenders, 0, 0, 75}, work);
  const ServerCost cost = server_cost(port) - before;
  fmt::print(
      "{} starts with -n while the lock is held: {:.2f} requests and {:.3f} ms of server CPU "
      "each, {:.0f} ms in total\n",
      kContenders, cost.requests / kContenders, cost.cpu_ms / kContenders, all.wall_ms);
}

}  // namespace redlock::bench
