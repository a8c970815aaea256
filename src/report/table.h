// Text for people on stdout: columns, lines that fit, colours on a terminal only.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

namespace redlock::report {

/// Rows of cells, the first row being the heading, each column as wide as its widest cell and two
/// blanks apart; every line begins with `indent` blanks.
std::string align(const std::vector<std::vector<std::string>>& rows, std::size_t indent = 0);

/// `text` in lines of at most 80 columns, if its words allow that; the first begins with `first`,
/// the others with as many blanks.
std::string wrap(std::string_view first, std::string_view text);

enum class Tone { good, doubtful, bad };

/// Whether stdout shows colours: a terminal that is not dumb, and no NO_COLOR
/// (https://no-color.org).
bool shows_colours();
/// `text` in the colour for `tone`, if `coloured`.
std::string paint(std::string text, Tone tone, bool coloured);

}  // namespace redlock::report
