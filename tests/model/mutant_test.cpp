// Verifies that the search detects injected server bugs. Each test checks a single property, so
// that the shortest counterexample for that property is printed. Those that need half a million
// states or more run only at full size.
#include <doctest/doctest.h>

#include "model/worlds.h"

namespace redlock::model {
namespace {

Rules with(Rules rules, Mutant mutant, Property property) {
  rules.mutant = mutant;
  rules.properties = property;
  return rules;
}

TEST_CASE("counters that are not raised produce duplicate fencing tokens") {
  check_caught("Mutant: INCR and take the maximum",
               with(without_clocks(), Mutant::raise_ignored, fence_unique));
}

TEST_CASE("counters that are not raised produce non-increasing fencing tokens") {
  SKIP_UNLESS(test::full_size());
  Rules rules = without_clocks();
  rules.runs = 2;
  rules.time_advance = TimeAdvance::stragglers;
  check_caught("Mutant: INCR and take the maximum",
               with(rules, Mutant::raise_ignored, fence_grows));
}

TEST_CASE("counters that are not raised produce fencing tokens out of key order") {
  Rules rules = without_clocks();
  rules.track_order = true;
  check_caught("Mutant: INCR and take the maximum",
               with(rules, Mutant::raise_ignored, fence_order));
}

TEST_CASE("a release that does not compare the token deletes another holder's key") {
  check_caught("Mutant: a release deletes any key",
               with(with_clocks(), Mutant::release_any, foreign_key));
}

TEST_CASE("a release that does not compare the token violates mutual exclusion") {
  SKIP_UNLESS(test::full_size());
  Rules rules = with_clocks();
  rules.runs = 2;
  rules.total_runs = 3;
  rules.delays = 1;
  check_caught("Mutant: a release deletes any key", with(rules, Mutant::release_any, exclusion));
}

TEST_CASE("a quorum of two out of four servers violates mutual exclusion") {
  check_caught("Mutant: each client has a server of its own",
               with(with_clocks(), Mutant::private_server, exclusion));
}

TEST_CASE("keys that expire earlier than the drift allows are detected") {
  Rules rules = with_clocks();
  rules.rounds = 2;
  rules.delays = 2;
  check_caught("Mutant: keys expire early", with(rules, Mutant::early_expiry, lease_backed));
}

TEST_CASE("keys that expire earlier than the drift allows violate mutual exclusion") {
  SKIP_UNLESS(test::full_size());
  Rules rules = with_clocks();
  rules.rounds = 2;
  rules.delays = 2;
  check_caught("Mutant: keys expire early", with(rules, Mutant::early_expiry, exclusion));
}

TEST_CASE("a renewal that recreates a missing key is detected") {
  Rules rules = with_clocks();
  rules.rounds = 2;
  rules.delays = 1;
  check_caught("Mutant: a renewal recreates the key",
               with(rules, Mutant::renew_recreates, heal_confirmed));
}

TEST_CASE("a server that votes immediately after data loss violates mutual exclusion") {
  Rules rules = with_clocks();
  rules.restarts = 1;
  check_caught("Mutant: minimum uptime is ignored",
               with(rules, Mutant::ignores_min_uptime, exclusion));
}

TEST_CASE("an acquire that ignores the record repeats a success") {
  Rules rules = for_occurrence(without_clocks(), kNodes, 0, 2);
  rules.sequential = true;
  check_caught("Mutant: the record is not read", with(rules, Mutant::record_unread, success_final));
}

TEST_CASE("a success that is recorded after the release is repeated") {
  const Rules rules = for_occurrence(with_clocks(), 1, 0, 2);
  check_caught("Mutant: the release is not atomic",
               with(rules, Mutant::record_after_release, success_final));
}

TEST_CASE("recording only results exceeds the limit after a kill") {
  Rules rules = for_occurrence(with_clocks(), kNodes, 1, 2);
  rules.sequential = true;
  rules.crashes = 1;
  check_caught("Mutant: starts are not recorded",
               with(rules, Mutant::start_ignored, starts_limited));
}

TEST_CASE("a late cancellation that overwrites a newer start exceeds the limit") {
  Rules rules = for_occurrence(without_clocks(), 1, 1, 2);
  rules.attempts = 2;
  rules.declines = 1;
  rules.disconnects = 1;
  check_caught("Mutant: the last write wins", with(rules, Mutant::last_write_wins, starts_limited));
}

TEST_CASE("a failure that is recorded as a success makes already_done false") {
  Rules rules = for_occurrence(with_clocks(), kNodes, 0, 2);
  rules.sequential = true;
  check_caught("Mutant: every result is a success",
               with(rules, Mutant::failure_as_success, done_accurate));
}

TEST_CASE("a start that is recorded with each vote is detected") {
  const Rules rules = for_occurrence(with_clocks(), kNodes, 1, 2);
  check_caught("Mutant: a vote records a start",
               with(rules, Mutant::vote_records_start, lost_vote_ignored));
}

TEST_CASE("an ignored cancellation uses up an attempt") {
  Rules rules = for_occurrence(with_clocks(), 1, 1, 2);
  rules.declines = 1;
  for (const Property property : {no_start_left, exhausted_accurate}) {
    check_caught("Mutant: cancellations are ignored",
                 with(rules, Mutant::cancel_ignored, property));
  }
}

TEST_CASE("a result that is dropped after expiry makes Released::recorded false") {
  Rules rules = for_occurrence(with_clocks(), 1, 0, 1);
  rules.pauses = 1;
  check_caught("Mutant: a result requires the key",
               with(rules, Mutant::result_needs_key, recorded_accurate));
}

}  // namespace
}  // namespace redlock::model
