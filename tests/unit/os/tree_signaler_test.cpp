#include <doctest/doctest.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <cstddef>
#include <optional>
#include <string>

#include "os/process_tree.h"
#include "os/tree_signaler.h"
#include "support/base/wait.h"
#include "support/processes/forked.h"
#include "support/processes/process.h"
#include "unit/os/tree_helpers.h"

namespace redlock::os {
namespace {

using test::fork_and_run;
using test::in_child;
using test::wait_until;

/// Real-time signals are queued, so duplicates can be counted.
const int kCounted = SIGRTMIN;
/// Has a higher number, so it is delivered after every earlier kCounted.
const int kLast = SIGRTMIN + 1;

constexpr TimePoint kStart = TimePoint::from_ns(1);
constexpr Duration kGracePeriod = Duration::seconds(5);

struct Member {
  std::atomic<pid_t> pid{0};
  std::atomic<int> counted{0};
  std::atomic<int> last{0};
};

enum Relative : std::size_t { kMain, kChild, kOtherGroup, kOtherSession, kGrandchild, kRelatives };

using Members = std::array<Member, kRelatives>;

void count_signals(Member& self) {
  sigset_t both;
  ::sigemptyset(&both);
  ::sigaddset(&both, kCounted);
  ::sigaddset(&both, kLast);
  ::sigprocmask(SIG_BLOCK, &both, nullptr);
  self.pid = ::getpid();
  for (;;) {
    const int signal = ::sigwaitinfo(&both, nullptr);
    if (signal == kCounted) ++self.counted;
    if (signal == kLast) ++self.last;
  }
}

pid_t start_members(Members& members, bool own_group) {
  const pid_t main = fork_and_run([&] {
    if (own_group) ::setpgid(0, 0);
    fork_and_run([&] {
      fork_and_run([&] { count_signals(members[kGrandchild]); });
      count_signals(members[kChild]);
    });
    fork_and_run([&] {
      ::setpgid(0, 0);
      count_signals(members[kOtherGroup]);
    });
    fork_and_run([&] {
      ::setsid();
      count_signals(members[kOtherSession]);
    });
    count_signals(members[kMain]);
  });
  const bool there = wait_until([&] {
    for (const Member& member : members) {
      if (member.pid == 0) return false;
    }
    return true;
  });
  EXPECT_IN_CHILD(there);
  return main;
}

/// How often each member got kCounted, as digits in the order of Relative.
std::string counts(Members& members) {
  for (const Member& member : members) ::kill(member.pid, kLast);
  const bool settled = wait_until([&] {
    for (const Member& member : members) {
      if (member.last == 0) return false;
    }
    return true;
  });
  EXPECT_IN_CHILD(settled);
  std::string digits;
  for (const Member& member : members) digits += std::to_string(member.counted);
  return digits;
}

/// counts() after `send`.
template <class Send>
void expect_counts(bool own_group, const Send& send, const std::string& expected) {
  const test::Shared<Members> members;
  const pid_t main = start_members(*members, own_group);
  ProcessTree tree({.main = main, .group = own_group ? main : 0});
  TreeSignaler signaler(tree, kGracePeriod);
  send(signaler);
  const std::string got = counts(*members);
  EXPECT_IN_CHILD(got == expected);
  EXPECT_IN_CHILD(kill_until_empty(tree));
}

TEST_CASE("Scope::main selects only the main process") {
  for (const bool own_group : {false, true}) {
    CAPTURE(own_group);
    in_child([own_group] {
      expect_counts(
          own_group, [](TreeSignaler& signaler) { signaler.signal(kCounted, Scope::main); },
          "10000");
    });
  }
}

TEST_CASE("Scope::session selects each process in the session once, in any process group") {
  for (const bool own_group : {false, true}) {
    CAPTURE(own_group);
    in_child([own_group] {
      expect_counts(
          own_group, [](TreeSignaler& signaler) { signaler.signal(kCounted, Scope::session); },
          "11101");
    });
  }
}

TEST_CASE("repeated signals to the job are all delivered") {
  in_child([] {
    const auto thrice = [](TreeSignaler& signaler) {
      for (int i = 0; i < 3; ++i) signaler.signal(kCounted, Scope::session);
    };
    expect_counts(false, thrice, "33303");
  });
}

TEST_CASE("Scope::tree selects every descendant once, in any session") {
  for (const bool own_group : {false, true}) {
    CAPTURE(own_group);
    in_child([own_group] {
      expect_counts(
          own_group, [](TreeSignaler& signaler) { signaler.signal(kCounted, Scope::tree); },
          "11111");
    });
  }
}

TEST_CASE("a stop reaches only the processes that have no stop signal yet") {
  for (const bool own_group : {false, true}) {
    for (const Scope first : {Scope::main, Scope::session, Scope::tree}) {
      CAPTURE(own_group);
      CAPTURE(static_cast<int>(first));
      const auto send = [first](TreeSignaler& signaler) {
        signaler.forward_stop_signal(kStart, kCounted, first);
        signaler.stop(kStart, kCounted, Scope::tree);
        signaler.stop(kStart, kCounted, Scope::tree);
      };
      in_child([&] { expect_counts(own_group, send, "11111"); });
    }
  }
}

TEST_CASE("a stop signal is repeated if it is forwarded again, or after the grace period") {
  const auto send = [](TreeSignaler& signaler) {
    signaler.forward_stop_signal(kStart, kCounted, Scope::session);
    signaler.forward_stop_signal(kStart, kCounted, Scope::session);
    signaler.stop(kStart + kGracePeriod, kCounted, Scope::tree);
  };
  in_child([&] { expect_counts(true, send, "33313"); });
}

TEST_CASE("Scope::session still works after the main process has exited") {
  in_child([] {
    const test::Shared<Members> members;
    ProcessTree tree({.main = start_members(*members, false)});
    (*members)[kMain].last = 1;  // it is killed and cannot acknowledge
    TreeSignaler(tree).signal(SIGKILL, Scope::main);
    EXPECT_IN_CHILD(wait_until([&] { return tree.tree_status().main_ended; }));
    TreeSignaler(tree).signal(kCounted, Scope::session);
    EXPECT_IN_CHILD(counts(*members) == "01101");
    EXPECT_IN_CHILD(kill_until_empty(tree));
  });
}

TEST_CASE("nothing outside the tree gets a signal") {
  in_child([] {
    const test::Shared<Members> members;
    sigset_t counted;
    ::sigemptyset(&counted);
    ::sigaddset(&counted, kCounted);
    ::sigprocmask(SIG_BLOCK, &counted, nullptr);
    ProcessTree tree({.main = start_members(*members, false)});
    TreeSignaler(tree).signal(kCounted, Scope::session);
    TreeSignaler(tree).signal(kCounted, Scope::tree);
    TreeSignaler(tree).signal(kCounted, Scope::main);
    sigset_t pending;
    ::sigpending(&pending);
    EXPECT_IN_CHILD(::sigismember(&pending, kCounted) == 0);
    EXPECT_IN_CHILD(kill_until_empty(tree));
  });
}

TEST_CASE("each stop and continuation of the main process is reported once") {
  in_child([] {
    const pid_t main = fork_and_run([] {
      for (;;) ::pause();
    });
    ProcessTree tree({.main = main});
    std::optional<int> change;
    const auto changed = [&] {
      change = tree.command().poll_suspension();
      return change.has_value();
    };
    EXPECT_IN_CHILD(!changed());
    ::kill(main, SIGSTOP);
    EXPECT_IN_CHILD(wait_until(changed));
    EXPECT_IN_CHILD(change == SIGSTOP);
    EXPECT_IN_CHILD(!changed());
    EXPECT_IN_CHILD(!tree.tree_status().main_ended);
    ::kill(main, SIGCONT);
    EXPECT_IN_CHILD(wait_until(changed));
    EXPECT_IN_CHILD(change == 0);
    EXPECT_IN_CHILD(!changed());
    ::kill(main, SIGKILL);
    EXPECT_IN_CHILD(wait_until([&] { return tree.tree_status().main_ended; }));
    EXPECT_IN_CHILD(!changed());
    // Polling for stops must not consume the exit status.
    EXPECT_IN_CHILD(tree.command().exit() && tree.command().exit()->value == SIGKILL);
  });
}

TEST_CASE("stopped processes are killed") {
  in_child([] {
    const test::Shared<Members> members;
    ProcessTree tree({.main = start_members(*members, false)});
    for (const Member& member : *members) {
      ::kill(member.pid, SIGSTOP);
      EXPECT_IN_CHILD(wait_until([&] {
        const auto stat = test::process_stat(member.pid);
        return stat && stat->state == 'T';
      }));
    }
    EXPECT_IN_CHILD(kill_until_empty(tree));
  });
}

}  // namespace
}  // namespace redlock::os
