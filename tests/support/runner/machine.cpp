#include "support/runner/machine.h"

#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <ctime>
#include <filesystem>
#include <fstream>

namespace redlock::test {
namespace {

constexpr long kSleepNs = 25'000'000;
/// CPU time used per sample (0.1% of a CPU). Under contention it takes more wall time.
constexpr long kWorkNs = 20'000;

std::atomic<long> waited_ns{0};

long read_clock(clockid_t clock) {
  timespec now{};
  ::clock_gettime(clock, &now);
  return now.tv_sec * 1'000'000'000 + now.tv_nsec;
}

/// Locks a file next to the executable. Children do not inherit POSIX record locks.
void lock(short type) {
  static const int file = ::open((executable_directory() + "/machine.lock").c_str(),
                                 O_RDWR | O_CREAT | O_CLOEXEC, 0666);
  struct flock lock{};
  lock.l_type = type;
  lock.l_whence = SEEK_SET;
  while (::fcntl(file, F_SETLKW, &lock) != 0 && errno == EINTR) continue;
}

}  // namespace

void record_child_delay(pid_t pid) {
  std::ifstream file("/proc/" + std::to_string(pid) + "/schedstat");
  long ran = 0;
  long waited = 0;
  if (file >> ran >> waited) waited_ns += waited;
}

std::chrono::milliseconds take_child_delays() {
  return std::chrono::milliseconds(waited_ns.exchange(0) / 1'000'000);
}

std::string executable_directory() {
  return std::filesystem::read_symlink("/proc/self/exe").parent_path();
}

SchedulingMonitor::SchedulingMonitor() : sample_start_ns_(read_clock(CLOCK_MONOTONIC)) {
  // Signals must be delivered to the thread that runs the tests.
  sigset_t all;
  sigset_t before;
  ::sigfillset(&all);
  ::pthread_sigmask(SIG_SETMASK, &all, &before);
  thread_ = std::thread([this] { sample_loop(); });
  ::pthread_sigmask(SIG_SETMASK, &before, nullptr);
}

SchedulingMonitor::~SchedulingMonitor() {
  stop_ = true;
  thread_.join();
}

std::chrono::milliseconds SchedulingMonitor::take_max_delay() {
  // Include the current sample: the thread may still be waiting for a CPU.
  const long current = read_clock(CLOCK_MONOTONIC) - sample_start_ns_ - kSleepNs;
  return std::chrono::milliseconds(std::max(max_delay_ns_.exchange(0), current) / 1'000'000);
}

void SchedulingMonitor::sample_loop() {
  while (!stop_) {
    const timespec interval{0, kSleepNs};
    ::nanosleep(&interval, nullptr);
    const long worked = read_clock(CLOCK_THREAD_CPUTIME_ID);
    while (read_clock(CLOCK_THREAD_CPUTIME_ID) - worked < kWorkNs) continue;
    // Samples are contiguous, so that no delay is missed.
    const long now = read_clock(CLOCK_MONOTONIC);
    max_delay_ns_ = std::max(max_delay_ns_.load(), now - sample_start_ns_ - kSleepNs - kWorkNs);
    sample_start_ns_ = now;
  }
}

void lock_machine_shared() {
  lock(F_RDLCK);
}

void lock_machine_exclusively() {
  lock(F_WRLCK);
}

}  // namespace redlock::test
