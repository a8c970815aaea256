#include "support/manual/markdown.h"

#include <doctest/doctest.h>

#include <algorithm>
#include <cctype>
#include <cstddef>
#include <sstream>
#include <utility>

#include "support/base/text.h"

namespace redlock::test {

std::string MarkdownSection::anchor() const {
  std::string result;
  for (const char c : heading) {
    const auto byte = static_cast<unsigned char>(c);
    if (std::isalnum(byte) != 0 || c == '-' || c == '_') {
      result += static_cast<char>(std::tolower(byte));
    }
    if (c == ' ') result += '-';
  }
  return result;
}

std::vector<std::string> MarkdownSection::code_spans() const {
  std::vector<std::string> spans;
  std::istringstream pieces(prose);
  bool code = false;
  for (std::string piece; std::getline(pieces, piece, '`'); code = !code) {
    std::ranges::replace(piece, '\n', ' ');
    if (code) spans.push_back(piece);
  }
  return spans;
}

std::vector<std::string> MarkdownSection::link_targets() const {
  std::vector<std::string> targets;
  for (std::size_t at = 0; (at = prose.find("](", at)) != std::string::npos;) {
    at += 2;
    targets.push_back(prose.substr(at, prose.find(')', at) - at));
  }
  return targets;
}

std::vector<MarkdownSection> markdown_sections(const std::string& text) {
  REQUIRE(text.starts_with("# "));
  const std::string indent(4, ' ');
  std::vector<MarkdownSection> sections;
  std::string open_fence;
  std::string block;
  const auto end_block = [&] {
    if (block.empty()) return;
    if (open_fence == "```sh" || block.starts_with("#!"))
      sections.back().shell_blocks.insert(block);
    sections.back().code_blocks.insert(std::exchange(block, ""));
  };
  for (const std::string& line : lines_of(text)) {
    if (line.starts_with("```")) {
      end_block();
      open_fence = open_fence.empty() ? line : "";
    } else if (!open_fence.empty()) {
      block += line + '\n';
    } else if (line.starts_with(indent)) {
      block += line.substr(indent.size()) + '\n';
    } else {
      end_block();
      if (line.starts_with('#')) {
        const std::size_t level = line.find(' ');
        sections.push_back({.level = static_cast<int>(level), .heading = line.substr(level + 1)});
      }
      sections.back().prose += line + '\n';
    }
  }
  end_block();
  REQUIRE(open_fence.empty());
  return sections;
}

}  // namespace redlock::test
