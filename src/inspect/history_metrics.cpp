#include "inspect/history_metrics.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <optional>
#include <string_view>
#include <vector>

#include "base/text.h"
#include "base/wall_time.h"
#include "config/exit_code.h"
#include "os/clock.h"
#include "os/replace_file.h"
#include "redis/errors.h"
#include "redis/server_config.h"

namespace redlock::inspect {
namespace {

constexpr std::string_view kExportMetric = "redlock_history_export_timestamp_seconds";
constexpr std::string_view kSuccessMetric = "redlock_history_last_success_timestamp_seconds";
constexpr std::string_view kDurationMetric = "redlock_history_last_success_duration_seconds";
constexpr std::string_view kRunningMetric = "redlock_history_current_start_timestamp_seconds";
constexpr std::string_view kDueMetric = "redlock_history_due_timestamp_seconds";
constexpr std::string_view kPausedMetric = "redlock_history_paused";
constexpr std::string_view kServerMetric = "redlock_history_server_up";

constexpr render::Metric kMetrics[] = {
    {kExportMetric, "gauge", "Time of the last complete export; 0: none yet."},
    {kSuccessMetric, "gauge", "End of the last success on any host; 0: none yet."},
    {kDurationMetric, "gauge", "Time that the last success on any host took."},
    {kRunningMetric, "gauge", "Start of the run that holds the lock; 0: none."},
    {kDueMetric, "gauge", "Scheduled time for which the job still has to succeed."},
    {kPausedMetric, "gauge", "1 if the job is paused, otherwise 0."},
    {kServerMetric, "gauge", "1 if the last export could read the server, otherwise 0."},
};

/// The label `glob="..."` of the series in `line`; empty if it has none.
std::string_view glob_label_of(std::string_view line) {
  take_field(line, "{");
  // Reads the labels one by one, because a value may itself contain "glob=".
  while (line.contains('"')) {
    std::size_t end = line.find('"') + 1;
    while (end < line.size() && line[end] != '"') {
      if (line[end] == '\\') ++end;
      ++end;
    }

    if (line.starts_with("glob=")) return line.substr(0, end + 1);
    line.remove_prefix(std::min(end + 2, line.size()));  // the quote and the comma
  }
  return {};
}

/// Whether to export a missing success as the time 0, which raises an alert. Not during the first
/// day of the first run, and not for a job that has only been paused.
bool is_success_expected(const job::Job& job) {
  const auto is_overlong = [](const job::Run& run) { return run.age > Duration::seconds(86'400); };
  return job.last_ended() != nullptr || std::ranges::any_of(job.history.runs, is_overlong);
}

/// When the current run has started, or with --slots the oldest one; kEpoch if none is running.
WallTime current_start(const job::Job& job) {
  const std::vector<job::Run>& runs = job.history.runs;
  const auto oldest = std::find_if(runs.rbegin(), runs.rend(), std::mem_fn(&job::Run::is_running));
  return oldest == runs.rend() ? kEpoch : oldest->started;
}

/// Whether the server works in spite of `failure`: a key is invalid, or the ACL denies a request.
/// Every other error counts as an outage, because proxies have no common error code for one.
bool is_server_working(const redis::Failure& failure) {
  return failure.cause == redis::Failure::Cause::invalid_key ||
         failure.cause == redis::Failure::Cause::denied_by_acl;
}

}  // namespace

HistoryMetrics::HistoryMetrics(const config::Config& config) : config_(config) {
  const std::string& name = config.lock.name.get();
  const std::string& glob = name.empty() ? config.inspect.glob : name;
  if (glob != "*") glob_label_ = render::metric_label("glob", glob);
}

bool HistoryMetrics::add(const job::Job& job) {
  if (config_.inspect.metrics_file.empty()) return true;

  if (job.has_history_data()) add_job(job);
  if (job.is_schedule_unknown && record_problems_.empty()) record_problems_ = job.record_problems;
  return !job.is_schedule_unknown && !job.is_pause_unknown;
}

void HistoryMetrics::add_problems(job::Problems& problems) const {
  problems.append_range(record_problems_);
}

void HistoryMetrics::add_job(const job::Job& job) {
  const std::string label = render::metric_label("name", job.name);
  if (job.last_success() || is_success_expected(job))
    add_series(kSuccessMetric, label, to_unix(job.last_success().value_or(kEpoch)));
  if (const job::Run* const success = job.last_successful_run(); success && success->took)
    add_series(kDurationMetric, label, static_cast<double>(success->took->ms()) / 1000);
  add_series(kRunningMetric, label, to_unix(current_start(job)));

  // If the due time is uncertain, this is its lower bound: an alert may be early, but never late.
  if (job.schedule) add_series(kDueMetric, label, to_unix(job.schedule->due));
  add_series(kPausedMetric, label, job.pause ? 1 : 0);
}

int HistoryMetrics::write(const job::ListingResult& listing, Log& log) {
  if (config_.inspect.metrics_file.empty()) return 0;
  add_servers(listing.problems);

  const WallTime now = os::wall_now();
  const std::optional<Error> error = os::replace_file(
      config_.inspect.metrics_file, os::WriteMode::shared,
      [&](const std::string& before) { return text(before, now, listing.is_complete); });
  if (error) log.error(error->message);
  return error ? config::kExitOsError : 0;
}

void HistoryMetrics::add_servers(const job::Problems& problems) {
  const redis::ServerConfig& servers = config_.servers;
  for (std::size_t i = 0; i < servers.urls.size(); ++i) {
    const bool is_up = std::ranges::all_of(problems, [i](const job::Problem& problem) {
      return problem.server_index != i || is_server_working(problem.failure);
    });
    const std::string label = render::metric_label("server", servers.urls[i].address());
    add_series(kServerMetric, label, is_up ? 1 : 0);
  }
}

template <class Number>
void HistoryMetrics::add_series(std::string_view metric, std::string labels, Number value) {
  if (!glob_label_.empty()) labels += ',' + glob_label_;
  series_[fmt::format("{}{{{}}}", metric, labels)] = fmt::to_string(value);
}

std::string HistoryMetrics::text(std::string_view before, WallTime now, bool is_complete) const {
  render::MetricsFile file(kMetrics, before);
  const std::string export_time =
      std::string(kExportMetric) + (glob_label_.empty() ? "" : '{' + glob_label_ + '}');
  const bool keeps_jobs = !is_complete && file.series().contains(export_time);

  std::erase_if(file.series(), [&](const auto& series) {
    return glob_label_of(series.first) == glob_label_ &&
           (!keeps_jobs || series.first.starts_with(kServerMetric));
  });

  for (const auto& series : series_) {
    if (is_complete || series.first.starts_with(kServerMetric)) file.series().insert(series);
  }
  file.series().try_emplace(export_time, std::to_string(is_complete ? to_unix(now) : 0));
  return file.text();
}

}  // namespace redlock::inspect
