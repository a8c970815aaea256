#include "job/guard_process.h"

#include <poll.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstddef>
#include <new>
#include <span>

#include "base/assert.h"
#include "job/enforcer.h"
#include "job/nesting.h"
#include "os/clock.h"
#include "os/descriptors.h"
#include "os/forbidden_calls.h"
#include "os/procfs.h"
#include "os/spawn.h"

namespace redlock::job {
namespace {

constexpr Duration kSecondLook = Duration::milliseconds(20);
/// It needs the CPUs more than we do when it begins.
constexpr Duration kSettleAfter = Duration::milliseconds(20);

void lock_memory() {
  static_cast<void>(::mlockall(MCL_CURRENT | MCL_ONFAULT));
}

/// Replaces the command line that ps shows.
void show_name(std::span<char> arguments) {
  if (arguments.empty()) return;
  std::fill(arguments.begin(), arguments.end(), '\0');
  std::copy_n(kGuardName, std::min(sizeof kGuardName, arguments.size()) - 1, arguments.begin());
}

class GuardProcess : private EnforcerListener {
 public:
  GuardProcess(const GuardSpec& spec, GuardLink link, GuardPage& page)
      : spec_(spec),
        link_(std::move(link.socket)),
        stop_timer_(std::move(link.stop_timer)),
        page_(page) {}

  [[noreturn]] void run(const ExecArguments& command);

 private:
  pid_t wait_for_start();
  pid_t start_command(const ExecArguments& command);
  bool open_descriptors();
  void leave_command();
  void settle_down();
  void serve(Enforcer& enforcer);
  void read_runner(Enforcer& enforcer, TimePoint now);
  void arm(TimePoint when);
  core::Deadlines deadlines() const;
  core::Deadlines own_deadlines() const;
  void say(GuardMessage message);
  void say(GuardWord word, const Pids& pids);
  void tell_stop(int signal);
  void wake_runner();

  void on_ended(const os::ChildEnd& end) override;
  void on_left(const Pids& pids) override { say(GuardWord::left, pids); }
  void on_stopped(int signal) override { tell_stop(signal); }
  void on_continued() override;
  void on_stop_line_crossed() override {
    page_.past_stop_line.store(true);
    say({.word = GuardWord::stop_line_crossed});
  }
  void on_unkillable(const Pids& pids) override { say(GuardWord::unkillable, pids); }
  void on_over() override { say({.word = GuardWord::over}); }

  const GuardSpec& spec_;
  UniqueFd link_;
  UniqueFd stop_timer_;
  GuardPage& page_;
  UniqueFd children_;
  /// For everything but the stop line, and for that, too, once stop_timer_ has fired.
  UniqueFd timer_;
  TimePoint armed_for_ = TimePoint::never();
  /// When to look whether the runner sleeps although COMMAND does not.
  TimePoint wake_runner_at_ = TimePoint::never();
  TimePoint settle_at_ = TimePoint::never();
  bool stop_timer_fired_ = false;
};

void GuardProcess::run(const ExecArguments& command) {
  // Where this fails, it has failed for the runner, too: see Guard::adopts_orphans().
  static_cast<void>(::prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0));
  // The guard of a joined run keeps this name: the outer run waits for all processes that have it.
  if (!spec_.joined) ::prctl(PR_SET_NAME, kGuardName);
  const pid_t main = start_command(command);
  if (main > 0) {
    // Not on the stack, which may be small (ulimit -s), while the lists of processes are not.
    alignas(Enforcer) static std::array<std::byte, sizeof(Enforcer)> memory;
    const os::TreeSpec tree{.main = main,
                            .own_group = spec_.own_group,
                            .member_name = kJoinedName,
                            .guard_name = kGuardName};
    const core::StopSchedule schedule(spec_.kill_after, spec_.kill_margin + core::kKillPatience,
                                      spec_.leftover);
    EnforcerListener& listener = *this;
    auto* const enforcer = new (memory.data())
        Enforcer(tree, spec_.stop_signal, schedule, listener, spec_.cgroup, spec_.kill_margin);
    leave_command();
    settle_at_ = os::boot_now() + kSettleAfter;
    serve(*enforcer);
    // The runner removes the group, unless it is dead.
    if (!link_ && spec_.cgroup != nullptr) spec_.cgroup->remove();
  }
  ::_exit(0);
}

/// False, with errno set, when there is no descriptor left.
bool GuardProcess::open_descriptors() {
  sigset_t child;
  ::sigemptyset(&child);
  ::sigaddset(&child, SIGCHLD);
  children_.reset(::signalfd(-1, &child, SFD_CLOEXEC | SFD_NONBLOCK));
  if (children_) timer_ = os::make_timer();
  return children_ && timer_;
}

/// Waits for Guard::allow_start() and returns COMMAND's process group. Exits if the runner has
/// died.
pid_t GuardProcess::wait_for_start() {
  for (;;) {
    GuardMessage message;
    const ssize_t got = ::recv(link_.get(), &message, sizeof message, 0);
    if (got < 0 && errno == EINTR) continue;
    if (got != sizeof message) ::_exit(0);
    if (message.word == GuardWord::begin) return message.number;
  }
}

/// Reports the result to the runner. Returns COMMAND's pid, or 0 if it was not started.
pid_t GuardProcess::start_command(const ExecArguments& command) {
  // Opened first, so that nothing can fail once COMMAND is running.
  if (!open_descriptors()) {
    say({.word = GuardWord::start_failed, .number = errno});
    return 0;
  }
  const pid_t group = wait_for_start();
  const os::SpawnResult result =
      os::spawn({.argv = command.argv(),
                 .envp = command.envp(),
                 .listen_pid = command.listen_pid(),
                 .signals = spec_.signals,
                 .group = group,
                 .missed = spec_.own_group ? nullptr : &page_.missed,
                 .cgroup = spec_.cgroup != nullptr ? spec_.cgroup->entrance() : -1,
                 .latest_start = &page_.latest_start,
                 .kill_at = &page_.kill_at});
  switch (result.outcome) {
    case os::SpawnOutcome::started:
      say({.word = GuardWord::started, .pids = {result.pid}});
      return result.pid;
    case os::SpawnOutcome::too_late:
      say({.word = GuardWord::declined});
      return 0;
    case os::SpawnOutcome::exec_failed:
      say({.word = GuardWord::exec_failed, .number = result.error});
      return 0;
    case os::SpawnOutcome::cgroup_refused:
      say({.word = GuardWord::cgroup_refused, .number = result.error});
      return 0;
    case os::SpawnOutcome::fork_failed:
      say({.word = GuardWord::start_failed, .number = result.error});
      return 0;
  }
  RR_ASSERT(false);
  return 0;
}

/// COMMAND has its session, group and descriptors by now; the guard leaves them, so that no ^C, no
/// hang-up and no kill of the group reaches it and no pipe waits for it.
void GuardProcess::leave_command() {
  ::setsid();
  std::size_t count = 5;
  std::array<int, 5 + os::Cgroup::kDescriptors> kept = {
      link_.get(), stop_timer_.get(), children_.get(), timer_.get(), os::own_procfs()};
  if (spec_.cgroup != nullptr) {
    for (const int fd : spec_.cgroup->descriptors()) kept[count++] = fd;
  }
  os::close_all_but(std::span(kept).first(count));
  os::let_go_of_surroundings(true);
}

/// What can wait until a short COMMAND is over.
void GuardProcess::settle_down() {
  settle_at_ = TimePoint::never();
  show_name(spec_.arguments);
  // Optional: without the right to lock memory the guard works, but slower when memory is short.
  if (os::survives(lock_memory)) lock_memory();
}

void GuardProcess::serve(Enforcer& enforcer) {
  bool runner_lives = true;
  while (!enforcer.over()) {
    arm(std::min({enforcer.wakeup(own_deadlines()), wake_runner_at_, settle_at_}));
    pollfd polled[] = {{timer_.get(), POLLIN, 0},
                       {children_.get(), POLLIN, 0},
                       {runner_lives ? link_.get() : -1, POLLIN, 0},
                       {stop_timer_fired_ ? -1 : stop_timer_.get(), POLLIN, 0}};
    if (::poll(polled, 4, -1) < 0) continue;
    const TimePoint now = os::boot_now();
    enforcer.tick(now, deadlines());
    if (wake_runner_at_ <= now) wake_runner();
    if (settle_at_ <= now) settle_down();
    // From here the guard keeps the time alone. Either COMMAND has to stop, or the runner had
    // stored a later deadline but not moved the timer yet.
    stop_timer_fired_ = stop_timer_fired_ || polled[3].revents != 0;
    if (polled[1].revents != 0) {
      // One record, however many have ended; those that end meanwhile make another.
      signalfd_siginfo info;
      if (::read(children_.get(), &info, sizeof info) > 0) enforcer.on_children(now);
    }
    if (polled[2].revents != 0) {
      read_runner(enforcer, now);
      runner_lives = static_cast<bool>(link_);
    }
  }
}

void GuardProcess::read_runner(Enforcer& enforcer, TimePoint now) {
  // The rest is read in the next turn, after the deadlines were checked.
  constexpr int kMessages = 64;
  for (int left = kMessages; left > 0; --left) {
    GuardMessage message;
    const ssize_t got = ::recv(link_.get(), &message, sizeof message, MSG_DONTWAIT);
    if (got < 0 && (errno == EAGAIN || errno == EINTR)) return;
    if (got != sizeof message) {
      link_.reset();
      enforcer.runner_gone(now);
      return;
    }
    switch (message.word) {
      case GuardWord::signal:
        enforcer.forward({.signal = message.number, .to = message.to});
        break;
      case GuardWord::gather:
        enforcer.gather();
        break;
      case GuardWord::end_leftovers:
        enforcer.end_leftovers(now);
        break;
      case GuardWord::stop:
        enforcer.stop(now,
                      {.kill = TimePoint::from_ns(message.time), .signal = message.number != 0});
        break;
      case GuardWord::wake:
        enforcer.tick(now, deadlines());
        break;
      case GuardWord::begin:
      case GuardWord::started:
      case GuardWord::exec_failed:
      case GuardWord::declined:
      case GuardWord::cgroup_refused:
      case GuardWord::start_failed:
      case GuardWord::stop_changed:
      case GuardWord::ended:
      case GuardWord::left:
      case GuardWord::stop_line_crossed:
      case GuardWord::unkillable:
      case GuardWord::over:
        break;
    }
  }
}

void GuardProcess::arm(TimePoint when) {
  if (when == armed_for_) return;
  armed_for_ = when;
  os::set_timer(timer_.get(), when);
}

core::Deadlines GuardProcess::deadlines() const {
  return {.stop = TimePoint::from_ns(page_.stop_at.load()),
          .kill = TimePoint::from_ns(page_.kill_at.load())};
}

/// Until stop_timer_ has fired, it alone stands for the lease's deadlines: the runner moves it, so
/// the guard need not wake up for each renewal. Everything else needs a timer that nobody moves.
core::Deadlines GuardProcess::own_deadlines() const {
  return stop_timer_fired_ ? deadlines() : core::Deadlines();
}

void GuardProcess::say(GuardMessage message) {
  // A runner that is gone or does not read is no reason to wait.
  if (link_) {
    static_cast<void>(::send(link_.get(), &message, sizeof message, MSG_DONTWAIT | MSG_NOSIGNAL));
  }
}

void GuardProcess::say(GuardWord word, const Pids& pids) {
  say({.word = word, .pids = pids.list});
}

void GuardProcess::tell_stop(int signal) {
  page_.stopped_by.store(signal);
  if (!page_.stop_told.exchange(true)) say({.word = GuardWord::stop_changed});
}

/// On a terminal the runner is stopped along with COMMAND, and stays so if somebody continues
/// COMMAND alone. It may be just about to stop, hence the second look.
void GuardProcess::on_continued() {
  tell_stop(0);
  if (spec_.own_group) return;
  if (link_) ::kill(::getppid(), SIGCONT);
  wake_runner_at_ = os::boot_now() + kSecondLook;
}

void GuardProcess::wake_runner() {
  wake_runner_at_ = TimePoint::never();
  const pid_t runner = ::getppid();
  const bool sleeps = link_ && os::process_stat(runner).state == 'T';
  if (sleeps && page_.stopped_by.load() == 0) ::kill(runner, SIGCONT);
}

void GuardProcess::on_ended(const os::ChildEnd& end) {
  say({.word = GuardWord::ended,
       .number = end.value,
       .signalled = end.signalled,
       .dumped_core = end.dumped_core});
}

}  // namespace

void run_guard(const GuardSpec& spec, const ExecArguments& command, GuardLink link,
               GuardPage& page) {
  GuardProcess process(spec, std::move(link), page);
  process.run(command);
}

}  // namespace redlock::job
