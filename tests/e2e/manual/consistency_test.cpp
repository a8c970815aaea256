// Checks that the documentation is consistent with the program.
#include <doctest/doctest.h>
#include <fmt/format.h>

#include <algorithm>
#include <cctype>
#include <filesystem>
#include <regex>
#include <set>
#include <span>
#include <sstream>
#include <string>
#include <string_view>
#include <vector>

#include "base/text.h"
#include "support/base/temp_dir.h"
#include "support/manual/document.h"
#include "support/manual/markdown.h"
#include "support/program/lock_run.h"
#include "support/runner/requirements.h"

namespace redlock::test {
namespace {

using Names = std::set<std::string>;

MarkdownSection section_of(const std::string& page, const std::string& heading) {
  for (const MarkdownSection& section : markdown_sections(source_text(page))) {
    if (section.heading == heading) return section;
  }
  FAIL("no section " << heading);
  return {};
}

/// Replaces the constants of support/program/phrases.h in `source` with their literals, and joins
/// literals that are added to each other.
std::string with_phrases_expanded(std::string source) {
  if (!contains(source, "phrase::")) return source;
  const std::regex definition(R"(inline const std::string (k\w+) = (".*");)");
  for (const std::string& line : lines_of(source_text("tests/support/program/phrases.h"))) {
    std::smatch match;
    if (!std::regex_match(line, match, definition)) continue;
    const std::string name = "phrase::" + match.str(1);
    for (std::size_t at = 0; (at = source.find(name, at)) != std::string::npos;)
      source.replace(at, name.size(), match.str(2));
  }
  return std::regex_replace(source, std::regex(R"("\s+\+\s+")"), "");
}

/// The string literals in the statements of the end-to-end tests, one on each line. Names of tests
/// and checks that a text is absent are left out.
std::string expected_texts() {
  std::string texts;
  for (const auto& file :
       std::filesystem::recursive_directory_iterator(RR_SOURCE_DIR "/tests/e2e")) {
    // The differential test lists messages that it tolerates, but does not provoke them.
    if (file.is_directory() || file.path().parent_path().filename() == "differential") continue;
    for (const std::string& line : lines_of(with_phrases_expanded(read_file(file.path())))) {
      const auto has = [&line](const char* word) { return contains(line, word); };
      if (has("TEST_CASE") || has("SUBCASE") || has("!contains") || has("_FALSE")) continue;
      for (std::string_view rest = line; !rest.empty();) {
        if (take_field(rest, "\"").contains("//")) break;
        texts.append(take_field(rest, "\"")).append("\n");
      }
    }
  }
  return texts;
}

std::string program_release() {
  const std::string version = redlock({"--version"}).run().out;
  const std::size_t begin = version.find(' ') + 1;
  return version.substr(begin, version.find_first_of("-\n", begin) - begin);
}

std::vector<std::string> words_of(const std::string& text) {
  std::vector<std::string> words;
  std::istringstream stream(text);
  for (std::string word; stream >> word;) words.push_back(word);
  return words;
}

/// `-n` or `--name` at the beginning of a word; empty when there is none.
std::string option_at(std::string_view word) {
  const std::size_t dashes = std::min(word.find_first_not_of('-'), word.size());
  if (dashes < 1 || dashes > 2) return {};
  std::size_t end = dashes;
  while (end < word.size() && (std::isalnum(static_cast<unsigned char>(word[end])) != 0 ||
                               (dashes == 2 && word[end] == '-'))) {
    ++end;
  }
  return end == dashes ? std::string() : std::string(word.substr(0, end));
}

struct Help {
  Names options;
  Names with_value;
};

/// Parses the `  -a,--long VALUE   description` lines of --help, and the -c in its synopsis.
Help read_help() {
  const ProcessResult result = redlock({"--help"}).run();
  REQUIRE_MESSAGE(result.termination == exit_with(0), result.err);
  Help help;
  for (const std::string& line : lines_of(result.out)) {
    if (contains(line, " NAME -c ")) help.options.insert("-c");
    if (!line.starts_with("  -")) continue;
    const std::vector<std::string> words = words_of(line);
    const bool has_value = words.size() > 1 && !words[1].empty() &&
                           std::all_of(words[1].begin(), words[1].end(),
                                       [](unsigned char c) { return std::isupper(c) != 0; });
    std::istringstream spellings(words[0]);
    for (std::string name; std::getline(spellings, name, ',');) {
      help.options.insert(option_at(name));
      if (has_value) help.with_value.insert(option_at(name));
    }
  }
  REQUIRE(help.options.size() > 20);
  REQUIRE(help.with_value.size() > 10);
  return help;
}

/// Adds the options of each redlock-run invocation in `line`.
void add_options_of_calls(const std::string& line, const Help& help, Names& found) {
  const std::vector<std::string> words = words_of(line);
  for (std::size_t at = 0; at < words.size(); ++at) {
    if (words[at] != "redlock-run" && !words[at].ends_with("/redlock-run")) continue;
    while (at + 1 < words.size() && !option_at(words[at + 1]).empty()) {
      const std::string option = option_at(words[++at]);
      found.insert(option);
      if (help.with_value.count(option) > 0 && !contains(words[at], "=")) ++at;
    }
    // The arguments after NAME belong to COMMAND, except for -c.
    if (at + 2 < words.size() && words[at + 2] == "-c") found.insert("-c");
  }
}

/// The options at the start of code spans, and in invocations of redlock-run.
Names options_in_document(const std::string& path, const Help& help) {
  Names found;
  for (const MarkdownSection& section : markdown_sections(source_text(path))) {
    for (const std::string& span : section.code_spans()) {
      if (!option_at(span).empty()) found.insert(option_at(span));
      add_options_of_calls(span, help, found);
    }
    for (const std::string& block : section.code_blocks) {
      for (const std::string& line : lines_of(block)) add_options_of_calls(line, help, found);
    }
  }
  return found;
}

/// Checks each relative link of the Markdown file `path`, and returns their number.
int check_links(const std::filesystem::path& path) {
  CAPTURE(path.string());
  int links = 0;
  for (const MarkdownSection& section : markdown_sections(read_file(path))) {
    for (const std::string& target : section.link_targets()) {
      if (target.starts_with("https://")) continue;
      ++links;
      const std::size_t hash = target.find('#');
      const std::string file = hash == 0 ? path : path.parent_path() / target.substr(0, hash);
      REQUIRE_MESSAGE(exists(file), "no such file: " << target);
      if (hash == std::string::npos) continue;
      const auto matches = std::ranges::count(markdown_sections(read_file(file)),
                                              target.substr(hash + 1), &MarkdownSection::anchor);
      CHECK_MESSAGE(matches == 1, "not exactly one such heading: " << target);
    }
  }
  return links;
}

TEST_CASE("redlock-run(1) documents every option in --help") {
  const Help help = read_help();
  const Names documented = options_in_document(kReferencePage, help);
  for (const std::string& option : help.options) {
    CHECK_MESSAGE(documented.contains(option), "not documented: " << option);
  }
}

TEST_CASE("the README and the manual mention only existing options") {
  Help help = read_help();
  help.options.insert({"--command", "--nb", "--timeout"});  // flock's spellings; not in --help
  for (const std::string& path : user_documents()) {
    CAPTURE(path);
    const Names options = options_in_document(path, help);
    CHECK(options.size() >= (path == kInstallPage ? 2 : 5));
    for (const std::string& option : options) {
      CHECK_MESSAGE(help.options.contains(option), "no such option: '" << option << "'");
    }
  }
}

/// Packages install to /usr/bin, and source builds to /usr/local/bin.
TEST_CASE("only the installation instructions depend on where the program is installed") {
  for (const std::string& path : user_documents()) {
    CHECK_MESSAGE(contains(source_text(path), "/bin/redlock") == (path == kInstallPage), path);
  }
}

/// Without -c, a redirection or pipe that a user appends would take effect on every host.
TEST_CASE("every crontab line for a scheduled job uses -q, --schedule and -c, and no -E") {
  std::string text = redlock({"-h"}).run().out;
  CHECK(contains(text, " * * * redlock-run "));
  for (const std::string& path : user_documents()) text += source_text(path);
  text = replace_all(text, conversion("Keep a worker alive", "redlock-run "), "");
  text = replace_all(text, code_block(kTroubleshootingPage, "Harmless overruns", "--once-per"), "");
  int seen = 0;
  for (const std::string& line : lines_of(text)) {
    const std::size_t program = line.find("redlock-run ");
    if (program == std::string::npos || line.find(" * * * ") > program) continue;
    if (contains(line, " --history ") || contains(line, " --status ")) continue;
    ++seen;
    CAPTURE(line);
    CHECK(contains(line, "redlock-run -q --schedule '"));
    CHECK(contains(line, " -c '"));
    CHECK(!contains(line, " -E "));
  }
  CHECK(seen >= 10);
}

TEST_CASE("every crontab example sets the same PATH, which has the system directories") {
  const std::string expected = value_in(guide("A first job", "PATH="), "PATH=");
  for (const char* const directory : {"/usr/local/sbin", "/usr/local/bin", "/usr/sbin", "/usr/bin",
                                      "/sbin", "/bin", "/snap/bin"}) {
    CHECK_MESSAGE(contains(":" + expected + ":", fmt::format(":{}:", directory)),
                  std::string(directory));
  }

  // A value in a crontab, Ansible or whenever. Shell scripts extend $PATH, and do not match.
  const std::regex setting(R"(\bPATH(?:=|, .*["'])(/[^\s"'`]*))");
  int seen = 0;
  for (const std::string& path : user_documents()) {
    for (const std::string& line : lines_of(source_text(path))) {
      std::smatch match;
      if (!std::regex_search(line, match, setting)) continue;
      ++seen;
      CHECK_MESSAGE(match.str(1) == expected, path);
    }
  }
  CHECK(seen > 0);
}

TEST_CASE("the manual mentions CONFIG REWRITE only to advise against it") {
  for (const std::string& path : user_documents()) {
    const std::string text = replace_all(source_text(path), "Do not use `CONFIG REWRITE`", "");
    CHECK_MESSAGE(!contains(text, "REWRITE"), path);
  }
}

TEST_CASE("the changelog has an entry for the program's version") {
  CHECK(contains(source_text("CHANGELOG.md"), "\n## " + program_release() + " - 20"));
}

TEST_CASE("links lead to existing files and headings in the source tree") {
  for (const std::string& path : user_documents()) CHECK(check_links(RR_SOURCE_DIR "/" + path) > 0);
  for (const std::string path :
       {"CHANGELOG.md", ".github/CONTRIBUTING.md", "src/README.md", "tests/README.md"}) {
    check_links(RR_SOURCE_DIR "/" + path);
  }
}

TEST_CASE("each long page of the manual opens with a list of its sections") {
  for (const std::string& path : user_documents()) {
    const std::string text = source_text(path);
    if (path == kReadme || lines_of(text).size() < 150) continue;
    CAPTURE(path);
    const std::vector<MarkdownSection> sections = markdown_sections(text);
    const MarkdownSection& contents = sections.at(1);
    REQUIRE(contents.heading == "Contents");

    std::size_t position = 0;
    for (const MarkdownSection& section : std::span(sections).subspan(2)) {
      if (section.level > 3 || section.heading == "See also") continue;
      const std::string link = fmt::format("[{}](#{})", section.heading, section.anchor());
      position = contents.prose.find(link, position);
      REQUIRE_MESSAGE(position != std::string::npos, "missing or out of order: " << link);
    }
  }
}

TEST_CASE("messages, comments and packaged files refer to existing pages and sections") {
  const std::regex adjacent_literals(R"("\n +")");
  // The heading is optional, and is either quoted or in upper case.
  const std::regex reference(
      R"re((?:(?:"([\w ]+)\\?"|([A-Z]+)) in )?(redlock-run[a-z-]*)\(([17])\))re");
  Launch search({"grep", "-rhE", "-B1", R"(redlock-run[a-z-]*\([17]\))", "src", "scripts"});
  const std::string text =
      std::regex_replace(search.cwd(RR_SOURCE_DIR).run().out, adjacent_literals, "");

  int headings = 0;
  for (std::sregex_iterator match(text.begin(), text.end(), reference), end; match != end;
       ++match) {
    INFO(match->str());
    const std::string page = source_text(fmt::format("man/{}.{}.md", match->str(3), match->str(4)));
    const MarkdownSection named{.heading = match->str(1) + match->str(2)};
    if (named.heading.empty()) continue;
    ++headings;
    CHECK(std::ranges::count(markdown_sections(page), named.anchor(), &MarkdownSection::anchor) ==
          1);
  }
  CHECK(headings >= 10);
}

TEST_CASE("the README and the manual are installed with the targets of their links") {
  const TempDir prefix;
  CHECK_EXIT(cmake_install(prefix.path()).run(), exit_with(0));
  for (const std::string& path : user_documents()) {
    CHECK(check_links(prefix.file("share/doc/redlock-run/" + path)) > 0);
  }
}

TEST_CASE("each page is installed as a man page with the version, all its code, and tables") {
  SKIP_UNLESS(has_program("pandoc", "pandoc"));
  const TempDir prefix;
  CHECK_EXIT(cmake_install(prefix.path()).run(), exit_with(0));
  for (const std::string& path : user_documents()) {
    if (path == "README.md") continue;
    CAPTURE(path);
    const std::string name = std::filesystem::path(path).stem();
    const std::string page = prefix.file(fmt::format("share/man/man{}/{}", name.back(), name));
    // sed removes the overstriking of bold and italic text.
    const std::string text =
        Launch({"sh", "-c", "mandoc -T ascii \"$0\" | sed 's/.\b//g'", page}).run().out;
    CHECK(contains(text, "\nredlock-run " + program_release() + " "));
    CHECK(!contains(text, ".md"));
    CHECK(!contains(text, "CONTENTS"));
    const std::string source = source_text(path);
    CHECK(contains(text, "+---") == contains(source, "|---"));
    for (const MarkdownSection& section : markdown_sections(source)) {
      for (const std::string& block : section.code_blocks) {
        for (const std::string& line : lines_of(block)) {
          CHECK_MESSAGE(contains(text, line + '\n'), line);
        }
      }
    }
  }
}

TEST_CASE("redlock-run(1) lists the exit statuses that --help lists") {
  const ProcessResult result = redlock({"--help"}).run();
  const std::size_t begin = result.out.find("Exit status: ");
  REQUIRE(begin != std::string::npos);
  const std::string table = section_of(kReferencePage, "Exit status").prose;
  int seen = 0;
  for (const std::string& word : words_of(result.out.substr(begin))) {
    if (word.find_first_not_of("0123456789") != std::string::npos) continue;
    ++seen;
    CHECK_MESSAGE(contains(table, "\n| " + word + " | "), word);
  }
  CHECK(seen >= 11);
}

/// Reads the names from the source, because some members appear only after rare failures.
TEST_CASE("redlock-run(1) names every JSON member") {
  const std::string documented = section_of(kReferencePage, "JSON output").prose +
                                 section_of(kReferencePage, "Result file").prose;
  Launch search({"grep", "-rhoE", R"(\.(text|number|flag|json)\("[a-z_]+",)", "src"});
  const std::vector<std::string> calls = lines_of(search.cwd(RR_SOURCE_DIR).run().out);

  CHECK(calls.size() > 100);
  for (const std::string& call : calls) {
    const std::size_t begin = call.find('"') + 1;
    const std::string member = call.substr(begin, call.rfind('"') - begin);
    CHECK_MESSAGE(contains(documented, "`" + member + "`"), "not documented: " << member);
  }
}

/// The tests compare a message with the real output, so this links the manual to the program: a
/// message cannot be reworded or removed without a change to both.
TEST_CASE("every message that the manual explains is expected by a test") {
  const std::string expected = expected_texts();
  for (const std::string& message : explained_messages()) {
    CHECK_MESSAGE(contains(expected, message), "no test expects: " << message);
  }
}

}  // namespace
}  // namespace redlock::test
