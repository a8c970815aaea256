#include <doctest/doctest.h>
#include <fcntl.h>
#include <signal.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <cstdint>
#include <cstdlib>
#include <cstring>
#include <limits>
#include <string>
#include <utility>
#include <vector>

#include "os/clock.h"
#include "os/signals.h"
#include "os/spawn.h"
#include "support/base/temp_dir.h"
#include "support/processes/forked.h"
#include "support/processes/process.h"
#include "support/runner/requirements.h"

namespace redlock::os {
namespace {

using Args = std::vector<std::string>;

const std::atomic<std::int64_t> kAnyTime{std::numeric_limits<std::int64_t>::max()};

class Pointers {
 public:
  explicit Pointers(Args args) : args_(std::move(args)) {
    for (std::string& arg : args_) pointers_.push_back(arg.data());
    pointers_.push_back(nullptr);
  }
  char* const* get() const { return pointers_.data(); }
  char* arg(std::size_t i) { return args_[i].data(); }

 private:
  Args args_;
  std::vector<char*> pointers_;
};

InheritedSignals current_signals() {
  InheritedSignals signals;
  ::sigprocmask(SIG_SETMASK, nullptr, &signals.mask);
  return signals;
}

struct Conditions {
  Args environment = {"PATH=/usr/bin:/bin"};
  const std::atomic<std::int64_t>* latest_start = &kAnyTime;
};

SpawnResult start(const Args& command, const Conditions& conditions = {}) {
  const Pointers argv(command);
  const Pointers envp(conditions.environment);
  return spawn({.argv = argv.get(),
                .envp = envp.get(),
                .signals = current_signals(),
                .latest_start = conditions.latest_start});
}

/// Exit status, or 1000 + the signal.
int exit_status_of(pid_t pid) {
  int status = 0;
  if (::waitpid(pid, &status, 0) != pid) return -1;
  return WIFEXITED(status) ? WEXITSTATUS(status) : 1000 + WTERMSIG(status);
}

/// Runs `command`, which must start successfully, and waits for it.
int exit_status_of(const Args& command, const Conditions& conditions = {}) {
  const SpawnResult result = start(command, conditions);
  REQUIRE(result.status == SpawnStatus::started);
  REQUIRE(result.pid > 1);
  return exit_status_of(result.pid);
}

Args shell(const std::string& script) {
  return {"sh", "-c", script};
}

/// The value of `key` in the contents of /proc/PID/status.
std::string status_line(const std::string& status, const std::string& key) {
  const std::size_t at = status.find("\n" + key + ":");
  if (at == std::string::npos) return "missing";
  const std::size_t begin = at + key.size() + 3;
  return status.substr(begin, status.find('\n', begin) - begin);
}

TEST_CASE("a command runs as a direct child and may exit with any status") {
  for (const int code : {0, 1, 71, 126, 127, 255}) {
    CAPTURE(code);
    CHECK(exit_status_of(shell("exit " + std::to_string(code))) == code);
  }
  CHECK(exit_status_of(shell("kill -KILL $$")) == 1000 + SIGKILL);
  CHECK(exit_status_of(shell("test $PPID = " + std::to_string(::getpid()))) == 0);
}

TEST_CASE("argv and the environment are passed unchanged") {
  const test::TempDir directory;
  const std::string out = directory.file("out");
  const Args odd = {"", "[0-9]", "--", "-c", "a b", "\xff\n", "$X"};
  Args command = {"sh", "-c", "printf '%s|' \"$@\" \"$ODD\" > " + out, "sh"};
  command.append_range(odd);
  CHECK(exit_status_of(command, {.environment = {"PATH=/usr/bin:/bin", "ODD=x=\n\xfe"}}) == 0);
  std::string expected;
  for (const std::string& arg : odd) expected += arg + "|";
  CHECK(test::read_file(out) == expected + "x=\n\xfe|");
}

TEST_CASE("a failed exec reports errno and leaves no child") {
  const test::TempDir directory;
  const std::string text = directory.write("text", "not a program", 0644);
  const std::string no_interpreter = directory.write("script", "#!/no/such/interpreter\n", 0755);
  const std::pair<std::string, int> rows[] = {
      {"no-such-command-anywhere", ENOENT},
      {directory.file("missing"), ENOENT},
      {no_interpreter, ENOENT},
      {text, EACCES},
      {directory.path(), EACCES},
      {text + "/below", ENOTDIR},
      {"", ENOENT},
  };
  for (const auto& [path, error] : rows) {
    const std::string command = path;
    CAPTURE(command);
    const SpawnResult result = start({command});
    CHECK(result.status == SpawnStatus::exec_failed);
    CHECK(result.error == error);
    errno = 0;
    CHECK(::waitpid(-1, nullptr, WNOHANG) == -1);
    CHECK(errno == ECHILD);
  }
}

TEST_CASE("a script without an interpreter line is run by the shell") {
  const test::TempDir directory;
  CHECK(exit_status_of({directory.write("script", "exit 9\n", 0755)}) == 9);
}

TEST_CASE("nothing is run after the start deadline") {
  const test::TempDir directory;
  const std::string marker = directory.file("ran");
  const Args command = shell("touch " + marker);
  for (const TimePoint latest : {boot_now() - Duration::nanoseconds(1), TimePoint::past()}) {
    const std::atomic<std::int64_t> over{latest.ns()};
    const SpawnResult result = start(command, {.latest_start = &over});
    CHECK(result.status == SpawnStatus::too_late);
    CHECK(::waitpid(-1, nullptr, WNOHANG) == -1);
    CHECK(!test::exists(marker));
  }
  const std::atomic<std::int64_t> ahead{(boot_now() + Duration::seconds(60)).ns()};
  CHECK(exit_status_of(command, {.latest_start = &ahead}) == 0);
  CHECK(test::exists(marker));
}

TEST_CASE("the child gets the inherited signal state while the parent's is unchanged") {
  const test::TempDir directory;
  const std::string plain = directory.file("plain");
  const std::string spawned = directory.file("spawned");
  for (const bool ignore_chld : {false, true}) {
    CAPTURE(ignore_chld);
    test::in_child([&] {
      for (int signal = 1; signal <= SIGRTMAX; ++signal) ::signal(signal, SIG_DFL);
      for (const int signal : {SIGHUP, SIGPIPE}) ::signal(signal, SIG_IGN);
      if (ignore_chld) ::signal(SIGCHLD, SIG_IGN);
      sigset_t mask;
      ::sigemptyset(&mask);
      for (const int signal : {SIGUSR1, SIGSEGV, SIGRTMAX}) ::sigaddset(&mask, signal);
      ::sigprocmask(SIG_SETMASK, &mask, nullptr);
      const auto cat_to = [](const std::string& path) {
        return Args{"sh", "-c", "exec cat /proc/self/status > " + path};
      };
      if (ignore_chld) {
        // A shell changes an ignored SIGCHLD, so cat itself is started.
        ::dup2(::open(plain.c_str(), O_WRONLY | O_CREAT | O_TRUNC, 0600), STDOUT_FILENO);
      }
      const Pointers command(ignore_chld ? Args{"cat", "/proc/self/status"} : cat_to(plain));
      const pid_t direct = ::fork();
      if (direct == 0) {
        ::execvp(command.get()[0], command.get());
        ::_exit(99);
      }
      // Blocks until the child exits, even if SIGCHLD is ignored.
      ::waitpid(direct, nullptr, 0);

      const InheritedSignals inherited = block_signals();
      if (ignore_chld) {
        ::dup2(::open(spawned.c_str(), O_WRONLY | O_CREAT | O_TRUNC, 0600), STDOUT_FILENO);
      }
      const Pointers again(ignore_chld ? Args{"cat", "/proc/self/status"} : cat_to(spawned));
      const Pointers envp({"PATH=/usr/bin:/bin"});
      const SpawnResult result = spawn({.argv = again.get(),
                                        .envp = envp.get(),
                                        .signals = inherited,
                                        .latest_start = &kAnyTime});
      EXPECT_IN_CHILD(result.status == SpawnStatus::started);
      EXPECT_IN_CHILD(exit_status_of(result.pid) == 0);

      sigset_t ours;
      ::sigprocmask(SIG_SETMASK, nullptr, &ours);
      EXPECT_IN_CHILD(::sigismember(&ours, SIGTERM) == 1);
      EXPECT_IN_CHILD(::sigismember(&ours, SIGSEGV) == 0);
      struct sigaction action{};
      ::sigaction(SIGCHLD, nullptr, &action);
      EXPECT_IN_CHILD(action.sa_handler == SIG_DFL);
    });
    const std::string expected = test::read_file(plain);
    const std::string got = test::read_file(spawned);
    for (const std::string key : {"SigBlk", "SigIgn", "SigCgt"}) {
      CAPTURE(key);
      CHECK(status_line(got, key) == status_line(expected, key));
    }
    CHECK(status_line(got, "SigBlk") == "8000000000000600");
  }
}

TEST_CASE("the child leads neither group nor session, so that setsid() works for it") {
  const SpawnResult result = start({"sleep", "60"});
  REQUIRE(result.status == SpawnStatus::started);
  const auto stat = test::process_stat(result.pid);
  REQUIRE(stat);
  CHECK(stat->name == "sleep");  // exec has completed when spawn() returns
  CHECK(stat->group == ::getpgrp());
  CHECK(stat->session == ::getsid(0));
  ::kill(result.pid, SIGKILL);
  CHECK(exit_status_of(result.pid) == 1000 + SIGKILL);
}

TEST_CASE("a leaderless process group can be joined and exists while it has members") {
  test::in_child([] {
    const pid_t group = create_leaderless_group();
    EXPECT_IN_CHILD(group > 1 && group != ::getpgrp());
    const pid_t member = test::fork_and_run([group] {
      if (::setpgid(0, group) != 0) ::_exit(1);
      ::raise(SIGSTOP);
      ::_exit(::getpgrp() == group && ::setsid() == ::getpid() ? 0 : 2);
    });
    EXPECT_IN_CHILD(::waitpid(member, nullptr, WUNTRACED) == member);
    EXPECT_IN_CHILD(::waitpid(group, nullptr, 0) == group);
    EXPECT_IN_CHILD(::kill(-group, SIGCONT) == 0);
    EXPECT_IN_CHILD(exit_status_of(member) == 0);
    EXPECT_IN_CHILD(::kill(-group, 0) != 0);
  });
}

TEST_CASE("the child dies with the process that started it") {
  test::in_child([] {
    const test::Shared<std::atomic<pid_t>> command;
    const pid_t starter = test::fork_and_run([&command] {
      *command = start({"sleep", "60"}).pid;
      for (;;) ::pause();
    });
    EXPECT_IN_CHILD(test::wait_until([&] { return command->load() > 0; }));
    EXPECT_IN_CHILD(test::is_running(*command));
    ::kill(starter, SIGKILL);
    EXPECT_IN_CHILD(exit_status_of(starter) == 1000 + SIGKILL);
    // Adopted by this process, which is a subreaper.
    EXPECT_IN_CHILD(exit_status_of(*command) == 1000 + SIGKILL);
  });
}

TEST_CASE("the child's PID is written to listen_pid if requested") {
  for (const bool wanted : {true, false}) {
    CAPTURE(wanted);
    Pointers envp({"PATH=/usr/bin:/bin", "LISTEN_PID=" + std::string(12, '#'), "AFTER=kept"});
    const Pointers argv(shell("test \"$LISTEN_PID\" = $$ && test \"$AFTER\" = kept"));
    const SpawnResult result = spawn({.argv = argv.get(),
                                      .envp = envp.get(),
                                      .listen_pid = wanted ? envp.arg(1) + 11 : nullptr,
                                      .signals = current_signals(),
                                      .latest_start = &kAnyTime});
    REQUIRE(result.status == SpawnStatus::started);
    CHECK((exit_status_of(result.pid) == 0) == wanted);
    CHECK((std::string(envp.arg(1)) == "LISTEN_PID=" + std::to_string(result.pid)) == wanted);
  }
}

TEST_CASE("directory, umask and standard descriptors are those of the caller") {
  const test::TempDir directory;
  test::in_child([&directory] {
    EXPECT_IN_CHILD(::chdir(directory.path().c_str()) == 0);
    ::umask(0137);
    ::close(STDIN_FILENO);
    ::dup2(::open("out", O_WRONLY | O_CREAT | O_CLOEXEC, 0600), STDOUT_FILENO);
    EXPECT_IN_CHILD(
        exit_status_of(start(shell("pwd; umask; test ! -e /proc/$$/fd/0 && echo closed")).pid) ==
        0);
  });
  CHECK(test::read_file(directory.file("out")) == directory.path() + "\n0137\nclosed\n");
}

TEST_CASE("a failed fork reports errno") {
  SKIP_UNLESS(test::is_root());
  test::in_child([] {
    const rlimit none{0, 0};
    ::setrlimit(RLIMIT_NPROC, &none);
    EXPECT_IN_CHILD(::setresuid(65534, 65534, 65534) == 0);  // root has no such limit
    const SpawnResult result = start({"true"});
    EXPECT_IN_CHILD(result.status == SpawnStatus::fork_failed);
    EXPECT_IN_CHILD(result.error == EAGAIN);
  });
}

}  // namespace
}  // namespace redlock::os
