#include "render/metrics_file.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstddef>

#include "base/printable.h"
#include "base/text.h"
#include "base/unicode.h"

namespace redlock::render {
namespace {

/// The metric to which a series or a comment belongs.
std::string_view metric_name(std::string_view line) {
  for (const std::string_view start : {"# HELP ", "# TYPE "}) {
    if (line.starts_with(start)) line.remove_prefix(start.size());
  }
  return take_field(line, " {");
}

/// The bytes for which the escapes at the start of `text`, such as `\x01`, stand.
std::string leading_escaped_bytes(std::string_view text) {
  std::string bytes;
  while (text.starts_with("\\x") && text.size() >= 4) {
    const auto byte = parse_integer<unsigned char>(text.substr(2, 2), 16).value_or(0);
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

}  // namespace

std::string metric_label(std::string_view label, std::string_view value) {
  // The limit fits the longest NAME even if every byte is escaped.
  constexpr std::size_t kMaxBytes = 4096;
  return fmt::format(
      R"({}="{}")", label,
      backslash_escaped(printable(with_distinct_escapes(value), kMaxBytes), kSpecialInLabel));
}

MetricsFile::MetricsFile(std::span<const Metric> metrics, std::string_view content)
    : metrics_(metrics) {
  // A last line without a newline was cut off, and node_exporter would reject the whole file.
  content = content.substr(0, content.rfind('\n') + 1);  // npos + 1 is 0

  for (const std::string_view line : split_words(content, "\n")) {
    const std::size_t space = line.rfind(' ');
    if (!std::ranges::contains(metrics, metric_name(line), &Metric::name)) {
      other_lines_.append(line) += '\n';
    } else if (!line.starts_with('#') && space != std::string_view::npos) {
      series_[std::string(line.substr(0, space))] = line.substr(space + 1);
    }
  }
}

std::string MetricsFile::text() const {
  std::string text = other_lines_;
  for (const auto& [name, type, help] : metrics_) {
    std::string lines;
    for (const auto& [series, value] : series_) {
      if (series.starts_with(name) && metric_name(series) == name)
        lines.append(series).append(" ").append(value) += '\n';
    }
    if (!lines.empty())
      text += fmt::format("# HELP {0} {1}\n# TYPE {0} {2}\n{3}", name, help, type, lines);
  }
  return text;
}

}  // namespace redlock::render
