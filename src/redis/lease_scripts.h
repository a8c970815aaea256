// Builds the script for each request of a lease, and converts its reply to an outcome, without I/O.
// An outcome's `reason` is one printable line of bounded length; its `holder` is not sanitized.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "core/requests.h"
#include "redis/errors.h"
#include "redis/lock_text.h"
#include "redis/reply.h"

namespace redlock::redis {

/// How a request with `checks_pause` uses the pause key.
enum class PauseCheck {
  read,
  skip,       ///< the ACL denies the key, so only a pause in the lock key applies
  migrating,  ///< a slot migration separates the keys, so an acquire only reports the holder or
              ///< fails
  alone,      ///< the same, but the request reads only the pause key, in place of the lock
};

/// A request of the lease, adapted to what one server accepts.
struct Request : core::Request {
  /// acquire, heal, release: where the run is recorded.
  HistoryKey history = HistoryKey::standard;
  /// release: only record the end of the run, without accessing the lock.
  bool history_only = false;
  /// release: only record `start`, without accessing the lock.
  bool start_only = false;
  PauseCheck pause = PauseCheck::read;
  /// With an occurrence: whether to use its archive in addition to the record.
  bool archives = true;

  bool reads_pause() const { return checks_pause && pause == PauseCheck::read; }
};

class Commands {
 public:
  /// `identity` must outlive this object.
  explicit Commands(const LockIdentity& identity);

  /// The EVAL command that executes `request`.
  Command script(const Request& request) const;
  /// The Pub/Sub channel on which this run receives wait queue notifications.
  const std::string& channel() const { return channel_; }
  /// The channel shared by all that wait for the occurrence; empty if the run has none.
  std::string occurrence_channel() const;

 private:
  Command acquire(const Request& request) const;
  Command renew(const Request& request, FencingToken fence) const;
  Command release(const Request& request) const;
  Command queue(const Request& request) const;
  Command with_occurrence(const char* script, std::vector<std::string> keys,
                          std::vector<std::string> arguments, const Request& request,
                          const std::string& last = "") const;
  std::string history_argument(const Request& request) const;
  std::string ttl_argument(const Request& request) const;
  std::uint32_t slot_of(const Request& request) const;
  bool has_slots() const { return identity_.slots.size() > 1; }

  const LockIdentity& identity_;
  const std::string channel_;
};

/// For a request that fails during a slot migration (see needs_fewer_keys()): removes an optional
/// key from it. Returns false if it has none.
bool drop_optional_key(Request& request);

/// What the caller must do in addition to reporting the outcome.
enum class FollowUp {
  none,
  /// Report, then close the connection, so that the server is discovered again.
  reconnect,
  /// Send ROLE first: a missing lock counts only on a master. See confirm_absence().
  confirm_absence,
  /// Send ROLE first: a server without EVAL may be a Sentinel. See explain_no_eval().
  explain_no_eval,
};

struct ParsedReply {
  core::Outcome outcome;
  FollowUp follow_up = FollowUp::none;
};

/// Parses the reply to the script for `kind` (redis/lua).
ParsedReply parse_reply(core::RequestKind kind, const Reply& reply);

/// Parses the reply to an acquire with `reads_starts`.
ParsedReply parse_once_reply(Reply reply);

/// Parses the reply to the renewal with which a run joins another run's lease: granted, with
/// `fence`, or misconfigured if that lease has ended.
ParsedReply parse_join_reply(const Reply& reply, FencingToken fence);

/// Updates `queued`, the outcome of a queue request, if `reply` rejects the following SUBSCRIBE.
void apply_subscribe_reply(const Reply& reply, core::Outcome& queued);

/// Returns `granted` if the reply to WAIT reports at least `required` replicas, otherwise `failed`.
ParsedReply confirm_replication(const ParsedReply& granted, std::int64_t required,
                                const Reply& reply);

/// Returns `tentative` (foreign or gone) unless the reply to ROLE identifies a replica or a
/// Sentinel. It is also returned if ROLE is denied or unsupported.
ParsedReply confirm_absence(const ParsedReply& tentative, const Reply& role);
/// Returns `tentative`, the rejection of EVAL, unless the reply to ROLE identifies a Sentinel.
ParsedReply explain_no_eval(const ParsedReply& tentative, const Reply& role);

/// The outcome of a request that has failed.
core::Outcome to_outcome(Failure failure);

}  // namespace redlock::redis
