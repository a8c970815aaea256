#include <doctest/doctest.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <cerrno>

#include "os/process_tree.h"
#include "os/tree_signaler.h"
#include "support/base/wait.h"
#include "support/processes/forked.h"
#include "unit/os/tree_helpers.h"

namespace redlock::os {
namespace {

using test::fork_and_run;
using test::in_child;
using test::wait_until;

void end(pid_t pid) {
  ::kill(pid, SIGKILL);
  ::waitpid(pid, nullptr, 0);
}

bool always() {
  return true;
}

TEST_CASE("a process started without children has no foreign children") {
  in_child([] {
    ForeignChildren foreign_children;
    EXPECT_IN_CHILD(!foreign_children.possible());
    const pid_t child = fork_and_run(sleep_forever);
    foreign_children.refresh({}, always);
    EXPECT_IN_CHILD(!foreign_children.contains(child) && foreign_children.empty());
    ::kill(child, SIGKILL);
    foreign_children.reap({});
    EXPECT_IN_CHILD(::waitpid(child, nullptr, 0) == child);
  });
}

TEST_CASE("inherited children and unknown later children are foreign") {
  in_child([] {
    const pid_t before = fork_and_run(sleep_forever);
    ForeignChildren foreign_children;
    EXPECT_IN_CHILD(foreign_children.possible());
    const std::array ours{fork_and_run(sleep_forever)};
    foreign_children.refresh(ours, always);
    EXPECT_IN_CHILD(foreign_children.contains(before) && !foreign_children.contains(ours[0]));
    const pid_t later = fork_and_run(sleep_forever);
    EXPECT_IN_CHILD(!foreign_children.contains(later));
    foreign_children.refresh(ours, [] { return false; });
    EXPECT_IN_CHILD(!foreign_children.contains(later));
    foreign_children.refresh(ours, always);
    EXPECT_IN_CHILD(foreign_children.contains(later) && foreign_children.contains(before));
    end(before);
    end(later);
    end(ours[0]);
  });
}

TEST_CASE("only foreign children are reaped") {
  in_child([] {
    const pid_t before = fork_and_run(sleep_forever);
    ForeignChildren foreign_children;
    const std::array ours{fork_and_run([] {})};
    foreign_children.refresh(ours, always);
    foreign_children.reap(ours);
    EXPECT_IN_CHILD(!is_gone(before));
    ::kill(before, SIGKILL);
    EXPECT_IN_CHILD(wait_until([&] {
      foreign_children.reap(ours);
      return is_gone(before);
    }));
    EXPECT_IN_CHILD(!foreign_children.contains(before) && foreign_children.empty());
    EXPECT_IN_CHILD(::waitpid(ours[0], nullptr, 0) == ours[0]);
  });
}

TEST_CASE("ProcessTree neither counts nor kills foreign children and their descendants") {
  for (const Listing listing : {Listing::by_kernel, Listing::by_scan}) {
    in_child([listing] {
      const test::Shared<std::atomic<pid_t>> grandchild;
      const pid_t before = fork_and_run([&] {
        *grandchild = fork_and_run(sleep_forever);
        sleep_forever();
      });
      EXPECT_IN_CHILD(wait_until([&] { return grandchild->load() > 0; }));
      ForeignChildren foreign_children;
      foreign_children.refresh({}, always);
      const pid_t member = fork_and_run(sleep_forever);
      ProcessTree tree({.foreign_children = &foreign_children, .listing = listing});
      EXPECT_IN_CHILD(!tree.tree_status().tree_empty);
      std::array<pid_t, 4> alive{};
      EXPECT_IN_CHILD(tree.list_alive(alive).size() == 1 && alive[0] == member);
      EXPECT_IN_CHILD(wait_until([&] {
        TreeSignaler(tree).kill_all();
        return tree.tree_status().tree_empty;
      }));
      EXPECT_IN_CHILD(is_gone(member));
      EXPECT_IN_CHILD(!is_gone(before) && !is_gone(*grandchild));
      ::kill(*grandchild, SIGKILL);
      end(before);
    });
  }
}

}  // namespace
}  // namespace redlock::os
