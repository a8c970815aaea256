#include "guard/process.h"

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
#include <optional>
#include <utility>

#include "base/assert.h"
#include "guard/enforcer.h"
#include "guard/nesting.h"
#include "os/child_process.h"
#include "os/clock.h"
#include "os/descriptors.h"
#include "os/priority.h"
#include "os/process_title.h"
#include "os/procfs.h"
#include "os/spawn.h"

namespace redlock::guard {
namespace {

constexpr Duration kRunnerRecheckDelay = Duration::milliseconds(20);
/// The delay of deferred_setup() after COMMAND's start, so that it does not slow that down.
constexpr Duration kSetupDelay = Duration::milliseconds(20);

void lock_memory() {
  static_cast<void>(::mlockall(MCL_CURRENT | MCL_ONFAULT));
}

class Process {
 public:
  Process(const Spec& spec, Link link, SharedPage& page)
      : spec_(spec),
        runner_(link.runner),
        link_(std::move(link.socket)),
        stop_timer_(std::move(link.stop_timer)),
        page_(page) {}

  [[noreturn]] void run(const ExecArguments& command);

 private:
  pid_t wait_for_start();
  os::TreeSpec start_command(const ExecArguments& command);
  bool open_descriptors();
  void detach();
  void deferred_setup();
  void serve(Enforcer& enforcer);
  void read_runner(Enforcer& enforcer, TimePoint now);
  void arm(TimePoint when);
  core::Deadlines deadlines() const;
  core::Deadlines timer_deadlines() const;
  void send(Event message);
  void report(Event event);
  void report_suspension(const Event& event);
  void wake_runner();
  void keep_waking_runner();

  const Spec& spec_;
  const pid_t runner_;
  UniqueFd link_;
  UniqueFd stop_timer_;
  SharedPage& page_;
  UniqueFd sigchld_fd_;
  /// The timer for all other timeouts, and for the lease's deadlines once stop_timer_ has fired.
  UniqueFd timer_;
  TimePoint armed_for_ = TimePoint::never();
  /// When to check whether the runner is suspended while COMMAND is running.
  TimePoint wake_runner_at_ = TimePoint::never();
  TimePoint setup_at_ = TimePoint::never();
  bool stop_timer_fired_ = false;
  /// The deadlines that COMMAND's exec has exceeded. They replace those in the shared page.
  std::optional<core::Deadlines> missed_deadlines_;
};

void Process::run(const ExecArguments& command) {
  // The runner detects and reports a failure of this call: see Controller::adopts_orphans().
  static_cast<void>(::prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0));
  // The guard of a joined run keeps kJoinedName, so that the outer run waits for it.
  if (!spec_.joined) ::prctl(PR_SET_NAME, kProcessName);

  const os::TreeSpec tree = start_command(command);
  if (tree.main > 0) {
    // The Enforcer is static, because its lists are large and the stack may be small (ulimit -s).
    alignas(Enforcer) static std::array<std::byte, sizeof(Enforcer)> memory;
    const core::StopSequence sequence(spec_.kill_after, spec_.kill_margin + core::kKillTimeout,
                                      spec_.leftover, os::boot_now() + spec_.max_run);
    const auto listener = [this](const Event& event) { report(event); };
    auto* const enforcer = new (memory.data())
        Enforcer(tree, spec_.stop_signal, sequence, listener, spec_.cgroup, spec_.kill_margin);
    if (spec_.polls_sessions) enforcer->poll_sessions(os::boot_now());

    detach();
    setup_at_ = os::boot_now() + kSetupDelay;
    serve(*enforcer);
    keep_waking_runner();

    // Remove the cgroup only if the runner, which normally does so, has died.
    if (!link_ && spec_.cgroup != nullptr) spec_.cgroup->remove();
  }
  ::_exit(0);
}

/// Creates the signalfd for SIGCHLD and the timer. Returns false and sets errno on failure.
bool Process::open_descriptors() {
  sigset_t child;
  ::sigemptyset(&child);
  ::sigaddset(&child, SIGCHLD);
  sigchld_fd_.reset(::signalfd(-1, &child, SFD_CLOEXEC | SFD_NONBLOCK));
  if (sigchld_fd_) timer_ = os::make_timer();
  return sigchld_fd_ && timer_;
}

/// Waits for the start request, and returns COMMAND's process group. Exits if the runner dies.
pid_t Process::wait_for_start() {
  for (;;) {
    Request message;
    const ssize_t received = TEMP_FAILURE_RETRY(::recv(link_.get(), &message, sizeof message, 0));
    if (received != sizeof message) ::_exit(0);
    if (message.type == Request::Type::start) return message.group;
  }
}

/// Starts COMMAND and tells the runner the result. Returns its tree, which is empty on failure.
os::TreeSpec Process::start_command(const ExecArguments& command) {
  // Open the descriptors first, so that nothing can fail once COMMAND is running.
  if (!open_descriptors()) {
    send({.type = Event::Type::start_failed, .error = errno});
    return {};
  }

  const pid_t group = wait_for_start();
  const core::Deadlines first = deadlines();
  const os::SpawnResult result =
      os::spawn({.argv = command.argv(),
                 .envp = command.envp(),
                 .listen_pid = command.listen_pid(),
                 .signals = spec_.signals,
                 .group = group,
                 .missed = spec_.own_group ? nullptr : &page_.missed,
                 .cgroup = spec_.cgroup != nullptr ? spec_.cgroup->procs_fd() : -1,
                 .latest_start = &page_.latest_start,
                 .kill_at = first.kill});

  // The timer of the exec ignores renewals, so its SIGKILL must count as the end of the lease.
  if (first.kill <= os::boot_now()) {
    missed_deadlines_ = first;
    stop_timer_fired_ = true;
  }

  switch (result.status) {
    case os::SpawnStatus::started:
      send({.type = Event::Type::started, .pids = {result.pid}});
      return {.main = result.pid,
              .group = group,
              .member_name = kJoinedName,
              .guard_name = kProcessName};
    case os::SpawnStatus::too_late:
      send({.type = Event::Type::declined});
      return {};
    case os::SpawnStatus::exec_failed:
      send({.type = Event::Type::exec_failed, .error = result.error});
      return {};
    case os::SpawnStatus::cgroup_refused:
      send({.type = Event::Type::cgroup_refused, .error = result.error});
      return {};
    case os::SpawnStatus::fork_failed:
      send({.type = Event::Type::start_failed, .error = result.error});
      return {};
  }
  RR_UNREACHABLE();
}

/// Leaves the session and closes the descriptors that COMMAND has inherited, so that the guard
/// receives no terminal or process group signals and keeps no pipe open.
void Process::detach() {
  ::setsid();

  // List the descriptors to keep. Without a cgroup the last entries are 0, which stays open anyway.
  std::array<int, 5 + os::Cgroup::kDescriptors> kept = {
      link_.get(), stop_timer_.get(), sigchld_fd_.get(), timer_.get(), os::private_procfs_fd()};
  if (spec_.cgroup != nullptr) std::ranges::copy_backward(spec_.cgroup->descriptors(), kept.end());
  os::close_all_except(kept);

  os::detach_stdio(true);
  os::detach_cwd();
}

void Process::deferred_setup() {
  setup_at_ = TimePoint::never();
  os::set_process_title(spec_.arguments, kProcessName);
  os::prepare_realtime_priority();

  // Lock the memory if permitted. Otherwise the guard is only slower under memory pressure.
  if (os::is_seccomp_safe(lock_memory)) lock_memory();
}

void Process::serve(Enforcer& enforcer) {
  while (!enforcer.finished()) {
    arm(std::min({enforcer.wakeup(timer_deadlines()), wake_runner_at_, setup_at_}));

    pollfd polled[] = {{timer_.get(), POLLIN, 0},
                       {sigchld_fd_.get(), POLLIN, 0},
                       {link_.get(), POLLIN, 0},
                       {stop_timer_fired_ ? -1 : stop_timer_.get(), POLLIN, 0}};
    if (::poll(polled, 4, -1) < 0) continue;

    const TimePoint now = os::boot_now();
    enforcer.tick(now, deadlines());
    if (wake_runner_at_ <= now) wake_runner();
    if (setup_at_ <= now) deferred_setup();

    // Once stop_timer_ has fired, only timer_ is used. Either COMMAND must stop, or the runner has
    // stored a later deadline but has not rearmed the timer yet.
    stop_timer_fired_ = stop_timer_fired_ || polled[3].revents != 0;

    if (polled[1].revents != 0) {
      // SIGCHLD is coalesced, so one read suffices; a later exit raises it again.
      signalfd_siginfo info;
      if (::read(sigchld_fd_.get(), &info, sizeof info) > 0) enforcer.on_children(now);
    }
    if (polled[2].revents != 0) read_runner(enforcer, now);
  }
}

void Process::read_runner(Enforcer& enforcer, TimePoint now) {
  // Limit the messages per call, so that a flood of them cannot delay the deadline checks.
  constexpr int kMaxMessages = 64;
  for (int left = kMaxMessages; left > 0 && !enforcer.finished(); --left) {
    Request message;
    const ssize_t received = ::recv(link_.get(), &message, sizeof message, MSG_DONTWAIT);
    if (received < 0 && (errno == EAGAIN || errno == EINTR)) return;
    if (received != sizeof message) {
      link_.reset();
      enforcer.finish_if_ended(now);
      enforcer.feed(now, core::RunnerGone{});
      return;
    }

    switch (message.type) {
      case Request::Type::signal:
        enforcer.forward(now, {.signal = message.signal, .to = message.to});
        break;
      case Request::Type::job_stopped:
        enforcer.on_job_stopped(now, {TimePoint::from_ns(message.time)});
        break;
      case Request::Type::end_leftovers:
        enforcer.feed(now, core::EndLeftovers{});
        break;
      case Request::Type::stop:
        enforcer.feed(now, core::StopTree{TimePoint::from_ns(message.time)});
        break;
      case Request::Type::exit_seen:
        enforcer.finish_if_ended(now);
        break;
      case Request::Type::wake:
        enforcer.tick(now, deadlines());
        break;
      case Request::Type::start:
        break;
    }
  }
}

void Process::arm(TimePoint when) {
  if (when == armed_for_) return;
  armed_for_ = when;
  os::set_timer(timer_.get(), when);
}

core::Deadlines Process::deadlines() const {
  if (missed_deadlines_) return *missed_deadlines_;
  return {.stop = TimePoint::from_ns(page_.stop_at.load()),
          .kill = TimePoint::from_ns(page_.kill_at.load())};
}

/// The deadlines for which timer_ must be armed. There are none until stop_timer_ has fired,
/// because that timer, which the runner rearms, covers them.
core::Deadlines Process::timer_deadlines() const {
  return stop_timer_fired_ ? deadlines() : core::Deadlines();
}

void Process::send(Event message) {
  message.time = os::boot_now().ns();
  // Never block on a runner that has died or is not reading.
  if (link_) {
    static_cast<void>(::send(link_.get(), &message, sizeof message, MSG_DONTWAIT | MSG_NOSIGNAL));
  }
}

void Process::report(Event event) {
  if (event.type == Event::Type::suspension) return report_suspension(event);
  // COMMAND is no longer suspended once it has ended, but waitid(2) then reports only the end.
  // After the stop deadline the runner stays suspended, so that `fg` reports the lost lease.
  const bool has_ended = event.type == Event::Type::exited;
  if (has_ended && page_.suspended_by.load() != 0 && !page_.stop_deadline_passed.load())
    report_suspension({.type = Event::Type::suspension});
  if (event.type == Event::Type::stop_deadline) page_.stop_deadline_passed.store(true);

  // send() adds the time after this check. A signal that has preceded the end is therefore either
  // pending now, or was read before that time.
  if (event.type == Event::Type::finished && spec_.checks_pending_signals) {
    const auto pending = os::pending_signals_of(runner_).value_or(os::kTerminationSignals);
    event.had_pending_signal = (pending & os::kTerminationSignals) != 0;
  }
  send(event);
}

void Process::report_suspension(const Event& event) {
  page_.suspended_by.store(event.signal);
  if (!page_.suspension_unread.exchange(true)) send(event);

  if (event.signal != 0 || spec_.own_group) return;
  // Continue the runner too, which is suspended with COMMAND on a terminal. The runner may be
  // just about to suspend itself, so wake_runner() checks its state again later.
  if (::getppid() == runner_) ::kill(runner_, SIGCONT);
  wake_runner_at_ = os::boot_now() + kRunnerRecheckDelay;
}

/// Until the runner has read that COMMAND was continued, it may still suspend itself at any time.
void Process::wake_runner() {
  wake_runner_at_ = TimePoint::never();
  const bool may_suspend = page_.suspension_unread.load() && page_.suspended_by.load() == 0;
  if (!may_suspend || ::getppid() != runner_) return;

  // The state is 't' if the runner is being traced.
  const char state = os::process_stat(runner_).state;
  if (state == 'T' || state == 't') ::kill(runner_, SIGCONT);
  wake_runner_at_ = os::boot_now() + kRunnerRecheckDelay;
}

/// Continues the checks of wake_runner() after the job's end, until the runner closes its socket.
void Process::keep_waking_runner() {
  pollfd hangup{link_.get(), 0, 0};
  const auto interval = static_cast<int>(kRunnerRecheckDelay.ms());
  while (!wake_runner_at_.is_never() && ::poll(&hangup, 1, interval) == 0) wake_runner();
}

}  // namespace

void run_process(const Spec& spec, const ExecArguments& command, Link link, SharedPage& page) {
  Process process(spec, std::move(link), page);
  process.run(command);
}

}  // namespace redlock::guard
