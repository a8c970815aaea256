// Every intended difference from a released version. Add one only if CHANGELOG.md announces it, or
// if it corrects a wrong result.
//
// These corrections are intended too, but the generator does not produce their inputs:
//   - An empty `redis` line or --config is refused if no server is named. It selected the local
//     server. If one is named, the job runs as in 1.1.0, with an error; 1.2.0 refused it.
//   - An implausible duration with the unit M is reported. It still means months.
//   - A schedule without quotes is reported, and stores no job if COMMAND cannot be executed.
//   - Errors about the configuration file omit its text, which could be a password.
//   - A stray comma, plus sign or no-break space no longer changes the day rule of a schedule.
//   - An occurrence runs despite the REDLOCK_TOKEN of a run that has ended, as a plain run does.
//   - With an empty prefix, only one of `q` and `{q}` has occurrences. They shared their record.
//   - `[` in a host name and `:` in a user name are escaped, because they delimit stored fields.
//   - The scheduled times inside a pause are listed as skipped, also by --resume.
//   - The skipped occurrences of a job are reported at most once in twelve hours.
//   - A Unix socket with a full listen queue is retried like a timeout, not like a refusal.
#pragma once

#include <algorithm>
#include <string>
#include <vector>

#include "e2e/compatibility/differential/comparison.h"
#include "e2e/compatibility/differential/overdue_corrections.h"
#include "support/phrases.h"

namespace redlock::test::differential {

struct Intended {
  /// The first and the last release that differ from this version.
  Version first;
  Version last;
  const char* reason;
  /// Removes this difference from a comparison that has it.
  void (*allow)(Comparison&);
  /// Is compared with every release from Scenario::oldest on. Without this entry it must differ
  /// from those in the range, so an obsolete entry is noticed.
  Scenario example;
};

/// The differences that 1.2.0 has introduced.
inline std::vector<Intended> intended_since_110() {
  const Step daily{{{"--quiet"}, {"--schedule", daily_schedule()}}, "job", {"./job"}};
  const Step hourly{{{"--quiet"}, {"--schedule", hourly_schedule()}}, "job", {"./job"}};
  const Step deployment{{}, "job", {"-c", "echo; cat"}};
  const auto allow_waiting = [](Comparison& c) {
    if (c.step.has("--wait") && c.old.could_not_execute() && c.may_be_blocked()) c.allow_anything();
  };
  return {
      {"1.0.0"_v,
       "1.1.0"_v,
       "--schedule accepts calendar expressions",
       [](Comparison& c) {
         const auto is_calendar = [](const Setting& s) { return contains(*s.value, ":"); };
         if (c.step.has({"--schedule"}, is_calendar) && c.old.status == exit_with(64))
           c.allow_anything();
       },
       {.oldest = "1.0.0"_v, .steps = {{{{"--schedule", daily_calendar()}}, "job", {"./job"}}}}},

      {"1.0.0"_v,
       "1.1.0"_v,
       "a repeated start is reported",
       [](Comparison& c) {
         if (c.previous != nullptr && c.previous->has("--schedule"))
           c.allow_new_error(phrase::kRepeatedStartSkipped);
       },
       {.oldest = "1.0.0"_v, .steps = {daily, daily, hourly, hourly}}},

      {"0.1.0"_v,
       "1.1.0"_v,
       "if a majority denies access while another server is down, the status is 77",
       [](Comparison& c) {
         if (c.scenario.servers == Servers::one_of_three_down && c.step.has("--user") &&
             c.old.status == exit_with(69) && c.now.status == exit_with(77))
           c.allow_anything();
       },
       {.servers = Servers::one_of_three_down,
        .steps =
            {{{{"--user", "app"}, {"--password", "wrong", Form::variable}}, "job", {"./job"}}}}},

      {"0.1.0"_v,
       "1.1.0"_v,
       "an empty variable that would weaken the lock is reported",
       [](Comparison& c) {
         if (c.step.has({"--min-hold", "--once-per", "--kill-margin", "--wait-replicas"},
                        [](const Setting& s) { return s.form == Form::variable && s.value == ""; }))
           c.allow_new_error("is empty, so the default applies");
       },
       {.steps = {{{{"--quiet"}, {"--once-per", "", Form::variable}}, "job", {"./job"}}}}},

      {"0.1.0"_v,
       "1.1.0"_v,
       "a name whose keys are those of another job is refused",
       [](Comparison& c) {
         if (contains(c.step.name, "}:archive/") && c.now.status == exit_with(64))
           c.allow_anything();
       },
       {.steps = {{{}, "{t}:archive/57", {"./job"}}}}},

      {"1.1.0"_v,
       "1.1.0"_v,
       "as in 1.0.0, a run with -w waits for a deployment that installs its interpreter",
       allow_waiting,
       {.holder = deployment, .steps = {{{{"--wait", "15"}}, "job", {"./venv-job"}}}}},

      {"0.1.0"_v,
       "1.0.0"_v,
       "a run with -w also waits if its program is a path that cannot be executed yet",
       allow_waiting,
       {.holder = deployment, .steps = {{{{"--wait", "15"}}, "job", {"venv/job"}}}}},

      {"1.1.0"_v,
       "1.1.0"_v,
       "as in 1.0.0, the monitors know a new job whose program is missing",
       [](Comparison& c) {
         if (c.follows_exec_error() && !c.step.is_run()) c.allow_anything();
       },
       {.oldest = "1.0.0"_v,
        .jobs = {{"other", Past::succeeded, "1.0.0"_v}},
        .steps = {{{{"--schedule", daily_schedule()}}, "job", {"missing"}},
                  {{{"--history"}, {"--within", "1h"}}}}}},

      {"1.1.0"_v,
       "1.1.0"_v,
       "as in 1.0.0, --pause and --resume take a name literally if only its history is missing",
       [](Comparison& c) {
         const Job* job = c.scenario.job(c.step.name);
         if (c.step.takes_pattern() && job != nullptr &&
             (job->days_ago > 90 || job->writer == "0.1.0"_v))
           c.allow_anything();
       },
       {.oldest = "1.0.0"_v,
        .jobs = {{"report?", Past::succeeded, "1.0.0"_v, 100},
                 {"reports", Past::succeeded, "1.0.0"_v}},
        .steps = {{{{"--pause", "1h"}}, "report?"}}}},

      {"1.1.0"_v,
       "1.1.0"_v,
       "as in 1.0.0, SIGPIPE is not reported for a run without an occurrence",
       [](Comparison& c) {
         if (!c.step.has_occurrence()) c.allow_removed_error(phrase::kTerminatedBy + "SIGPIPE");
       },
       {.steps = {{{{"--quiet"}}, "job", {"./job", "kill -PIPE $$"}}}}},

      {"1.1.0"_v,
       "1.1.0"_v,
       "as in 1.0.0, variables for --max-delay and --overdue are ignored",
       [](Comparison& c) {
         if (c.step.has_variable({"--max-delay", "--overdue"}) && c.old.status == exit_with(64) &&
             any_contains(c.old.errors, "not supported as a variable"))
           c.allow_anything();
       },
       {.steps = {{{{"--max-delay", "300", Form::variable}}, "job", {"./job"}}}}},

      {"1.1.0"_v,
       "1.1.0"_v,
       "a failed job stays overdue if its occurrence is forgotten",
       [](Comparison& c) {
         if (c.previous == nullptr || !c.previous->has("--forget")) return;
         const Job* job = c.scenario.job(c.previous->name);
         if (c.previous->has("--schedule") && job != nullptr && job->past == Past::scheduled_failed)
           allow_overdue(c);
       },
       {.oldest = "1.1.0"_v,
        .jobs = {{"job", Past::scheduled_failed, "1.1.0"_v}},
        .steps = {{{{"--forget"}, {"--yes"}, {"--schedule", daily_schedule()}}, "job"},
                  {{{"--history"}}, "job"}}}},
  };
}

/// Where --forget has shown only free slots, it may show the holder that causes its refusal.
inline void allow_holder_outside_slots(Comparison& c) {
  if (c.step.has("--forget") && c.step.has("--slots") && c.now.status == exit_with(75) &&
      any_contains(c.old.output, ": 0 of ") && any_contains(c.now.output, phrase::kHeldBy))
    c.old.output = c.now.output;
}

/// The differences that 1.4.16 has introduced.
inline std::vector<Intended> intended_since_1415() {
  const Step forget{{{"--forget"}, {"--yes"}, {"--slots", "2"}}, "job"};
  return {
      {"1.1.0"_v,
       "1.4.15"_v,
       "as in 1.0.0, --forget with --slots shows a run without a slot",
       allow_holder_outside_slots,
       {.oldest = "1.0.0"_v, .jobs = {{"job", Past::held, "1.0.0"_v}}, .steps = {forget}}},

      {"1.0.0"_v,
       "1.0.0"_v,
       "--forget with --slots also shows a holder that is not in the history",
       [](Comparison& c) {
         const Job* job = c.scenario.job(c.step.name);
         if (job != nullptr && (job->past == Past::foreign_key || job->writer == "0.1.0"_v))
           allow_holder_outside_slots(c);
       },
       {.oldest = "1.0.0"_v, .jobs = {{"job", Past::foreign_key}}, .steps = {forget}}},
  };
}

/// The differences that 1.4.0 has introduced.
inline std::vector<Intended> intended_since_130() {
  return {
      {"1.3.0"_v,
       "1.3.0"_v,
       "as in 1.2.0, a check with --remind does not wait if it lacks the password",
       [](Comparison& c) {
         if (c.scenario.outage && c.scenario.outage->kind == Outage::Kind::no_password &&
             c.step.has("--remind") && c.now.end == End::at_once)
           c.old.end = c.now.end;
       },
       {.oldest = "1.2.0"_v,
        .outage = Outage{Outage::Kind::no_password, Outage::Length::permanent},
        .steps = {{{{"--history"},
                    {"--overdue", "15m"},
                    {"--remind", "12h"},
                    {"--connect-timeout", "10"}}}}}},
  };
}

/// True if --max-delay has passed when `step` starts, or passes during a long outage.
inline bool passes_max_delay(const Step& step) {
  return step.has_value("--max-delay", {kEndsSoon}) ||
         (step.has_value("--schedule", {daily_schedule()}) &&
          step.has_value("--max-delay", {"10m"}));
}

/// The differences that 1.3.0 has introduced.
inline std::vector<Intended> intended_since_120() {
  const Setting long_timeout{"--connect-timeout", "1h"};
  const auto failure = [](const char* name) {
    return Step{{{"--schedule", daily_schedule()}}, name, {"./job", "exit 1"}};
  };
  return {
      {"1.1.0"_v,
       "1.2.0"_v,
       "a scheduled run that fails after a manual success makes the job overdue",
       [](Comparison& c) {
         if (follows_failure_after_success(c)) allow_overdue(c);
       },
       {.oldest = "1.1.0"_v,
        .jobs = {{"a", Past::succeeded, "1.1.0"_v},
                 {"b", Past::recovered, "1.1.0"_v},
                 {"c", Past::id_done, "1.1.0"_v},
                 {"d", Past::succeeded, "1.1.0"_v},
                 {"e", Past::succeeded, "1.1.0"_v},
                 {"f", Past::succeeded, "1.1.0"_v},
                 {"g", Past::succeeded, "1.1.0"_v}},
        .steps = {failure("a"),
                  {{{"--history"}}},
                  failure("b"),
                  {{{"--history"}}, "b"},
                  failure("c"),
                  {{{"--status"}, {"--overdue", "15m", Form::variable}}, "c"},
                  failure("d"),
                  {{{"--history"}, {"--overdue", "15m"}}, "d"},
                  failure("e"),
                  {{{"--history"}, {"--overdue", "15m"}, {"--json"}}, "e"},
                  failure("f"),
                  {{{"--history"}, {"--metrics-file", "metrics.prom"}}, "f"},
                  failure("g"),
                  {{{"--history"}, {"--overdue", "5d"}}, "g"}}}},

      {"1.1.0"_v,
       "1.2.0"_v,
       "--on-error run stops waiting for the servers in time to start COMMAND",
       [](Comparison& c) {
         if (c.step.has_value("--on-error", {"run"}) &&
             c.step.has_value("--max-delay", {kEndsSoon}) && !c.old.ran && c.now.ran &&
             c.now.end == End::at_once)
           c.allow_anything();
       },
       {.oldest = "1.1.0"_v,
        .outage = Outage{},
        .steps = {{{{"--wait", "1h"},
                    {"--on-error", "run"},
                    {"--schedule", kDueNow},
                    {"--max-delay", kEndsSoon}},
                   "job",
                   {"./job"}}}}},

      {"1.1.0"_v,
       "1.2.0"_v,
       "--connect-timeout inf retries without limit",
       [](Comparison& c) {
         if (!c.scenario.outage || !c.step.has_value("--connect-timeout", {"inf"})) return;
         if (c.step.has("--wait") && !c.step.has("--schedule")) return;
         const bool has_given_up = c.has_release_given_up() || c.old.status == exit_with(69);
         if (has_given_up && c.has_outlasted_outage()) return c.allow_anything();

         // A run that is past --max-delay now retries too, but only for the default time.
         if (passes_max_delay(c.step) && c.old.end == End::at_once &&
             c.now.end == End::after_waiting)
           c.old.end = c.now.end;
       },
       {.oldest = "1.1.0"_v,
        .outage = Outage{},
        .steps = {{{{"--connect-timeout", "inf"}}, "job", {"./job"}}}}},

      {"1.2.0"_v,
       "1.2.0"_v,
       "as in 1.1.0, a run with --connect-timeout inf finds a success on a minority of the servers",
       [](Comparison& c) {
         const Job* job = c.scenario.job(c.step.name);
         const bool is_done =
             job != nullptr && (job->past == Past::id_done || job->past == Past::scheduled_done);
         if (c.scenario.outage && c.step.has_value("--connect-timeout", {"inf"}) && is_done &&
             c.has_release_given_up() && c.now.status == exit_with(0) && !c.now.ran)
           c.allow_anything();
       },
       {.oldest = "1.1.0"_v,
        .servers = Servers::three,
        .outage = Outage{.servers = 2},
        .jobs = {{"job", Past::id_done, "1.1.0"_v}},
        .steps = {{{{"--connect-timeout", "inf"}, {"--once-for", "v1"}}, "job", {"./job"}}}}},

      {"1.2.0"_v,
       "1.2.0"_v,
       "a run that does not wait for the lock answers soon after the servers have returned",
       [](Comparison& c) {
         if (c.step.has_occurrence() && !c.step.has_value("--wait", {"1h", "inf"}) &&
             c.old.end == End::still_waiting && c.now.end == End::after_return &&
             c.now.status == exit_with(75))
           c.allow_anything();
       },
       {.oldest = "1.1.0"_v,
        .servers = Servers::three,
        .outage = Outage{.servers = 2},
        .jobs = {{"job", Past::held, "1.1.0"_v}},
        .steps = {{{long_timeout, {"--once-for", "v1"}}, "job", {"./job"}}}}},

      {"1.1.0"_v,
       "1.2.0"_v,
       "a run that is past --max-delay waits for a silent server no longer than by default",
       [](Comparison& c) {
         if (passes_max_delay(c.step) && c.step.has("--connect-timeout") &&
             c.old.end == End::still_waiting && c.now.end == End::after_waiting && !c.now.ran)
           c.allow_anything();
       },
       {.oldest = "1.1.0"_v,
        .outage = Outage{Outage::Kind::silent, Outage::Length::permanent},
        .steps = {{{long_timeout, {"--schedule", daily_schedule()}, {"--max-delay", "10m"}},
                   "job",
                   {"./job"}}}}},
  };
}

/// The longer waits for unavailable servers that 1.2.0 has introduced.
inline std::vector<Intended> intended_for_outages() {
  return {
      {"1.1.0"_v,
       "1.1.0"_v,
       "a run waits for unavailable servers for an explicit --connect-timeout",
       [](Comparison& c) {
         // Without --schedule, -w limits the whole wait.
         if (c.step.has("--schedule")
                 ? c.step.has_value("--connect-timeout", {"1h", "inf"})
                 : c.step.has_value("--connect-timeout", {"1h"}) && !c.step.has("--wait"))
           c.allow_longer_wait();
       },
       {.oldest = "1.1.0"_v,
        .outage = Outage{},
        .steps = {{{{"--connect-timeout", "1h"}}, "job", {"./job"}}}}},

      {"1.1.0"_v,
       "1.1.0"_v,
       "a scheduled run without a fallback waits five minutes for unavailable servers",
       [](Comparison& c) {
         if (c.step.has_value("--schedule", {kDueNow}) &&
             !c.step.has_any({"--connect-timeout", "--on-error"}))
           c.allow_longer_wait();
       },
       {.oldest = "1.1.0"_v,
        .outage = Outage{},
        .steps = {{{{"--schedule", kDueNow}}, "job", {"./job"}}}}},
  };
}

/// The differences in pauses and control commands that 1.2.0 has introduced.
inline std::vector<Intended> intended_for_pauses() {
  const Job missed{"job", Past::scheduled_done, "1.1.0"_v, 3};
  return {
      {"0.1.0"_v,
       "1.1.0"_v,
       "a control command says that no job has the name",
       [](Comparison& c) {
         const Job* job = c.scenario.job(c.step.name);
         const bool is_unknown = job == nullptr || job->past == Past::paused ||
                                 (job->past == Past::foreign_key && c.step.has("--slots")) ||
                                 c.step.has("--prefix") ||
                                 (c.previous != nullptr && c.previous->has("--forget"));
         if (is_unknown && c.step.has_any({"--pause", "--resume", "--break", "--forget"}))
           c.allow_new_error(phrase::kNoSuchJob);
       },
       {.steps = {{{{"--quiet"}, {"--break"}, {"--yes"}}, "job"}}}},

      {"1.0.0"_v,
       "1.1.0"_v,
       "a control command says that it has removed the pause of another host",
       [](Comparison& c) {
         if (c.step.has_any({"--pause", "--resume", "--forget"}))
           c.allow_new_error(" on web2 until ");
       },
       {.oldest = "1.0.0"_v,
        .jobs = {{"job", Past::paused, "1.0.0"_v}},
        .steps = {{{{"--quiet"}, {"--resume"}}, "job"}}}},

      {"1.0.0"_v,
       "1.1.0"_v,
       "a run with -w or --once-for, but without --schedule, says that a pause has refused it",
       [](Comparison& c) {
         if (c.step.is_run() && !c.now.ran && c.step.has_any({"--wait", "--once-for"}) &&
             !c.step.has("--schedule"))
           c.allow_new_error(phrase::kPausedBy);
       },
       {.oldest = "1.0.0"_v,
        .jobs = {{"job", Past::paused, "1.0.0"_v}},
        .steps = {{{{"--quiet"}, {"--wait", "0.3"}}, "job", {"./job"}}}}},

      {"1.1.0"_v,
       "1.1.0"_v,
       "--pause NAME says that it acknowledges a miss or failure",
       [](Comparison& c) {
         const Job* job = c.scenario.job(c.step.name);
         if (c.step.has("--pause") && job != nullptr && job->is_behind())
           c.allow_new_error("this pause acknowledges");
       },
       {.oldest = "1.1.0"_v,
        .jobs = {missed},
        .steps = {{{{"--quiet"}, {"--pause", "1h"}}, "job"}}}},

      {"1.1.0"_v,
       "1.1.0"_v,
       "the times that were missed before a pause are still listed",
       [](Comparison& c) {
         if (c.previous != nullptr && c.previous->has("--pause")) c.allow_new_lines("missed ");
       },
       {.oldest = "1.1.0"_v,
        .jobs = {missed},
        .steps = {{{{"--pause", "1h"}}, "job"}, {{{"--history"}}, "job"}}}},

      {"1.1.0"_v,
       "1.1.0"_v,
       "a job stays overdue during a pause by pattern",
       [](Comparison& c) {
         if (c.previous == nullptr || !c.previous->takes_pattern() || !c.previous->has("--pause"))
           return;
         const auto is_overdue = [](const auto& member) {
           return member.first.ends_with("/overdue") && member.second == "true";
         };
         if (std::ranges::any_of(c.scenario.jobs, &Job::is_behind) &&
             (any_contains(c.now.output, phrase::kOverdueBy) ||
              std::ranges::any_of(c.now.members, is_overdue)))
           c.allow_anything();
       },
       {.oldest = "1.1.0"_v,
        .jobs = {missed},
        .steps = {{{{"--pause", "1h"}}, "*"}, {{{"--history"}, {"--overdue", "15m"}}}}}},
  };
}

/// The differences that 1.1.0 has introduced.
inline std::vector<Intended> intended_since_100() {
  return {
      {"0.1.0"_v,
       "1.0.0"_v,
       "COMMAND is checked before the lock is requested, unless the run would wait",
       [](Comparison& c) {
         // A program that appears during -w has run in the release, and is therefore not covered.
         if (c.old.ran || c.now.ran || !c.step.may_lack_program()) return;
         if (c.old.status != c.now.status && c.now.could_not_execute()) return c.allow_anything();
         for (const char* member :
              {"result/servers", "result/slot", "result/fencing_token", "result/other_attempts"})
           c.allow_members(member);
       },
       {.jobs = {{"job", Past::held}}, .steps = {{{}, "job", {"missing"}}}}},

      {"0.1.0b"_v,
       "1.0.0"_v,
       "a run that cannot execute COMMAND is recorded only for a new job with a free lock",
       [](Comparison& c) {
         if (!c.follows_exec_error() || !c.step.has_any({"--history", "--status", "--forget"}))
           return;
         std::erase_if(c.old.members, [](const auto& m) { return m.first.ends_with("/slot"); });
         const Job* job = c.scenario.job(c.previous->name);
         const bool is_monitored = c.previous->has("--schedule")
                                       ? job != nullptr && job->may_block()
                                       : job != nullptr || c.scenario.holder;
         // With -w, these releases did not record such a run even for a new job.
         if (is_monitored || c.previous->has("--wait")) c.allow_anything();
       },
       {.oldest = "0.1.0b"_v,
        .jobs = {{"job", Past::succeeded, "0.1.0b"_v}},
        .steps = {{{}, "job", {"missing"}}, {{{"--history"}}, "job"}}}},

      {"0.1.0"_v,
       "1.0.0"_v,
       "without a quorum, the data of a minority is not presented as the result",
       [](Comparison& c) {
         if (c.scenario.servers == Servers::two_of_three_down && !c.step.is_run() &&
             c.now.status == exit_with(69))
           c.allow_anything();
       },
       {.servers = Servers::two_of_three_down,
        .jobs = {{"job", Past::paused, "1.0.0"_v}},
        .steps = {{{{"--status"}, {"--json"}}, "job"}}}},

      {"1.0.0"_v,
       "1.0.0"_v,
       "--pause and --resume take a pattern, unless a job has run under it",
       [](Comparison& c) {
         // A pause alone is no proof of a job: 1.0.0 stores one under a pattern, too.
         const Job* job = c.scenario.job(c.step.name);
         const bool has_run = job != nullptr && job->past != Past::paused &&
                              job->past != Past::foreign_key && !c.step.has("--prefix");
         if (c.step.takes_pattern() && !has_run) c.allow_anything();
       },
       {.oldest = "1.0.0"_v,
        .jobs = {{"reports", Past::succeeded, "1.0.0"_v}},
        .steps = {{{{"--pause", "1h"}}, "report?"}}}},

      {"0.1.0b"_v,
       "1.0.0"_v,
       "--history with --metrics-file writes that file instead of a table",
       [](Comparison& c) {
         const auto is_argument = [](const Setting& s) { return !s.is_preset(); };
         if (c.step.has("--history") && c.step.has({"--metrics-file"}, is_argument) &&
             c.now.output.empty())
           c.old.output.clear();
       },
       {.oldest = "0.1.0b"_v,
        .jobs = {{"job", Past::succeeded, "0.1.0b"_v}},
        .steps = {{{{"--history"}, {"--metrics-file", "metrics.prom"}}}}}},

      {"0.1.0"_v,
       "1.0.0"_v,
       "-q no longer hides a signal, except SIGPIPE without an occurrence",
       [](Comparison& c) {
         c.allow_new_error(phrase::kTerminatedBy + "SIGTERM");
         if (c.step.has_occurrence()) c.allow_new_error(phrase::kTerminatedBy + "SIGPIPE");
       },
       {.steps = {{{{"--quiet"}}, "job", {"./job", "kill $$"}}}}},

      {"0.1.0"_v,
       "1.0.0"_v,
       "-q no longer hides that --max-run has stopped COMMAND",
       [](Comparison& c) {
         if (c.now.status == exit_with(124)) c.allow_new_error("(--max-run): stopping");
       },
       {.steps = {{{{"--quiet"}, {"--max-run", "0.1"}}, "job", {"sleep", "15"}}}}},

      {"0.1.0"_v,
       "1.0.0"_v,
       "-q no longer hides an unknown variable",
       [](Comparison& c) {
         if (c.step.has_variable({"--tll", "--timeout", "--max-delay", "--overdue"}))
           c.allow_new_error(phrase::kUnknownVariable);
       },
       {.steps = {{{{"--quiet"}, {"--tll", "1m", Form::variable}}, "job", {"./job"}}}}},

      {"1.0.0"_v,
       "1.0.0"_v,
       "-q no longer hides that --resume has not reached a server",
       [](Comparison& c) {
         if (c.scenario.servers == Servers::one_of_three_down) c.allow_new_error("repeat --resume");
       },
       {.oldest = "1.0.0"_v,
        .servers = Servers::one_of_three_down,
        .jobs = {{"job", Past::succeeded, "1.0.0"_v}},
        .steps = {{{{"--quiet"}, {"--resume"}}, "job"}}}},

      {"0.1.0b"_v,
       "1.0.0"_v,
       "a run reports that the previous one has died",
       [](Comparison& c) {
         const Job* job = c.scenario.job(c.step.name);
         if (job != nullptr && job->has_died()) c.allow_new_error(phrase::kRecordedNoResult);
       },
       {.oldest = "0.1.0b"_v,
        .jobs = {{"job", Past::held, "1.0.0"_v, 3}},
        .steps = {{{{"--quiet"}}, "job", {"./job"}}}}},

      {"1.0.0"_v,
       "1.0.0"_v,
       "a skipped occurrence is reported once, and listed in the history",
       [](Comparison& c) {
         if (c.step.has_occurrence() && !c.now.ran) c.allow_new_error(phrase::kWasSkipped + ": ");
         if (c.previous == nullptr || !c.previous->has_occurrence()) return;
         if (c.step.has_occurrence()) c.allow_removed_error("has no TTL");
         // The new row can also add a heading or a column.
         if (any_contains(c.now.output, "  skipped: ")) c.old.output = c.now.output;
       },
       {.oldest = "1.0.0"_v,
        .jobs = {{"job", Past::held, "1.0.0"_v}},
        .steps = {{{{"--quiet"}, {"--once-for", "v1"}}, "job", {"./job"}}}}},

      {"1.0.0"_v,
       "1.0.0"_v,
       "--status and --history show the schedule, and overdue and missed times",
       [](Comparison& c) {
         if (c.previous == nullptr || !c.previous->has("--schedule")) return;
         for (const char* phrase : {"schedule '", "; due now", "missed ", "due time unknown: "})
           c.allow_new_lines(phrase);
         c.allow_new_ending("; " + phrase::kOverdueBy);
         c.allow_new_ending("; due time unknown");
       },
       {.oldest = "1.0.0"_v,
        .steps = {{{{"--schedule", daily_schedule()}}, "job", {"./job"}},
                  {{{"--status"}}, "job"}}}},

      {"1.0.0"_v,
       "1.0.0"_v,
       "the runs of a scheduled job are known for 400 days instead of 90",
       [](Comparison& c) {
         if (c.previous == nullptr || !c.previous->has("--schedule")) return;
         const Job* job = c.scenario.job(c.previous->name);
         if (job != nullptr && job->days_ago > 90 && job->has_record() &&
             c.step.has_any({"--history", "--status"}))
           c.allow_anything();
       },
       {.oldest = "1.0.0"_v,
        .jobs = {{"job", Past::scheduled_done, "1.0.0"_v, 100}},
        .steps = {{{{"--schedule", daily_schedule()}}, "job", {"./job", "exit 1"}},
                  {{{"--history"}, {"--json"}}, "job"}}}},

      {"1.0.0"_v,
       "1.0.0"_v,
       "--history lists a scheduled job even if each of its runs was refused",
       [](Comparison& c) {
         if (c.previous == nullptr || !c.previous->has("--schedule")) return;
         const Job* job = c.scenario.job(c.previous->name);
         if (job != nullptr && job->past == Past::foreign_key && c.step.has("--history"))
           c.allow_anything();
       },
       {.oldest = "1.0.0"_v,
        .jobs = {{"job", Past::foreign_key}},
        .steps = {{{{"--schedule", daily_schedule()}}, "job", {"./job"}}, {{{"--history"}}}}}},

      {"1.0.0"_v,
       "1.0.0"_v,
       "with --slots, --list no longer omits the occurrence of a holder without a slot",
       [](Comparison& c) {
         if (c.step.has("--list") && c.step.has("--slots") &&
             !any_contains(c.old.output, "OCCURRENCE") && any_contains(c.now.output, "OCCURRENCE"))
           c.old.output = c.now.output;
       },
       {.oldest = "1.0.0"_v,
        .jobs = {{"job", Past::scheduled_held, "1.0.0"_v}},
        .steps = {{{{"--list"}, {"--slots", "2", Form::variable}}}}}},

      {"1.0.0"_v,
       "1.0.0"_v,
       "--status shows a pause that only some servers store",
       [](Comparison& c) {
         if (c.scenario.servers == Servers::one_of_three_empty)
           c.allow_new_lines("a pause is stored on");
       },
       {.oldest = "1.0.0"_v,
        .servers = Servers::one_of_three_empty,
        .jobs = {{"job", Past::paused, "1.0.0"_v}},
        .steps = {{{{"--status"}}, "job"}}}},

      {"0.1.0b"_v,
       "1.0.0"_v,
       "--status shows the last failure",
       [](Comparison& c) {
         if (c.step.has("--status")) c.allow_new_lines(": last failure ");
       },
       {.oldest = "0.1.0b"_v,
        .jobs = {{"job", Past::recovered, "0.1.0b"_v}},
        .steps = {{{{"--status"}}, "job"}}}},

      {"1.0.0"_v,
       "1.0.0"_v,
       "the history shows who has broken a lock",
       [](Comparison& c) {
         for (std::string& line : c.now.output) {
           const std::size_t at = line.find("--break by ");
           if (at != std::string::npos) line.replace(at, line.find(';', at) - at, "--break");
         }
       },
       {.oldest = "1.0.0"_v,
        .jobs = {{"job", Past::held, "1.0.0"_v}},
        .steps = {{{{"--break"}, {"--yes"}}, "job"}, {{{"--history"}}, "job"}}}},
  };
}

/// The differences that 1.0.0 and the second build of 0.1.0 have introduced. CHANGELOG.md omits
/// some of them, but undoing those would break the later releases.
inline std::vector<Intended> intended_since_010() {
  return {
      {"0.1.0"_v,
       "0.1.0b"_v,
       "--status and --break notice held slots without --slots",
       [](Comparison& c) {
         const Job* job = c.scenario.job(c.step.name);
         if (job != nullptr && job->past == Past::slot_held && !job->has_died() &&
             c.step.has_any({"--status", "--break"}) && !c.step.has("--slots") &&
             c.old.status == exit_with(0))
           c.allow_anything();
       },
       {.jobs = {{"job", Past::slot_held, "0.1.0b"_v}}, .steps = {{{{"--status"}}, "job"}}}},

      {"0.1.0"_v,
       "0.1.0b"_v,
       "--status also shows a held slot if the lock itself is taken",
       [](Comparison& c) {
         const Job* job = c.scenario.job(c.step.name);
         if (job == nullptr || job->past != Past::slot_held || !c.step.has("--status")) return;
         c.allow_new_lines(": 1 slot held");
         c.allow_new_lines("#<slot>  " + phrase::kHeldBy);
       },
       {.jobs = {{"job", Past::slot_held, "0.1.0b"_v}},
        .steps = {{{{"--min-hold", "2h"}}, "job", {"./job"}}, {{{"--status"}}, "job"}}}},

      {"0.1.0b"_v,
       "0.1.0b"_v,
       "the history shows that a lock was broken",
       [](Comparison& c) {
         if (c.previous == nullptr || !c.previous->has("--break")) return;
         for (auto& [path, value] : c.old.members) {
           const std::string run = path.substr(0, path.rfind('/'));
           const bool is_result = path == run + "/outcome" || path == run + "/lost_lock";
           if (is_result && c.now.value(run + "/outcome") == "\"broken\"")
             value = c.now.value(path);
         }
       },
       {.oldest = "0.1.0b"_v,
        .jobs = {{"job", Past::held, "0.1.0b"_v}},
        .steps = {{{{"--break"}, {"--yes"}}, "job"}, {{{"--history"}, {"--json"}}, "job"}}}},

      {"0.1.0b"_v,
       "0.1.0b"_v,
       "the runs in a slot belong to its job; this release also listed it as a job",
       [](Comparison& c) {
         const auto is_slot = [](const auto& member) {
           return member.first.ends_with("/name") && contains(member.second, "#<slot>");
         };
         if (c.step.has("--history") &&
             (any_contains(c.old.output, "#<slot>") || std::ranges::any_of(c.old.members, is_slot)))
           c.allow_anything();
       },
       {.oldest = "0.1.0b"_v,
        .jobs = {{"job", Past::slot_held, "0.1.0b"_v}},
        .steps = {{{}, "job", {"./job"}}, {{{"--history"}}}}}},

      {"0.1.0b"_v,
       "0.1.0b"_v,
       "a run that is missing from the history is also noticed in a slot",
       [](Comparison& c) {
         const auto is_unrecorded = [](const Job& job) {
           return job.past == Past::slot_held && job.writer == "0.1.0"_v;
         };
         if (c.step.has_any({"--status", "--history"}) &&
             std::ranges::any_of(c.scenario.jobs, is_unrecorded))
           c.allow_anything();
       },
       {.oldest = "0.1.0b"_v,
        .jobs = {{"job", Past::slot_held, "0.1.0"_v, 3}},
        .steps = {{{{"--status"}}, "job"}}}},

      {"0.1.0"_v,
       "0.1.0b"_v,
       "a variable for --once-for or --attempts is refused, because it would repeat a job",
       [](Comparison& c) {
         if (c.step.has_variable({"--once-for", "--attempts"}) && c.now.status == exit_with(64) &&
             c.reports("not supported as a variable"))
           c.allow_anything();
       },
       {.steps = {{{{"--once-for", "v1", Form::variable}}, "job", {"./job"}}}}},

      {"0.1.0"_v,
       "0.1.0b"_v,
       "several mistakes in the settings are found in another order",
       [](Comparison& c) {
         const auto is_rejected = [](const Observation& seen) {
           return !seen.ran && (seen.status == exit_with(64) || seen.status == exit_with(78));
         };
         if (c.step.settings.size() > 1 && is_rejected(c.old) && is_rejected(c.now))
           c.old.status = c.now.status;
       },
       {.steps = {{{{"--kill-after", "1h"}, {"--leftover", "x"}}, "job", {"./job"}}}}},

      {"0.1.0"_v,
       "0.1.0"_v,
       "-q hides that a minority of the servers is unavailable",
       [](Comparison& c) {
         if (c.scenario.servers == Servers::one_of_three_down)
           c.allow_removed_error("connection refused");
       },
       {.servers = Servers::one_of_three_down, .steps = {{{{"--quiet"}, {"--list"}}}}}},

      {"0.1.0"_v,
       "0.1.0"_v,
       "--node-timeout 0 is a usage error instead of a timeout of every request",
       [](Comparison& c) {
         if (c.step.has({"--node-timeout"}, [](const Setting& s) { return s.value == "0"; }) &&
             c.reports("greater than 0"))
           c.allow_anything();
       },
       {.steps = {{{{"--node-timeout", "0"}}, "job", {"./job"}}}}},

      {"0.1.0"_v,
       "0.1.0"_v,
       "like a run, --check exits with 77 if the password command fails",
       [](Comparison& c) {
         if (c.step.has("--check") && c.step.has_value("--password-command", {"false"}) &&
             c.old.status == exit_with(69) && c.now.status == exit_with(77))
           c.old.status = c.now.status;
       },
       {.steps = {{{{"--check"}, {"--password-command", "false"}}}}}},

      {"0.1.0"_v,
       "0.1.0"_v,
       "--within was added, and has a variable",
       [](Comparison& c) {
         if (c.step.has_variable({"--within"}) && c.reports("requires --history"))
           c.allow_anything();
       },
       {.steps = {{{{"--within", "1h", Form::variable}}, "job", {"./job"}}}}},

      {"0.1.0"_v,
       "0.1.0"_v,
       "--status shows the last run and the last failure",
       [](Comparison& c) {
         if (!c.step.has("--status")) return;
         c.allow_new_lines(": " + phrase::kLastRun);
         c.allow_new_lines(": last failure ");
       },
       {.steps = {{{}, "job", {"./job"}}, {{{"--status"}}, "job"}}}},

      {"0.1.0"_v,
       "0.1.0"_v,
       "-q no longer hides a key without a TTL, which blocks the job for ever",
       [](Comparison& c) { c.allow_new_error("has no TTL"); },
       {.jobs = {{"job", Past::foreign_key}}, .steps = {{{{"--quiet"}}, "job", {"./job"}}}}},

      // This entry is the last, because it applies to the lines that the others have left.
      {"0.1.0"_v,
       "0.1.0b"_v,
       "messages are reworded; each line still begins with the same word",
       [](Comparison& c) {
         const auto first_word = [](const std::string& line) {
           return line.substr(0, line.find(' ', line.find_first_not_of(' ')));
         };
         if (!c.step.is_run() &&
             std::ranges::equal(c.old.output, c.now.output, {}, first_word, first_word))
           c.old.output = c.now.output;
         for (auto& [path, value] : c.old.members) {
           if (path.ends_with("/reason") || path.ends_with("/problem")) value = c.now.value(path);
         }
       },
       {.jobs = {{"job", Past::held}}, .steps = {{{{"--break"}, {"--yes"}}, "job"}}}},
  };
}

inline std::vector<Intended> intended_differences() {
  std::vector<Intended> all;
  for (const auto& part :
       {intended_since_1415(), intended_since_130(), intended_since_120(), intended_since_110(),
        intended_for_outages(), intended_for_pauses(), intended_since_100(), intended_since_010()})
    all.insert(all.end(), part.begin(), part.end());
  return all;
}

}  // namespace redlock::test::differential
