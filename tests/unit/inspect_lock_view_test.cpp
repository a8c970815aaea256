#include <doctest/doctest.h>

#include <string>
#include <vector>

#include "inspect/lock_view.h"

TEST_SUITE_BEGIN("inspect.lock_view");

namespace redlock::inspect {
namespace {

using State = LockView::State;

/// One server per character: `-` has no key, `?` has failed, `|` has a pause, and a letter is the
/// holder.
LockView view_from(const std::string& servers) {
  std::vector<LockView::Server> all;
  for (const char c : servers) {
    LockView::Server server{.name = "s"};
    if (c != '?') {
      server.status = store::LockStatus();
      server.status->exists = c != '-' && c != '|';
      if (server.status->exists) server.status->holder = std::string(1, c);
      if (c == '|') server.status->pause = store::Pause();
    }
    all.push_back(server);
  }
  return view_of(LockKey("lock:job"), all, servers.size());
}

State state_of(const std::string& servers) {
  return view_from(servers).state;
}

TEST_CASE("a holder or a pause on a minority is undecided if the failed servers could decide") {
  for (const char* servers : {"a-?", "|-?", "a--??", "aa-??", "|--??", "||--?", "|--?"})
    CHECK_MESSAGE(view_from(servers).is_undecided(), std::string(servers));
  for (const char* servers :
       {"|", "--?", "aa?", "ab?", "ab-", "||?", "|--", "|---?", "a---?", "aab-?", "||-?"})
    CHECK_MESSAGE(!view_from(servers).is_undecided(), std::string(servers));
}

TEST_CASE("the state of a lock is determined by a quorum") {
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

TEST_CASE("the longest remaining lease among the agreeing servers is reported") {
  store::LockStatus brief;
  brief.exists = true;
  brief.holder = "a";
  brief.remaining = Duration::seconds(3);
  store::LockStatus lasting = brief;
  lasting.remaining = Duration::seconds(9);
  const LockView view = view_of(LockKey("lock:job"), {{"1", brief}, {"2", lasting}}, 3);
  CHECK(view.agreeing == 2);
  CHECK(view.holder->remaining == Duration::seconds(9));
}

}  // namespace
}  // namespace redlock::inspect

TEST_SUITE_END();
