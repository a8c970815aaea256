// Paths, and reading user-specified files of any type with a timeout and a size limit.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "base/time.h"
#include "base/unique_fd.h"

namespace redlock {

/// The part of `path` after its last slash; all of it if there is none.
inline std::string_view file_name_of(std::string_view path) {
  return path.substr(path.rfind('/') + 1);  // npos + 1 is 0
}

/// The working directory; empty on failure.
std::string current_directory();

/// Resolves `path` against the working directory; returns it unchanged if that is unknown.
std::string absolute_path(const std::string& path);

/// Whether the first name in `path`, such as `etc` in `/etc/a/b`, is a directory that exists.
bool begins_with_directory(const std::string& path);

/// The end of an error message about `path`, if it has a missing directory that a shell would have
/// expanded, such as `~` or `$HOME`; otherwise "". `path` may be a result of absolute_path().
const char* expansion_hint(const std::string& path);

/// The end of an error message about `path`, which this process may not read: the remedy.
std::string permission_hint(const std::string& path);

/// The target of the symbolic link `path`; empty on failure.
std::string read_symlink(const std::string& path);

/// The paths that execvp(3) tries for `name`, in order: `name` itself if it contains a slash,
/// otherwise one for each element of `search_path`, the value of PATH, which may be nullptr.
std::vector<std::string> program_paths(const std::string& name, const char* search_path);

/// Whether one of program_paths() is an executable file.
bool is_program(const std::string& name, const char* search_path);

/// Waits until a read of `fd` would not block. Returns false on timeout or if poll(2) fails.
bool wait_readable(int fd, Duration timeout);

/// Reads a file or pipe to EOF. Fails if it exceeds `max_bytes` or if the end does not arrive
/// within 5 s, or 60 s for an anonymous pipe. The error message does not include the path.
Result<std::string> read_small_file(const std::string& path, std::size_t max_bytes);

/// Like read_small_file(), for text that people edit: removes a byte order mark, and converts all
/// line endings to LF. Fails if the file is binary or UTF-16.
Result<std::string> read_text_file(const std::string& path, std::size_t max_bytes);

/// A file that a library can open as `name` and read to EOF for the lifetime of this object.
struct LibraryFile {
  std::string name;
  /// An in-memory copy if the source is a pipe, which can be read only once; otherwise invalid.
  UniqueFd copy;
};
/// Fails if `path` is too large or is neither a regular file nor a pipe. A missing file is left for
/// the library to report.
Result<LibraryFile> prepare_library_file(const std::string& path);

/// Why the regular file `path` cannot be read; empty if it can, or if it is not a regular file.
std::string read_error(const std::string& path);

bool is_pipe(const std::string& path);

bool is_regular_file(const std::string& path);

/// Detects changes to files without reading them. Compares unequal after a file was created,
/// removed, replaced or modified.
using FileStamp = std::vector<std::array<std::int64_t, 5>>;

/// Follows symbolic links. Call it before reading the files, so that a concurrent change is
/// detected by the next call.
FileStamp stamp_files(const std::vector<std::string>& paths);

}  // namespace redlock
