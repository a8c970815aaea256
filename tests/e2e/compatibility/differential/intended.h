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
      {"-q reports every failed attempt of an occurrence",
       [](Comparison& c) { c.allow_new_error("has failed: COMMAND exited with status"); },
       {.steps = {{{{"--quiet"}, {"--once-for", "v1"}}, "job", {"./job", "exit 3"}}}}},
      {"--attempts keeps the automatic TTL",
       [](Comparison& c) {
         if (!c.step.has("--schedule") || !c.step.has("--attempts")) return;
         for (std::string& line : c.old.output) {
           const std::string longer = replace_all(line, ",30000 ms", ",300000 ms");
           if (any_contains(c.now.output, longer)) line = longer;
         }
       },
       {.steps = {{{{"--schedule", daily_schedule()}, {"--attempts", "2"}}, "job", {"./job"}}}}},
      {"an alarm names the --schedule",
       [](Comparison& c) {
         for (std::string& line : c.now.output) {
           const std::size_t begin = line.find("; --schedule '");
           if (begin != std::string::npos) line.erase(begin, line.find(';', begin + 1) - begin);
         }
       },
       {.jobs = {{"job", Past::scheduled_failed, 3}},
        .steps = {{{{"--history"}, {"--overdue", "15m"}}}}}},
      {"a job with --once-for still shows its last run after its history has expired",
       [](Comparison& c) {
         const auto is_expired = [](const Job& job) {
           return job.days_ago > 90 && (job.past == Past::id_done || job.past == Past::id_failed);
         };
         if (c.step.is_run() || std::ranges::none_of(c.scenario.jobs, is_expired)) return;
         if (!c.step.has_any({"--history", "--status", "--acknowledge", "--forget"})) return;
         // As for any known job without a schedule, --overdue then exits with 78.
         const bool lacks_schedule = c.step.has("--overdue") && c.now.status == exit_with(78);
         if (c.now.status == c.old.status || lacks_schedule) c.old = c.now;
       },
       {.jobs = {{"job", Past::id_done, 100}}, .steps = {{{{"--history"}}}}}},
      {"other work under a job's lock has no effect on its due time",
       [](Comparison& c) {
         const Step& first = c.scenario.steps.front();
         if (!first.is_run() || !c.step.has_any({"--history", "--status"})) return;

         const Job* const job = c.scenario.job(first.name);
         const std::optional<Step>& holder = c.scenario.holder;
         const bool has_other_holder =
             (holder && !holder->has("--schedule")) ||
             (job != nullptr && job->was_held() && !job->has_died() && !job->has_schedule());
         const bool has_schedule =
             (holder && holder->has("--schedule")) || (job != nullptr && job->has_schedule());
         if (first.has("--schedule") ? has_other_holder : has_schedule) c.allow_other_due_time();
       },
       {.jobs = {{"job", Past::scheduled_failed, 3}},
        .steps = {{{}, "job", {"./job"}}, {{{"--history"}, {"--overdue", "15m"}}}}}},
      {"no time before a job's first run with --schedule is listed as missed",
       [](Comparison& c) {
         const Job* const job = c.scenario.job(c.step.name);
         if (job == nullptr || job->days_ago == 0 || job->has_schedule()) return;

         std::erase_if(c.old.output, [](const std::string& line) {
           return line.contains("missed ") && line.contains(" times, from ");
         });
         std::erase_if(c.old.members,
                       [](const auto& member) { return member.first.contains("/missed"); });
       },
       {.jobs = {{"job", Past::failed, 3}},
        .steps = {{{{"--schedule", daily_schedule()}}, "job", {"./job"}},
                  {{{"--history"}}, "job"}}}},
      {"--resume does not end the pause of another user",
       [](Comparison& c) {
         if (c.step.has("--resume") && c.reports("another user's pause remains"))
           c.allow_anything();
       },
       {.jobs = {{"job", Past::paused}}, .steps = {{{{"--resume"}}, "job"}}}},
      {"--forget keeps the pauses",
       [](Comparison& c) {
         if (c.step.has("--forget") && c.reports("--forget does not end the pause"))
           c.allow_anything();
       },
       {.jobs = {{"job", Past::paused}}, .steps = {{{{"--forget"}, {"--yes"}}, "job"}}}},
      {"a pause does not replace that of another user",
       [](Comparison& c) {
         const auto is_paused = [](const Job& job) {
           return job.past == Past::paused || job.past == Past::paused_by_glob;
         };
         if (!c.step.has("--pause") || c.now.status != c.old.status) return;
         if (std::ranges::any_of(c.scenario.jobs, is_paused)) c.allow_anything();
       },
       {.jobs = {{"job", Past::paused}}, .steps = {{{{"--pause", "1h"}}, "job"}}}},
      {"the status of a job has the pattern of a pause",
       [](Comparison& c) {
         std::erase_if(c.now.output, [](const std::string& line) {
           return line.contains(" set with '") && !line.contains(':');
         });
       },
       {.jobs = {{"job", Past::paused_by_glob}}, .steps = {{{{"--status"}}, "job"}}}},
      {"--status and --history show an acknowledgment",
       [](Comparison& c) {
         std::erase_if(c.now.output,
                       [](const std::string& line) { return line.contains("acknowledged at "); });
       },
       {.jobs = {{"job", Past::scheduled_failed, 3}},
        .steps = {{{{"--acknowledge"}}, "job"}, {{{"--status"}}, "job"}}}},
      {"a scheduled run that starts late waits for its servers",
       [](Comparison& c) {
         if (c.step.is_run() && c.step.has_value("--schedule", {daily_schedule()}))
           c.allow_longer_wait();
       },
       {.outage = Outage{}, .steps = {{{{"--schedule", daily_schedule()}}, "job", {"./job"}}}}},
  };
}

}  // namespace redlock::test::differential
