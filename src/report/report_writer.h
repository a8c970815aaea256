// Writes report files atomically, without blocking on an unresponsive file system.
#pragma once

#include <functional>
#include <optional>
#include <string>

#include "base/result.h"
#include "base/time.h"

namespace redlock::report {

/// Returns the new content. `before` is the previous content of a shared file, otherwise empty.
using ContentBuilder = std::function<std::string(const std::string& before)>;

/// Updates of a `shared` file are serialized between runs, and each sees the previous content.
enum class WriteMode { exclusive, shared };

/// Replaces `path` atomically, or appends to it if it is not a regular file. A child process does
/// the work with the timeout `limit`, which is extended if it has to wait for other writers.
std::optional<Error> write_report(const std::string& path, WriteMode mode,
                                  const ContentBuilder& build_content, Duration limit);

}  // namespace redlock::report
