// redlock-run: takes a lock on Redis, runs a command while it keeps the lease alive, and releases.
//
// What happens in a run, step by step, stands at the head of run/runtime.h. The program itself,
// from its arguments to its exit status, is at the end of this file.
//
// Where things are. A folder uses those that it names and what these use; scripts/check-layers
// holds it to that.
//
// base/      what every file is written in; uses nothing of ours
//   assert, result, strong, unique_fd, time     bugs, errors, ids that do not mix, descriptors
//   log, json, utf8, text    lines on stderr; text for programs and terminals, and its pieces
//   small_file               reads what a user names as a file, whatever that is
//   path, linkage            names of files; whether the C library is linked in
// core/      the lock, without a clock or I/O; uses base. Begin with core/lease.h
//   lease, lease_acquire, lease_retry, lease_wait, lease_hold, lease_release
//                            acquire, wait in line, renew, lose and release, over N servers
//   supervision, supervision_signals
//                            what becomes of COMMAND, and how the run ends
//   stop_schedule            when the guard signals COMMAND, and when it kills
//   run                      joins lease and supervision: the program and the simulator drive this
//   verdict                  how a run ended, and the words for it
//   timing, validity         ttl, renewal interval, margins, and how long a lease is valid
//   node_io                  what a server is asked, and what it can answer
//   random                   the source of randomness, which tests seed
// os/        Linux; uses base
//   event_loop, clock, entropy, signals, descriptors, terminal, notify_socket
//   spawn                    from fork to exec
//   process_tree, procfs, directory     everything that COMMAND started: list, signal, kill, reap
//   foreign_children         children that are neither COMMAND's nor ours
//   child_limits             what COMMAND gets of our priorities and limits
//   cgroup, cgroup_members, own_cgroup, cpu_quota
//                            a control group for COMMAND, and the one that we are in
//   forbidden_calls          calls that a container's filter may punish by death
//   output_of                what another program prints
//   own_memory               what this process keeps of its memory
// redis/     one server; uses base, and of core and os what it has to know of them
//   url, endpoint, peer      the server that the user named, and the one that we reached
//   connection, session      connect, log in
//   tls                      what connections need of TLS
//   node, node_connect, node_redirect, sentinel, cluster
//                            sends the lock's requests to wherever the server is now
//   scripts, commands        the Lua scripts, and the commands that run them
//   reply, error_reply       what a reply means for the lock
//   lock_text, printable     keys, tokens, and text that is safe to show
//   history                  what a server remembers of runs
//   lookups, lookup_cache    what may block: names and passwords
//   query, lock_status, server_info     asks a server for the state of locks, and of itself
// cli/       what the user asked for; uses redis, os and core
//   options, server_options  all options, checked
//   option_names             each option's names, default and meaning
//   help                     -h and -V
//   given_options, command_line, config_file
//                            reads them: flags first, then the environment, then the file
//   password_source, duration, signal_name, exit_code, lock_facts
// messages/  what the user reads; uses cli
//   narrator                 every line about a run
//   reasons, holder_text, server_watch, remote_commands, wording     parts of these lines
//   table                    columns and colours
// servers/   how servers are asked; uses cli
//   survey                   asks all of them at once
//   forked_lookups           names and passwords, by short-lived processes
//   host_names               /etc/hosts, DNS, and what else the system has for names
// job/       COMMAND, and the guard that stops it; uses cli
//   guard, guard_protocol, guard_process     the guard, seen from here, and from inside
//   enforcer                 signals and kills as core/stop_schedule decides
//   environment              what COMMAND is given
//   nesting                  a run inside a job that has the lock already
//   job_cgroup               --cgroup
// run/       one run; uses messages, servers and job
//   runtime, runtime_command     the loop that drives it
//   service_manager          what systemd is told
//   result_file, metrics, report_writer     --result-file and --metrics-file
// inspect/   looks at locks and servers instead of running a COMMAND; uses messages and servers
//   status, list, history, break     --status, --list, --history, --break
//   ask_servers, lock_view, lock_report     ask for a lock, judge the answers, show them
//   key_scan                 goes through all keys of a server
//   job_talk, job_history, history_report
//                            ask what the servers remember of runs, join and show it
//   check, findings, failover, check_report     --check
// heavy/     what few runs need and takes large libraries; uses cli
//   heavy                    what there is of that
//   linked_in, openssl, long_help     in the whole program: TLS, and the text of --help
//   elsewhere                in the small one: runs the whole program in its place
// share/     what is installed beside the program
// start_order.ld     what a run executes, for the linker to put it together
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
#include "cli/given_options.h"
#include "cli/help.h"
#include "cli/options.h"
#include "heavy/heavy.h"
#include "inspect/break.h"
#include "inspect/check.h"
#include "inspect/history.h"
#include "inspect/list.h"
#include "inspect/status.h"
#include "job/environment.h"
#include "job/job_cgroup.h"
#include "job/nesting.h"
#include "messages/server_watch.h"
#include "messages/wording.h"
#include "os/descriptors.h"
#include "os/procfs.h"
#include "os/signals.h"
#include "redis/printable.h"
#include "run/metrics.h"
#include "run/report_writer.h"
#include "run/result_file.h"
#include "run/runtime.h"
#include "servers/survey.h"

namespace redlock::app {
namespace {

/// `code`, unless what was printed did not get out. A reader that has seen enough is no failure.
int end_output(int code, Log& log) {
  if (std::fflush(stdout) == 0 && std::ferror(stdout) == 0) return code;
  if (errno == EPIPE) return code;
  log.error(fmt::format("stdout cannot be written to: {}", std::strerror(errno)));
  return kExitOsError;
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

using Parsed = std::variant<Options, Information, UsageError>;

bool wants_tls(const Options& options) {
  return std::any_of(options.servers.begin(), options.servers.end(),
                     [](const redis::Url& server) { return server.tls; });
}

/// Whether what is in heavy/ is needed.
bool is_heavy(const Parsed& parsed) {
  const auto* const information = std::get_if<Information>(&parsed);
  const auto* const options = std::get_if<Options>(&parsed);
  return (information != nullptr && *information == Information::all_help) ||
         (options != nullptr && wants_tls(*options));
}

std::string text_of(Information what) {
  switch (what) {
    case Information::daily_help:
      return short_help();
    case Information::all_help:
      return heavy::long_help();
    case Information::version:
      return version();
  }
  RR_ASSERT(false);
  return {};
}

/// nullptr when no server wants it.
Result<std::unique_ptr<redis::Tls>> make_tls(const Options& options) {
  if (!wants_tls(options)) return std::unique_ptr<redis::Tls>();
  return heavy::make_tls(options.tls);
}

/// Says why and returns the exit status, or 0 if a run can begin.
int find_fault(const Options& options, char* const* environment, Log& log) {
  for (const std::string& fault : unknown_variables(environment)) log.warning(fault);
  if (const std::string advice = advice_on_name(options.name); !advice.empty()) log.warning(advice);
  if (!os::prepare_procfs()) {
    log.error(
        "/proc does not show this pid namespace, and without it what COMMAND starts cannot be "
        "found, nor stopped: give unshare --mount-proc, which mounts one for this namespace alone");
    return kExitOsError;
  }
  // Nobody is to hear of a typo only after an hour in the queue.
  const std::string& command = options.command.front();
  const int obstacle = options.wait > Duration() ? find_obstacle(command) : 0;
  if (obstacle == 0) return 0;
  log.error(cannot_run(command, obstacle, options.name));
  return exec_failure_code(obstacle);
}

/// For a file system to take a report.
constexpr Duration kReportLimit = Duration::seconds(2);

/// The job is over and its lock given back: nothing that goes wrong here changes that.
void write_down(const Options& options, const std::optional<RunRecord>& record,
                const core::Verdict& verdict, const ProcessEnd& end, Log& log) {
  if (!record) return;
  const auto write = [&log](const std::string& path, Sharing sharing, const MakeText& make_text) {
    if (path.empty()) return;
    const auto failure = write_report(path, sharing, make_text, kReportLimit);
    if (failure) log.warning(failure->message);
  };
  write(options.result_file, Sharing::alone,
        [&](const std::string&) { return result_text(options, *record, verdict, end); });
  write(options.metrics_file, Sharing::shared, [&](const std::string& before) {
    return metrics_text(options, *record, verdict, end, before);
  });
}

ProcessEnd run_command(const Options& options, const Surroundings& surroundings, Log& log) {
  const bool skips = options.on_error == OnError::skip;
  const auto end_of = [&](const Options& what, const Runtime& runtime,
                          const core::Verdict& verdict) {
    const ProcessEnd end = process_end(verdict, options.held_code, skips);
    write_down(what, runtime.record(), verdict, end, log);
    return end;
  };
  for (const LockFacts& outer : find_outer_leases(options, get_environment)) {
    const Options joined = joining(options, outer);
    ::prctl(PR_SET_NAME, kJoinedName);
    Runtime runtime(joined, surroundings, log);
    const core::Verdict verdict = runtime.run();
    // Otherwise that lease has ended, and the lock is anybody's.
    if (verdict.ending != core::Ending::misconfigured) return end_of(joined, runtime, verdict);
    ::prctl(PR_SET_NAME, "redlock-run");
  }
  Runtime runtime(options, surroundings, log);
  const core::Verdict verdict = runtime.run();
  return end_of(options, runtime, verdict);
}

int inspect(const Options& options, const os::InheritedSignals& signals, redis::Tls* tls,
            Log& log) {
  // ^C is to end it.
  os::restore_signals(signals);
  ::signal(SIGPIPE, SIG_IGN);
  // --check has a finding for that.
  if (options.default_server && options.action != Action::check) log.warning(kNoServerNamed);
  Survey survey(options, tls, signals);
  int code = 0;
  switch (options.action) {
    case Action::status:
      code = show_status(options, survey);
      break;
    case Action::list:
      code = list_locks(options, survey, log);
      break;
    case Action::history:
      code = show_history(options, survey, log);
      break;
    case Action::take_away:
      code = take_lock_away(options, survey, log);
      break;
    case Action::check:
      code = check_servers(options, survey, log);
      break;
    case Action::run:
      RR_ASSERT(false);
  }
  return end_output(code, log);
}

ProcessEnd run(int argc, char** argv, char** environment) {
  // Passwords are in our memory, and COMMAND gets the old state back by its exec.
  ::prctl(PR_SET_DUMPABLE, 0, 0, 0, 0);
  os::occupy_standard_descriptors();
  const std::vector<std::string> arguments(argv + (argc > 0 ? 1 : 0), argv + argc);
  // The whole program could not read a pipe once more, and the small one, which is static, ignores
  // LD_PRELOAD (proxychains, torsocks). Where the whole one is missing, this one may do.
  if (get_environment("LD_PRELOAD") != nullptr || may_read_pipe(arguments, get_environment)) {
    static_cast<void>(heavy::provide(argv, environment, 1));
  }
  // A file to be read may be a pipe: until here every signal still ends us.
  Parsed parsed = parse_options(arguments, get_environment);
  if (is_heavy(parsed)) {
    if (const auto error = heavy::provide(argv, environment, 50)) {
      const auto* const options = std::get_if<Options>(&parsed);
      parsed = UsageError{kExitConfig, error->message, options != nullptr && options->json};
    }
  }
  const os::InheritedSignals signals = os::block_signals();
  const KeptEnvironment for_command = hide_passwords(argc, argv, environment);
  if (const auto* information = std::get_if<Information>(&parsed)) {
    const std::string text = text_of(*information);
    std::fwrite(text.data(), 1, text.size(), stdout);
    Log log("redlock-run", LogLevel::warning);
    return {.code = end_output(0, log)};
  }
  if (const auto* mistake = std::get_if<UsageError>(&parsed)) {
    Log log("redlock-run", LogLevel::error);
    if (mistake->json) log.write_objects("");
    log.error(mistake->message);
    return {.code = mistake->code};
  }
  const Options& options = std::get<Options>(parsed);
  const std::string name = redis::printable(options.name.get());
  Log log(name.empty() ? "redlock-run" : "redlock-run: " + name, options.log_level);
  if (options.json) log.write_objects(options.name.get());
  const auto tls = make_tls(options);
  if (!tls.ok()) {
    log.error(tls.error().message);
    return {.code = kExitConfig};
  }
  if (options.action != Action::run) {
    return {.code = inspect(options, signals, tls.value().get(), log)};
  }
  if (const int code = find_fault(options, environment, log); code != 0) return {.code = code};
  const auto cgroup = make_job_cgroup(options.cgroup, log);
  if (!cgroup.ok()) {
    log.error(cgroup.error().message);
    return {.code = kExitConfig};
  }
  return run_command(options,
                     {.signals = signals,
                      .environment = for_command.entries.data(),
                      .cgroup = cgroup.value().get(),
                      .tls = tls.value().get(),
                      .arguments = argument_area(argc, argv)},
                     log);
}

ProcessEnd run_or_fail(int argc, char** argv, char** environment) {
  try {
    return run(argc, argv, environment);
  } catch (const std::system_error& error) {
    Log("redlock-run", LogLevel::error)
        .error(fmt::format("the system refused what it needs to begin: {}; see ulimit -n",
                           error.what()));
    return {.code = kExitOsError};
  } catch (const std::exception& error) {
    // Of a library, or memory ran out. On the way here the guard lost its runner and stops COMMAND.
    Log("redlock-run", LogLevel::error).error(std::string("internal error: ") + error.what());
    return {.code = kExitInternal};
  }
}

}  // namespace
}  // namespace redlock::app

int main(int argc, char** argv) {
  const redlock::app::ProcessEnd end = redlock::app::run_or_fail(argc, argv, environ);
  if (end.signal != 0) redlock::os::die_by(end.signal);
  // Nothing is left to be torn down; what is freed now would only cost time.
  _exit(end.code);
}
