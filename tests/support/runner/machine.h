// Measures scheduling delays, and lets a test executable run without other tests in parallel.
#pragma once

#include <sys/types.h>

#include <atomic>
#include <chrono>
#include <string>
#include <thread>

namespace redlock::test {

/// Samples the scheduling delay in a background thread. Tests assume that it is negligible.
class SchedulingMonitor {
 public:
  SchedulingMonitor();
  SchedulingMonitor(const SchedulingMonitor&) = delete;
  SchedulingMonitor& operator=(const SchedulingMonitor&) = delete;
  ~SchedulingMonitor();

  /// The maximum delay since the previous call.
  std::chrono::milliseconds take_max_delay();

 private:
  void sample_loop();

  std::atomic<bool> stop_{false};
  std::atomic<long> max_delay_ns_{0};
  /// Start of the current sample.
  std::atomic<long> sample_start_ns_;
  std::thread thread_;
};

/// Records the scheduling delay of a child; call before reaping it. The kernel divides CPU time
/// among sessions, so a child in its own session can be starved without SchedulingMonitor detecting
/// it.
void record_child_delay(pid_t pid);
/// The sum of the delays recorded since the previous call.
std::chrono::milliseconds take_child_delays();

/// Directory of the test executable, which also holds the files shared by the tests of one build.
std::string executable_directory();

/// Acquires this build's machine lock in shared mode. Blocks while it is held exclusively.
void lock_machine_shared();

/// Acquires it exclusively instead, when no other test of this build is running. Other tests keep
/// starting until then, so that a retry does not leave the machine idle.
void lock_machine_exclusively();

}  // namespace redlock::test
