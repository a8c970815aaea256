// The output of --history for one job.
#pragma once

#include <string>

#include "job/job.h"

namespace redlock::inspect {

/// The table of a job's runs, then lines for an older success or failure, the schedule and a pause.
std::string runs_text(const job::Job& job);

}  // namespace redlock::inspect
