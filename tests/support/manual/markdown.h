// Parses the subset of Markdown that the documents of this project use.
#pragma once

#include <set>
#include <string>
#include <vector>

namespace redlock::test {

/// A heading and the text up to the next heading of any level.
struct MarkdownSection {
  int level = 0;  ///< the number of # characters
  std::string heading = {};
  /// The heading and all other lines outside the code blocks.
  std::string prose = {};
  /// Fenced and indented blocks, without their fences or indentation. Their order is not kept,
  /// so that no test can depend on it.
  std::multiset<std::string> code_blocks = {};
  /// Those of `code_blocks` whose fence names the language sh, or that start with a #! line.
  std::multiset<std::string> shell_blocks = {};

  /// The anchor that GitHub generates for the heading.
  std::string anchor() const;
  /// The text of each code span, with line breaks replaced by spaces.
  std::vector<std::string> code_spans() const;
  /// The target of each link and image.
  std::vector<std::string> link_targets() const;
};

/// Fails the test unless `text` starts with a heading and closes all its fences.
std::vector<MarkdownSection> markdown_sections(const std::string& text);

}  // namespace redlock::test
