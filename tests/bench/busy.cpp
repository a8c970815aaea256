// Throughput of a lock that its callers request again as soon as their previous run has ended.
#include <fmt/format.h>
#include <sys/wait.h>

#include <algorithm>
#include <chrono>
#include <csignal>
#include <cstdlib>
#include <map>
#include <optional>
#include <random>
#include <thread>

#include "contention.h"
#include "reports.h"

namespace redlock::bench {
namespace {

using namespace std::chrono_literals;
/// CLOCK_MONOTONIC, as in Section.
using Clock = std::chrono::steady_clock;

constexpr std::size_t kCallersPerSite = 4;
constexpr int kMinJobMs = 100;
constexpr int kMaxJobMs = 200;
/// A random pause between a caller's runs keeps the callers from falling into step.
constexpr int kMaxPauseMs = 50;
constexpr auto kPollInterval = 2ms;
/// From SIGTERM to SIGKILL. It exceeds the longest job.
constexpr auto kGracePeriod = 1s;

volatile std::sig_atomic_t stop_signal = 0;

struct Caller {
  const Peer* site = nullptr;
  pid_t pid = 0;  ///< of its run, which has not been reaped; 0 between runs
  Clock::time_point next_start = {};
};

/// Returns the exit status if the caller's run has just ended.
std::optional<int> reap(Caller& caller, int wait_options = WNOHANG) {
  int status = 0;
  if (caller.pid == 0 || ::waitpid(caller.pid, &status, wait_options) <= 0) return std::nullopt;

  caller.pid = 0;
  return exit_status(status);
}

/// Keeps the callers running until `deadline` or a signal. Returns the number of failed runs by
/// exit status.
std::map<int, int> call_until(Clock::time_point deadline, std::vector<Caller>& callers,
                              std::uint32_t seed, const std::string& section,
                              const std::string& record) {
  std::mt19937 random(seed);
  std::uniform_int_distribution job_ms(kMinJobMs, kMaxJobMs);
  std::uniform_int_distribution pause_ms(0, kMaxPauseMs);
  std::map<int, int> failures;

  for (; Clock::now() < deadline && stop_signal == 0; std::this_thread::sleep_for(kPollInterval)) {
    for (Caller& caller : callers) {
      if (const std::optional<int> status = reap(caller)) {
        if (*status != 0 && *status != caller.site->expected_status) ++failures[*status];
        caller.next_start = Clock::now() + std::chrono::milliseconds(pause_ms(random));
      }

      if (caller.pid == 0 && Clock::now() >= caller.next_start) {
        std::vector<std::string> argv = caller.site->argv;
        argv.insert(argv.end(), {section, record, "0", std::to_string(job_ms(random))});
        caller.pid = spawn(argv);
      }
    }
  }
  return failures;
}

/// Ends and reaps the remaining runs. They could otherwise wait for a silent server indefinitely.
void stop_runs(std::vector<Caller>& callers) {
  for (const Caller& caller : callers) {
    if (caller.pid != 0) ::kill(caller.pid, SIGTERM);
  }

  const Clock::time_point limit = Clock::now() + kGracePeriod;
  for (Caller& caller : callers) {
    while (caller.pid != 0 && !reap(caller) && Clock::now() < limit) {
      std::this_thread::sleep_for(kPollInterval);
    }
    if (caller.pid != 0) ::kill(caller.pid, SIGKILL);
    reap(caller, 0);
  }
}

}  // namespace

void report_busy(const std::vector<Peer>& sites, std::chrono::seconds duration, std::uint32_t seed,
                 const std::string& section, const std::string& work) {
  if (sites.empty() || !std::ranges::all_of(sites, &Peer::present)) fatal("a site is missing");
  std::vector<Caller> callers;
  for (std::size_t i = 0; i < kCallersPerSite * sites.size(); ++i) {
    callers.push_back({.site = &sites[i % sites.size()]});
  }

  for (const int number : {SIGINT, SIGTERM}) {
    std::signal(number, [](int received) { stop_signal = received; });
  }
  const std::string record = create_record(work);
  const Clock::time_point deadline = Clock::now() + duration;
  const std::map<int, int> failures = call_until(deadline, callers, seed, section, record);
  stop_runs(callers);
  if (stop_signal != 0) std::exit(128 + stop_signal);

  const auto ended_in_time = [deadline](const Section& job) {
    return std::chrono::nanoseconds(job.ended_ns) <= deadline.time_since_epoch();
  };
  const std::vector<Section> jobs = read_exclusive_sections(record, sites[0].label);
  fmt::print("{}", std::ranges::count_if(jobs, ended_in_time));
  for (const auto& [status, count] : failures) fmt::print(" ({}x{})", status, count);
  fmt::print("\n");
}

}  // namespace redlock::bench
