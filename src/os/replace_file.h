// Replaces a report file: atomically, with the same access rights, and without blocking on an
// unresponsive file system.
#pragma once

#include <functional>
#include <optional>
#include <string>

#include "base/result.h"

namespace redlock::os {

/// Updates of a `shared` file are serialized between runs, and each sees the previous content.
enum class WriteMode { exclusive, shared };

/// The callback that produces the text which replace_file() writes. With WriteMode::shared,
/// `before` is what the file contains now; with WriteMode::exclusive it is empty. The result
/// must not be empty.
using ContentBuilder = std::function<std::string(const std::string& before)>;

/// Replaces `path`, or appends to it if it is not a regular file. `path` must be the result of
/// absolute_path(). A child process calls `build_content` and does the work, for at most 2 s, or
/// 20 s more if it has to wait for other writers. The error names the file.
std::optional<Error> replace_file(const std::string& path, WriteMode mode,
                                  const ContentBuilder& build_content);

}  // namespace redlock::os
