#include "render/table.h"

#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "base/text.h"
#include "base/unicode.h"
#include "os/terminal.h"

namespace redlock::render {

std::string format_table(const std::vector<std::vector<std::string>>& rows, std::size_t indent) {
  std::vector<std::size_t> widths;
  for (const auto& row : rows) {
    widths.resize(std::max(widths.size(), row.size()));
    for (std::size_t i = 0; i < row.size(); ++i)
      widths[i] = std::max(widths[i], display_width(row[i]));
  }

  std::string text;
  for (const auto& row : rows) {
    std::string line(indent, ' ');
    for (std::size_t i = 0; i < row.size(); ++i) {
      line += row[i];
      line.append(widths[i] - display_width(row[i]) + 2, ' ');
    }
    line.erase(line.find_last_not_of(' ') + 1);
    text += line + '\n';
  }
  return text;
}

std::string wrap(std::string_view first, std::string_view text) {
  constexpr std::size_t kColumns = 80;
  const std::size_t margin = display_width(first);
  std::string lines(first);
  while (!text.empty()) {
    std::string_view paragraph = take_field(text, "\n");
    const bool is_step = paragraph.find(". ") == 1 && is_digit(paragraph.front());
    const std::size_t indent = margin + (is_step ? 3 : 0);
    std::size_t column = margin;
    if (paragraph.starts_with(' ')) {
      lines += paragraph;
      paragraph = {};
    }

    while (!paragraph.empty()) {
      const std::string_view word = take_field(paragraph, " ");
      const bool begins = column == margin;
      if (!begins && column + 1 + display_width(word) > kColumns) {
        lines += '\n' + std::string(indent, ' ');
        column = indent;
      } else if (!begins) {
        lines += ' ';
        ++column;
      }
      lines += word;
      column += display_width(word);
    }

    if (!text.empty()) lines += '\n' + std::string(margin, ' ');
  }
  return lines + '\n';
}

bool use_colours() {
  const char* const none = std::getenv("NO_COLOR");
  return (none == nullptr || *none == '\0') && !os::is_dumb_terminal() &&
         ::isatty(STDOUT_FILENO) == 1;
}

std::string colourize(std::string text, Severity severity, bool coloured) {
  if (!coloured) return text;
  // Green, yellow and red, which are legible on both dark and light backgrounds.
  static constexpr const char* kColours[] = {"\x1b[32m", "\x1b[33m", "\x1b[31m"};
  return kColours[static_cast<std::size_t>(severity)] + std::move(text) + "\x1b[0m";
}

}  // namespace redlock::render
