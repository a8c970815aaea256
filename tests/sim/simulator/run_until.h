#pragma once

#include <doctest/doctest.h>

#include <string>

#include "sim/simulator/world.h"

namespace redlock::sim {

/// Runs all events up to `end`. A violation aborts the test case, with the trace if it is readable.
inline void run_until(World& world, TimePoint end) {
  while (world.checks.violations().empty() && world.step(end)) {
  }
  if (world.checks.violations().empty()) return;
  std::string trace;
  for (const std::string& line : world.trace.lines()) trace += line + "\n";
  FAIL(trace << world.checks.violations()[0].text);
}

}  // namespace redlock::sim
