// Every intended difference from the previous release. Add one only if CHANGELOG.md announces it,
// or if it corrects a wrong result. Delete all entries after a release.
#pragma once

#include <string>
#include <vector>

#include "e2e/compatibility/differential/comparison.h"

namespace redlock::test::differential {

struct Intended {
  const char* reason;
  /// Removes this difference from a comparison that has it.
  void (*allow)(Comparison&);
  /// Must differ without this entry, so that an obsolete entry is noticed.
  Scenario example;
};

inline std::vector<Intended> intended_differences() {
  return {
      {"a period or an unexpanded variable as the ID of a run is a usage error",
       [](Comparison& c) {
         if (c.step.is_run() && c.step.has_value("--once-for", {"daily", "$VERSION"}) &&
             c.now.status == exit_with(64) && c.reports("would never run again"))
           c.allow_anything();
       },
       {.steps = {{{{"--once-for", "daily"}}, "job", {"./job"}}}}},
  };
}

}  // namespace redlock::test::differential
