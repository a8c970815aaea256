#include "inspect/occurrence_report.h"

#include <fmt/format.h>

#include <vector>

#include "base/printable.h"
#include "report/occurrence_text.h"

namespace redlock::inspect {
namespace {

struct StateNames {
  const char* json;
  const char* text;
};

StateNames names_of(OccurrenceView::State state) {
  static constexpr StateNames kNames[] = {
      {"not_started", "not started"},
      {"running", "running"},
      {"done", "done"},
      {"failed", "failed"},
      {"unfinished", "unfinished"},
      {"exhausted", "no attempts left"},
      {"unknown", "unknown"},
  };
  return kNames[static_cast<std::size_t>(state)];
}

/// Describes the first of the starts, which must exist.
std::string attempt_text(const OccurrenceView& view) {
  const std::size_t count = view.starts.size();
  std::string text = fmt::format("attempt {}", count);
  if (count <= view.max_starts) text += fmt::format(" of {}", view.max_starts);
  // Older starts have been dropped from the record.
  if (count > core::kMaxStarts) text += " or later";
  text += " started " + report::origin_text(view.starts.front());
  if (view.state == OccurrenceView::State::running) return text;
  return text + " and " + report::ending_text(view.starts.front());
}

}  // namespace

std::string occurrence_text(const OccurrenceView& view) {
  std::string text = "occurrence";
  if (!view.id.empty()) text += fmt::format(" '{}'", report::printable_occurrence(view.id));
  text += fmt::format(": {}", names_of(view.state).text);
  if (view.state == OccurrenceView::State::unknown) return text + "; " + view.problem;
  return view.starts.empty() ? text : text + "; " + attempt_text(view);
}

void add_occurrence(JsonObject& object, const OccurrenceView& view) {
  if (!view.id.empty()) object.text("occurrence", view.id);
  object.text("occurrence_state", names_of(view.state).json);
  if (view.state == OccurrenceView::State::unknown) {
    object.text("occurrence_problem", view.problem);
    return;
  }
  std::vector<std::string> attempts;
  attempts.reserve(view.starts.size());
  for (const core::Start& start : view.starts) attempts.push_back(report::start_json(start));
  object.json("attempts", json_array(attempts));
}

void warn_about_record(const std::string& name, const RecordProblem& problem, Log& log) {
  if (!problem.is_fault) return;
  log.warning(
      fmt::format("the occurrences of '{}' are unknown on {}", printable(name), problem.text));
}

}  // namespace redlock::inspect
