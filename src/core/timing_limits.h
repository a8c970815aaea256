// The bounds of --ttl, and the defaults and limits of the timeouts that have to fit into it. They
// are validated once, before any server is contacted; all other code relies on them.
#pragma once

#include "base/time.h"

namespace redlock::core {

/// The TTL of a run that --ttl auto does not extend.
inline constexpr Duration kDefaultTtl = Duration::seconds(30);
/// The longest TTL of --ttl auto. It covers a reboot or a failover.
inline constexpr Duration kMaxAutoTtl = Duration::seconds(5LL * 60);
/// A holder renews at least this often, so that it notices --break in time, whatever its TTL.
inline constexpr Duration kMaxRenewInterval = kDefaultTtl / 3;
inline constexpr Duration kDefaultConnectTimeout = Duration::seconds(15);

/// The durations of a lease. Start from for_ttl(), override members as needed, then call check().
struct Timing {
  /// How long a server keeps the key after one acquire or renew. At least 500 ms.
  Duration ttl;
  /// Time between the starts of two renewal rounds; see renew_interval_for().
  Duration renew_interval;
  /// Time after which a reply on an established connection is overdue.
  Duration node_timeout;
  /// Grace period between the stop signal and SIGKILL. It must end before the lease can expire, so
  /// a longer one leaves less time for renewals.
  Duration kill_after;
  /// SIGKILL is sent this long before the lease can expire: the time a kernel may need to tear down
  /// a large process tree on a busy host.
  Duration kill_margin;
  /// The timeout for a lookup, and for a connection or reply outside of a run; independent of the
  /// TTL. WaitLimits decides how long a run repeats its attempts.
  Duration connect_timeout = kDefaultConnectTimeout;
  /// --node-timeout was given, so a slower reply is a failure. Otherwise the timeout adapts.
  bool strict_node_timeout = false;
  /// How much longer --ttl auto has made the lease than the default one; zero for any other TTL.
  Duration auto_extension = {};

  /// The defaults for a TTL; they satisfy check() for every TTL of at least kMinTtl.
  static Timing for_ttl(Duration ttl);
  /// The timing of --ttl auto: the defaults for kDefaultTtl, but with the longer TTL `ttl`. The
  /// additional time only lets a job survive a longer outage.
  static Timing for_auto_ttl(Duration ttl);
  /// The defaults for the TTL `longer`, but with any node_timeout, kill_after and kill_margin that
  /// the user has chosen. It is used to recommend a TTL.
  Timing with_longer_ttl(Duration longer) const;

  /// Allowance for clock drift and for the server's millisecond resolution: ceil(ttl/100) + 2 ms
  /// (the Redlock page of the Redis documentation; common to its clients).
  Duration drift() const;
  /// Under a lease: how long connecting, or one reply, may take before the connection is replaced.
  Duration connect_limit() const;
  /// Replaces connect_limit() until the grant, to allow two reconnects within connect_timeout.
  Duration initial_connect_limit() const;
  /// How long the remaining servers are awaited once a quorum has decided the result.
  Duration max_linger() const;
};

inline constexpr Duration kMinTtl = Duration::milliseconds(500);
/// The longest TTL. It rejects implausible leases, and keeps sums of durations from saturating.
inline constexpr Duration kMaxTtl = Duration::seconds(30LL * 24 * 3600);

/// The first constraint that check() finds violated.
enum class TimingError {
  none,
  /// ttl is below kMinTtl or above kMaxTtl.
  ttl_out_of_range,
  /// node_timeout >= renew_interval: a timeout would be detected after the next round is due.
  node_timeout_too_long,
  /// renew_interval + 2 * node_timeout + kill_after + kill_margin + drift > ttl: one failed renewal
  /// would stop a healthy run.
  does_not_fit,
};

TimingError check(const Timing& timing);

/// kMaxRenewInterval, or just over a `node_timeout` that does not fit into that. It never exceeds
/// ttl/3, which leaves room for two retries before the stop deadline; with a longer interval, one
/// lost packet could stop a healthy run.
Duration renew_interval_for(Duration ttl, Duration node_timeout);

/// The TTL that --ttl auto selects for a scheduled run on one server, if the next scheduled time is
/// `interval` after its own. The key of a run that dies early then expires before that time.
Duration auto_ttl_for(Duration interval);

/// The sum of the durations that must fit into the TTL; see TimingError::does_not_fit.
Duration required_ttl(const Timing& timing);

}  // namespace redlock::core
