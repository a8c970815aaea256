// Decides which side effects of --pause and --resume are reported, even with -q.
#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <map>
#include <utility>

#include "admin/pause.h"
#include "base/printable.h"
#include "base/wall_time.h"
#include "inspect/schedule_text.h"
#include "report/format.h"
#include "report/holder_text.h"

namespace redlock::admin {
namespace {

/// Skipped times are an error, or a warning if the job runs again within this time.
constexpr Seconds kRunsAgainSoon = std::chrono::hours(1);

/// Whether the user has evidently intended that `change` removes the pause `removed`.
bool is_intended(const PauseChange& change, const store::GlobPause& removed) {
  if (!is_own_pause(removed)) return false;
  if (change.resumes) return change.glob.empty() || removed.glob == change.glob;
  return removed.remaining <= change.remaining;
}

/// Logs each removed pause once, with its jobs. Omits those that --resume was meant to end.
void report_removed_pauses(const PauseChange& change, const std::vector<PauseTarget>& targets,
                           const std::vector<PauseResult>& results, Log& log) {
  struct Removed {
    const store::GlobPause* pause = nullptr;
    std::vector<std::string> names;
  };
  std::map<std::pair<std::string, std::string>, Removed> by_origin;
  for (std::size_t i = 0; i < targets.size(); ++i) {
    for (const store::GlobPause& pause : results[i].removed) {
      if (change.resumes && is_intended(change, pause)) continue;
      Removed& removed = by_origin[{store::format_origin(pause.origin), pause.glob}];
      removed.pause = &pause;
      if (removed.names.empty() || removed.names.back() != targets[i].name)
        removed.names.push_back(targets[i].name);
    }
  }

  for (const auto& [origin, removed] : by_origin) {
    const store::GlobPause& pause = *removed.pause;
    const char* const replaces = pause.remaining > change.remaining ? "shortens" : "replaces";
    std::string text = fmt::format("this {} an earlier pause", change.resumes ? "ends" : replaces);
    if (!pause.glob.empty()) text += fmt::format(", set with '{}'", printable(pause.glob));
    if (!change.glob.empty()) text += ", for " + jobs_text(removed.names, targets.size());
    text += ": " + report::pause_text(pause);

    log.write(is_intended(change, pause) ? LogLevel::warning : LogLevel::error, text);
  }
}

}  // namespace

bool is_own_pause(const store::Pause& pause) {
  static const store::Holder own = own_origin("");
  return pause.origin.user == own.user && pause.origin.host == own.host;
}

void report_side_effects(const PauseChange& change, const std::vector<PauseTarget>& targets,
                         const std::vector<PauseResult>& results, Log& log) {
  report_removed_pauses(change, targets, results, log);

  for (std::size_t i = 0; i < targets.size(); ++i) {
    const std::optional<job::MissedTimes>& skipped = targets[i].skipped;
    if (!skipped || !results[i].is_confirmed || results[i].pause) continue;

    const std::string label = change.glob.empty() ? "" : printable(targets[i].name) + ": ";
    const std::string text = fmt::format(
        "{}{}; next run {}; to run it now, start its command line by hand, without --max-delay",
        label, inspect::gap_text(*skipped), report::local_time(skipped->next));
    const bool runs_soon = skipped->next <= change.origin.since + kRunsAgainSoon;
    log.write(runs_soon ? LogLevel::warning : LogLevel::error, text);
  }
}

std::string jobs_text(const std::vector<std::string>& names, std::size_t total) {
  constexpr std::size_t kMaxNames = 5;
  std::vector<std::string> shown;
  for (std::size_t i = 0; i < std::min(names.size(), kMaxNames); ++i)
    shown.push_back(printable(names[i]));
  if (names.size() > kMaxNames) shown.emplace_back("...");
  return fmt::format("{} of {} jobs ({})", names.size(), total, report::comma_separated(shown));
}

}  // namespace redlock::admin
