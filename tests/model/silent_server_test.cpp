// Votes that end without the reply of a silent server, which may still grant the key afterwards.
#include <doctest/doctest.h>

#include <string>

#include "model/worlds.h"

namespace redlock::model {
namespace {

/// Checks every property, and that the search includes the shortened wait.
void check_with_silent_server(const std::string& title, Rules rules) {
  check_sound(title, rules);
  rules.properties = awaits_every_vote;
  check_caught("By design: a vote does not wait for a silent server", rules);
}

TEST_CASE("a retry is safe while the reply to an abandoned vote is outstanding") {
  Rules rules = with_clocks();
  rules.rounds = 0;
  rules.attempts = 2;
  rules.delays = 2;
  check_with_silent_server("Timed: a silent server, two attempts each", rules);
}

TEST_CASE("an occurrence is limited although a vote has not waited for a record") {
  Rules rules = for_occurrence(with_clocks(), kNodes, 1, 2);
  rules.attempts = 2;
  rules.delays = 1;
  check_with_silent_server("Timed: an occurrence, a silent server", rules);
}

}  // namespace
}  // namespace redlock::model
