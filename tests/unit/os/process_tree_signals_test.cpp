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
#include "support/forked.h"
#include "support/process.h"
#include "support/wait.h"

namespace redlock::os {
namespace {

using test::fork_and_run;
using test::in_child;
using test::wait_until;

/// Real-time signals are queued, so duplicates can be counted.
const int kCounted = SIGRTMIN;
/// Has a higher number, so it is delivered after every earlier kCounted.
const int kLast = SIGRTMIN + 1;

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

void end_all(ProcessTree& tree) {
  EXPECT_IN_CHILD(wait_until([&tree] {
    tree.kill_all();
    return tree.tree_status().tree_empty;
  }));
}

/// counts() after `send`.
template <class Send>
void expect_counts(bool own_group, const Send& send, const std::string& expected) {
  const test::Shared<Members> members;
  const pid_t main = start_members(*members, own_group);
  ProcessTree tree({.main = main, .group = own_group ? main : 0});
  send(tree);
  const std::string got = counts(*members);
  EXPECT_IN_CHILD(got == expected);
  end_all(tree);
}

TEST_CASE("Scope::main selects only the main process") {
  for (const bool own_group : {false, true}) {
    CAPTURE(own_group);
    in_child([own_group] {
      expect_counts(
          own_group, [](ProcessTree& tree) { tree.signal(kCounted, Scope::main); }, "10000");
    });
  }
}

TEST_CASE("Scope::session selects each process in the session once, in any process group") {
  for (const bool own_group : {false, true}) {
    CAPTURE(own_group);
    in_child([own_group] {
      expect_counts(
          own_group, [](ProcessTree& tree) { tree.signal(kCounted, Scope::session); }, "11101");
    });
  }
}

TEST_CASE("repeated signals to the job are all delivered") {
  in_child([] {
    const auto thrice = [](ProcessTree& tree) {
      for (int i = 0; i < 3; ++i) tree.signal(kCounted, Scope::session);
    };
    expect_counts(false, thrice, "33303");
  });
}

TEST_CASE("Scope::tree selects every descendant once, in any session") {
  for (const bool own_group : {false, true}) {
    CAPTURE(own_group);
    in_child([own_group] {
      expect_counts(
          own_group, [](ProcessTree& tree) { tree.signal(kCounted, Scope::tree); }, "11111");
    });
  }
}

TEST_CASE("a stop reaches only the processes that have no stop signal yet") {
  for (const bool own_group : {false, true}) {
    for (const Scope first : {Scope::main, Scope::session, Scope::tree}) {
      CAPTURE(own_group);
      CAPTURE(static_cast<int>(first));
      const auto send = [first](ProcessTree& tree) {
        tree.forward_stop_signal(kCounted, first);
        tree.stop(kCounted, Scope::tree);
        tree.stop(kCounted, Scope::tree);
      };
      in_child([&] { expect_counts(own_group, send, "11111"); });
    }
  }
}

TEST_CASE("a stop signal is repeated if it is forwarded again, or has been forgotten") {
  const auto send = [](ProcessTree& tree) {
    tree.forward_stop_signal(kCounted, Scope::session);
    tree.forward_stop_signal(kCounted, Scope::session);
    tree.forget_stop_signals();
    tree.stop(kCounted, Scope::tree);
  };
  in_child([&] { expect_counts(true, send, "33313"); });
}

TEST_CASE("Scope::session still works after the main process has exited") {
  in_child([] {
    const test::Shared<Members> members;
    ProcessTree tree({.main = start_members(*members, false)});
    (*members)[kMain].last = 1;  // it is killed and cannot acknowledge
    tree.signal(SIGKILL, Scope::main);
    EXPECT_IN_CHILD(wait_until([&] { return tree.tree_status().main_ended; }));
    tree.signal(kCounted, Scope::session);
    EXPECT_IN_CHILD(counts(*members) == "01101");
    end_all(tree);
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
    tree.signal(kCounted, Scope::session);
    tree.signal(kCounted, Scope::tree);
    tree.signal(kCounted, Scope::main);
    sigset_t pending;
    ::sigpending(&pending);
    EXPECT_IN_CHILD(::sigismember(&pending, kCounted) == 0);
    end_all(tree);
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
      change = tree.main_stop_changed();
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
    EXPECT_IN_CHILD(tree.main_exit() && tree.main_exit()->value == SIGKILL);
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
    end_all(tree);
  });
}

}  // namespace
}  // namespace redlock::os
