// Decides how long to wait for the replicas to acknowledge one write, and with which commands.
// Several short WAITs are used, because a release behind a long one would be lost if this process
// exited. Their timeouts double, because up to Redis 7.0 each WAIT asks the replicas anew, so one
// of them must outlast a round trip to the replicas. No I/O.
#pragma once

#include "base/time.h"
#include "core/requests.h"
#include "redis/reply.h"
#include "store/lease_replies.h"
#include "store/lease_scripts.h"

namespace redlock::client {

/// Whether the request has written something that must survive a failover: a lease, or the success
/// of an occurrence.
bool needs_replication(const core::Request& request, core::ReplyCode code);

class ReplicationWait {
 public:
  /// `lease` must outlive this object.
  explicit ReplicationWait(const store::LeaseParameters& lease);

  /// Returns the next WAIT, and deducts its timeout from the time that is left.
  redis::Command next_command();
  /// Records the reply to a WAIT. Returns whether replicas are missing and time is left for
  /// another.
  bool continues_after(const redis::Reply& reply);

  /// Returns `written`, the parsed reply to the script, or a failure if the last reply to WAIT is
  /// an error or reports too few replicas.
  store::ParsedReply finish(const store::ParsedReply& written) const;
  /// Like finish(), while a WAIT is still pending. Before the first reply, no replica counts.
  store::ParsedReply abandon(const store::ParsedReply& written) const;

 private:
  bool has_enough_replicas() const { return last_reply_.integer >= lease_->wait_replicas; }

  const store::LeaseParameters* lease_;
  /// The timeout of the next WAIT, and the time left for all of them.
  Duration timeout_;
  Duration budget_;
  redis::Reply last_reply_ = {.kind = redis::Reply::Kind::integer};
};

}  // namespace redlock::client
