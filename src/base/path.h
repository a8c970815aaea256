// Path helpers. std::filesystem is avoided because it links in the large C++ locale code.
#pragma once

#include <string>

namespace redlock {

/// The working directory; empty on failure.
std::string current_directory();

/// Resolves `path` against the working directory; returns it unchanged if that is unknown.
std::string absolute_path(const std::string& path);

/// The target of the symbolic link `path`; empty on failure.
std::string read_symlink(const std::string& path);

/// Whether `name` is an executable file. Unless it contains a slash, it is looked up in
/// `search_path`, the value of PATH, which may be nullptr.
bool is_program(const std::string& name, const char* search_path);

}  // namespace redlock
