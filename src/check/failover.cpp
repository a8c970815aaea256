#include "check/failover.h"

#include <fmt/format.h>

#include <algorithm>
#include <string>

#include "base/duration.h"
#include "base/printable.h"
#include "core/deadlines.h"

namespace redlock::check {
namespace {

/// From the detection of a failure until the new master is announced.
constexpr Duration kElection = Duration::seconds(3);
/// The defaults of Redis and Valkey.
constexpr Duration kDefaultDownAfter = Duration::seconds(30);
constexpr Duration kDefaultNodeTimeout = Duration::seconds(15);
/// The recommended ttl is a multiple of this.
constexpr Duration kTtlStep = Duration::seconds(5);

/// In the worst case the master fails just before a renewal, and a connection to it is opened just
/// before the failover ends.
bool outlasts(const core::Timing& timing, Duration failover) {
  const TimePoint renewed;
  const TimePoint stop = core::deadlines_for(core::lease_end(renewed, timing), timing).stop;
  return renewed + timing.renew_interval + failover + timing.connect_limit() <= stop;
}

Duration ttl_that_outlasts(const core::Timing& timing, Duration failover) {
  for (Duration ttl = kTtlStep; ttl < core::kMaxTtl; ttl = ttl + kTtlStep) {
    const core::Timing longer = timing.with_longer_ttl(ttl);
    if (ttl > timing.ttl && outlasts(longer, failover)) return ttl;
  }
  return core::kMaxTtl;
}

Finding check_failover(const char* setting, bool known, Duration detection,
                       const core::Timing& timing) {
  const Duration failover = detection + kElection;
  const std::string estimate =
      fmt::format("takes up to about {} ({}{})", format_duration(failover), setting,
                  known ? "" : " cannot be read; assuming its default");
  if (outlasts(timing, failover)) {
    return {known ? report::Severity::good : report::Severity::warning, "failover",
            estimate + "; the lease outlasts it"};
  }
  return {report::Severity::warning, "failover",
          fmt::format("{}, which can stop a running job; use --ttl {} or lower that setting",
                      estimate, printable(ttl_that_outlasts(timing, failover)))};
}

}  // namespace

Finding check_sentinel_failover(std::optional<Duration> down_after, const core::Timing& timing) {
  return check_failover("down-after-milliseconds", down_after.has_value(),
                        down_after.value_or(kDefaultDownAfter), timing);
}

Finding check_cluster_failover(std::optional<Duration> node_timeout, const core::Timing& timing) {
  // The timeout counts from a ping, which may be sent up to half of it after the failure.
  const Duration detection = node_timeout.value_or(kDefaultNodeTimeout) * 3 / 2;
  return check_failover("cluster-node-timeout", node_timeout.has_value(), detection, timing);
}

}  // namespace redlock::check
