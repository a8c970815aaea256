// Helpers for process tree tests.
#pragma once

#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cerrno>
#include <cstddef>
#include <functional>
#include <set>

#include "os/process_tree.h"
#include "os/tree_signaler.h"
#include "support/base/wait.h"

namespace redlock::os {

/// State shared between the test and the processes of a tree.
struct TreeState {
  std::array<std::atomic<pid_t>, 16> pids{};
  std::atomic<int> forks{0};
  std::atomic<bool> go{false};

  bool all_started(std::size_t count) const {
    return std::all_of(pids.begin(), pids.begin() + static_cast<std::ptrdiff_t>(count),
                       [](const std::atomic<pid_t>& pid) { return pid.load() > 0; });
  }
};

[[noreturn]] inline void sleep_forever() {
  for (;;) ::pause();
}

/// Stores this PID at `index` and sleeps.
inline void register_and_sleep(TreeState& state, std::size_t index) {
  state.pids[index] = ::getpid();
  sleep_forever();
}

inline bool is_gone(pid_t pid) {
  return ::kill(pid, 0) != 0 && errno == ESRCH;
}

inline bool has_no_children() {
  return ::waitpid(-1, nullptr, WNOHANG) == -1 && errno == ECHILD;
}

inline std::set<pid_t> list_alive(ProcessTree& tree) {
  std::array<pid_t, 64> list{};
  const auto alive = tree.list_alive(list);
  return {alive.begin(), alive.end()};
}

/// Kills and polls until the tree is empty, as the guard does.
inline bool kill_until_empty(ProcessTree& tree) {
  TreeSignaler signaler(tree);
  return test::wait_until([&] {
    signaler.kill_all();
    return tree.tree_status().tree_empty;
  });
}

inline bool wait_for_status(ProcessTree& tree, const std::function<bool(const TreeStatus&)>& fact) {
  return test::wait_until([&] { return fact(tree.tree_status()); });
}

}  // namespace redlock::os
