// --forget with --once-for or --schedule: lets one occurrence run again.
//
// The starts are read before the lock, so a start whose run does not hold the lock has ended.
// Exactly those starts are then cancelled, key by key. A run that begins in between keeps its
// start, so no two steps need to be atomic, and repeating the action completes it.
#include <fmt/format.h>

#include <algorithm>

#include "admin/actions.h"
#include "admin/confirm.h"
#include "admin/forget.h"
#include "admin/write_pipeline.h"
#include "config/exit_code.h"
#include "inspect/job_json.h"
#include "inspect/job_text.h"
#include "inspect/output.h"
#include "job/read_job.h"
#include "render/occurrence_text.h"
#include "store/forget.h"
#include "store/keys.h"
#include "store/occurrences.h"

namespace redlock::admin {
namespace {

constexpr int kExitUnknownOccurrence = 1;

/// What the servers store about the occurrence and its job.
struct ForgetTarget {
  /// The starts that any server's record or archive counts, even if another has cancelled them.
  core::Starts starts = {};
  /// Whether any record or archive has a start of the occurrence, even a cancelled one.
  bool is_known = false;
  bool is_archive_denied = false;
  /// The job, whose `problems` also include the failures to read the starts.
  job::Job job = {};

  /// Whether the lock key on `server` belongs to the run of one of `starts`.
  bool owns(const job::Lock::Server& server) const {
    return server.has_key() &&
           std::ranges::contains(starts, server.status->value.run, &core::Start::run);
  }
  bool has_lock() const {
    return std::ranges::any_of(job.lock().servers,
                               [this](const job::Lock::Server& server) { return owns(server); });
  }
  /// A value under which one of `starts` may be running, on any server; nullptr if there is none.
  const core::LockValue* find_running() const {
    for (const job::Lock::Server& server : job.lock().servers) {
      if (owns(server) && server.status->value.may_be_running()) return &server.status->value;
    }
    return nullptr;
  }
};

/// Adds the starts of `id` from the `reply` for the record or archive `key`. Returns any failure.
std::optional<redis::Failure> add_starts(ForgetTarget& stored, const std::string& id,
                                         const std::string& key, const redis::Reply& reply) {
  store::OccurrenceRecord record = store::parse_record(reply, key, id);
  if (record.error && redis::is_key_denied(reply.text))
    record.error->reason += "; see PERMISSIONS in redlock-run-servers(7)";

  const auto found = std::ranges::find(record.occurrences, id, &core::StoredOccurrence::id);
  if (found == record.occurrences.end()) return record.error;
  stored.is_known = true;
  std::erase_if(found->starts, [](const core::Start& start) { return !start.counts(); });
  core::merge(stored.starts, found->starts);
  return std::nullopt;
}

ForgetTarget read_stored_occurrence(const config::Config& config, client::BatchClient& client) {
  const std::string& id = config.lock.occurrence.id;
  const std::string record = store::occurrence_key(config.lock.key);
  const std::string archive = store::archive_key(config.lock.key, id);
  auto reads = client.query<client::FixedBatch>(
      client::Scope::one,
      redis::Query::Batch{store::record_command(record), store::record_command(archive)});
  ForgetTarget stored{.job = job::read_job(config, client)};

  // Adds the records before the archives, whose starts lack the details.
  for (client::FixedBatch& read : reads) {
    if (!read.failure) read.failure = add_starts(stored, id, record, read.replies[0]);
  }
  for (client::FixedBatch& read : reads) {
    const bool is_denied = !read.failure && redis::is_key_denied(read.replies[1].text);
    if (is_denied) stored.is_archive_denied = true;
    if (!read.failure && !is_denied)
      read.failure = add_starts(stored, id, archive, read.replies[1]);
  }

  const std::set<std::size_t> reported = job::failed_servers(stored.job.problems);
  for (job::Problem& problem : job::problems_of(reads)) {
    // In a cluster, this is the node that has the job.
    problem.server = stored.job.lock().servers[problem.server_index].name;
    if (!reported.contains(problem.server_index)) stored.job.problems.push_back(problem);
  }
  return stored;
}

class CancelUpdate : public WritePipeline {
 public:
  /// Cancels the starts on one server. `stored` must come from every server, and outlive this.
  CancelUpdate(const config::Config& config, const ForgetTarget& stored, std::size_t index)
      : WritePipeline(config), starts_(stored.starts) {
    const job::Lock::Server& lock = stored.job.lock().servers[index];
    if (!stored.owns(lock)) {
      cancel_starts();
      return;
    }

    // Deletes the retained lock first. After the starts are cancelled, a repeated --forget could no
    // longer tell that it belongs to this occurrence.
    update(store::delete_command(config.lock.key, lock.status->value),
           [this](store::ScriptCode) { cancel_starts(); });
  }

 private:
  void cancel_starts() {
    cancel_in(store::StartsKey::record, Access::required);
    cancel_in(store::StartsKey::archive, Access::optional);
  }

  void cancel_in(store::StartsKey which, Access access) {
    const config::LockConfig& lock = config().lock;
    const std::string key = store::starts_key(lock.key, lock.occurrence.id, which);
    const auto on_code = [this, key](store::ScriptCode code) {
      if (code != store::ScriptCode::ok) failure = redis::failed(store::invalid_record_text(key));
    };
    update(store::cancel_starts_command(lock.key, lock.occurrence.id, which, starts_), on_code,
           access);
  }

  const core::Starts& starts_;
};

std::string unknown_occurrence_text(const config::OccurrenceConfig& occurrence,
                                    const ForgetTarget& stored) {
  std::string text = fmt::format("nothing to forget: no attempt of {} is recorded",
                                 render::occurrence_name(occurrence.id));
  if (stored.is_archive_denied) text += " outside the archives, which the ACL denies";
  text += occurrence.details.schedule.empty() ? "; check NAME and the ID"
                                              : "; check NAME, the schedule and the time zone";

  for (const job::Run& run : stored.job.history.runs) {
    if (run.occurrence.empty()) continue;
    return fmt::format("{} (the job last ran for '{}')", text,
                       render::printable_occurrence(run.occurrence));
  }
  return text;
}

std::string held_text(const config::OccurrenceConfig& occurrence, const core::LockValue& value) {
  const std::string name = render::occurrence_name(occurrence.id);
  if (value.kind != core::LockValue::Kind::broken)
    return name + " holds the lock, so nothing was changed; retry when it has ended";
  return broken_lock_text("the lock of " + name, "nothing was changed");
}

/// Returns the exit status: 0 if every server has replied, and the starts can be cancelled.
int check_cancellable(const config::Config& config, const ForgetTarget& stored, Log& log) {
  const job::Job& job = stored.job;
  if (const int code = require_servers_to_forget(job, "nothing was changed", log); code != 0)
    return code;

  if (!stored.is_known) {
    log.error(unknown_occurrence_text(config.lock.occurrence, stored));
    return kExitUnknownOccurrence;
  }
  if (const core::LockValue* const value = stored.find_running()) {
    log.error(held_text(config.lock.occurrence, *value));
    return config::kExitHeld;
  }
  if (job.lock().has_queue() && stored.has_lock()) {
    log.error(
        "runs are waiting and would start without the cooldown, so nothing was changed; stop them "
        "first, or retry when the cooldown has ended");
    return config::kExitHeld;
  }
  return 0;
}

/// Warns about a start whose lock was broken and freed before its run had recorded an end.
void warn_about_broken_start(const ForgetTarget& stored, Log& log) {
  const auto is_broken = [&stored](const core::Start& start) {
    const job::Run* const run = stored.job.history.find(start.run);
    return run != nullptr && run->state == store::RunState::broken;
  };
  const auto broken = std::ranges::find_if(stored.starts, is_broken);
  if (broken == stored.starts.end()) return;

  log.warning(fmt::format(
      "the run whose lock was broken, started {}, may still be active; make sure that it has ended "
      "before the occurrence runs again",
      render::origin_text(*broken)));
}

int cancel_on_servers(const config::Config& config, client::BatchClient& client,
                      const ForgetTarget& stored, Log& log) {
  const auto updates = client.query<CancelUpdate>(client::Scope::update, config, stored);
  const int code =
      job::require_all_servers(job::problems_of(updates), stored.job.server_count(), log);
  if (code != 0) log.error("the occurrence may be forgotten on only some servers; repeat --forget");
  return code;
}

}  // namespace

int forget_occurrence(const config::Config& config, client::BatchClient& client, Log& log) {
  ForgetTarget stored = read_stored_occurrence(config, client);
  const std::string name = render::occurrence_name(config.lock.occurrence.id);
  if (!config.output.json) {
    inspect::print(inspect::status_text(stored.job));
    if (stored.job.occurrence && !stored.starts.empty())
      inspect::print_line(stored.job.name, inspect::occurrence_text(*stored.job.occurrence));
  }

  int code = check_cancellable(config, stored, log);
  if (code == 0 && !stored.starts.empty()) {
    warn_about_broken_start(stored, log);
    const char* const cooldown = stored.has_lock() ? " and end its cooldown" : "";
    const std::string question =
        fmt::format("Forget the attempts of {}{}? It can then run again.", name, cooldown);
    code = confirm(config, "forget the occurrence", question, log);
    if (code == 0 && !config.admin.assume_yes) {
      // Reads again, because a run may have started during the prompt.
      stored = read_stored_occurrence(config, client);
      code = check_cancellable(config, stored, log);
    }
  }

  bool forgotten = false;
  if (code == 0 && !stored.starts.empty()) {
    code = cancel_on_servers(config, client, stored, log);
    forgotten = code == 0;
  }

  if (config.output.json) {
    JsonObject object = inspect::job_json(stored.job.name, stored.job.key);
    object.text("occurrence", config.lock.occurrence.id).flag("forgotten", forgotten);
    inspect::print_json(object);
  } else if (code == 0) {
    const char* const result =
        forgotten ? " forgotten; it can run again" : " can already run again";
    inspect::print_line(stored.job.name, name + result);
  }

  if (code != 0) return code;
  if (stored.job.pause) {
    log.warning("the job is still paused; see --status");
  } else if (stored.job.lock().is_taken() && !stored.has_lock()) {
    log.warning("another run holds or retains the lock; wait for it, for example with -w");
  }
  return 0;
}

}  // namespace redlock::admin
