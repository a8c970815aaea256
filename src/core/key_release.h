// Decides which servers get a release, and when enough of them have replied. That is needed both to
// roll back a failed attempt and at the end of the run.
//
// Invariants
// - Each server that may have our key, our start, or our entry in the history gets a release, also
//   after a timeout or an error. It is sent after every request that could set the key.
// - A release that may free the lock for a waiter hands over (Request::hand_over): the run has had
//   a quorum, it leaves the wait queues, or its acquire is still pending on that server.
#pragma once

#include "core/occurrence_progress.h"
#include "core/own_keys.h"

namespace redlock::core {

class KeyRelease {
  friend class model::LeaseText;

 public:
  explicit KeyRelease(std::size_t servers) : errors_(servers) {}

  /// Marks the next releases as the last of the run. They store `end`, if COMMAND was run, in the
  /// history, and leave the lock taken until `keep_until` (see Release).
  void end_run(const std::optional<RunEnd>& end, TimePoint keep_until);
  void set_hand_over(bool hands_over) { hands_over_ = hands_over; }
  /// Sends the releases, which are awaited until `deadline`. Once the lock is free on a quorum,
  /// lagging servers are awaited only until `linger` has passed.
  void begin(LeaseContext& context, const OccurrenceProgress& occurrence, TimePoint deadline,
             Duration linger);
  /// Sends a release to each server that still needs one and whose retry delay has passed.
  void send_due(LeaseContext& context, const OccurrenceProgress& occurrence);
  /// Repeats the releases that have failed during an outage. The next acquires wait for them.
  void repeat_failed(LeaseContext& context, const OccurrenceProgress& occurrence);
  /// Sends the release to `server`, which must not have one pending.
  void send(LeaseContext& context, const OccurrenceProgress& occurrence, std::size_t server) const;
  /// Handles the reply to a release. After a retryable error the release is repeated shortly or, if
  /// `is_outage`, by repeat_failed(). Returns whether a server that had our key has lost it.
  bool on_reply(LeaseContext& context, OwnKeys& keys, OccurrenceProgress& occurrence,
                const CompletedRequest& reply, bool is_outage);

  bool hands_over() const { return hands_over_; }
  TimePoint deadline() const { return deadline_; }
  /// Whether all releases are done, or a quorum is free and only lagging servers remain.
  bool is_settled(const LeaseContext& context, const OwnKeys& keys,
                  const OccurrenceProgress& occurrence) const;
  /// Whether a quorum has stored the result of our start; true if there is none.
  bool is_result_recorded(const LeaseContext& context, const OccurrenceProgress& occurrence) const;
  /// When send_due() has something to do, or is_settled() may change.
  TimePoint wakeup(const LeaseContext& context, const OccurrenceProgress& occurrence) const;

 private:
  /// The errors with which one server has replied to a release.
  struct Errors {
    bool permanent = false;
    bool retryable = false;  ///< since begin()
  };

  bool is_needed(const LeaseContext& context, const OccurrenceProgress& occurrence,
                 std::size_t server) const;
  bool is_lagging(const LeaseContext& context, std::size_t server) const;
  Duration kept_for(TimePoint now) const;

  std::vector<Errors> errors_;
  TimePoint deadline_ = TimePoint::never();
  TimePoint linger_until_ = TimePoint::past();
  bool hands_over_ = false;
  bool is_final_ = false;
  std::optional<RunEnd> end_;
  TimePoint keep_until_ = TimePoint::past();
};

}  // namespace redlock::core
