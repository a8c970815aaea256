// Repeats what runs have reported about skipped starts. A skip often leaves its job without an
// alarm, and the mail of jobs is often discarded.
#pragma once

#include <string>
#include <vector>

#include "base/time.h"
#include "job/job.h"
#include "monitor/alert.h"

namespace redlock::monitor {

/// One event for each cause of which a run has recently reported a skip, unless the job has made up
/// for it. A report counts only after `tolerance`, when it is known whether the skip has made the
/// job overdue. The text starts with `label`, or is empty if the job is overdue, because the alarm
/// then stands for the skip.
std::vector<Alert> skip_alerts(const job::Job& job, Duration tolerance, const std::string& label);

}  // namespace redlock::monitor
