#include "report/command_text.h"

#include <fmt/format.h>
#include <signal.h>
#include <string.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <string_view>

#include "base/assert.h"
#include "base/path.h"
#include "base/small_file.h"
#include "base/text.h"
#include "os/procfs.h"
#include "redis/url.h"

namespace redlock::report {
namespace {

bool is_uninterruptible(pid_t pid) {
  return os::process_stat(pid).state == 'D';
}

bool lacks_kill_permission(pid_t pid) {
  return pid > 1 && ::kill(pid, 0) != 0 && errno == EPERM;
}

/// The builtins and keywords of sh and bash that can begin a command and are not usually programs.
constexpr std::string_view kShellWords =
    ".,:,!,[[,alias,builtin,case,cd,command,declare,eval,exec,exit,export,for,function,hash,if,let,"
    "local,popd,pushd,read,readonly,set,shopt,source,time,trap,type,typeset,ulimit,umask,unset,"
    "until,wait,while";

bool is_assignment(std::string_view word) {
  const auto end = std::ranges::find_if_not(
      word, [](char c) { return is_letter(c) || is_digit(c) || c == '_'; });
  return end != word.begin() && end != word.end() && *end == '=';
}

/// The remedy if `command` would mean something else to a shell; otherwise empty.
const char* shell_hint(const std::string& command) {
  if (is_assignment(command)) return "; to set a variable, put env before it or use -c";
  const bool is_shell_syntax = in_comma_list(command, kShellWords) || command.starts_with('~') ||
                               command.find_first_of(" \t\n|&;<>(){$`*") != std::string::npos;
  return is_shell_syntax ? "; for a shell command use -c" : "";
}

std::string exec_reason(int error, const std::string& command) {
  const char* const path = std::getenv("PATH");
  if (is_program(command, path)) {
    if (error == ENOENT)
      return "interpreter not found; check the #! line, also for Windows line endings";
    return ::strerror(error) + std::string(error == EACCES ? "; check the #! line" : "");
  }
  if (error != ENOENT || command.find('/') != std::string::npos) {
    return ::strerror(error) + std::string(is_regular_file(command) ? "" : shell_hint(command));
  }
  if (command.front() == '-') return "not found in PATH; options go before NAME";
  return fmt::format("not found in PATH ({}){}", path == nullptr ? "" : path, shell_hint(command));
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
  // The value could be a password.
  const std::string shown = is_assignment(command) ? command.substr(0, command.find('=')) + "=..."
                                                   : redis::redact_url_passwords(command);
  const std::string text = fmt::format("cannot run '{}': {}", shown, exec_reason(error, command));
  return is_program(name.get(), std::getenv("PATH")) ? text + "; is NAME missing?" : text;
}

}  // namespace redlock::report
