#include "core/timing_limits.h"

#include <algorithm>

namespace redlock::core {

Duration renew_interval_for(Duration ttl, Duration node_timeout) {
  const bool fits = node_timeout < kMaxRenewInterval;
  return std::min(ttl / 3, fits ? kMaxRenewInterval : node_timeout + Duration::seconds(1));
}

Timing Timing::for_ttl(Duration ttl) {
  const auto margin = std::clamp(ttl / 20, Duration::milliseconds(50), Duration::seconds(2));
  return {
      .ttl = ttl,
      .renew_interval = renew_interval_for(ttl, margin),
      .node_timeout = margin,
      .kill_after = std::min(Duration::seconds(5), ttl / 4),
      .kill_margin = margin,
  };
}

Timing Timing::for_auto_ttl(Duration ttl) {
  const Timing standard = for_ttl(kDefaultTtl);
  Timing timing = standard;
  timing.ttl = ttl;
  timing.auto_extension = (ttl - timing.drift()) - (standard.ttl - standard.drift());
  return timing;
}

Duration auto_ttl_for(Duration interval) {
  return std::clamp(interval / 2, kDefaultTtl, kMaxAutoTtl);
}

Timing Timing::with_longer_ttl(Duration longer) const {
  const Timing defaults = for_ttl(ttl);
  Timing result = for_ttl(longer);
  for (const auto member : {&Timing::node_timeout, &Timing::kill_after, &Timing::kill_margin}) {
    if (this->*member != defaults.*member) result.*member = this->*member;
  }
  result.renew_interval = renew_interval_for(longer, result.node_timeout);
  return result;
}

Duration Timing::drift() const {
  return Duration::nanoseconds((ttl.ns() + 99) / 100) + Duration::milliseconds(2);
}

Duration Timing::connect_limit() const {
  return std::max(std::clamp(ttl / 6, Duration::milliseconds(250), Duration::seconds(5)),
                  node_timeout);
}

Duration Timing::initial_connect_limit() const {
  const Duration limit =
      std::clamp(connect_timeout / 3, Duration::seconds(1), Duration::seconds(5));
  return strict_node_timeout ? std::max(limit, node_timeout * 2) : limit;
}

Duration required_ttl(const Timing& timing) {
  return timing.renew_interval + timing.node_timeout * 2 + timing.kill_after + timing.kill_margin +
         timing.drift();
}

Duration Timing::max_linger() const {
  return std::min(Duration::milliseconds(200), node_timeout);
}

TimingError check(const Timing& timing) {
  if (timing.ttl < kMinTtl || timing.ttl > kMaxTtl) return TimingError::ttl_out_of_range;
  if (timing.node_timeout >= timing.renew_interval) return TimingError::node_timeout_too_long;
  if (required_ttl(timing) > timing.ttl) return TimingError::does_not_fit;
  return TimingError::none;
}

}  // namespace redlock::core
