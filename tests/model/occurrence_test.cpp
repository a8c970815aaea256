// Runs for an occurrence. Every search checks all occurrence properties in rules.h, with each
// COMMAND succeeding or failing. A limit of N starts is searched with more than N runs. Without
// clocks any message may be late, any key may expire, and a client may stall forever at any step.
#include <doctest/doctest.h>

#include "model/worlds.h"

namespace redlock::model {
namespace {

TEST_CASE("one server limits an occurrence despite kills, a lost connection and a declined start") {
  for (const std::uint32_t max_starts : {1U, 2U, 0U}) {
    Rules rules = for_occurrence(without_clocks(), 1, max_starts, 3);
    rules.crashes = 2;
    rules.disconnects = 1;
    rules.declines = 1;
    check_sound("Untimed: one server, all faults", rules);
  }
}

TEST_CASE("one server limits an occurrence when runs retry after timeouts") {
  Rules rules = for_occurrence(without_clocks(), 1, 1, 2);
  rules.lease.timing.strict_node_timeout = true;
  rules.time_advance = TimeAdvance::any;
  rules.attempts = 2;
  rules.crashes = 1;
  rules.disconnects = 1;
  rules.declines = 1;
  check_sound("Untimed: one server, two attempts each", rules);
}

TEST_CASE("one server stops every contender with a success that is stored within the lease") {
  for (const std::uint32_t max_starts : {1U, 0U}) {
    Rules rules = for_occurrence(with_clocks(), 1, max_starts, 2);
    rules.rounds = 1;
    rules.delays = 1;
    rules.crashes = 1;
    rules.declines = 1;
    rules.releases_early = true;
    check_sound("Timed: one server, a delayed message", rules);
  }
}

TEST_CASE("a stopped attempt uses up a start, and never makes its occurrence done") {
  for (const std::size_t servers : {std::size_t{1}, std::size_t{kNodes}}) {
    for (const std::uint32_t max_starts : {1U, 0U}) {
      Rules rules = for_occurrence(with_clocks(), servers, max_starts, 2);
      rules.stops = true;
      check_sound("Timed: an attempt is stopped", rules);
    }
  }
}

TEST_CASE("a keeper excludes a retry, in whatever order the servers get the two releases") {
  // Three servers with unlimited attempts would take a minute.
  const std::pair<std::size_t, std::uint32_t> cases[] = {{1, 0}, {1, 1}, {kNodes, 1}};
  for (const auto& [servers, max_starts] : cases) {
    Rules rules = for_occurrence(with_clocks(), servers, max_starts, 2);
    rules.survivors = true;
    check_sound("Timed: a job survives --max-run", rules);
  }
}

/// Runs without -w, whose time for an answer is too short to outlast a dead holder.
Rules with_dead_holder(std::size_t servers, std::uint32_t max_starts, std::uint8_t runs) {
  Rules rules = for_occurrence(with_clocks(), servers, max_starts, runs);
  rules.next_time = Duration::milliseconds(120);
  rules.lease.limits = {.answer = {Duration::milliseconds(20), {}},
                        .expiry = {rules.next_time, {}}};
  rules.attempts = 3;
  rules.crashes = 1;
  return rules;
}

TEST_CASE("a run that waits for a dead holder keeps the limits of starts and of its next time") {
  for (const std::uint32_t max_starts : {1U, 2U}) {
    Rules rules = with_dead_holder(1, max_starts, 3);
    rules.delays = 1;
    check_sound("Timed: one server, three runs and a dead holder", rules);
  }
  check_sound("Timed: a quorum and a dead holder", with_dead_holder(kNodes, 2, 2));
}

TEST_CASE("a run that ignores its next time waits beyond it for a dead holder") {
  for (const std::size_t servers : {std::size_t{1}, std::size_t{kNodes}}) {
    Rules rules = with_dead_holder(servers, 2, 2);
    rules.lease.limits.expiry = {rules.next_time * 2, {}};
    rules.properties = wait_limited;
    check_caught("Injected bug: the wait for a dead holder is too long", rules);
  }
}

TEST_CASE("a quorum limits an occurrence with any message order and expiry") {
  for (const std::uint32_t max_starts : {1U, 0U}) {
    const Rules rules = for_occurrence(without_clocks(), kNodes, max_starts, 2);
    check_sound("Untimed: two contenders for an occurrence", rules);
  }
}

TEST_CASE("a quorum limits an occurrence when a client is killed at any step") {
  for (const std::uint32_t max_starts : {1U, 0U}) {
    Rules rules = for_occurrence(with_clocks(), kNodes, max_starts, 2);
    rules.crashes = 1;
    check_sound("Timed: an occurrence, a client is killed", rules);
  }
}

TEST_CASE("a quorum allows only two of three contenders to start") {
  const Rules rules = for_occurrence(with_clocks(), kNodes, 2, 3);
  check_sound("Timed: three runs for two starts", rules);
}

TEST_CASE("a quorum counts a killed run as one of two starts") {
  Rules rules = for_occurrence(with_clocks(), kNodes, 2, 3);
  rules.sequential = true;
  rules.crashes = 1;
  check_sound("Timed: three runs for two starts, a client is killed", rules);
}

TEST_CASE("a quorum limits an occurrence despite a delayed message") {
  for (const std::uint32_t max_starts : {1U, 0U}) {
    Rules rules = for_occurrence(with_clocks(), kNodes, max_starts, 2);
    rules.delays = 1;
    check_sound("Timed: an occurrence, a delayed message", rules);
  }
}

TEST_CASE("a quorum limits an occurrence despite a lost connection") {
  for (const std::uint32_t max_starts : {1U, 0U}) {
    Rules rules = for_occurrence(with_clocks(), kNodes, max_starts, 2);
    rules.disconnects = 1;
    check_sound("Timed: an occurrence, a connection is lost", rules);
  }
}

TEST_CASE("a quorum counts neither a declined start nor a lost vote") {
  Rules rules = for_occurrence(with_clocks(), kNodes, 1, 2);
  rules.declines = 1;
  rules.attempts = 2;
  check_sound("Timed: a declined start", rules);
}

TEST_CASE("a quorum counts the retry of a declined start if the client is then killed") {
  Rules rules = for_occurrence(with_clocks(), kNodes, 1, 2);
  rules.sequential = true;
  rules.attempts = 2;
  rules.declines = 1;
  rules.crashes = 1;
  check_sound("Timed: a declined start, a client is killed", rules);
}

TEST_CASE("a quorum counts the retry of a declined start despite a lost connection") {
  Rules rules = for_occurrence(with_clocks(), kNodes, 1, 2);
  rules.sequential = true;
  rules.attempts = 2;
  rules.declines = 1;
  rules.disconnects = 1;
  check_sound("Timed: a declined start, a connection is lost", rules);
}

// scenario_test.cpp has the counterexample for a later reply.
TEST_CASE("one surviving copy of the record is enough if it arrives within the node timeout") {
  for (const std::uint32_t max_starts : {1U, 0U}) {
    Rules rules = for_occurrence(without_clocks(), kNodes, max_starts, 2);
    rules.sequential = true;
    rules.restarts = 1;
    rules.time_advance = TimeAdvance::stragglers;
    check_sound("Untimed: an occurrence, a restart with data loss", rules);
  }
}

TEST_CASE("a quorum limits an occurrence when a server loses its data during contention") {
  Rules rules = for_occurrence(with_clocks(), kNodes, 1, 2);
  rules.restarts = 1;
  check_sound("Timed: an occurrence, a restart with data loss", rules);
}

TEST_CASE("a single server that loses its data repeats a success and exceeds the limit") {
  Rules rules = for_occurrence(with_clocks(), 1, 1, 2);
  rules.restarts = 1;
  for (const Property property : {success_final, starts_limited}) {
    rules.properties = property;
    check_caught("Documented limit: the only server loses its data", rules);
  }
}

}  // namespace
}  // namespace redlock::model
