// Decides which side effects of --pause and --resume are reported, even with -q.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <chrono>
#include <map>
#include <optional>
#include <tuple>

#include "admin/pause.h"
#include "base/printable.h"
#include "base/wall_time.h"
#include "inspect/schedule_text.h"
#include "render/holder_text.h"

namespace redlock::admin {
namespace {

/// Skipped times are an error, or a warning if the job runs again within this time.
constexpr Seconds kRunsAgainSoon = std::chrono::hours(1);

/// What a change has done to an earlier pause.
struct Effect {
  /// The start of the message.
  const char* text;
  LogLevel level;
};

/// Returns nullopt if the effect on `earlier` is the one that the user has evidently intended.
std::optional<Effect> effect_on(const store::GlobPause& earlier, const PauseChange& change,
                                const PauseResult& result) {
  // Several people can share an account, so the same user on another host may be somebody else.
  const bool is_same_person =
      earlier.origin.user == change.origin.user && earlier.origin.host == change.origin.host;
  if (change.resumes) {
    if (is_same_person) return std::nullopt;
    return Effect{"this ends an earlier pause", LogLevel::error};
  }
  if (earlier.remaining < change.remaining)
    return Effect{"this extends an earlier pause",
                  is_same_person ? LogLevel::warning : LogLevel::error};

  // A longer pause has no effect if only a minority of the servers has it.
  if (earlier.remaining == change.remaining || has_taken_effect(change, result))
    return std::nullopt;
  return Effect{"this does not shorten an earlier pause", LogLevel::error};
}

/// Why `change`, a --resume, has left `pause`.
Effect reason_for_leaving(const store::GlobPause& pause, const PauseChange& change) {
  const bool is_same_user = pause.origin.user == change.origin.user;
  return {is_same_user ? "your pause with another pattern remains" : "another user's pause remains",
          LogLevel::error};
}

/// Logs the effect on each earlier pause once, with its jobs.
void report_earlier_pauses(const PauseChange& change, const std::vector<PauseTarget>& targets,
                           const std::vector<PauseResult>& results, Log& log) {
  struct Affected {
    const store::GlobPause* pause = nullptr;
    Effect effect = {};
    std::vector<std::string> names;
  };
  using Key = std::tuple<std::string, std::string, std::int64_t, WallTime, std::string>;
  std::map<Key, Affected> by_origin;
  for (std::size_t i = 0; i < targets.size(); ++i) {
    const auto add = [&](const store::GlobPause& pause, const Effect& effect) {
      const core::Origin& by = pause.origin;
      Affected& affected = by_origin[{by.host, by.user, by.pid, by.since, pause.glob}];
      affected.pause = &pause;
      affected.effect = effect;
      if (affected.names.empty() || affected.names.back() != targets[i].name)
        affected.names.push_back(targets[i].name);
    };

    for (const store::GlobPause& pause : results[i].earlier) {
      if (const std::optional<Effect> effect = effect_on(pause, change, results[i]))
        add(pause, *effect);
    }
    for (const store::GlobPause& pause : results[i].remaining)
      add(pause, reason_for_leaving(pause, change));
  }

  for (const auto& [origin, affected] : by_origin) {
    const store::GlobPause& pause = *affected.pause;
    std::string text = affected.effect.text;
    if (!pause.glob.empty()) text += fmt::format(", set with '{}'", printable(pause.glob));
    if (!change.glob.empty()) text += ", for " + jobs_text(affected.names, targets.size());
    log.write(affected.effect.level, text + ": " + render::pause_text(pause));
  }
}

}  // namespace

void report_side_effects(const PauseChange& change, const std::vector<PauseTarget>& targets,
                         const std::vector<PauseResult>& results, Log& log) {
  report_earlier_pauses(change, targets, results, log);

  for (std::size_t i = 0; i < targets.size(); ++i) {
    const std::optional<job::MissedTimes>& skipped = targets[i].skipped;
    if (!skipped || !results[i].is_confirmed || results[i].pause) continue;

    const std::string label = change.glob.empty() ? "" : printable(targets[i].name) + ": ";
    const std::string text = fmt::format(
        "{}{}; next run {}; to run it now, start its command line by hand, without --max-delay",
        label, inspect::gap_text(*skipped), local_time(skipped->next));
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
  return fmt::format("{} of {} jobs ({})", names.size(), total, fmt::join(shown, ", "));
}

}  // namespace redlock::admin
