#include "report/lease_logger.h"

#include <fmt/format.h>
#include <termios.h>
#include <unistd.h>

#include <algorithm>
#include <utility>

#include "base/duration.h"
#include "os/clock.h"
#include "render/holder_text.h"
#include "render/occurrence_text.h"
#include "report/command_text.h"

namespace redlock::report {
namespace {

constexpr Duration kSlowRelease = Duration::seconds(5);
constexpr char kStallReason[] = "redlock-run was suspended or this host is overloaded";

/// Whether a full-screen program, such as a pager or editor, is active and would erase a message.
bool is_full_screen() {
  termios modes{};
  return ::tcgetattr(STDERR_FILENO, &modes) == 0 && (modes.c_lflag & ICANON) == 0;
}

/// Explains how `key` was lost. `why` must be `foreign` or `gone`.
std::string lost_key_text(core::Loss why, const LockKey& key) {
  if (why == core::Loss::foreign)
    return fmt::format("either --break was used, or another client holds the key '{}' now",
                       key.get());
  return fmt::format(
      "either --break was used, or the key '{}' was deleted or evicted, or the server restarted "
      "without it",
      key.get());
}

/// Who has used --break, if a server has replied that this has taken the key of `lease`.
std::optional<core::Origin> broken_by(const core::Lease& lease) {
  for (std::size_t i = 0; i < lease.config().servers; ++i) {
    const core::ServerReport& report = lease.report(ServerIndex(i));
    const core::LockValue& value = report.holder.value;
    if (value.kind == core::LockValue::Kind::broken && core::lacks_our_key(report.reply_code))
      return value.origin;
  }
  return std::nullopt;
}

std::string broken_lock_text(const core::Origin& by) {
  return "the lock was " + render::break_text(by.user + "@" + by.host);
}

}  // namespace

Duration expires_within(const config::LockConfig& lock, std::optional<TimePoint> granted_at,
                        TimePoint now) {
  const Duration held = now - granted_at.value_or(now);
  return std::max(lock.timing.ttl, lock.min_hold - held);
}

LeaseLogger::LeaseLogger(const config::Config& config, const core::Run& run,
                         const std::vector<std::string>& servers, const FailureReasons& reasons,
                         Log& log)
    : config_(config),
      run_(run),
      servers_(servers),
      reasons_(reasons),
      log_(log),
      server_warnings_(run.lease(), servers) {}

void LeaseLogger::on(const core::Granted& granted, TimePoint now) {
  granted_at_ = now;
  key_ = config_.lock.slot_keys[core::slot_of(granted.attempt, run_.lease().config().slots)];
}

void LeaseLogger::on(const core::SuspendSelf&, TimePoint now) {
  const TimePoint until = run_.lease().valid_until();
  suspended_ = true;
  if (run_.supervision().state() != core::Supervision::State::waiting && until > now) {
    log_.warning(
        fmt::format("suspended; the lease ends in {}, and COMMAND will be terminated before then "
                    "unless it is resumed",
                    format_duration(until - now)));
  }
}

void LeaseLogger::on(const core::ClockJumped& jump, TimePoint) {
  log_.info(fmt::format("the wall clock jumped ahead by {}: verifying the lease",
                        format_duration(jump.missed)));
}

void LeaseLogger::on(const core::Retaken& retaken, TimePoint) {
  log_.error(fmt::format("{}; reacquired with fencing token {} (--on-lost retake)",
                         lost_key_text(core::Loss::gone, key_), retaken.fence.get()));
}

void LeaseLogger::on(const core::KillGuard&, TimePoint now) {
  if (run_.supervision().started() || loss_logged_) return;
  if (stall_.has_just_stalled(now)) return log_lost(core::Loss::expired, now);

  loss_logged_ = true;
  log_.error(fmt::format(
      "lease abandoned: timed out starting '{}'; check that its file system is responding",
      config_.tree.command.front()));
}

void LeaseLogger::on(const core::GuardDied&, TimePoint) {
  if (std::exchange(loss_logged_, true)) return;
  log_or_defer(
      "lease abandoned: the guard process was killed; killing COMMAND and all its descendants");
}

void LeaseLogger::on(const core::Send& send, TimePoint now) {
  if (send.request.kind == core::RequestKind::release) retention_ = send.request.keep;
  if (send.request.end && !releasing_) {
    releasing_ = true;
    slow_release_at_ = now + kSlowRelease;
  }
}

void LeaseLogger::on(const core::Released& released, TimePoint now) {
  if (!released.recorded) log_unrecorded();
  if (loss_logged_) return;
  if (released.free && granted_at_) log_server_warnings(now, true);

  if (released.loss) {
    const std::optional<core::Origin> by = broken_by(run_.lease());
    log_.error(fmt::format("the lock was lost before COMMAND ended: {}{}",
                           by ? broken_lock_text(*by) : lost_key_text(*released.loss, key_),
                           retention_ > Duration() ? "; the lock is not retained" : ""));
  } else if (released.found_key_missing) {
    log_.warning(fmt::format(
        "the key '{}' was missing or held by another client{} at release and was left unchanged",
        key_.get(), servers_.size() > 1 ? " on some servers" : ""));
  } else if (!released.free) {
    // Mentions a lost --once-per cooldown, because other hosts may then repeat the job.
    const bool early = retention_ > Duration() && config_.lock.once_per > config_.lock.min_hold;
    log_.error(fmt::format("not released: {}; the lock expires automatically within {}{}",
                           reasons_.of_release(),
                           format_duration(expires_within(config_.lock, granted_at_, now)),
                           early ? " and is not retained for --once-per" : ""));
  } else if (!config_.lock.outer_lease) {
    log_.info(retention_ > Duration()
                  ? fmt::format("done; the lock is retained for {}", format_duration(retention_))
                  : "released");
  }
}

void LeaseLogger::on(const core::Finish&, TimePoint) {
  if (!deferred_error_.empty()) log_.error(deferred_error_);
}

void LeaseLogger::on_keeper(pid_t keeper, const std::vector<pid_t>& pids) {
  log_survivors(pids,
                fmt::format("pid {} holds the lock until they exit, or until --break", keeper));
}

void LeaseLogger::on_survivors_left(const std::vector<pid_t>& pids) {
  const Duration left = expires_within(config_.lock, granted_at_, os::boot_now());
  log_survivors(pids, fmt::format("the lock is not released and expires automatically within {}: "
                                  "make sure that they exit before then",
                                  format_duration(left)));
}

void LeaseLogger::log_survivors(const std::vector<pid_t>& pids, const std::string& consequence) {
  loss_logged_ = true;  // suppresses later messages about the lease and its release
  log_.error(fmt::format("could not kill {}; {}{}",
                         pids.empty() ? "all processes of COMMAND" : list_processes(pids),
                         consequence, survivor_hint(pids)));
}

void LeaseLogger::tick(TimePoint now) {
  // Under a lease, the next round or the timeout of a pending request is at most this far away.
  stall_.expect_timer(now + config_.lock.timing.renew_interval);
  if (holds_lease() && !loss_logged_) log_server_warnings(now, false);

  if (slow_release_at_ <= now && !run_.done()) {
    slow_release_at_ = TimePoint::never();
    log_.warning(
        fmt::format("COMMAND has ended; retrying the release ({}); send SIGINT "
                    "or SIGTERM twice to exit now",
                    reasons_.of_release()));
  }
}

TimePoint LeaseLogger::wakeup() const {
  return std::min(slow_release_at_, holds_lease() ? server_warnings_.wakeup() : TimePoint::never());
}

bool LeaseLogger::holds_lease() const {
  return run_.lease().state() == core::Lease::State::holding;
}

std::string LeaseLogger::loss_text(core::Loss why, const std::string& reasons) const {
  const std::optional<core::Origin> by = broken_by(run_.lease());
  if (by && why == core::Loss::foreign) return broken_lock_text(*by);

  if (why != core::Loss::expired)
    return lost_key_text(why, key_) + (reasons.empty() ? "" : " (" + reasons + ")");
  if (suspended_) return "it expired while COMMAND was suspended";
  return fmt::format("it could not be renewed in time ({})",
                     reasons.empty() ? kStallReason : reasons);
}

void LeaseLogger::log_lost(core::Loss why, TimePoint now) {
  if (std::exchange(loss_logged_, true)) return;

  if (run_.supervision().ended_under_lease()) {
    return log_.error(fmt::format(
        "the lease expired after COMMAND had ended ({}); another host may repeat the job",
        kStallReason));
  }

  // The guard's report of a loss precedes the Tick that would reveal a stall.
  stall_.on_timer(now);
  const char* consequence = "; stopping COMMAND";
  if (config_.lock.on_lost == config::OnLost::warn) {
    consequence = "; COMMAND keeps running, and other hosts may start it (--on-lost warn)";
  } else if (why == core::Loss::expired) {
    consequence = "; stopping COMMAND before another client can acquire the lock";
  }

  const std::string reasons = reasons_.of_renewal(now, stall_.last_stall());
  log_or_defer(fmt::format("lease lost: {}{}", loss_text(why, reasons), consequence));
}

void LeaseLogger::log_or_defer(std::string text) {
  if (is_full_screen()) {
    deferred_error_ = std::move(text);
  } else {
    log_.error(text);
  }
}

void LeaseLogger::log_unrecorded() {
  const std::optional<core::Start>& result = run_.lease().result();
  const bool succeeded = result && result->state == core::Start::State::succeeded;
  const char* const where = servers_.size() > 1 ? " on a quorum" : "";

  std::string text = fmt::format(
      "cannot record the {} of {}{}: {}", succeeded ? "success" : "failure",
      render::occurrence_name(config_.lock.occurrence.id), where, reasons_.of_release());
  if (succeeded) text += "; other runs may repeat it or report it as failed";
  log_.error(text);
}

void LeaseLogger::log_server_warnings(TimePoint now, bool last) {
  for (const std::string& line : server_warnings_.due(now, last)) log_.warning(line);
}

}  // namespace redlock::report
