// --break: forcibly releases a lock.
#include <algorithm>
#include <set>

#include "admin/actions.h"
#include "admin/confirm.h"
#include "admin/job_name.h"
#include "base/printable.h"
#include "config/exit_code.h"
#include "inspect/job_json.h"
#include "inspect/job_text.h"
#include "inspect/output.h"
#include "job/read_job.h"
#include "os/identity.h"
#include "render/holder_text.h"
#include "store/keys.h"
#include "store/scripts.h"

namespace redlock::admin {
namespace {

using store::scripts::Code;

bool has_holder(const job::Lock& lock) {
  return lock.holder.has_value();
}

/// Deletes each of the job's `locks` on one server, unless its holder there has changed. `job` must
/// outlive the query.
class BreakQuery : public client::Pipeline {
 public:
  BreakQuery(const job::Job& job, std::size_t index) : Pipeline(Routing::sticky) {
    // Counts a server whose lock could not be read as failed, because it keeps its key.
    for (const job::Problem& problem : job.lock_problems) {
      if (problem.server_index == index) failure = problem.failure;
    }

    for (const job::Lock& lock : job.locks) {
      const std::optional<store::LockStatus>& status = lock.servers[index].status;
      if (!lock.holder || !status || (!status->exists && status->pause)) continue;

      // Also sends the script to a server without the key, which may have got it during the prompt.
      const std::string& token = status->exists ? status->holder : lock.holder->holder;
      const auto slot = lock.slot > 0 ? std::optional<std::size_t>(lock.slot - 1) : std::nullopt;
      send_break(store::break_command(lock.key, job.key, token, slot), lock, token);
    }
  }

  /// The Lock::slot of each lock that has a different holder here, and was therefore not deleted.
  std::set<std::uint32_t> changed;
  /// Why the break could not be recorded in the history; empty if there was no error.
  std::string history_error;

 private:
  void send_break(const redis::Command& command, const job::Lock& lock, const std::string& token) {
    send(command, [this, &lock, &token](const redis::Reply& reply) {
      if (!redis::needs_fewer_keys(reply) && !redis::rejects_script_or_keys(reply.text))
        return on_break_reply(reply, lock, token);
      // Deletes the key without a notification. The waiters find out by polling.
      send(store::delete_command(lock.key, token),
           [this, &lock, &token](const redis::Reply& next) { on_break_reply(next, lock, token); });
    });
  }

  void on_break_reply(const redis::Reply& reply, const job::Lock& lock, const std::string& token) {
    const std::optional<Code> code = store::scripts::code_of(reply);
    if (!code) failure = redis::classify_unexpected(reply);
    if (code && code != Code::ok && code != Code::not_found) changed.insert(lock.slot);

    const std::optional<store::Holder> holder = store::parse_holder(token);
    if (code != Code::ok || !holder || holder->finished) return;
    // Records the break in the histories of both NAME#N and NAME: the key may be a job or a slot.
    record_break(lock.key, token);
    if (const auto slot = store::split_slot(lock.key)) record_break(slot->first, token);
  }

  void record_break(const LockKey& key, const std::string& token) {
    const std::string by = os::user_name() + "@" + os::host_name();
    for (const redis::Command& command : store::record_break_commands(key, token, by)) {
      send(command, [this](const redis::Reply& reply) {
        if (reply.kind != redis::Reply::Kind::error || redis::is_key_denied(reply.text)) return;
        history_error = redis::server_error_text(reply.text);
      });
    }
  }
};

/// Reports what has happened to one lock. Returns whether a quorum no longer has its key (yes), a
/// new holder blocks it (no), or that depends on the servers that have failed.
job::Answer report_removal(const job::Lock& lock, const std::list<BreakQuery>& queries, Log& log) {
  const auto has_changed = [&lock](const BreakQuery& one) {
    return one.changed.contains(lock.slot);
  };
  const auto may_have_key = [&](const BreakQuery& one) { return one.failure || has_changed(one); };
  const auto blocking = static_cast<std::ptrdiff_t>(job::blocking_count(lock.servers.size()));
  const std::string holder = lock.slot > 0 ? "the holder of " + printable(lock.name) : "the holder";

  if (std::ranges::count_if(queries, has_changed) >= blocking) {
    const auto first = std::ranges::find_if(queries, has_changed);
    log.error(first->server + ": " + holder + " has changed; the lock was not broken");
    return job::Answer::no;
  }

  for (const BreakQuery& query : queries) {
    if (has_changed(query))
      log.warning(query.server + ": " + holder +
                  " has changed on this server, which keeps its key");
  }

  const bool is_removed = std::ranges::count_if(queries, may_have_key) < blocking;
  return is_removed ? job::Answer::yes : job::Answer::unknown;
}

/// Deletes the job's `locks`, and returns the exit status.
int remove_locks(const config::Config& config, client::BatchClient& client, const job::Job& job,
                 Log& log) {
  const std::list<BreakQuery> queries = client.query<BreakQuery>(client::Scope::update, job);
  for (const BreakQuery& query : queries) {
    if (query.history_error.empty()) continue;
    log.error(query.server + ": cannot record the break in the history: " + query.history_error);
  }

  std::set<job::Answer> answers;
  std::string broken;
  for (const job::Lock& lock : job.locks) {
    const job::Answer answer = report_removal(lock, queries, log);
    answers.insert(answer);
    if (answer == job::Answer::yes && lock.holder)
      broken += printable(lock.name) + ": lock broken\n";
  }

  const bool is_known = !answers.contains(job::Answer::unknown);
  int code = job::report_problems(job::problems_of(queries), job.server_count(), is_known, log);
  if (code != 0) log.error("the lock may still be held; check it with --status");
  if (answers.contains(job::Answer::no)) code = config::kExitHeld;

  // Prints that the lock was broken or, after a partial success, which of its slots were.
  if (!config.output.json)
    inspect::print(code == 0 ? printable(job.name) + ": lock broken\n" : broken);
  return code;
}

/// Whether the script can compare the value of `lock`: it is a string, and was not truncated.
bool is_comparable(const job::Lock& lock) {
  if (!lock.holder) return true;
  return !lock.holder->holder.empty() && lock.holder->holder.size() < store::kMaxHolderBytes;
}

int break_if_confirmed(const config::Config& config, client::BatchClient& client,
                       const job::Job& job, Log& log) {
  if (!std::ranges::all_of(job.locks, is_comparable)) {
    log.error("the key does not hold a lock: inspect it, and delete it with redis-cli");
    return config::kExitHeld;
  }

  const bool may_be_running = std::ranges::any_of(job.locks, &job::Lock::may_have_command);
  const char* const question = may_be_running
                                   ? "Break the lock? Its holder stops COMMAND at the next renewal."
                                   : "Break the lock? The next host to start runs the job again.";
  if (const int code = confirm(config, "break the lock", question, log); code != 0) return code;
  return remove_locks(config, client, job, log);
}

}  // namespace

int break_lock(const config::Config& config, client::BatchClient& client, Log& log) {
  const job::Job job = job::read_job(config, client, {.occurrences = false});
  if (!job::has_quorum(job.lock_problems, job.server_count()))
    return job::report_problems(job.lock_problems, job.server_count(), /*succeeded=*/false, log);

  if (!config.output.json) inspect::print(inspect::status_text(job));
  const bool exists = std::ranges::any_of(job.locks, has_holder);
  int code = 0;
  if (exists) code = break_if_confirmed(config, client, job, log);

  const auto report_remaining = [&](const std::string& message) {
    log.write(exists ? LogLevel::warning : LogLevel::error, message);
    if (!exists) code = config::kExitHeld;
  };

  // Only reports a pause, which may keep other hosts from starting until the holder has stopped.
  if (job.pause)
    report_remaining("--break does not end the pause: " + render::pause_text(*job.pause));
  // Read the job again, now with its occurrences: they may be the only sign that it has ever run.
  if (!job.pause && !has_ever_run(job)) report_unknown_name(job::read_job(config, client), log);
  // Breaking a lock can stop a job, so it never extends to slots that the user has not specified.
  if (!job.has_slots_option() && std::ranges::any_of(job.other_slots, has_holder))
    report_remaining(
        "the slots were not broken; repeat --break with 'NAME#N' for one, or add --slots N for "
        "all");

  if (config.output.json)
    inspect::print_json(inspect::status_json(job).flag("taken_away", exists && code == 0));
  return code;
}

}  // namespace redlock::admin
