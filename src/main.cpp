// Entry point: parses the options, then runs COMMAND or inspects locks. See README.md here.
#include <fmt/format.h>
#include <signal.h>
#include <sys/prctl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <exception>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <system_error>
#include <variant>
#include <vector>

#include "admin/actions.h"
#include "base/assert.h"
#include "base/log.h"
#include "base/printable.h"
#include "check/check.h"
#include "cli/help.h"
#include "cli/options.h"
#include "cli/presets.h"
#include "client/batch_client.h"
#include "guard/environment.h"
#include "guard/nesting.h"
#include "inspect/actions.h"
#include "os/cgroup.h"
#include "os/descriptors.h"
#include "os/own_cgroup.h"
#include "os/signals.h"
#include "report/report_files.h"
#include "report/server_warnings.h"
#include "run/preflight.h"
#include "run/report_break.h"
#include "run/report_once.h"
#include "run/runtime.h"

namespace redlock {
namespace {

/// Flushes stdout. Returns `code`, or kExitOsError after a write error other than EPIPE.
int flush_output(int code, Log& log) {
  if (std::fflush(stdout) == 0 && std::ferror(stdout) == 0) return code;
  if (errno == EPIPE) return code;
  log.error(fmt::format("cannot write to stdout: {}", std::strerror(errno)));
  return config::kExitOsError;
}

const char* get_environment(const char* name) {
  return std::getenv(name);
}

/// The kernel stores the arguments contiguously.
std::span<char> argument_area(int argc, char** argv) {
  if (argc < 1) return {};
  return {argv[0], argv[argc - 1] + std::strlen(argv[argc - 1]) + 1};
}

std::string text_of(cli::Information what) {
  switch (what) {
    case cli::Information::short_help:
      return cli::short_help();
    case cli::Information::long_help:
      return cli::long_help();
    case cli::Information::version:
      return cli::version();
  }
  RR_UNREACHABLE();
}

/// Returns nullptr if no server uses TLS.
Result<std::unique_ptr<redis::Tls>> make_tls(const config::Config& config) {
  if (std::ranges::none_of(config.servers.urls, &redis::Url::tls))
    return std::unique_ptr<redis::Tls>();
  return redis::Tls::open(config.servers.tls);
}

using NewCgroup = Result<std::unique_ptr<os::Cgroup>>;

NewCgroup create_in_current_cgroup() {
  const std::optional<os::CgroupLocation> place =
      os::find_own_cgroup(os::CgroupProcFiles::of_self());
  if (!place) return Error{"this process is not in a mounted cgroup v2 hierarchy"};
  if (!os::is_delegated(*place)) {
    return Error{"cgroup '" + place->directory() + "' is not delegated to this process"};
  }
  return os::Cgroup::create_in(place->directory());
}

/// Creates COMMAND's cgroup in the directory `where`; returns nullptr for `off`. `auto` uses the
/// current cgroup as the parent, and on failure logs the reason (-v) and returns nullptr.
NewCgroup make_cgroup(const std::string& where, Log& log) {
  if (where == "off") return std::unique_ptr<os::Cgroup>();
  const bool automatic = where == "auto";
  NewCgroup group = automatic ? create_in_current_cgroup() : os::Cgroup::create_in(where);
  if (group.ok()) {
    log.info("running COMMAND in cgroup '" + group.value()->path() + "'");
  } else if (automatic) {
    log.info("running COMMAND without a separate cgroup: " + group.error().message);
    return std::unique_ptr<os::Cgroup>();
  } else {
    return Error{"--cgroup: " + group.error().message};
  }
  return group;
}

/// Logs `error` and returns the exit status.
int report_exception(const std::exception& error, Log& log) {
  if (dynamic_cast<const std::system_error*>(&error) != nullptr) {
    log.error(fmt::format("cannot allocate system resources: {}; see ulimit -n", error.what()));
    return config::kExitOsError;
  }
  log.error(std::string("internal error: ") + error.what());
  return config::kExitInternal;
}

report::RunResult run_runtime(const config::Config& config, const run::ProcessContext& context,
                              Log& log) {
  run::Runtime runtime(config, context, log);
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
            {report_exception(error, log)},
            record};
  }
}

report::RunResult run_command(const config::Config& config, const run::ProcessContext& context,
                              Log& log) {
  for (const config::LeaseDetails& outer : guard::find_outer_leases(config.lock, get_environment)) {
    ::prctl(PR_SET_NAME, guard::kJoinedName);
    report::RunResult result = run_runtime(guard::joined_config(config, outer), context, log);
    if (result.verdict.ending != core::Ending::not_joined) return result;
    ::prctl(PR_SET_NAME, "redlock-run");
  }
  return run_runtime(config, context, log);
}

/// A failure must not replace the result of the run.
void report_incidents(const config::Config& config, const run::ProcessContext& context,
                      report::Incidents& incidents, Log& log) {
  try {
    run::report_break(config, incidents, context.tls, context.signals, log);
    run::report_once(config, incidents, context.tls, context.signals, log);
  } catch (const std::exception& error) {
    report_exception(error, log);
  }
}

/// Adds TLS and the cgroup to `context`, and runs COMMAND. Every failure is logged and returned.
report::RunResult prepare_and_run(const config::Config& config, run::ProcessContext context,
                                  Log& log) {
  const auto misconfigured = [&log](const Error& error) {
    log.error(error.message);
    return report::RunResult{{core::Ending::misconfigured}, {config::kExitConfig}};
  };
  try {
    const auto tls = make_tls(config);
    if (!tls.ok()) return misconfigured(tls.error());
    context.tls = tls.value().get();
    if (auto result = run::preflight(config, get_environment, context, log)) return *result;
    const auto cgroup = make_cgroup(config.tree.cgroup, log);
    if (!cgroup.ok()) return misconfigured(cgroup.error());
    context.cgroup = cgroup.value().get();
    report::RunResult result = run_command(config, context, log);
    report_incidents(config, context, result.incidents, log);
    return result;
  } catch (const std::exception& error) {
    return {{core::Ending::not_started}, {report_exception(error, log)}};
  }
}

int perform_inspection(const config::Config& config, client::BatchClient& client, Log& log) {
  switch (config.action) {
    case config::Action::status:
      return inspect::show_status(config, client, log);
    case config::Action::list:
      return inspect::list_locks(config, client, log);
    case config::Action::history:
      return inspect::show_history(config, client, log);
    case config::Action::break_lock:
      return admin::break_lock(config, client, log);
    case config::Action::check:
      return check::check_servers(config, client, log);
    case config::Action::pause:
      return admin::pause_job(config, client, log);
    case config::Action::resume:
      return admin::resume_job(config, client, log);
    case config::Action::forget:
      if (config.lock.occurrence.exists()) return admin::forget_occurrence(config, client, log);
      return admin::forget_job(config, client, log);
    case config::Action::run:
      break;
  }
  RR_UNREACHABLE();
}

int run_inspection(const config::Config& config, const os::InheritedSignals& signals, Log& log) {
  const auto tls = make_tls(config);
  if (!tls.ok()) {
    log.error(tls.error().message);
    return config::kExitConfig;
  }
  // Let ^C interrupt the inspection.
  os::restore_signals(signals);
  ::signal(SIGPIPE, SIG_IGN);
  // --check reports this itself. As in a run, it is an error only if unattended.
  if (config.servers.is_default && config.action != config::Action::check) {
    report::warn_about_default_server(log);
  }
  client::BatchClient client(config.servers, config.lock.timing, tls.value().get(), signals);
  return flush_output(perform_inspection(config, client, log), log);
}

config::ProcessExit dispatch(int argc, char** argv, char** environment) {
  // Keep passwords out of core dumps. exec resets the flag for COMMAND.
  ::prctl(PR_SET_DUMPABLE, 0, 0, 0, 0);
  os::reserve_standard_descriptors();
  const std::vector<std::string> arguments(argv + (argc > 0 ? 1 : 0), argv + argc);
  // Parse before blocking signals, because reading the configuration from a pipe can block.
  const auto parsed = cli::parse_options(arguments, get_environment);
  const os::InheritedSignals signals = os::block_signals();
  const guard::SavedEnvironment for_command = guard::hide_passwords(argc, argv, environment);
  if (const auto* information = std::get_if<cli::Information>(&parsed)) {
    const std::string text = text_of(*information);
    std::fwrite(text.data(), 1, text.size(), stdout);
    Log log("redlock-run", LogLevel::warning);
    return {.code = flush_output(0, log)};
  }
  if (const auto* error = std::get_if<cli::UsageError>(&parsed)) {
    Log log("redlock-run", LogLevel::error);
    if (error->json) log.enable_json("");
    log.error(error->message);
    if (error->run)
      report::write_report_files(*error->run, {{core::Ending::misconfigured}, {error->code}}, log);
    return {.code = error->code};
  }
  const config::Config& config = std::get<config::Config>(parsed);
  const std::string name = printable(config.lock.name.get());
  Log log(name.empty() ? "redlock-run" : "redlock-run: " + name, config.output.log_level);
  if (config.output.json) log.enable_json(config.lock.name.get(), config.lock.occurrence.id);
  for (const auto& [level, text] : cli::unknown_variables(environment)) log.write(level, text);
  for (const auto& [level, text] : config.warnings) log.write(level, text);
  if (config.action != config::Action::run) return {.code = run_inspection(config, signals, log)};
  const run::ProcessContext context{.signals = signals,
                                    .environment = for_command.entries.data(),
                                    .arguments = argument_area(argc, argv)};
  const report::RunResult result = prepare_and_run(config, context, log);
  report::write_report_files(config, result, log);
  return result.exit;
}

config::ProcessExit run_or_fail(int argc, char** argv, char** environment) {
  try {
    return dispatch(argc, argv, environment);
  } catch (const std::exception& error) {
    Log log("redlock-run", LogLevel::error);
    return {.code = report_exception(error, log)};
  }
}

}  // namespace
}  // namespace redlock

int main(int argc, char** argv) {
  const redlock::config::ProcessExit end = redlock::run_or_fail(argc, argv, environ);
  if (end.signal != 0) redlock::os::exit_with_signal(end.signal);
  // All output is flushed, so the exit handlers are not needed.
  _exit(end.code);
}
