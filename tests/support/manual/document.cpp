#include "support/manual/document.h"

#include <doctest/doctest.h>

#include <algorithm>
#include <cstddef>
#include <filesystem>
#include <sstream>

#include "support/base/temp_dir.h"
#include "support/base/text.h"
#include "support/manual/markdown.h"
#include "support/manual/transcript.h"

namespace redlock::test {
namespace {

std::size_t indent_of(const std::string& line) {
  return std::min(line.find_first_not_of(' '), line.size());
}

std::string without_indent(const std::string& line) {
  return line.substr(indent_of(line));
}

bool is_variable_name(const std::string& word) {
  return !word.empty() &&
         word.find_first_not_of("ABCDEFGHIJKLMNOPQRSTUVWXYZ_") == std::string::npos;
}

std::string place_name(const std::string& page, const std::string& heading) {
  return heading == kWholePage ? page : page + " under '" + heading + "'";
}

std::multiset<std::string> blocks_of_kind(const std::string& page, const std::string& heading,
                                          bool transcripts) {
  std::multiset<std::string> blocks;
  bool has_heading = false;
  for (const MarkdownSection& section : markdown_sections(source_text(page))) {
    if (heading != kWholePage && section.heading != heading) continue;
    has_heading = true;
    for (const std::string& block : section.code_blocks) {
      if (is_transcript(block) == transcripts) blocks.insert(block);
    }
  }
  REQUIRE_MESSAGE(has_heading, page << " has no heading '" << heading << "'");
  return blocks;
}

/// The only one of `candidates` that contains `text`. `kind` names them in the failure.
template <class Strings>
std::string only_match(const Strings& candidates, const std::string& text,
                       const std::string& kind) {
  std::vector<std::string> matches;
  for (const std::string& candidate : candidates) {
    if (contains(candidate, text)) matches.push_back(candidate);
  }
  if (matches.size() == 1) return matches.front();
  std::ostringstream message;
  message << matches.size() << ' ' << kind << " contain '" << text
          << "'; give the test a text that exactly one of these contains:";
  if (matches.empty()) matches.assign(candidates.begin(), candidates.end());
  for (const std::string& candidate : matches) message << "\n-----\n" << candidate;
  FAIL(message.str());
  return {};
}

}  // namespace

std::vector<std::string> user_documents() {
  std::vector<std::string> paths{kReadme};
  for (const auto& file : std::filesystem::directory_iterator(RR_SOURCE_DIR "/man")) {
    if (file.path().extension() == ".md") paths.push_back("man" / file.path().filename());
  }
  return paths;
}

std::string source_text(const std::string& path) {
  std::string text = read_file(RR_SOURCE_DIR "/" + path);
  REQUIRE_MESSAGE(!text.empty(), path);
  return text;
}

std::string code_block(const std::string& page, const std::string& heading,
                       const std::string& text) {
  return only_match(every_code_block(page, heading), text,
                    "code blocks of " + place_name(page, heading));
}

std::string code_span(const std::string& page, const std::string& heading,
                      const std::string& text) {
  std::set<std::string> spans;
  for (const MarkdownSection& section : markdown_sections(source_text(page))) {
    if (heading != kWholePage && section.heading != heading) continue;
    for (const std::string& span : section.code_spans()) spans.insert(span);
  }
  return only_match(spans, text, "code spans of " + place_name(page, heading));
}

std::string conversion(const std::string& heading, const std::string& text) {
  return code_block(kConvertPage, heading, text);
}

std::string recipe(const std::string& heading, const std::string& text) {
  return code_block(kRecipesPage, heading, text);
}

std::string guide(const std::string& heading, const std::string& text) {
  return code_block(kGuidePage, heading, text);
}

std::string readme_block(const std::string& text) {
  return code_block(kReadme, kWholePage, text);
}

std::string transcript(const std::string& page, const std::string& heading,
                       const std::string& text) {
  return only_match(every_transcript(page, heading), text,
                    "transcripts of " + place_name(page, heading));
}

std::multiset<std::string> every_code_block(const std::string& page, const std::string& heading) {
  return blocks_of_kind(page, heading, false);
}

std::multiset<std::string> every_transcript(const std::string& page, const std::string& heading) {
  return blocks_of_kind(page, heading, true);
}

std::vector<std::string> explained_messages() {
  std::vector<std::string> messages;
  for (const std::string& line : lines_of(source_text(kTroubleshootingPage))) {
    if (!line.starts_with("- **`")) continue;
    const MarkdownSection term{.prose = line.substr(0, line.find("**:"))};
    for (const std::string& message : term.code_spans()) messages.push_back(message);
  }
  REQUIRE(!messages.empty());
  return messages;
}

std::string recipe_config() {
  return code_block(kRecipesPage, kWholePage, "# /etc/redlock-run.conf\n");
}

std::set<std::string> recipe_titles() {
  std::set<std::string> titles;
  const std::string pages = source_text(kRecipesPage) + source_text(kConvertPage);
  for (const MarkdownSection& section : markdown_sections(pages)) {
    if (section.level > 1 && !std::ranges::all_of(section.code_blocks, is_transcript)) {
      titles.insert(section.heading);
    }
  }
  return titles;
}

std::vector<std::pair<std::string, std::string>> replacements() {
  std::vector<std::pair<std::string, std::string>> pairs;
  for (const std::string& line : lines_of(conversion("Other lock wrappers", "cronlock "))) {
    if (line.starts_with("    ")) {
      REQUIRE(!pairs.empty());
      pairs.back().second = line.substr(4);
    } else {
      pairs.emplace_back(line, "");
    }
  }
  return pairs;
}

std::map<std::string, std::string> files_in(const std::string& block) {
  std::map<std::string, std::string> files;
  std::string path;
  for (const std::string& line : lines_of(block)) {
    if (line.starts_with("# /")) path = line.substr(2);
    REQUIRE_MESSAGE(!path.empty(), "no path before: " << block);
    files[path] += line + '\n';
  }
  return files;
}

std::string file_in(const std::string& block, const std::string& path) {
  const std::map<std::string, std::string> files = files_in(block);
  REQUIRE_MESSAGE(files.contains(path), "no file " << path << " in: " << block);
  return files.at(path);
}

std::string line_in(const std::string& block, const std::string& text) {
  return only_match(lines_of(block), text, "lines");
}

std::string value_in(const std::string& block, const std::string& key) {
  const std::vector<std::string> values = steps_in(block, key);
  REQUIRE_MESSAGE(values.size() == 1, "several lines start with '" << key << "' in: " << block);
  return values.front();
}

std::vector<std::string> steps_in(const std::string& block, const std::string& key) {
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
  std::istringstream pieces(value_in(block, key));
  std::string piece;
  for (bool quoted = false; std::getline(pieces, piece, '"'); quoted = !quoted) {
    if (quoted) strings.push_back(piece);
  }
  return strings;
}

std::string string_in(const std::string& block, const std::string& key) {
  const std::vector<std::string> strings = array_in(block, key);
  REQUIRE_MESSAGE(strings.size() == 1,
                  "not exactly one string after '" << key << "' in: " << block);
  return strings.front();
}

std::string nested_in(const std::string& block, const std::string& text) {
  const std::vector<std::string> lines = lines_of(block);
  const auto parent = std::find(lines.begin(), lines.end(), line_in(block, text));
  const auto first = parent + 1;

  std::string nested;
  for (auto line = first; line != lines.end() && indent_of(*line) > indent_of(*parent); ++line)
    nested += line->substr(indent_of(*first)) + '\n';
  REQUIRE_MESSAGE(!nested.empty(), "nothing is nested under '" << text << "' in: " << block);
  return nested;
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
