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
  const Step failure{{{"--quiet"}, {"--once-for", "v1"}}, "job", {"./job", "exit 3"}};
  return {
      {"-q reports the failure of a later attempt separately from that of the first",
       [](Comparison& c) {
         if (c.reports(" in attempt ") && !c.reports(" in attempt 1;"))
           c.allow_new_error("has failed: COMMAND exited with status");
       },
       {.steps = {failure, failure}}},
      {"--check exits with 69 if its only failure is an unavailable server",
       [](Comparison& c) {
         const bool lacks_server = c.scenario.servers == Servers::one_of_three_down;
         if (lacks_server && c.step.has("--check") && c.old.status == exit_with(78) &&
             c.now.status == exit_with(69))
           c.old.status = c.now.status;
       },
       {.servers = Servers::one_of_three_down, .steps = {{.settings = {{"--check"}}}}}},
  };
}

}  // namespace redlock::test::differential
