#include "os/stop_records.h"

#include <algorithm>

namespace redlock::os {

void StopRecords::on_forward(TimePoint now, std::span<Recipient> tree) {
  expire(now);
  expires_at_ = std::max(expires_at_, now + grace_);

  recall(tree);
  record(tree);
}

void StopRecords::on_stop(TimePoint now, std::span<Recipient> tree) {
  expire(now);
  expires_at_ = TimePoint::never();

  on_completion(tree);
}

void StopRecords::on_completion(std::span<Recipient> tree) {
  recall(tree);
  for (Recipient& recipient : tree) {
    if (recipient.has_stop_signal) recipient.selected = false;
  }
  record(tree);
}

void StopRecords::expire(TimePoint now) {
  if (expires_at_ <= now) count_ = 0;
}

/// A process that has started since the last stop signal takes its state from its parent. If it is
/// already an orphan, it counts as a cleanup that runs in the background.
void StopRecords::recall(std::span<Recipient> tree) const {
  const auto records = std::span(records_).first(count_);
  for (Recipient& recipient : tree) {
    const auto found = std::ranges::lower_bound(records, recipient.pid(), {}, &Record::pid);
    if (found != records.end() && found->pid == recipient.pid()) {
      recipient.has_stop_signal = found->has_stop_signal;
    } else {
      recipient.has_stop_signal =
          recipient.parent != nullptr ? recipient.parent->has_stop_signal : !records.empty();
    }
  }
}

void StopRecords::record(std::span<const Recipient> tree) {
  count_ = 0;
  for (const Recipient& recipient : tree)
    records_[count_++] = {recipient.pid(), recipient.has_stop_signal || recipient.selected};
  std::ranges::sort(std::span(records_).first(count_), {}, &Record::pid);
}

}  // namespace redlock::os
