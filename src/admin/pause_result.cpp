// Describes what --pause or --resume has done to one job.
#include <fmt/format.h>

#include <algorithm>

#include "admin/pause.h"
#include "base/printable.h"
#include "inspect/job_json.h"
#include "inspect/output.h"
#include "render/holder_text.h"

namespace redlock::admin {
namespace {

/// Whether the requested pause was stored, but one of another user or glob ends later.
bool is_stored_behind_another(const PauseChange& change, const PauseResult& result) {
  if (change.resumes || !result.is_confirmed || has_taken_effect(change, result)) return false;
  return std::ranges::all_of(result.earlier, [&change](const store::GlobPause& earlier) {
    return earlier.remaining < change.remaining;
  });
}

std::string pause_result_text(const PauseChange& change, const PauseResult& result) {
  if (!result.is_confirmed) return "not confirmed";
  if (!result.pause) return result.is_changed ? "resumed" : "not paused";
  if (has_taken_effect(change, result)) return render::pause_text(change);
  // report_side_effects() names the pauses that a --resume by name has left.
  if (change.resumes && change.glob.empty())
    return result.is_changed ? "your pause has ended, but the job stays paused" : "still paused";

  const std::string& glob = result.pause->glob;
  const std::string how = glob.empty() ? "by name" : fmt::format("with '{}'", printable(glob));
  return fmt::format("the pause set {} remains: {}", how, render::pause_text(*result.pause));
}

}  // namespace

bool has_taken_effect(const PauseChange& change, const PauseResult& result) {
  if (change.resumes) return result.is_changed && !result.pause;
  return result.pause && result.pause->glob == change.glob && result.pause->origin == change.origin;
}

bool is_resume_refused(const std::vector<PauseResult>& results) {
  const auto stays_paused = [](const PauseResult& result) {
    return result.pause && !result.remaining.empty();
  };
  return std::ranges::none_of(results, &PauseResult::is_changed) &&
         std::ranges::any_of(results, stays_paused);
}

void print_pause_result(const PauseChange& change, const PauseTarget& target,
                        const PauseResult& result) {
  if (is_stored_behind_another(change, result))
    inspect::print_line(target.name, render::pause_text(change));
  inspect::print_line(target.name, pause_result_text(change, result));
}

std::string pause_result_json(const PauseChange& change, const PauseTarget& target,
                              const PauseResult& result) {
  JsonObject object = inspect::job_json(target.name, target.key);
  object.flag(change.resumes ? "resumed" : "changed", has_taken_effect(change, result));
  if (const std::optional<store::GlobPause>& pause = result.pause) {
    object.json("pause", render::pause_json(*pause).done())
        .json("pause_glob", inspect::text_or_null(pause->glob));
  }
  if (!result.is_confirmed) object.flag("incomplete", true);
  return object.done();
}

}  // namespace redlock::admin
