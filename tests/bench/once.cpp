// The cost of --once-for.
#include <fmt/format.h>

#include <array>
#include <map>

#include "contention.h"
#include "reports.h"

namespace redlock::bench {
namespace {

/// `argv` for the lock "once" and the occurrence `id`, or for a plain run if that is empty.
std::vector<std::string> once_command(std::vector<std::string> argv, const std::string& id,
                                      const std::string& command) {
  if (!id.empty()) argv.insert(argv.end(), {"--once-for", id});
  argv.insert(argv.end(), {"-q", "-w", "inf", "once", command});
  return argv;
}

void report_run_and_skip(const std::vector<std::string>& argv, int rounds, std::uint16_t port) {
  constexpr int kRecordSize = 64;
  constexpr std::array kLabels = {"plain run", "--once-for, new ID", "--once-for, already done"};
  std::array<std::vector<double>, kLabels.size()> wall_ms;
  std::array<double, kLabels.size()> requests{};
  // The first rounds only fill the record, with IDs as long as a commit hash.
  for (int round = -kRecordSize; round < rounds; ++round) {
    for (std::size_t row = 0; row < kLabels.size(); ++row) {
      const ServerCost before = server_cost(port);
      const Execution run =
          execute(once_command(argv, row == 0 ? "" : fmt::format("{:040}", round), "true"));
      if (run.status != 0) fatal(run.err);
      if (round < 0) continue;
      wall_ms[row].push_back(run.wall_ms);
      requests[row] += (server_cost(port) - before).requests;
    }
  }
  fmt::print("{:<38}{:>10}{:>10}{:>22}\n", "whole process, ms", "median", "x plain",
             "requests per server");
  for (std::size_t row = 0; row < kLabels.size(); ++row) {
    fmt::print("{:<38}{:>10.2f}{:>10.2f}{:>22.2f}\n", kLabels[row], median(wall_ms[row]),
               median(wall_ms[row]) / median(wall_ms[0]), requests[row] / rounds);
  }
}

/// Compares runs under a name that has 10,000 IDs with runs that are the first of their name.
void report_many_ids(std::vector<std::string> argv, int rounds) {
  constexpr int kIds = 10'000;
  constexpr double kMaxRatio = 1.2;
  argv.insert(argv.end(), {"-q", "--once-for", "", "", "true"});
  const auto time_of = [&argv](const std::string& name, int id) {
    argv.end()[-3] = fmt::format("{:040}", id);
    argv.end()[-2] = name;
    const Execution run = execute(argv);
    if (run.status != 0 || !run.err.empty()) fatal(run.err);
    return run.wall_ms;
  };
  for (int id = 1; id < kIds; ++id) time_of("many", id);
  std::vector<double> first;
  std::vector<double> last;
  for (int round = 0; round < rounds; ++round) {
    first.push_back(time_of(fmt::format("first{}", round), 1));
    last.push_back(time_of("many", kIds + round));
  }
  fmt::print("{:<38}{:>10.2f}\n", "--once-for, first ID of a name", median(first));
  fmt::print("{:<38}{:>10.2f}\n", "--once-for, 10,000th ID", median(last));
  const double ratio = median(last) / median(first);
  fmt::print("target: the 10,000th ID at most {:.2f} x the first; measured {:.2f} x, {}\n",
             kMaxRatio, ratio, ratio <= kMaxRatio ? "met" : "missed");
}

}  // namespace

void report_once(const std::vector<std::string>& argv, int rounds, std::uint16_t port,
                 const std::string& section, const std::string& work) {
  report_run_and_skip(argv, rounds, port);
  report_many_ids(argv, rounds);
  // Long enough for all waiters to start and queue.
  constexpr int kJobMs = 600;
  constexpr double kMaxRatio = 10;
  std::map<int, std::vector<double>> exit_ms;
  for (int round = 0; round <= rounds / 10; ++round) {
    for (const int waiters : {10, 100}) {
      const ContentionResult result =
          run_contention({.argv = once_command(argv, fmt::format("{}/{}", round, waiters), section),
                          .contenders = waiters + 1,
                          .section_ms = kJobMs,
                          .once = true},
                         work);
      exit_ms[waiters].push_back(
          static_cast<double>(result.ended_ns - result.sections.front().ended_ns) / 1e6);
    }
  }
  for (const auto& [waiters, ms] : exit_ms) {
    fmt::print("{:<38}{:>10.2f}\n", fmt::format("from success to exit of {} waiters", waiters),
               median(ms));
  }
  const double ratio = median(exit_ms[100]) / median(exit_ms[10]);
  fmt::print("target: 100 waiters at most {:.2f} x 10 waiters; measured {:.2f} x, {}\n", kMaxRatio,
             ratio, ratio <= kMaxRatio ? "met" : "missed");
}

}  // namespace redlock::bench
