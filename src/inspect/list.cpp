// --list: all locks that are held or paused.
#include <fmt/format.h>

#include "base/duration.h"
#include "base/printable.h"
#include "base/wall_time.h"
#include "inspect/actions.h"
#include "inspect/job_json.h"
#include "inspect/job_text.h"
#include "inspect/output.h"
#include "job/find_jobs.h"
#include "render/occurrence_text.h"

namespace redlock::inspect {
namespace {

std::string ends_in_cell(Duration remaining) {
  return remaining.is_infinite() ? "never" : format_duration(remaining);
}

std::string pid_cell(const core::LockValue& value) {
  if (value.kind == core::LockValue::Kind::retained) return "done";
  if (value.kind == core::LockValue::Kind::broken) return "broken";
  return std::to_string(value.origin.pid);
}

/// Adds one row for the job's holder and one for its pause, as far as it has them.
void add_lock_rows(SparseTable& table, const job::Job& job) {
  const auto servers = [&job](std::size_t count) {
    return job.server_count() > 1 ? fmt::format("{} of {}", count, job.server_count()) : "";
  };

  const job::Lock& lock = job.lock();
  if (const std::optional<store::LockStatus>& status = lock.status) {
    const std::string left = ends_in_cell(status->remaining);
    const core::LockValue& value = status->value;
    if (value.has_acquired()) {
      const core::Origin& origin = value.origin;
      table.add({printable(job.name), origin.host, pid_cell(value), local_time(origin.since), left,
                 servers(lock.agreeing), render::printable_occurrence(lock.occurrence), origin.user,
                 origin.note});
    } else {
      const bool is_reserved = value.kind == core::LockValue::Kind::reservation;
      const char* const who = is_reserved ? "the next waiter" : "another program";
      table.add({printable(job.name), who, "-", "-", left, servers(lock.agreeing)});
    }
  }

  if (!job.pause) return;
  const core::Origin& origin = job.pause->origin;
  table.add({printable(job.name), origin.host, "paused", local_time(origin.since),
             ends_in_cell(job.pause->remaining), servers(job.pause_spread.with.size()), "",
             origin.user, origin.note});
}

JsonObject list_json(const job::Job& job) {
  JsonObject object = lock_json(job, job.lock());
  if (!job.lock().status) {
    // Adds null holder members for a job that is only paused, so that all elements have them.
    for (const char* member : {"holder", "ends_in_ms", "token", "fencing_token", "waiting"})
      object.json(member, "null");
  }

  if (!job.lock().occurrence.empty()) object.text("occurrence", job.lock().occurrence);
  if (job.record_problem) object.text("occurrence_problem", job.record_problem->text());
  add_pause(object, job);
  return object;
}

}  // namespace

int list_locks(const config::Config& config, client::BatchClient& client, Log& log) {
  SparseTable table(
      {"NAME", "HOLDER", "PID", "SINCE", "ENDS IN", "SERVERS", "OCCURRENCE", "USER", "NOTE"});
  JsonArrayPrinter array;
  const auto show = [&](job::Job& job, bool may_miss_jobs) {
    job.mark_undecided_locks();
    const job::Lock& lock = job.lock();
    if (lock.status || job.pause) {
      warn_about_record(job, log);
      if (config.output.json) {
        JsonObject object = list_json(job);
        if (may_miss_jobs || !job.is_complete()) object.flag("incomplete", true);
        array.add(object.done());
      } else {
        add_lock_rows(table, job);
      }
    }
    return lock.state != job::Lock::State::unknown && !job.is_pause_unknown;
  };

  // Each slot is listed under its own name, whatever --slots says.
  config::Config without_slots = config;
  without_slots.lock.slot_keys.clear();
  const job::ListingResult listing =
      job::find_jobs(without_slots, client, {.history = job::ReadPlan::History::none}, log, show);

  if (config.output.json) array.finish();
  const std::string text = table.take_text();
  print(text);

  const int code = report_result(config, listing.problems, listing.is_complete, log);
  if (code == 0 && text.empty() && !config.output.json) {
    if (config.inspect.glob == "*") {
      log.warning(fmt::format("no lock is held under {}*", printable(config.lock.prefix)));
    } else {
      log.warning(fmt::format("no held lock matches '{}'", printable(config.inspect.glob)));
    }
  }
  return code;
}

}  // namespace redlock::inspect
