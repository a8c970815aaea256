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

inline bool has_new_limit(const Step& step) {
  return step.has("--once-for") && !step.has("--attempts");
}

inline std::vector<Intended> intended_differences() {
  return {
      {"--once-for allows one attempt",
       [](Comparison& c) {
         if (!has_new_limit(c.step) || !c.step.is_run()) return;

         // With -q, the refusal has no message.
         const Job* const job = c.scenario.job(c.step.name);
         const bool may_have_failed = (job != nullptr && job->past == Past::id_failed) ||
                                      c.scenario.holder || &c.step != &c.scenario.steps.front();
         const bool is_refused =
             c.step.has("--quiet") ? may_have_failed : c.reports("no attempts left");
         if (is_refused && !c.now.ran && !c.differences().empty()) c.allow_anything();
       },
       {.jobs = {{"job", Past::id_failed}},
        .steps = {{.settings = {{"--once-for", "v1"}}, .name = "job", .command = {"./job"}}}}},
      {"--status --once-for assumes one attempt",
       [](Comparison& c) {
         if (!has_new_limit(c.step) || !c.step.has("--status")) return;

         for (std::string& line : c.now.output) line = replace_all(line, " 1 of 1 ", " 1 ");
         for (std::string& line : c.old.output) {
           for (const char* const state : {"': failed;", "': unfinished;"})
             line = replace_all(line, state, "': no attempts left;");
         }
         if (c.now.value("stdout/occurrence_state") == R"("exhausted")")
           c.allow_members("stdout/occurrence_state");
       },
       {.jobs = {{"job", Past::id_failed}},
        .steps = {{.settings = {{"--status"}, {"--once-for", "v1"}}, .name = "job"}}}},
  };
}

}  // namespace redlock::test::differential
