#include <doctest/doctest.h>
#include <fcntl.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <initializer_list>
#include <optional>
#include <string>

#include "os/signals.h"
#include "support/base/temp_dir.h"
#include "support/processes/forked.h"

namespace redlock::os {
namespace {

constexpr int kProgramErrors[] = {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGTRAP, SIGSYS, SIGABRT};

bool is_program_error(int signal) {
  for (const int error_signal : kProgramErrors) {
    if (signal == error_signal) return true;
  }
  return false;
}

/// SIGKILL and SIGSTOP cannot be blocked, 32 and 33 are the C library's.
bool can_be_blocked(int signal) {
  return signal != SIGKILL && signal != SIGSTOP && signal != 32 && signal != 33;
}

sigset_t current_mask() {
  sigset_t mask;
  ::sigprocmask(SIG_SETMASK, nullptr, &mask);
  return mask;
}

/// Resets the signal state so that only the given signals are blocked or ignored.
void start_with(std::initializer_list<int> blocked, std::initializer_list<int> ignored) {
  for (int signal = 1; signal <= SIGRTMAX; ++signal) ::signal(signal, SIG_DFL);
  for (const int signal : ignored) ::signal(signal, SIG_IGN);
  sigset_t mask;
  ::sigemptyset(&mask);
  for (const int signal : blocked) ::sigaddset(&mask, signal);
  ::sigprocmask(SIG_SETMASK, &mask, nullptr);
}

TEST_CASE("block_signals blocks all but program error signals and returns the old mask") {
  test::in_child([] {
    start_with({SIGUSR1, SIGTERM}, {SIGHUP});
    const InheritedSignals inherited = block_signals();
    const sigset_t mask = current_mask();
    for (int signal = 1; signal <= SIGRTMAX; ++signal) {
      if (!can_be_blocked(signal)) continue;
      EXPECT_IN_CHILD((::sigismember(&mask, signal) == 1) == !is_program_error(signal));
      EXPECT_IN_CHILD((::sigismember(&inherited.mask, signal) == 1) ==
                      (signal == SIGUSR1 || signal == SIGTERM));
      EXPECT_IN_CHILD(is_ignored(signal) == (signal == SIGHUP));
    }
  });
}

TEST_CASE("restore_signals restores the exact mask, including program error signals") {
  test::in_child([] {
    start_with({SIGUSR1, SIGSEGV, SIGRTMIN, SIGCHLD}, {});
    const sigset_t before = current_mask();
    restore_signals(block_signals());
    const sigset_t after = current_mask();
    for (int signal = 1; signal <= SIGRTMAX; ++signal) {
      EXPECT_IN_CHILD(::sigismember(&before, signal) == ::sigismember(&after, signal));
    }
    EXPECT_IN_CHILD(::sigismember(&after, SIGUSR1) == 1);
    EXPECT_IN_CHILD(::sigismember(&after, SIGTERM) == 0);
  });
}

TEST_CASE("an ignored SIGCHLD is reset to the default and restored in a child") {
  test::in_child([] {
    start_with({}, {SIGCHLD});
    const InheritedSignals inherited = block_signals();
    EXPECT_IN_CHILD(!is_ignored(SIGCHLD));
    EXPECT_IN_CHILD(inherited.sigchld_ignored);
    const pid_t child = test::fork_and_run([&inherited] {
      restore_signals(inherited);
      ::_exit(is_ignored(SIGCHLD) ? 5 : 6);
    });
    int status = 0;
    // With SIGCHLD ignored the status would be lost and this would fail with ECHILD.
    EXPECT_IN_CHILD(::waitpid(child, &status, 0) == child);
    EXPECT_IN_CHILD(WIFEXITED(status) && WEXITSTATUS(status) == 5);
  });
  test::in_child([] {
    start_with({}, {});
    const InheritedSignals inherited = block_signals();
    restore_signals(inherited);
    EXPECT_IN_CHILD(!is_ignored(SIGCHLD));
  });
}

TEST_CASE("signals are coalesced and read with their sender, lowest number first") {
  test::in_child([] {
    start_with({}, {});
    block_signals();
    SignalReader reader;
    EXPECT_IN_CHILD(!reader.next());
    ::kill(::getpid(), SIGTERM);
    ::kill(::getpid(), SIGTERM);
    ::kill(::getpid(), SIGHUP);
    const std::optional<Signal> hup = reader.next();
    EXPECT_IN_CHILD(hup && hup->number == SIGHUP);
    EXPECT_IN_CHILD(hup && !hup->from_kernel && hup->sender == ::getpid());
    const std::optional<Signal> term = reader.next();
    EXPECT_IN_CHILD(term && term->number == SIGTERM && term->sender == ::getpid());
    EXPECT_IN_CHILD(!reader.next());
  });
}

TEST_CASE("the sender is the sending process, or 0 for the kernel") {
  test::in_child([] {
    start_with({}, {});
    block_signals();
    SignalReader reader;
    const pid_t parent = ::getpid();
    const pid_t child = test::fork_and_run([parent] { ::kill(parent, SIGUSR2); });
    int status = 0;
    EXPECT_IN_CHILD(::waitpid(child, &status, 0) == child);
    const std::optional<Signal> usr2 = reader.next();
    EXPECT_IN_CHILD(usr2 && usr2->number == SIGUSR2 && usr2->sender == child && !usr2->from_kernel);
    const std::optional<Signal> chld = reader.next();
    EXPECT_IN_CHILD(chld && chld->number == SIGCHLD && chld->from_kernel && chld->sender == 0);
  });
}

TEST_CASE("the sender of a sigqueue signal is reported") {
  test::in_child([] {
    start_with({}, {});
    block_signals();
    SignalReader reader;
    ::sigqueue(::getpid(), SIGUSR1, sigval{});
    const std::optional<Signal> usr1 = reader.next();
    EXPECT_IN_CHILD(usr1 && !usr1->from_kernel && usr1->sender == ::getpid());
  });
}

TEST_CASE("signals that were ignored are not read, except SIGCHLD") {
  test::in_child([] {
    start_with({}, {SIGHUP, SIGINT, SIGCHLD});
    block_signals();
    SignalReader reader;
    ::kill(::getpid(), SIGHUP);
    ::kill(::getpid(), SIGINT);
    ::kill(::getpid(), SIGCHLD);
    ::kill(::getpid(), SIGQUIT);
    const std::optional<Signal> first = reader.next();
    EXPECT_IN_CHILD(first && first->number == SIGQUIT);
    const std::optional<Signal> second = reader.next();
    EXPECT_IN_CHILD(second && second->number == SIGCHLD);
    EXPECT_IN_CHILD(!reader.next());
  });
}

TEST_CASE("SIGXFSZ is blocked and never read") {
  test::in_child([] {
    start_with({}, {});
    block_signals();
    SignalReader reader;
    ::kill(::getpid(), SIGXFSZ);
    EXPECT_IN_CHILD(!reader.next());
  });
}

TEST_CASE("the sender is reported for signals that usually come from the kernel") {
  test::in_child([] {
    start_with({}, {});
    block_signals();
    SignalReader reader;
    for (const int signal : {SIGTTIN, SIGTTOU, SIGPIPE, SIGURG}) {
      ::kill(::getpid(), signal);
      const std::optional<Signal> read = reader.next();
      EXPECT_IN_CHILD(read && read->number == signal && read->sender == ::getpid());
    }
  });
}

TEST_CASE("the signalfd is close-on-exec") {
  test::in_child([] {
    block_signals();
    const SignalReader reader;
    EXPECT_IN_CHILD((::fcntl(reader.fd(), F_GETFD) & FD_CLOEXEC) != 0);
  });
}

TEST_CASE("SIGSEGV still terminates the process after block_signals") {
  test::in_child(
      [] {
        start_with({}, {});
        ::prctl(PR_SET_DUMPABLE, 0, 0, 0, 0);
        block_signals();
        ::kill(::getpid(), SIGTERM);
        ::kill(::getpid(), SIGSEGV);
      },
      "signal 11");
}

/// Waits for the next change of `child`, and continues it if it has stopped.
std::string next_change(pid_t child) {
  int status = 0;
  const bool changed =
      test::wait_until([&] { return ::waitpid(child, &status, WUNTRACED | WNOHANG) == child; });
  if (!changed) {
    ::kill(child, SIGKILL);
    ::waitpid(child, nullptr, 0);
    return "nothing";
  }
  if (WIFSTOPPED(status)) {
    ::kill(child, SIGCONT);
    return "stopped " + std::to_string(WSTOPSIG(status));
  }
  return WIFEXITED(status) ? "exit " + std::to_string(WEXITSTATUS(status))
                           : "signal " + std::to_string(WTERMSIG(status));
}

TEST_CASE("suspend_with_signal works for an ignored signal and restores the signal state") {
  for (const int signal : {SIGTSTP, SIGTTIN, SIGTTOU, SIGSTOP}) {
    CAPTURE(signal);
    const std::string expected = "stopped " + std::to_string(signal);
    test::in_child([&] {
      const pid_t child = test::fork_and_run([signal] {
        ::setpgid(0, 0);  // not orphaned: the parent is in another group of the same session
        start_with({}, {signal});
        block_signals();
        const sigset_t before = current_mask();
        suspend_with_signal(signal);
        const sigset_t after = current_mask();
        for (int each = 1; each <= SIGRTMAX; ++each) {
          if (::sigismember(&before, each) != ::sigismember(&after, each)) ::_exit(8);
        }
        if (signal != SIGSTOP && !is_ignored(signal)) ::_exit(9);
        ::_exit(7);
      });
      EXPECT_IN_CHILD(next_change(child) == expected);
      EXPECT_IN_CHILD(next_change(child) == "exit 7");
    });
  }
}

TEST_CASE("suspend_with_signal returns immediately in an orphaned process group") {
  test::in_child([] {
    for (const int signal : {SIGTSTP, SIGTTIN, SIGTTOU}) {
      const pid_t child = test::fork_and_run([signal] {
        ::setsid();  // creates an orphaned process group
        start_with({}, {});
        block_signals();
        suspend_with_signal(signal);
        ::_exit(7);
      });
      EXPECT_IN_CHILD(next_change(child) == "exit 7");
    }
  });
}

TEST_CASE("exit_with_signal works for blocked and ignored signals") {
  for (const int signal : {SIGHUP, SIGINT, SIGTERM, SIGKILL, SIGUSR1, SIGALRM, SIGPIPE, SIGRTMAX}) {
    CAPTURE(signal);
    test::in_child(
        [signal] {
          start_with({}, {});
          ::signal(signal, SIG_IGN);
          block_signals();
          exit_with_signal(signal);
        },
        "signal " + std::to_string(signal));
  }
}

TEST_CASE("exit_with_signal does not dump core") {
  const test::TempDir directory;  // for the core dump of the control case
  const auto allow_cores = [&directory] {
    start_with({}, {});
    rlimit limit{};
    ::getrlimit(RLIMIT_CORE, &limit);
    limit.rlim_cur = limit.rlim_max;
    ::setrlimit(RLIMIT_CORE, &limit);
    EXPECT_IN_CHILD(::chdir(directory.path().c_str()) == 0);
  };
  for (const int signal : {SIGQUIT, SIGSEGV, SIGABRT}) {
    CAPTURE(signal);
    test::in_child(
        [&] {
          allow_cores();
          block_signals();
          exit_with_signal(signal);
        },
        "signal " + std::to_string(signal));
  }
  const std::string otherwise = test::child_failures_of([&] {
    allow_cores();
    ::raise(SIGQUIT);
  });
  WARN_MESSAGE(otherwise == "signal 3 with core", "inconclusive: core dumps are disabled");
}

}  // namespace
}  // namespace redlock::os
