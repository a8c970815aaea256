// Acquire, renew, heal and release with accurate clocks, a TTL of 500 ms and the smallest margins
// that the core allows. Checks every property in rules.h.
#include <doctest/doctest.h>

#include "model/worlds.h"

namespace redlock::model {
namespace {

TEST_CASE("the lease is safe with two delayed messages") {
  Rules rules = with_clocks();
  rules.delays = 2;
  check_sound("Timed: two delayed messages", rules);
}

TEST_CASE("the lease is safe with a delayed message across two renewal rounds") {
  Rules rules = with_clocks();
  rules.rounds = 2;
  rules.delays = 1;
  check_sound("Timed: a delayed message, two rounds", rules);
}

TEST_CASE("the lease is safe with different random delays") {
  Rules rules = with_clocks();
  rules.rounds = 2;
  rules.delays = 1;
  rules.random_bits = 0x9E37'79B9'7F4A'7C15ULL;
  check_sound("Timed: different random delays", rules);
}

TEST_CASE("repeated runs are mutually exclusive and leave no keys") {
  Rules rules = with_clocks();
  rules.runs = 2;
  check_sound("Timed: two runs each", rules);
}

TEST_CASE("a retry after a failed attempt leaves no keys") {
  Rules rules = with_clocks();
  rules.attempts = 2;
  rules.delays = 1;
  check_sound("Timed: two attempts each", rules);
}

TEST_CASE("a release while still waiting leaves no keys") {
  Rules rules = with_clocks();
  rules.releases_early = true;
  check_sound("Timed: release at any time", rules);
}

TEST_CASE("an explicit node timeout, which ends attempts earlier, is safe too") {
  Rules rules = with_clocks();
  rules.lease.timing.strict_node_timeout = true;
  rules.attempts = 2;
  rules.delays = 1;
  check_sound("Timed: strict node timeout", rules);
}

}  // namespace
}  // namespace redlock::model
