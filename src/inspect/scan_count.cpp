#include "inspect/scan_count.h"

#include <algorithm>

namespace redlock::inspect {

void ScanCount::on_reply(Duration elapsed) {
  round_trip_ = std::min(round_trip_, elapsed);
}

void ScanCount::on_scan(Duration elapsed) {
  constexpr std::size_t kSamples = 6;
  on_reply(elapsed);
  costs_.push_back(std::max((elapsed - round_trip_) / count_, Duration::nanoseconds(1)));
  if (costs_.size() > kSamples) costs_.pop_front();
  // If round trips are short, longer calls would save little time.
  const Duration budget =
      std::clamp(round_trip_ * 4, Duration::milliseconds(2), Duration::milliseconds(8));
  // Network jitter and other clients only add time, so the minimum is the best estimate.
  const std::int64_t affordable = budget.ns() / std::ranges::min(costs_).ns();
  count_ = std::clamp(affordable, kMin, std::min(count_ * 3 / 2, kMax));
}

}  // namespace redlock::inspect
