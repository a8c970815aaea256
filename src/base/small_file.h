// Reads user-specified files of any type with a timeout and a size limit.
#pragma once

#include <cstddef>
#include <string>

#include "base/result.h"
#include "base/time.h"
#include "base/unique_fd.h"

namespace redlock {

/// Waits until a read of `fd` would not block. Returns false on timeout or if poll(2) fails.
bool wait_readable(int fd, Duration timeout);

/// Reads a file or pipe to EOF. Fails if it exceeds `max_bytes` or if no data arrives before the
/// timeout. The error message does not include the path.
Result<std::string> read_small_file(const std::string& path, std::size_t max_bytes);

/// A file that a library can open as `name` and read to EOF for the lifetime of this object.
struct LibraryFile {
  std::string name;
  /// An in-memory copy if the source is a pipe, which can be read only once; otherwise invalid.
  UniqueFd copy;
};
/// Fails if `path` is too large or is neither a regular file nor a pipe. A missing file is left for
/// the library to report.
Result<LibraryFile> prepare_library_file(const std::string& path);

bool is_pipe(const std::string& path);

bool is_regular_file(const std::string& path);

}  // namespace redlock
