#include "support/processes/launch.h"

#include <doctest/doctest.h>
#include <fcntl.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdlib>
#include <cstring>

#include "support/processes/process.h"
#include "support/runner/machine.h"

namespace redlock::test {
namespace {

/// The harness keeps its descriptors at or above this number, clear of those that tests pass on.
constexpr int kFirstOwnFd = 200;
constexpr int kSetUpFailed = 99;

UniqueFd move_to_high_fd(int fd) {
  UniqueFd low(fd);
  return UniqueFd(::fcntl(low.get(), F_DUPFD_CLOEXEC, kFirstOwnFd));
}

UniqueFd memory_file(const char* name) {
  return move_to_high_fd(::memfd_create(name, MFD_CLOEXEC));
}

std::string content_of(int fd) {
  std::string content;
  std::array<char, 4096> block{};
  for (ssize_t got = 0;
       (got = ::pread(fd, block.data(), block.size(), static_cast<off_t>(content.size()))) > 0;) {
    content.append(block.data(), static_cast<std::size_t>(got));
  }
  return content;
}

std::vector<std::string> base_environment() {
  std::vector<std::string> kept{
      "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin",
      // The machine's /etc/redlock-run.conf may be unreadable, or name a production server.
      "REDLOCK_RUN_CONFIG=/dev/null"};
  for (const char* name : {"ASAN_OPTIONS", "UBSAN_OPTIONS", "TSAN_OPTIONS", "LSAN_OPTIONS"}) {
    if (const char* value = std::getenv(name)) kept.push_back(std::string(name) + "=" + value);
  }
  return kept;
}

std::vector<char*> pointers(std::vector<std::string>& strings) {
  std::vector<char*> result;
  for (std::string& each : strings) result.push_back(each.data());
  result.push_back(nullptr);
  return result;
}

milliseconds to_milliseconds(const timeval& t) {
  return milliseconds(std::int64_t{t.tv_sec} * 1'000 + t.tv_usec / 1'000);
}

/// True if a guard that this test has started still has a process of its job.
bool is_any_job_running() {
  return std::ranges::any_of(descendants_of(::getpid()), [](pid_t pid) {
    const auto stat = process_stat(pid);
    return stat && stat->name == "redlock-guard" && !children_of(pid).empty();
  });
}

}  // namespace

std::string exit_with(int code) {
  return "exit " + std::to_string(code);
}
std::string killed_by(int signal) {
  return "signal " + std::to_string(signal);
}

void check_exit_at(const char* file, int line, const ProcessResult& result,
                   const std::string& expected) {
  // The status alone shows no overlap: a stalled holder may have stopped its job in time.
  const bool was_admitted = expected == exit_with(75) && result.termination == exit_with(0);
  if (was_admitted && is_any_job_running()) forbid_retry();

  INFO("CHECK_EXIT at ", std::string(file), ":", line, "; stderr: ", result.err);
  CHECK(result.termination == expected);
}

void check_refused_at(const char* file, int line, const ProcessResult& result) {
  if (result.termination == exit_with(0)) forbid_retry();
  check_exit_at(file, line, result, exit_with(75));
}

struct Run::State {
  pid_t pid = -1;
  UniqueFd out;
  UniqueFd err;
  Stopwatch watch;
  std::optional<ProcessResult> result;

  bool reap() {
    if (result) return true;
    siginfo_t ended{};
    const int kinds = WEXITED | WNOHANG | WNOWAIT;
    if (::waitid(P_PID, static_cast<id_t>(pid), &ended, kinds) != 0 || ended.si_pid != pid) {
      return false;
    }
    record_child_delay(pid);
    int status = 0;
    rusage used{};
    if (::wait4(pid, &status, WNOHANG, &used) != pid) return false;
    ProcessResult now;
    now.termination =
        WIFSIGNALED(status) ? killed_by(WTERMSIG(status)) : exit_with(WEXITSTATUS(status));
    now.dumped_core = WIFSIGNALED(status) && WCOREDUMP(status);
    now.elapsed = watch.elapsed();
    now.cpu = to_milliseconds(used.ru_utime) + to_milliseconds(used.ru_stime);
    now.out = content_of(out.get());
    now.err = content_of(err.get());
    result = now;
    return true;
  }

  void kill_tree() {
    std::vector<pid_t> tree = descendants_of(pid);
    ::kill(pid, SIGKILL);
    for (const pid_t each : tree) ::kill(each, SIGKILL);
    (void)wait_until([this] { return reap(); });
    // Orphans are reparented to the test runner, which is a subreaper.
    for (const pid_t each : tree) ::waitpid(each, nullptr, WNOHANG);
  }
};

Run::Run(std::unique_ptr<State> state) : state_(std::move(state)) {}
Run::Run(Run&&) noexcept = default;

Run::~Run() {
  if (state_ && !state_->reap()) state_->kill_tree();
}

pid_t Run::pid() const {
  return state_->pid;
}

const ProcessResult& Run::wait(milliseconds limit) {
  if (!wait_until([this] { return state_->reap(); }, limit)) {
    const std::string so_far = err();
    state_->kill_tree();
    FAIL("did not exit within " << limit.count() << " ms; stderr: " << so_far);
  }
  return *state_->result;
}

void Run::run_until(Condition condition) {
  bool reached = false;
  (void)wait_until([&] { return (reached = condition()) || ended(); });
  INFO("stderr: ", err());
  REQUIRE(reached);
}

bool Run::ended() {
  return state_->reap();
}

void Run::signal(int number) const {
  REQUIRE_MESSAGE(!state_->result, "cannot signal a process that has exited");
  ::kill(state_->pid, number);
}

std::string Run::out() const {
  return content_of(state_->out.get());
}
std::string Run::err() const {
  return content_of(state_->err.get());
}

pid_t Run::guard() const {
  pid_t found = -1;
  const bool ready = wait_until([this, &found] {
    for (const pid_t child : children_of(pid())) {
      const auto stat = process_stat(child);
      if (stat && stat->name == "redlock-guard") found = child;
    }
    return found > 0 || !is_running(pid());
  });
  REQUIRE_MESSAGE((ready && found > 0), "no guard; stderr: " << err());
  return found;
}

pid_t Run::command() const {
  const pid_t parent = guard();
  pid_t found = -1;
  const bool ready = wait_until([parent, &found] {
    for (const pid_t child : children_of(parent)) {
      // Before exec, a child still has the guard's executable; a zombie has none.
      const std::string program = proc_link(child, "exe");
      // Arguments and environment are not visible until exec has completed.
      const bool exec_complete = !program.empty() && !proc_file(child, "cmdline").empty();
      if (exec_complete && program != proc_link(parent, "exe")) found = child;
    }
    return found > 0 || !is_running(parent);
  });
  REQUIRE_MESSAGE((ready && found > 0), "no COMMAND; stderr: " << err());
  return found;
}

Launch& Launch::env(const std::string& name, const std::string& value) {
  changed_env_[name] = value;
  return *this;
}
Launch& Launch::without_env(const std::string& name) {
  removed_env_.push_back(name);
  return *this;
}
Launch& Launch::stdin_text(const std::string& text) {
  stdin_text_ = text;
  return *this;
}
Launch& Launch::descriptor(int number, int fd) {
  descriptors_[number] = fd;
  return *this;
}
Launch& Launch::closed(int number) {
  closed_.push_back(number);
  return *this;
}
Launch& Launch::cwd(const std::string& path) {
  cwd_ = path;
  return *this;
}
Launch& Launch::umask(mode_t mask) {
  umask_ = mask;
  return *this;
}
Launch& Launch::nice(int value) {
  nice_ = value;
  return *this;
}
Launch& Launch::core_files_allowed() {
  core_files_ = true;
  return *this;
}
Launch& Launch::seccomp(SeccompFilter filter) {
  filter_ = filter;
  return *this;
}
Launch& Launch::ignoring(int signal) {
  ignored_.push_back(signal);
  return *this;
}
Launch& Launch::blocking(int signal) {
  blocked_.push_back(signal);
  return *this;
}
Launch& Launch::blocking_all() {
  for (int number = 1; number <= SIGRTMAX; ++number) blocked_.push_back(number);
  return *this;
}
Launch& Launch::on_terminal(const std::string& path) {
  terminal_ = path;
  return *this;
}
Launch& Launch::under(const std::vector<std::string>& prefix) {
  argv_.insert(argv_.begin(), prefix.begin(), prefix.end());
  return *this;
}
Launch& Launch::args(const std::vector<std::string>& more) {
  argv_.append_range(more);
  return *this;
}

void Launch::set_up_descriptors(int out, int err) const {
  const UniqueFd null = move_to_high_fd(::open("/dev/null", O_RDWR | O_CLOEXEC));
  UniqueFd text;
  if (stdin_text_) {
    text = memory_file("stdin");
    const auto size = static_cast<ssize_t>(stdin_text_->size());
    if (::write(text.get(), stdin_text_->data(), stdin_text_->size()) != size)
      ::_exit(kSetUpFailed);
    ::lseek(text.get(), 0, SEEK_SET);
  }
  ::dup2(stdin_text_ ? text.get() : null.get(), 0);
  ::dup2(out, 1);
  ::dup2(err, 2);
  if (!terminal_.empty()) {
    const UniqueFd terminal(::open(terminal_.c_str(), O_RDWR | O_CLOEXEC));
    if (::ioctl(terminal.get(), TIOCSCTTY, 0) != 0) ::_exit(kSetUpFailed);
    for (const int number : {0, 1, 2}) ::dup2(terminal.get(), number);
  }
  // A source may have the number of another target, so move all sources out of that range first.
  std::map<int, int> moved;
  for (const auto& [number, fd] : descriptors_) {
    moved[number] = ::fcntl(fd, F_DUPFD_CLOEXEC, kFirstOwnFd);
  }
  ::close_range(3, kFirstOwnFd - 1, 0);
  ::close_range(kFirstOwnFd, ~0U, CLOSE_RANGE_CLOEXEC);
  for (const auto& [number, fd] : moved) ::dup2(fd, number);
  for (const int number : closed_) ::close(number);
}

void Launch::set_up_signals() const {
  for (int number = 1; number <= SIGRTMAX; ++number) ::signal(number, SIG_DFL);
  for (const int number : ignored_) ::signal(number, SIG_IGN);
  sigset_t mask;
  ::sigemptyset(&mask);
  for (const int number : blocked_) ::sigaddset(&mask, number);
  ::sigprocmask(SIG_SETMASK, &mask, nullptr);
}

void Launch::exec_child(int out, int err, pid_t parent) const {
  ::prctl(PR_SET_PDEATHSIG, SIGKILL);
  if (::getppid() != parent) ::_exit(kSetUpFailed);
  ::setsid();
  // Reset doctest's handlers before the terminal can send a signal.
  set_up_signals();
  set_up_descriptors(out, err);
  ::umask(umask_);
  if (!cwd_.empty() && ::chdir(cwd_.c_str()) != 0) ::_exit(kSetUpFailed);
  if (nice_ && ::setpriority(PRIO_PROCESS, 0, *nice_) != 0) ::_exit(kSetUpFailed);
  const rlimit core{core_files_ ? RLIM_INFINITY : 0, RLIM_INFINITY};
  ::setrlimit(RLIMIT_CORE, &core);
  if (filter_ && !filter_->install()) ::_exit(kSetUpFailed);

  std::vector<std::string> environment = base_environment();
  for (const auto& [name, value] : changed_env_) {
    std::erase_if(environment, [&changed = name](const std::string& entry) {
      return entry.rfind(changed + "=", 0) == 0;
    });
    environment.push_back(name + "=" + value);
  }
  for (const std::string& name : removed_env_) {
    std::erase_if(environment,
                  [&name](const std::string& entry) { return entry.rfind(name + "=", 0) == 0; });
  }
  std::vector<std::string> argv = argv_;
  std::vector<char*> environment_pointers = pointers(environment);
  std::vector<char*> argv_pointers = pointers(argv);
  ::execvpe(argv_pointers[0], argv_pointers.data(), environment_pointers.data());
  const std::string message = "launch: " + argv_[0] + ": " + std::strerror(errno) + "\n";
  if (::write(err, message.data(), message.size()) < 0) ::_exit(kSetUpFailed);
  ::_exit(kSetUpFailed);
}

Run Launch::start() const {
  auto state = std::make_unique<Run::State>();
  state->out = memory_file("stdout");
  state->err = memory_file("stderr");
  const pid_t parent = ::getpid();
  const pid_t child = ::fork();
  REQUIRE(child >= 0);
  if (child == 0) exec_child(state->out.get(), state->err.get(), parent);
  state->pid = child;
  return Run(std::move(state));
}

Pipe::Pipe() {
  std::array<int, 2> ends{};
  REQUIRE(::pipe2(ends.data(), O_CLOEXEC) == 0);
  reader = move_to_high_fd(ends[0]);
  writer = move_to_high_fd(ends[1]);
}

std::string drain(int fd) {
  std::string content;
  std::array<char, 4096> block{};
  for (ssize_t got = 0; (got = ::read(fd, block.data(), block.size())) > 0;) {
    content.append(block.data(), static_cast<std::size_t>(got));
  }
  return content;
}

}  // namespace redlock::test
