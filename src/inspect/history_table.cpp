#include "inspect/history_table.h"

#include <fmt/format.h>

#include <algorithm>
#include <vector>

#include "base/duration.h"
#include "base/printable.h"
#include "base/wall_time.h"
#include "inspect/job_text.h"
#include "inspect/output.h"
#include "inspect/schedule_text.h"
#include "render/holder_text.h"
#include "render/occurrence_text.h"
#include "store/history.h"

namespace redlock::inspect {
namespace {

using Row = std::vector<std::string>;

Row cells_of(const job::Run& run) {
  std::string took = run.took ? format_duration(*run.took) : "-";
  if (run.is_running()) took = format_duration(run.age);
  return {local_time(run.started), run.origin.host.empty() ? "-" : run.origin.host, took,
          render::printable_occurrence(run.occurrence), result_text(run)};
}

Row cells_of(const job::Job& job, const store::Notice& notice) {
  return {local_time(notice.time), printable(notice.host), "-",
          render::printable_occurrence(notice.subject),
          "skipped: " + skip_reason_text(job, notice)};
}

}  // namespace

std::string runs_text(const job::Job& job) {
  const job::RunHistory& history = job.history;
  SparseTable table({"STARTED", "HOST", "TOOK", "OCCURRENCE", "RESULT"});
  auto skipped = history.skipped.begin();
  for (const job::Run& run : history.runs) {
    for (; skipped != history.skipped.end() && skipped->time >= run.started; ++skipped)
      table.add(cells_of(job, *skipped));
    table.add(cells_of(run));
  }
  for (; skipped != history.skipped.end(); ++skipped) table.add(cells_of(job, *skipped));
  std::string text = table.take_text();

  if (job.unlisted_run) text += last_run_text(job) + '\n';
  if (history.success_age && std::ranges::none_of(history.runs, &job::Run::is_success))
    text += fmt::format("last success {} ago\n", format_duration(*history.success_age));
  if (history.last_failure && history.find(history.last_failure->id) == nullptr)
    text += last_failure_text(job) + '\n';

  for (const std::string& line : schedule_lines(job, store::kMaxHistoryEntries))
    text += line + '\n';
  if (job.pause) text += render::pause_text(*job.pause) + '\n';
  return text;
}

}  // namespace redlock::inspect
