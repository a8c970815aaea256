#include "job/guard.h"

#include <poll.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <csignal>
#include <new>
#include <utility>

#include "base/assert.h"
#include "os/clock.h"
#include "os/procfs.h"
#include "os/spawn.h"

namespace redlock::job {
namespace {

/// Without the guard there is no grace: SIGKILL at once, and so much time for everything to end.
constexpr Duration kPatience = core::kKillPatience * 2;

constexpr Duration kLookAtStart = Duration::milliseconds(100);
constexpr Duration kCountEvery = Duration::seconds(1);

}  // namespace

Guard::~Guard() {
  link_.reset();
  // This does not block for long: a finished guard has exited or is about to.
  if (finished_) reap();
  if (page_ != nullptr) ::munmap(page_, sizeof(GuardPage));
}

int Guard::start(const ExecArguments& command, const core::Deadlines& deadlines,
                 TimePoint latest_start) {
  int ends[2];
  if (::socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) != 0) return errno;
  link_.reset(ends[0]);
  UniqueFd guard_end(ends[1]);
  stop_timer_ = os::make_timer();
  if (!stop_timer_) return errno;
  void* const memory =
      ::mmap(nullptr, sizeof(GuardPage), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
  if (memory == MAP_FAILED) return errno;
  page_ = new (memory) GuardPage{};
  page_->stop_at = deadlines.stop.ns();
  page_->kill_at = deadlines.kill.ns();
  page_->latest_start = latest_start.ns();
  os::set_timer(stop_timer_.get(), deadlines.stop);
  // If the guard dies, its children are reparented to the runner.
  adopts_orphans_ = ::prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) == 0;
  // The runner is single-threaded, so the atfork handlers of fork(3) are unnecessary.
  pid_ = ::_Fork();
  if (pid_ < 0) return errno;
  if (pid_ == 0) {
    // With the runner's end open here, the guard would not see EOF when the runner dies.
    link_.reset();
    run_guard(spec_, command, {std::move(guard_end), std::move(stop_timer_)}, *page_);
  }
  guard_end.reset();
  return allow_start();
}

/// Sends the message that the guard waits for. Returns 0 or an errno.
int Guard::allow_start() {
  // Created in the runner, in parallel with the guard's initialization.
  if (spec_.own_group) founder_ = os::found_group();
  if (founder_ < 0) {
    const int error = errno;
    ::kill(pid_, SIGKILL);
    finished_ = true;
    return error;
  }
  // Must be sampled after the guard's fork and before COMMAND's, or a ^C could be lost or delivered
  // twice. Later signals to the group also reach the guard, where os::spawn() accounts for them.
  page_->missed = os::pending_signals();
  say({.word = GuardWord::begin, .number = founder_});
  look_at_start_at_ = os::boot_now() + kLookAtStart;
  return 0;
}

std::vector<pid_t> Guard::children() const {
  return founder_ > 0 ? std::vector<pid_t>{pid_, founder_} : std::vector<pid_t>{pid_};
}

std::vector<core::RunInput> Guard::read() {
  std::vector<core::RunInput> inputs;
  // The end of the socket is not enough: a COMMAND that hangs in its exec still has a copy of it.
  const bool died = !reaped_ && ::waitpid(pid_, nullptr, WNOHANG) == pid_;
  reaped_ = reaped_ || died;
  // After its last message the guard only exits, and nothing has to wait for that.
  while (link_ && !finished_) {
    GuardMessage message;
    const ssize_t got = ::recv(link_.get(), &message, sizeof message, MSG_DONTWAIT);
    if (got < 0 && !died && (errno == EAGAIN || errno == EINTR)) break;
    // The guard ended before it had read all our messages. This is reported once, and before the
    // guard's own last messages, which can still be read.
    if (got < 0 && errno == ECONNRESET) continue;
    if (got != sizeof message) {
      link_.reset();
      note_death(inputs);
      break;
    }
    note(message, inputs);
  }
  if (finished_) link_.reset();
  return inputs;
}

void Guard::note_death(std::vector<core::RunInput>& inputs) {
  // Reaped here, so that it is not counted among what COMMAND left behind.
  reap();
  if (!std::exchange(finished_, true)) inputs.emplace_back(core::GuardDied{});
}

void Guard::reap() {
  if (!std::exchange(reaped_, true)) ::waitpid(pid_, nullptr, 0);
  reap_founder();
}

void Guard::reap_founder() {
  if (founder_ > 0) ::waitpid(std::exchange(founder_, 0), nullptr, 0);
}

void Guard::note(const GuardMessage& message, std::vector<core::RunInput>& inputs) {
  // Whatever it says, COMMAND has joined its group by now, or never will.
  reap_founder();
  switch (message.word) {
    case GuardWord::started:
      command_ = message.pids.front();
      send_what_was_missed();
      inputs.emplace_back(core::Started{});
      break;
    case GuardWord::exec_failed:
      finished_ = true;
      inputs.emplace_back(core::ExecFailed{message.number});
      break;
    case GuardWord::declined:
      finished_ = true;
      inputs.emplace_back(core::StartDeclined{});
      break;
    case GuardWord::cgroup_refused:
    case GuardWord::start_failed:
      cgroup_refused_ = message.word == GuardWord::cgroup_refused;
      finished_ = true;
      inputs.emplace_back(core::StartFailed{message.number});
      break;
    case GuardWord::stop_changed: {
      // Reset before stopped_by is read, so that a later change is told anew.
      page_->stop_told.store(false);
      const int signal = page_->stopped_by.load();
      if (signal != 0) {
        inputs.emplace_back(core::CommandStopped{signal});
      } else {
        inputs.emplace_back(core::CommandContinued{});
      }
      break;
    }
    case GuardWord::ended:
      inputs.emplace_back(core::CommandEnded{{.signalled = message.signalled,
                                              .value = message.number,
                                              .dumped_core = message.dumped_core}});
      break;
    case GuardWord::left:
      note_survivors(message);
      left_behind_ = true;
      break;
    case GuardWord::unkillable:
      note_survivors(message);
      finished_ = true;
      inputs.emplace_back(core::Unkillable{});
      break;
    case GuardWord::stop_line_crossed:
      inputs.emplace_back(core::StopLineCrossed{});
      break;
    case GuardWord::over:
      finished_ = true;
      inputs.emplace_back(core::JobOver{});
      break;
    case GuardWord::begin:
    case GuardWord::signal:
    case GuardWord::gather:
    case GuardWord::end_leftovers:
    case GuardWord::stop:
    case GuardWord::wake:
      RR_ASSERT(false);
  }
}

pid_t Guard::command_at(int signal) {
  std::array<pid_t, 1> command{command_};
  // The guard may not have told us the pid yet.
  if (command_ == 0) os::children_of(pid_, command.data(), command.size());
  // Only the first signal of a kind can be too early: the next was sent after we had read it.
  const std::uint64_t bit = std::uint64_t{1} << signal;
  const bool first = (std::exchange(asked_about_, asked_about_ | bit) & bit) == 0;
  if (!first) return command[0];
  // A SIGTSTP that came too early is sent again when COMMAND has begun.
  if ((page_->missed.load() & bit) != 0 && signal != SIGTSTP) return 0;
  if (command_ == 0 && command[0] != 0) taken_for_had_ |= bit;
  return command[0];
}

/// When COMMAND has begun, it is certain which signals came before it was there.
void Guard::send_what_was_missed() {
  constexpr std::uint64_t kSuspend = std::uint64_t{1} << SIGTSTP;
  // A ^Z may have been undone by look_at_start(). Sending it twice does no harm: a stopped process
  // forgets the second one when it goes on.
  const std::uint64_t missed =
      (page_->missed.load() & (taken_for_had_ | kSuspend)) | (continued_at_start_ ? kSuspend : 0);
  for (int signal = 1; signal < SIGRTMIN; ++signal) {
    if ((missed >> signal & 1U) != 0) say({.word = GuardWord::signal, .number = signal});
  }
}

void Guard::note_survivors(const GuardMessage& message) {
  survivors_ = {.list = message.pids, .count = 0};
  for (const pid_t pid : message.pids) survivors_.count += pid != 0 ? 1 : 0;
}

void Guard::say(const GuardMessage& message) {
  if (!link_) return;
  // This fails when the guard is dead, which read() finds out, or has not read for very long; then
  // its own clock is what counts.
  static_cast<void>(::send(link_.get(), &message, sizeof message, MSG_DONTWAIT | MSG_NOSIGNAL));
}

/// Counting a large job takes time itself, so it gets at most one hundredth of ours.
void Guard::count_job(TimePoint now) {
  constexpr std::int64_t kWorth = 100;
  if (now < count_at_) return;
  job_size_ = os::count_descendants(pid_);
  const Duration took = os::boot_now() - now;
  count_at_ = now + std::max(took * kWorth, kCountEvery);
}

void Guard::publish(const core::Publish& order, TimePoint now) {
  if (page_->past_stop_line.load() || now.ns() >= page_->kill_at.load()) return;
  count_job(now);
  const Duration longer = core::longer_to_kill(job_size_, spec_.kill_margin);
  const TimePoint stop = order.deadlines.stop - std::min(longer, spec_.spare);
  // Kill first: the guard reads stop first, so its kill line is never older than its stop line.
  page_->kill_at = order.deadlines.kill.ns();
  page_->stop_at = stop.ns();
  os::set_timer(stop_timer_.get(), stop);
  if (order.urgent) say({.word = GuardWord::wake});
}

void Guard::stop(const core::StopJob& order) {
  say({.word = GuardWord::stop, .number = order.signal ? 1 : 0, .time = order.kill.ns()});
}

void Guard::forward(const core::Forward& order) {
  // A COMMAND that is not there yet need not start only to be ended.
  if (command_ == 0 && order.to != core::Recipient::main) page_->latest_start = 0;
  say({.word = GuardWord::signal, .number = order.signal, .to = order.to});
}

bool Guard::alive() const {
  if (!link_) return false;
  // A process that exits closes its descriptors before its children get a new parent.
  pollfd link{link_.get(), 0, 0};
  return ::poll(&link, 1, 0) == 0 && os::process_stat(pid_).alive();
}

void Guard::take_over(TimePoint now, const os::ForeignChildren& foreign_children) {
  // COMMAND's pid is not used: the guard may have reaped it just before it died, and then pid and
  // group may be a stranger's by now. Our own children are certain.
  EnforcerListener& listener = *this;
  enforcer_ =
      std::make_unique<Enforcer>(os::TreeSpec{.foreign_children = &foreign_children}, SIGKILL,
                                 core::StopSchedule(Duration(), kPatience), listener, spec_.cgroup);
  // Without its guard nothing of COMMAND may live on, so the killing begins at once.
  enforcer_->stop(now, {.kill = now, .signal = false});
}

/// A ^Z can stop COMMAND between fork and exec; the guard, which waits for the exec, then hangs.
void Guard::look_at_start(TimePoint now) {
  look_at_start_at_ = command_ != 0 || finished_ ? TimePoint::never() : now + kLookAtStart;
  if (look_at_start_at_.is_never()) return;
  // The news may be that COMMAND has begun: if it is stopped after that, it must stay so.
  pollfd news{link_.get(), POLLIN, 0};
  if (::poll(&news, 1, 0) != 0) return;
  std::array<pid_t, 4> children{};
  const std::size_t found = os::children_of(pid_, children.data(), children.size());
  for (std::size_t i = 0; i < found; ++i) {
    if (os::process_stat(children[i]).state != 'T') continue;
    continued_at_start_ = true;
    ::kill(children[i], SIGCONT);
  }
}

std::vector<core::RunInput> Guard::tick(TimePoint now) {
  if (look_at_start_at_ <= now) look_at_start(now);
  if (enforcer_) enforcer_->tick(now, {});
  return std::exchange(news_, {});
}

TimePoint Guard::wakeup() const {
  const bool kills = enforcer_ && !enforcer_->over();
  const TimePoint look = command_ != 0 || finished_ ? TimePoint::never() : look_at_start_at_;
  return std::min(look, kills ? enforcer_->wakeup({}) : TimePoint::never());
}

void Guard::on_unkillable(const Pids& pids) {
  survivors_ = pids;
  news_.emplace_back(core::Unkillable{});
}

}  // namespace redlock::job
