#include <doctest/doctest.h>

#include <string>
#include <vector>

#include "inspect/lock_view.h"

TEST_SUITE_BEGIN("inspect.lock_view");

namespace redlock::inspect {
namespace {

using State = LockView::State;

/// One server for each letter: `-` has no key, `?` has not answered, any other has that one's.
State state_of(const std::string& servers) {
  std::vector<LockView::Server> all;
  for (const char c : servers) {
    LockView::Server server{.name = "s"};
    if (c != '?') {
      server.seen = redis::LockStatus();
      server.seen->exists = c != '-';
      server.seen->holder = c == '-' ? "" : std::string(1, c);
    }
    all.push_back(server);
  }
  return view_of(LockKey("lock:job"), all, servers.size()).state;
}

TEST_CASE("a majority says whether a lock is free or held, and without one nobody knows") {
  CHECK(state_of("-") == State::free);
  CHECK(state_of("a") == State::held);
  CHECK(state_of("?") == State::unknown);
  CHECK(state_of("aa-") == State::held);
  CHECK(state_of("a--") == State::free);
  CHECK(state_of("ab-") == State::split);
  CHECK(state_of("aab") == State::held);
  CHECK(state_of("a-?") == State::split);
  CHECK(state_of("a??") == State::unknown);
  CHECK(state_of("aabb") == State::split);
  CHECK(state_of("--???") == State::unknown);
}

TEST_CASE("of those that agree the one with the longest lease is shown") {
  redis::LockStatus brief;
  brief.exists = true;
  brief.holder = "a";
  brief.remaining = Duration::seconds(3);
  redis::LockStatus lasting = brief;
  lasting.remaining = Duration::seconds(9);
  const LockView view = view_of(LockKey("lock:job"), {{"1", brief}, {"2", lasting}}, 3);
  CHECK(view.agreeing == 2);
  CHECK(view.holder->remaining == Duration::seconds(9));
}

}  // namespace
}  // namespace redlock::inspect

TEST_SUITE_END();
