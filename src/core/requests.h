// The lease's requests and the servers' replies as plain data: the core's only interface to Redis.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/strong.h"
#include "base/time.h"
#include "base/wall_time.h"
#include "core/lock_value.h"
#include "core/occurrence.h"
#include "core/origin.h"
#include "core/verdict.h"

namespace redlock::core {

/// Sequence number of a request within one run; matches a reply to its request.
using RequestId = Strong<struct RequestIdTag, std::uint64_t>;

/// A lock may have several slots, each a separate key with one holder at a time. The attempt number
/// determines the slot, so a late request cannot reach the wrong one.
constexpr std::uint32_t slot_of(Attempt attempt, std::uint32_t slots) {
  return (attempt.get() + slots - 1) % slots;
}
/// The first attempt after `last` that is for `slot`.
constexpr Attempt next_attempt(Attempt last, std::uint32_t slot, std::uint32_t slots) {
  const std::uint32_t next = last.get() + 1;
  return Attempt(next + (slot + slots - slot_of(Attempt(next), slots)) % slots);
}

enum class RequestKind {
  acquire,  ///< set the key if it is free or belongs to an earlier attempt of this run
  heal,     ///< the same while the lease is held; accepted even below minimum uptime
  renew,    ///< reset the TTL and raise the fencing counter, if the key is ours
  release,  ///< delete the key if it is ours
  queue,    ///< join the wait queue and subscribe to notifications
};

struct Request {
  RequestId id = {};
  RequestKind kind = RequestKind::acquire;
  Attempt attempt = {};
  /// heal, renew: the counter on the server is raised to at least this.
  FencingToken fence = {};
  /// queue: our previous ticket; 0 joins at the tail.
  std::uint64_t ticket = 0;
  /// release: also leave the wait queue and, if the lock is then free, notify the next waiter.
  bool hand_over = false;
  /// The lock stays taken for at least this long after the request, even if this process exits. An
  /// acquire, heal or renew therefore uses it if it exceeds the TTL, and a release frees the lock
  /// only if it is zero. Only a release may have infinite(), which leaves the key's TTL unchanged.
  Duration keep = {};
  /// release: how the run ended; nullopt if COMMAND never ran, which discards its entry in the
  /// history.
  std::optional<RunEnd> end = {};
  /// acquire: report the starts of the occurrence, and do not set the key if one has succeeded.
  bool reads_starts = false;
  /// acquire with `reads_starts`: set no key if other runs have this many starts; 0 is no limit.
  std::uint32_t max_starts = 0;
  /// acquire with `reads_starts`: never set the key. A free lock is reported as `finished`.
  bool reads_only = false;
  /// A start to store in the record: by an acquire or renewal if granted, by a release always.
  std::optional<Start> start = {};
  /// release with `hand_over`: also notify all runs that wait for this occurrence.
  bool notifies_all = false;
  /// acquire: report a pause (--pause) as the holder. Not set once the lease has been granted.
  /// queue: report the pause instead of the lock.
  bool checks_pause = false;
};

/// After `failed` and `unknown` the server's state is uncertain: a request that was sent may have
/// been executed, and an error may come from a proxy rather than from the server.
enum class ReplyCode {
  granted,           ///< acquire, heal: the key is ours; renew: TTL reset; release: deleted
  held,              ///< acquire, heal, queue: there is another holder
  foreign,           ///< renew, release: a master reports a different token
  gone,              ///< renew, release, queue: a master reports that the key does not exist
  below_min_uptime,  ///< acquire: started too recently to vote; nothing was stored
  finished,          ///< acquire: the occurrence may not be started again; nothing was stored
  invalid_record,    ///< the occurrence record is unusable; a release has still freed the key
  failed,            ///< retryable error reply
  refused,           ///< authentication or permission error; not retryable
  misconfigured,     ///< no such database, not Redis, or no outer lease for a nested run to join
  is_sentinel,       ///< a Sentinel, which is never valid in the server list
  unknown,           ///< no reply: connection error, name resolution failure or timeout
};

/// Whether the reply shows that the key is missing, or has another token than ours.
constexpr bool lacks_our_key(ReplyCode code) {
  return code == ReplyCode::held || code == ReplyCode::foreign || code == ReplyCode::gone;
}
constexpr bool is_release_executed(ReplyCode code) {
  return code == ReplyCode::granted || lacks_our_key(code);
}
constexpr bool is_permanent_error(ReplyCode code) {
  return code == ReplyCode::refused || code == ReplyCode::misconfigured ||
         code == ReplyCode::invalid_record;
}

struct QueueEntry {
  /// Sort key of the queue; the smallest is served first.
  std::uint64_t ticket = 0;
  std::uint64_t ahead = 0;
  /// Whether we can be notified. A server may allow queueing but deny Pub/Sub.
  bool subscribed = false;
};

/// The latest entry of another run in a server's history.
struct PastRun {
  std::string id;  ///< a prefix of its KeyHolder::id
  /// The time since the run acquired the lock, by the server's clock.
  Duration age;
  /// The run has recorded no result, and no later run has reported it as dead.
  bool unfinished = false;
  Origin origin = {};
  /// The run has ended, but some of its processes could not be killed.
  bool has_survivors = false;
};

/// What occupies the lock on one server. The flags follow from the values of its keys, of which
/// there are several if it has slots.
struct KeyHolder {
  LockValue value;
  /// Identifies the holder across all of its attempts.
  std::string id;
  /// Time until the key expires; infinite if it has no TTL.
  Duration remaining;
  /// acquire, heal: for a lock with several slots, the `id` of each slot's holder.
  /// - held: a free slot is empty. `value` and `remaining` are those of the first slot to expire.
  /// - granted: only with several servers, and no other member is set. A slot is also empty if its
  ///   key is not a string. The granted slot has this run's own ID.
  std::vector<std::string> slots;
  /// For a lock with several slots: the time until the key of the requested slot expires.
  /// `is_running` and `is_retained` refer to that slot too.
  std::optional<Duration> slot_remaining;
  /// The holder notifies the next waiter when it releases.
  bool notifies_next = false;
  /// The holder is a redlock-run whose COMMAND may be running.
  bool is_running = false;
  /// The holder's COMMAND has ended, and the lock is kept on purpose.
  bool is_retained = false;
  /// The job is paused. `value` and `remaining` describe the pause, which hides any other holder.
  bool is_pause = false;
  /// --break has taken the key from the run that the other members describe. It is not renewed.
  bool is_broken = false;
};

/// The parts of a reply that only the messages of a run need. No decision depends on them.
struct Diagnostics {
  /// acquire: the server's clock, if requested and permitted.
  std::optional<WallTime> server_time;
  /// acquire with a schedule: the time zone of the job's latest scheduled start; empty if unknown.
  std::string previous_zone;
  /// acquire, renew: an occurrence that was deleted to make room for our start.
  std::optional<StoredOccurrence> evicted;
  /// acquire: we lack the permission to query the server's uptime.
  bool uptime_hidden = false;
};

/// The parsed reply to one request. Member comments name the requests and replies they apply to.
struct Outcome {
  ReplyCode reply_code = ReplyCode::unknown;
  /// acquire or heal, if granted: the resulting fencing counter.
  FencingToken fence;
  /// renew, if granted: the server's fencing counter has reached Request::fence.
  bool raised = false;
  /// held, foreign: what occupies the key. For granted, see KeyHolder::slots.
  KeyHolder holder;
  /// failed, unknown: the cause is usually temporary (a timeout, LOADING, a failover).
  bool transient = false;
  /// failed: `refused` or `misconfigured`, if the error means that unless it is temporary.
  std::optional<ReplyCode> code_if_lasting;
  /// queue, if the reply is `held` or `gone`: our place in the wait queue.
  QueueEntry queue_entry;
  /// acquire, granted or held: identifies the server; empty if not reported.
  std::string server_id;
  /// acquire with `reads_starts`: the record after the request. Not set if it was not read.
  std::optional<Starts> starts;
  /// acquire, if granted or with `reads_starts`: the latest other run in the history, if any.
  std::optional<PastRun> previous_run;
  /// refused: the ACL denies a key of the request.
  bool key_denied = false;
  /// Explains below_min_uptime, an error, or why a queue request could not subscribe to
  /// notifications. May quote the server or the system, but never contains a secret.
  std::string reason;
  Diagnostics diagnostics;
};

}  // namespace redlock::core
