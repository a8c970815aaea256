// Process trees that fork faster than they can be listed.
#include <doctest/doctest.h>
#include <unistd.h>

#include "os/clock.h"
#include "support/processes/forked.h"
#include "support/processes/process.h"
#include "unit/os/tree_helpers.h"

namespace redlock::os {
namespace {

using test::fork_and_await_exit;
using test::fork_and_run;
using test::in_child;
using test::wait_or_exit;
using test::wait_until;

/// A fork-and-exit loop in which every second process calls setsid(). Stops at `end` in case the
/// test itself is killed.
[[noreturn]] void storm(TreeState& state, TimePoint end) {
  while (boot_now() < end) {
    const pid_t next = ::fork();
    if (next > 0) ::_exit(0);
    if (next == 0 && ++state.forks % 2 == 0) ::setsid();
    if (next < 0) ::usleep(1000);
  }
  ::_exit(0);
}

TEST_CASE("fork-and-exit loops that change sessions are killed") {
  // Listing::by_scan is not tested: a fast loop can outrun it on a busy host.
  for (const bool own_group : {false, true}) {
    CAPTURE(own_group);
    in_child([own_group] {
      const test::Shared<TreeState> state;
      const TimePoint end = boot_now() + Duration::seconds(15);
      const pid_t main = fork_and_run([&] {
        if (own_group) ::setpgid(0, 0);
        for (int i = 0; i < 8; ++i) fork_and_run([&] { storm(*state, end); });
        state->go = true;
        sleep_forever();
      });
      EXPECT_IN_CHILD(wait_until([&] { return state->go && state->forks > 200; }));
      ProcessTree tree({.main = main, .group = own_group ? main : 0});
      EXPECT_IN_CHILD(kill_until_empty(tree));
      EXPECT_IN_CHILD(boot_now() < end);
      EXPECT_IN_CHILD(has_no_children());
      const int forks = state->forks;
      EXPECT_IN_CHILD(
          test::holds_for(test::milliseconds(20), [&] { return state->forks == forks; }));
    });
  }
}

/// Forks a main process that exits, leaving more zombies than fit in one listing, followed by one
/// live child.
pid_t fork_zombies_and_orphan(TreeState& state) {
  return fork_and_await_exit([&state] {
    // vfork keeps this fast, except on a busy machine, where each child has to wait for a CPU.
    for (int i = 0; i < 10'000; ++i) {
      if (::vfork() == 0) ::_exit(0);
    }
    fork_and_run([&state] { register_and_sleep(state, 0); });
    wait_or_exit([&state] { return state.pids[0] > 0; });
  });
}

bool is_adopted(pid_t pid) {
  const auto stat = test::process_stat(pid);
  return pid > 0 && stat && stat->parent == ::getpid();
}

TEST_CASE("a live process listed after thousands of zombies is counted") {
  in_child([] {
    const test::Shared<TreeState> state;
    ProcessTree tree({.main = fork_zombies_and_orphan(*state)});
    EXPECT_IN_CHILD(is_adopted(state->pids[0]));
    for (int i = 0; i < 20; ++i) {
      const TreeStatus status = tree.tree_status();
      EXPECT_IN_CHILD(status.main_ended && !status.leftovers_ended && !status.tree_empty);
    }
    EXPECT_IN_CHILD(kill_until_empty(tree));
  });
}

TEST_CASE("1500 daemons do not count as part of the job") {
  in_child([] {
    const test::Shared<TreeState> state;
    const pid_t main = fork_and_await_exit([&state] {
      for (int i = 0; i < 1'500; ++i) {
        fork_and_run([&state] {
          ::setsid();
          ++state->forks;
          sleep_forever();
        });
      }
      wait_or_exit([&state] { return state->forks == 1'500; });
    });
    ProcessTree tree({.main = main});
    EXPECT_IN_CHILD(wait_for_status(tree, [](const auto& c) { return c.main_ended; }));
    const TreeStatus status = tree.tree_status();
    EXPECT_IN_CHILD(status.leftovers_ended && !status.tree_empty);
    EXPECT_IN_CHILD(kill_until_empty(tree));
  });
}

TEST_CASE("a live process listed after thousands of zombies is killed in the first round") {
  in_child([] {
    const test::Shared<TreeState> state;
    ProcessTree tree({.main = fork_zombies_and_orphan(*state)});
    EXPECT_IN_CHILD(is_adopted(state->pids[0]));
    TreeSignaler(tree).kill_all();
    EXPECT_IN_CHILD(wait_until([&] { return !test::is_running(state->pids[0]); }));
    EXPECT_IN_CHILD(kill_until_empty(tree));
  });
}

TEST_CASE("tree_status returns while processes that left the job keep forking") {
  in_child([] {
    const test::Shared<TreeState> state;
    ProcessTree tree({.main = fork_and_run([&] {
                        for (int i = 0; i < 8; ++i) {
                          fork_and_run([&] {
                            ::setsid();
                            storm(*state, boot_now() + Duration::seconds(15));
                          });
                        }
                        wait_or_exit([&] { return state->forks > 200; });
                      })});
    EXPECT_IN_CHILD(wait_for_status(tree, [](const auto& c) { return c.main_ended; }));
    const test::Stopwatch watch;
    for (int i = 0; i < 20; ++i) EXPECT_IN_CHILD(!tree.tree_status().tree_empty);
    EXPECT_IN_CHILD(watch.elapsed() < test::milliseconds(5000));
    EXPECT_IN_CHILD(kill_until_empty(tree));
  });
}

}  // namespace
}  // namespace redlock::os
