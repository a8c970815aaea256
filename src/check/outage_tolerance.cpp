#include "check/outage_tolerance.h"

#include <fmt/format.h>

#include <string>

#include "base/duration.h"
#include "base/printable.h"
#include "core/deadlines.h"

namespace redlock::check {
namespace {

/// The assumed time from the detection of a master's failure until the new one is announced.
constexpr Duration kElection = Duration::seconds(3);
/// The defaults of down-after-milliseconds and cluster-node-timeout in Redis and Valkey.
constexpr Duration kDefaultDownAfter = Duration::seconds(30);
constexpr Duration kDefaultNodeTimeout = Duration::seconds(15);
/// The recommended ttl is a multiple of this.
constexpr Duration kTtlStep = Duration::seconds(5);

/// Whether a job keeps running through a failover in the worst case: a connection to the old master
/// is opened just before the failover ends.
bool outlasts(const core::Timing& timing, Duration failover) {
  return failover + timing.connect_limit() <= core::tolerated_outage(timing);
}

Duration ttl_that_outlasts(const core::Timing& timing, Duration failover) {
  for (Duration ttl = kTtlStep; ttl < core::kMaxTtl; ttl = ttl + kTtlStep) {
    const core::Timing longer = timing.with_longer_ttl(ttl);
    if (ttl > timing.ttl && outlasts(longer, failover)) return ttl;
  }
  return core::kMaxTtl;
}

/// The shortest interval of a schedule, in minutes, with which --ttl auto outlasts the failover.
/// `longest` must outlast it.
std::int64_t minutes_that_outlast(core::Timing longest, Duration failover) {
  for (std::int64_t minutes = 1;; ++minutes) {
    longest.ttl = core::auto_ttl_for(Duration::seconds(minutes * 60));
    if (outlasts(longest, failover)) return minutes;
  }
}

Finding check_failover(const char* setting, bool known, Duration detection,
                       const config::LockConfig& lock) {
  const Duration failover = detection + kElection;
  const std::string estimate =
      fmt::format("takes up to about {} ({}{})", format_duration(failover), setting,
                  known ? "" : " cannot be read; assuming its default");
  if (outlasts(lock.timing, failover)) {
    return {known ? Severity::good : Severity::warning, "failover",
            estimate + "; the lease outlasts it"};
  }

  // In place of `auto`, this TTL could be too short for the --kill-after of a scheduled job.
  const std::string ttl = printable(ttl_that_outlasts(lock.timing, failover));
  std::string remedy =
      lock.has_auto_ttl
          ? fmt::format("keep 'ttl = auto', and add --ttl {} to each job that gets less", ttl)
          : fmt::format("use --ttl {}", ttl);
  if (lock.auto_timing && outlasts(*lock.auto_timing, failover)) {
    remedy +=
        fmt::format("; --ttl auto {} each job whose --schedule has an interval of {}m or more",
                    lock.has_auto_ttl ? "already protects" : "would protect",
                    minutes_that_outlast(*lock.auto_timing, failover));
  }
  return {Severity::warning, "failover",
          fmt::format("{}, which can stop a running job; {}", estimate, remedy)};
}

}  // namespace

Finding check_outage(const config::LockConfig& lock) {
  std::string text = fmt::format("a running job survives {} without the server (TTL {})",
                                 format_duration(core::tolerated_outage(lock.timing)),
                                 format_duration(lock.timing.ttl));
  if (lock.auto_timing) {
    const std::string longer = format_duration(core::tolerated_outage(*lock.auto_timing));
    if (lock.has_auto_ttl) {
      text += fmt::format(", and one with --schedule up to {} (ttl = auto)", longer);
    } else {
      text += fmt::format(
          "; to let one with --schedule survive up to {}, add 'ttl = auto' to the configuration "
          "file; the lock of a crashed run then lasts up to {}",
          longer, format_duration(lock.auto_timing->ttl));
    }
  }
  return {Severity::good, "outage", text};
}

Finding check_sentinel_failover(std::optional<Duration> down_after,
                                const config::LockConfig& lock) {
  return check_failover("down-after-milliseconds", down_after.has_value(),
                        down_after.value_or(kDefaultDownAfter), lock);
}

Finding check_cluster_failover(std::optional<Duration> node_timeout,
                               const config::LockConfig& lock) {
  // Add 50 %: the timeout counts from a ping, which may be sent half a timeout after the failure.
  const Duration detection = node_timeout.value_or(kDefaultNodeTimeout) * 3 / 2;
  return check_failover("cluster-node-timeout", node_timeout.has_value(), detection, lock);
}

}  // namespace redlock::check
