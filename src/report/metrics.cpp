// Run metrics for the textfile collector of the Prometheus node_exporter.
// https://prometheus.io/docs/instrumenting/exposition_formats/#text-based-format
#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <cstddef>
#include <map>
#include <string_view>

#include "base/printable.h"
#include "base/text.h"
#include "base/unicode.h"
#include "base/wall_time.h"
#include "report/occurrence_text.h"
#include "report/result_file.h"

namespace redlock::report {
namespace {

struct Metric {
  std::string_view name;
  const char* type;
  const char* help;
};

constexpr std::string_view kOccurrenceInfo = "redlock_run_last_occurrence_info";

/// Do not reword the help texts. node_exporter drops a metric whose text differs between files, as
/// it would after an upgrade until every job has run again.
constexpr Metric kMetrics[] = {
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

/// The characters that need a backslash in a label value, once printable() has escaped newlines.
constexpr std::string_view kSpecialInLabel = R"(\")";

/// Maps each series of the metrics file, written as `name{labels}`, to its value.
using Values = std::map<std::string, std::string>;

/// Parses a metrics file: returns our series, and appends the lines of other programs to `others`.
Values parse(std::string_view text, std::string& others) {
  Values values;
  for (const std::string_view line : split_words(text, "\n")) {
    const std::size_t space = line.rfind(' ');
    const bool is_ours = std::ranges::count(kMetrics, metric_name(line), &Metric::name) > 0;
    if (!is_ours) {
      others.append(line) += '\n';
    } else if (!line.starts_with('#') && space != std::string_view::npos) {
      values[std::string(line.substr(0, space))] = line.substr(space + 1);
    }
  }
  return values;
}

/// The bytes for which the escapes at the start of `text`, such as `\x01`, stand.
std::string leading_escaped_bytes(std::string_view text) {
  std::string bytes;
  while (text.starts_with("\\x") && text.size() >= 4) {
    unsigned char byte = 0;
    std::from_chars(text.data() + 2, text.data() + 4, byte, 16);
    if (!text.starts_with(escaped_byte(static_cast<char>(byte)))) break;
    bytes += static_cast<char>(byte);
    text.remove_prefix(4);
  }
  return bytes;
}

/// Escapes the backslash of a literal such as `\x01` in `text`. printable() writes the same for a
/// control character, and two names must not share a label.
std::string with_distinct_escapes(std::string_view text) {
  std::string result;
  while (!text.empty()) {
    const std::string bytes = leading_escaped_bytes(text);
    // A literal such as `\x2d` in a systemd unit name is kept, because printable() never writes it.
    const bool is_ambiguous = !bytes.empty() && printable(bytes).starts_with('\\');
    if (is_ambiguous) {
      result += escaped_byte('\\');
      text.remove_prefix(1);
    } else {
      std::string_view rest = bytes;
      const std::size_t length = rest.empty() ? 1 : 4 * take_character(rest).bytes.size();
      result += text.substr(0, length);
      text.remove_prefix(length);
    }
  }
  return result;
}

std::string seconds(Duration span) {
  return fmt::format("{:.3f}", static_cast<double>(span.ns()) / 1e9);
}

}  // namespace

std::string_view metric_name(std::string_view line) {
  for (const std::string_view start : {"# HELP ", "# TYPE "}) {
    if (line.starts_with(start)) line.remove_prefix(start.size());
  }
  return take_field(line, " {");
}

std::string metric_label(std::string_view label, std::string_view value) {
  // The limit fits the longest NAME even if every byte is escaped.
  constexpr std::size_t kMaxBytes = 4096;
  return fmt::format(
      R"({}="{}")", label,
      backslash_escaped(printable(with_distinct_escapes(value), kMaxBytes), kSpecialInLabel));
}

std::string metrics_text(const config::LockConfig& lock, const RunRecord& record,
                         const core::Verdict& verdict, const config::ProcessExit& end,
                         const std::string& before) {
  std::string text;
  Values values = parse(before, text);

  const std::string label = metric_label("name", lock.name.get());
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
  std::uint64_t count = 0;
  std::from_chars(runs.data(), runs.data() + runs.size(), count);
  runs = std::to_string(count + 1);

  const std::string ended =
      fmt::format("{:.3f}", static_cast<double>(to_unix_ms(record.ended)) / 1e3);
  set("redlock_run_last_end_timestamp_seconds", ended);
  set("redlock_run_last_wait_seconds", seconds(record.waited));

  if (lock.occurrence.exists()) {
    const std::string series = fmt::format("{}{{{},", kOccurrenceInfo, label);
    std::erase_if(values, [&series](const auto& value) { return value.first.starts_with(series); });
    const std::string id =
        backslash_escaped(printable_occurrence(lock.occurrence.id), kSpecialInLabel);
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

  for (const Metric& metric : kMetrics) {
    const std::string begin = std::string(metric.name) + "{";
    const auto first = values.lower_bound(begin);
    if (first == values.end() || !first->first.starts_with(begin)) continue;

    text += fmt::format("# HELP {0} {1}\n# TYPE {0} {2}\n", metric.name, metric.help, metric.type);
    for (auto it = first; it != values.end() && it->first.starts_with(begin); ++it) {
      text += it->first + ' ' + it->second + '\n';
    }
  }
  return text;
}

}  // namespace redlock::report
