// Converts the reply to each request of a lease to an outcome, without I/O.
// An outcome's `reason` is one printable line of bounded length; its `holder.id` is not sanitized.
#pragma once

#include <cstdint>
#include <string_view>

#include "core/requests.h"
#include "redis/errors.h"
#include "redis/reply.h"

namespace redlock::store {

/// What the caller must do in addition to reporting the outcome.
enum class FollowUp {
  none,
  /// Report the outcome, then close the connection, so that the master is discovered again.
  reconnect,
  /// Before reporting, send ROLE for confirm_absence(): a missing lock counts only on a master.
  confirm_absence,
  /// Before reporting, send ROLE for explain_no_eval(): a server without EVAL may be a Sentinel.
  explain_no_eval,
};

struct ParsedReply {
  core::Outcome outcome;
  FollowUp follow_up = FollowUp::none;
};

ParsedReply parse_reply(core::RequestKind kind, const redis::Reply& reply);

/// Parses the reply to an acquire for an occurrence, which also returns the occurrence's starts.
ParsedReply parse_once_reply(redis::Reply reply);

/// Parses the reply to the renewal with which a run joins another run's lease: granted, with
/// `fence`, or misconfigured if that lease has ended.
ParsedReply parse_join_reply(const redis::Reply& reply, FencingToken fence);

/// Updates `queued`, the outcome of a queue request, if `reply` rejects the following SUBSCRIBE.
void apply_subscribe_reply(const redis::Reply& reply, core::Outcome& queued);

/// Returns `granted` if the reply to WAIT reports at least `required` replicas, otherwise `failed`.
ParsedReply confirm_replication(const ParsedReply& granted, std::int64_t required,
                                const redis::Reply& reply);

/// Returns `tentative` (foreign or gone) unless the reply to ROLE identifies a replica or a
/// Sentinel. It is also returned if ROLE is denied or unsupported.
ParsedReply confirm_absence(const ParsedReply& tentative, const redis::Reply& role);
/// Explains an "unknown command" reply to EVAL: `is_sentinel` if ROLE says so, else `tentative`.
ParsedReply explain_no_eval(const ParsedReply& tentative, const redis::Reply& role);

core::Outcome to_outcome(redis::Failure failure);

/// A wait queue message: try to acquire `slot` after `turns` times core::kTurnDuration.
struct Notification {
  std::uint32_t turns = 0;
  std::uint32_t slot = 0;
};
/// Parses TURNS[:SLOT], which a release publishes to a waiter. TURNS is one digit. A part that is
/// malformed counts as 0.
Notification parse_notification(std::string_view message);

}  // namespace redlock::store
