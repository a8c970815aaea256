#include "run/preflight.h"

#include <fmt/format.h>

#include <string>

#include "guard/nesting.h"
#include "os/child_process.h"
#include "os/exec_check.h"
#include "os/procfs.h"
#include "report/command_text.h"
#include "report/occurrence_text.h"
#include "run/service_manager.h"

namespace redlock::run {
namespace {

/// After this time the run proceeds, and the guard limits an exec that hangs.
constexpr Duration kExecCheckTimeout = Duration::seconds(1);

/// Where and when the occurrence succeeded; empty if that is unknown. The query has its own
/// timeouts but does not read signals, so a child process keeps the run interruptible.
std::string success_origin(const FindSuccess& find_success) {
  const auto query = [&find_success] {
    const std::optional<core::Start> success = find_success();
    return success ? report::origin_text(*success) : "";
  };
  return os::call_in_child(query, Duration::infinite(), os::ChildDescriptors::kept).value_or("");
}

std::optional<report::RunResult> check_command(const config::Config& config, config::GetEnv get_env,
                                               const FindSuccess& find_success, Log& log) {
  const std::string& command = config.job.command.front();
  const int error = os::predict_exec_error(command, kExecCheckTimeout);
  if (error == 0) return std::nullopt;
  const std::string problem = report::exec_error_text(command, error, config.lock.name);
  const std::string origin = config.lock.occurrence.exists() ? success_origin(find_success) : "";
  if (origin.empty()) {
    log.error(problem);
    return {{{core::Ending::not_executable, error}, {config::exec_failure_code(error)}}};
  }
  log.warning(fmt::format("already done: {} ran {}",
                          report::occurrence_name(config.lock.occurrence.id), origin));
  log.warning(problem);
  notify_already_done(config.job, get_env);
  return {{{core::Ending::already_done}, {0}}};
}

}  // namespace

std::optional<report::RunResult> preflight(const config::Config& config, config::GetEnv get_env,
                                           const FindSuccess& find_success, Log& log) {
  if (!os::prepare_procfs()) {
    log.error(
        "/proc does not show this pid namespace, so the processes of COMMAND cannot be tracked; "
        "mount a new /proc, for example with unshare --mount-proc");
    return {{{core::Ending::not_started}, {config::kExitOsError}}};
  }
  if (config.lock.occurrence.exists() && !guard::find_outer_leases(config.lock, get_env).empty()) {
    log.error(
        "--once-for and --schedule cannot be used in a nested run: REDLOCK_TOKEN shows that an "
        "outer redlock-run holds this lock; pass the option to that run, or use another NAME");
    return {{{core::Ending::misconfigured}, {config::kExitUsage}}};
  }
  return check_command(config, get_env, find_success, log);
}

}  // namespace redlock::run
