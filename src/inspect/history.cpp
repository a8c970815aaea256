// --history and --within: the last runs of one job, or all jobs with their last run.
#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "base/assert.h"
#include "base/duration.h"
#include "base/printable.h"
#include "config/exit_code.h"
#include "inspect/actions.h"
#include "inspect/find_jobs.h"
#include "inspect/job_json.h"
#include "inspect/job_text.h"
#include "inspect/output.h"
#include "os/clock.h"
#include "report/format.h"
#include "report/occurrence_text.h"

namespace redlock::inspect {
namespace {

using Row = std::vector<std::string>;

constexpr ReadPlan kHistoryPlan{.history = ReadPlan::History::required, .waiters = false};

std::string reason_of(const store::Notice& notice) {
  const std::optional<store::Holder> run = store::parse_holder(notice.detail);
  const std::string host = run ? run->host : "an unknown host";
  switch (notice.kind) {
    case store::Notice::Kind::held:
      if (!run) return "lock held by another client";
      return fmt::format("lock {} by {} (pid {}) since {}", run->finished ? "retained" : "held",
                         host, run->pid, report::local_time(run->since));
    case store::Notice::Kind::other_schedule:
      return fmt::format("started under a different schedule, '{}'", printable(notice.detail));
    case store::Notice::Kind::wrong_clock:
      return fmt::format("done too early, because the clock of {} was ahead", host);
    case store::Notice::Kind::dialect:
      return fmt::format("the scheduler reads '{}' differently", printable(notice.detail));
    case store::Notice::Kind::late:
      return fmt::format("not started within {} (--max-delay)", printable(notice.detail));
    case store::Notice::Kind::other:
      break;
  }
  RR_UNREACHABLE();
}

Row cells_of(const Run& run) {
  std::string took = run.took ? format_duration(*run.took) : "-";
  if (run.is_running()) took = format_duration(run.age);
  return {report::local_time(run.started), run.origin.host.empty() ? "-" : run.origin.host, took,
          report::printable_occurrence(run.occurrence), result_text(run)};
}

Row cells_of(const store::Notice& notice) {
  return {report::local_time(notice.time), printable(notice.host), "-",
          report::printable_occurrence(notice.subject), "skipped: " + reason_of(notice)};
}

/// The last run and the pause.
Row cells_of(const Job& job) {
  const RunHistory& history = job.history;
  Row row{"-", "-", "-", "", history.is_complete ? "no runs recorded" : "unknown"};
  if (!history.runs.empty()) row = cells_of(history.runs.front());
  if (!history.is_complete) row.back() += " (incomplete)";
  if (job.pause) row.back() += "; " + pause_text(job);
  row.insert(row.begin(), printable(job.name));
  row.shrink_to_fit();
  return row;
}

/// A table of the runs, followed by the last success if that is older, and the pause.
std::string runs_text(const Job& job) {
  const RunHistory& history = job.history;
  SparseTable table({"STARTED", "HOST", "TOOK", "OCCURRENCE", "RESULT"});
  auto skipped = history.skipped.begin();
  for (const Run& run : history.runs) {
    for (; skipped != history.skipped.end() && skipped->time >= run.started; ++skipped)
      table.add(cells_of(*skipped));
    table.add(cells_of(run));
  }
  for (; skipped != history.skipped.end(); ++skipped) table.add(cells_of(*skipped));
  std::string text = table.take_text();
  if (history.success_age && std::ranges::none_of(history.runs, &Run::is_success))
    text += fmt::format("last success {} ago\n", format_duration(*history.success_age));
  return job.pause ? text + pause_text(job) + '\n' : text;
}

std::string notice_json(const store::Notice& notice) {
  return JsonObject()
      .text("time", report::utc_time(notice.time))
      .text("host", notice.host)
      .text("occurrence", notice.subject)
      .text("reason", store::name_of(notice.kind))
      .text("message", reason_of(notice))
      .done();
}

/// When the last success ended, in seconds since the epoch. There must be one.
std::int64_t last_success_time(const RunHistory& history) {
  // The time of a listed run does not depend on our clock, so rounding cannot change it between
  // invocations.
  for (const Run& run : history.runs) {
    if (run.is_success() && run.age == history.success_age)
      return run.started + run.took.value_or(Duration()).ms() / 1000;
  }
  return os::wall_ms() / 1000 - history.success_age->ms() / 1000;
}

std::string history_json(const Job& job, bool is_complete) {
  const RunHistory& history = job.history;
  std::vector<std::string> runs;
  runs.reserve(history.runs.size());
  for (const Run& run : history.runs) runs.push_back(run_json(run).done());
  std::vector<std::string> skipped;
  skipped.reserve(history.skipped.size());
  for (const store::Notice& notice : history.skipped) skipped.push_back(notice_json(notice));
  const std::string last_success =
      history.success_age ? json_string(report::utc_time(last_success_time(history))) : "null";
  JsonObject object = job_json(job.name, job.key);
  object.json("last_success", last_success).json("runs", json_array(runs));
  if (!skipped.empty()) object.json("skipped", json_array(skipped));
  if (job.record_problem) object.text("occurrence_problem", job.record_problem->text());
  add_pause(object, job);
  if (!is_complete) object.flag("incomplete", true);
  return object.done();
}

/// Whether there was a success `within` this time, and what happened instead.
std::string success_text(const RunHistory& history, Duration within) {
  const std::optional<Duration>& age = history.success_age;
  const Answer succeeded = history.has_succeeded(within);
  if (succeeded == Answer::yes) return fmt::format("succeeded {} ago", format_duration(*age));
  std::string text = "no success recorded";
  if (history.unconfirmed_success_age && *history.unconfirmed_success_age <= within) {
    text = "unknown: the servers disagree about the last success";
  } else if (succeeded == Answer::unknown) {
    text = "unknown: the last run was not recorded";
  } else if (age) {
    text = fmt::format("no success in the last {} (last success {} ago)", format_duration(within),
                       format_duration(*age));
  }
  const auto running = std::ranges::find_if(history.runs, &Run::is_running);
  if (running != history.runs.end()) {
    text +=
        fmt::format("; running on {} for {}", running->origin.host, format_duration(running->age));
  }
  const std::string last = last_run_text(history);
  return last.empty() ? text : text + "; " + last;
}

/// Empty for an incomplete job, because a server error must not be presented as a missing success.
std::string within_line(const config::Config& config, const Job& job) {
  const Duration within = *config.inspect.within;
  // -q prints only the jobs without a recent success.
  const bool is_quiet = config.output.log_level == LogLevel::error;
  if (!job.history.is_complete || (is_quiet && job.history.has_succeeded(within) == Answer::yes))
    return "";
  return printable(job.name) + ": " + success_text(job.history, within) +
         (job.pause ? "; " + pause_text(job) : "") + '\n';
}

/// `answers` has those of all jobs.
int within_status(const std::set<Answer>& answers) {
  if (answers.empty() || answers.contains(Answer::no)) return 1;
  return answers.contains(Answer::unknown) ? config::kExitUnavailable : 0;
}

/// The output includes the pause, but the answer to --within does not depend on it.
bool is_decided(const config::Config& config, const Job& job) {
  return job.history.is_complete && (config.inspect.within || !job.is_pause_unknown);
}

int show_one_job(const config::Config& config, client::BatchClient& client, Log& log) {
  const std::optional<Duration>& within = config.inspect.within;
  const Job job = read_job(config, client, kHistoryPlan);
  warn_about_record(job, log);
  if (config.output.json) {
    print(history_json(job, job.history.is_complete) + '\n');
  } else {
    print(within ? within_line(config, job) : runs_text(job));
  }
  if (const int code = report_result(config, job.problems, is_decided(config, job), log); code != 0)
    return code;
  if (within) return within_status({job.history.has_succeeded(*within)});
  if (job.history.runs.empty() && !config.output.json) log.warning("no runs recorded");
  return 0;
}

int show_all_jobs(const config::Config& config, client::BatchClient& client, Log& log) {
  const std::optional<Duration>& within = config.inspect.within;
  SparseTable table({"NAME", "STARTED", "HOST", "TOOK", "OCCURRENCE", "RESULT"});
  JsonArrayPrinter array;
  std::string lines;
  std::set<Answer> answers;
  const auto show = [&](Job& job, bool may_miss_jobs) {
    // The runs of a slot are listed with its job.
    if (job.is_slot) job.history = {.is_complete = job.history.is_complete};
    // A pause alone does not make a name subject to --within.
    if (job.history.runs.empty() && job.history.is_complete && (!job.pause || within))
      return is_decided(config, job);
    warn_about_record(job, log);
    answers.insert(job.history.has_succeeded(within.value_or(Duration::infinite())));
    if (config.output.json) {
      array.add(history_json(job, job.history.is_complete && !may_miss_jobs));
    } else if (within) {
      lines += within_line(config, job);
    } else {
      table.add(cells_of(job));
    }
    return is_decided(config, job);
  };
  const ListingResult listing = find_jobs(config, client, kHistoryPlan, log, show);
  if (config.output.json) array.finish();
  print(within ? lines : table.take_text());
  if (const int code = report_result(config, listing.problems, listing.is_complete, log); code != 0)
    return code;
  if (answers.empty() && !config.output.json) {
    const std::string& glob = config.inspect.glob;
    // For monitoring, a job without runs counts as failed.
    log.write(within ? LogLevel::error : LogLevel::warning,
              glob == "*"
                  ? "no runs recorded"
                  : fmt::format("no runs recorded for jobs matching '{}'", printable(glob)));
  }
  return within ? within_status(answers) : 0;
}

}  // namespace

int show_history(const config::Config& config, client::BatchClient& client, Log& log) {
  const std::optional<Duration>& within = config.inspect.within;
  if (within && *within > store::kHistoryTtl && !within->is_infinite()) {
    log.warning(
        "--within exceeds the 90 days for which a history is kept after the last run; a job that "
        "has not run for longer has no recorded success, and matches no pattern");
  }
  return config.lock.name.get().empty() ? show_all_jobs(config, client, log)
                                        : show_one_job(config, client, log);
}

}  // namespace redlock::inspect
