// The table of all jobs that --history prints.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "job/job_state.h"

namespace redlock::inspect {

class Overview {
 public:
  void add(const job::Job& job);
  /// The table; empty if no job was added. For a terminal with this many `columns`, host names are
  /// shortened to fit. A NAME is not, because commands need it: if it is too long for its column,
  /// it gets a line of its own. Without `columns`, each job has one complete line.
  std::string text(std::optional<std::size_t> columns, bool is_coloured) const;

 private:
  struct Row {
    job::JobState state;
    /// The printable text of each column.
    std::vector<std::string> cells;
  };

  /// The headings, then one row per job.
  std::vector<Row> rows_{
      {job::JobState::ok, {"NAME", "STATE", "LAST RUN", "TOOK", "NEXT", "HOST"}}};
};

}  // namespace redlock::inspect
