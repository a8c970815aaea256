// The configuration, inputs and effects of the Lease state machine (core/lease.h).
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "base/strong.h"
#include "base/time.h"
#include "core/requests.h"
#include "core/timing_limits.h"
#include "core/wait_limits.h"

namespace redlock::core {

struct LeaseConfig {
  std::size_t servers = 1;
  /// Maximum number of concurrent holders, each with its own key.
  std::uint32_t slots = 1;
  Timing timing;
  /// They count from Begin. Permanent errors are not retried.
  WaitLimits limits = {};
  /// Whether a waiter joins the wait queues. Otherwise it only polls, as in some tests.
  bool use_queue = true;
  /// Whether to reacquire the key if too many servers lose it during a lease.
  bool retakes = false;
  /// The key stays set for at least this long after the grant, even if the holder exits. The
  /// validity of the lease is not affected.
  Duration min_hold = {};
  /// This run's KeyHolder::id. After a split vote the smallest ID retries first; if this is empty,
  /// a random backoff decides instead.
  std::string id = {};
  /// The run is for an occurrence (core/occurrence.h). Requires `id` and a single slot.
  bool once = false;
  /// How often the occurrence may be started by all runs together; 0: no limit.
  std::uint32_t max_starts = 0;
  /// From this time on, the run is late and only reads the record (--max-delay). Requires `once`.
  TimePoint late_at = TimePoint::never();
  /// The run is nested, and joins the lease of an outer run instead of acquiring the lock.
  bool joins_outer_lease = false;
};

/// Why a lock was not obtained.
enum class Refusal {
  held,           ///< a quorum reports another holder (for every slot)
  contended,      ///< a quorum reports another holder for one slot, but not for every slot
  unconfirmed,    ///< a minority reports a holder or a pause, which is enough to block this run
  split,          ///< a quorum replied, but there is no known winner
  unavailable,    ///< too few servers replied or were able to grant it
  denied,         ///< authentication or permission errors on too many servers
  misconfigured,  ///< too many servers cannot hold a lock, or the list names one server twice
  already_done,   ///< the occurrence has succeeded
  exhausted,      ///< the occurrence has had `max_starts` starts, and none of them holds the lock
  late,           ///< the lock is free and the occurrence could start, but `late_at` has passed
  not_joined,     ///< the lease of the outer run has ended, or is on other servers
};

/// Why a lease was lost.
enum class Loss {
  expired,  ///< it could not be renewed in time
  foreign,  ///< too many servers lost the key, and one of them has another holder's key
  gone,     ///< too many servers lost the key
};

// Inputs. Begin comes first and once.
struct Begin {};
/// The connection to a server was established (`up`), which sends the buffered requests, or lost.
struct ServerLink {
  ServerIndex server;
  bool up = false;
  /// The server may be listed twice or be otherwise invalid, so the attempt waits for its reply
  /// even after a quorum has granted the key.
  bool suspect = false;
  /// The time spent on DNS lookups and password fetches since the last such event of any server.
  Duration lookup_time = {};
};
struct ServerReply {
  ServerIndex server;
  RequestId request;
  Outcome outcome;
};
/// A server's notification that `slot` is free. `turns` waiters were notified ahead of us; each
/// gets one turn to acquire it before we try.
struct Notified {
  ServerIndex server;
  std::uint32_t turns = 0;
  std::uint32_t slot = 0;
};
/// Release everything within `limit`; valid in any state. If the lease is held, the lock stays
/// taken until `keep_until`, even after we exit; never() leaves the keys to expire.
struct Release {
  Duration limit;
  TimePoint keep_until = TimePoint::past();
  /// How the run has ended; sent to each server that granted the key, even one that has lost it.
  std::optional<RunEnd> end = {};
};
/// COMMAND could not be started in time: release the lock and begin a new attempt. Also resumes
/// after Suspend.
struct TryAgain {};
/// End immediately and let the remaining keys expire.
struct Abandon {};
/// Since the last step the wall clock has advanced `missed` more than the monotonic clock: it was
/// set, or this machine was frozen and the monotonic clock did not count that time.
struct ClockJumped {
  Duration missed;
};
/// Renew ahead of schedule.
struct RenewNow {};
/// This process is about to be suspended: roll back the attempt within `limit` and wait for
/// TryAgain.
struct Suspend {
  Duration limit;
};
/// Only time has passed.
struct Tick {};

using LeaseInput = std::variant<Begin, ServerLink, ServerReply, Notified, Release, TryAgain,
                                Abandon, ClockJumped, RenewNow, Suspend, Tick>;

// Effects.
struct Send {
  ServerIndex server;
  Request request;
};
/// The lease is held, with at least one renewal interval left before the stop deadline.
struct Granted {
  Attempt attempt;
  TimePoint valid_until;
  FencingToken fence;
  /// The previous holder, if it has ended without a result. Our run hides it from later ones, so it
  /// must be reported now. A grant after TryAgain does not name the same run again.
  std::optional<PastRun> unfinished_run = {};
};
/// The end of the lease has changed. It moves backwards only when servers have lost the key.
struct Extended {
  TimePoint valid_until;
};
struct Lost {
  Loss why;
};
/// A lost key was reacquired. COMMAND still has an older fencing token than `fence`.
struct Retaken {
  FencingToken fence;
};
struct GaveUp {
  Refusal why;
  /// COMMAND must not start without the lock: a reported holder or its successor may have it, the
  /// occurrence may have no attempt left, or the ACL denies a key.
  bool requires_lock = false;
  /// The last reported holder is a pause (--pause).
  bool paused = false;
  /// --max-delay has passed, so COMMAND must not start any more, even without the lock.
  bool late = false;
};
/// The lease has finished handling a Release, and has ended.
struct Released {
  bool everywhere = true;          ///< no server can still have our key
  bool free = true;                ///< a quorum is available to the next run (after `keep_until`)
  bool found_key_missing = false;  ///< a server had lost our key before the release
  std::optional<Loss> loss = {};   ///< set if the release revealed that the lease was already lost
  bool recorded = true;  ///< a quorum has stored the result of the occurrence, if there is one
};

/// The rollback after a Suspend has finished, so this process may be suspended.
struct Suspended {};

using LeaseEffect =
    std::variant<Send, Granted, Extended, Lost, Retaken, GaveUp, Released, Suspended>;
using LeaseEffects = std::vector<LeaseEffect>;

/// The latest reply of one server (see Outcome), for counting votes and for diagnostics.
struct ServerReport {
  ReplyCode reply_code = ReplyCode::unknown;
  KeyHolder holder;
  /// The slot that the request was for, counted from 0.
  std::uint32_t slot = 0;
  bool transient = false;
  /// Unlike `reply_code`, this is kept while the next attempt has no reply.
  std::optional<ReplyCode> code_if_lasting;
  std::string reason;
  /// `reason` and `holder.value.token` of the previous attempt.
  std::string previous_reason;
  std::string previous_token;
  /// Response time of the last acquire, without and with the time to connect.
  Duration round_trip;
  Duration latency;
  bool overdue = false;
  /// These two are set if any reply so far has had them.
  bool uptime_hidden = false;
  bool key_denied = false;
  TimePoint received_at;
  /// Send time of the first of the consecutive requests that failed or have no reply yet; never()
  /// if there is no such request.
  TimePoint awaiting_since = TimePoint::never();
  /// Set if the server list names this server twice: the index of the other entry.
  std::optional<ServerIndex> duplicate_of;

  /// Whether the holder's lease may still be valid, according to the reported TTL.
  bool may_be_held(TimePoint now) const { return received_at + holder.remaining > now; }
};

}  // namespace redlock::core
