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

}  // namespace redlock
