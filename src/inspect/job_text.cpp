#include "inspect/job_text.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cstring>

#include "base/assert.h"
#include "base/duration.h"
#include "base/printable.h"
#include "base/wall_time.h"
#include "os/signals.h"
#include "render/holder_text.h"
#include "render/occurrence_text.h"
#include "render/table.h"

namespace redlock::inspect {
namespace {

std::string key_text(const job::Job& job, const job::Lock& lock, const store::LockStatus& status) {
  if (!status.exists) return status.pause ? "paused" : "free";
  return render::holder_text(shown_value(job, status), status.remaining, lock.key);
}

std::string state_text(const job::Job& job, const job::Lock& lock) {
  switch (lock.state) {
    case job::Lock::State::free:
      return lock.status ? "free; some servers still have an old key" : "free";
    case job::Lock::State::held:
      return key_text(job, lock, *lock.status);
    case job::Lock::State::split:
      return "neither held nor free: the servers do not agree";
    case job::Lock::State::unknown:
      return "unknown: too few servers could be read";
  }
  RR_UNREACHABLE();
}

/// Empty if no run is waiting.
std::string waiters_text(std::optional<std::int64_t> count) {
  if (!count) return "waiters unknown";
  return *count > 0 ? fmt::format("{} waiting", *count) : "";
}

/// An indented line, or nothing if `text` is empty.
std::string detail_line(const std::string& text) {
  return text.empty() ? "" : "  " + text + '\n';
}

std::string details_text(const job::Job& job, const store::LockStatus& status) {
  std::vector<std::string> facts;
  if (status.value.kind == core::LockValue::Kind::running)
    facts.push_back("since " + local_time(shown_value(job, status).origin.since));
  if (status.fence > 0) facts.push_back(fmt::format("fencing token {}", status.fence));
  if (status.waiting != 0) facts.push_back(waiters_text(status.waiting));
  return fmt::to_string(fmt::join(facts, ", "));
}

/// The remaining times may differ slightly, because servers do not execute a request together.
bool is_same_key(const store::LockStatus& a, const store::LockStatus& b) {
  if (!a.exists) return !b.exists && a.pause.has_value() == b.pause.has_value();

  const auto [shorter, longer] = std::minmax(a.remaining, b.remaining);
  return b.exists && a.value.token == b.value.token && longer <= shorter + Duration::seconds(1);
}

/// Whether every server could be read, and has the same key.
bool do_servers_agree(const job::Lock& lock) {
  const std::optional<store::LockStatus>& first = lock.servers.front().status;
  return first && std::ranges::all_of(lock.servers, [&first](const job::Lock::Server& server) {
           return server.status && is_same_key(*server.status, *first);
         });
}

std::string servers_text(const job::Job& job, const job::Lock& lock) {
  std::vector<std::vector<std::string>> rows{{"SERVER", "STATE"}};
  for (const job::Lock::Server& server : lock.servers) {
    const std::string state = server.status ? key_text(job, lock, *server.status) : server.error;
    rows.push_back({server.name, state});
  }
  return render::format_table(rows, 2);
}

std::string slots_text(const job::Job& job, const std::vector<const job::Lock*>& slots) {
  std::vector<std::vector<std::string>> rows;
  rows.reserve(slots.size());
  for (const job::Lock* slot : slots) {
    const std::string state = job.is_only_paused(*slot) ? "paused" : state_text(job, *slot);
    rows.push_back({printable(slot->name), state});
  }
  const std::string table = render::format_table(rows, 2);

  const auto taken = std::ranges::count_if(slots, &job::Lock::is_taken);
  if (job.has_slots_option())
    return fmt::format("{} of {} slots held\n", taken, slots.size()) + table;
  return fmt::format("{} slot{} held\n", taken, taken == 1 ? "" : "s") + table;
}

/// Describes the first of `occurrence.starts`, which must not be empty, with its attempt number.
std::string attempt_text(const job::OccurrenceStatus& occurrence) {
  const std::size_t count = occurrence.starts.size();
  std::string text = fmt::format("attempt {}", count);
  if (count <= occurrence.max_starts) text += fmt::format(" of {}", occurrence.max_starts);
  // The number is only a lower bound if the record has dropped older starts.
  if (count > core::kMaxStarts) text += " or later";

  text += " started " + render::origin_text(occurrence.starts.front());
  if (occurrence.state == job::OccurrenceStatus::State::running) return text;
  return text + " and " + render::ending_text(occurrence.starts.front());
}

std::string run_text(const job::Run& run) {
  const std::string where = run.origin.host.empty() ? "" : " on " + run.origin.host;
  const std::string took = run.took ? " for " + format_duration(*run.took) : "";
  return fmt::format("{}{}{}: {}", local_time(run.started), where, took, result_text(run));
}

/// Whether the holder in `notice` had already exited, and had left the lock to its survivors.
bool had_survivors(const job::Job& job, const store::Notice& notice) {
  const job::Run* const run = job.history.find(notice.holder.run);
  return run != nullptr && run->state == store::RunState::survivors && run->ended() <= notice.time;
}

std::string held_reason_text(const job::Job& job, const store::Notice& notice) {
  const core::LockValue& holder = notice.holder;
  if (holder.kind == core::LockValue::Kind::broken) return "lock held by --break";
  if (!holder.is_written_by_run()) return "lock held by another client";

  const core::Origin& origin = holder.origin;
  if (holder.may_be_running() && had_survivors(job, notice))
    return fmt::format("lock held for processes on {} that could not be killed", origin.host);
  return fmt::format("lock {} by {} (pid {}) since {}",
                     holder.may_be_running() ? "held" : "retained", origin.host, origin.pid,
                     local_time(origin.since));
}

}  // namespace

std::string status_text(const job::Job& job) {
  const std::string label = printable(job.name) + ": ";
  const job::Lock& lock = job.lock();
  const bool is_unknown = lock.state == job::Lock::State::unknown;

  std::string text = job.pause ? pauses_text(job) : "";
  if (job.is_only_paused(lock) && lock.waiting() > 0)
    text += detail_line(waiters_text(lock.waiting()));

  const std::vector<const job::Lock*> slots = shown_slots(job);
  if (!slots.empty() && !is_unknown) {
    text += label + slots_text(job, slots);
    if (job.has_slots_option() || !lock.is_taken()) {
      // All slots share one wait queue.
      return job.is_only_paused(lock) ? text : text + detail_line(waiters_text(lock.waiting()));
    }
  }

  if (!job.is_only_paused(lock)) text += label + state_text(job, lock) + '\n';
  if (lock.state == job::Lock::State::held) text += detail_line(details_text(job, *lock.status));
  if (!do_servers_agree(lock)) text += servers_text(job, lock);
  return text;
}

std::vector<const job::Lock*> shown_slots(const job::Job& job) {
  std::vector<const job::Lock*> slots;
  for (const job::Lock& slot : job.has_slots_option() ? job.locks : job.other_slots) {
    if (job.has_slots_option() || slot.is_taken()) slots.push_back(&slot);
  }
  return slots;
}

core::LockValue shown_value(const job::Job& job, const store::LockStatus& status) {
  core::LockValue value = status.value;
  const job::Run* const run = job.history.find(value.run);
  if (value.is_written_by_run() && run != nullptr) value.origin.since = run->started;
  return value;
}

std::string pauses_text(const job::Job& job) {
  std::string text;
  for (const job::StoredPause& pause : job.pauses) {
    text += printable(job.name) + ": ";
    if (pause.servers < job::blocking_count(job.server_count()))
      text += fmt::format("on {} of {} servers: ", pause.servers, job.server_count());
    text += render::pause_text(pause) + '\n';
    if (!pause.glob.empty())
      text += detail_line(fmt::format("set with '{}'", printable(pause.glob)));
  }
  return text;
}

std::string partial_pause_text(const job::PauseSpread& spread) {
  return fmt::format(
      "a pause is stored on {} but not on {}; repeat --resume or --pause when all servers are "
      "available",
      fmt::join(spread.with, ", "), fmt::join(spread.without, ", "));
}

std::string result_text(const job::Run& run) {
  const int value = run.value.value_or(0);
  const std::string how = run.broken_by ? render::break_text(*run.broken_by) : "lost";
  const std::string lost = run.lost_lock ? ", after the lock was " + how : "";
  switch (run.state) {
    case store::RunState::success:
      if (run.forwarded_signal == 0) return "ok" + lost;
      return fmt::format("ok, after {}{}", os::signal_name(run.forwarded_signal), lost);
    case store::RunState::failure:
      return fmt::format("exit status {}{}", value, lost);
    case store::RunState::killed:
      return fmt::format("killed by {}{}", os::signal_name(value), lost);
    case store::RunState::not_started:
      return fmt::format("not started: {}", std::strerror(value));
    case store::RunState::max_run:
      return "stopped by --max-run" + lost;
    case store::RunState::lost:
      return run.broken_by ? "stopped: lock " + how : "stopped: lease lost, or guard killed";
    case store::RunState::survivors:
      return "stopped, but some processes could not be killed";
    case store::RunState::broken:
      return "lock " + render::break_text(run.broken_by.value_or("")) + "; no end recorded";
    case store::RunState::unknown:
      return "no end recorded: possible host or network failure";
    case store::RunState::unrecorded:
      return "not recorded";
    case store::RunState::running:
      if (!run.broken_by) return "running";
      return "running, despite --break" + (run.broken_by->empty() ? "" : " by " + *run.broken_by);
    case store::RunState::other:
      return run.state_name();
  }
  RR_UNREACHABLE();
}

std::string last_run_text(const job::Job& job) {
  return job.last_ended() == nullptr ? "" : "last run " + run_text(*job.last_ended());
}

std::string last_failure_text(const job::Job& job) {
  return job.history.last_failure ? "last failure " + run_text(*job.history.last_failure) : "";
}

std::string running_text(const job::Job& job) {
  const job::Run* const run = job.history.running();
  if (run == nullptr) return "";
  return fmt::format("running on {} for {}", run->origin.host, format_duration(run->age));
}

std::string skip_reason_text(const job::Job& job, const store::Notice& notice) {
  switch (notice.kind) {
    case store::Notice::Kind::held:
      return held_reason_text(job, notice);
    case store::Notice::Kind::other_schedule:
      return fmt::format("started under a different schedule, '{}'", printable(notice.detail));
    case store::Notice::Kind::wrong_clock:
      return fmt::format(
          "done too early, because the clock of {} was ahead",
          notice.holder.is_written_by_run() ? notice.holder.origin.host : "an unknown host");
    case store::Notice::Kind::dialect:
      return fmt::format("the scheduler reads '{}' differently", printable(notice.detail));
    case store::Notice::Kind::late:
      return fmt::format("not started within {} (--max-delay)", printable(notice.detail));
    case store::Notice::Kind::repeated_start:
      return "already started by the same host";
    case store::Notice::Kind::other:
      break;
  }
  RR_UNREACHABLE();
}

std::string occurrence_text(const job::OccurrenceStatus& occurrence) {
  static constexpr const char* kStates[] = {"not started", "running",          "done",   "failed",
                                            "unfinished",  "no attempts left", "unknown"};
  std::string text = occurrence.id.empty() ? "occurrence" : render::occurrence_name(occurrence.id);
  text += fmt::format(": {}", kStates[static_cast<std::size_t>(occurrence.state)]);
  if (occurrence.state == job::OccurrenceStatus::State::unknown)
    return text + "; " + occurrence.problem;
  return occurrence.starts.empty() ? text : text + "; " + attempt_text(occurrence);
}

std::string record_problem_text(const job::Job& job) {
  if (!job.record_problem || job.record_problem->is_denial()) return "";
  return fmt::format("the occurrences of '{}' are unknown on {}", printable(job.name),
                     job.record_problem->text());
}

void warn_about_record(const job::Job& job, Log& log) {
  if (const std::string text = record_problem_text(job); !text.empty()) log.warning(text);
}

}  // namespace redlock::inspect
