// Every intended difference from the previous release. Add one only if CHANGELOG.md announces it,
// or if it corrects a wrong result. Delete all entries after a release.
#pragma once

#include <string>
#include <vector>

#include "e2e/compatibility/differential/comparison.h"
#include "support/phrases.h"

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
      {"the TTL of a scheduled run is automatic by default",
       [](Comparison& c) {
         if (!c.step.has("--schedule") || c.step.has("--ttl")) return;
         for (std::string& line : c.now.output)
           line = replace_all(line, ",300000 ms,", ",30000 ms,");
       },
       {.steps = {{{{"--schedule", daily_schedule()}}, "job", {"./job"}}}}},

      {"the variable of an option that belongs on the command line is a usage error",
       [](Comparison& c) {
         if (c.step.has_variable({"--max-delay", "--overdue", "--within"}) &&
             c.now.status == exit_with(64) && c.reports("not supported as a variable"))
           c.allow_anything();
       },
       {.steps = {{{{"--max-delay", "1h", Form::variable}}, "job", {"./job"}}}}},

      {"such a variable is not reported if its option is on the command line",
       [](Comparison& c) {
         if (c.step.has_variable({"--max-delay", "--overdue"}))
           c.allow_removed_error("valid only on the command line");
       },
       {.jobs = {{"job", Past::scheduled_done}},
        .steps = {{{{"--quiet"},
                    {"--history"},
                    {"--overdue", "1h"},
                    {"--overdue", "15m", Form::variable}}}}}},

      {"a variable that nearly names an option is a usage error",
       [](Comparison& c) {
         if (c.step.has_variable({"--timeout", "--tll"}) && c.now.status == exit_with(64) &&
             c.reports(phrase::kUnknownVariable))
           c.allow_anything();
       },
       {.steps = {{{{"--tll", "1m", Form::variable}}, "job", {"./job"}}}}},

      {"an empty variable that can weaken the lock is a usage error",
       [](Comparison& c) {
         const bool may_be_empty = c.step.has_variable(
             {"--prefix", "--once-per", "--min-hold", "--kill-margin", "--wait-replicas"});
         if (may_be_empty && c.now.status == exit_with(64) && c.reports(" is empty, "))
           c.allow_anything();
       },
       {.steps = {{{{"--prefix", "", Form::variable}}, "job", {"./job"}}}}},

      {"the administration options ignore a mistake in a preset that only runs use",
       [](Comparison& c) {
         if (c.step.is_run() || c.step.has("--check")) return;
         if (c.step.has_variable({"--timeout"})) c.allow_removed_error(phrase::kUnknownVariable);
         const bool has_unused_variable = c.step.has_variable({"--once-for", "--attempts"}) &&
                                          !c.step.has_any({"--status", "--forget"});
         if (has_unused_variable ||
             any_contains(c.old.errors, "REDLOCK_RUN_CONFLICT_EXIT_CODE: invalid") ||
             any_contains(c.old.errors, ": conflict-exit-code: invalid"))
           c.allow_anything();
       },
       {.steps = {{{{"--status"}, {"--conflict-exit-code", "x", Form::file}}, "job"}}}},

      {"--within does not judge a job whose history may have expired",
       [](Comparison& c) {
         const bool is_refused = c.now.status == exit_with(64) && c.reports("less than 90 days");
         const bool is_unknown = c.now.status == exit_with(69) && c.old.status == exit_with(1) &&
                                 c.scenario.job(c.step.name) != nullptr;
         if (c.step.has_value("--within", {"365d"}) && (is_refused || is_unknown))
           c.allow_anything();
       },
       {.jobs = {{"job", Past::succeeded, 100}},
        .steps = {{{{"--history"}, {"--within", "365d"}}, "job"}}}},

      {"a wildcard makes a pattern, even if a job has that name",
       [](Comparison& c) {
         const bool is_pattern = c.step.name.find_first_of("*?") != std::string::npos;
         if (c.step.has_any({"--pause", "--resume"}) && is_pattern && c.has_used_name())
           c.allow_anything();
       },
       {.jobs = {{"report*", Past::paused}}, .steps = {{{{"--resume"}}, "report*"}}}},

      {"--history takes an argument whose wildcards are all escaped as a name",
       [](Comparison& c) {
         if (c.step.has("--history") && contains(c.step.name, "\\*")) c.allow_anything();
       },
       {.steps = {{{{"--history"}, {"--json"}}, "j\\*"}}}},

      {"--pause neither shortens nor replaces a pause that lasts as long",
       [](Comparison& c) {
         if (!c.step.has("--pause")) return;
         const bool is_unchanged = std::ranges::any_of(c.now.members, [](const auto& member) {
           return member.first.ends_with("/changed") && member.second == "false";
         });
         if (is_unchanged || any_contains(c.now.output, " remains: ") ||
             c.reports("does not shorten") || any_contains(c.old.errors, " an earlier pause"))
           c.allow_anything();
       },
       {.jobs = {{"job", Past::paused}}, .steps = {{{{"--pause", "1h"}}, "job"}}}},

      {"--pause acknowledges nothing",
       [](Comparison& c) {
         if (!any_contains(c.old.errors, "this pause acknowledges")) return;
         c.allow_removed_error("this pause acknowledges");
         c.diverged = true;
       },
       {.jobs = {{"job", Past::scheduled_failed, 3}},
        .steps = {{{{"--quiet"}, {"--pause", "1h"}}, "job"}}}},

      {"a scheduled run reports the failure of its last attempt",
       [](Comparison& c) {
         if (c.step.has("--schedule")) c.allow_new_error(phrase::kHasFailed);
       },
       {.steps = {{{{"--quiet"}, {"--schedule", daily_schedule()}}, "job", {"-c", "exit 3"}}}}},

      {"the overview of --history has the same columns in a pipe as on a terminal",
       [](Comparison& c) {
         if (!c.step.has("--history") || !any_contains(c.now.output, "  STATE  LAST RUN  ")) return;
         // Both must still list the same jobs.
         for (Observation* const side : {&c.old, &c.now}) {
           for (std::string& line : side->output) line = line.substr(0, line.find("  "));
         }
       },
       {.jobs = {{"job", Past::succeeded}}, .steps = {{{{"--history"}}}}}},

      {"the line of --overdue for a job without a schedule names no version",
       [](Comparison& c) {
         const std::string clause = ", or only runs of version 1.0.0";
         for (std::string& line : c.old.output) line = replace_all(line, clause, "");
       },
       {.jobs = {{"job", Past::succeeded}},
        .steps = {{{{"--history"}, {"--overdue", "15m"}}, "job"}}}},

      {"--once-per does not hide that the lock has made a run skip its scheduled time",
       [](Comparison& c) {
         if (!c.step.has("--once-per") || !c.step.has("--schedule") ||
             !c.reports(phrase::kWasSkipped))
           return;
         c.allow_new_error(phrase::kWasSkipped);
         c.allow_members("result/skip_reason");
         c.diverged = true;
       },
       {.jobs = {{"job", Past::cooldown}},
        .steps = {{{{"--quiet"}, {"--once-per", "10h"}, {"--schedule", daily_schedule()}},
                   "job",
                   {"./job"}}}}},
  };
}

}  // namespace redlock::test::differential
