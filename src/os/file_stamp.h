// Detects changes to files without reading them.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <vector>

namespace redlock::os {

/// Compares unequal after a file was created, removed, replaced or modified.
using FileStamp = std::vector<std::array<std::int64_t, 5>>;

/// Follows symbolic links. Call it before reading the files, so that a concurrent change is
/// detected by the next call.
FileStamp stamp_files(const std::vector<std::string>& paths);

}  // namespace redlock::os
