// --acknowledge: ends the alarm for the failures and missed times that a scheduled job has had.
#include <fmt/format.h>

#include <optional>
#include <string>

#include "admin/actions.h"
#include "admin/job_name.h"
#include "admin/own_origin.h"
#include "admin/write_pipeline.h"
#include "base/wall_time.h"
#include "config/exit_code.h"
#include "inspect/job_json.h"
#include "inspect/job_text.h"
#include "inspect/output.h"
#include "job/acknowledgment.h"
#include "job/read_job.h"
#include "os/clock.h"

namespace redlock::admin {
namespace {

constexpr int kExitNoSchedule = 1;

class AcknowledgeUpdate : public WritePipeline {
 public:
  AcknowledgeUpdate(const config::Config& config, const store::Acknowledgment& mark,
                    std::size_t /*index*/)
      : WritePipeline(config) {
    update(store::acknowledge_command(config.lock.key, mark));
  }
};

struct AcknowledgeResult {
  int code = 0;
  /// A quorum has stored the mark.
  bool is_acknowledged = false;
};

int reject_unscheduled_job(const job::Job& job, Log& log) {
  if (!report_unknown_name(job, log)) {
    log.error(
        "no run with --schedule is recorded, so there is nothing to acknowledge; only a success "
        "ends an alarm of --within");
  }
  return kExitNoSchedule;
}

/// Stores the mark for `job`, which was read after `read_at`, if it needs one. Logs any failure.
AcknowledgeResult store_acknowledgment(const config::Config& config, client::BatchClient& client,
                                       const job::Job& job, WallTime read_at, Log& log) {
  // A server with an invalid record counts as failed, although the script returns no error.
  job::Problems problems = job.problems;
  job::add_new_problems(problems, job.record_problems);

  const bool is_known = job.history.is_complete && !job.is_schedule_unknown;
  const auto mark = is_known ? job::acknowledgment_of(job, read_at) : std::nullopt;
  if (mark && !job::covers_last_failure(*mark, job)) {
    log.error(
        "a run has started right after the last failure, and would be acknowledged too; repeat "
        "--acknowledge when --status shows no holder");
    return {config::kExitHeld};
  }

  // Without a new mark, the previous one is stored again, because only a minority may have it.
  store::Acknowledgment stored = mark.value_or(job.acknowledged);
  if (mark) stored.origin = own_origin(config);
  if (is_known && stored != store::Acknowledgment()) {
    const auto updates = client.query<AcknowledgeUpdate>(client::Scope::update, config, stored);
    job::add_new_problems(problems, job::problems_of(updates));
  }

  const bool has_succeeded = is_known && job::has_quorum(problems, job.server_count());
  const int code = job::report_problems(problems, job.server_count(), has_succeeded, log);
  if (code != 0) {
    log.error("the acknowledgment is not confirmed, so the alarm may go on; repeat --acknowledge");
    return {code};
  }

  if (!job.schedule) return {reject_unscheduled_job(job, log)};
  return {.is_acknowledged = mark.has_value()};
}

std::string acknowledgment_text(const job::Job& job, bool is_acknowledged) {
  if (!is_acknowledged) return "nothing to acknowledge";

  const std::string last_run = inspect::last_run_text(job);
  return fmt::format("acknowledged the failures and missed times since {}{}",
                     local_time(job.schedule->due), last_run.empty() ? "" : "; " + last_run);
}

JsonObject acknowledgment_json(const job::Job& job, bool is_acknowledged) {
  const auto json_of = [](const job::Run* run) { return run ? inspect::run_json(*run) : "null"; };
  const std::string due = is_acknowledged ? utc_time(job.schedule->due) : "";

  return inspect::job_json(job.name, job.key)
      .flag("acknowledged", is_acknowledged)
      .json("due", inspect::text_or_null(due))
      .json("last_run", json_of(job.last_ended()))
      .json("running", json_of(job.history.running()));
}

/// Logs a run that can still raise an alarm.
void report_unfinished_run(const job::Job& job, Log& log) {
  if (const job::Run* const run = job.history.running()) {
    log.error(fmt::format(
        "the run on {} (pid {}) may still be running, and is not acknowledged; if it fails or was "
        "killed, repeat --acknowledge when --status shows no holder",
        run->origin.host, run->origin.pid));
  }

  const job::Run* const last = job.last_ended();
  if (last == nullptr || last->state != store::RunState::broken) return;
  log.warning(fmt::format(
      "the run on {} (pid {}) may not have noticed --break yet; if it records a failure, repeat "
      "--acknowledge",
      last->origin.host, last->origin.pid));
}

}  // namespace

int acknowledge_alarm(const config::Config& config, client::BatchClient& client, Log& log) {
  const WallTime read_at = os::wall_now();
  const job::Job job = job::read_job(
      config, client, {.history = job::ReadPlan::History::required, .waiters = false});
  const auto [code, is_acknowledged] = store_acknowledgment(config, client, job, read_at, log);

  if (config.output.json) {
    JsonObject object = acknowledgment_json(job, is_acknowledged);
    if (!job.history.is_complete || job.is_schedule_unknown) object.flag("incomplete", true);
    inspect::print_json(object);
  } else if (code == 0 && log.is_enabled(LogLevel::warning)) {
    inspect::print_line(job.name, acknowledgment_text(job, is_acknowledged));
  }

  if (code == 0) report_unfinished_run(job, log);
  return code;
}

}  // namespace redlock::admin
