// --history: the last runs of one job, or the state of all jobs.
#include <unistd.h>

#include "base/printable.h"
#include "inspect/actions.h"
#include "inspect/history_metrics.h"
#include "inspect/history_overview.h"
#include "inspect/history_table.h"
#include "inspect/job_json.h"
#include "inspect/job_text.h"
#include "inspect/output.h"
#include "inspect/schedule_text.h"
#include "job/find_jobs.h"
#include "os/terminal.h"
#include "render/table.h"

namespace redlock::inspect {
namespace {

/// Prints each job in the form that the options select.
class HistoryPrinter {
 public:
  HistoryPrinter(const config::Config& config, Log& log) : config_(config), log_(log) {}

  void add(const job::Job& job, bool may_miss_jobs) {
    if (is_listing_ && !job.has_history_data() && job.history.is_complete) return;
    has_runs_ = has_runs_ || is_listing_ || job.last_run() != nullptr || job.schedule;
    warn_about_record(job, log_);

    // An export prints no table, because cron would mail it.
    const bool is_export = !config_.inspect.metrics_file.empty();
    if (config_.output.json && is_listing_) {
      array_.add(history_json(config_, job, may_miss_jobs));
    } else if (config_.output.json) {
      print(history_json(config_, job, may_miss_jobs) + '\n');
    } else if (!is_export && is_listing_) {
      add_to_overview(job);
    } else if (!is_export) {
      print(runs_text(job));
    }

    if (is_export && job.schedule && job.schedule->due != job.schedule->latest_due)
      log_.warning(printable(job.name) + ": due time unknown: " + undecided_text(job));
  }

  void finish() const {
    if (config_.output.json && is_listing_) array_.finish();
    print(overview_.text(os::terminal_columns(STDOUT_FILENO), render::use_colours()));
  }

  bool has_runs() const { return has_runs_; }

 private:
  void add_to_overview(const job::Job& job) {
    overview_.add(job);
    if (!job.schedule) return;
    for (const std::string& text : {job.schedule->problem, alternation_text(job)}) {
      if (!text.empty()) log_.warning(printable(job.name) + ": " + text);
    }
  }

  const config::Config& config_;
  Log& log_;
  const bool is_listing_ = config_.lock.name.get().empty();
  JsonArrayPrinter array_;
  Overview overview_;
  bool has_runs_ = false;
};

}  // namespace

int show_history(const config::Config& config, client::BatchClient& client, Log& log) {
  HistoryPrinter printer(config, log);
  HistoryMetrics metrics(config);
  job::ListingResult listing =
      job::read_histories(config, client, log, [&](const job::Job& job, bool may_miss_jobs) {
        printer.add(job, may_miss_jobs);
        return metrics.add(job) && job.history.is_complete && !job.is_pause_unknown;
      });
  printer.finish();

  metrics.add_problems(listing.problems);
  const int code = report_result(config, listing.problems, listing.is_complete, log);
  const int export_code = metrics.write(listing, log);
  if (code != 0) return code;

  if (!printer.has_runs() && !config.output.json) {
    const std::string& glob = config.inspect.glob;
    log.warning(glob == "*" ? "no runs recorded"
                            : "no runs recorded for jobs matching '" + printable(glob) + "'");
  }
  return export_code;
}

}  // namespace redlock::inspect
