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
  /// Takes the starts that `server` has reported. A success among them becomes result().
  void read_record(LeaseContext& context, std::size_t server, const Starts& starts);
  /// Notes that the server has executed a release, and so has stored what that carried.
  void confirm_release(LeaseContext& context, const CompletedRequest& reply);
  /// Stops the servers from refusing the lock because of their own counts of the starts.
  void ignore_server_counts() { ignores_server_counts_ = true; }
  /// Records whether the last attempt has failed because --attempts is used up.
  void set_exhausted(bool exhausted) { is_exhausted_ = exhausted; }
  /// Makes the end of our start the result, unless COMMAND was not executed.
  void finish_start(const LeaseContext& context, const AttemptReplies& replies,
                    const Verdict& verdict);

  /// The success of another run, or the end of our own start; nullopt until there is either.
  const std::optional<Start>& result() const { return result_; }
  /// The starts of other runs that count towards --attempts.
  Starts other_starts(const LeaseContext& context, const AttemptReplies& replies) const;
  /// Whether `server` has yet to store result(), or the cancellation of our start.
  bool needs_record(const LeaseContext& context, std::size_t server) const;
  /// Whether a quorum has stored result(); true if there is none.
  bool is_result_recorded(const LeaseContext& context) const;

 private:
  std::optional<Start> result_;
  std::vector<bool> has_result_;  ///< by server: it has stored `result_`, or another success
  bool is_exhausted_ = false;     ///< no further start is allowed
  bool ignores_server_counts_ = false;
};

}  // namespace redlock::core
