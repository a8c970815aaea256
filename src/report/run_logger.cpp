#include "report/run_logger.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <signal.h>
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
#include "core/incident.h"
#include "os/clock.h"
#include "os/signals.h"
#include "os/terminal.h"
#include "report/command_text.h"
#include "report/format.h"
#include "report/holder_text.h"
#include "report/incidents.h"
#include "report/occurrence_text.h"
#include "store/keys.h"
#include "store/start_details.h"

namespace redlock::report {
namespace {

constexpr Duration kSlowRelease = Duration::seconds(5);

bool is_ci_environment() {
  const char* const variable = std::getenv("CI");
  const std::string_view value = variable == nullptr ? "" : variable;
  return !value.empty() && value != "0" && value != "false";
}

constexpr Duration kWaitLogInterval = Duration::seconds(30);
constexpr Duration kStatusInterval = Duration::seconds(1);

/// Whether a full-screen program, such as a pager or editor, is active and would erase a message.
bool is_full_screen() {
  termios modes{};
  return ::tcgetattr(STDERR_FILENO, &modes) == 0 && (modes.c_lflag & ICANON) == 0;
}

/// Explains how `key` was lost. `why` must be `foreign` or `gone`.
std::string lost_key_text(core::Loss why, const LockKey& key) {
  if (why == core::Loss::foreign)
    return fmt::format("another client holds the key '{}' now", key.get());
  return fmt::format(
      "either --break was used, or the key '{}' was deleted, or the server restarted without it",
      key.get());
}

/// What follows "gave up after 5s", unless the limit is obvious.
const char* limit_text(core::WaitLimit::Source source) {
  using enum core::WaitLimit::Source;
  switch (source) {
    case connect_timeout:
      return " (--connect-timeout)";
    case max_delay:
      return " (--max-delay)";
    case next_occurrence:
      return " because the next occurrence is due";
    case none:
    case wait:
    case schedule:
      return "";
  }
  RR_UNREACHABLE();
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
      in_ci_(is_ci_environment()),
      // CI gets no status line, because its log needs complete lines even with a pseudo-terminal.
      on_terminal_(config.lock.wait > Duration() && !config.output.json && !in_ci_ &&
                   !os::is_dumb_terminal() && ::isatty(STDERR_FILENO) == 1) {}

void RunLogger::on_effect(const core::RunEffect& effect, TimePoint now) {
  if (const auto* granted = std::get_if<core::Granted>(&effect)) {
    if (!granted_at_) log_unfinished_run();
    granted_at_ = now;
    if (config_.lock.outer_lease) log_ignored_options();
    key_ = config_.lock.slot_keys[core::slot_of(granted->attempt, slots())];
    log_.show_status({});
    if (log_.is_enabled(LogLevel::info)) log_acquired(*granted, now);
  } else if (std::holds_alternative<core::Extended>(effect)) {
    suspended_ = false;
  } else if (const auto* gave_up = std::get_if<core::GaveUp>(&effect)) {
    log_.show_status({});
    log_gave_up(*gave_up, now);
  } else if (const auto* spawn = std::get_if<core::Spawn>(&effect)) {
    if (spawn->attempt == core::Attempt()) log_unlocked();
  } else if (const auto* lost = std::get_if<core::Lost>(&effect)) {
    log_lost(lost->why, now);
  } else if (const auto* retaken = std::get_if<core::Retaken>(&effect)) {
    log_.error(fmt::format("{}; reacquired with fencing token {} (--on-lost retake)",
                           lost_key_text(core::Loss::gone, key_), retaken->fence.get()));
  } else if (const auto* released = std::get_if<core::Released>(&effect)) {
    log_released(*released, now);
  } else if (const auto* finish = std::get_if<core::Finish>(&effect)) {
    log_finished(finish->verdict);
  } else if (const auto* send = std::get_if<core::Send>(&effect)) {
    if (send->request.kind == core::RequestKind::release) retention_ = send->request.keep;
    if (send->request.end && !std::exchange(releasing_, true)) {
      slow_release_at_ = now + kSlowRelease;
    }
    if (log_.is_enabled(LogLevel::debug)) log_request(*send);
  } else if (const auto* stop = std::get_if<core::StopTree>(&effect)) {
    if (stop->signal) log_max_run();
  } else if (std::holds_alternative<core::KillGuard>(effect)) {
    if (run_.supervision().started() || std::exchange(loss_logged_, true)) return;
    log_.error(fmt::format(
        "lease abandoned: timed out starting '{}'; check that its file system is responding",
        config_.tree.command.front()));
  } else if (std::holds_alternative<core::SuspendSelf>(effect)) {
    const TimePoint until = run_.lease().valid_until();
    suspended_ = true;
    if (!waiting() && until > now) {
      log_.warning(
          fmt::format("suspended; the lease ends in {}, and COMMAND will be terminated before then "
                      "unless it is resumed",
                      format_duration(until - now)));
    }
  } else if (const auto* forward = std::get_if<core::Forward>(&effect)) {
    log_forward(*forward);
  }
}

void RunLogger::on_input(const core::RunInput& input, TimePoint now) {
  if (std::holds_alternative<core::Begin>(input)) {
    started_at_ = now;
    const std::string warning = server_count_warning(servers_.size());
    if (!warning.empty() && !config_.lock.outer_lease) log_.warning(warning);
    if (config_.servers.is_default && !config_.lock.outer_lease) warn_about_default_server(log_);
    warn_about_long_wait();
    // Progress is shown with -w, and otherwise only to a person at a terminal.
    if (config_.lock.wait > Duration() || ::isatty(STDERR_FILENO) == 1) schedule_progress(now);
  } else if (std::holds_alternative<core::Tick>(input)) {
    if (due_at_ + kHostDelay < now) delayed_at_ = now;
  } else if (const auto* reply = std::get_if<core::ServerReply>(&input)) {
    if (log_.is_enabled(LogLevel::debug)) log_reply(*reply);
    if (waiting()) log_polling_fallback(*reply);
    log_hidden_pause(*reply);
  } else if (const auto* call = std::get_if<core::Notified>(&input)) {
    log_.debug(fmt::format(
        "{}: {}", servers_[call->server.get()],
        call->turns > 0 ? "notified: another waiter is next" : "notified: this waiter is next"));
  } else if (const auto* ended = std::get_if<core::CommandEnded>(&input)) {
    command_status_ = ended->status;
    const core::CommandStatus& status = ended->status;
    if (log_.is_enabled(LogLevel::info)) {
      log_.info(status.signalled
                    ? fmt::format("COMMAND was terminated by {}", os::signal_name(status.value))
                    : fmt::format("COMMAND exited with status {}", status.value));
    }
  } else if (const auto* signal = std::get_if<core::SignalArrived>(&input)) {
    if (!signal->from_kernel && !signal->from_tree && !command_status_)
      received_signal_ = signal->number;
  } else if (const auto* slip = std::get_if<core::ClockJumped>(&input)) {
    log_.info(fmt::format("the wall clock jumped ahead by {}: verifying the lease",
                          format_duration(slip->missed)));
  } else if (std::holds_alternative<core::Started>(input)) {
    log_.info("COMMAND started");
    const bool warns =
        granted_at_ && !config_.lock.outer_lease && log_.is_enabled(LogLevel::warning);
    const std::string warning = warns ? remote_command_warning(config_.tree.command) : "";
    if (!warning.empty()) log_.warning(warning);
  } else if (std::holds_alternative<core::StopDeadlineReached>(input)) {
    if (!loss_logged_) log_lost(core::Loss::expired, now);
  } else if (std::holds_alternative<core::GuardDied>(input)) {
    if (std::exchange(loss_logged_, true)) return;
    log_or_defer(
        "lease abandoned: the guard process was killed; killing COMMAND and all its descendants");
  } else if (std::holds_alternative<core::StartDeclined>(input)) {
    loss_logged_ = false;
    start_declined_ = true;
    log_.info(run_.lease().is_late() ? "--max-delay has passed just before the start of COMMAND"
                                     : "not enough lease time left to start COMMAND; retrying");
  }
}

bool RunLogger::waiting() const {
  return run_.supervision().state() == core::Supervision::State::waiting;
}

bool RunLogger::holds_lease() const {
  return run_.lease().state() == core::Lease::State::holding;
}

void RunLogger::on_warning(const std::string& text) {
  if (logged_warnings_.insert(text).second) log_.warning(text);
}

void RunLogger::log_request(const core::Send& send) {
  log_.debug(fmt::format("{}: {} #{}", servers_[send.server.get()], name_of(send.request.kind),
                         send.request.id.get()));
}

void RunLogger::log_reply(const core::ServerReply& reply) {
  log_.debug(fmt::format("{}: #{} {}{}{}", servers_[reply.server.get()], reply.request.get(),
                         name_of(reply.outcome.reply_code),
                         reply.outcome.reason.empty() ? "" : ": ", reply.outcome.reason));
}

void RunLogger::tick(TimePoint now) {
  due_at_ = waiting() ? std::max(run_.wakeup(), now) : TimePoint::never();
  if (holds_lease() && !loss_logged_) log_server_warnings(now, false);
  if (slow_release_at_ <= now && !run_.done()) {
    slow_release_at_ = TimePoint::never();
    log_.warning(
        fmt::format("COMMAND has ended; retrying the release ({}); send SIGINT "
                    "or SIGTERM twice to exit now",
                    reasons_.of_release()));
  }
  if (run_.lease().waits_for_servers() && !std::exchange(outage_logged_, true)) log_outage(now);
  if (progress_at_ <= now) log_progress(now);
}

TimePoint RunLogger::wakeup() const {
  return std::min({progress_at_, slow_release_at_,
                   holds_lease() ? server_warnings_.wakeup() : TimePoint::never()});
}

// --- waiting for the lock and acquiring it -------------------------------------------------------

std::string RunLogger::describe_holder(TimePoint now) const {
  // Mentions the earlier start, because "ran on HOST" alone suggests that this occurrence is done.
  const std::optional<core::ServerReport>& report = run_.lease().last_held();
  const bool retained = config_.lock.occurrence.exists() && report && report->holder.is_retained;
  return (retained ? "the lock is retained after an earlier start, which " : "") +
         holder_text(run_.lease(), config_.lock.slot_keys, now);
}

core::WaitLimit RunLogger::current_limit(bool is_held) const {
  const core::WaitLimits& limits = config_.lock.limits;
  return is_held && !limits.lock.is_none() ? limits.lock : limits.for_servers();
}

std::string RunLogger::timeout_prefix(TimePoint now) const {
  const Duration waited = now - started_at_;
  const bool is_held = run_.lease().is_last_seen_held();
  const core::WaitLimit limit = current_limit(is_held);
  const char* reason = "";
  if (limit.has_passed(waited)) {
    reason = limit_text(limit.source());
  } else if (config_.lock.limits.lock.is_none()) {
    return {};
  } else if (is_held && run_.lease().is_late()) {
    reason = limit_text(core::WaitLimit::Source::max_delay);
  }
  return fmt::format("gave up after {}{}: ", format_duration(waited), reason);
}

/// timeout_prefix() for a refusal that was retried because it might have been temporary; else "".
std::string RunLogger::retry_prefix(TimePoint now) const {
  for (std::size_t i = 0; i < servers_.size(); ++i) {
    if (run_.lease().report(ServerIndex(i)).code_if_lasting) return timeout_prefix(now);
  }
  return {};
}

void RunLogger::log_outage(TimePoint now) {
  // Every run retries for this long without a message.
  constexpr Duration kBriefOutage = Duration::seconds(1);
  const core::WaitLimit limit = current_limit(/*is_held=*/false);
  if (limit.has_passed(kBriefOutage)) return;
  const std::optional<Duration> span = limit.span();
  log_.warning(fmt::format("{} for {}: {}",
                           span ? "waiting up to " + format_duration(*span) : "waiting",
                           servers_.size() == 1 ? "the server" : "a quorum of the servers",
                           reasons_.of_refusal(true, now)));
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
    // Only warn about a preset, because the outer run usually has the same one.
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
  const config::OccurrenceConfig& occurrence = config_.lock.occurrence;
  if (!occurrence.exists()) return;
  log_.info(fmt::format(
      "{}, attempt {}{}", occurrence_name(occurrence.id), run_.lease().other_starts().size() + 1,
      occurrence.max_starts == 0 ? "" : fmt::format(" of {}", occurrence.max_starts)));
}

/// Reports a previous holder without a result. Only the next holder sees it, so it is logged once.
void RunLogger::log_unfinished_run() {
  if (const std::optional<core::PastRun> run = run_.lease().unfinished_run())
    log_.error(unfinished_text(run->origin));
}

void RunLogger::log_gave_up(const core::GaveUp& gave_up, TimePoint now) {
  switch (gave_up.why) {
    case core::Refusal::held:
    case core::Refusal::contended: {
      // Leave the error for a dropped occurrence to IncidentFinder, so that only one run logs it.
      if (!gave_up.paused && drops_occurrence(config_.lock, run_.lease(), {core::Ending::held})) {
        if (config_.lock.wait > Duration()) log_.warning(timeout_prefix(now) + "the lock is held");
        break;
      }
      // Log an error, not a warning, for a key without a TTL, which blocks the job indefinitely.
      const std::optional<core::ServerReport>& report = run_.lease().last_held();
      const bool lacks_ttl =
          report && !report->holder.is_pause && report->holder.remaining.is_infinite();
      log_.write(lacks_ttl ? LogLevel::error : LogLevel::warning,
                 timeout_prefix(now) + describe_holder(now));
      break;
    }
    case core::Refusal::already_done:
      log_already_done();
      break;
    case core::Refusal::exhausted:
      log_exhausted();
      break;
    case core::Refusal::late:
      // Logs nothing, because a late run is an incident, which has its own message.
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
          "{}access refused: {}; check user, password, certificates and ACL, or see --check",
          retry_prefix(now), reasons_.of_servers(false, now)));
      break;
    case core::Refusal::misconfigured:
      log_.error(fmt::format("{}server cannot be used for locking: {}", retry_prefix(now),
                             reasons_.of_servers(false, now)));
      break;
    case core::Refusal::not_joined:
      log_.info(
          "REDLOCK_TOKEN in the environment refers to a lease that has ended; acquiring a new one");
      break;
  }
}

bool RunLogger::is_below_min_uptime() const {
  for (std::size_t i = 0; i < servers_.size(); ++i) {
    if (run_.lease().report(ServerIndex(i)).reply_code == core::ReplyCode::below_min_uptime)
      return true;
  }
  return false;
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
      text += "; see --check";
    }
  } else {
    text = fmt::format("no quorum: {} of {} servers must grant the lock, but {}; see --check",
                       core::quorum_of(servers_.size()), servers_.size(),
                       reasons_.of_refusal(true, now));
  }
  if (is_below_min_uptime() && config_.lock.wait == Duration()) text += "; use -w to wait";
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
  log_.error(occurrence_name(config_.lock.occurrence.id) +
             " may already be done, and this run will not be recorded");
}

/// Logs once that a server cannot notify waiters. That only slows the wait, so it is no warning.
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

/// Logs that the ACL denies the pause key, at info level: with an old ACL, every run would warn.
void RunLogger::log_hidden_pause(const core::ServerReply& reply) {
  if (!reply.outcome.pause_hidden || reply.outcome.reply_code != core::ReplyCode::granted) return;
  log_.info(fmt::format("{}: the ACL denies the key '{}', so this user may ignore --pause",
                        servers_[reply.server.get()],
                        printable(store::pause_key(config_.lock.key))));
}

void RunLogger::schedule_progress(TimePoint now) {
  // Log the first line after 1 s in CI, and without -w (which shows progress only on a terminal).
  // Otherwise wait 30 s, or cron would mail every short wait. A status line is updated every 1 s.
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
  const std::optional<core::ServerReport>& report = run_.lease().last_held();
  const bool held = report && report->may_be_held(now) && run_.lease().is_last_seen_held();
  const std::optional<Duration> span = current_limit(held).span();
  const std::string limit = span ? " of " + format_duration(*span) : "";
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

// --- the occurrence ------------------------------------------------------------------------------

void RunLogger::log_already_done() {
  const core::Start success = run_.lease().result().value_or(core::Start());
  const bool signalled = store::details_of(success).forwarded_signal != 0;
  log_.warning(
      already_done_text(config_.lock.name, config_.lock.occurrence.id,
                        origin_text(success) + (signalled ? " and " + ending_text(success) : "")));
}

/// Warns that no attempts are left; that is no error, because the failed run has logged its own. If
/// the last attempt died without a result, logs nothing: IncidentFinder reports that.
void RunLogger::log_exhausted() {
  if (core::unfinished_last_attempt(run_.lease(), {core::Ending::exhausted})) return;
  log_.warning(
      exhausted_text(config_.lock.name, config_.lock.occurrence.id, run_.lease().other_starts()));
}

void RunLogger::log_unrecorded() {
  const std::optional<core::Start>& result = run_.lease().result();
  const bool succeeded = result && result->state == core::Start::State::succeeded;
  log_.error(fmt::format("cannot record the {} of {}{}: {}{}", succeeded ? "success" : "failure",
                         occurrence_name(config_.lock.occurrence.id),
                         servers_.size() > 1 ? " on a quorum" : "", reasons_.of_release(),
                         succeeded ? "; other runs may repeat it or report it as failed" : ""));
}

// --- losing and releasing the lease --------------------------------------------------------------

Duration RunLogger::expires_within(TimePoint now) const {
  const Duration held = now - granted_at_.value_or(now);
  return std::max(config_.lock.timing.ttl, config_.lock.min_hold - held);
}

void RunLogger::log_lost(core::Loss why, TimePoint now) {
  if (std::exchange(loss_logged_, true)) return;
  const char* consequence = "stopping COMMAND";
  if (config_.lock.on_lost == config::OnLost::warn) {
    consequence = "COMMAND keeps running, and other hosts may start it (--on-lost warn)";
  } else if (why == core::Loss::expired) {
    consequence = "stopping COMMAND before another client can acquire the lock";
  }
  std::string text = fmt::format("lease lost: {}; {}", loss_text(why, now), consequence);
  const bool is_outage =
      why == core::Loss::expired && !suspended_ && !reasons_.of_renewal(now).empty();
  if (is_outage && config_.lock.auto_timing) {
    text += fmt::format("; with --ttl auto, this job survives an outage of {}",
                        format_duration(core::tolerated_outage(*config_.lock.auto_timing)));
  }
  log_or_defer(std::move(text));
}

std::string RunLogger::loss_text(core::Loss why, TimePoint now) const {
  const std::string reasons = reasons_.of_renewal(now);
  if (why != core::Loss::expired)
    return lost_key_text(why, key_) + (reasons.empty() ? "" : " (" + reasons + ")");
  if (suspended_) return "it expired while COMMAND was suspended";
  return fmt::format(
      "it could not be renewed in time ({})",
      reasons.empty() ? "redlock-run was suspended or this host is overloaded" : reasons);
}

void RunLogger::log_or_defer(std::string text) {
  if (is_full_screen()) {
    deferred_error_ = std::move(text);
  } else {
    log_.error(text);
  }
}

void RunLogger::log_released(const core::Released& released, TimePoint now) {
  if (!released.recorded) log_unrecorded();
  if (loss_logged_) return;
  if (released.free && granted_at_) log_server_warnings(now, true);
  if (released.loss) {
    log_.error(fmt::format("the lock was lost before COMMAND ended: {}{}",
                           lost_key_text(*released.loss, key_),
                           retention_ > Duration() ? "; the lock is not retained" : ""));
  } else if (released.found_key_missing) {
    log_.warning(fmt::format(
        "the key '{}' was missing or held by another client{} at release and was left unchanged",
        key_.get(), servers_.size() > 1 ? " on some servers" : ""));
  } else if (!released.free) {
    // Mentions a lost --once-per cooldown, because other hosts may then repeat the job.
    const bool early = retention_ > Duration() && config_.lock.once_per > config_.lock.min_hold;
    log_.error(fmt::format("not released: {}; the lock expires automatically within {}{}",
                           reasons_.of_release(), format_duration(expires_within(now)),
                           early ? " and is not retained for --once-per" : ""));
  } else if (!config_.lock.outer_lease) {
    log_.info(retention_ > Duration()
                  ? fmt::format("done; the lock is retained for {}", format_duration(retention_))
                  : "released");
  }
}

void RunLogger::log_server_warnings(TimePoint now, bool last) {
  for (const std::string& line : server_warnings_.due(now, last)) log_.warning(line);
}

// --- COMMAND and its processes -------------------------------------------------------------------

void RunLogger::log_forward(const core::Forward& forward) {
  const std::string signal = os::signal_name(forward.signal);
  if (command_status_ && forward.to != core::Recipient::main) {
    log_.info(fmt::format("sending {} to any remaining processes", signal));
    return;
  }
  const bool alone = forward.to == core::Recipient::main_then_continue;
  log_.info(
      fmt::format("forwarding {} to COMMAND{}", signal, alone ? " only (--forward main)" : ""));
}

void RunLogger::log_max_run() {
  const std::string limit = format_duration(config_.tree.max_run);
  const std::string signal = os::signal_name(config_.tree.stop_signal);
  if (!command_status_) {
    return log_.error(
        fmt::format("COMMAND ran for {} (--max-run): stopping it with {}", limit, signal));
  }
  log_.error(fmt::format(
      "COMMAND has ended{}, but its leftover processes reached {} (--max-run): stopping them with "
      "{}; the run counts as failed and may be repeated; see --leftover",
      command_status_->signalled ? "" : fmt::format(" with status {}", command_status_->value),
      limit, signal));
}

void RunLogger::log_signal(const core::Verdict& verdict) {
  const bool exited = verdict.ending == core::Ending::command_exited;
  const int number = exited ? verdict.forwarded_signal : verdict.value;
  const std::string signal = os::signal_name(number);
  // Like a shell, log Ctrl-C on a terminal and SIGPIPE, as from head(1), only at info level.
  // SIGPIPE is an error in an unattended run with an occurrence, because it uses up an attempt.
  const bool is_attended = ::isatty(STDERR_FILENO) == 1;
  const bool expected = (number == SIGINT && is_attended) ||
                        (number == SIGPIPE && (is_attended || !config_.lock.occurrence.exists()));
  std::string text;
  if (verdict.ending == core::Ending::interrupted) {
    text = fmt::format("received {} before COMMAND was started", signal);
  } else if (exited) {
    text =
        fmt::format("COMMAND exited with status {} after a forwarded {}{}", verdict.value, signal,
                    verdict.is_success() ? ", which counts as a success; check whether its work "
                                           "was completed"
                                         : "");
  } else {
    text = fmt::format("COMMAND was terminated by {}{}{}",
                       number == received_signal_ ? "a forwarded " : "", signal,
                       verdict.dumped_core ? " and dumped core" : "");
  }
  log_.write(expected ? LogLevel::info : LogLevel::error, text);
}

void RunLogger::log_finished(const core::Verdict& verdict) {
  log_.show_status({});
  if (!deferred_error_.empty()) log_.error(deferred_error_);
  const std::string& command = config_.tree.command.front();
  if (verdict.ending == core::Ending::not_executable) {
    log_.error(exec_error_text(command, verdict.value, config_.lock.name));
  } else if (verdict.ending == core::Ending::not_started) {
    const std::string where =
        failed_cgroup_.empty() ? "" : fmt::format(" in cgroup '{}'", failed_cgroup_);
    log_.error(fmt::format("cannot start '{}'{}: {}", command, where, ::strerror(verdict.value)));
  } else if (verdict.ending == core::Ending::interrupted ||
             verdict.ending == core::Ending::command_killed || verdict.forwarded_signal != 0) {
    log_signal(verdict);
  } else if ((verdict.ending == core::Ending::unavailable ||
              verdict.ending == core::Ending::denied) &&
             config_.lock.on_error == config::OnError::run && run_.lease().is_late()) {
    log_.error("COMMAND was not started despite --on-error run, because --max-delay has passed");
  }
}

void RunLogger::on_leftovers(const std::vector<pid_t>& pids) {
  log_.warning(fmt::format("COMMAND has ended, but processes of its session still run: {}; {}",
                           list_processes(pids), leftover_action_text(config_.tree.leftover)));
}

/// Logs the daemons that outlive COMMAND, only at info level: many jobs start one on purpose.
void RunLogger::on_daemons(const std::vector<pid_t>& pids) {
  if (pids.empty() || !log_.is_enabled(LogLevel::info)) return;
  log_.info(
      fmt::format("COMMAND has ended, but daemonized processes keep running without the lock: {}; "
                  "if they need it, run them in the foreground",
                  list_processes(pids)));
}

void RunLogger::on_survivors(const std::vector<pid_t>& pids) {
  loss_logged_ = true;  // suppresses later messages about a lost lease
  const std::string processes = pids.empty() ? "all processes of COMMAND" : list_processes(pids);
  log_.error(fmt::format(
      "could not kill {}; the lock is not released and expires automatically within {}: {}",
      processes, format_duration(expires_within(os::boot_now())), unkillable_hint(pids)));
}

void RunLogger::on_tree_size(std::size_t processes) {
  const core::Timing& timing = config_.lock.timing;
  const auto fits = [processes](const core::Timing& candidate) {
    return core::kill_lead_time_for(processes, candidate.kill_margin) <=
           candidate.ttl - core::required_ttl(candidate);
  };
  if (size_logged_ || fits(timing)) return;
  size_logged_ = true;
  Duration ttl = timing.ttl;
  while (ttl < core::kMaxTtl / 2 && !fits(timing.with_longer_ttl(ttl))) ttl = ttl * 2;
  log_.warning(
      fmt::format("COMMAND has {} processes; killing them may take longer than a TTL of {} allows; "
                  "use --ttl {}",
                  processes, format_duration(timing.ttl), printable(ttl)));
}

void RunLogger::on_cpu_quota(double share, Duration margin) {
  margin = margin + Duration::milliseconds(99);  // rounds up to the 100 ms that are shown
  log_.warning(fmt::format(
      "the CPU quota is {:.0f} % of one CPU, so SIGKILL may be delayed; raise --kill-margin ({}) "
      "to {} or more, and --ttl accordingly",
      share * 100, format_duration(config_.lock.timing.kill_margin), format_duration(margin)));
}

}  // namespace redlock::report
