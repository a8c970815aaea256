// The timed and untimed model configurations, and assertions on search results.
#pragma once

#include <doctest/doctest.h>

#include <string>

#include "model/search.h"
#include "support/runner/test_size.h"

namespace redlock::model {

/// Differs from the defaults: no part of the TTL is reserved for stopping the job, and as few
/// renewals as possible fit into one TTL.
inline Rules base_rules() {
  Rules rules;
  rules.lease.servers = kNodes;
  rules.lease.limits.lock = core::WaitLimit::unlimited();
  // Notifications only affect when attempts start, and the model starts them at any time.
  rules.lease.use_queue = false;
  rules.lease.timing = {.ttl = core::kMinTtl,
                        .renew_interval = Duration::milliseconds(200),
                        .node_timeout = Duration::milliseconds(100),
                        .kill_after = Duration(),
                        .kill_margin = Duration(),
                        // Ages are nanoseconds in 32 bits, so no timeout may exceed 2 s.
                        .connect_timeout = Duration::seconds(3)};
  return rules;
}

inline Rules with_clocks() {
  Rules rules = base_rules();
  rules.timed = true;
  rules.rounds = 1;
  return rules;
}

/// Keys expire arbitrarily, so mutual exclusion and cleanup are not checked.
inline Rules without_clocks() {
  Rules rules = base_rules();
  rules.properties = fence_unique | fence_grows | fence_order | foreign_key | one_in_flight |
                     no_deadlock | all_can_end;
  return rules;
}

/// Makes the retry delay 50 ms, the maximum at this TTL, instead of 10 ms.
inline constexpr std::uint64_t kLongPauses = 40'000'000;

/// Makes `runs` runs in total contend for one occurrence. `max_starts` is --attempts; 0: no limit.
/// Renewals, and timeouts without clocks, are disabled.
inline Rules for_occurrence(Rules rules, std::size_t nodes, std::uint32_t max_starts,
                            std::uint8_t runs) {
  rules.lease.servers = nodes;
  rules.lease.id = kOwnId;
  rules.lease.once = true;
  rules.lease.max_starts = max_starts;
  rules.runs = runs > kClients ? kRuns : 1;
  rules.total_runs = runs;
  rules.rounds = 0;
  rules.time_advance = TimeAdvance::none;
  rules.random_bits = kLongPauses;
  rules.properties |= occurrence_properties;
  return rules;
}

/// Searches the whole state space, or by default only its first part.
inline void check_sound(const std::string& title, const Rules& rules) {
  constexpr std::uint64_t kQuickStates = 40'000;
  const Result result = search(rules, test::full_or_quick(kMaxStates, kQuickStates));
  report(title, rules, result);
  CHECK_FALSE(result.violation);
  CHECK((result.complete || !test::is_full_size()));
}

inline void check_caught(const std::string& title, const Rules& rules) {
  const Result result = search(rules);
  report(title, rules, result);
  REQUIRE(result.violation);
  CHECK(result.violation->property == rules.properties);
}

}  // namespace redlock::model
