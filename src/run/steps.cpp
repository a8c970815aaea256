#include "run/steps.h"

#include <sys/prctl.h>

#include <cstring>
#include <exception>
#include <optional>
#include <string>
#include <utility>

#include "base/files.h"
#include "guard/nesting.h"
#include "incident/incident.h"
#include "os/cgroup.h"
#include "os/own_cgroup.h"
#include "render/process_errors.h"
#include "report/report_files.h"
#include "run/preflight.h"
#include "run/report_once.h"
#include "run/run_result.h"
#include "run/runtime.h"

namespace redlock::run {
namespace {

/// The memory of all arguments, which the kernel stores contiguously.
std::span<char> argument_area(std::span<char*> argv) {
  if (argv.empty()) return {};
  return {argv.front(), argv.back() + std::strlen(argv.back()) + 1};
}

RunResult configuration_error(const std::string& message, Log& log) {
  log.error(message);
  return {{core::Ending::misconfigured}, {config::kExitConfig}};
}

StepResult load_tls(const config::Config& config, ProcessContext& context, Log& log) {
  auto tls = config.servers.open_tls();
  if (!tls) return configuration_error(tls.error().message, log);
  context.tls = std::move(tls).value();
  return std::nullopt;
}

/// Applies --cgroup. A failure ends the run if the option names a directory, but not with `auto`.
StepResult create_cgroup(const config::Config& config, ProcessContext& context, Log& log) {
  const std::string& parent = config.tree.cgroup;
  if (parent == "off") return std::nullopt;
  auto cgroup = parent == "auto" ? os::create_in_own_cgroup() : os::Cgroup::create_in(parent);
  if (cgroup) {
    context.cgroup = std::move(cgroup).value();
    log.info("running COMMAND in cgroup '" + context.cgroup->path() + "'");
  } else if (parent == "auto") {
    log.info("running COMMAND without a separate cgroup: " + cgroup.error().message);
  } else {
    return configuration_error("--cgroup: " + cgroup.error().message + expansion_hint(parent), log);
  }
  return std::nullopt;
}

/// Acquires the lock, runs COMMAND while it renews the lease, and releases the lock.
RunResult run_under_lock(const config::Config& config, const ProcessContext& context, Log& log) {
  Runtime runtime(config, context, log);
  try {
    const core::Verdict verdict = runtime.run();
    const bool skips = config.lock.on_error == config::OnError::skip;
    return {verdict, config::process_exit(verdict, config.output.held_code, skips),
            runtime.record(), runtime.incidents()};
  } catch (const std::exception& error) {
    // Destroying the runtime closes the guard's socket, so the guard stops COMMAND.
    const std::optional<report::RunRecord> record = runtime.record();
    const bool started = record && record->recorded.has_value();
    return {{started ? core::Ending::lost : core::Ending::not_started},
            {render::log_exception(error, log)},
            record};
  }
}

/// If an outer run holds the same lock, runs COMMAND under its lease, because waiting for the lock
/// would deadlock. Returns nullopt if no lease in the environment can be joined.
StepResult run_under_outer_lease(const config::Config& config, const ProcessContext& context,
                                 Log& log) {
  for (const auto& outer : guard::find_outer_leases(config.lock, config::get_process_env)) {
    ::prctl(PR_SET_NAME, guard::kJoinedName);
    RunResult result = run_under_lock(guard::joined_config(config, outer), context, log);
    if (result.verdict.ending != core::Ending::not_joined) return result;
    ::prctl(PR_SET_NAME, "redlock-run");
  }
  return std::nullopt;
}

}  // namespace

config::ProcessExit run_job(const config::Config& config, const os::InheritedSignals& signals,
                            const guard::SavedEnvironment& environment, std::span<char*> argv,
                            Log& log) {
  // The first step that returns a result ends the run, and only the reports follow.
  StepResult result;
  try {
    ProcessContext context{signals, environment.entries.data(), argument_area(argv)};
    result = load_tls(config, context, log);
    if (!result) result = preflight(config, context, log);
    if (!result) result = create_cgroup(config, context, log);
    if (!result) result = run_under_outer_lease(config, context, log);
    if (!result) result = run_under_lock(config, context, log);

    report_once(config, context, result->incidents, log);
  } catch (const std::exception& error) {
    const int code = render::log_exception(error, log);
    // An exception in one of the reports must not replace the result of the run.
    if (!result) result = RunResult{{core::Ending::not_started}, {code}};
  }

  // This must follow report_once(), which removes a repeated start that is not to be reported.
  if (result->record) result->record->skip_reason = incident::skip_reason(result->incidents);
  report::write_report_files(config, result->verdict, result->exit, result->record, log);
  return result->exit;
}

}  // namespace redlock::run
