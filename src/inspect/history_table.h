// The plain tables of --history. On a terminal, a listing uses history_overview.h instead.
#pragma once

#include <string>

#include "inspect/output.h"
#include "job/job.h"

namespace redlock::inspect {

/// The table of a job's runs, then lines for an older success or failure, the schedule and a pause.
std::string runs_text(const job::Job& job);

/// The table of a listing, with one row for each job.
class JobTable {
 public:
  void add(const job::Job& job);
  /// Formats the table; empty if no job was added. The table must not be used afterwards.
  std::string take_text() { return table_.take_text(); }

 private:
  SparseTable table_{{"NAME", "STARTED", "HOST", "TOOK", "OCCURRENCE", "RESULT"}};
};

}  // namespace redlock::inspect
