#include "support/document.h"

#include <doctest/doctest.h>

#include <algorithm>
#include <cstddef>
#include <sstream>

#include "support/launch.h"
#include "support/temp_dir.h"
#include "support/text.h"

namespace redlock::test {
namespace {

std::vector<std::string> lines_of(const std::string& text) {
  std::vector<std::string> lines;
  std::istringstream stream(text);
  for (std::string line; std::getline(stream, line);) lines.push_back(line);
  return lines;
}

/// Returns the blocks indented by `indent`, unindented. An empty line does not end a block.
std::vector<std::string> indented_blocks(const std::vector<std::string>& lines,
                                         const std::string& indent) {
  std::vector<std::string> blocks;
  std::string empty_lines;
  bool in_block = false;
  for (const std::string& line : lines) {
    if (line.empty()) {
      empty_lines += '\n';
      continue;
    }
    if (line.starts_with(indent)) {
      if (!in_block) blocks.emplace_back();
      if (in_block) blocks.back() += empty_lines;
      blocks.back() += line.substr(indent.size()) + '\n';
    }
    in_block = line.starts_with(indent);
    empty_lines.clear();
  }
  return blocks;
}

/// Removes overstrike formatting (character, backspace, character).
std::string strip_overstrike(const std::string& text) {
  std::string result;
  for (const char c : text) {
    if (c == '\b') {
      result.pop_back();
    } else {
      result += c;
    }
  }
  return result;
}

/// The rendered man page section with the heading `title`.
std::vector<std::string> section_of(const std::string& page, const std::string& title) {
  const ProcessResult rendered = Launch({"mandoc", "-T", "ascii", "-O", "width=200",
                                         std::string(RR_SOURCE_DIR) + "/man/" + page})
                                     .run();
  REQUIRE_MESSAGE(rendered.termination == exit_with(0), rendered.err);
  std::vector<std::string> section;
  for (const std::string& line : lines_of(strip_overstrike(rendered.out))) {
    const bool heading = !line.empty() && line.front() != ' ';
    if (heading && !section.empty()) break;
    if (!section.empty() || line == title) section.push_back(line);
  }
  REQUIRE_MESSAGE(!section.empty(), page << " has no " << title);
  return section;
}

// mandoc indents subsection headings by 3 columns, text by 5 and code by 11.
const std::string kCodeIndent(11, ' ');

bool is_subsection_heading(const std::string& line) {
  return line.size() > 3 && line.starts_with("   ") && line[3] != ' ';
}

std::string without_indent(const std::string& line) {
  return line.substr(std::min(line.find_first_not_of(' '), line.size()));
}

bool is_variable_name(const std::string& word) {
  return !word.empty() &&
         word.find_first_not_of("ABCDEFGHIJKLMNOPQRSTUVWXYZ_") == std::string::npos;
}

/// The code blocks of the subsection whose heading starts with `title`.
std::vector<std::string> blocks_under(const std::vector<std::string>& section,
                                      const std::string& title) {
  std::vector<std::string> subsection;
  for (const std::string& line : section) {
    if (!subsection.empty() && is_subsection_heading(line)) break;
    if (!subsection.empty() || line.starts_with("   " + title)) subsection.push_back(line);
  }
  std::vector<std::string> blocks = indented_blocks(subsection, kCodeIndent);
  REQUIRE_MESSAGE(!blocks.empty(), title);
  return blocks;
}

}  // namespace

std::string recipe_config() {
  return indented_blocks(section_of("redlock-run-recipes.7", "DESCRIPTION"), kCodeIndent).at(0);
}

std::vector<std::string> recipe_titles() {
  std::vector<std::string> titles;
  for (const std::string& line : section_of("redlock-run-recipes.7", "RECIPES")) {
    if (is_subsection_heading(line)) titles.push_back(line.substr(3));
  }
  return titles;
}

std::vector<std::string> recipe(const std::string& title) {
  return blocks_under(section_of("redlock-run-recipes.7", "RECIPES"), title);
}

std::vector<std::string> procedure(const std::string& title) {
  return blocks_under(section_of("redlock-run.1", "OPERATIONS"), title);
}

std::vector<std::pair<std::string, std::string>> replacements() {
  std::vector<std::pair<std::string, std::string>> pairs;
  for (const std::string& line : lines_of(recipe("Replacing other lock wrappers").at(0))) {
    if (line.starts_with("    ")) {
      REQUIRE(!pairs.empty());
      pairs.back().second = line.substr(4);
    } else {
      pairs.emplace_back(line, "");
    }
  }
  return pairs;
}

std::string readme_block(const std::string& text) {
  const std::string readme = read_file(std::string(RR_SOURCE_DIR) + "/README.md");
  for (const std::string& block : indented_blocks(lines_of(readme), std::string(4, ' '))) {
    if (contains(block, text)) return block;
  }
  FAIL("no block of README.md contains " << text);
  return {};
}

std::vector<std::string> man_examples() {
  std::vector<std::string> blocks =
      indented_blocks(section_of("redlock-run.1", "EXAMPLES"), kCodeIndent);
  REQUIRE(!blocks.empty());
  return blocks;
}

std::vector<std::pair<std::string, std::string>> files_in(const std::string& block) {
  std::vector<std::pair<std::string, std::string>> files;
  for (const std::string& line : lines_of(block)) {
    if (line.starts_with("# /")) {
      files.emplace_back(line.substr(2), "");
    }
    REQUIRE_MESSAGE(!files.empty(), "no path before: " << block);
    files.back().second += line + '\n';
  }
  return files;
}

std::vector<std::string> values_in(const std::string& block, const std::string& key) {
  std::vector<std::string> values;
  for (const std::string& line : lines_of(block)) {
    const std::string text = without_indent(line);
    if (text.starts_with(key)) values.push_back(text.substr(key.size()));
  }
  REQUIRE_MESSAGE(!values.empty(), "no '" << key << "' in: " << block);
  return values;
}

std::vector<std::string> array_in(const std::string& block, const std::string& key) {
  std::vector<std::string> strings;
  std::istringstream pieces(values_in(block, key).front());
  std::string piece;
  for (bool quoted = false; std::getline(pieces, piece, '"'); quoted = !quoted) {
    if (quoted) strings.push_back(piece);
  }
  return strings;
}

std::map<std::string, std::string> variables_in(const std::string& block) {
  std::map<std::string, std::string> variables;
  std::string name;
  for (const std::string& line : lines_of(block)) {
    const std::size_t colon = line.find(": ");
    if (colon == std::string::npos) continue;
    const std::string key = without_indent(line.substr(0, colon));
    std::string value = line.substr(colon + 2);
    if (value.starts_with('"')) value = value.substr(1, value.size() - 2);
    if (key == "- name") name = value;
    if (key == "value") variables[name] = value;
    if (is_variable_name(key)) variables[key] = value;
  }
  return variables;
}

}  // namespace redlock::test
