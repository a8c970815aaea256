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

struct Gauge {
  std::string_view name;
  /// Do not reword this: node_exporter drops a metric whose text differs between files.
  std::string_view help;
};

constexpr Gauge kGauges[] = {
    {kExportMetric, "Time of the last complete export; 0: none yet."},
    {kSuccessMetric, "End of the last success on any host; 0: none yet."},
    {kDueMetric, "Scheduled time for which the job still has to succeed."},
    {kPausedMetric, "1 if the job is paused, otherwise 0."},
};

/// The label `glob="..."` of the series in `line`; empty if it has none.
std::string_view glob_label_of(std::string_view line) {
  take_field(line, "{");
  // A value can contain any text, so the labels have to be read in order.
  while (line.find('"') != std::string_view::npos) {
    std::size_t end = line.find('"') + 1;
    while (end < line.size() && line[end] != '"') end += line[end] == '\\' ? 2U : 1U;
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

}  // namespace

HistoryMetrics::HistoryMetrics(const config::Config& config) {
  const std::string& name = config.lock.name.get();
  const std::string& glob = name.empty() ? config.inspect.glob : name;
  if (glob != "*") glob_label_ = report::metric_label("glob", glob);
}

void HistoryMetrics::add(const job::Job& job) {
  std::string labels = report::metric_label("name", job.name);
  if (!glob_label_.empty()) labels += ',' + glob_label_;
  const auto add_series = [&](std::string_view metric, std::int64_t value) {
    series_[metric] += fmt::format("{}{{{}}} {}\n", metric, labels, value);
  };
  if (job.last_success() || is_success_expected(job))
    add_series(kSuccessMetric, job.last_success().value_or(0));
  // Exports the lower bound of an unknown due time, which cannot hide a missed run.
  if (job.schedule) add_series(kDueMetric, job.schedule->due);
  add_series(kPausedMetric, job.pause ? 1 : 0);
}

std::string HistoryMetrics::text(const std::string& before, std::int64_t now) const {
  return replace_series(before, series_, now);
}

std::string HistoryMetrics::text_after_failure(const std::string& before) const {
  const bool has_export = std::ranges::any_of(split_words(before, "\n"), [this](auto line) {
    return line.starts_with(kExportMetric) && glob_label_of(line) == glob_label_;
  });
  return has_export ? before : replace_series(before, {}, 0);
}

std::string HistoryMetrics::replace_series(std::string_view before, Series series,
                                           std::int64_t export_time) const {
  const std::string labels = glob_label_.empty() ? "" : '{' + glob_label_ + '}';
  series[kExportMetric] = fmt::format("{}{} {}\n", kExportMetric, labels, export_time);
  std::string text;
  for (const std::string_view line : split_words(before, "\n")) {
    const auto* const gauge = std::ranges::find(kGauges, report::metric_name(line), &Gauge::name);
    if (gauge == std::end(kGauges)) {
      text.append(line) += '\n';
    } else if (!line.starts_with('#') && glob_label_of(line) != glob_label_) {
      series[gauge->name].append(line) += '\n';
    }
  }
  // The format requires all series of a metric to be adjacent.
  for (const auto& [name, help] : kGauges) {
    if (series.contains(name))
      text += fmt::format("# HELP {0} {1}\n# TYPE {0} gauge\n{2}", name, help, series[name]);
  }
  return text;
}

}  // namespace redlock::inspect
