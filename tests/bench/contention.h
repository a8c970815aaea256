// Runs concurrent contenders for one lock and measures the cost.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace redlock::bench {

/// The record that section.c writes: contender index and CLOCK_MONOTONIC timestamps.
struct Section {
  std::int64_t number = 0;
  std::int64_t began_ns = 0;
  std::int64_t ended_ns = 0;
};

/// Creates an empty file for section.c in the scratch directory `work`, and returns its path. It
/// replaces the previous one.
std::string create_record(const std::string& work);

/// Returns the sections in `record`, sorted by start time. An overlap is fatal, and is attributed
/// to `program`.
std::vector<Section> read_exclusive_sections(const std::string& record, const std::string& program);

struct ContentionPlan {
  /// The lock command followed by the section program, whose arguments are appended.
  std::vector<std::string> argv;
  int contenders = 0;
  int section_ms = 0;
  /// Delay between process starts.
  double spacing_ms = 0;
  int expected_status = 0;
  /// Only one contender is expected to run the section.
  bool once = false;
};

struct ContentionResult {
  /// Sorted by start time.
  std::vector<Section> sections;
  double wall_ms = 0;
  /// When the last contender had exited, on the clock of `sections`.
  std::int64_t ended_ns = 0;

  /// From the end of one COMMAND to the beginning of the next, ms.
  std::vector<double> gaps() const;
  /// Fraction of contender pairs that ran in the opposite order to their launch.
  double inversions() const;
};

/// `work` is a scratch directory. An unexpected exit status is fatal.
ContentionResult run_contention(const ContentionPlan& plan, const std::string& work);

/// Cumulative counters of a Redis server.
struct ServerCost {
  double requests = 0;  ///< commands that clients sent
  double cpu_ms = 0;

  friend ServerCost operator-(const ServerCost& a, const ServerCost& b) {
    return {a.requests - b.requests, a.cpu_ms - b.cpu_ms};
  }
};
ServerCost server_cost(std::uint16_t port);

}  // namespace redlock::bench
