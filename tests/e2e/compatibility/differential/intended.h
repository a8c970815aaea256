// Every intended difference from the previous release. Add one only if CHANGELOG.md announces it,
// or if it corrects a wrong result. Delete all entries after a release.
#pragma once

#include <algorithm>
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
      {"the table of servers is omitted if they agree",
       [](Comparison& c) {
         const auto heading = std::ranges::find(c.old.output, "  SERVER  STATE");
         if (c.old.output.end() - heading < 4 || any_contains(c.now.output, "SERVER")) return;

         const auto state_in = [&](int row) { return heading[row].substr(heading[row].find('>')); };
         if (state_in(1) == state_in(2) && state_in(1) == state_in(3))
           c.old.output.erase(heading, heading + 4);
       },
       {.servers = Servers::three, .steps = {{.settings = {{"--status"}}, .name = "job"}}}},
  };
}

}  // namespace redlock::test::differential
