// One complete randomized simulation run.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "sim/simulator/world.h"

namespace redlock::sim {

struct Report {
  std::vector<Violation> violations;
  std::uint64_t trace = 0;
  std::vector<std::string> lines;  ///< only if `readable`
  Counts counts;
};

/// Runs until the first violation or until every host has completed its runs. Failing to complete
/// within 100 TTLs after the faults end is a liveness violation.
Report run_simulation(const Plan& plan, bool readable = false);

}  // namespace redlock::sim
