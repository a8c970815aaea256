#include <doctest/doctest.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <set>
#include <string>

#include "support/base/temp_dir.h"
#include "support/processes/forked.h"
#include "support/processes/process.h"
#include "support/runner/requirements.h"
#include "unit/os/tree_helpers.h"

namespace redlock::os {
namespace {

using test::fork_and_run;
using test::in_child;
using test::wait_or_exit;
using test::wait_until;

/// Runs `body` for each listing method, with and without a separate process group.
template <class Body>
void for_each_kind(const Body& body) {
  for (const Listing listing : {Listing::by_kernel, Listing::by_scan}) {
    CAPTURE(listing);
    for (const bool own_group : {false, true}) {
      CAPTURE(own_group);
      body(own_group, listing);
    }
  }
}

TEST_CASE("count_descendants counts all generations but not the ancestor") {
  const pid_t first = ::fork();
  if (first == 0) {
    ::setpgid(0, 0);
    // Children continue the loop, giving 2 * 2 * 2 processes.
    for (int i = 0; i < 3; ++i) ::fork();
    for (;;) ::pause();
  }
  CHECK(wait_until([first] { return count_descendants(first) == 7; }));
  ::kill(-first, SIGKILL);
  ::waitpid(first, nullptr, 0);
  CHECK(count_descendants(first) == 0);
}

TEST_CASE("every kind of descendant is killed with either listing method") {
  for_each_kind([](bool own_group, Listing listing) {
    in_child([own_group, listing] {
      const test::Shared<TreeState> shared;
      TreeState& state = *shared;
      const pid_t main = fork_and_run([&] {
        if (own_group) ::setpgid(0, 0);
        fork_and_run([&] { register_and_sleep(state, 0); });
        fork_and_run([&] {  // a new session
          ::setsid();
          register_and_sleep(state, 1);
        });
        const pid_t middle = fork_and_run([&] {  // a double-forked daemon
          ::setsid();
          fork_and_run([&] { register_and_sleep(state, 2); });
        });
        ::waitpid(middle, nullptr, 0);
        const pid_t stopped = fork_and_run([&] { register_and_sleep(state, 3); });
        fork_and_run([&] {  // ignores signals
          for (int signal = 1; signal <= SIGRTMAX; ++signal) {
            if (signal != SIGALRM) ::signal(signal, SIG_IGN);  // SIGALRM is the test timeout
          }
          register_and_sleep(state, 4);
        });
        fork_and_run([&] {  // nested process groups
          ::setpgid(0, 0);
          fork_and_run([&] {
            ::setpgid(0, 0);
            fork_and_run([&] { register_and_sleep(state, 5); });
            register_and_sleep(state, 6);
          });
          register_and_sleep(state, 7);
        });
        wait_or_exit([&] { return state.pids[3] > 0; });
        ::kill(stopped, SIGSTOP);
        register_and_sleep(state, 8);
      });
      EXPECT_IN_CHILD(wait_until([&] { return state.all_started(9); }));
      ProcessTree tree({.main = main, .group = own_group ? main : 0, .listing = listing});
      const std::set<pid_t> alive = list_alive(tree);
      EXPECT_IN_CHILD(alive.size() == 9);
      for (std::size_t i = 0; i < 9; ++i) EXPECT_IN_CHILD(alive.contains(state.pids[i]));
      EXPECT_IN_CHILD(kill_until_empty(tree));
      for (std::size_t i = 0; i < 9; ++i) EXPECT_IN_CHILD(is_gone(state.pids[i]));
      EXPECT_IN_CHILD(has_no_children());
      EXPECT_IN_CHILD(list_alive(tree).empty());
      EXPECT_IN_CHILD(is_gone(main));
    });
  });
}

TEST_CASE("the exit status or signal of the main process is reported") {
  for (const int code : {0, 1, 71, 128, 143, 255}) {
    CAPTURE(code);
    in_child([code] {
      ProcessTree tree({.main = fork_and_run([code] { ::_exit(code); })});
      EXPECT_IN_CHILD(!tree.command().exit());
      EXPECT_IN_CHILD(wait_for_status(tree, [](const auto& c) { return c.main_ended; }));
      EXPECT_IN_CHILD(tree.command().exit() && !tree.command().exit()->signalled);
      EXPECT_IN_CHILD(tree.command().exit() && tree.command().exit()->value == code);
      EXPECT_IN_CHILD(tree.command().exit() && !tree.command().exit()->dumped_core);
    });
  }
  for (const int signal : {SIGHUP, SIGKILL, SIGTERM, SIGRTMAX}) {
    CAPTURE(signal);
    in_child([signal] {
      ProcessTree tree({.main = fork_and_run(sleep_forever)});
      TreeSignaler(tree).signal(signal, Scope::main);
      EXPECT_IN_CHILD(wait_for_status(tree, [](const auto& c) { return c.main_ended; }));
      EXPECT_IN_CHILD(tree.command().exit() && tree.command().exit()->signalled);
      EXPECT_IN_CHILD(tree.command().exit() && tree.command().exit()->value == signal);
    });
  }
}

TEST_CASE("a core dump of the main process is reported") {
  const test::TempDir dir;
  in_child([&dir] {
    const pid_t main = fork_and_run([&dir] {
      const rlimit unlimited{RLIM_INFINITY, RLIM_INFINITY};
      if (::chdir(dir.path().c_str()) == 0) ::setrlimit(RLIMIT_CORE, &unlimited);
      ::prctl(PR_SET_DUMPABLE, 1, 0, 0, 0);
      ::signal(SIGQUIT, SIG_DFL);
      ::raise(SIGQUIT);
    });
    ProcessTree tree({.main = main});
    EXPECT_IN_CHILD(wait_until(
        [&tree] { return tree.command().poll_exit(), tree.command().exit().has_value(); }));
    // Whether a core is dumped depends on the host.
    siginfo_t end{};
    ::waitid(P_PID, static_cast<id_t>(main), &end, WEXITED | WNOWAIT);
    EXPECT_IN_CHILD(tree.command().exit() &&
                    tree.command().exit()->dumped_core == (end.si_code == CLD_DUMPED));
  });
}

TEST_CASE("neither job nor tree is empty while the main process runs") {
  in_child([] {
    const test::Shared<TreeState> state;
    const pid_t main = fork_and_run([&] {
      state->pids[0] = fork_and_run([] {});
      register_and_sleep(*state, 1);
    });
    const pid_t other = fork_and_run([] {});
    EXPECT_IN_CHILD(wait_until([&] { return state->all_started(2); }));
    ProcessTree tree({.main = main});
    // Polling also reaps the other child.
    EXPECT_IN_CHILD(wait_until([&] {
      const TreeStatus status = tree.tree_status();
      EXPECT_IN_CHILD(!status.main_ended && !status.leftovers_ended && !status.tree_empty);
      return is_gone(other);
    }));
    EXPECT_IN_CHILD(!tree.command().exit());
    EXPECT_IN_CHILD(kill_until_empty(tree));
  });
}

TEST_CASE("the main process is not reaped while other descendants are alive") {
  in_child([] {
    const test::Shared<TreeState> state;
    const pid_t main = fork_and_run([&] {
      ::setpgid(0, 0);
      fork_and_run([&] {
        ::setsid();
        register_and_sleep(*state, 0);
      });
      wait_or_exit([&] { return state->all_started(1); });
      ::_exit(5);
    });
    ProcessTree tree({.main = main, .group = main});
    EXPECT_IN_CHILD(wait_for_status(tree, [](const auto& c) { return c.main_ended; }));
    for (int i = 0; i < 10; ++i) {
      const TreeStatus status = tree.tree_status();
      // A process in a session of its own has left the job, not the tree.
      EXPECT_IN_CHILD(status.main_ended && status.leftovers_ended && !status.tree_empty);
    }
    const auto stat = test::process_stat(main);
    EXPECT_IN_CHILD(stat && stat->state == 'Z');
    EXPECT_IN_CHILD(list_alive(tree) == std::set<pid_t>{state->pids[0]});
    ::kill(state->pids[0], SIGKILL);
    EXPECT_IN_CHILD(wait_for_status(tree, [](const auto& c) { return c.tree_empty; }));
    EXPECT_IN_CHILD(is_gone(main));
    // The exit status remains available after reaping.
    EXPECT_IN_CHILD(tree.command().exit() && tree.command().exit()->value == 5);
  });
}

TEST_CASE("the job is not empty while a child or grandchild of the main process is alive") {
  in_child([] {
    const test::Shared<TreeState> state;
    const pid_t main = fork_and_run([&] {
      fork_and_run([&] {
        fork_and_run([&] { register_and_sleep(*state, 0); });
        register_and_sleep(*state, 1);
      });
      wait_or_exit([&] { return state->all_started(2); });
    });
    ProcessTree tree({.main = main});
    const auto main_over = [](const auto& c) { return c.main_ended; };
    EXPECT_IN_CHILD(wait_for_status(tree, main_over));
    // The child has been reparented to this process; the grandchild has not.
    const TreeStatus both = tree.tree_status();
    EXPECT_IN_CHILD(!both.leftovers_ended && !both.tree_empty);
    ::kill(state->pids[1], SIGKILL);
    EXPECT_IN_CHILD(wait_until([&] {
      const TreeStatus adopted = tree.tree_status();
      EXPECT_IN_CHILD(!adopted.leftovers_ended && !adopted.tree_empty);
      return is_gone(state->pids[1]);
    }));
    ::kill(state->pids[0], SIGKILL);
    EXPECT_IN_CHILD(wait_for_status(tree, [](const auto& c) { return c.tree_empty; }));
    const TreeStatus none = tree.tree_status();
    EXPECT_IN_CHILD(none.main_ended && none.leftovers_ended && none.tree_empty);
  });
}

TEST_CASE("a session created by the main process belongs to the job") {
  in_child([] {
    const test::Shared<TreeState> state;
    const pid_t main = fork_and_run([&] {
      state->pids[2] = ::getpid();
      wait_or_exit([&] { return state->go.load(); });
      ::setsid();
      fork_and_run([&] { register_and_sleep(*state, 0); });
      fork_and_run([&] {
        ::setsid();
        register_and_sleep(*state, 1);
      });
      wait_or_exit([&] { return state->all_started(2); });
    });
    ProcessTree tree({.main = main});
    state->go = true;
    EXPECT_IN_CHILD(wait_for_status(tree, [](const auto& c) { return c.main_ended; }));
    EXPECT_IN_CHILD(!tree.tree_status().leftovers_ended);
    TreeSignaler(tree).signal(SIGKILL, Scope::session);
    EXPECT_IN_CHILD(wait_for_status(tree, [](const auto& c) { return c.leftovers_ended; }));
    EXPECT_IN_CHILD(is_gone(state->pids[0]));
    EXPECT_IN_CHILD(!is_gone(state->pids[1]));
    EXPECT_IN_CHILD(kill_until_empty(tree));
  });
}

TEST_CASE("a tree without a main process can be listed and killed") {
  in_child([] {
    fork_and_run(sleep_forever);
    fork_and_run(sleep_forever);
    ProcessTree tree({});
    const TreeStatus status = tree.tree_status();
    EXPECT_IN_CHILD(status.main_ended && !status.tree_empty);
    TreeSignaler(tree).signal(SIGKILL, Scope::main);
    EXPECT_IN_CHILD(list_alive(tree).size() == 2);
    EXPECT_IN_CHILD(kill_until_empty(tree));
    EXPECT_IN_CHILD(!tree.command().exit());
    EXPECT_IN_CHILD(has_no_children());
  });
}

TEST_CASE("signalling an empty tree does nothing") {
  in_child([] {
    ProcessTree tree({});
    EXPECT_IN_CHILD(tree.tree_status().tree_empty);
    EXPECT_IN_CHILD(tree.tree_status().leftovers_ended);
    TreeSignaler(tree).signal(SIGKILL, Scope::session);
    TreeSignaler(tree).signal(SIGKILL, Scope::tree);
    EXPECT_IN_CHILD(TreeSignaler(tree).kill_all() == 0);
  });
}

TEST_CASE("the main process and its group are not signalled after it is reaped") {
  in_child([] {
    const pid_t main = fork_and_run([] { ::setpgid(0, 0); });
    ProcessTree tree({.main = main, .group = main});
    EXPECT_IN_CHILD(wait_for_status(tree, [](const auto& c) { return c.tree_empty; }));
    EXPECT_IN_CHILD(is_gone(main));
    // An accidental kill(-1) or kill(0) would kill the test.
    TreeSignaler(tree).signal(SIGKILL, Scope::main);
    TreeSignaler(tree).signal(SIGKILL, Scope::session);
    EXPECT_IN_CHILD(TreeSignaler(tree).kill_all() == 0);
  });
}

TEST_CASE("list_alive respects the capacity") {
  in_child([] {
    for (int i = 0; i < 5; ++i) fork_and_run(sleep_forever);
    ProcessTree tree({});
    std::array<pid_t, 8> list{};
    EXPECT_IN_CHILD(tree.list_alive({list.data(), 3}).size() == 3);
    EXPECT_IN_CHILD(list[2] > 0 && list[3] == 0);
    EXPECT_IN_CHILD(tree.list_alive(list).size() == 5);
    EXPECT_IN_CHILD(kill_until_empty(tree));
  });
}

TEST_CASE("processes that cannot be killed (EPERM) are counted and reported as alive") {
  SKIP_UNLESS(test::is_root());
  in_child([] {
    const test::Shared<TreeState> state;
    const pid_t main = fork_and_run([&] {
      fork_and_run([&] {
        state->pids[0] = ::getpid();
        wait_or_exit([&] { return state->go.load(); });
      });
      state->pids[1] = ::getpid();
      wait_or_exit([&] { return state->go.load(); });
    });
    EXPECT_IN_CHILD(wait_until([&] { return state->all_started(2); }));
    EXPECT_IN_CHILD(::setresuid(65534, 65534, 65534) == 0);
    ProcessTree tree({.main = main});
    EXPECT_IN_CHILD(TreeSignaler(tree).kill_all() == 2);
    EXPECT_IN_CHILD(!tree.tree_status().main_ended);
    EXPECT_IN_CHILD(list_alive(tree) == std::set<pid_t>{state->pids[0], state->pids[1]});
    state->go = true;
    EXPECT_IN_CHILD(wait_for_status(tree, [](const auto& c) { return c.tree_empty; }));
    EXPECT_IN_CHILD(tree.command().exit() && !tree.command().exit()->signalled);
  });
}

TEST_CASE("descends_from is true only for the process itself and its ancestors") {
  in_child([] {
    const test::Shared<TreeState> state;
    const pid_t child = fork_and_run([&] {
      fork_and_run([&] { register_and_sleep(*state, 0); });
      register_and_sleep(*state, 1);
    });
    const pid_t other = fork_and_run(sleep_forever);
    EXPECT_IN_CHILD(wait_until([&] { return state->all_started(2); }));
    const pid_t grandchild = state->pids[0];
    EXPECT_IN_CHILD(descends_from(grandchild, child));
    EXPECT_IN_CHILD(descends_from(grandchild, ::getpid()));
    EXPECT_IN_CHILD(descends_from(grandchild, ::getppid()));
    EXPECT_IN_CHILD(descends_from(child, child));
    EXPECT_IN_CHILD(descends_from(child, 1));
    EXPECT_IN_CHILD(!descends_from(child, grandchild));
    EXPECT_IN_CHILD(!descends_from(grandchild, other));
    EXPECT_IN_CHILD(!descends_from(::getpid(), child));
    EXPECT_IN_CHILD(!descends_from(0, child));
    EXPECT_IN_CHILD(!descends_from(0, 0));
    EXPECT_IN_CHILD(!descends_from(-1, child));
    ProcessTree tree({});
    EXPECT_IN_CHILD(kill_until_empty(tree));
    EXPECT_IN_CHILD(!descends_from(grandchild, ::getpid()));
  });
}

}  // namespace
}  // namespace redlock::os
