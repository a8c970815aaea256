// Runs test code that modifies or terminates its process in a forked child. The child cannot use
// doctest, so it records failures in shared memory, which needs no descriptors or signals.
#pragma once

#include <doctest/doctest.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <new>
#include <string>

#include "support/base/wait.h"

namespace redlock::test {

/// A T in memory shared with forked children. T should consist of atomics.
template <class T>
class Shared {
 public:
  Shared() : memory_(map()), value_(new (memory_) T()) {}
  Shared(const Shared&) = delete;
  Shared& operator=(const Shared&) = delete;
  ~Shared() { ::munmap(memory_, sizeof(T)); }

  T& operator*() const { return *value_; }
  T* operator->() const { return value_; }

 private:
  static void* map() {
    void* const memory =
        ::mmap(nullptr, sizeof(T), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    if (memory == MAP_FAILED) std::abort();
    return memory;
  }

  void* memory_;
  T* value_;
};

/// Failed expectations, recorded by the children of in_child().
struct ChildFailures {
  char text[4096] = "";
  std::atomic<std::size_t> used{0};

  /// May be called from any forked process.
  void add(const char* file, int line, const char* what) {
    char entry[512];
    const int length = std::snprintf(entry, sizeof entry, "%s:%d: %s\n", file, line, what);
    if (length <= 0) return;
    const std::size_t size = std::min(static_cast<std::size_t>(length), sizeof entry - 1);
    const std::size_t at = used.fetch_add(size);
    if (at + size < sizeof text) std::memcpy(text + at, entry, size);
  }
};

inline ChildFailures* current_child_failures = nullptr;

/// Non-fatal assertion for use inside in_child().
#define EXPECT_IN_CHILD(...)                                                          \
  do {                                                                                \
    if (!(__VA_ARGS__)) {                                                             \
      ::redlock::test::current_child_failures->add(__FILE__, __LINE__, #__VA_ARGS__); \
    }                                                                                 \
  } while (false)

/// Forks a process that runs `body` and exits with 0. SIGALRM terminates it after one minute.
template <class Body>
pid_t fork_and_run(const Body& body) {
  const pid_t pid = ::fork();
  if (pid != 0) return pid;
  // The handlers that doctest and sanitizers set up would report the test itself as crashed.
  for (const int signal : {SIGINT, SIGILL, SIGFPE, SIGSEGV, SIGBUS, SIGTERM, SIGABRT}) {
    ::signal(signal, SIG_DFL);
  }
  ::alarm(60);
  body();
  ::_exit(0);
}

/// For a slow preparation inside in_child(): forks a process that runs `body`, and returns once it
/// has exited, without reaping it. It gets kComputeTimeout, and the caller's alarm is suspended.
template <class Body>
pid_t fork_and_await_exit(const Body& body) {
  const unsigned seconds_left = ::alarm(0);
  const pid_t pid = fork_and_run([&body] {
    ::alarm(kComputeTimeout / std::chrono::seconds(1));
    body();
  });

  siginfo_t info{};
  EXPECT_IN_CHILD(::waitid(P_PID, static_cast<id_t>(pid), &info, WEXITED | WNOWAIT) == 0);
  EXPECT_IN_CHILD(info.si_code == CLD_EXITED && info.si_status == 0);

  ::alarm(seconds_left);
  return pid;
}

/// For forked processes: waits until `condition` is true, and exits with 99 on timeout.
template <class Fact>
void wait_or_exit(const Fact& condition) {
  if (!wait_until(condition)) ::_exit(99);
}

/// Runs `body` in a child that is a subreaper. Returns its failed expectations, followed by its
/// exit status if that differs from `expected_status`. Empty on success.
template <class Body>
std::string child_failures_of(const Body& body, const std::string& expected_status = "exit 0") {
  const Shared<ChildFailures> failures;
  current_child_failures = &*failures;
  const pid_t pid = fork_and_run([&body] {
    ::prctl(PR_SET_CHILD_SUBREAPER, 1);
    body();
  });
  if (pid < 0) return "fork failed";
  int status = 0;
  std::string end = "did not end";
  // Must exceed any timeout in the child, or its failures would be lost.
  const milliseconds timeout = kComputeTimeout + 4 * kWaitTimeout;
  if (wait_until([&] { return ::waitpid(pid, &status, WNOHANG) == pid; }, timeout)) {
    end = WIFEXITED(status) ? "exit " + std::to_string(WEXITSTATUS(status))
                            : "signal " + std::to_string(WTERMSIG(status)) +
                                  (WCOREDUMP(status) ? " with core" : "");
  } else {
    ::kill(pid, SIGKILL);
    ::waitpid(pid, nullptr, 0);
  }
  current_child_failures = nullptr;
  return failures->text + (end == expected_status ? "" : end);
}

/// Runs `body` in a child and fails the test if child_failures_of() reports anything.
template <class Body>
void in_child(const Body& body, const std::string& expected_status = "exit 0") {
  const std::string failures = child_failures_of(body, expected_status);
  CHECK_MESSAGE(failures.empty(), failures);
}

}  // namespace redlock::test
