#include "inspect/job_json.h"

#include <functional>

#include "base/wall_time.h"
#include "inspect/job_text.h"
#include "inspect/output.h"
#include "inspect/schedule_text.h"
#include "job/acknowledgment.h"
#include "job/job_state.h"
#include "job/missed_times.h"
#include "render/holder_text.h"

namespace redlock::inspect {
namespace {

/// Who has used --break, --pause or --acknowledge, and when. The members of an empty `origin` are
/// null.
std::string action_json(WallTime time, const core::Origin& origin) {
  return JsonObject()
      .text("time", utc_time(time))
      .json("user", text_or_null(origin.user))
      .json("host", text_or_null(origin.host))
      .json("note", text_or_null(origin.note))
      .done();
}

void add_holder(JsonObject& object, const job::Job& job, const store::LockStatus& status) {
  std::string who = "null";
  const core::LockValue value = shown_value(job, status);
  const core::Origin& origin = value.origin;
  if (value.is_written_by_run()) {
    JsonObject members;
    members.text("host", origin.host)
        .number("pid", origin.pid)
        .text("since", utc_time(origin.since))
        .flag("over", !value.may_be_running());
    if (!origin.user.empty()) members.text("user", origin.user).text("note", origin.note);
    who = members.done();
  }

  const bool ends = !status.remaining.is_infinite();
  object.json("holder", who)
      .number("ends_in_ms", ends ? std::optional(status.remaining.ms()) : std::nullopt)
      .text("token", value.token);
  if (value.kind == core::LockValue::Kind::broken)
    object.json("break", action_json(origin.since, origin));
}

std::string server_json(const job::Job& job, const job::Lock::Server& server) {
  JsonObject one;
  one.text("server", server.name);
  if (!server.status) return one.text("state", "unknown").text("problem", server.error).done();
  if (!server.has_key()) return one.text("state", server.status->pause ? "paused" : "free").done();

  one.text("state", "held");
  add_holder(one, job, *server.status);
  return one.done();
}

JsonObject lock_json_with_servers(const job::Job& job, const job::Lock& lock) {
  JsonObject object = lock_json(job, lock);
  if (job.pause && !lock.status) object.number("waiting", lock.waiting());
  return object.json("servers",
                     json_array(lock.servers, std::bind_front(server_json, std::cref(job))));
}

std::string stored_pause_json(const job::StoredPause& pause) {
  return render::pause_json(pause)
      .json("glob", text_or_null(pause.glob))
      .number("servers_agreeing", static_cast<std::int64_t>(pause.servers))
      .done();
}

std::string notice_json(const job::Job& job, const store::Notice& notice) {
  return JsonObject()
      .text("time", utc_time(notice.time))
      .text("host", notice.host)
      .text("occurrence", notice.subject)
      .text("reason", store::name_of(notice.kind))
      .text("message", skip_reason_text(job, notice))
      .done();
}

std::string time_json(std::optional<WallTime> time) {
  return time ? json_string(utc_time(*time)) : "null";
}

std::string gap_json(const job::MissedTimes& gap) {
  JsonObject object;
  object.json("first", time_json(gap.first))
      .json("last", time_json(gap.last))
      .number("count", gap.count);
  if (gap.paused_by) object.json("paused_by", action_json(gap.paused_by->since, *gap.paused_by));
  return object.done();
}

}  // namespace

JsonObject job_json(const std::string& name, const LockKey& key) {
  return JsonObject().text("name", name).text("key", key.get());
}

JsonObject lock_json(const job::Job& job, const job::Lock& lock) {
  static constexpr const char* kStates[] = {"free", "held", "split", "unknown"};
  JsonObject object = job_json(lock.name, lock.key);
  const char* const state = kStates[static_cast<std::size_t>(lock.state)];
  object.text("state", job.is_only_paused(lock) ? "paused" : state);

  if (lock.status) {
    const store::LockStatus& status = *lock.status;
    add_holder(object, job, status);
    object.json("fencing_token", status.has_valid_counter ? std::to_string(status.fence) : "null")
        .number("waiting", status.waiting);
  }
  return object.number("servers_agreeing", static_cast<std::int64_t>(lock.agreeing));
}

JsonObject status_json(const job::Job& job) {
  const std::vector<const job::Lock*> slots = shown_slots(job);
  JsonObject object = JsonObject().text("name", job.name);
  if (!job.has_slots_option()) {
    // Without --slots, put the first taken lock or slot at the top level, where readers expect it.
    job::Lock summary = slots.empty() || job.lock().is_taken() ? job.lock() : *slots.front();
    summary.name = job.name;
    summary.key = job.key;
    object = lock_json_with_servers(job, summary);
  }

  const auto slot_json = [&job](auto* slot) { return lock_json_with_servers(job, *slot).done(); };
  if (!slots.empty()) object.json("slots", json_array(slots, slot_json));

  add_pause(object, job);
  if (!job.pauses.empty()) object.json("pauses", json_array(job.pauses, stored_pause_json));
  if (job.pause_spread.is_partial())
    object.text("partial_pause", partial_pause_text(job.pause_spread));
  return object;
}

std::string run_json(const job::Run& run) {
  using enum store::RunState;
  const auto value_if = [&run](bool matters) {
    return matters ? std::optional<std::int64_t>(run.value.value_or(0)) : std::nullopt;
  };

  JsonObject object;
  object.text("started", utc_time(run.started));
  if (run.origin.host.empty()) {
    object.json("host", "null").json("pid", "null");
  } else {
    object.text("host", run.origin.host).number("pid", run.origin.pid);
  }

  if (run.slot > 0) object.number("slot", run.slot);
  if (!run.occurrence.empty()) object.text("occurrence", run.occurrence);
  if (run.forwarded_signal != 0) object.number("forwarded_signal", run.forwarded_signal);
  if (run.broken_by) object.text("broken_by", run.broken_by->empty() ? "unknown" : *run.broken_by);

  return object.number("took_ms", run.took ? std::optional(run.took->ms()) : std::nullopt)
      .text("outcome", run.state_name())
      .number("exit_status", value_if(run.state == success || run.state == failure))
      .number("signal", value_if(run.state == killed))
      .flag("lost_lock", run.lost_lock || run.state == lost || run.state == broken)
      .done();
}

void add_pause(JsonObject& object, const job::Job& job) {
  if (job.pause) object.json("pause", render::pause_json(*job.pause).done());
}

void add_job_state(JsonObject& object, const job::Job& job, Duration tolerance) {
  const job::Schedule schedule = job.schedule.value_or(job::Schedule());
  const job::Answer overdue = job::is_overdue(job, tolerance);
  const bool is_due_known = job.schedule && schedule.due == schedule.latest_due &&
                            job.history.is_complete && !job.is_schedule_unknown;
  const std::optional<job::Run>& failure = job.history.last_failure;

  object.text("job_state", job::name_of(job::state_of(job, tolerance)))
      .json("schedule", text_or_null(schedule.expression))
      .json("time_zone", text_or_null(schedule.zone))
      .json("due", time_json(is_due_known ? std::optional(schedule.due) : std::nullopt))
      .json("next", time_json(schedule.next));
  if (overdue == job::Answer::unknown) {
    object.json("overdue", "null");
  } else {
    object.flag("overdue", overdue == job::Answer::yes);
  }

  object.json("last_failure", failure ? run_json(*failure) : "null");
  if (job::has_current_acknowledgment(job)) {
    const core::Origin origin = job.acknowledged.origin.value_or(core::Origin());
    object.json("acknowledgment", action_json(job.acknowledged.time(), origin));
  }

  const std::string problem = schedule.problem.empty() ? alternation_text(job) : schedule.problem;
  if (!problem.empty()) object.text("schedule_problem", problem);
}

void add_missed_times(JsonObject& object, const job::Job& job, Duration tolerance) {
  std::vector<job::MissedTimes> missed;
  std::vector<job::MissedTimes> paused;
  for (const job::MissedTimes& gap : job::missed_times(job, tolerance)) {
    std::vector<job::MissedTimes>& gaps = gap.is_paused ? paused : missed;
    gaps.push_back(gap);
  }

  if (!missed.empty()) object.json("missed", json_array(missed, gap_json));
  if (!paused.empty()) object.json("skipped_by_pause", json_array(paused, gap_json));
}

std::string history_json(const config::Config& config, const job::Job& job, bool may_miss_jobs) {
  const job::RunHistory& history = job.history;
  JsonObject object = job_json(job.name, job.key);
  object.json("last_success", time_json(job.last_success()));
  object.json("runs", json_array(history.runs, run_json));
  if (!history.skipped.empty())
    object.json("skipped",
                json_array(history.skipped, std::bind_front(notice_json, std::cref(job))));
  if (job.record_problem) object.text("occurrence_problem", job.record_problem->text());

  const Duration tolerance = config.inspect.overdue.value_or(job::kDefaultTolerance);
  add_pause(object, job);
  add_job_state(object, job, tolerance);
  if (!history.is_complete || may_miss_jobs) object.flag("incomplete", true);
  if (!config.lock.name.get().empty()) add_missed_times(object, job, tolerance);
  return object.done();
}

}  // namespace redlock::inspect
