// --status: the state, the holder and the occurrence of a lock.
#include "config/exit_code.h"
#include "inspect/actions.h"
#include "inspect/job_json.h"
#include "inspect/job_text.h"
#include "inspect/output.h"
#include "inspect/schedule_text.h"
#include "job/job_state.h"
#include "job/read_job.h"
#include "render/occurrence_text.h"

namespace redlock::inspect {
namespace {

constexpr const char* kPauseDenied =
    "the ACL denies the pause key; see PERMISSIONS in redlock-run-servers(7)";

/// Why the history is incomplete.
std::string history_problem(const job::Job& job) {
  std::string text;
  for (const job::Problems* problems : {&job.problems, &job.history_denials}) {
    for (const job::Problem& problem : *problems) {
      if (!text.empty()) text += "; ";
      text += problem.text();
    }
  }
  return text;
}

void add_occurrence(JsonObject& object, const job::OccurrenceStatus& occurrence) {
  static constexpr const char* kStates[] = {"not_started", "running",   "done",   "failed",
                                            "unfinished",  "exhausted", "unknown"};
  if (!occurrence.id.empty()) object.text("occurrence", occurrence.id);
  object.text("occurrence_state", kStates[static_cast<std::size_t>(occurrence.state)]);
  if (occurrence.state == job::OccurrenceStatus::State::unknown) {
    object.text("occurrence_problem", occurrence.problem);
    return;
  }
  object.json("attempts", json_array(occurrence.starts, render::start_json));
}

void print_status_json(const job::Job& job) {
  JsonObject object = status_json(job);
  if (job.occurrence) add_occurrence(object, *job.occurrence);

  const job::Run* const last = job.last_ended();
  object.json("last_run", last == nullptr ? "null" : run_json(*last));
  add_job_state(object, job, job::kDefaultTolerance);
  add_missed_times(object, job, job::kDefaultTolerance);

  if (!job.history.is_complete) object.text("history_problem", history_problem(job));
  if (job.is_pause_denied) object.text("pause_problem", kPauseDenied);
  if (!job.is_complete()) object.flag("incomplete", true);
  print_json(object);
}

void print_status_text(const job::Job& job) {
  const auto line = [&job](const std::string& text) { print_line(job.name, text); };
  print(status_text(job));
  if (job.pause_spread.is_partial()) line(partial_pause_text(job.pause_spread));
  if (!job.pause) print(pauses_text(job));
  if (job.is_pause_denied) line(std::string("pause unknown: ") + kPauseDenied);
  if (job.occurrence && job.occurrence->is_relevant) line(occurrence_text(*job.occurrence));

  if (job.history.is_complete) {
    line(last_run_text(job));
    const job::Run* const last = job.last_ended();
    if (last == nullptr || !last->is_failure()) line(last_failure_text(job));
    for (const std::string& text : schedule_lines(job, /*max_gaps=*/1)) line(text);
    return;
  }

  // Prints no errors for an undecided lock, because the table of servers has already shown them.
  if (job.is_available == job::Answer::unknown) return;
  line("last run unknown; " + history_problem(job));
  if (!job.is_complete()) line(kIncompleteResult);
}

}  // namespace

int show_status(const config::Config& config, client::BatchClient& client, Log& log) {
  job::Job job = job::read_job(config, client);
  job.mark_undecided_locks();
  if (config.output.json) {
    print_status_json(job);
  } else {
    print_status_text(job);
  }

  if (job.is_available == job::Answer::unknown || !job.is_complete())
    return job::exit_status(job.problems, job::blocking_count(job.server_count()));

  const bool is_unknown_name = job.history.is_complete && job.last_run() == nullptr &&
                               !job.schedule && job.is_available == job::Answer::yes;
  if (is_unknown_name && !config.output.json)
    log.warning("no runs are recorded under this name; check NAME with --history");
  return job.is_available == job::Answer::yes ? 0 : config::kExitHeld;
}

}  // namespace redlock::inspect
