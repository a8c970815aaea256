#include "inspect/history.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <string>

#include "base/printable.h"
#include "config/exit_code.h"
#include "inspect/history_report.h"
#include "inspect/job_query.h"
#include "inspect/listing.h"
#include "inspect/lock_query.h"
#include "inspect/occurrence_report.h"
#include "os/clock.h"

namespace redlock::inspect {
namespace {

/// Empty for an incomplete job, because a server error must not be presented as a missing success.
std::string within_line(const config::Config& config, const NamedHistory& job) {
  const bool succeeded = has_succeeded(job.job, *config.inspect.within) == Succeeded::yes;
  // -q prints only the jobs without a recent success.
  if (job.incomplete || (succeeded && config.output.log_level == LogLevel::error)) return "";
  return success_text(job, *config.inspect.within) + '\n';
}

int within_status(const std::set<Succeeded>& results) {
  if (results.empty() || results.contains(Succeeded::no)) return 1;
  return results.contains(Succeeded::unknown) ? config::kExitUnavailable : 0;
}

int show_one_job(const config::Config& config, client::BatchClient& client, Log& log) {
  const std::optional<Duration>& within = config.inspect.within;
  const JobCopies copies = query_job(config, client);
  const NamedHistory job = history_of(config.lock.name.get(), copies);
  warn_about_record(job.name, job.record_problem, log);
  if (config.output.json) {
    print(history_json(job, os::wall_ms() / 1000) + '\n');
  } else {
    print(within ? within_line(config, job) : runs_text(job));
  }
  // The answer to --within does not depend on the pause.
  const bool complete = !job.incomplete && (within || !is_pause_unknown(copies));
  if (const int code = report_problems(problems_of(copies), complete, log); code != 0) return code;
  if (within) return within_status({has_succeeded(job.job, *within)});
  if (job.job.runs.empty() && !config.output.json) log.warning("no runs recorded");
  return 0;
}

int show_all_jobs(const config::Config& config, client::BatchClient& client, Log& log) {
  const std::optional<Duration>& within = config.inspect.within;
  SparseTable table = jobs_table();
  JsonArrayPrinter array;
  std::string lines;
  std::set<Succeeded> results;
  Listing listing(config, client, log);
  listing.for_each([&](const std::string& name, const JobCopies& copies) {
    NamedHistory job = history_of(name, copies);
    if (std::ranges::any_of(copies, &JobData::is_slot)) job.job = {};
    // A pause alone does not make a name subject to --within.
    if (job.job.runs.empty() && !job.incomplete && (!job.pause || within)) return;
    warn_about_record(name, job.record_problem, log);
    results.insert(has_succeeded(job.job, within.value_or(Duration::infinite())));
    if (config.output.json) {
      job.incomplete = job.incomplete || listing.may_miss_jobs();
      array.add(history_json(job, os::wall_ms() / 1000));
    } else if (within) {
      lines += within_line(config, job);
    } else {
      add_job_row(table, job);
    }
  });
  if (config.output.json) array.finish();
  print(within ? lines : table.take_text());
  if (const int code = listing.report(); code != 0) return code;
  if (results.empty() && !config.output.json) {
    const std::string& glob = config.inspect.glob;
    // For monitoring, a job without runs counts as failed.
    log.write(within ? LogLevel::error : LogLevel::warning,
              glob == "*"
                  ? "no runs recorded"
                  : fmt::format("no runs recorded for jobs matching '{}'", printable(glob)));
  }
  return within ? within_status(results) : 0;
}

}  // namespace

int show_history(const config::Config& config, client::BatchClient& client, Log& log) {
  const std::optional<Duration>& within = config.inspect.within;
  if (within && *within > store::kHistoryTtl && !within->is_infinite()) {
    log.warning(
        "--within exceeds the 90 days for which a history is kept after the last run; a job that "
        "has not run for longer has no recorded success, and matches no pattern");
  }
  return config.lock.name.get().empty() ? show_all_jobs(config, client, log)
                                        : show_one_job(config, client, log);
}

}  // namespace redlock::inspect
