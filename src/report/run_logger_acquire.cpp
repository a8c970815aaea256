// Messages about waiting for the lock and acquiring it.
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <unistd.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "base/assert.h"
#include "base/duration.h"
#include "base/printable.h"
#include "os/terminal.h"
#include "report/holder_text.h"
#include "report/incidents.h"
#include "report/occurrence_text.h"
#include "report/run_logger.h"
#include "store/keys.h"

namespace redlock::report {
namespace {

constexpr Duration kWaitLogInterval = Duration::seconds(30);
constexpr Duration kStatusInterval = Duration::seconds(1);

}  // namespace

std::string RunLogger::describe_holder(TimePoint now) const {
  if (slots() == 1) {
    // "ran on HOST" alone would suggest that this occurrence is done.
    const std::optional<core::ServerReport>& report = run_.lease().last_held();
    const bool retained = config_.lock.occurrence.exists() && report && report->holder.is_retained;
    return (retained ? "the lock is retained after an earlier start, which " : "") +
           holder_text(run_.lease(), config_.lock.key, now);
  }
  // The reply does not identify the slot, so lock:job#1 becomes lock:job#*.
  std::string key = config_.lock.slot_keys.front().get();
  key.back() = '*';
  return holder_text(run_.lease(), LockKey(key), now);
}

std::string RunLogger::timeout_prefix(TimePoint now) const {
  const Duration waited = now - started_at_;
  if (config_.lock.occurrence.limits_wait && waited >= config_.lock.wait) {
    return fmt::format("gave up after {} because the next occurrence is due: ",
                       format_duration(waited));
  }
  if (config_.lock.wait > Duration())
    return fmt::format("gave up after {}: ", format_duration(waited));
  if (waited < config_.lock.timing.connect_timeout) return {};
  return fmt::format("gave up after {} (--connect-timeout): ", format_duration(waited));
}

void RunLogger::warn_about_long_wait() {
  const config::LockConfig& lock = config_.lock;
  if (lock.once_per == Duration() || lock.occurrence.exists()) return;
  const Duration cooldown = std::max(core::cooldown_of(lock.once_per), lock.min_hold);
  if (lock.wait < cooldown) return;
  log_.warning(
      fmt::format("-w outlasts the {} for which --once-per retains the lock, so a waiting host "
                  "repeats the job; use --schedule or --once-for, or a shorter -w",
                  format_duration(cooldown)));
}

void RunLogger::log_ignored_options() {
  for (const config::LockConfig::HoldOption& option : config_.lock.hold_options) {
    // A preset usually applies to the outer run too.
    log_.write(option.is_preset ? LogLevel::warning : LogLevel::error,
               fmt::format("--{} has no effect in a nested run; pass it to the outer redlock-run, "
                           "which holds the lock",
                           option.name));
  }
}

void RunLogger::log_acquired(const core::Granted& granted, TimePoint now) {
  const double ms = static_cast<double>((now - started_at_).ns()) / 1e6;
  if (config_.lock.outer_lease) {
    log_.info(fmt::format("joined the lease of the outer run in {:.1f}ms", ms));
    return;
  }
  const std::string slot =
      slots() > 1
          ? fmt::format("slot {} of {} ", core::slot_of(granted.attempt, slots()) + 1, slots())
          : "";
  log_.info(fmt::format("{}acquired in {:.1f}ms, fencing token {}", slot, ms, granted.fence.get()));
  if (config_.lock.occurrence.exists()) log_occurrence_start();
}

/// Only the run that acquires the lock next can observe this, so it is logged once.
void RunLogger::log_unfinished_run() {
  if (const std::optional<core::PastRun> run = run_.lease().unfinished_run())
    log_.error(unfinished_text(run->origin));
}

void RunLogger::log_gave_up(const core::GaveUp& gave_up, TimePoint now) {
  switch (gave_up.why) {
    case core::Refusal::held:
    case core::Refusal::contended: {
      // A dropped occurrence is an incident, which has its own message.
      if (!gave_up.paused && drops_occurrence(config_.lock, run_.lease(), {core::Ending::held})) {
        if (config_.lock.wait > Duration()) log_.warning(timeout_prefix(now) + "the lock is held");
        break;
      }
      const std::string text = timeout_prefix(now) + describe_holder(now);
      // A key without a TTL blocks the job indefinitely.
      const std::optional<core::ServerReport>& report = run_.lease().last_held();
      if (report && !report->holder.is_pause && report->holder.remaining.is_infinite()) {
        log_.error(text);
      } else {
        log_.warning(text);
      }
      break;
    }
    case core::Refusal::already_done:
      log_already_done();
      break;
    case core::Refusal::exhausted:
      log_exhausted();
      break;
    case core::Refusal::unconfirmed:
      log_.error(fmt::format(
          "{}no quorum: a minority of the servers has a holder or a pause, which blocks this run "
          "({}); see --status and --check; last seen: {}",
          timeout_prefix(now), reasons_.of_refusal(true, now), describe_holder(now)));
      break;
    case core::Refusal::split:
      log_.error(
          fmt::format("{}split vote: no client acquired {} of the {} servers, so COMMAND may not "
                      "have run on any host ({}); last seen: {}; see --status and --check",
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
        log_.info(
            "REDLOCK_TOKEN in the environment refers to a lease that has ended; acquiring a new "
            "one");
        break;
      }
      log_.error(
          fmt::format("server cannot be used for locking: {}", reasons_.of_servers(false, now)));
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
    text = "cannot get the lock: " + reasons_.of_refusal(false, now);
    if (run_.lease().report(ServerIndex(0)).reply_code != core::ReplyCode::invalid_record) {
      text += "; see --check, or specify another server with -r or REDLOCK_RUN_REDIS";
    }
  } else {
    text = fmt::format("no quorum: {} of {} servers must grant the lock, but {}; see --check",
                       core::quorum_of(servers_.size()), servers_.size(),
                       reasons_.of_refusal(true, now));
  }
  if (servers_.size() == 1 && run_.lease().may_have_key(ServerIndex(0)) &&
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
  if (!config_.lock.occurrence.exists()) return;
  log_.error(occurrence_name() + " may already be done, and this run will not be recorded");
}

/// Not a warning: without notifications the wait is slower but still correct.
void RunLogger::log_polling_fallback(const core::ServerReply& reply) {
  const core::Outcome& outcome = reply.outcome;
  const bool held =
      outcome.reply_code == core::ReplyCode::held || outcome.reply_code == core::ReplyCode::gone;
  if (!held || outcome.reason.empty() || std::exchange(polling_logged_, true)) return;
  log_.info(fmt::format(
      "{} cannot send release notifications: {}; polling instead (the wait queue requires "
      "+subscribe +unsubscribe +publish +zadd +zrange +zrank +zrem on its channels and keys)",
      servers_[reply.server.get()], outcome.reason));
}

/// Not a warning, which every run with an ACL from before the upgrade would print.
void RunLogger::log_hidden_pause(const core::ServerReply& reply) {
  if (!reply.outcome.pause_hidden || reply.outcome.reply_code != core::ReplyCode::granted) return;
  log_.info(fmt::format("{}: the ACL denies the key '{}', so this user may ignore --pause",
                        servers_[reply.server.get()],
                        printable(store::pause_key(config_.lock.key))));
}

void RunLogger::schedule_progress(TimePoint now) {
  // Only CI and terminals get an early first line: cron would send mail for every short wait.
  const bool early = progress_at_.is_never() && (in_ci_ || config_.lock.wait == Duration());
  progress_at_ = now + (on_terminal_ || early ? kStatusInterval : kWaitLogInterval);
}

void RunLogger::log_progress(TimePoint now) {
  if (!waiting()) {
    progress_at_ = TimePoint::never();
    return;
  }
  schedule_progress(now);
  if (!log_.is_enabled(LogLevel::warning)) return;
  const Duration timeout =
      config_.lock.wait > Duration() ? config_.lock.wait : config_.lock.timing.connect_timeout;
  const std::string limit = timeout.is_infinite() ? "" : " of " + format_duration(timeout);
  const std::optional<core::ServerReport>& report = run_.lease().last_held();
  const bool held = report && report->may_be_held(now) && run_.lease().is_last_seen_held();
  std::string why = held ? describe_holder(now) : reasons_.of_servers(true, now);
  if (why.empty()) why = describe_holder(now);
  const std::string text =
      fmt::format("waiting for {}{}: {}", format_duration(now - started_at_), limit, why);
  if (!on_terminal_) {
    log_.warning(text);
  } else if (os::is_foreground(STDERR_FILENO)) {
    log_.show_status(text);
  }
}

}  // namespace redlock::report
