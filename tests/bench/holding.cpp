#include <fcntl.h>
#include <fmt/format.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <fstream>

#include "monitor.h"
#include "reports.h"

namespace redlock::bench {
namespace {

/// Runner and guard combined.
constexpr double kMaxDirtyKib = 2 * 1024;
/// Per renewal. The guard should not wake up while renewals succeed.
constexpr double kMaxRunnerWakeups = 2;
constexpr double kMaxGuardWakeups = 1.0 / 3;
/// With the default ttl of 30 s.
constexpr double kRenewalsPerMinute = 6;
constexpr int kRenewals = 10;
constexpr int kTimeoutMs = 20'000;
constexpr int kPollIntervalMs = 20;
/// Long enough for a renewal to complete, and much shorter than the renewal interval.
constexpr int kSettleMs = 200;

// Returns the number after `key` in /proc/PID/`file`. A missing key is fatal.
double proc_number(pid_t pid, const std::string& file, const std::string& key) {
  const std::string path = "/proc/" + std::to_string(pid) + "/" + file;
  std::ifstream lines(path);
  for (std::string line; std::getline(lines, line);) {
    if (line.compare(0, key.size(), key) == 0)
      return std::strtod(line.c_str() + key.size(), nullptr);
  }
  fatal(path + " has no " + key);
}

// A running redlock-run. Its guard is identified by process name.
class Holder {
 public:
  explicit Holder(const std::vector<std::string>& argv) {
    std::vector<char*> arguments = exec_arguments(argv);
    if (::posix_spawnp(&runner_, argv[0].c_str(), nullptr, nullptr, arguments.data(), environ) !=
        0) {
      fatal("cannot run " + argv[0]);
    }
  }
  Holder(const Holder&) = delete;
  Holder& operator=(const Holder&) = delete;
  ~Holder() {
    ::kill(runner_, SIGTERM);
    ::waitpid(runner_, nullptr, 0);
  }

  pid_t runner() const { return runner_; }

  /// Returns 0 if the guard has not started yet.
  pid_t guard() const {
    const std::string runner = std::to_string(runner_);
    std::ifstream children("/proc/" + runner + "/task/" + runner + "/children");
    for (pid_t child = 0; children >> child;) {
      std::ifstream file("/proc/" + std::to_string(child) + "/comm");
      std::string name;
      std::getline(file, name);
      if (name == "redlock-guard") return child;
    }
    return 0;
  }

 private:
  pid_t runner_ = 0;
};

pid_t wait_for_guard(const Holder& holder) {
  for (int waited = 0; waited < kTimeoutMs; waited += kPollIntervalMs) {
    if (const pid_t guard = holder.guard()) return guard;
    ::poll(nullptr, 0, kPollIntervalMs);
  }
  fatal("redlock-run has no child named redlock-guard");
}

int wait_for_renewals(Monitor& monitor, int wanted) {
  int renewals = 0;
  for (int waited = 0; renewals < wanted; waited += kPollIntervalMs) {
    if (waited > kTimeoutMs * wanted) fatal("redlock-run did not renew its lease in time");
    ::poll(nullptr, 0, kPollIntervalMs);
    const std::vector<MonitorEntry> entries = monitor.take();
    renewals += static_cast<int>(std::count_if(entries.begin(), entries.end(), is_lock_request));
  }
  ::poll(nullptr, 0, kSettleMs);
  return renewals;
}

struct Memory {
  double resident = 0;
  double proportional = 0;
  double private_total = 0;
  double dirty = 0;
};

Memory memory_of(pid_t pid) {
  const std::string file = "smaps_rollup";
  const double dirty = proc_number(pid, file, "Private_Dirty:");
  return {proc_number(pid, file, "Rss:"), proc_number(pid, file, "Pss:"),
          proc_number(pid, file, "Private_Clean:") + dirty, dirty};
}

void print_memory(std::string_view label, const Memory& memory) {
  fmt::print("{:<38}{:>12.0f}{:>14.0f}{:>12.0f}{:>12.0f}\n", label, memory.resident,
             memory.proportional, memory.private_total, memory.dirty);
}

double switches(pid_t pid) {
  return proc_number(pid, "status", "voluntary_ctxt_switches:");
}

void print_target(std::string_view what, double limit, double value) {
  fmt::print("target: {} at most {:.1f}; measured {:.1f}, {}\n", what, limit, value,
             value <= limit ? "met" : "missed");
}

}  // namespace

void report_holding(const std::vector<std::string>& argv, std::uint16_t port) {
  Monitor monitor(port);
  const Holder holder(argv);
  const pid_t guard = wait_for_guard(holder);
  wait_for_renewals(monitor, 1);

  const Memory runner_memory = memory_of(holder.runner());
  const Memory guard_memory = memory_of(guard);
  const double runner_before = switches(holder.runner());
  const double guard_before = switches(guard);
  const int renewals = wait_for_renewals(monitor, kRenewals);
  const double runner_wakeups = (switches(holder.runner()) - runner_before) / renewals;
  const double guard_wakeups = (switches(guard) - guard_before) / renewals;

  const Memory both{runner_memory.resident + guard_memory.resident,
                    runner_memory.proportional + guard_memory.proportional,
                    runner_memory.private_total + guard_memory.private_total,
                    runner_memory.dirty + guard_memory.dirty};
  fmt::print("{:<38}{:>12}{:>14}{:>12}{:>12}\n", "memory while COMMAND runs, KiB", "resident",
             "proportional", "private", "dirty");
  print_memory("runner", runner_memory);
  print_memory("guard", guard_memory);
  print_memory("both", both);
  print_target("private dirty memory of both, KiB,", kMaxDirtyKib, both.dirty);
  fmt::print(
      "wake-ups per minute at the default TTL, from {} renewals: runner {:.1f}, guard {:.1f}\n",
      renewals, runner_wakeups * kRenewalsPerMinute, guard_wakeups * kRenewalsPerMinute);
  print_target("runner wake-ups per renewal", kMaxRunnerWakeups, runner_wakeups);
  print_target("guard wake-ups per renewal", kMaxGuardWakeups, guard_wakeups);
}

}  // namespace redlock::bench
