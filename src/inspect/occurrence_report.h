// Formats occurrences for the inspection commands.
#pragma once

#include <string>

#include "base/json.h"
#include "base/log.h"
#include "inspect/occurrence_view.h"
#include "inspect/record_problem.h"

namespace redlock::inspect {

/// Without a newline: `occurrence 'v2': done; attempt 1 started on web-07 at ... and succeeded`.
std::string occurrence_text(const OccurrenceView& view);
/// Adds occurrence, occurrence_state, and either attempts or occurrence_problem.
void add_occurrence(JsonObject& object, const OccurrenceView& view);

/// Logs a warning for the lock `name` if `problem` is a fault.
void warn_about_record(const std::string& name, const RecordProblem& problem, Log& log);

}  // namespace redlock::inspect
