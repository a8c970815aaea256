#include "report/command_logger.h"

#include <fmt/format.h>
#include <signal.h>
#include <string.h>
#include <unistd.h>

#include "base/duration.h"
#include "base/printable.h"
#include "os/signals.h"
#include "report/command_text.h"

namespace redlock::report {

void CommandLogger::on(const core::Started&, TimePoint) {
  log_.info("COMMAND started");

  const bool warns =
      was_granted_ && !config_.lock.outer_lease && log_.is_enabled(LogLevel::warning);
  if (!warns) return;
  const std::string warning = remote_command_warning(config_.tree.command);
  if (!warning.empty()) log_.warning(warning);
}

void CommandLogger::on(const core::Forward& forward, TimePoint) {
  const std::string signal = os::signal_name(forward.signal);
  if (command_status_ && forward.to != core::Recipient::main) {
    log_.info(fmt::format("sending {} to any leftover processes", signal));
    return;
  }

  const bool alone = forward.to == core::Recipient::main_then_continue;
  log_.info(
      fmt::format("forwarding {} to COMMAND{}", signal, alone ? " only (--forward main)" : ""));
}

void CommandLogger::on(const core::MaxRunReached&, TimePoint) {
  const std::string limit = format_duration(config_.tree.max_run);
  const std::string signal = os::signal_name(config_.tree.stop_signal);
  if (!command_status_) {
    return log_.error(
        fmt::format("COMMAND ran for {} (--max-run): stopping it with {}", limit, signal));
  }

  const std::string status =
      command_status_->signalled ? "" : fmt::format(" with status {}", command_status_->value);
  log_.error(fmt::format(
      "COMMAND has ended{}, but its leftover processes reached {} (--max-run): stopping them with "
      "{}; the run counts as failed and may be repeated; see --leftover",
      status, limit, signal));
}

void CommandLogger::on(const core::CommandEnded& ended, TimePoint) {
  command_status_ = ended.status;
  const core::CommandStatus& status = ended.status;
  if (!log_.is_enabled(LogLevel::info)) return;

  if (status.signalled) {
    log_.info(fmt::format("COMMAND was terminated by {}", os::signal_name(status.value)));
  } else {
    log_.info(fmt::format("COMMAND exited with status {}", status.value));
  }
}

void CommandLogger::on(const core::Finish& finish, TimePoint) {
  const core::Verdict& verdict = finish.verdict;
  const std::string& command = config_.tree.command.front();
  const bool has_signal = verdict.ending == core::Ending::interrupted ||
                          verdict.ending == core::Ending::command_killed ||
                          verdict.forwarded_signal != 0;
  const bool servers_failed =
      verdict.ending == core::Ending::unavailable || verdict.ending == core::Ending::denied;

  if (verdict.ending == core::Ending::not_executable) {
    log_.error(exec_error_text(config_, verdict.value));
  } else if (verdict.ending == core::Ending::not_started) {
    const std::string where =
        failed_cgroup_.empty() ? "" : fmt::format(" in cgroup '{}'", failed_cgroup_);
    log_.error(fmt::format("cannot start '{}'{}: {}", command, where, ::strerror(verdict.value)));
  } else if (verdict.is_stopped_attempt) {
    log_stopped_attempt();
  } else if (has_signal) {
    log_signal(verdict);
  } else if (servers_failed && config_.lock.on_error == config::OnError::run &&
             run_.lease().is_late()) {
    log_.error("COMMAND was not started despite --on-error run, because --max-delay has passed");
  }
}

void CommandLogger::log_signal(const core::Verdict& verdict) {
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
    const char* const leftovers =
        signals().was_sent(number) ? "" : ", and its leftover processes ended";
    text = fmt::format("COMMAND exited with status {}{} after a forwarded {}", verdict.value,
                       leftovers, signal);
    if (verdict.is_success())
      text += ", which counts as a success; check whether its work was completed";
  } else {
    text = fmt::format("COMMAND was terminated by {}{}{}",
                       signals().was_sent(number) ? "a forwarded " : "", signal,
                       verdict.dumped_core ? " and dumped core" : "");
  }

  log_.write(expected ? LogLevel::info : LogLevel::error, text);
}

void CommandLogger::log_stopped_attempt() {
  const core::StopCause& stop = signals().stop().value();
  const std::string name = os::signal_name(stop.signal);
  const std::string event = stop.follows_exit ? "had already exited with status 0, but " + name +
                                                    " arrived while its leftover processes ran"
                                              : "exited with status 0 after " + name;
  log_.error(fmt::format(
      "COMMAND {}; the attempt counts as failed, because the work may be incomplete", event));
}

void CommandLogger::on_leftovers(const std::vector<pid_t>& pids) {
  log_.warning(leftover_text(pids, config_.tree.leftover, signals()));
}

/// Logs the daemons that outlive COMMAND, only at info level: many jobs start one on purpose.
void CommandLogger::on_daemons(const std::vector<pid_t>& pids) {
  if (pids.empty() || !log_.is_enabled(LogLevel::info)) return;
  log_.info(
      fmt::format("COMMAND has ended, but daemonized processes keep running without the lock: {}; "
                  "if they need it, run them in the foreground",
                  list_processes(pids)));
}

void CommandLogger::on_tree_size(std::size_t processes) {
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

void CommandLogger::on_cpu_quota(double share, Duration margin) {
  margin = margin + Duration::milliseconds(99);  // rounds up to the 100 ms that are shown
  log_.warning(fmt::format(
      "the CPU quota is {:.0f} % of one CPU, so SIGKILL may be delayed; raise --kill-margin ({}) "
      "to {} or more, and --ttl accordingly",
      share * 100, format_duration(config_.lock.timing.kill_margin), format_duration(margin)));
}

}  // namespace redlock::report
