// Runs a program and captures its standard output.
#pragma once

#include <cstddef>
#include <optional>
#include <string>

namespace redlock::os {

struct Output {
  std::string text;
  /// The waitpid(2) status; the exit status is 127 if exec failed.
  int status = 0;
};

enum class Until { end, line_end };

/// Runs `argv` (null-terminated; searched in PATH) and waits for it to exit. Stops reading at
/// `until` or once the output exceeds `max_bytes`. Returns nullopt and sets errno if pipe or fork
/// fails.
std::optional<Output> capture_output(const char* const* argv, Until until, std::size_t max_bytes);

}  // namespace redlock::os
