// Chooses the COUNT argument of SCAN. Each call costs a round trip, but blocks the server for a
// time proportional to COUNT, at a rate that depends on the server and on its keys.
#pragma once

#include <cstdint>
#include <deque>

#include "base/time.h"

namespace redlock::inspect {

class ScanCount {
 public:
  std::int64_t get() const { return count_; }
  /// Records the response time of any request, as an upper bound of the round-trip time.
  void on_reply(Duration elapsed);
  /// Records the response time of a SCAN with the current count that was not pipelined.
  void on_scan(Duration elapsed);

 private:
  static constexpr std::int64_t kMin = 1000;
  /// A reply may have 20,000 elements (redis/connection.cpp), and SCAN can exceed COUNT.
  static constexpr std::int64_t kMax = 10'000;

  std::int64_t count_ = kMin;
  Duration round_trip_ = Duration::infinite();
  /// The server time per key of the latest calls.
  std::deque<Duration> costs_;
};

}  // namespace redlock::inspect
