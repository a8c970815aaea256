#include "inspect/history_overview.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cstdint>
#include <optional>
#include <utility>

#include "base/printable.h"
#include "base/unicode.h"
#include "base/wall_time.h"
#include "render/table.h"

namespace redlock::inspect {
namespace {

enum OverviewColumn : std::size_t { kName, kState, kLastRun, kTook, kNext, kHost, kColumnCount };

constexpr std::size_t kGap = 2;
/// The HOST and NAME columns are not narrowed below these widths to make the table fit.
constexpr std::size_t kMinHostWidth = 12;
constexpr std::size_t kMinNameWidth = 4;

/// Truncates `duration` to the largest unit that leaves at least 2: `90s`, `41m`, `18h`, `25d`.
std::string rough_duration(Duration duration) {
  const std::int64_t seconds = std::max<std::int64_t>(duration.ms() / 1000, 0);
  for (const auto& [length, unit] : {std::pair(86'400LL, 'd'), {3600, 'h'}, {60, 'm'}}) {
    if (seconds >= 2 * length) return fmt::format("{}{}", seconds / length, unit);
  }
  return fmt::format("{}s", seconds);
}

std::optional<render::Severity> severity_of(job::JobState state) {
  if (state == job::JobState::missed || state == job::JobState::failed)
    return render::Severity::bad;
  if (state == job::JobState::ok || state == job::JobState::running) return std::nullopt;
  return render::Severity::warning;
}

/// Cuts the domain and then the start of `host` to fit `width`; generated names differ at the end.
std::string shortened_host(std::string host, std::size_t width) {
  if (display_width(host) > width) host = host.substr(0, host.find('.', 1));
  if (display_width(host) <= width) return host;

  constexpr std::string_view kEllipsis = "...";
  std::string_view end = host;
  while (display_width(end) + kEllipsis.size() > width) take_character(end);
  return std::string(kEllipsis).append(end);
}

}  // namespace

void Overview::add(const job::Job& job) {
  const job::JobState state = job::state_of(job, job::kDefaultTolerance);
  std::vector<std::string> cells(kColumnCount, "-");
  cells[kName] = printable(job.name);
  cells[kState] = job::name_of(state);

  if (const job::Run* const run = job.last_run()) {
    cells[kLastRun] = rough_duration(run->start_age()) + " ago";
    if (run->took) cells[kTook] = rough_duration(*run->took);
    if (run->is_running() && state != job::JobState::running) cells[kTook] = "running";
    if (!run->origin.host.empty()) cells[kHost] = run->origin.host;
  }

  if (job.schedule && job.schedule->next) {
    cells[kNext] = "in " + rough_duration(to_duration(*job.schedule->next - job.now));
  } else if (job.is_schedule_unknown || (job.schedule && !job.schedule->problem.empty())) {
    cells[kNext] = "?";
  }

  rows_.push_back({state, std::move(cells)});
}

std::string Overview::text(std::optional<std::size_t> columns, bool is_coloured) const {
  if (rows_.size() == 1) return "";

  std::array<std::size_t, kColumnCount> widths{};
  for (const Row& row : rows_) {
    for (std::size_t i = 0; i < kColumnCount; ++i)
      widths.at(i) = std::max(widths.at(i), display_width(row.cells[i]));
  }

  std::size_t fixed = kGap * (kColumnCount - 1);
  for (std::size_t i = kState; i < kHost; ++i) fixed += widths.at(i);
  const std::size_t limit = columns.value_or(SIZE_MAX);
  const std::size_t room = std::max(limit, fixed + kMinNameWidth + kMinHostWidth) - fixed;
  const std::size_t max_name = room - std::min(widths[kHost], kMinHostWidth);
  widths[kName] = kMinNameWidth;
  for (const Row& row : rows_) {
    const std::size_t width = display_width(row.cells[kName]);
    if (width <= max_name) widths[kName] = std::max(widths[kName], width);
  }

  std::string text;
  for (const Row& row : rows_) {
    const std::optional<render::Severity> severity = severity_of(row.state);
    for (std::size_t i = 0; i < kHost; ++i) {
      const std::string& cell = row.cells[i];
      const std::size_t width = display_width(cell);
      const bool shows_severity = i == kState && severity;
      text += shows_severity ? render::colourize(cell, *severity, is_coloured) : cell;

      if (width > widths.at(i)) {
        text += '\n';
        text.append(widths.at(i) + kGap, ' ');
      } else {
        text.append(widths.at(i) + kGap - width, ' ');
      }
    }
    text += shortened_host(row.cells[kHost], room - widths[kName]) + '\n';
  }
  return text;
}

}  // namespace redlock::inspect
