// --break: takes a lock from its holder, and frees it; see break.h.
#include "admin/break.h"

#include <algorithm>
#include <ranges>
#include <set>

#include "admin/actions.h"
#include "admin/confirm.h"
#include "admin/job_name.h"
#include "admin/own_origin.h"
#include "base/printable.h"
#include "config/exit_code.h"
#include "inspect/job_json.h"
#include "inspect/job_text.h"
#include "inspect/output.h"
#include "job/read_job.h"
#include "render/holder_text.h"

namespace redlock::admin {
namespace {

bool has_holder(const job::Lock& lock) {
  return lock.status.has_value();
}

/// Reports what has happened to one lock. Returns whether its holder has lost a quorum (yes), a
/// new holder blocks it (no), or that depends on the servers that have failed.
job::Answer report_removal(const job::Lock& lock, const std::list<BreakUpdate>& queries, Log& log) {
  const auto has_changed = [&lock](const BreakUpdate& one) {
    return one.changed.contains(lock.slot);
  };
  const auto may_have_key = [&](const BreakUpdate& one) { return one.failure || has_changed(one); };
  const auto blocking = static_cast<std::ptrdiff_t>(job::blocking_count(lock.servers.size()));
  const std::string holder = lock.slot > 0 ? "the holder of " + printable(lock.name) : "the holder";

  if (std::ranges::count_if(queries, has_changed) >= blocking) {
    const auto first = std::ranges::find_if(queries, has_changed);
    log.error(first->server + ": " + holder + " has changed; the lock was not broken");
    return job::Answer::no;
  }

  for (const BreakUpdate& query : queries) {
    if (has_changed(query))
      log.warning(query.server + ": " + holder +
                  " has changed on this server, which keeps its key");
  }

  const bool is_removed = std::ranges::count_if(queries, may_have_key) < blocking;
  return is_removed ? job::Answer::yes : job::Answer::unknown;
}

/// Takes the `targets` from their holders, and frees them. Returns the exit status.
int break_targets(const config::Config& config, client::BatchClient& client, const job::Job& job,
                  const BreakTargets& targets, Log& log) {
  const auto queries =
      client.query<BreakUpdate>(client::Scope::update, job, targets, own_origin(config));
  for (const BreakUpdate& query : queries) {
    if (query.history_error.empty()) continue;
    log.error(query.server + ": cannot record the break in the history: " + query.history_error);
  }

  std::set<job::Answer> answers;
  std::set<std::uint32_t> taken;
  BreakTargets held;
  for (const auto& [slot, target] : targets) {
    const job::Answer answer = report_removal(lock_of_slot(job, slot), queries, log);
    answers.insert(answer);
    if (answer != job::Answer::yes) continue;
    taken.insert(slot);
    if (!target.runs.empty()) held.emplace(slot, target);
  }

  const bool is_known = !answers.contains(job::Answer::unknown);
  int code = job::report_problems(job::problems_of(queries), job.server_count(), is_known, log);
  if (code != 0) log.error("the lock may still be held; check it with --status");
  if (answers.contains(job::Answer::no)) code = config::kExitHeld;

  const int wait_code = held.empty() ? 0 : free_when_stopped(config, client, held, log);
  if (code == 0) code = wait_code;
  if (config.output.json) return code;

  // Prints that the lock was broken or, after a partial success, which of its slots were.
  if (code == 0) inspect::print_line(job.name, "lock broken");
  for (const std::uint32_t slot : taken) {
    if (code != 0 && !held.contains(slot))
      inspect::print_line(lock_of_slot(job, slot).name, "lock broken");
  }
  return code;
}

const char* question_for(const job::Job& job, const BreakTargets& targets) {
  const auto is_repeated = [](const BreakTarget& target) { return target.broken_at.has_value(); };
  if (std::ranges::any_of(std::views::values(targets), is_repeated))
    return "Repeat --break? If the job has not ended, another run can then start beside it.";
  if (std::ranges::any_of(job.locks, &job::Lock::is_in_use))
    return "Break the lock? Its holder stops COMMAND at the next renewal.";
  return "Break the lock? The next host to start runs the job again.";
}

int break_if_confirmed(const config::Config& config, client::BatchClient& client,
                       const job::Job& job, Log& log) {
  const auto is_comparable = [](const job::Lock& lock) {
    return !lock.status || store::is_comparable(lock.status->value);
  };
  if (!std::ranges::all_of(job.locks, is_comparable)) {
    log.error("the key does not hold a lock: inspect it, and delete it with redis-cli");
    return config::kExitHeld;
  }

  BreakTargets targets;
  for (const job::Lock& lock : job.locks) {
    if (lock.status) targets.try_emplace(lock.slot, lock, own_origin(config));
  }

  const int code = confirm(config, "break the lock", question_for(job, targets), log);
  return code != 0 ? code : break_targets(config, client, job, targets, log);
}

}  // namespace

int break_lock(const config::Config& config, client::BatchClient& client, Log& log) {
  const job::Job job = job::read_job(config, client, {.occurrences = false});
  if (!job::has_quorum(job.lock_problems, job.server_count()))
    return job::report_problems(job.lock_problems, job.server_count(), /*succeeded=*/false, log);

  if (!config.output.json) inspect::print(inspect::status_text(job));
  // Describes the job now, because the end of a pause is computed from the present time.
  JsonObject json = inspect::status_json(job);

  const bool exists = std::ranges::any_of(job.locks, has_holder);
  int code = 0;
  const auto report_remaining = [&](const std::string& message) {
    log.write(exists ? LogLevel::warning : LogLevel::error, message);
    if (!exists) code = config::kExitHeld;
  };

  if (job.pause)
    report_remaining("--break does not end the pause: " + render::pause_text(*job.pause));
  if (exists) code = break_if_confirmed(config, client, job, log);

  // Read the job again, now with its occurrences: they may be the only sign that it has ever run.
  if (!job.pause && !has_ever_run(job)) report_unknown_name(job::read_job(config, client), log);
  // Breaking a lock can stop a job, so it never extends to slots that the user has not specified.
  if (!job.has_slots_option() && std::ranges::any_of(job.other_slots, has_holder))
    report_remaining(
        "the slots were not broken; repeat --break with 'NAME#N' for one, or add --slots N for "
        "all");

  if (config.output.json) inspect::print_json(json.flag("taken_away", exists && code == 0));
  return code;
}

}  // namespace redlock::admin
