// Path helpers. std::filesystem is avoided because it links in the large C++ locale code.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace redlock {

/// The part of `path` after its last slash; all of it if there is none.
inline std::string_view file_name_of(std::string_view path) {
  return path.substr(path.rfind('/') + 1);  // npos + 1 is 0
}

/// The working directory; empty on failure.
std::string current_directory();

/// Resolves `path` against the working directory; returns it unchanged if that is unknown.
std::string absolute_path(const std::string& path);

/// The target of the symbolic link `path`; empty on failure.
std::string read_symlink(const std::string& path);

/// The paths that execvp(3) tries for `name`, in order: `name` itself if it contains a slash,
/// otherwise one for each element of `search_path`, the value of PATH, which may be nullptr.
std::vector<std::string> program_paths(const std::string& name, const char* search_path);

/// Whether one of program_paths() is an executable file.
bool is_program(const std::string& name, const char* search_path);

}  // namespace redlock
