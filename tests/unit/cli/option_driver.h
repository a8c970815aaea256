// Helpers for testing parse_options() with a fake environment.
#pragma once

#include <doctest/doctest.h>
#include <sys/mman.h>
#include <unistd.h>

#include <map>
#include <string>
#include <string_view>
#include <variant>

#include "base/unique_fd.h"
#include "cli/options.h"
#include "unit/cli/words.h"

namespace redlock::cli {

using Variables = std::map<std::string, std::string>;

/// The fake environment. It is shared between tests, so do not assume that it is empty.
inline Variables variables;

/// A line for the configuration file of a test that is not about the servers.
inline const std::string kServerLine = "redis = redis://lock-server\n";

/// The path of a configuration file that has only kServerLine.
inline const char* minimal_config() {
  static const UniqueFd file(::memfd_create("config", MFD_CLOEXEC));
  static const std::string path = "/proc/self/fd/" + std::to_string(file.get());
  REQUIRE(::pwrite(file.get(), kServerLine.data(), kServerLine.size(), 0) > 0);
  return path.c_str();
}

/// getenv(3) for the fake environment. Unless a test provides its own configuration file,
/// minimal_config() replaces the machine's /etc/redlock-run.conf.
inline const char* fake_getenv(const char* name) {
  if (const auto found = variables.find(name); found != variables.end())
    return found->second.c_str();
  const bool is_config = std::string_view(name) == "REDLOCK_RUN_CONFIG";
  return is_config && !variables.contains("XDG_CONFIG_HOME") ? minimal_config() : nullptr;
}

/// The error for `args`. Fails the test if they are accepted.
inline UsageError usage_error(const Words& args, const Variables& environment = {}) {
  std::string command_line;
  for (const std::string& word : args) command_line.append("'").append(word).append("' ");
  CAPTURE(command_line);
  variables = environment;
  const auto result = parse_options(args, fake_getenv);
  REQUIRE(std::holds_alternative<UsageError>(result));
  const UsageError error = std::get<UsageError>(result);
  CHECK(!error.message.empty());
  return error;
}

}  // namespace redlock::cli
