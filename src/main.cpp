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
#include "cli/given_options.h"
#include "cli/help.h"
#include "cli/options.h"
#include "inspect/break.h"
#include "inspect/check.h"
#include "inspect/history.h"
#include "inspect/list.h"
#include "inspect/status.h"
#include "job/environment.h"
#include "job/job_cgroup.h"
#include "job/nesting.h"
#include "os/descriptors.h"
#include "os/procfs.h"
#include "os/signals.h"
#include "redis/survey.h"
#include "report/metrics.h"
#include "report/report_writer.h"
#include "report/result_file.h"
#include "report/server_watch.h"
#include "report/wording.h"
#include "run/runtime.h"

namespace redlock {
namespace {

/// `code`, unless what was printed did not get out. A reader that has seen enough is no failure.
int end_output(int code, Log& log) {
  if (std::fflush(stdout) == 0 && std::ferror(stdout) == 0) return code;
  if (errno == EPIPE) return code;
  log.error(fmt::format("stdout cannot be written to: {}", std::strerror(errno)));
  return config::kExitOsError;
}

/// Asked for each option there is, and mostly none is set.
const char* get_environment(const char* name) {
  static constexpr std::string_view kOurs = "REDLOCK_RUN_";
  static const bool has_ours = [] {
    char** entry = environ;
    while (*entry != nullptr && !std::string_view(*entry).starts_with(kOurs)) ++entry;
    return *entry != nullptr;
  }();
  return has_ours || !std::string_view(name).starts_with(kOurs) ? std::getenv(name) : nullptr;
}

/// The kernel puts the arguments one behind the other.
std::span<char> argument_area(int argc, char** argv) {
  if (argc < 1) return {};
  return {argv[0], argv[argc - 1] + std::strlen(argv[argc - 1]) + 1};
}

/// Why COMMAND cannot be run, as an errno, as far as can be told now; 0 when nothing is known. What
/// is looked up in PATH is left to exec.
int find_obstacle(const std::string& command) {
  if (command.find('/') == std::string::npos) return 0;
  if (::faccessat(AT_FDCWD, command.c_str(), X_OK, AT_EACCESS) == 0) return 0;
  // A container's filter may answer EPERM to a system call that is newer than the filter.
  return errno == EPERM ? 0 : errno;
}

using Parsed = std::variant<config::Config, cli::Information, cli::UsageError>;

bool wants_tls(const config::Config& options) {
  return std::any_of(options.servers.urls.begin(), options.servers.urls.end(),
                     [](const redis::Url& server) { return server.tls; });
}

std::string text_of(cli::Information what) {
  switch (what) {
    case cli::Information::daily_help:
      return cli::short_help();
    case cli::Information::all_help:
      return cli::long_help();
    case cli::Information::version:
      return cli::version();
  }
  RR_ASSERT(false);
  return {};
}

/// nullptr when no server wants it.
Result<std::unique_ptr<redis::Tls>> make_tls(const config::Config& options) {
  if (!wants_tls(options)) return std::unique_ptr<redis::Tls>();
  return redis::make_tls(options.servers.tls);
}

/// Says why and returns the exit status, or 0 if a run can begin.
int find_fault(const config::Config& options, char* const* environment, Log& log) {
  for (const std::string& fault : cli::unknown_variables(environment)) log.warning(fault);
  if (const std::string advice = report::advice_on_name(options.lock.name); !advice.empty())
    log.warning(advice);
  if (!os::prepare_procfs()) {
    log.error(
        "/proc does not show this pid namespace, and without it what COMMAND starts cannot be "
        "found, nor stopped: give unshare --mount-proc, which mounts one for this namespace alone");
    return config::kExitOsError;
  }
  // Nobody is to hear of a typo only after an hour in the queue.
  const std::string& command = options.job.command.front();
  const int obstacle = options.lock.wait > Duration() ? find_obstacle(command) : 0;
  if (obstacle == 0) return 0;
  log.error(report::cannot_run(command, obstacle, options.lock.name));
  return config::exec_failure_code(obstacle);
}

/// For a file system to take a report.
constexpr Duration kReportLimit = Duration::seconds(2);

/// The job is over and its lock given back: nothing that goes wrong here changes that.
void write_down(const config::Config& options, const std::optional<report::RunRecord>& record,
                const core::Verdict& verdict, const config::ProcessEnd& end, Log& log) {
  if (!record) return;
  const auto write = [&log](const std::string& path, report::Sharing sharing,
                            const report::MakeText& make_text) {
    if (path.empty()) return;
    const auto failure = report::write_report(path, sharing, make_text, kReportLimit);
    if (failure) log.warning(failure->message);
  };
  write(options.output.result_file, report::Sharing::alone,
        [&](const std::string&) { return report::result_text(options, *record, verdict, end); });
  write(options.output.metrics_file, report::Sharing::shared, [&](const std::string& before) {
    return report::metrics_text(options, *record, verdict, end, before);
  });
}

config::ProcessEnd run_command(const config::Config& options, const run::Surroundings& surroundings,
                               Log& log) {
  const bool skips = options.lock.on_error == config::OnError::skip;
  const auto end_of = [&](const config::Config& what, const run::Runtime& runtime,
                          const core::Verdict& verdict) {
    const config::ProcessEnd end = config::process_end(verdict, options.output.held_code, skips);
    write_down(what, runtime.record(), verdict, end, log);
    return end;
  };
  for (const config::LockFacts& outer : job::find_outer_leases(options, get_environment)) {
    const config::Config joined = job::joining(options, outer);
    ::prctl(PR_SET_NAME, job::kJoinedName);
    run::Runtime runtime(joined, surroundings, log);
    const core::Verdict verdict = runtime.run();
    // Otherwise that lease has ended, and the lock is anybody's.
    if (verdict.ending != core::Ending::misconfigured) return end_of(joined, runtime, verdict);
    ::prctl(PR_SET_NAME, "redlock-run");
  }
  run::Runtime runtime(options, surroundings, log);
  const core::Verdict verdict = runtime.run();
  return end_of(options, runtime, verdict);
}

int run_inspection(const config::Config& options, const os::InheritedSignals& signals,
                   redis::Tls* tls, Log& log) {
  // ^C is to end it.
  os::restore_signals(signals);
  ::signal(SIGPIPE, SIG_IGN);
  // --check has a finding for that.
  if (options.servers.is_default && options.action != config::Action::check)
    log.warning(report::kNoServerNamed);
  redis::Survey survey(options.servers, options.lock.timing, tls, signals);
  int code = 0;
  switch (options.action) {
    case config::Action::status:
      code = inspect::show_status(options, survey);
      break;
    case config::Action::list:
      code = inspect::list_locks(options, survey, log);
      break;
    case config::Action::history:
      code = inspect::show_history(options, survey, log);
      break;
    case config::Action::break_lock:
      code = inspect::take_lock_away(options, survey, log);
      break;
    case config::Action::check:
      code = inspect::check_servers(options, survey, log);
      break;
    case config::Action::run:
      RR_ASSERT(false);
  }
  return end_output(code, log);
}

config::ProcessEnd dispatch(int argc, char** argv, char** environment) {
  // Passwords are in our memory, and COMMAND gets the old state back by its exec.
  ::prctl(PR_SET_DUMPABLE, 0, 0, 0, 0);
  os::occupy_standard_descriptors();
  const std::vector<std::string> arguments(argv + (argc > 0 ? 1 : 0), argv + argc);
  // A file to be read may be a pipe: until here every signal still ends us.
  Parsed parsed = cli::parse_options(arguments, get_environment);
  const os::InheritedSignals signals = os::block_signals();
  const job::KeptEnvironment for_command = job::hide_passwords(argc, argv, environment);
  if (const auto* information = std::get_if<cli::Information>(&parsed)) {
    const std::string text = text_of(*information);
    std::fwrite(text.data(), 1, text.size(), stdout);
    Log log("redlock-run", LogLevel::warning);
    return {.code = end_output(0, log)};
  }
  if (const auto* mistake = std::get_if<cli::UsageError>(&parsed)) {
    Log log("redlock-run", LogLevel::error);
    if (mistake->json) log.write_objects("");
    log.error(mistake->message);
    return {.code = mistake->code};
  }
  const config::Config& options = std::get<config::Config>(parsed);
  const std::string name = printable(options.lock.name.get());
  Log log(name.empty() ? "redlock-run" : "redlock-run: " + name, options.output.log_level);
  if (options.output.json) log.write_objects(options.lock.name.get());
  const auto tls = make_tls(options);
  if (!tls.ok()) {
    log.error(tls.error().message);
    return {.code = config::kExitConfig};
  }
  if (options.action != config::Action::run) {
    return {.code = run_inspection(options, signals, tls.value().get(), log)};
  }
  if (const int code = find_fault(options, environment, log); code != 0) return {.code = code};
  const auto cgroup = job::make_job_cgroup(options.job.cgroup, log);
  if (!cgroup.ok()) {
    log.error(cgroup.error().message);
    return {.code = config::kExitConfig};
  }
  return run_command(options,
                     {.signals = signals,
                      .environment = for_command.entries.data(),
                      .cgroup = cgroup.value().get(),
                      .tls = tls.value().get(),
                      .arguments = argument_area(argc, argv)},
                     log);
}

config::ProcessEnd run_or_fail(int argc, char** argv, char** environment) {
  try {
    return dispatch(argc, argv, environment);
  } catch (const std::system_error& error) {
    Log("redlock-run", LogLevel::error)
        .error(fmt::format("the system refused what it needs to begin: {}; see ulimit -n",
                           error.what()));
    return {.code = config::kExitOsError};
  } catch (const std::exception& error) {
    // Of a library, or memory ran out. On the way here the guard lost its runner and stops COMMAND.
    Log("redlock-run", LogLevel::error).error(std::string("internal error: ") + error.what());
    return {.code = config::kExitInternal};
  }
}

}  // namespace
}  // namespace redlock

int main(int argc, char** argv) {
  const redlock::config::ProcessEnd end = redlock::run_or_fail(argc, argv, environ);
  if (end.signal != 0) redlock::os::die_by(end.signal);
  // Nothing is left to be torn down; what is freed now would only cost time.
  _exit(end.code);
}
