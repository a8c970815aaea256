// --forget: removes a job from all listings, unless it is paused.
#include "admin/forget.h"

#include <fmt/format.h>

#include <algorithm>

#include "admin/actions.h"
#include "admin/confirm.h"
#include "admin/job_name.h"
#include "admin/write_pipeline.h"
#include "config/exit_code.h"
#include "inspect/job_json.h"
#include "inspect/job_text.h"
#include "inspect/output.h"
#include "job/read_job.h"
#include "render/holder_text.h"
#include "render/occurrence_text.h"
#include "store/forget.h"
#include "store/keys.h"

namespace redlock::admin {
namespace {

class ForgetUpdate : public WritePipeline {
 public:
  /// Deletes `job` from one server. It must have been read from there, and have no running holder.
  ForgetUpdate(const config::Config& config, const job::Job& job, std::size_t index)
      : WritePipeline(config) {
    update(store::forget_record_command(job.key), [this, &job, index](store::ScriptCode code) {
      started = code == store::ScriptCode::held;
      had_record = code == store::ScriptCode::ok;
      if (!started) forget_runs(job, index);
    });
  }

  /// A run has acquired the lock in the meantime, so nothing was deleted.
  bool started = false;
  bool had_record = false;

 private:
  void forget_runs(const job::Job& job, std::size_t index) {
    std::uint64_t fence = 0;
    for (const job::Lock* lock : job.all_locks()) {
      const store::LockStatus& status = lock->servers[index].status.value();
      fence = std::max(fence, status.fence);
      if (status.exists) update(store::delete_command(lock->key, status.value));
    }

    forget_archives(job.key);
    update(store::forget_history_command(job.key, store::HistoryKey::standard, fence));
    update(store::forget_history_command(job.key, store::HistoryKey::tagged, 0));
  }

  /// Deletes the archives with one script each, as a migration can put them on different nodes.
  void forget_archives(const LockKey& key) {
    for (std::uint32_t number = 0; number < store::kArchives; ++number) {
      // A denial is ignored, because a job without occurrences needs no access to the archives.
      update(
          store::forget_archive_command(key, number),
          [this](store::ScriptCode code) { had_record |= code == store::ScriptCode::ok; },
          Access::optional);
    }
  }
};

/// Reads the job. With --slots N, its status shows only those slots, although any holder prevents
/// --forget. If there is a holder outside them, the job is therefore read as without that option.
job::Job read_job_to_forget(const config::Config& config, client::BatchClient& client) {
  job::Job job = job::read_job(config, client);
  // A server that has failed prevents --forget anyway, and would time out a second time.
  if (!job.has_slots_option() || !job.problems.empty()) return job;

  config::Config without_slots = config;
  without_slots.lock.slot_keys = {config.lock.key};
  job::Job whole_job = job::read_job(without_slots, client);

  const auto is_hidden_holder = [&job](const job::Lock* lock) {
    return lock->is_in_use() && (lock->slot == 0 || lock->slot > job.locks.size());
  };
  if (std::ranges::any_of(whole_job.all_locks(), is_hidden_holder)) return whole_job;
  return job;
}

/// Whether --break holds `lock`. A minority decides only if no quorum agrees on another holder.
bool is_broken(const job::Lock* lock) {
  if (lock->state == job::Lock::State::held)
    return lock->status->value.kind == core::LockValue::Kind::broken;

  return std::ranges::any_of(lock->servers, [](const job::Lock::Server& server) {
    return server.has_key() && server.status->value.kind == core::LockValue::Kind::broken;
  });
}

/// Returns the exit status: 0 if every server has replied and no run is active or about to be.
int check_forgettable(const job::Job& job, Log& log) {
  if (const int code = require_servers_to_forget(job, "nothing was deleted", log); code != 0)
    return code;
  if (job.is_slot) {
    log.error("NAME is one slot of a job; omit the slot number to forget the whole job");
    return config::kExitUsage;
  }

  const std::vector<const job::Lock*> locks = job.all_locks();
  if (std::ranges::any_of(locks, is_broken)) {
    log.error(broken_lock_text("the lock", "nothing was deleted"));
    return config::kExitHeld;
  }
  if (std::ranges::any_of(locks, &job::Lock::is_in_use)) {
    log.error("the lock is held, so nothing was deleted; retry when the job has ended");
    return config::kExitHeld;
  }

  if (job.lock().has_queue() && std::ranges::any_of(locks, &job::Lock::is_taken)) {
    log.error(
        "runs are waiting and would start without the cooldown, so nothing was deleted; stop them "
        "first");
    return config::kExitHeld;
  }
  return 0;
}

int report_forget_errors(const std::list<ForgetUpdate>& updates, Log& log) {
  int code = job::require_all_servers(job::problems_of(updates), updates.size(), log);
  for (const ForgetUpdate& update : updates) {
    if (!update.started) continue;
    log.error(update.server + ": the job has just started");
    code = config::kExitHeld;
  }

  if (code != 0) log.error("some of the job's data may have been deleted; repeat --forget");
  return code;
}

/// Whether the latest attempt has ended without a success, and none has succeeded before.
bool can_be_retried(const job::OccurrenceStatus& occurrence) {
  using enum job::OccurrenceStatus::State;
  return occurrence.state == failed || occurrence.state == unfinished ||
         occurrence.state == exhausted;
}

}  // namespace

int require_servers_to_forget(const job::Job& job, std::string_view outcome, Log& log) {
  const int code = job::require_all_servers(job.problems, job.server_count(), log);
  if (code == 0) return 0;

  std::string text = fmt::format("{}, because --forget must be able to read every server", outcome);
  if (job.is_complete() && job.occurrence && can_be_retried(*job.occurrence)) {
    text += fmt::format("; to retry {}, run the job with {}, which needs only a quorum",
                        render::occurrence_name(job.occurrence->id),
                        render::retry_option(job.occurrence->starts));
  }
  log.error(text);
  return code;
}

std::string broken_lock_text(std::string_view lock, std::string_view outcome) {
  return fmt::format(
      "--break still holds {}, so {}; wait until its lease ends, or repeat --break if you know "
      "that the job has ended",
      lock, outcome);
}

int forget_job(const config::Config& config, client::BatchClient& client, Log& log) {
  job::Job job = read_job_to_forget(config, client);
  if (!config.output.json) {
    inspect::print(inspect::status_text(job));
    inspect::print_line(job.name, inspect::last_run_text(job));
  }

  int code = check_forgettable(job, log);
  if (code == 0) {
    code = confirm(config, "forget the job",
                   "Delete the history, the occurrences and any cooldown? Completed "
                   "occurrences can then run again.",
                   log);
  }
  if (code == 0 && !config.admin.assume_yes) {
    // Reads again, because a run may have started during the prompt.
    job = read_job_to_forget(config, client);
    code = check_forgettable(job, log);
  }

  const std::vector<job::Run>& runs = job.history.runs;
  bool forgotten = false;
  if (code == 0) {
    const auto updates = client.query<ForgetUpdate>(client::Scope::update, config, job);
    code = report_forget_errors(updates, log);
    const bool had_data = !runs.empty() || std::ranges::any_of(updates, &ForgetUpdate::had_record);
    forgotten = code == 0 && had_data;
  }

  if (forgotten && !runs.empty() && runs.front().state == store::RunState::broken)
    log.warning("if the run whose lock was broken is still active, the job reappears when it ends");
  if (code == 0 && job.pause)
    log.error("--forget does not end the pause (see --resume): " + render::pause_text(*job.pause));
  if (code == 0 && !forgotten) report_unknown_name(job, log);

  if (config.output.json) {
    inspect::print_json(inspect::job_json(job.name, job.key).flag("forgotten", forgotten));
  } else if (code == 0) {
    inspect::print_line(job.name, forgotten ? "forgotten" : "nothing to forget");
  }
  return code;
}

}  // namespace redlock::admin
