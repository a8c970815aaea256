#include "run/preflight.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstdlib>
#include <string>
#include <string_view>

#include "base/files.h"
#include "base/text.h"
#include "base/unique_fd.h"
#include "guard/nesting.h"
#include "os/child_process.h"
#include "os/procfs.h"
#include "report/command_text.h"
#include "report/occurrence_text.h"
#include "run/service_manager.h"

namespace redlock::run {
namespace {

/// The kernel follows at least this many nested #! lines.
constexpr int kMaxInterpreterDepth = 4;
/// Kernels before 5.1 read only this much of a #! line.
constexpr std::size_t kInterpreterLineSize = 128;

/// The errno with which the kernel would refuse to open `path` for execution; 0 if unsure.
int exec_open_error(const std::string& path) {
  struct stat file{};
  if (::stat(path.c_str(), &file) != 0) {
    const bool certain = errno == ENOENT || errno == ENOTDIR || errno == EACCES || errno == ELOOP;
    return certain ? errno : 0;
  }
  if (!S_ISREG(file.st_mode) || (file.st_mode & (S_IXUSR | S_IXGRP | S_IXOTH)) == 0) return EACCES;
  // Not faccessat(3): its emulation for kernels before 5.8 disregards capabilities.
  const bool denied =
      ::syscall(SYS_faccessat2, AT_FDCWD, path.c_str(), X_OK, AT_EACCESS) != 0 && errno == EACCES;
  return denied ? EACCES : 0;
}

/// The text after #!, without surrounding blanks. Empty if `path` is unreadable or not a script, or
/// if kernels differ in how they read the line.
std::string interpreter_line(const std::string& path) {
  const UniqueFd file(::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY));
  std::array<char, kInterpreterLineSize> start{};
  if (!file || ::read(file.get(), start.data(), start.size()) < 0) return {};
  const std::string_view text(start.data(), start.size());
  const std::size_t end = text.find_first_of(std::string_view("\n\0", 2));
  if (!text.starts_with("#!") || end == std::string_view::npos) return {};
  return std::string(trim_blanks(text.substr(2, end - 2)));
}

int execvp_error(const std::string& command, int depth);

int execve_error(const std::string& path, int depth) {
  if (const int error = exec_open_error(path); error != 0) return error;
  const std::string line = depth < kMaxInterpreterDepth ? interpreter_line(path) : "";
  if (line.empty()) return 0;
  std::string_view rest = line;
  return execve_error(std::string(take_field(rest, " \t")), depth + 1);
}

/// For a script whose exec succeeds: the errno with which `#!/usr/bin/env PROGRAM` then fails.
int env_program_error(const std::string& path, int depth) {
  const std::string line = depth < kMaxInterpreterDepth ? interpreter_line(path) : "";
  std::string_view rest = line;
  if (!in_comma_list(take_field(rest, " \t"), "/usr/bin/env,/bin/env")) return 0;
  const std::string program(trim_blanks(rest));
  // Options, assignments and the default PATH depend on the implementation of env.
  const bool is_plain = !program.empty() && !program.starts_with('-') &&
                        program.find_first_of("= \t") == std::string::npos;
  return is_plain && std::getenv("PATH") != nullptr ? execvp_error(program, depth + 1) : 0;
}

/// Follows glibc: the search continues after a file that is missing or denied, even if the cause is
/// its interpreter, and a denial takes precedence in the result.
int execvp_error(const std::string& command, int depth) {
  int error = 0;
  bool denied = false;
  for (const std::string& path : program_paths(command, std::getenv("PATH"))) {
    error = execve_error(path, depth);
    if (error == 0) return env_program_error(path, depth);
    if (error == ELOOP) return error;
    denied = denied || error == EACCES;
  }
  return denied ? EACCES : error;
}

/// Returns the errno with which execvp(3) would fail for `command`, or 0 unless failure is certain.
/// Follows #! lines, including `#!/usr/bin/env PROGRAM`, but does not examine binaries. Returns 0
/// if the file system has not responded within `limit`. Requires os::block_signals().
int predict_exec_error(const std::string& command, Duration limit) {
  const auto check = [&command] { return execvp_error(command, 0) == 0 ? "" : "failed"; };
  if (os::call_in_child(check, limit, os::ChildDescriptors::closed).value_or("").empty()) return 0;
  // The file system responds, so repeat the check here, where a path such as /dev/fd/3 exists.
  return execvp_error(command, 0);
}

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
  const std::string& command = config.tree.command.front();
  const int error = predict_exec_error(command, kExecCheckTimeout);
  if (error == 0) return std::nullopt;
  const std::string problem = report::exec_error_text(command, error, config.lock.name);
  const std::string origin = config.lock.occurrence.exists() ? success_origin(find_success) : "";
  if (origin.empty()) {
    log.error(problem);
    return {{{core::Ending::not_executable, error}, {config::exec_failure_code(error)}}};
  }
  log.warning(report::already_done_text(config.lock.name, config.lock.occurrence.id, origin));
  log.warning(problem);
  notify_already_done(config.tree, get_env);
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
