#include "report/command_text.h"

#include <fmt/format.h>
#include <signal.h>
#include <string.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <string_view>

#include "base/assert.h"
#include "base/path.h"
#include "os/procfs.h"
#include "redis/url.h"
#include "redis/url_password.h"

namespace redlock::report {
namespace {

bool is_uninterruptible(pid_t pid) {
  return os::process_stat(pid).state == 'D';
}

bool lacks_kill_permission(pid_t pid) {
  return pid > 1 && ::kill(pid, 0) != 0 && errno == EPERM;
}

std::string exec_reason(int error, const std::string& command) {
  if (error == ENOENT && command.find('/') == std::string::npos) {
    if (command.front() == '-') {
      return "not found in PATH; options go before NAME";
    }
    const char* const path = std::getenv("PATH");
    const std::string where = fmt::format("not found in PATH ({})", path == nullptr ? "" : path);
    return command.find(' ') == std::string::npos ? where : where + "; for a shell command use -c";
  }
  if (error == ENOENT && command.find('/') != std::string::npos &&
      ::access(command.c_str(), F_OK) == 0) {
    return "interpreter not found; check the #! line, also for Windows line endings";
  }
  const bool line = error == ENOENT && command.find(' ') != std::string::npos;
  return std::string(::strerror(error)) + (line ? "; for a shell command use -c" : "");
}

}  // namespace

std::string list_processes(const std::vector<pid_t>& pids) {
  std::string text;
  for (const pid_t pid : pids) {
    char name[16];
    os::process_name(pid, name);
    text += fmt::format("{}{} ({}{}{})", text.empty() ? "pid " : ", ", pid, name,
                        is_uninterruptible(pid) ? ", uninterruptible" : "",
                        lacks_kill_permission(pid) ? ", no permission to kill" : "");
  }
  return text;
}

const char* leftover_action_text(core::Leftover policy) {
  switch (policy) {
    case core::Leftover::wait:
      return "holding the lock until they exit";
    case core::Leftover::kill:
      return "stopping them (--leftover kill)";
    case core::Leftover::release:
      return "releasing the lock anyway (--leftover release)";
  }
  RR_UNREACHABLE();
}

std::string unkillable_hint(const std::vector<pid_t>& pids) {
  std::string end = "make sure that they exit before then";
  if (std::any_of(pids.begin(), pids.end(), lacks_kill_permission)) {
    return end + "; --cgroup also kills processes of other users";
  }
  if (std::any_of(pids.begin(), pids.end(), is_uninterruptible)) {
    return end + "; they are blocked in the kernel on a disk or network file system";
  }
  return end;
}

std::string exec_error_text(const std::string& command, int error, const LockName& name) {
  const std::string text = fmt::format("cannot run '{}': {}", redis::redact_url_passwords(command),
                                       exec_reason(error, command));
  return is_program(name.get(), std::getenv("PATH")) ? text + "; is NAME missing?" : text;
}

std::string lock_name_warning(const LockName& name) {
  if (redis::is_url(name.get())) {
    return fmt::format("the lock is named '{}': is -r missing before it?", name.get());
  }
  const std::string program = name.get().substr(name.get().rfind('/') + 1);
  for (const char* const launcher :
       {"sh", "bash", "dash", "zsh", "ksh", "ash", "fish", "env", "sudo", "nice", "timeout",
        "python", "python3", "perl", "ruby", "php", "node"}) {
    if (program != launcher) continue;
    return fmt::format("the lock is named '{}': is NAME missing before the command?", name.get());
  }
  return {};
}

}  // namespace redlock::report
