// Decides what the requests of a run read from and write to the record of its occurrence
// (--once-for, --schedule). Without an occurrence, it adds nothing to any request.
//
// Every acquire of a vote reads the record. With one server, the same request records our start.
// With more, a renewal does so once a quorum has granted the key, so that a lost vote leaves
// nothing behind, and any one copy of a start counts. A release carries the result, or cancels a
// start whose COMMAND was not executed.
//
// Invariant: the lease is granted only after a quorum has recorded our start while it had our key.
// The next holder's quorum shares a server with ours, and so it reads that start.
#pragma once

#include "core/attempt_replies.h"

namespace redlock::core {

class OccurrenceProgress {
  friend class model::LeaseText;

 public:
  explicit OccurrenceProgress(std::size_t servers) : has_result_(servers) {}

  /// Makes an acquire or renewal of the vote read the record, or write our start.
  void add_to_vote(const LeaseContext& context, Request& request) const;
  /// Makes a release write the result, or cancel our start.
  void add_to_release(const LeaseContext& context, std::size_t server, Request& request) const;
  /// Handles the starts that `server` has reported. A success among them becomes result().
  void read_record(LeaseContext& context, std::size_t server, const Starts& starts);
  /// Stores the starts that an attempt has found, before the next attempt begins.
  void remember_starts(const AttemptReplies& replies) { known_starts_ = replies.starts({}); }
  /// Records that a server has executed a release, and so has stored its result or cancellation.
  void confirm_release(const CompletedRequest& reply);
  /// Makes later acquires omit `max_starts`, so that no server refuses the lock by its own count.
  void ignore_server_counts() { ignores_server_counts_ = true; }
  /// Records whether the last attempt has failed because --attempts is used up.
  void set_exhausted(bool exhausted) { is_exhausted_ = exhausted; }
  /// Sets result() to our own start, ended with `verdict`, unless COMMAND was not executed.
  void finish_start(const LeaseContext& context, const AttemptReplies& replies,
                    const Verdict& verdict);

  /// The result of the occurrence: another run's success, or our own ended start; else nullopt.
  const std::optional<Start>& result() const { return result_; }
  /// The starts of other runs that count towards --attempts.
  Starts other_starts(const LeaseContext& context, const AttemptReplies& replies) const;
  /// Whether a server has the key of a run whose unfinished start is new since the last attempt.
  bool has_new_holder(const LeaseContext& context, const AttemptReplies& replies) const;
  /// Whether `server` has yet to store result(), or the cancellation of our start.
  bool needs_record(const LeaseContext& context, std::size_t server) const;
  /// Whether a quorum has stored result(); true if there is none.
  bool is_result_recorded(const LeaseContext& context) const;

 private:
  std::optional<Start> result_;
  std::vector<bool> has_result_;  ///< by server: it has stored `result_`, or another success
  bool is_exhausted_ = false;     ///< no further start is allowed
  bool ignores_server_counts_ = false;
  Starts known_starts_;  ///< those that the previous attempt has found
};

}  // namespace redlock::core
