#include "inspect/monitoring_check.h"

#include <fmt/format.h>

#include <initializer_list>

#include "base/duration.h"
#include "base/printable.h"
#include "config/exit_code.h"
#include "inspect/job_text.h"
#include "inspect/schedule_text.h"
#include "job/job_state.h"
#include "report/format.h"
#include "report/holder_text.h"

namespace redlock::inspect {
namespace {

constexpr int kExitCheckFailed = 1;

/// Joins the parts that are not empty.
std::string with_semicolons(std::initializer_list<std::string> parts) {
  std::string text;
  for (const std::string& part : parts) text += (text.empty() || part.empty() ? "" : "; ") + part;
  return text;
}

/// Why a success `within` this time was not found.
std::string no_success_text(const job::RunHistory& history, Duration within) {
  if (history.unconfirmed_success_age && *history.unconfirmed_success_age <= within)
    return "unknown: the servers disagree about the last success";
  if (history.has_succeeded(within) == job::Answer::unknown)
    return "unknown: the last run was not recorded";
  if (!history.success_age) return "no success recorded";
  return fmt::format("no success in the last {} (last success {} ago)", format_duration(within),
                     format_duration(*history.success_age));
}

}  // namespace

bool MonitoringCheck::applies_to(const job::Job& job) const {
  if (!job.history.is_complete) return true;
  return config_.inspect.within ? !job.history.runs.empty()
                                : job.schedule || job.is_schedule_unknown;
}

void MonitoringCheck::add(const job::Job& job) {
  has_jobs_ = true;
  // An unreadable job gets no line, because a server error must not look like a missed run.
  if (!job.history.is_complete) return;
  config_.inspect.within ? add_within(job) : add_overdue(job);
}

void MonitoringCheck::add_within(const job::Job& job) {
  const Duration within = *config_.inspect.within;
  const std::string pause = job.pause ? report::pause_text(*job.pause) : "";
  const job::Answer succeeded = job.history.has_succeeded(within);
  if (succeeded == job::Answer::yes) {
    const std::string age = format_duration(*job.history.success_age);
    return add_line(job, 0, with_semicolons({"succeeded " + age + " ago", pause}));
  }
  add_line(job, succeeded == job::Answer::no ? kExitCheckFailed : config::kExitUnavailable,
           with_semicolons({no_success_text(job.history, within), running_text(job),
                            last_run_text(job), pause}));
}

void MonitoringCheck::add_overdue(const job::Job& job) {
  if (job.is_schedule_unknown) {
    job::Problems problems = job.record_problems;
    problems.insert(problems.end(), job.problems.begin(), job.problems.end());
    return add_line(job, job::exit_status(problems, job::blocking_count(job.server_count())),
                    "unknown: cannot read the schedule on " + problems.front().text());
  }
  if (!job.schedule && job.history.runs.empty())
    return add_line(job, kExitCheckFailed, "no runs recorded");
  if (!job.schedule) {
    return add_line(job, config::kExitConfig,
                    "unknown: no run with --schedule is recorded, or only runs of version 1.0.0; "
                    "use --within for this job");
  }
  const job::Answer overdue = job::is_overdue(job, *config_.inspect.overdue);
  if (overdue == job::Answer::unknown) {
    const bool is_local = !job.is_pause_unknown && !job.schedule->problem.empty();
    return add_line(job, is_local ? config::kExitConfig : config::kExitUnavailable,
                    with_semicolons({"unknown: " + undecided_text(job), last_run_text(job)}));
  }
  const bool is_exact = job.schedule->due == job.schedule->latest_due;
  const std::string due =
      (is_exact ? "due " : "due no earlier than ") + report::local_time(job.schedule->due);
  if (overdue == job::Answer::no) {
    return add_line(
        job, 0,
        with_semicolons({"not overdue", job.pause ? report::pause_text(*job.pause) : due,
                         running_text(job), alternation_text(job)}));
  }
  add_line(job, kExitCheckFailed,
           with_semicolons({overdue_text(job), due, running_text(job), last_run_text(job),
                            alternation_text(job)}));
}

void MonitoringCheck::add_line(const job::Job& job, int code, const std::string& text) {
  if (code_ == 0 || code == kExitCheckFailed) code_ = code;
  if (code != 0 || config_.output.log_level != LogLevel::error)
    text_ += printable(job.name) + ": " + text + '\n';
}

int MonitoringCheck::finish(Log& log) const {
  if (has_jobs_) return code_;
  const std::string& glob = config_.inspect.glob;
  if (!config_.output.json) {
    log.error(fmt::format("no runs {}recorded{}", config_.inspect.overdue ? "with --schedule " : "",
                          glob == "*" ? "" : " for jobs matching '" + printable(glob) + "'"));
  }
  return kExitCheckFailed;
}

}  // namespace redlock::inspect
