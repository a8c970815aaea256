// --pause and --resume: decides whether the operand is a name or a glob, and handles a name.
#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "admin/actions.h"
#include "admin/pause_glob.h"
#include "admin/write_pipeline.h"
#include "base/printable.h"
#include "config/exit_code.h"
#include "inspect/job_json.h"
#include "inspect/output.h"
#include "job/read_job.h"
#include "os/clock.h"
#include "os/identity.h"
#include "redis/errors.h"
#include "report/holder_text.h"
#include "store/keys.h"
#include "store/pause.h"
#include "store/schedule_marks.h"

namespace redlock::admin {
namespace {

using store::scripts::Code;

/// Each script has one key, so that it also works during a hash slot migration.
class PauseUpdate : public WritePipeline {
 public:
  PauseUpdate(const config::Config& config, const store::Holder& origin, std::size_t /*index*/)
      : WritePipeline(config) {
    const std::string key = store::pause_key(config.lock.key);
    const redis::Command copy =
        store::pause_command(config.lock.key.get(), origin, config.inspect.pause);
    update(store::pause_command(key, origin, config.inspect.pause),
           [this, key, copy, time = origin.since](Code code) {
             replaced = code == Code::ok;
             if (code == Code::held) {
               failure = redis::misconfigured(store::invalid_pause_text(key));
               return;
             }
             update(copy);
             store_pause_end(this->config().lock.key, this->config().inspect.pause);
             acknowledge_failures(time);
           });
  }

  bool replaced = false;

 private:
  /// The lock is read right after the pause is stored, so that a slow server cannot delay this
  /// until the current run has failed. After an error, a failed job remains overdue.
  void acknowledge_failures(std::int64_t time) {
    const LockKey& key = config().lock.key;
    send(store::single_key_status_command(key.get()),
         [this, &key, time](const redis::Reply& reply) {
           const std::optional<store::LockStatus> lock = store::parse_lock_status(reply);
           if (!lock) return;
           send(store::acknowledge_command(key, store::acknowledged_time(time, lock->holder)),
                [](const redis::Reply&) {});
         });
  }
};

class ResumeUpdate : public WritePipeline {
 public:
  ResumeUpdate(const config::Config& config, std::size_t /*index*/) : WritePipeline(config) {
    const LockKey& key = config.lock.key;
    update(store::resume_command(store::pause_key(key)), [this, &key](Code pause) {
      update(store::resume_command(key.get()), [this, &key, pause](Code copy) {
        was_paused = pause == Code::ok || copy == Code::ok;
        if (!was_paused) return;
        store_pause_end(key, Duration());
        // If this fails, the waiters find out by polling.
        send(store::notify_command(key), [](const redis::Reply&) {});
      });
    });
  }

  bool was_paused = false;
};

/// Logs each failed server. Returns the exit status, which is 0 if a quorum has succeeded.
int require_quorum(const job::Problems& problems, const config::Config& config, Log& log) {
  const std::size_t servers = config.servers.urls.size();
  return job::report_problems(problems, servers, job::has_quorum(problems, servers), log);
}

/// Runs with --slots read only the pause of the whole job. Returns whether it has logged an error.
bool reject_slot_name(const config::Config& config, client::BatchClient& client, Log& log) {
  if (!store::split_slot(config.lock.key) || !job::read_job(config, client).is_slot) return false;
  log.error("NAME is one slot of a job; omit the slot number to pause or resume the whole job");
  return true;
}

/// Warns if the job is still running, or if NAME may be mistyped.
void warn_about_paused_job(const config::Config& config, client::BatchClient& client, Log& log) {
  const job::RunHistory history = job::read_job(config, client).history;
  if (!history.is_complete)
    return log.warning("cannot determine whether the job is still running; see --status");
  if (history.runs.empty())
    log.warning("no runs are recorded under this name; check NAME with --history");
  for (const job::Run& run : history.runs) {
    if (!run.is_running()) continue;
    log.warning(fmt::format("still running on {} (pid {}); the pause does not stop that run",
                            run.origin.host, run.origin.pid));
  }
}

store::Holder pause_origin(const config::Config& config) {
  // Parsing yields the escaped and truncated text that other hosts will see.
  return store::parse_origin(store::format_origin({.host = os::host_name(),
                                                   .pid = ::getpid(),
                                                   .since = os::wall_ms() / 1000,
                                                   .user = os::user_name(),
                                                   .note = config.lock.note.value_or("")}))
      .value();
}

int pause_by_name(const config::Config& config, client::BatchClient& client, Log& log) {
  if (reject_slot_name(config, client, log)) return config::kExitUsage;
  const store::Holder origin = pause_origin(config);
  const auto updates = client.query<PauseUpdate>(client::Scope::update, config, origin);
  if (const int code = require_quorum(job::problems_of(updates), config, log); code != 0) {
    log.error(
        "the pause is not confirmed, so the job may still start; repeat --pause, or use --resume "
        "to undo it");
    return code;
  }
  const Duration duration = config.inspect.pause;
  if (config.output.json) {
    inspect::print(inspect::job_json(config.lock.name.get(), config.lock.key)
                       .json("pause", report::pause_json(origin, duration))
                       .done() +
                   '\n');
  } else if (log.is_enabled(LogLevel::warning)) {
    inspect::print(printable(config.lock.name.get()) + ": " + report::pause_text(origin, duration) +
                   '\n');
  }
  if (std::ranges::any_of(updates, &PauseUpdate::replaced))
    log.warning("this replaces an earlier pause");
  if (log.is_enabled(LogLevel::warning)) warn_about_paused_job(config, client, log);
  return 0;
}

int resume_by_name(const config::Config& config, client::BatchClient& client, Log& log) {
  const auto updates = client.query<ResumeUpdate>(client::Scope::update, config);
  if (const int code = require_quorum(job::problems_of(updates), config, log); code != 0) {
    log.error("the job may still be paused; repeat --resume");
    return code;
  }
  if (!job::problems_of(updates).empty())
    log.error(
        "a server that still has the pause does not count in the quorum; repeat --resume when all "
        "servers are available");
  const bool was_paused = std::ranges::any_of(updates, &ResumeUpdate::was_paused);
  if (!was_paused && reject_slot_name(config, client, log)) return config::kExitUsage;
  if (config.output.json) {
    inspect::print(inspect::job_json(config.lock.name.get(), config.lock.key)
                       .flag("resumed", was_paused)
                       .done() +
                   '\n');
  } else if (log.is_enabled(LogLevel::warning)) {
    inspect::print(printable(config.lock.name.get()) +
                   (was_paused ? ": resumed\n" : ": not paused\n"));
  }
  return 0;
}

/// The only name that `glob` matches, if all of its wildcards are escaped.
std::optional<std::string> escaped_name(std::string_view glob) {
  std::string name;
  for (std::size_t i = 0; i < glob.size(); ++i) {
    if (glob[i] == '*' || glob[i] == '?' || glob[i] == '[') return std::nullopt;
    if (glob[i] == '\\') ++i;
    if (i == glob.size()) return std::nullopt;
    name += glob[i];
  }
  return name;
}

int change_pause(const config::Config& config, client::BatchClient& client, Log& log) {
  const bool pauses = config.action == config::Action::pause;
  const auto by_name = pauses ? pause_by_name : resume_by_name;
  const std::string& operand = config.lock.name.get();
  if (operand.find_first_of("*?") == std::string::npos) return by_name(config, client, log);

  // A pause applies to all slots, whatever --slots says.
  config::Config resolved = config;
  resolved.lock.slot_keys.clear();
  const job::Job literal = job::read_job(resolved, client, {.waiters = false});
  // Version 1.0.0 takes every operand as a name, so a job that has run under it has precedence.
  if (has_ever_run(literal) || literal.has_unlisted_token) {
    log.warning("a job has this name, so it is not used as a pattern");
    return by_name(config, client, log);
  }
  const std::optional<std::string> name = escaped_name(operand);
  if (!name || (!pauses && !literal.pause_spread.with.empty())) {
    resolved.inspect.glob = operand;
    const auto origin = pauses ? std::optional(pause_origin(config)) : std::nullopt;
    return change_matching_pauses(resolved, client, literal, origin, log);
  }
  resolved.lock.name = LockName(*name);
  const Result<LockKey> key = store::make_lock_key(config.lock.prefix, resolved.lock.name);
  if (!key) {
    log.error(key.error().message);
    return config::kExitUsage;
  }
  resolved.lock.key =
      config.servers.has_cluster() ? store::key_in_cluster(key.value()) : key.value();
  return by_name(resolved, client, log);
}

}  // namespace

int pause_job(const config::Config& config, client::BatchClient& client, Log& log) {
  return change_pause(config, client, log);
}

int resume_job(const config::Config& config, client::BatchClient& client, Log& log) {
  return change_pause(config, client, log);
}

}  // namespace redlock::admin
