// Human-readable output on stdout: tables, line wrapping and colours.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

namespace redlock::render {

/// Formats `rows` as left-aligned columns, two spaces apart and indented by `indent` spaces.
std::string format_table(const std::vector<std::vector<std::string>>& rows, std::size_t indent = 0);

/// Wraps `text` at 80 columns without splitting words. `first` prefixes the first line, and the
/// others are indented to match. Line breaks are kept, and a step such as "1. " has a hanging
/// indent. A line that begins with a space is a command to copy, and is never wrapped.
std::string wrap(std::string_view first, std::string_view text);

enum class Severity { good, warning, bad };

/// True if stdout is a terminal other than `dumb` and NO_COLOR (https://no-color.org) is not set.
bool use_colours();
std::string colourize(std::string text, Severity severity, bool coloured);

}  // namespace redlock::render
