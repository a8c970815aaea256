// --pause and --resume: decides whether the operand is a name or a glob, and handles a name.
#include "admin/pause.h"

#include <fmt/format.h>
#include <unistd.h>

#include <optional>
#include <string>
#include <string_view>

#include "admin/actions.h"
#include "config/exit_code.h"
#include "inspect/job_json.h"
#include "inspect/output.h"
#include "job/read_job.h"
#include "os/clock.h"
#include "os/identity.h"
#include "report/holder_text.h"
#include "store/keys.h"

namespace redlock::admin {
namespace {

/// Logs an error and returns true if NAME is a slot, because runs read only the pause of the job.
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

/// The user and host to store with the pause; nullopt for --resume.
std::optional<store::Holder> pause_origin(const config::Config& config) {
  if (config.action != config::Action::pause) return std::nullopt;
  // Parsing yields the escaped and truncated text that other hosts will see.
  store::Holder origin =
      store::parse_origin(store::format_origin({.host = os::host_name(),
                                                .pid = ::getpid(),
                                                .since = os::wall_ms() / 1000,
                                                .user = os::user_name(),
                                                .note = config.lock.note.value_or("")}))
          .value();
  return origin;
}

/// Prints and logs the `result` of a confirmed --pause NAME.
void report_pause(const config::Config& config, client::BatchClient& client,
                  const store::Pause& pause, const PauseResult& result, Log& log) {
  const std::string& name = config.lock.name.get();
  if (config.output.json) {
    inspect::print_json(
        inspect::job_json(name, config.lock.key).json("pause", report::pause_json(pause)));
  } else if (log.is_enabled(LogLevel::warning)) {
    inspect::print_line(name, report::pause_text(pause));
  }
  if (result.is_changed) log.warning("this replaces an earlier pause");
  if (log.is_enabled(LogLevel::warning)) warn_about_paused_job(config, client, log);
}

/// The same for --resume NAME. Returns the exit status.
int report_resume(const config::Config& config, client::BatchClient& client,
                  const PauseResult& result, Log& log) {
  const std::string& name = config.lock.name.get();
  if (result.is_partial)
    log.error(
        "a server that still has the pause does not count in the quorum; repeat --resume when all "
        "servers are available");
  if (!result.is_changed && reject_slot_name(config, client, log)) return config::kExitUsage;
  if (config.output.json) {
    inspect::print_json(
        inspect::job_json(name, config.lock.key).flag("resumed", result.is_changed));
  } else if (log.is_enabled(LogLevel::warning)) {
    inspect::print_line(name, result.is_changed ? "resumed" : "not paused");
  }
  return 0;
}

int change_pause_by_name(const config::Config& config, client::BatchClient& client, Log& log) {
  const bool pauses = config.action == config::Action::pause;
  if (pauses && reject_slot_name(config, client, log)) return config::kExitUsage;
  const std::optional<store::Holder> origin = pause_origin(config);
  const PauseTarget target{.key = config.lock.key, .is_named = true, .stores_end = true};
  job::Problems problems;
  const PauseResult result = update_pauses(config, client, {origin}, {target}, problems).front();
  const int code =
      job::report_problems(problems, config.servers.urls.size(), result.is_confirmed, log);
  if (code != 0) {
    log.error(pauses ? "the pause is not confirmed, so the job may still start; repeat --pause, or "
                       "use --resume to undo it"
                     : "the job may still be paused; repeat --resume");
    return code;
  }
  if (!pauses) return report_resume(config, client, result, log);
  report_pause(config, client, {*origin, config.inspect.pause}, result, log);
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

}  // namespace

int change_pause(const config::Config& config, client::BatchClient& client, Log& log) {
  const bool pauses = config.action == config::Action::pause;
  const std::string& operand = config.lock.name.get();
  if (operand.find_first_of("*?") == std::string::npos)
    return change_pause_by_name(config, client, log);

  // A pause applies to all slots, whatever --slots says.
  config::Config resolved = config;
  resolved.lock.slot_keys.clear();
  const job::Job literal = job::read_job(resolved, client, {.waiters = false});
  // A job that has run under this exact name takes precedence; version 1.0.0 accepts such names.
  if (has_ever_run(literal) || literal.has_unlisted_token) {
    log.warning("a job has this name, so it is not used as a pattern");
    return change_pause_by_name(config, client, log);
  }
  const std::optional<std::string> name = escaped_name(operand);
  if (!name || (!pauses && !literal.pause_spread.with.empty())) {
    resolved.inspect.glob = operand;
    return change_matching_pauses(resolved, client, literal, pause_origin(config), log);
  }
  resolved.lock.name = LockName(*name);
  const Result<LockKey> key = store::make_lock_key(config.lock.prefix, resolved.lock.name);
  if (!key) {
    log.error(key.error().message);
    return config::kExitUsage;
  }
  resolved.lock.key =
      config.servers.has_cluster() ? store::key_in_cluster(key.value()) : key.value();
  return change_pause_by_name(resolved, client, log);
}

}  // namespace redlock::admin
