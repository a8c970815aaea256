// The job side of the runtime: starting COMMAND, guard events, signals and suspension.
#include <signal.h>
#include <unistd.h>

#include <algorithm>
#include <iterator>
#include <optional>
#include <utility>

#include "guard/environment.h"
#include "os/clock.h"
#include "os/descriptors.h"
#include "os/process_tree.h"
#include "run/runtime.h"

namespace redlock::run {
namespace {

constexpr Duration kCheckQuotaAfter = Duration::milliseconds(200);

}  // namespace

std::vector<std::string> Runtime::command_environment(const core::Spawn& effect) {
  const auto manager = config_.job.notify == config::Notify::child
                           ? guard::ManagerVariables::kept
                           : guard::ManagerVariables::removed;
  const bool unlocked = effect.attempt == core::Attempt();
  if (unlocked) {
    auto environment = guard::filter_environment(context_.environment, {}, manager);
    guard::add_occurrence(environment, config_.lock.occurrence.id);
    return environment;
  }
  std::optional<config::LeaseDetails> facts = config_.lock.outer_lease;
  auto environment = guard::filter_environment(context_.environment, facts, manager);
  if (!facts) {
    const auto slots = static_cast<std::uint32_t>(config_.lock.slot_keys.size());
    facts = {.name = config_.lock.name,
             .key = identity_.key_of(effect.attempt),
             .token = token(effect.attempt),
             .fence = effect.fence,
             .ttl = config_.lock.timing.ttl,
             .slot = slots > 1 ? core::slot_of(effect.attempt, slots) + 1 : 0,
             .occurrence = config_.lock.occurrence.id};
  }
  std::ranges::move(guard::lock_environment(*facts), std::back_inserter(environment));
  return environment;
}

void Runtime::spawn(const core::Spawn& effect) {
  const guard::ExecArguments command(config_.job.command, command_environment(effect));
  const TimePoint latest_start = effect.start_by - config_.lock.timing.renew_interval;
  record_foreign_children();
  // A guard remains from the previous attempt if that was too late to start COMMAND.
  if (guard_ && guard_->fd() >= 0) loop_.unwatch(guard_->fd());
  guard_ = std::make_unique<guard::Handle>(guard_spec_);
  if (const int error = guard_->start(command, effect.deadlines, latest_start); error != 0) {
    guard_.reset();
    return feed(core::StartFailed{error});
  }
  loop_.watch(guard_->fd(), {.readable = true}, [this](os::Readiness) { guard_ready_ = true; });
}

/// Once COMMAND has inherited the descriptors and working directory, the runner must not hold them.
void Runtime::release_inherited_resources() {
  os::close_inherited_descriptors();
  os::detach_stdio_and_cwd(false);
}

void Runtime::feed_guard() {
  if (!guard_) return;
  // When the runner kills the job, it must exclude its own lookup processes.
  if (guard_->has_taken_over()) foreign_children_.add(lookups_.children());
  std::vector<core::RunInput> inputs = guard_->tick(now_);
  if (std::exchange(guard_ready_, false)) {
    const int fd = guard_->fd();
    std::vector<core::RunInput> events = guard_->read();
    if (guard_->fd() < 0 && fd >= 0) loop_.unwatch(fd);
    inputs.insert(inputs.end(), std::make_move_iterator(events.begin()),
                  std::make_move_iterator(events.end()));
    if (guard_->take_leftover_report()) logger_->on_leftovers(guard_->survivors());
  }
  for (const core::RunInput& input : inputs) {
    if (std::holds_alternative<core::Unkillable>(input)) {
      logger_->on_survivors(guard_->survivors());
    }
    if (std::holds_alternative<core::JobEnded>(input)) logger_->on_daemons(guard_->daemons());
    if (std::holds_alternative<core::StartFailed>(input) && guard_->cgroup_refused()) {
      logger_->on_cgroup_refused(context_.cgroup->path());
    }
    feed(input);
    if (std::holds_alternative<core::Started>(input)) {
      if (!guard_->adopts_orphans()) {
        logger_->on_notice(
            "background processes of COMMAND may outlive the lock: this system cannot track "
            "orphaned processes (no subreaper support, as under qemu-user)");
      }
      release_inherited_resources();
      check_quota_at_ = now_ + kCheckQuotaAfter;
    }
  }
}

/// Whether the kernel also delivered the signal to COMMAND. Keyboard signals go to the foreground
/// process group, which COMMAND may not have joined yet or may have left. A hangup goes only to the
/// session leader, and a timer signal only to the timer's owner.
bool Runtime::command_received(const os::Signal& signal) const {
  if (!signal.from_kernel || !guard_) return false;
  const pid_t command = guard_->command_at(signal.number);
  if (command == 0) return false;
  const bool is_session_leader = ::getsid(0) == ::getpid();
  switch (signal.number) {
    case SIGINT:
    case SIGQUIT:
    case SIGTSTP:
    case SIGWINCH:
      return ::getpgid(command) == ::getpgrp();
    case SIGHUP:
    case SIGCONT:
      return !is_session_leader && ::getpgid(command) == ::getpgrp();
    default:
      return false;
  }
}

void Runtime::feed_signals() {
  // Always poll before COMMAND starts, so that a signal that arrives with the grant is seen first.
  if (!std::exchange(signals_ready_, false) && guard_) return;
  // Bounded, so that a flood of signals cannot starve other events.
  constexpr int kMaxSignals = 64;
  for (int left = kMaxSignals; left > 0; --left) {
    const std::optional<os::Signal> signal = inbox_.next();
    if (!signal) return;
    if (signal->number == SIGCHLD) {
      // The guard may have died; its socket reports no EOF while COMMAND is blocked in exec.
      guard_ready_ = guard_ != nullptr;
      // If a foreign child has exited, its children may have been reparented to the runner.
      if (foreign_children_.possible()) foreign_children_.reap(own_children());
      record_foreign_children();
      continue;
    }
    // Caused by the runner's own write to a closed pipe or socket.
    if (signal->number == SIGPIPE && signal->sender == ::getpid()) continue;
    const bool from_tree =
        signal->sender > 0 && guard_ && os::descends_from(signal->sender, guard_->pid());
    feed(core::SignalArrived{.number = signal->number,
                             .from_kernel = signal->from_kernel,
                             .delivered_to_command = command_received(*signal),
                             .from_tree = from_tree});
  }
}

void Runtime::suspend_self(int signal) {
  terminal_.before_stop(guard_ ? guard_->pid() : 0);
  os::stop_with_signal(signal);
  // The rest of this iteration must not use the time from before the suspension.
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

/// Orphans adopted while the guard is alive are foreign, because the guard adopts those of the job.
void Runtime::record_foreign_children() {
  if (!foreign_children_.possible()) return;
  foreign_children_.refresh(own_children(), [this] { return !guard_ || guard_->alive(); });
}

}  // namespace redlock::run
