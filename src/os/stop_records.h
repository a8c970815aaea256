// The rule of one stop signal: a second one would interrupt a job's cleanup. There is no I/O here,
// and nothing allocates.
//
// A stop, which SIGKILL will follow, omits the processes that have received a stop signal: in an
// earlier stop, or forwarded within the grace period. It also omits those that they have started
// since, which are the steps of their cleanup. A forwarded signal omits no process, because its
// sender may repeat it on purpose.
//
// Each function takes the whole tree, with the processes selected for which the signal is meant.
// It sets `has_stop_signal`, deselects the processes to omit, and records the rest as signalled.
#pragma once

#include <sys/types.h>

#include <array>
#include <cstddef>
#include <span>

#include "base/time.h"
#include "os/process_list.h"
#include "os/recipients.h"

namespace redlock::os {

class StopRecords {
 public:
  explicit StopRecords(Duration grace) : grace_(grace) {}

  /// For a forwarded stop signal. Unless a stop has begun, the records expire after the grace
  /// period, because the job may continue.
  void on_forward(TimePoint now, std::span<Recipient> tree);
  /// For a stop. From now on, the records never expire.
  void on_stop(TimePoint now, std::span<Recipient> tree);
  /// For the processes that the last forwarded signal has missed, however long ago that was. The
  /// expiry does not change.
  void on_completion(std::span<Recipient> tree);

  /// Whether a stop signal has been forwarded, and no stop has begun.
  bool has_only_forwarded() const { return count_ > 0 && !expires_at_.is_never(); }

 private:
  /// A process that was listed for the last stop signal.
  struct Record {
    pid_t pid;
    bool has_stop_signal;
  };

  void expire(TimePoint now);
  void recall(std::span<Recipient> tree) const;
  void record(std::span<const Recipient> tree);

  const Duration grace_;
  TimePoint expires_at_ = TimePoint::past();
  /// Sorted by PID.
  std::array<Record, ProcessList::kCapacity> records_;
  std::size_t count_ = 0;
};

}  // namespace redlock::os
