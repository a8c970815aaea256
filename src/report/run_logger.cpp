#include "report/run_logger.h"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <string_view>
#include <utility>

#include "base/assert.h"
#include "base/duration.h"
#include "os/signal_name.h"
#include "os/terminal.h"
#include "report/format.h"
#include "report/remote_commands.h"

namespace redlock::report {
namespace {

constexpr Duration kSlowRelease = Duration::seconds(5);

bool is_ci_environment() {
  const char* const variable = std::getenv("CI");
  const std::string_view value = variable == nullptr ? "" : variable;
  return !value.empty() && value != "0" && value != "false";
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
      // A CI log needs complete lines, even if the job has a pseudo-terminal.
      on_terminal_(config.lock.wait > Duration() && !config.output.json && !in_ci_ &&
                   !os::is_dumb_terminal() && ::isatty(STDERR_FILENO) == 1) {}

void RunLogger::on_effect(const core::RunEffect& effect, TimePoint now) {
  if (const auto* granted = std::get_if<core::Granted>(&effect)) {
    if (!std::exchange(granted_, true)) log_unfinished_run();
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
    log_.error(
        fmt::format("the key '{}' was deleted, or the server restarted without it; reacquired with "
                    "fencing token {} (--on-lost retake)",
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
    if (log_.is_enabled(LogLevel::debug)) log_request(*send);
  } else if (const auto* stop = std::get_if<core::StopJob>(&effect)) {
    if (stop->signal) log_max_run();
  } else if (std::holds_alternative<core::KillGuard>(effect)) {
    if (run_.supervision().started() || std::exchange(loss_logged_, true)) return;
    log_.error(fmt::format(
        "lease abandoned: timed out starting '{}'; check that its file system is responding",
        config_.job.command.front()));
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
    if (config_.servers.is_default && !config_.lock.outer_lease) {
      // Unattended runs log this even with -q.
      const bool interactive = ::isatty(STDERR_FILENO) == 1;
      log_.write(interactive ? LogLevel::warning : LogLevel::error, kDefaultServerWarning);
    }
    warn_about_long_wait();
    // Without -w only a person at a terminal needs to know why the run has not ended yet.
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
    const bool warns = granted_ && !config_.lock.outer_lease && log_.is_enabled(LogLevel::warning);
    const std::string warning = warns ? remote_command_warning(config_.job.command) : "";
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
    log_.info("not enough lease time left to start COMMAND; retrying");
  }
}

bool RunLogger::waiting() const {
  return run_.supervision().state() == core::Supervision::State::waiting;
}

bool RunLogger::holds_lease() const {
  return run_.lease().state() == core::Lease::State::held;
}

void RunLogger::on_notice(const std::string& text) {
  if (notices_.insert(text).second) log_.warning(text);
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
  if (progress_at_ <= now) log_progress(now);
}

TimePoint RunLogger::wakeup() const {
  return std::min({progress_at_, slow_release_at_,
                   holds_lease() ? server_warnings_.wakeup() : TimePoint::never()});
}

}  // namespace redlock::report
