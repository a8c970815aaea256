// --history: the last runs of one job, or all jobs with their last run.
#include <unistd.h>

#include <functional>

#include "base/printable.h"
#include "inspect/actions.h"
#include "inspect/history_metrics.h"
#include "inspect/history_overview.h"
#include "inspect/history_table.h"
#include "inspect/job_json.h"
#include "inspect/job_text.h"
#include "inspect/monitoring_check.h"
#include "inspect/output.h"
#include "inspect/schedule_text.h"
#include "job/find_jobs.h"
#include "os/terminal.h"
#include "report/table.h"

namespace redlock::inspect {
namespace {

constexpr job::ReadPlan kHistoryPlan{.history = job::ReadPlan::History::required, .waiters = false};

/// Passes each job to the outputs that the options select.
class HistoryOutput {
 public:
  HistoryOutput(const config::Config& config, Log& log) : config_(config), log_(log) {
    if (config.inspect.within || config.inspect.overdue) check_.emplace(config);
    if (!config.inspect.metrics_file.empty()) metrics_.emplace(config);
  }

  /// Outputs `job`. Returns false if the result depends on servers that have failed.
  bool add(const job::Job& job, bool may_miss_jobs) {
    const bool exists = job.last_run() != nullptr || job.schedule || job.pause;
    if (metrics_ && exists) metrics_->add(job);
    if (check_) check_->add_reminders(job);

    const bool is_listed = check_ ? check_->applies_to(job) : exists || !job.history.is_complete;
    if (is_listed || !is_listing()) show(job, may_miss_jobs);

    if (metrics_ && !check_schedule_for_export(job)) return false;
    // Accepts an unknown pause in a check: --within does not use it, and --overdue reports it.
    const bool accepts_unknown_pause = check_ && !metrics_;
    return job.history.is_complete && (accepts_unknown_pause || !job.is_pause_unknown);
  }

  /// Returns the exit status.
  int finish(job::Problems problems, bool is_complete, const AlertFilter& filter) {
    for (const std::function<void()>& step : deferred_) step();
    if (config_.output.json && is_listing()) array_.finish();
    if (columns_) {
      print(overview_.text(*columns_, report::use_colours()));
    } else {
      print(table_.take_text());
    }

    problems.insert(problems.end(), record_problems_.begin(), record_problems_.end());
    int code = 0;
    if (check_) {
      code = check_->finish(problems, is_complete, filter, log_);
    } else {
      code = report_result(config_, problems, is_complete, log_);
    }

    int export_code = 0;
    if (metrics_) export_code = metrics_->finish(problems, is_complete, log_);

    if (code != 0) return code;
    if (!check_ && !has_runs_ && !config_.output.json) {
      const std::string& glob = config_.inspect.glob;
      log_.warning(glob == "*" ? "no runs recorded"
                               : "no runs recorded for jobs matching '" + printable(glob) + "'");
    }
    return export_code;
  }

  bool is_listing() const { return config_.lock.name.get().empty(); }

 private:
  /// Calls `step` now or, with --remind, in finish(), because the jobs may yet be read again.
  void output(std::function<void()> step) {
    if (!config_.inspect.remind) return step();
    deferred_.push_back(std::move(step));
  }

  void show(const job::Job& job, bool may_miss_jobs) {
    has_runs_ = has_runs_ || is_listing() || job.last_run() != nullptr || job.schedule;
    if (job.record_problem && (!config_.inspect.overdue || !job.is_schedule_unknown))
      output([this, job] { warn_about_record(job, log_); });
    if (check_) check_->add(job);

    if (config_.output.json) return show_json(job, job.history.is_complete && !may_miss_jobs);
    // A check or an export prints no table, because cron would mail it.
    if (check_ || metrics_) return;

    if (!is_listing()) return print(runs_text(job));
    if (columns_) {
      overview_.add(job);
    } else {
      table_.add(job);
    }

    if (!job.schedule) return;
    for (const std::string& text : {job.schedule->problem, alternation_text(job)}) {
      if (!text.empty()) log_.warning(printable(job.name) + ": " + text);
    }
  }

  void show_json(const job::Job& job, bool is_complete) {
    const Duration tolerance = config_.inspect.overdue.value_or(job::kDefaultTolerance);
    JsonObject object = history_json(job, tolerance, is_complete);
    if (is_listing()) return output([this, text = object.done()] { array_.add(text); });
    add_missed_times(object, job, tolerance);
    output([object] { print_json(object); });
  }

  /// Returns false, which makes the export incomplete, if the job's record is unreadable. The job
  /// would otherwise be exported without a due time, and silently drop out of the alert.
  bool check_schedule_for_export(const job::Job& job) {
    if (job.is_schedule_unknown && record_problems_.empty()) record_problems_ = job.record_problems;
    if (job.schedule && job.schedule->due != job.schedule->latest_due && !check_)
      log_.warning(printable(job.name) + ": due time unknown: " + undecided_text(job));
    return !job.is_schedule_unknown;
  }

  const config::Config& config_;
  Log& log_;
  const std::optional<std::size_t> columns_ = os::terminal_columns(STDOUT_FILENO);
  std::optional<MonitoringCheck> check_;
  std::optional<HistoryMetrics> metrics_;
  JsonArrayPrinter array_;
  Overview overview_;
  JobTable table_;
  /// The unreadable records of the first job that has made the export incomplete.
  job::Problems record_problems_;
  std::vector<std::function<void()>> deferred_;
  bool has_runs_ = false;
};

/// Passes the job with the given name, or else each job that matches the glob, to `output`.
job::ListingResult read_jobs(const config::Config& config, client::BatchClient& client, Log& log,
                             HistoryOutput& output) {
  if (!output.is_listing()) {
    const job::Job job = job::read_job(config, client, kHistoryPlan);
    return {.problems = job.problems, .is_complete = output.add(job, /*may_miss_jobs=*/false)};
  }
  const auto add = [&output](job::Job& job, bool may_miss_jobs) {
    // Drops the runs of NAME#N if it is a slot, because they are listed under NAME.
    if (job.is_slot) job.history = {.is_complete = job.history.is_complete};
    return output.add(job, may_miss_jobs);
  };
  return job::find_jobs(config, client, kHistoryPlan, log, add);
}

}  // namespace

int show_history(const config::Config& config, client::BatchClient& client, Log& log,
                 const Reminder& reminder) {
  for (;;) {
    HistoryOutput output(config, log);
    const job::ListingResult read = read_jobs(config, client, log, output);
    if (reminder.should_read_again && reminder.should_read_again(read.problems)) continue;
    return output.finish(read.problems, read.is_complete, reminder.filter);
  }
}

}  // namespace redlock::inspect
