#include "render/process_errors.h"

#include <fmt/format.h>

#include <cerrno>
#include <cstdio>
#include <cstring>
#include <system_error>

#include "config/exit_code.h"

namespace redlock::render {

int log_exception(const std::exception& error, Log& log) {
  if (dynamic_cast<const std::system_error*>(&error) != nullptr) {
    log.error(fmt::format("cannot allocate system resources: {}; see ulimit -n", error.what()));
    return config::kExitOsError;
  }
  log.error(fmt::format("internal error: {}", error.what()));
  return config::kExitInternal;
}

int flush_stdout(int code, Log& log) {
  if (std::fflush(stdout) == 0 && std::ferror(stdout) == 0) return code;
  if (errno == EPIPE) return code;
  log.error(fmt::format("cannot write to stdout: {}", std::strerror(errno)));
  return config::kExitOsError;
}

}  // namespace redlock::render
