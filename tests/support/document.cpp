#include "support/document.h"

#include <doctest/doctest.h>

#include <algorithm>
#include <cstddef>
#include <sstream>

#include "support/markdown.h"
#include "support/temp_dir.h"
#include "support/text.h"

namespace redlock::test {
namespace {

const std::string kRecipesPage = "man/redlock-run-recipes.7.md";

std::string without_indent(const std::string& line) {
  return line.substr(std::min(line.find_first_not_of(' '), line.size()));
}

bool is_variable_name(const std::string& word) {
  return !word.empty() &&
         word.find_first_not_of("ABCDEFGHIJKLMNOPQRSTUVWXYZ_") == std::string::npos;
}

}  // namespace

std::string source_text(const std::string& path) {
  std::string text = read_file(RR_SOURCE_DIR "/" + path);
  REQUIRE_MESSAGE(!text.empty(), path);
  return text;
}

std::vector<std::string> blocks_under(const std::string& page, const std::string& title) {
  for (const MarkdownSection& section : markdown_sections(source_text(page))) {
    if (!section.heading.starts_with(title)) continue;
    REQUIRE_MESSAGE(!section.code_blocks.empty(), page << " has no code under " << title);
    return section.code_blocks;
  }
  FAIL(page << " has no heading " << title);
  return {};
}

std::string recipe_config() {
  return blocks_under(kRecipesPage, "redlock-run-recipes(7)").at(0);
}

std::vector<std::string> recipe_titles() {
  std::vector<std::string> titles;
  for (const MarkdownSection& section : markdown_sections(source_text(kRecipesPage))) {
    if (section.level > 1 && !section.code_blocks.empty()) titles.push_back(section.heading);
  }
  return titles;
}

std::vector<std::string> recipe(const std::string& title) {
  return blocks_under(kRecipesPage, title);
}

std::vector<std::string> guide(const std::string& title) {
  return blocks_under("man/redlock-run-guide.7.md", title);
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

std::string code_block(const std::string& path, const std::string& text) {
  for (const MarkdownSection& section : markdown_sections(source_text(path))) {
    for (const std::string& block : section.code_blocks) {
      if (contains(block, text)) return block;
    }
  }
  FAIL("no code block of " << path << " contains " << text);
  return {};
}

std::string readme_block(const std::string& text) {
  return code_block("README.md", text);
}

std::vector<std::string> man_examples() {
  return blocks_under("man/redlock-run.1.md", "Examples");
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
