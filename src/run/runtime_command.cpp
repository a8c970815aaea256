// The runtime's side that faces COMMAND: starting it, the guard's news, signals, suspending.
#include <signal.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <iterator>
#include <optional>
#include <utility>

#include "job/environment.h"
#include "os/child_limits.h"
#include "os/clock.h"
#include "os/descriptors.h"
#include "os/process_tree.h"
#include "run/runtime.h"

namespace redlock::run {
namespace {

constexpr Duration kCheckQuotaAfter = Duration::milliseconds(200);

}  // namespace

void Runtime::spawn(const core::Spawn& order) {
  const auto slots = static_cast<std::uint32_t>(config_.lock.slot_keys.size());
  std::optional<config::LockFacts> facts = config_.lock.outer_lease;
  std::vector<std::string> environment = environment_;
  if (order.attempt == core::Attempt()) {
    facts.reset();
    environment = inherited_environment({});
  } else if (!facts) {
    facts = {.name = config_.lock.name,
             .key = identity_.key_of(order.attempt),
             .token = token(order.attempt),
             .fence = order.fence,
             .ttl = config_.lock.timing.ttl,
             .slot = slots > 1 ? core::slot_of(order.attempt, slots) + 1 : 0};
  }
  if (facts) std::ranges::move(job::lock_environment(*facts), std::back_inserter(environment));
  const TimePoint latest_start = order.start_by - config_.lock.timing.renew_interval;
  note_foreign_children();
  if (!order_command(environment, order.deadlines, latest_start)) {
    const int error = errno;
    dismiss_guard();
    feed(core::StartFailed{error});
  }
}

/// This and fork_guard() return false, with errno set, when the system refuses; the guard is of no
/// use then.
bool Runtime::order_command(const std::vector<std::string>& environment,
                            const core::Deadlines& deadlines, TimePoint latest_start) {
  // COMMAND gets what the guard was forked with, and others may have changed that since (renice).
  const bool waits = guard_ && !has_command() && guard_limits_ == os::child_limits();
  if (!waits) make_guard();
  return guard_ && guard_->order(config_.job.command, environment, deadlines, latest_start) &&
         (waits || fork_guard());
}

std::vector<std::string> Runtime::inherited_environment(
    const std::optional<config::LockFacts>& joined) const {
  const auto manager = config_.job.notify == config::Notify::child ? job::ManagerVariables::kept
                                                                   : job::ManagerVariables::removed;
  return job::kept_environment(surroundings_.environment, joined, manager);
}

/// Leaves no guard, and errno set, when the system refuses.
void Runtime::make_guard() {
  dismiss_guard();
  guard_ = job::Guard::make(guard_spec_, job::image_room(config_.job.command, environment_));
}

/// Forking takes as long as all else between our turn and COMMAND's start.
void Runtime::fork_guard_ahead() {
  guard_limits_ = os::child_limits();
  make_guard();
  if (guard_ && !fork_guard()) dismiss_guard();
}

bool Runtime::fork_guard() {
  if (!guard_->fork()) return false;
  loop_.watch(guard_->fd(), {.readable = true}, [this](os::Readiness) { guard_ready_ = true; });
  return true;
}

void Runtime::dismiss_guard() {
  if (guard_ && guard_->fd() >= 0) loop_.forget(guard_->fd());
  guard_.reset();
}

/// COMMAND has what it inherits; from here nothing of it is kept alive by us.
void Runtime::settle_down() {
  os::close_inherited_descriptors();
  os::let_go_of_surroundings(false);
}

void Runtime::feed_guard() {
  if (!guard_) return;
  // While we kill in the guard's place, whom we asked for addresses is spared.
  if (guard_->kills()) foreign_children_.add(lookups_.children());
  std::vector<core::RunInput> inputs = guard_->tick(now_);
  if (std::exchange(guard_ready_, false)) {
    const int fd = guard_->fd();
    std::vector<core::RunInput> said = guard_->read();
    if (guard_->fd() < 0 && fd >= 0) loop_.forget(fd);
    inputs.insert(inputs.end(), std::make_move_iterator(said.begin()),
                  std::make_move_iterator(said.end()));
    // Somebody killed it before it had anything to guard.
    if (guard_->is_lost()) return dismiss_guard();
    if (guard_->left_behind()) narrator_->on_left_behind(guard_->survivors());
  }
  for (const core::RunInput& input : inputs) {
    if (std::holds_alternative<core::Unkillable>(input)) {
      narrator_->on_survivors(guard_->survivors());
    }
    if (std::holds_alternative<core::StartFailed>(input) && guard_->cgroup_refused()) {
      narrator_->on_cgroup_refused(surroundings_.cgroup->path());
    }
    feed(input);
    if (std::holds_alternative<core::Started>(input)) {
      if (!guard_->adopts_orphans()) {
        narrator_->on_notice(
            "processes that COMMAND leaves in the background may outlive the lock: this system "
            "does not show who "
            "started them, as under qemu-user");
      }
      settle_down();
      check_quota_at_ = now_ + kCheckQuotaAfter;
    }
  }
}

/// Whether the kernel gave a signal to COMMAND as well: a key's goes to the whole foreground group,
/// which COMMAND may not have joined yet or may have left; a hang-up goes to the session's leader
/// alone, a timer's to whoever set it.
bool Runtime::command_has(const os::Signal& signal) const {
  if (!signal.from_kernel || !has_command()) return false;
  const pid_t command = guard_->command_at(signal.number);
  if (command == 0) return false;
  const bool leads = ::getsid(0) == ::getpid();
  switch (signal.number) {
    case SIGINT:
    case SIGQUIT:
    case SIGTSTP:
    case SIGWINCH:
      return ::getpgid(command) == ::getpgrp();
    case SIGHUP:
    case SIGCONT:
      return !leads && ::getpgid(command) == ::getpgrp();
    default:
      return false;
  }
}

void Runtime::feed_signals() {
  // Before COMMAND a signal that came with the last vote is not to be found out one turn later.
  if (!std::exchange(signals_ready_, false) && has_command()) return;
  // Whoever sends without end is read on in the next turn: there is more than signals in one.
  constexpr int kSignals = 64;
  for (int left = kSignals; left > 0; --left) {
    const std::optional<os::Signal> signal = inbox_.next();
    if (!signal) return;
    if (signal->number == SIGCHLD) {
      // The guard's, perhaps, whose socket does not tell while COMMAND hangs in its exec.
      guard_ready_ = guard_ != nullptr;
      // A stranger's children may have become ours with its end.
      if (foreign_children_.possible()) foreign_children_.reap(own_children());
      note_foreign_children();
      continue;
    }
    // By a write of ours to somebody who is gone.
    if (signal->number == SIGPIPE && signal->sender == ::getpid()) continue;
    const bool from_tree =
        signal->sender > 0 && guard_ && os::descends_from(signal->sender, guard_->pid());
    feed(core::SignalArrived{.number = signal->number,
                             .from_kernel = signal->from_kernel,
                             .command_has_it = command_has(*signal),
                             .from_tree = from_tree});
  }
}

void Runtime::suspend_self(int signal) {
  terminal_.before_stop(guard_ ? guard_->pid() : 0);
  os::stop_by(signal);
  // Time has passed: what is left of this turn must know.
  now_ = os::boot_now();
  resumed_ = true;
  terminal_.after_stop();
}

std::vector<pid_t> Runtime::own_children() const {
  std::vector<pid_t> children = lookups_.children();
  if (!guard_) return children;
  const std::vector<pid_t> guards = guard_->children();
  children.insert(children.end(), guards.begin(), guards.end());
  return children;
}

/// Orphans that we were given while the guard lived are not COMMAND's: those are given to the
/// guard.
void Runtime::note_foreign_children() {
  if (!foreign_children_.possible()) return;
  foreign_children_.note(own_children(), [this] { return !guard_ || guard_->alive(); });
}

}  // namespace redlock::run
