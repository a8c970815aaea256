// Entry point: parses the options, then runs COMMAND or inspects locks. See README.md here.
#include <fcntl.h>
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
#include <string_view>
#include <system_error>
#include <variant>
#include <vector>

#include "base/assert.h"
#include "base/log.h"
#include "base/printable.h"
#include "cli/help.h"
#include "cli/options.h"
#include "cli/presets.h"
#include "inspect/break.h"
#include "inspect/check.h"
#include "inspect/forget.h"
#include "inspect/history.h"
#include "inspect/list.h"
#include "inspect/pause.h"
#include "inspect/status.h"
#include "job/environment.h"
#include "job/job_cgroup.h"
#include "job/nesting.h"
#include "os/descriptors.h"
#include "os/procfs.h"
#include "os/signals.h"
#include "redis/query_client.h"
#include "report/command_text.h"
#include "report/metrics.h"
#include "report/report_writer.h"
#include "report/result_file.h"
#include "report/server_warnings.h"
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

/// Returns the errno with which exec would fail, or 0 if none is known. PATH is not searched.
int check_executable(const std::string& command) {
  if (command.find('/') == std::string::npos) return 0;
  if (::faccessat(AT_FDCWD, command.c_str(), X_OK, AT_EACCESS) == 0) return 0;
  // An old seccomp profile may reject faccessat2 with EPERM.
  return errno == EPERM ? 0 : errno;
}

using Parsed = std::variant<config::Config, cli::Information, cli::UsageError>;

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
  return redis::make_tls(config.servers.tls);
}

/// Returns 0 if a run can start; otherwise logs the error and returns the exit status.
int check_preconditions(const config::Config& config, char* const* environment, Log& log) {
  for (const std::string& warning : cli::unknown_variables(environment)) log.warning(warning);
  for (const std::string& warning : config.warnings) log.warning(warning);
  if (const std::string advice = report::lock_name_warning(config.lock.name); !advice.empty())
    log.warning(advice);
  if (!os::prepare_procfs()) {
    log.error(
        "/proc does not show this pid namespace, so the processes of COMMAND cannot be tracked; "
        "mount a new /proc, for example with unshare --mount-proc");
    return config::kExitOsError;
  }
  if (config.lock.occurrence.exists() &&
      !job::find_outer_leases(config.lock, get_environment).empty()) {
    log.error(
        "--once-for and --schedule cannot be used in a nested run: REDLOCK_TOKEN shows that an "
        "outer redlock-run holds this lock; pass the option to that run, or use another NAME");
    return config::kExitUsage;
  }
  // Check that COMMAND is executable before waiting for the lock.
  const std::string& command = config.job.command.front();
  const int error = config.lock.wait > Duration() ? check_executable(command) : 0;
  if (error == 0) return 0;
  log.error(report::exec_error_text(command, error, config.lock.name));
  return config::exec_failure_code(error);
}

/// Limits the delay that a hung file system can cause.
constexpr Duration kReportTimeout = Duration::seconds(2);

/// Runs after the release. A failure is only a warning and does not change the exit status.
void write_reports(const config::Config& config, const std::optional<report::RunRecord>& record,
                   const core::Verdict& verdict, const config::ProcessExit& end, Log& log) {
  if (!record) return;
  const auto write = [&log](const std::string& path, report::WriteMode mode,
                            const report::ContentBuilder& build_content) {
    if (path.empty()) return;
    const auto failure = report::write_report(path, mode, build_content, kReportTimeout);
    if (failure) log.warning(failure->message);
  };
  write(config.output.result_file, report::WriteMode::exclusive, [&](const std::string&) {
    return report::result_text(config.lock, *record, verdict, end);
  });
  write(config.output.metrics_file, report::WriteMode::shared, [&](const std::string& before) {
    return report::metrics_text(config.lock.name, *record, verdict, end, before);
  });
}

config::ProcessExit run_command(const config::Config& config, const run::ProcessContext& context,
                                Log& log) {
  const bool skips = config.lock.on_error == config::OnError::skip;
  const auto finish = [&](const config::Config& what, const run::Runtime& runtime,
                          const core::Verdict& verdict) {
    const config::ProcessExit end = config::process_exit(verdict, config.output.held_code, skips);
    write_reports(what, runtime.record(), verdict, end, log);
    return end;
  };
  for (const config::LeaseDetails& outer : job::find_outer_leases(config.lock, get_environment)) {
    const config::Config joined = job::joined_config(config, outer);
    ::prctl(PR_SET_NAME, job::kJoinedName);
    run::Runtime runtime(joined, context, log);
    const core::Verdict verdict = runtime.run();
    // `misconfigured` means that the outer lease has ended, so the lock must be acquired normally.
    if (verdict.ending != core::Ending::misconfigured) return finish(joined, runtime, verdict);
    ::prctl(PR_SET_NAME, "redlock-run");
  }
  run::Runtime runtime(config, context, log);
  const core::Verdict verdict = runtime.run();
  return finish(config, runtime, verdict);
}

int run_inspection(const config::Config& config, const os::InheritedSignals& signals,
                   redis::Tls* tls, Log& log) {
  // Let ^C interrupt the inspection.
  os::restore_signals(signals);
  ::signal(SIGPIPE, SIG_IGN);
  // --check reports this itself.
  if (config.servers.is_default && config.action != config::Action::check)
    log.warning(report::kDefaultServerWarning);
  redis::QueryClient client(config.servers, config.lock.timing, tls, signals);
  int code = 0;
  switch (config.action) {
    case config::Action::status:
      code = inspect::show_status(config, client);
      break;
    case config::Action::list:
      code = inspect::list_locks(config, client, log);
      break;
    case config::Action::history:
      code = inspect::show_history(config, client, log);
      break;
    case config::Action::break_lock:
      code = inspect::break_lock(config, client, log);
      break;
    case config::Action::check:
      code = inspect::check_servers(config, client, log);
      break;
    case config::Action::pause:
      code = inspect::pause_job(config, client, log);
      break;
    case config::Action::resume:
      code = inspect::resume_job(config, client, log);
      break;
    case config::Action::forget:
      code = inspect::forget_job(config, client, log);
      break;
    case config::Action::run:
      RR_UNREACHABLE();
  }
  return flush_output(code, log);
}

config::ProcessExit dispatch(int argc, char** argv, char** environment) {
  // Keep passwords out of core dumps. exec resets the flag for COMMAND.
  ::prctl(PR_SET_DUMPABLE, 0, 0, 0, 0);
  os::reserve_standard_descriptors();
  const std::vector<std::string> arguments(argv + (argc > 0 ? 1 : 0), argv + argc);
  // Parse before blocking signals, because reading the configuration from a pipe can block.
  Parsed parsed = cli::parse_options(arguments, get_environment);
  const os::InheritedSignals signals = os::block_signals();
  const job::SavedEnvironment for_command = job::hide_passwords(argc, argv, environment);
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
    return {.code = error->code};
  }
  const config::Config& config = std::get<config::Config>(parsed);
  const std::string name = printable(config.lock.name.get());
  Log log(name.empty() ? "redlock-run" : "redlock-run: " + name, config.output.log_level);
  if (config.output.json) log.enable_json(config.lock.name.get(), config.lock.occurrence.id);
  const auto tls = make_tls(config);
  if (!tls.ok()) {
    log.error(tls.error().message);
    return {.code = config::kExitConfig};
  }
  if (config.action != config::Action::run) {
    return {.code = run_inspection(config, signals, tls.value().get(), log)};
  }
  if (const int code = check_preconditions(config, environment, log); code != 0)
    return {.code = code};
  const auto cgroup = job::make_job_cgroup(config.job.cgroup, log);
  if (!cgroup.ok()) {
    log.error(cgroup.error().message);
    return {.code = config::kExitConfig};
  }
  return run_command(config,
                     {.signals = signals,
                      .environment = for_command.entries.data(),
                      .cgroup = cgroup.value().get(),
                      .tls = tls.value().get(),
                      .arguments = argument_area(argc, argv)},
                     log);
}

config::ProcessExit run_or_fail(int argc, char** argv, char** environment) {
  try {
    return dispatch(argc, argv, environment);
  } catch (const std::system_error& error) {
    Log("redlock-run", LogLevel::error)
        .error(fmt::format("cannot allocate system resources: {}; see ulimit -n", error.what()));
    return {.code = config::kExitOsError};
  } catch (const std::exception& error) {
    // Unwinding has closed the guard's socket, so the guard stops COMMAND.
    Log("redlock-run", LogLevel::error).error(std::string("internal error: ") + error.what());
    return {.code = config::kExitInternal};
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
