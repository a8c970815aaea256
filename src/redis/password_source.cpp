#include "redis/password_source.h"

#include <fmt/format.h>
#include <sys/wait.h>

#include <cerrno>
#include <cstring>
#include <string_view>

#include "base/files.h"
#include "base/printable.h"
#include "os/child_process.h"

namespace redlock::redis {
namespace {

constexpr std::size_t kMaxPasswordBytes = 65'536;
constexpr std::string_view kEmptyFirstLine = "the first line is empty; it must be the password";

std::string first_line(std::string_view text) {
  std::string_view line = text.substr(0, text.find('\n'));
  if (line.ends_with('\r')) line.remove_suffix(1);
  return std::string(line);
}

std::string describe_exit(int status) {
  if (WIFSIGNALED(status)) return fmt::format("was killed by signal {}", WTERMSIG(status));
  return fmt::format("exited with status {}", WEXITSTATUS(status));
}

Result<std::string> from_file(const std::string& name) {
  const std::string shown = printable(name);
  const Result<std::string> text = read_small_file(name, kMaxPasswordBytes);
  if (!text) {
    return Error{fmt::format("the password file {}: {}", shown, text.error().message)};
  }
  if (text.value().empty()) return Error{fmt::format("the password file {} is empty", shown)};

  std::string password = first_line(text.value());
  if (password.empty())
    return Error{fmt::format("the password file {}: {}", shown, kEmptyFirstLine)};
  return password;
}

Result<std::string> from_command(const std::string& command) {
  const char* const shell[] = {"/bin/sh", "-c", command.c_str(), nullptr};
  const auto output = os::capture_output(shell, os::Until::line_end, kMaxPasswordBytes);
  if (!output) {
    return Error{fmt::format("--password-command cannot be started: {}", std::strerror(errno))};
  }

  std::string password = first_line(output->text);
  if (!output->status || password.size() > kMaxPasswordBytes)
    return Error{"--password-command printed more than 64 KiB"};
  if (*output->status != 0) return Error{"--password-command " + describe_exit(*output->status)};
  if (output->text.empty()) return Error{"--password-command printed nothing"};
  if (password.empty())
    return Error{fmt::format("the output of --password-command: {}", kEmptyFirstLine)};
  return password;
}

}  // namespace

Result<std::string> read_password(const PasswordSource& source) {
  return source.command.empty() ? from_file(source.file) : from_command(source.command);
}

}  // namespace redlock::redis
