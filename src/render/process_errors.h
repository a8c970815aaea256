// Logs the errors that can end any action, and selects their exit status.
#pragma once

#include <exception>

#include "base/log.h"

namespace redlock::render {

/// Logs `error`. Returns 71 for a std::system_error, which means a lack of resources, or else 70.
int log_exception(const std::exception& error, Log& log);

/// Flushes stdout. Returns `code`, or 71 if a write has failed with an error other than EPIPE.
int flush_stdout(int code, Log& log);

}  // namespace redlock::render
