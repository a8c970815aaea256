#include "inspect/history_report.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstring>
#include <optional>

#include "base/assert.h"
#include "base/duration.h"
#include "base/json.h"
#include "base/printable.h"
#include "os/signal_name.h"
#include "report/format.h"
#include "report/holder_text.h"
#include "report/occurrence_text.h"

namespace redlock::inspect {
namespace {

using Row = std::vector<std::string>;

std::string result_of(const JobRun& run) {
  const int value = run.value.value_or(0);
  const std::string lost = run.lost_lock ? ", after the lock was lost" : "";
  if (run.forwarded_signal != 0)
    return fmt::format("ok, after {}{}", os::signal_name(run.forwarded_signal), lost);
  if (run.outcome == "success") return "ok" + lost;
  if (run.outcome == "failure") return fmt::format("exit status {}{}", value, lost);
  if (run.outcome == "killed") return fmt::format("killed by {}{}", os::signal_name(value), lost);
  if (run.outcome == "not_started") return fmt::format("not started: {}", std::strerror(value));
  if (run.outcome == "max_run") return "stopped by --max-run" + lost;
  if (run.outcome == "lost") return "stopped: lease lost, or guard killed";
  if (run.outcome == "survivors") return "stopped, but some processes could not be killed";
  if (run.outcome == "broken") return "lock removed with --break; no end recorded";
  if (run.outcome == "unknown") return "no end recorded: possible host or network failure";
  if (run.outcome == "unrecorded") return "not recorded";
  return run.outcome;
}

bool has_occurrence(const JobRun& run) {
  return !run.occurrence.empty();
}

Row cells_of(const JobRun& run) {
  std::string took = run.took ? format_duration(*run.took) : "-";
  if (run.outcome == "running") took = format_duration(run.age);
  return {report::local_time(run.started), run.origin.host.empty() ? "-" : run.origin.host, took,
          report::printable_occurrence(run.occurrence), result_of(run)};
}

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
    case store::Notice::Kind::other:
      break;
  }
  RR_UNREACHABLE();
}

Row cells_of(const store::Notice& notice) {
  return {report::local_time(notice.time), printable(notice.host), "-",
          report::printable_occurrence(notice.subject), "skipped: " + reason_of(notice)};
}

std::string json_of(const store::Notice& notice) {
  return JsonObject()
      .text("time", report::utc_time(notice.time))
      .text("host", notice.host)
      .text("occurrence", notice.subject)
      .text("reason", store::name_of(notice.kind))
      .text("message", reason_of(notice))
      .done();
}

const JobRun* last_end(const JobHistory& job) {
  const auto found = std::find_if(job.runs.begin(), job.runs.end(),
                                  [](const JobRun& run) { return run.outcome != "running"; });
  return found == job.runs.end() ? nullptr : &*found;
}

std::string json_of(const JobRun& run) {
  const auto value_if = [&run](bool matters) {
    return matters ? std::optional<std::int64_t>(run.value.value_or(0)) : std::nullopt;
  };
  const bool exited = run.outcome == "success" || run.outcome == "failure";
  JsonObject object;
  object.text("started", report::utc_time(run.started));
  if (run.origin.host.empty()) {
    object.json("host", "null").json("pid", "null");
  } else {
    object.text("host", run.origin.host).number("pid", run.origin.pid);
  }
  if (run.slot > 0) object.number("slot", run.slot);
  if (has_occurrence(run)) object.text("occurrence", run.occurrence);
  if (run.forwarded_signal != 0) object.number("forwarded_signal", run.forwarded_signal);
  return object.number("took_ms", run.took ? std::optional(run.took->ms()) : std::nullopt)
      .text("outcome", run.outcome)
      .number("exit_status", value_if(exited))
      .number("signal", value_if(run.outcome == "killed"))
      .flag("lost_lock", run.lost_lock || run.outcome == "lost" || run.outcome == "broken")
      .done();
}

/// When the last success ended, in seconds since the epoch.
std::optional<std::int64_t> last_success(const JobHistory& job, std::int64_t now) {
  if (!job.success_age) return std::nullopt;
  const JobRun* last = nullptr;
  for (const JobRun& run : job.runs) {
    const bool later = run.outcome == "success" && (last == nullptr || run.age < last->age);
    if (later) last = &run;
  }
  // Independent of `now`, so rounding cannot change the value between invocations.
  if (last != nullptr) return last->started + last->took.value_or(Duration()).ms() / 1000;
  return now - job.success_age->ms() / 1000;
}

}  // namespace

std::string runs_text(const NamedHistory& one) {
  const JobHistory& job = one.job;
  SparseTable table({"STARTED", "HOST", "TOOK", "OCCURRENCE", "RESULT"});
  auto skipped = one.skipped.begin();
  for (const JobRun& run : job.runs) {
    for (; skipped != one.skipped.end() && skipped->time >= run.started; ++skipped)
      table.add(cells_of(*skipped));
    table.add(cells_of(run));
  }
  for (; skipped != one.skipped.end(); ++skipped) table.add(cells_of(*skipped));
  std::string text = table.take_text();
  if (job.success_age && std::ranges::count(job.runs, "success", &JobRun::outcome) == 0)
    text += fmt::format("last success {} ago\n", format_duration(*job.success_age));
  if (one.pause) text += report::pause_text(one.pause->origin, one.pause->remaining) + '\n';
  return text;
}

SparseTable jobs_table() {
  return SparseTable({"NAME", "STARTED", "HOST", "TOOK", "OCCURRENCE", "RESULT"});
}

void add_job_row(SparseTable& table, const NamedHistory& one) {
  Row row{"-", "-", "-", "", one.incomplete ? "unknown" : "no runs recorded"};
  if (!one.job.runs.empty()) row = cells_of(one.job.runs.front());
  if (one.incomplete) row.back() += " (incomplete)";
  if (one.pause) row.back() += "; " + report::pause_text(one.pause->origin, one.pause->remaining);
  row.insert(row.begin(), printable(one.name));
  row.shrink_to_fit();
  table.add(std::move(row));
}

std::string last_end_text(const JobHistory& job) {
  const JobRun* const run = last_end(job);
  if (run == nullptr) return "";
  const std::string where = run->origin.host.empty() ? "" : " on " + run->origin.host;
  const std::string took = run->took ? " for " + format_duration(*run->took) : "";
  return fmt::format("last run {}{}{}: {}", report::local_time(run->started), where, took,
                     result_of(*run));
}

std::string success_text(const NamedHistory& one, Duration within) {
  const std::optional<Duration>& age = one.job.success_age;
  const Succeeded result = has_succeeded(one.job, within);
  const std::string name = printable(one.name) + ": ";
  const std::string pause =
      one.pause ? "; " + report::pause_text(one.pause->origin, one.pause->remaining) : "";
  if (result == Succeeded::yes) {
    return name + fmt::format("succeeded {} ago", format_duration(*age)) + pause;
  }
  std::vector<std::string> facts;
  if (result == Succeeded::unknown) {
    facts.emplace_back("unknown: the last run was not recorded");
  } else if (age) {
    facts.push_back(fmt::format("no success in the last {} (last success {} ago)",
                                format_duration(within), format_duration(*age)));
  } else {
    facts.emplace_back("no success recorded");
  }
  const auto running = std::ranges::find(one.job.runs, "running", &JobRun::outcome);
  if (running != one.job.runs.end()) {
    facts.push_back(
        fmt::format("running on {} for {}", running->origin.host, format_duration(running->age)));
  }
  if (const std::string last = last_end_text(one.job); !last.empty()) facts.push_back(last);
  std::string text = name + facts.front();
  for (std::size_t i = 1; i < facts.size(); ++i) text += "; " + facts[i];
  return text + pause;
}

std::string history_json(const NamedHistory& one, std::int64_t now) {
  std::vector<std::string> runs;
  runs.reserve(one.job.runs.size());
  for (const JobRun& run : one.job.runs) runs.push_back(json_of(run));
  const std::optional<std::int64_t> success = last_success(one.job, now);
  JsonObject object;
  object.text("name", one.name)
      .text("key", one.key.get())
      .json("last_success", success ? json_string(report::utc_time(*success)) : "null")
      .json("runs", json_array(runs));
  std::vector<std::string> skipped;
  skipped.reserve(one.skipped.size());
  for (const store::Notice& notice : one.skipped) skipped.push_back(json_of(notice));
  if (!skipped.empty()) object.json("skipped", json_array(skipped));
  if (!one.record_problem.text.empty()) object.text("occurrence_problem", one.record_problem.text);
  if (one.pause) object.json("pause", report::pause_json(one.pause->origin, one.pause->remaining));
  if (one.incomplete) object.flag("incomplete", true);
  return object.done();
}

std::string last_end_json(const JobHistory& job) {
  const JobRun* const run = last_end(job);
  return run == nullptr ? "null" : json_of(*run);
}

}  // namespace redlock::inspect
