#include "inspect/history_metrics.h"

#include <fmt/format.h>

#include <algorithm>
#include <string_view>

#include "base/text.h"
#include "report/result_file.h"

namespace redlock::inspect {
namespace {

constexpr std::string_view kExportMetric = "redlock_history_export_timestamp_seconds";
constexpr std::string_view kSuccessMetric = "redlock_history_last_success_timestamp_seconds";
constexpr std::string_view kDueMetric = "redlock_history_due_timestamp_seconds";
constexpr std::string_view kPausedMetric = "redlock_history_paused";

/// The lines of `text` that an export does not write.
std::string other_lines(std::string_view text) {
  std::string others;
  for (const std::string_view line : split_words(text, "\n")) {
    const std::string_view metric = report::metric_name(line);
    if (metric != kExportMetric && metric != kSuccessMetric && metric != kDueMetric &&
        metric != kPausedMetric)
      others.append(line) += '\n';
  }
  return others;
}

/// Do not reword a help text: node_exporter drops a metric whose text differs between files.
std::string gauge_text(std::string_view metric, std::string_view help, const std::string& series) {
  if (series.empty()) return "";
  return fmt::format("# HELP {0} {1}\n# TYPE {0} gauge\n{2}", metric, help, series);
}

/// A job without a success is exported with the time 0, which raises an alert. That is premature
/// during the first day of its first run, and for a job that only a pause has made known.
bool is_success_expected(const Job& job) {
  const auto is_overlong = [](const Run& run) { return run.age > Duration::seconds(86'400); };
  return job.last_ended() != nullptr || std::ranges::any_of(job.history.runs, is_overlong);
}

}  // namespace

HistoryMetrics::HistoryMetrics(const config::Config& config) {
  const std::string& name = config.lock.name.get();
  const std::string& glob = name.empty() ? config.inspect.glob : name;
  if (glob != "*") glob_label_ = report::metric_label("glob", glob);
}

void HistoryMetrics::add(const Job& job) {
  std::string labels = report::metric_label("name", job.name);
  if (!glob_label_.empty()) labels += ',' + glob_label_;
  const auto series = [&labels](std::string_view metric, std::int64_t value) {
    return fmt::format("{}{{{}}} {}\n", metric, labels, value);
  };
  if (job.last_success() || is_success_expected(job))
    last_success_ += series(kSuccessMetric, job.last_success().value_or(0));
  // If the due time is unknown, its lower bound cannot hide a missed run.
  if (job.schedule) due_ += series(kDueMetric, job.schedule->due);
  paused_ += series(kPausedMetric, job.pause ? 1 : 0);
}

std::string HistoryMetrics::text(const std::string& before, std::int64_t now) const {
  return other_lines(before) + export_time_text(now) +
         gauge_text(kSuccessMetric, "End of the last success on any host; 0: none yet.",
                    last_success_) +
         gauge_text(kDueMetric, "Scheduled time for which the job still has to succeed.", due_) +
         gauge_text(kPausedMetric, "1 if the job is paused, otherwise 0.", paused_);
}

std::string HistoryMetrics::text_after_failure(const std::string& before) const {
  const bool has_export =
      std::ranges::count(split_words(before, "\n"), kExportMetric, report::metric_name) > 0;
  return has_export ? before : other_lines(before) + export_time_text(0);
}

std::string HistoryMetrics::export_time_text(std::int64_t time) const {
  const std::string labels = glob_label_.empty() ? "" : '{' + glob_label_ + '}';
  return gauge_text(kExportMetric, "Time of the last complete export; 0: none yet.",
                    fmt::format("{}{} {}\n", kExportMetric, labels, time));
}

}  // namespace redlock::inspect
