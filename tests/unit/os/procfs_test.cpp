#include <doctest/doctest.h>
#include <fcntl.h>
#include <grp.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <ranges>
#include <set>
#include <string>
#include <thread>
#include <vector>

#include "os/procfs.h"
#include "os/signals.h"
#include "support/base/temp_dir.h"
#include "support/base/wait.h"
#include "support/processes/forked.h"
#include "support/runner/requirements.h"
#include "unit/os/tree_helpers.h"

namespace redlock::os {
namespace {

/// A child that does nothing until it is killed.
class Sleeper {
 public:
  Sleeper() : pid_(test::fork_and_run(sleep_forever)) {}
  Sleeper(const Sleeper&) = delete;
  Sleeper& operator=(const Sleeper&) = delete;
  ~Sleeper() { end(); }

  pid_t pid() const { return pid_; }
  void end() {
    if (pid_ <= 0) return;
    ::kill(pid_, SIGKILL);
    ::waitpid(pid_, nullptr, 0);
    pid_ = -1;
  }

 private:
  pid_t pid_;
};

std::string name_of(pid_t pid) {
  return process_name(pid).data();
}

/// The result of children_of() as a set; {-1} if the listing methods disagree.
std::set<pid_t> children(pid_t pid) {
  std::set<pid_t> first;
  for (const Listing how : {Listing::by_kernel, Listing::by_scan}) {
    std::array<pid_t, 64> list{};
    const auto found = children_of(pid, list, how);
    const std::set<pid_t> set{found.begin(), found.end()};
    if (how == Listing::by_kernel) first = set;
    if (set != first) return {-1};
  }
  return first;
}

TEST_CASE("process_stat returns the parent and the state") {
  const ProcessStat own = process_stat(::getpid());
  CHECK(own.parent == ::getppid());
  CHECK(own.state == 'R');
  CHECK(own.alive());
  const Sleeper child;
  CHECK(process_stat(child.pid()).parent == ::getpid());
  CHECK(test::wait_until([&] { return process_stat(child.pid()).state == 'S'; }));
  ::kill(child.pid(), SIGSTOP);
  CHECK(test::wait_until([&] { return process_stat(child.pid()).state == 'T'; }));
  CHECK(process_stat(child.pid()).alive());
}

TEST_CASE("an exited process is not alive, before or after it is reaped") {
  Sleeper child;
  const pid_t pid = child.pid();
  ::kill(pid, SIGKILL);
  CHECK(test::wait_until([&] { return process_stat(pid).state == 'Z'; }));
  CHECK(!process_stat(pid).alive());
  CHECK(process_stat(pid).parent == ::getpid());
  child.end();
  CHECK(process_stat(pid).state == 0);
  CHECK(process_stat(pid).parent == 0);
  CHECK(!process_stat(pid).alive());
}

TEST_CASE("process names with spaces, parentheses and newlines are parsed correctly") {
  for (const std::string& name :
       {std::string("a b c d"), std::string(") Z 1 (x"), std::string("((("), std::string(")))"),
        std::string(") R 1 1 1 1 1"), std::string("x\ny"), std::string("123456789012345")}) {
    CAPTURE(name);
    const test::Shared<std::atomic<bool>> named;
    const pid_t pid = test::fork_and_run([&] {
      ::prctl(PR_SET_NAME, name.c_str());
      *named = true;
      sleep_forever();
    });
    REQUIRE(test::wait_until([&] { return named->load(); }));
    CHECK(test::wait_until([&] { return process_stat(pid).state == 'S'; }));
    CHECK(process_stat(pid).parent == ::getpid());
    CHECK(process_stat(pid).alive());
    CHECK(name_of(pid) == name.substr(0, name.find('\n')));
    ::kill(pid, SIGKILL);
    ::waitpid(pid, nullptr, 0);
  }
}

TEST_CASE("the name of a reaped process is empty") {
  Sleeper child;
  const pid_t pid = child.pid();
  CHECK(!name_of(pid).empty());
  child.end();
  CHECK(name_of(pid).empty());
}

TEST_CASE("children_of lists exactly the live and zombie children") {
  const Sleeper first;
  const Sleeper second;
  Sleeper ended;
  ::kill(ended.pid(), SIGKILL);
  REQUIRE(test::wait_until([&] { return process_stat(ended.pid()).state == 'Z'; }));
  CHECK(children(::getpid()) == std::set<pid_t>{first.pid(), second.pid(), ended.pid()});
  CHECK(children(first.pid()).empty());
  ended.end();
  CHECK(children(::getpid()) == std::set<pid_t>{first.pid(), second.pid()});
}

TEST_CASE("a child that a second thread forked is listed") {
  test::in_child([] {
    std::atomic<pid_t> forked{0};
    std::atomic<bool> over{false};
    std::thread other([&] {
      forked = test::fork_and_run(sleep_forever);
      // If this thread exited, its children would be reparented to another thread.
      while (!over) test::sleep_for(test::milliseconds(1));
    });
    EXPECT_IN_CHILD(test::wait_until([&] { return forked.load() > 0; }));
    const pid_t own = test::fork_and_run(sleep_forever);
    EXPECT_IN_CHILD(children(::getpid()) == std::set<pid_t>{forked.load(), own});
    over = true;
    other.join();
    ::kill(forked.load(), SIGKILL);
    ::kill(own, SIGKILL);
  });
}

TEST_CASE("children_of respects the capacity") {
  const std::array<Sleeper, 5> sleepers;
  std::array<pid_t, 8> list{};
  CHECK(children_of(::getpid(), {list.data(), 3}).size() == 3);
  CHECK(list[2] > 0);
  CHECK(list[3] == 0);
  CHECK(children_of(::getpid(), {}).empty());
  CHECK(children_of(::getpid(), {list.data(), 3}, Listing::by_scan).size() == 3);
  CHECK(children_of(::getpid(), {}, Listing::by_scan).empty());
  CHECK(children_of(::getpid(), list).size() == 5);
}

TEST_CASE("children_of handles a list that spans several reads") {
  test::in_child([] {
    std::set<pid_t> forked;
    // More than one page of pids.
    for (int i = 0; i < 900; ++i) {
      const pid_t pid = ::fork();
      if (pid == 0) ::_exit(0);
      if (pid > 0) forked.insert(pid);
    }
    EXPECT_IN_CHILD(forked.size() == 900);
    static std::array<pid_t, 2000> list;
    const auto found = children_of(::getpid(), list);
    const std::set<pid_t> seen(found.begin(), found.end());
    EXPECT_IN_CHILD(found.size() == 900);
    EXPECT_IN_CHILD(seen == forked);
    while (::waitpid(-1, nullptr, 0) > 0) continue;
  });
}

TEST_CASE("every process is visited, and none is listed twice") {
  const Sleeper child;
  std::multiset<pid_t> seen;
  for_each_process([&](pid_t pid) { seen.insert(pid); });
  CHECK(seen.count(::getpid()) == 1);
  CHECK(seen.count(child.pid()) == 1);
}

TEST_CASE("/proc is used if it belongs to this PID namespace") {
  CHECK(prepare_procfs());
  CHECK(private_procfs_fd() == -1);
}

TEST_CASE("a reaped process has no children") {
  Sleeper child;
  const pid_t pid = child.pid();
  child.end();
  CHECK(children(pid).empty());
}

TEST_CASE("for_each_number_in visits only positive numeric entries, once each") {
  const test::TempDir directory;
  std::multiset<int> expected;
  // More than one buffer of entries.
  for (int number = 1; number <= 300; ++number) {
    directory.write(std::to_string(number * 1000), "");
    expected.insert(number * 1000);
  }
  for (const char* const name : {"0", "-3", "x7", "self", ".hidden"}) directory.write(name, "");
  std::multiset<int> visited;
  for_each_number_in(AT_FDCWD, directory.path().c_str(),
                     [&](int number) { visited.insert(number); });
  CHECK(visited == expected);
}

TEST_CASE("for_each_number_in treats a missing directory as empty") {
  int visits = 0;
  for_each_number_in(AT_FDCWD, "/no/such/directory", [&](int) { ++visits; });
  for_each_number_in(AT_FDCWD, "/proc/self/stat", [&](int) { ++visits; });
  CHECK(visits == 0);
}

TEST_CASE("pending signals are read from /proc") {
  test::in_child([] {
    sigset_t all;
    ::sigfillset(&all);
    ::sigprocmask(SIG_SETMASK, &all, nullptr);
    EXPECT_IN_CHILD(pending_signals_of(::getpid()) == 0);
    ::kill(::getpid(), SIGINT);
    ::kill(::getpid(), SIGTSTP);
    const std::uint64_t both = std::uint64_t{1} << SIGINT | std::uint64_t{1} << SIGTSTP;
    EXPECT_IN_CHILD(pending_signals_of(::getpid()) == both);
    EXPECT_IN_CHILD(pending_signals() == both);
  });
}

TEST_CASE("pending and caught signals are read for a user with any number of groups") {
  SKIP_UNLESS(test::is_privileged());
  for (const gid_t count : {0U, 400U, 20'000U}) {
    CAPTURE(count);
    const auto groups = std::views::iota(1'000'000'000U, 1'000'000'000U + count) |
                        std::ranges::to<std::vector<gid_t>>();
    test::in_child([&groups] {
      EXPECT_IN_CHILD(::setgroups(groups.size(), groups.data()) == 0);
      ::signal(SIGHUP, SIG_DFL);
      EXPECT_IN_CHILD(!catches_signal(::getpid(), SIGHUP));
      ::signal(SIGHUP, [](int) {});
      EXPECT_IN_CHILD(catches_signal(::getpid(), SIGHUP));

      sigset_t all;
      ::sigfillset(&all);
      ::sigprocmask(SIG_SETMASK, &all, nullptr);
      ::kill(::getpid(), SIGTERM);
      EXPECT_IN_CHILD(pending_signals_of(::getpid()) == std::uint64_t{1} << SIGTERM);
    });
  }
}

}  // namespace
}  // namespace redlock::os
