// Measures scheduling delays, and lets a test executable run without other tests in parallel.
#pragma once

#include <sys/types.h>

#include <atomic>
#include <chrono>
#include <string>
#include <thread>

namespace redlock::test {

/// Samples the scheduling delay in a background thread. Tests assume that it is negligible.
class CpuWatch {
 public:
  CpuWatch();
  CpuWatch(const CpuWatch&) = delete;
  CpuWatch& operator=(const CpuWatch&) = delete;
  ~CpuWatch();

  /// The maximum delay since the previous call.
  std::chrono::milliseconds longest_wait();

 private:
  void sample_loop();

  std::atomic<bool> stop_{false};
  std::atomic<long> max_delay_ns_{0};
  /// Start of the current sample.
  std::atomic<long> sample_start_ns_;
  std::thread thread_;
};

/// Records the scheduling delay of a child; call before reaping it. The kernel divides CPU time
/// among sessions, so a child in its own session can be starved without CpuWatch detecting it.
void note_wait_of(pid_t pid);
/// The sum of the delays recorded since the previous call.
std::chrono::milliseconds waits_of_started();

/// Directory of the test executable, which also holds the files shared by the tests of one build.
std::string executable_directory();

/// Acquires this build's machine lock in shared mode. Blocks while it is held exclusively.
void share_machine();

/// Holds the machine lock exclusively. The constructor waits for this build's other running tests.
class WholeMachine {
 public:
  WholeMachine();
  WholeMachine(const WholeMachine&) = delete;
  WholeMachine& operator=(const WholeMachine&) = delete;
  ~WholeMachine() { share_machine(); }
};

}  // namespace redlock::test
