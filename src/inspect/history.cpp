#include "inspect/history.h"

#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <vector>

#include "base/json.h"
#include "base/printable.h"
#include "config/exit_code.h"
#include "inspect/history_report.h"
#include "inspect/job_query.h"
#include "inspect/lock_query.h"
#include "inspect/occurrence_report.h"
#include "os/clock.h"

namespace redlock::inspect {
namespace {

std::string text_of(const config::Config& config, const std::vector<NamedHistory>& jobs,
                    std::int64_t now) {
  const bool one = !config.lock.name.get().empty();
  if (config.output.json) {
    std::vector<std::string> all;
    all.reserve(jobs.size());
    for (const NamedHistory& job : jobs) all.push_back(history_json(job, now));
    return (one ? all.front() : json_array(all)) + '\n';
  }
  if (!config.inspect.within) return one ? runs_text(jobs.front().job) : jobs_text(jobs);
  std::string text;
  for (const NamedHistory& job : jobs) {
    // -q prints only the jobs without a recent success.
    const bool succeeded = has_succeeded(job.job, *config.inspect.within) == Succeeded::yes;
    if (!succeeded || config.output.log_level > LogLevel::error) {
      text += success_text(job, *config.inspect.within) + '\n';
    }
  }
  return text;
}

/// A non-zero `code` replaces status 1, because a failed server may have recorded a success.
int within_status(const std::vector<NamedHistory>& jobs, Duration within, int code) {
  const auto any = [&](Succeeded result) {
    return std::any_of(jobs.begin(), jobs.end(), [&](const NamedHistory& one) {
      return has_succeeded(one.job, within) == result;
    });
  };
  if (jobs.empty() || any(Succeeded::no)) return code != 0 ? code : 1;
  return any(Succeeded::unknown) ? config::kExitUnavailable : 0;
}

}  // namespace

int show_history(const config::Config& config, redis::QueryClient& client, Log& log) {
  const bool one = !config.lock.name.get().empty();
  std::list<JobQuery> queries = query_jobs(config, client);
  for (JobQuery& query : queries) {
    if (!query.failure) query.failure = query.read_error;
  }
  int code = report_failures(config, {queries.begin(), queries.end()}, log);
  for (const JobQuery& query : queries) code = query.report_errors("--history", code, log);
  const std::int64_t now = os::wall_ms() / 1000;
  std::vector<NamedHistory> jobs = merge_histories(config, queries, now);
  for (const NamedHistory& job : jobs) warn_about_record(job.name, job.record_problem, log);
  if (jobs.empty() && one) jobs.push_back({config.lock.name.get(), config.lock.key, {}});
  const int status =
      config.inspect.within ? within_status(jobs, *config.inspect.within, code) : code;
  // Server errors are already logged and must not be presented as a missing success.
  const bool inconclusive = config.inspect.within && code != 0 && status == code;
  if (!inconclusive || config.output.json) print(text_of(config, jobs, now));
  const bool known = std::any_of(jobs.begin(), jobs.end(),
                                 [](const NamedHistory& job) { return !job.job.runs.empty(); });
  if (known || code != 0 || config.output.json || (one && config.inspect.within)) return status;
  const bool all = one || config.inspect.glob == "*";
  // For monitoring, a job without runs counts as failed.
  log.write(
      config.inspect.within ? LogLevel::error : LogLevel::warning,
      all ? "no runs recorded"
          : fmt::format("no runs recorded for jobs matching '{}'", printable(config.inspect.glob)));
  return status;
}

}  // namespace redlock::inspect
