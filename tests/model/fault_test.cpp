// The timed model with injected faults.
#include <doctest/doctest.h>

#include "model/worlds.h"

namespace redlock::model {
namespace {

TEST_CASE("a server restart with data loss preserves mutual exclusion and is healed") {
  Rules rules = with_clocks();
  rules.restarts = 1;
  rules.random_bits = kLongPauses;
  check_sound("Timed: a restart with data loss", rules);
}

TEST_CASE("a lost connection is safe whether its requests execute late or never") {
  Rules rules = with_clocks();
  rules.disconnects = 1;
  check_sound("Timed: a connection is lost", rules);
}

TEST_CASE("a paused client does not rely on an expired lease after resuming") {
  Rules rules = with_clocks();
  rules.rounds = 2;
  rules.pauses = 1;
  check_sound("Timed: a paused client", rules);
}

TEST_CASE("a killed client keeps the lock no longer than its TTL") {
  Rules rules = with_clocks();
  rules.delays = 1;
  rules.crashes = 1;
  check_sound("Timed: a client is killed", rules);
}

TEST_CASE("a lease that is much longer than its renewal interval is safe under each fault") {
  for (const auto fault :
       {&Rules::crashes, &Rules::disconnects, &Rules::pauses, &Rules::restarts}) {
    Rules rules = with_clocks();
    rules.lease.servers = 1;
    // The TTL has to stay below kMaxAge.
    rules.lease.timing.ttl = Duration::milliseconds(1200);
    rules.lease.timing.renew_interval = Duration::milliseconds(120);
    rules.rounds = 2;
    // A second attempt finds the key of an acquire whose reply was lost.
    rules.attempts = fault == &Rules::disconnects ? 2 : 1;
    rules.delays = 1;
    rules.*fault = 1;
    rules.random_bits = kLongPauses;
    check_sound("Timed: a long lease on one server", rules);
  }
}

}  // namespace
}  // namespace redlock::model
