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

/// Of runner and guard together.
constexpr double kDirtyAimKib = 2 * 1024;
/// The runner for each renewal; the guard not at all while its lease is renewed.
constexpr double kRunnerWakeupsAim = 2;
constexpr double kGuardWakeupsAim = 1.0 / 3;
/// With the default ttl of 30 s.
constexpr double kRenewalsPerMinute = 6;
constexpr int kRenewals = 10;
constexpr int kPatienceMs = 20'000;
constexpr int kLookEveryMs = 20;
/// Long enough for what belongs to a renewal that was just seen, short beside the next one.
constexpr int kSettleMs = 200;

// The number after `key` in a file of /proc; it has to be there.
double proc_number(pid_t pid, const std::string& file, const std::string& key) {
  const std::string path = "/proc/" + std::to_string(pid) + "/" + file;
  std::ifstream lines(path);
  for (std::string line; std::getline(lines, line);) {
    if (line.compare(0, key.size(), key) == 0)
      return std::strtod(line.c_str() + key.size(), nullptr);
  }
  give_up(path + " has no " + key);
}

// redlock-run and its child; the guard is known by its name.
class Holder {
 public:
  explicit Holder(const std::vector<std::string>& argv) {
    std::vector<char*> arguments = exec_arguments(argv);
    if (::posix_spawnp(&runner_, argv[0].c_str(), nullptr, nullptr, arguments.data(), environ) !=
        0) {
      give_up("cannot run " + argv[0]);
    }
  }
  Holder(const Holder&) = delete;
  Holder& operator=(const Holder&) = delete;
  ~Holder() {
    ::kill(runner_, SIGTERM);
    ::waitpid(runner_, nullptr, 0);
  }

  pid_t runner() const { return runner_; }

  /// 0 while there is none.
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
  for (int waited = 0; waited < kPatienceMs; waited += kLookEveryMs) {
    if (const pid_t guard = holder.guard()) return guard;
    ::poll(nullptr, 0, kLookEveryMs);
  }
  give_up("redlock-run has no child named redlock-guard");
}

int wait_for_renewals(Monitor& monitor, int wanted) {
  int renewals = 0;
  for (int waited = 0; renewals < wanted; waited += kLookEveryMs) {
    if (waited > kPatienceMs * wanted) give_up("redlock-run does not renew");
    ::poll(nullptr, 0, kLookEveryMs);
    const std::vector<Seen> seen = monitor.take();
    renewals += static_cast<int>(std::count_if(seen.begin(), seen.end(), is_lock_request));
  }
  ::poll(nullptr, 0, kSettleMs);
  return renewals;
}

struct Memory {
  double resident = 0;
  double proportional = 0;
  double own = 0;
  double dirty = 0;
};

Memory memory_of(pid_t pid) {
  const std::string file = "smaps_rollup";
  const double dirty = proc_number(pid, file, "Private_Dirty:");
  return {proc_number(pid, file, "Rss:"), proc_number(pid, file, "Pss:"),
          proc_number(pid, file, "Private_Clean:") + dirty, dirty};
}

void print_memory(std::string_view who, const Memory& memory) {
  fmt::print("{:<38}{:>12.0f}{:>14.0f}{:>12.0f}{:>12.0f}\n", who, memory.resident,
             memory.proportional, memory.own, memory.dirty);
}

double switches(pid_t pid) {
  return proc_number(pid, "status", "voluntary_ctxt_switches:");
}

void print_aim(std::string_view what, double at_most, double value) {
  fmt::print("aim: {} at most {:.1f}; measured {:.1f}, {}\n", what, at_most, value,
             value <= at_most ? "met" : "missed");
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
                    runner_memory.own + guard_memory.own, runner_memory.dirty + guard_memory.dirty};
  fmt::print("{:<38}{:>12}{:>14}{:>12}{:>12}\n", "memory while COMMAND runs, KiB", "resident",
             "proportional", "private", "dirty");
  print_memory("runner", runner_memory);
  print_memory("guard", guard_memory);
  print_memory("both", both);
  print_aim("private dirty memory of both, KiB,", kDirtyAimKib, both.dirty);
  fmt::print("wake-ups in {} renewals; a minute at the default ttl: runner {:.1f}, guard {:.1f}\n",
             renewals, runner_wakeups * kRenewalsPerMinute, guard_wakeups * kRenewalsPerMinute);
  print_aim("wake-ups of the runner for a renewal", kRunnerWakeupsAim, runner_wakeups);
  print_aim("wake-ups of the guard for a renewal", kGuardWakeupsAim, guard_wakeups);
}

}  // namespace redlock::bench
