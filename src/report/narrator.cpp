#include "report/narrator.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <string.h>
#include <termios.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <optional>
#include <string_view>
#include <utility>

#include "base/assert.h"
#include "base/duration.h"
#include "base/printable.h"
#include "os/clock.h"
#include "os/signal_name.h"
#include "redis/lock_text.h"
#include "report/holder_text.h"
#include "report/remote_commands.h"
#include "report/wording.h"

namespace redlock::report {
namespace {

constexpr Duration kWaitLogInterval = Duration::seconds(30);
constexpr Duration kStatusInterval = Duration::seconds(1);
constexpr Duration kSlowRelease = Duration::seconds(5);
/// A timer that fires this late shows that this host is the cause of a timeout.
constexpr Duration kHostDelay = Duration::milliseconds(500);

/// Whether stderr is a terminal that supports a status line.
bool supports_status_line() {
  const char* const type = std::getenv("TERM");
  const bool dumb = type == nullptr || *type == '\0' || std::string_view(type) == "dumb";
  return !dumb && ::isatty(STDERR_FILENO) == 1;
}

bool in_foreground() {
  return ::tcgetpgrp(STDERR_FILENO) == ::getpgrp();
}

/// Whether a full-screen program, such as a pager or editor, is active and would erase a message.
bool is_full_screen() {
  termios modes{};
  return ::tcgetattr(STDERR_FILENO, &modes) == 0 && (modes.c_lflag & ICANON) == 0;
}

}  // namespace

RunLogger::RunLogger(const config::Config& config, const core::Run& run,
                     std::vector<std::string> servers, FailureReasons::Pending pending, Log& log)
    : config_(config),
      run_(run),
      servers_(std::move(servers)),
      reasons_(run.lease(), servers_, std::move(pending)),
      server_warnings_(run.lease(), servers_),
      log_(log),
      on_terminal_(config.lock.wait > Duration() && !config.output.json && supports_status_line()) {
}

void RunLogger::on_effect(const core::RunEffect& effect, TimePoint now) {
  if (const auto* granted = std::get_if<core::Granted>(&effect)) {
    granted_ = true;
    granted_at_ = now;
    if (config_.lock.outer_lease) log_ignored_options();
    key_ = config_.lock.slot_keys[core::slot_of(granted->attempt, slots())];
    log_.show_status({});
    if (log_.shows(LogLevel::info)) log_acquired(*granted, now);
  } else if (std::holds_alternative<core::Extended>(effect)) {
    suspended_ = false;
  } else if (const auto* gave_up = std::get_if<core::GaveUp>(&effect)) {
    log_.show_status({});
    log_gave_up(gave_up->why, now);
  } else if (const auto* spawn = std::get_if<core::Spawn>(&effect)) {
    if (spawn->attempt == core::Attempt()) log_unlocked();
  } else if (const auto* lost = std::get_if<core::Lost>(&effect)) {
    log_lost(lost->why, now);
  } else if (const auto* retaken = std::get_if<core::Retaken>(&effect)) {
    log_.error(
        fmt::format("the key '{}' was deleted, or the server restarted without it; taken again, "
                    "with fencing token {} (--on-lost retake)",
                    key_.get(), retaken->fence.get()));
  } else if (const auto* released = std::get_if<core::Released>(&effect)) {
    log_released(*released, now);
  } else if (const auto* finish = std::get_if<core::Finish>(&effect)) {
    log_finished(finish->verdict);
  } else if (const auto* send = std::get_if<core::Send>(&effect)) {
    if (send->request.kind == core::RequestKind::release) retention_ = send->request.keep;
    if (send->request.end && !std::exchange(releasing_, true)) {
      slow_release_at_ = now + kSlowRelease;
    }
    if (log_.shows(LogLevel::debug)) log_request(*send);
  } else if (const auto* stop = std::get_if<core::StopJob>(&effect)) {
    if (stop->signal) {
      log_.warning(fmt::format("COMMAND ran for {} (--max-run): stopping it with {}",
                               format_duration(config_.job.max_run),
                               os::signal_name(config_.job.stop_signal)));
    }
  } else if (std::holds_alternative<core::KillGuard>(effect)) {
    if (run_.supervision().started() || std::exchange(loss_logged_, true)) return;
    log_.error(
        fmt::format("lease given up: '{}' cannot be started, the system hangs on it; is the file "
                    "system that it is on out of reach?",
                    config_.job.command.front()));
  } else if (std::holds_alternative<core::SuspendSelf>(effect)) {
    const TimePoint until = run_.lease().valid_until();
    suspended_ = true;
    if (!waiting() && until > now) {
      log_.warning(fmt::format("suspended; the lease ends in {}, and COMMAND before it",
                               format_duration(until - now)));
    }
  } else if (const auto* forward = std::get_if<core::Forward>(&effect)) {
    log_.info(fmt::format("passing {} on to COMMAND", os::signal_name(forward->signal)));
  }
}

void RunLogger::on_input(const core::RunInput& input, TimePoint now) {
  if (std::holds_alternative<core::Begin>(input)) {
    started_at_ = now;
    const std::string warning = list_advice(servers_.size());
    if (!warning.empty() && !config_.lock.outer_lease) log_.warning(warning);
    if (config_.servers.is_default && !config_.lock.outer_lease) {
      // Unattended runs log this even with -q.
      const bool interactive = ::isatty(STDERR_FILENO) == 1;
      log_.write(interactive ? LogLevel::warning : LogLevel::error, kNoServerNamed);
    }
    if (config_.lock.wait > Duration())
      progress_at_ = now + (on_terminal_ ? kStatusInterval : kWaitLogInterval);
  } else if (std::holds_alternative<core::Tick>(input)) {
    if (due_at_ + kHostDelay < now) delayed_at_ = now;
  } else if (const auto* answer = std::get_if<core::NodeAnswer>(&input)) {
    if (log_.shows(LogLevel::debug)) log_reply(*answer);
    if (waiting()) log_polling_fallback(*answer);
  } else if (const auto* call = std::get_if<core::Called>(&input)) {
    log_.debug(fmt::format("{}: {}", servers_[call->node.get()],
                           call->turns > 0 ? "somebody else's turn" : "our turn"));
  } else if (const auto* ended = std::get_if<core::CommandEnded>(&input)) {
    const core::CommandStatus& status = ended->status;
    if (status.dumped_core) {
      log_.warning(
          fmt::format("COMMAND died of {} and dumped core", os::signal_name(status.value)));
    } else if (log_.shows(LogLevel::info)) {
      log_.info(status.signalled ? fmt::format("COMMAND died of {}", os::signal_name(status.value))
                                 : fmt::format("COMMAND exited with {}", status.value));
    }
  } else if (const auto* slip = std::get_if<core::TimeSlipped>(&input)) {
    log_.info(fmt::format("the wall clock jumped ahead by {}: asking the servers about the lease",
                          format_duration(slip->missed)));
  } else if (std::holds_alternative<core::Started>(input)) {
    log_.info("COMMAND started");
    const bool warns = granted_ && !config_.lock.outer_lease && log_.shows(LogLevel::warning);
    const std::string warning = warns ? remote_command_warning(config_.job.command) : "";
    if (!warning.empty()) log_.warning(warning);
  } else if (std::holds_alternative<core::StopLineCrossed>(input)) {
    if (!loss_logged_) log_lost(core::Loss::expired, now);
  } else if (std::holds_alternative<core::GuardDied>(input)) {
    if (std::exchange(loss_logged_, true)) return;
    log_or_defer(
        "lease given up: the guard process was killed, so COMMAND is killed with everything it "
        "started");
  } else if (std::holds_alternative<core::StartDeclined>(input)) {
    loss_logged_ = false;
    start_declined_ = true;
    log_.info("too slow to start COMMAND on this lease: trying again");
  }
}

bool RunLogger::waiting() const {
  return run_.supervision().state() == core::Supervision::State::waiting;
}

bool RunLogger::holds_lease() const {
  return run_.lease().state() == core::Lease::State::held;
}

std::string RunLogger::describe_holder(TimePoint now) const {
  if (slots() == 1) return holder_text(run_.lease(), config_.lock.key, now);
  // The reply does not identify the slot, so lock:job#1 becomes lock:job#*.
  std::string key = config_.lock.slot_keys.front().get();
  key.back() = '*';
  return holder_text(run_.lease(), LockKey(key), now);
}

std::string RunLogger::timeout_prefix(TimePoint now) const {
  const Duration waited = now - started_at_;
  if (config_.lock.wait > Duration())
    return fmt::format("gave up after {}: ", format_duration(waited));
  if (waited < config_.lock.timing.connect_timeout) return {};
  return fmt::format("gave up after {} (--connect-timeout): ", format_duration(waited));
}

Duration RunLogger::expires_within(TimePoint now) const {
  return std::max(config_.lock.timing.ttl,
                  config_.lock.min_hold - (granted_ ? now - granted_at_ : Duration()));
}

void RunLogger::log_ignored_options() {
  for (const config::LockConfig::HoldOption& option : config_.lock.hold_options) {
    // A preset usually applies to the outer run too.
    log_.write(option.is_preset ? LogLevel::warning : LogLevel::error,
               fmt::format("--{} has no effect in a nested run; give it to the outer redlock-run, "
                           "which holds the lock",
                           option.name));
  }
}

void RunLogger::log_acquired(const core::Granted& granted, TimePoint now) {
  const double ms = static_cast<double>((now - started_at_).ns()) / 1e6;
  if (config_.lock.outer_lease) {
    log_.info(fmt::format("joined the lease of the run around this one in {:.1f}ms", ms));
    return;
  }
  const std::string slot =
      slots() > 1
          ? fmt::format("slot {} of {} ", core::slot_of(granted.attempt, slots()) + 1, slots())
          : "";
  log_.info(fmt::format("{}acquired in {:.1f}ms, fencing token {}", slot, ms, granted.fence.get()));
}

void RunLogger::log_gave_up(core::Refusal why, TimePoint now) {
  switch (why) {
    case core::Refusal::held:
    case core::Refusal::contended: {
      const std::string text = timeout_prefix(now) + describe_holder(now);
      // A key without a TTL blocks the job indefinitely.
      const std::optional<core::NodeReport>& holder = run_.lease().last_held();
      if (holder && holder->remaining.is_infinite()) {
        log_.error(text);
      } else {
        log_.warning(text);
      }
      break;
    }
    case core::Refusal::split:
      log_.error(
          fmt::format("{}split vote: nobody got {} of the {} servers, so COMMAND may not have run "
                      "on any host ({}); last seen: {}; see --status and --check",
                      timeout_prefix(now), core::quorum_of(servers_.size()), servers_.size(),
                      reasons_.of_refusal(true, now), describe_holder(now)));
      break;
    case core::Refusal::unavailable:
      log_unavailable(now);
      break;
    case core::Refusal::denied:
      log_.error(fmt::format(
          "access refused: {}; check user, password, certificates and ACL, or see --check",
          reasons_.of_servers(false, now)));
      break;
    case core::Refusal::misconfigured:
      if (config_.lock.outer_lease) {
        log_.info("REDLOCK_TOKEN in the environment is of a lease that has ended: starting anew");
        break;
      }
      log_.error(fmt::format("not a server for locks: {}", reasons_.of_servers(false, now)));
      break;
  }
}

void RunLogger::log_unavailable(TimePoint now) {
  const bool host_is_late =
      now - delayed_at_ < kHostDelay || (start_declined_ && reasons_.of_servers(true, now).empty());
  std::string text;
  if (host_is_late) {
    text = fmt::format(
        "cannot get the lock: {}: answered too late: this host was suspended or is overloaded; try "
        "again, or raise --ttl",
        fmt::join(servers_, ", "));
  } else if (servers_.size() == 1) {
    text = fmt::format(
        "cannot get the lock: {}; see --check, or name another server with -r or REDLOCK_RUN_REDIS",
        reasons_.of_refusal(false, now));
  } else {
    text = fmt::format("no quorum: {} of {} servers have to grant the lock, but {}; see --check",
                       core::quorum_of(servers_.size()), servers_.size(),
                       reasons_.of_refusal(true, now));
  }
  if (servers_.size() == 1 && run_.lease().may_have_key(NodeIndex(0)) &&
      !config_.lock.outer_lease) {
    text +=
        fmt::format("; the request may have left a lock for up to {} (see --status and --break)",
                    format_duration(expires_within(now)));
  }
  log_.error(timeout_prefix(now) + text);
}

void RunLogger::log_unlocked() {
  log_.error(
      "running COMMAND without a lock (--on-error run): other hosts may run it at the same time");
}

void RunLogger::log_lost(core::Loss why, TimePoint now) {
  if (std::exchange(loss_logged_, true)) return;
  const bool in_time = why == core::Loss::expired;
  const char* const outcome =
      config_.lock.on_lost == config::OnLost::warn
          ? "COMMAND keeps running, and other hosts may start it (--on-lost warn)"
      : in_time ? "stopping COMMAND before somebody else may start"
                : "stopping COMMAND";
  log_or_defer(fmt::format("lease lost: {}; {}", loss_text(why, now), outcome));
}

std::string RunLogger::loss_text(core::Loss why, TimePoint now) const {
  switch (why) {
    case core::Loss::expired:
      if (suspended_) return "it ended while COMMAND was suspended";
      return fmt::format("it could not be renewed in time ({})", reasons_.of_renewal(now));
    case core::Loss::foreign:
      return fmt::format("another client holds the key '{}' now ({})", key_.get(),
                         reasons_.of_renewal(now));
    case core::Loss::gone:
      return fmt::format("the key '{}' was deleted, or the server restarted without it ({})",
                         key_.get(), reasons_.of_renewal(now));
  }
  RR_ASSERT(false);
  return {};
}

void RunLogger::log_or_defer(std::string text) {
  if (is_full_screen()) {
    deferred_error_ = std::move(text);
  } else {
    log_.error(text);
  }
}

void RunLogger::log_released(const core::Released& released, TimePoint now) {
  if (loss_logged_) return;
  if (released.free && granted_) log_server_warnings(now, true);
  if (released.loss) {
    log_.error(fmt::format("the lock was lost before COMMAND ended: {}{}",
                           released.loss == core::Loss::foreign
                               ? fmt::format("another client holds the key '{}' now", key_.get())
                               : fmt::format("the key '{}' was deleted, or the server restarted "
                                             "without it",
                                             key_.get()),
                           retention_ > Duration() ? "; it does not stay taken" : ""));
  } else if (!released.untouched) {
    log_.warning(fmt::format(
        "the key '{}' was gone or somebody else's{} at the release; nothing was touched",
        key_.get(), servers_.size() > 1 ? " on some servers" : ""));
  } else if (!released.free) {
    // If the lock expires early, other hosts may repeat the job.
    const bool early = retention_ > Duration() && config_.lock.once_per > config_.lock.min_hold;
    log_.write(early ? LogLevel::error : LogLevel::warning,
               fmt::format("not released: {}; the lock expires by itself within {}{}",
                           reasons_.of_release(), format_duration(expires_within(now)),
                           early ? ", and does not stay taken" : ""));
  } else if (!config_.lock.outer_lease) {
    log_.info(retention_ > Duration()
                  ? fmt::format("done; the lock stays taken for {}", format_duration(retention_))
                  : "released");
  }
}

void RunLogger::log_finished(const core::Verdict& verdict) {
  log_.show_status({});
  if (!deferred_error_.empty()) log_.error(deferred_error_);
  const std::string& command = config_.job.command.front();
  if (verdict.ending == core::Ending::not_executable) {
    log_.error(cannot_run(command, verdict.value, config_.lock.name));
  } else if (verdict.ending == core::Ending::not_started) {
    const std::string where =
        failed_cgroup_.empty() ? "" : fmt::format(" in the control group '{}'", failed_cgroup_);
    log_.error(fmt::format("cannot start '{}'{}: {}", command, where, ::strerror(verdict.value)));
  } else if (verdict.ending == core::Ending::interrupted) {
    log_.info(fmt::format("{} before COMMAND was started", os::signal_name(verdict.value)));
  }
}

void RunLogger::on_leftovers(const std::vector<pid_t>& pids) {
  log_.warning(fmt::format("COMMAND has ended, but processes of its session still run: {}; {}",
                           list_processes(pids), leftover_action_text(config_.job.leftover)));
}

void RunLogger::on_survivors(const std::vector<pid_t>& pids) {
  loss_logged_ = true;  // supersedes later messages about the lease
  const std::string processes = pids.empty() ? "all that COMMAND started" : list_processes(pids);
  log_.error(fmt::format(
      "could not kill {}; the lock is not released and expires by itself within {}: {}", processes,
      format_duration(expires_within(os::boot_now())), unkillable_hint(pids)));
}

void RunLogger::on_job_size(std::size_t processes) {
  const core::Timing& timing = config_.lock.timing;
  const auto fits = [processes](const core::Timing& candidate) {
    return core::longer_to_kill(processes, candidate.kill_margin) <=
           candidate.ttl - core::least_ttl(candidate);
  };
  if (size_logged_ || fits(timing)) return;
  size_logged_ = true;
  Duration ttl = timing.ttl;
  while (ttl < core::kMaxTtl / 2 && !fits(core::Timing::for_ttl(ttl))) ttl = ttl * 2;
  log_.warning(
      fmt::format("COMMAND has {} processes, and to kill so many may take longer than a lease of "
                  "{} leaves: give it --ttl {}",
                  processes, format_duration(timing.ttl), printable(ttl)));
}

void RunLogger::on_cpu_quota(double share, Duration margin) {
  log_.warning(fmt::format(
      "the CPU quota is {:.0f} % of one CPU, so SIGKILL may come late: raise --kill-margin ({}) to "
      "{} or more, and --ttl with it",
      share * 100, format_duration(config_.lock.timing.kill_margin), format_duration(margin)));
}

void RunLogger::on_notice(const std::string& text) {
  if (notices_.insert(text).second) log_.warning(text);
}

void RunLogger::log_request(const core::Send& send) {
  log_.debug(fmt::format("{}: {} #{}", servers_[send.node.get()], name_of(send.request.kind),
                         send.request.id.get()));
}

void RunLogger::log_reply(const core::NodeAnswer& answer) {
  log_.debug(fmt::format("{}: #{} {}{}{}", servers_[answer.node.get()], answer.request.get(),
                         name_of(answer.outcome.answer), answer.outcome.reason.empty() ? "" : ": ",
                         answer.outcome.reason));
}

/// Not a warning: without notifications the wait is slower but still correct.
void RunLogger::log_polling_fallback(const core::NodeAnswer& answer) {
  const core::Outcome& outcome = answer.outcome;
  const bool held = outcome.answer == core::Answer::held || outcome.answer == core::Answer::gone;
  if (!held || outcome.reason.empty() || std::exchange(polling_logged_, true)) return;
  log_.info(fmt::format(
      "{} cannot notify us when the lock is free: {}; polling instead (the waiting line needs "
      "+subscribe +unsubscribe +publish +zadd +zrange +zrank +zrem on its channels and keys)",
      servers_[answer.node.get()], outcome.reason));
}

void RunLogger::log_server_warnings(TimePoint now, bool last) {
  for (const std::string& line : server_warnings_.due(now, last)) log_.warning(line);
}

void RunLogger::tick(TimePoint now) {
  due_at_ = waiting() ? std::max(run_.wakeup(), now) : TimePoint::never();
  if (holds_lease() && !loss_logged_) log_server_warnings(now, false);
  if (slow_release_at_ <= now && !run_.done()) {
    slow_release_at_ = TimePoint::never();
    log_.warning(
        fmt::format("COMMAND has ended; retrying the release ({}); send INT "
                    "or TERM twice to exit now",
                    reasons_.of_release()));
  }
  if (progress_at_ > now) return;
  if (!waiting()) {
    progress_at_ = TimePoint::never();
    return;
  }
  progress_at_ = now + (on_terminal_ ? kStatusInterval : kWaitLogInterval);
  if (!log_.shows(LogLevel::warning)) return;
  const std::string limit = config_.lock.wait.is_infinite()
                                ? std::string()
                                : fmt::format(" of {}", format_duration(config_.lock.wait));
  const std::optional<core::NodeReport>& holder = run_.lease().last_held();
  std::string why =
      holder && holder->may_be_held(now) ? describe_holder(now) : reasons_.of_servers(true, now);
  if (why.empty()) why = describe_holder(now);
  const std::string text =
      fmt::format("waiting for {}{}: {}", format_duration(now - started_at_), limit, why);
  if (!on_terminal_) {
    log_.warning(text);
  } else if (in_foreground()) {
    log_.show_status(text);
  }
}

TimePoint RunLogger::wakeup() const {
  return std::min({progress_at_, slow_release_at_,
                   holds_lease() ? server_warnings_.wakeup() : TimePoint::never()});
}

}  // namespace redlock::report
