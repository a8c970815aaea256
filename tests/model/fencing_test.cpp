// Fencing in the untimed model: messages arrive in any order, keys expire at any moment, and
// processes exit with requests in flight. Tokens must be unique, an attempt begun after a grant
// must get a larger token, and key order must match token order on every server shared by two
// grants. Grant order is not checked, because a client may receive its grant after the keys have
// expired; lease_test.cpp checks it in the timed model.
#include <doctest/doctest.h>

#include "model/worlds.h"

namespace redlock::model {
namespace {

TEST_CASE("fencing tokens are ordered for two contenders with any clock skew") {
  Rules rules = without_clocks();
  rules.floors = {0, 5};
  rules.time_advance = TimeAdvance::any;
  rules.track_order = true;
  check_sound("Untimed: two contenders with clock skew", rules);
}

TEST_CASE("fencing tokens are ordered across repeated runs") {
  Rules rules = without_clocks();
  rules.runs = 2;
  rules.total_runs = 3;
  rules.time_advance = TimeAdvance::none;
  rules.track_order = true;
  check_sound("Untimed: three runs of two contenders", rules);
}

TEST_CASE("fencing tokens are ordered across repeated attempts") {
  Rules rules = without_clocks();
  rules.attempts = 2;
  rules.time_advance = TimeAdvance::none;
  check_sound("Untimed: two attempts of two contenders", rules);
}

TEST_CASE("fencing tokens are ordered despite lost connections and killed clients") {
  Rules rules = without_clocks();
  rules.disconnects = 1;
  rules.crashes = 1;
  rules.track_order = true;
  check_sound("Untimed: a connection is lost, a process is killed", rules);
}

}  // namespace
}  // namespace redlock::model
