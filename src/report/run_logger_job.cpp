// Messages about COMMAND and its processes.
#include <fmt/format.h>
#include <signal.h>
#include <string.h>
#include <unistd.h>

#include "base/duration.h"
#include "base/printable.h"
#include "os/clock.h"
#include "os/signal_name.h"
#include "report/command_text.h"
#include "report/run_logger.h"

namespace redlock::report {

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
  const std::string limit = format_duration(config_.job.max_run);
  const std::string signal = os::signal_name(config_.job.stop_signal);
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

/// Reports the signal that has ended the run.
void RunLogger::log_signal(const core::Verdict& verdict) {
  const bool exited = verdict.ending == core::Ending::command_exited;
  const int number = exited ? verdict.forwarded_signal : verdict.value;
  const std::string signal = os::signal_name(number);
  // Like a shell, do not tell a person about their own Ctrl-C, or about a pipe to head(1).
  const bool expected = (number == SIGINT || number == SIGPIPE) && ::isatty(STDERR_FILENO) == 1;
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
  const std::string& command = config_.job.command.front();
  if (verdict.ending == core::Ending::not_executable) {
    log_.error(exec_error_text(command, verdict.value, config_.lock.name));
  } else if (verdict.ending == core::Ending::not_started) {
    const std::string where =
        failed_cgroup_.empty() ? "" : fmt::format(" in cgroup '{}'", failed_cgroup_);
    log_.error(fmt::format("cannot start '{}'{}: {}", command, where, ::strerror(verdict.value)));
  } else if (verdict.ending == core::Ending::interrupted ||
             verdict.ending == core::Ending::command_killed || verdict.forwarded_signal != 0) {
    log_signal(verdict);
  }
}

void RunLogger::on_leftovers(const std::vector<pid_t>& pids) {
  log_.warning(fmt::format("COMMAND has ended, but processes of its session still run: {}; {}",
                           list_processes(pids), leftover_action_text(config_.job.leftover)));
}

/// Not a warning, because many jobs start a daemon on purpose.
void RunLogger::on_daemons(const std::vector<pid_t>& pids) {
  if (pids.empty() || !log_.is_enabled(LogLevel::info)) return;
  log_.info(
      fmt::format("COMMAND has ended, but daemonized processes keep running without the lock: {}; "
                  "if they need it, run them in the foreground",
                  list_processes(pids)));
}

void RunLogger::on_survivors(const std::vector<pid_t>& pids) {
  loss_logged_ = true;  // supersedes later messages about the lease
  const std::string processes = pids.empty() ? "all processes of COMMAND" : list_processes(pids);
  log_.error(fmt::format(
      "could not kill {}; the lock is not released and expires automatically within {}: {}",
      processes, format_duration(expires_within(os::boot_now())), unkillable_hint(pids)));
}

void RunLogger::on_job_size(std::size_t processes) {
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
  margin = margin + Duration::milliseconds(99);  // format_duration() truncates to 100 ms
  log_.warning(fmt::format(
      "the CPU quota is {:.0f} % of one CPU, so SIGKILL may be delayed; raise --kill-margin ({}) "
      "to {} or more, and --ttl accordingly",
      share * 100, format_duration(config_.lock.timing.kill_margin), format_duration(margin)));
}

}  // namespace redlock::report
