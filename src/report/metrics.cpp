// The metrics of a run (--metrics-file).
#include <fmt/format.h>

#include <cstdlib>
#include <string_view>

#include "base/text.h"
#include "base/wall_time.h"
#include "render/metrics_file.h"
#include "render/occurrence_text.h"
#include "report/result_file.h"

namespace redlock::report {
namespace {

constexpr std::string_view kOccurrenceInfo = "redlock_run_last_occurrence_info";

constexpr render::Metric kMetrics[] = {
    {"redlock_run_runs_total", "counter", "Runs, by how they ended."},
    {"redlock_run_last_end_timestamp_seconds", "gauge", "End of the last run."},
    {"redlock_run_last_success_timestamp_seconds", "gauge",
     "Last end of a COMMAND that exited with 0; 0: none yet."},
    {"redlock_run_last_wait_seconds", "gauge",
     "Time until the lock was granted or given up, last run."},
    {"redlock_run_last_duration_seconds", "gauge", "Time that COMMAND took when it ran last."},
    {"redlock_run_last_exit_status", "gauge", "Exit status of the last run in which COMMAND ran."},
    {"redlock_run_last_renewals", "gauge", "Renewals of the lease when COMMAND ran last."},
    {"redlock_run_last_least_left_seconds", "gauge",
     "What was left of the lease at its latest renewal when COMMAND ran last."},
    {kOccurrenceInfo, "gauge", "Occurrence and outcome of the last run that had an occurrence."},
};

std::string seconds(Duration span) {
  return fmt::format("{:.3f}", static_cast<double>(span.ns()) / 1e9);
}

}  // namespace

std::string metrics_text(const config::LockConfig& lock, const RunRecord& record,
                         const core::Verdict& verdict, const config::ProcessExit& end,
                         const std::string& before) {
  render::MetricsFile file(kMetrics, before);
  render::MetricsFile::Series& values = file.series();

  const std::string label = render::metric_label("name", lock.name.get());
  const auto set = [&](std::string_view metric, std::string value) {
    values[fmt::format("{}{{{}}}", metric, label)] = std::move(value);
  };
  const auto runs_with = [&](const char* result) -> std::string& {
    return values[fmt::format("redlock_run_runs_total{{{},outcome=\"{}\"}}", label, result)];
  };

  // Initialize all counters, because Prometheus detects no increase in a series that starts at 1.
  for (const char* const result : core::kResultNames) {
    std::string& runs = runs_with(result);
    if (runs.empty()) runs = "0";
  }

  std::string& runs = runs_with(core::result_name(verdict));
  // An editor may have added a CR or a fraction.
  runs = std::to_string(std::strtoull(runs.c_str(), nullptr, 10) + 1);

  const std::string ended =
      fmt::format("{:.3f}", static_cast<double>(to_unix_ms(record.ended)) / 1e3);
  set("redlock_run_last_end_timestamp_seconds", ended);
  set("redlock_run_last_wait_seconds", seconds(record.waited));

  if (lock.occurrence.exists()) {
    const std::string series = fmt::format("{}{{{},", kOccurrenceInfo, label);
    std::erase_if(values, [&series](const auto& value) { return value.first.starts_with(series); });
    const std::string id = backslash_escaped(render::printable_occurrence(lock.occurrence.id),
                                             render::kSpecialInLabel);
    const std::string info =
        fmt::format(R"({}occurrence="{}",outcome="{}"}})", series, id, core::result_name(verdict));
    values[info] = "1";
  }

  if (record.command) {
    set("redlock_run_last_duration_seconds", seconds(record.ran));
    set("redlock_run_last_exit_status", std::to_string(end.code));
    set("redlock_run_last_renewals", std::to_string(record.renewals));
    values.erase(fmt::format("redlock_run_last_least_left_seconds{{{}}}", label));
    if (record.min_remaining)
      set("redlock_run_last_least_left_seconds", seconds(*record.min_remaining));

    if (verdict.is_success()) set("redlock_run_last_success_timestamp_seconds", ended);
    // Export 0 if COMMAND has run here but never succeeded, so that an alert can detect that.
    values.try_emplace(fmt::format("redlock_run_last_success_timestamp_seconds{{{}}}", label), "0");
  }

  return file.text();
}

}  // namespace redlock::report
