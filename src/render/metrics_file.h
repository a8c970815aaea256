// A file for the textfile collector of the Prometheus node_exporter, which several writers share.
// https://prometheus.io/docs/instrumenting/exposition_formats/#text-based-format
#pragma once

#include <map>
#include <span>
#include <string>
#include <string_view>

namespace redlock::render {

/// Never reword `help`. node_exporter drops a metric whose text differs between files, as it would
/// after an upgrade until every file has been written again.
struct Metric {
  std::string_view name;
  std::string_view type;
  std::string_view help;
};

/// The characters that need a backslash in a label value, once printable() has escaped newlines.
inline constexpr std::string_view kSpecialInLabel = R"(\")";

/// `LABEL="VALUE"`, with `value` sanitized and escaped.
std::string metric_label(std::string_view label, std::string_view value);

class MetricsFile {
 public:
  /// Maps each series, written as `name{labels}`, to its value.
  using Series = std::map<std::string, std::string>;

  /// Parses `content`. The lines that belong to none of `metrics`, which must outlive this object,
  /// are kept as they are.
  MetricsFile(std::span<const Metric> metrics, std::string_view content);

  /// The series of `metrics`.
  Series& series() { return series_; }
  /// The content of the file: the other lines, and then the series, grouped by metric.
  std::string text() const;

 private:
  std::span<const Metric> metrics_;
  Series series_;
  std::string other_lines_;
};

}  // namespace redlock::render
