// The COMMAND of the tests: performs the actions named by its arguments (see kActions) in order,
// then exits 0. Timestamps go to a job log (job_log.h). No process runs longer than two minutes,
// even if the test crashes.
#include <fcntl.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <ctime>
#include <functional>
#include <map>
#include <string>

#include "support/base/wait.h"
#include "support/jobs/escaping_processes.h"
#include "support/jobs/heartbeat.h"
#include "support/jobs/job_log.h"

namespace {

using redlock::test::append_job_record;
using redlock::test::heartbeat_while;
using redlock::test::kMaxLifetimeMs;
using redlock::test::now_ms;
using redlock::test::set_signal_handler;
using redlock::test::sleep_one_interval;

[[noreturn]] void fail(const std::string& what) {
  std::fprintf(stderr, "probe: %s\n", what.c_str());
  std::exit(98);
}

/// The remaining command-line arguments.
class Arguments {
 public:
  Arguments(int argc, char** argv) : next_(argv + 1), end_(argv + argc) {}
  bool empty() const { return next_ == end_; }
  const char* take() {
    if (empty()) fail("an argument is missing");
    return *next_++;
  }
  long number() { return std::strtol(take(), nullptr, 10); }

 private:
  char** next_;
  char** end_;
};

// Signals ------------------------------------------------------------------------------------

const char* signal_file = nullptr;

void log_signal(int number) {
  std::array<char, 8> line{};
  const int length = std::snprintf(line.data(), line.size(), "%d\n", number);
  const int fd = ::open(signal_file, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0644);
  if (::write(fd, line.data(), static_cast<std::size_t>(length)) < 0) ::_exit(97);
  ::close(fd);
}

/// Installs `handler` for each signal in a comma-separated list such as "1,15".
void for_each_signal(const char* list, void (*handler)(int)) {
  for (const char* at = list; *at != '\0';) {
    char* end = nullptr;
    set_signal_handler(static_cast<int>(std::strtol(at, &end, 10)), handler);
    at = *end == ',' ? end + 1 : end;
  }
}

void count_signals(Arguments& args) {
  signal_file = args.take();
  for_each_signal(args.take(), log_signal);
}

/// Signals the runner, which is this process's grandparent.
void signal_runner(Arguments& args) {
  const int number = static_cast<int>(args.number());
  std::array<char, 64> path{};
  std::snprintf(path.data(), path.size(), "/proc/%ld/stat", static_cast<long>(::getppid()));
  long runner = -1;
  if (FILE* file = std::fopen(path.data(), "re")) {
    if (std::fscanf(file, "%*d (%*[^)]) %*c %ld", &runner) != 1) runner = -1;
    std::fclose(file);
  }
  if (runner <= 1) fail("no runner process");
  ::kill(static_cast<pid_t>(runner), number);
}

// Heartbeats ---------------------------------------------------------------------------------

/// How long a spawned process logs heartbeats unless it is killed.
long child_life_ms = kMaxLifetimeMs;

void beat_forever(Arguments& args) {
  const char* log = args.take();
  const char* run = args.take();
  const long end = now_ms() + child_life_ms;
  heartbeat_while(log, run, [end] { return now_ms() < end; });
}

void beat_for(Arguments& args) {
  const char* log = args.take();
  const char* run = args.take();
  const long end = now_ms() + args.number();
  heartbeat_while(log, run, [end] { return now_ms() < end; });
}

void beat_until(Arguments& args) {
  const char* log = args.take();
  const char* run = args.take();
  const char* file = args.take();
  heartbeat_while(log, run, [file] { return ::access(file, F_OK) != 0; });
}

/// Logs a short run under a unique name that starts with WHO, for contenders that repeat the same
/// command line.
void log_short_run(Arguments& args) {
  const char* log = args.take();
  const std::string run = args.take() + ("." + std::to_string(redlock::test::boottime_ns()));
  append_job_record(log, "enter", run.c_str());
  redlock::test::sleep_for(redlock::test::milliseconds(2));
  append_job_record(log, "leave", run.c_str());
}

/// For the setuid copy: sets all three UIDs, so that the invoking user cannot signal this process.
void become_root(Arguments&) {
  if (::setresuid(0, 0, 0) != 0) fail("the setuid bit is missing or ignored");
}

void await(Arguments& args) {
  const char* file = args.take();
  const long end = now_ms() + kMaxLifetimeMs;
  while (::access(file, F_OK) != 0 && now_ms() < end) sleep_one_interval();
}

void touch(Arguments& args) {
  const int fd = ::open(args.take(), O_WRONLY | O_CREAT | O_CLOEXEC, 0644);
  if (fd < 0) fail("touch failed");
  ::close(fd);
}

// Children ------------------------------------------------------------------------------------

/// Every spawned process keeps the write end open until it exits.
std::array<int, 2> exit_pipe{-1, -1};

void spawn(Arguments& args) {
  if (exit_pipe[0] < 0 && ::pipe2(exit_pipe.data(), O_CLOEXEC) != 0) fail("pipe2 failed");
  const std::string shape = args.take();
  if (!redlock::test::is_process_kind(shape)) fail("no such shape");
  const char* log = args.take();
  const char* run = args.take();
  if (::fork() == 0) redlock::test::run_process_kind(shape, {log, run, child_life_ms});
}

/// Waits for all spawned processes to exit, including daemonized and orphaned ones.
void wait_for_spawned(Arguments&) {
  if (exit_pipe[0] < 0) return;
  ::close(exit_pipe[1]);
  char byte = 0;
  while (::read(exit_pipe[0], &byte, 1) < 0 && errno == EINTR) continue;
  ::close(exit_pipe[0]);
  exit_pipe = {-1, -1};
}

/// A child that writes to stderr as fast as it can.
void flood_stderr(Arguments&) {
  if (::fork() != 0) return;
  const long end = now_ms() + kMaxLifetimeMs;
  while (now_ms() < end && ::write(2, "chatter\n", 8) > 0) continue;
  ::_exit(0);
}

/// Forks busy loops that ignore SIGTERM.
void spawn_busy_loops(Arguments& args) {
  for (long left = args.number(); left > 0; --left) {
    if (::fork() != 0) continue;
    set_signal_handler(SIGTERM, SIG_IGN);
    for (const long end = now_ms() + kMaxLifetimeMs; now_ms() < end;) continue;
    ::_exit(0);
  }
}

/// Allocates memory and makes it resident.
void allocate_memory(Arguments& args) {
  const std::size_t size = static_cast<std::size_t>(args.number()) << 20U;
  void* const memory =
      ::mmap(nullptr, size, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  if (memory == MAP_FAILED) fail("mmap failed");
  ::madvise(memory, size, MADV_NOHUGEPAGE);
  std::memset(memory, 1, size);
}

void many_orphans(Arguments& args) {
  for (long left = args.number(); left > 0; --left) {
    if (::fork() == 0) {
      if (::fork() == 0) sleep_one_interval();
      ::_exit(static_cast<int>(left % 7));
    }
  }
}

// Reports ------------------------------------------------------------------------------------

void copy_stdin(Arguments&) {
  std::array<char, 65536> block{};
  for (ssize_t got = 0; (got = ::read(0, block.data(), block.size())) > 0;) {
    if (::write(1, block.data(), static_cast<std::size_t>(got)) != got) fail("short write");
  }
}

void report_signals(FILE* out) {
  for (int number = 1; number <= SIGRTMAX; ++number) {
    struct sigaction action{};
    if (::sigaction(number, nullptr, &action) == 0 && action.sa_handler == SIG_IGN) {
      std::fprintf(out, "ignored %d\n", number);
    }
  }
  sigset_t mask;
  ::sigprocmask(SIG_SETMASK, nullptr, &mask);
  for (int number = 1; number <= SIGRTMAX; ++number) {
    if (::sigismember(&mask, number) == 1) std::fprintf(out, "blocked %d\n", number);
  }
}

void report_limits(FILE* out) {
  for (const int resource : {RLIMIT_CORE, RLIMIT_NOFILE, RLIMIT_MEMLOCK, RLIMIT_NPROC}) {
    rlimit limit{};
    ::getrlimit(static_cast<__rlimit_resource>(resource), &limit);
    std::fprintf(out, "limit %d %llu %llu\n", resource,
                 static_cast<unsigned long long>(limit.rlim_cur),
                 static_cast<unsigned long long>(limit.rlim_max));
  }
}

void report_file(FILE* out, const char* label, const char* path) {
  std::array<char, 64> content{};
  if (FILE* file = std::fopen(path, "re")) {
    if (std::fgets(content.data(), content.size(), file) == nullptr) content[0] = '\0';
    std::fclose(file);
  }
  content[std::strcspn(content.data(), "\n")] = '\0';
  std::fprintf(out, "%s %s\n", label, content.data());
}

std::string open_descriptors() {
  std::string lines;
  for (int fd = 0; fd < 1024; ++fd) {
    if (::fcntl(fd, F_GETFD) < 0) continue;
    std::array<char, 4096> target{};
    const std::string link = "/proc/self/fd/" + std::to_string(fd);
    if (::readlink(link.c_str(), target.data(), target.size() - 1) < 0) continue;
    lines += "fd " + std::to_string(fd) + " " + target.data() + "\n";
  }
  return lines;
}

void report(Arguments& args) {
  const std::string open = open_descriptors();  // before anything is opened here
  FILE* out = std::fopen(args.take(), "we");
  if (out == nullptr) fail("cannot write the report");
  std::fputs(open.c_str(), out);
  report_signals(out);
  report_limits(out);
  report_file(out, "oom_score_adj", "/proc/self/oom_score_adj");
  report_file(out, "timer_slack", "/proc/self/timerslack_ns");
  std::array<char, 4096> directory{};
  std::fprintf(out, "cwd %s\n", ::getcwd(directory.data(), directory.size()));
  const mode_t mask = ::umask(0);
  ::umask(mask);
  std::fprintf(out, "umask %o\n", static_cast<unsigned>(mask));
  std::fprintf(out, "nice %d\n", ::getpriority(PRIO_PROCESS, 0));
  std::fprintf(out, "dumpable %d\n", ::prctl(PR_GET_DUMPABLE));
  std::fprintf(out, "pid %ld\n", static_cast<long>(::getpid()));
  std::fprintf(out, "group %ld\n", static_cast<long>(::getpgrp()));
  std::fprintf(out, "session %ld\n", static_cast<long>(::getsid(0)));
  for (char** entry = environ; *entry != nullptr; ++entry) {
    std::fprintf(out, "env %s\n", *entry);
  }
  std::fclose(out);
}

const std::map<std::string, std::function<void(Arguments&)>> kActions{
    {"report", report},  // FILE
    {"exit", [](Arguments& args) { std::exit(static_cast<int>(args.number())); }},
    {"enter",
     [](Arguments& args) {  // LOG RUN
       const char* log = args.take();
       append_job_record(log, "enter", args.take());
     }},
    {"leave",
     [](Arguments& args) {  // LOG RUN
       const char* log = args.take();
       append_job_record(log, "leave", args.take());
     }},
    {"turn", log_short_run},         // LOG WHO
    {"beat", beat_for},              // LOG RUN MILLISECONDS
    {"beat-until", beat_until},      // LOG RUN FILE
    {"beat-forever", beat_forever},  // LOG RUN
    {"await", await},                // FILE
    {"touch", touch},                // FILE
    {"ignore",
     [](Arguments& args) { for_each_signal(args.take(), SIG_IGN); }},  // NUMBER[,NUMBER]...
    {"count", count_signals},                                          // FILE NUMBER[,NUMBER]...
    {"signal-runner", signal_runner},                                  // NUMBER
    {"close", [](Arguments& args) { ::close(static_cast<int>(args.number())); }},  // NUMBER
    {"spawn", spawn},                                                              // SHAPE LOG RUN
    {"children-live", [](Arguments& args) { child_life_ms = args.number(); }},     // MILLISECONDS
    {"gather", wait_for_spawned},                                                  //
    {"chatter", flood_stderr},                                                     //
    {"fill", allocate_memory},                                                     // MEGABYTES
    {"burn", spawn_busy_loops},                                                    // COUNT
    {"become-root", become_root},                                                  //
    {"orphans", many_orphans},                                                     // COUNT
    {"copy", copy_stdin},                                                          //
};

}  // namespace

int main(int argc, char** argv) {
  Arguments args(argc, argv);
  while (!args.empty()) {
    const std::string name = args.take();
    const auto action = kActions.find(name);
    if (action == kActions.end()) fail("unknown action " + name);
    action->second(args);
  }
  return 0;
}
