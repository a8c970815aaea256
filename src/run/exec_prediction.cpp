#include "run/exec_prediction.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstdlib>
#include <optional>
#include <string_view>

#include "base/files.h"
#include "base/text.h"
#include "base/unique_fd.h"
#include "os/child_process.h"

namespace redlock::run {
namespace {

/// The time limit of the check, after which the run proceeds. The guard limits an exec that hangs.
constexpr Duration kExecCheckTimeout = Duration::seconds(1);
/// How many nested #! lines are checked. Every kernel follows at least this many.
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
  // Call the kernel directly: before Linux 5.8, faccessat(3) is emulated and ignores capabilities.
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

/// For a script with `#!/usr/bin/env PROGRAM`, the errno with which env would fail; otherwise 0.
int env_program_error(const std::string& path, int depth) {
  const std::string line = depth < kMaxInterpreterDepth ? interpreter_line(path) : "";
  std::string_view rest = line;
  if (!is_one_of(take_field(rest, " \t"), {"/usr/bin/env", "/bin/env"})) return 0;
  const std::string program(trim_blanks(rest));

  // Check only a bare program name in an explicit PATH, because versions of env differ in the rest.
  const bool is_plain = !program.empty() && !program.starts_with('-') &&
                        program.find_first_of("= \t") == std::string::npos;
  if (!is_plain || std::getenv("PATH") == nullptr) return 0;
  return execvp_error(program, depth + 1);
}

/// Searches PATH as glibc does: it continues after a file that is missing or denied, even if the
/// cause is the file's interpreter, and reports EACCES if any file was denied.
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

}  // namespace

int predict_exec_error(const std::string& command) {
  const auto check = [&command] { return execvp_error(command, 0) == 0 ? "" : "failed"; };
  const std::optional<std::string> result =
      os::call_in_child(check, kExecCheckTimeout, os::ChildDescriptors::closed);
  if (!result || result->empty()) return 0;

  // The child has found an error, but it had closed its descriptors, so a path such as /dev/fd/3
  // was missing there. Repeat the check here, now that the file system is known to respond.
  return execvp_error(command, 0);
}

}  // namespace redlock::run
