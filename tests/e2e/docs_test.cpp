// Checks that the documentation is consistent with the program.
#include <doctest/doctest.h>

#include <algorithm>
#include <cctype>
#include <set>
#include <sstream>
#include <string>
#include <string_view>
#include <vector>

#include "support/lock_run.h"
#include "support/temp_dir.h"

TEST_SUITE_BEGIN("documents");

namespace redlock::test {
namespace {

using Names = std::set<std::string>;

std::vector<std::string> lines_of(const std::string& text) {
  std::vector<std::string> lines;
  std::istringstream stream(text);
  for (std::string line; std::getline(stream, line);) lines.push_back(line);
  return lines;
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

std::string document(const std::string& name) {
  std::string text = read_file(std::string(RR_SOURCE_DIR) + "/" + name);
  REQUIRE_MESSAGE(!text.empty(), name);
  return text;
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

/// The options in `.Fl` macros and in examples.
Names options_in_man_page(const std::string& name, const Help& help) {
  Names found;
  for (const std::string& line : lines_of(document(name))) {
    add_options_of_calls(line, help, found);
    if (!line.starts_with(".")) continue;
    const std::vector<std::string> words = words_of(line);
    for (std::size_t at = 0; at + 1 < words.size(); ++at) {
      // `.Fl -` alone is the `--` before COMMAND.
      if (words[at] != "Fl" && words[at] != ".Fl") continue;
      if (words[at + 1] != "-") found.insert(option_at("-" + words[at + 1]));
    }
  }
  return found;
}

/// The options at the start of code spans and in examples.
Names options_in_readme(const Help& help) {
  Names found;
  bool fenced = false;
  std::string prose;
  for (const std::string& line : lines_of(document("README.md"))) {
    if (line.starts_with("```")) fenced = !fenced;
    add_options_of_calls(line, help, found);
    if (!fenced && !line.starts_with("    ") && !line.starts_with("```")) prose += line + '\n';
  }
  REQUIRE_FALSE(fenced);
  std::istringstream pieces(prose);
  bool code = false;
  for (std::string piece; std::getline(pieces, piece, '`'); code = !code) {
    if (code && !option_at(piece).empty()) found.insert(option_at(piece));
    if (code && contains(piece, "redlock-run ")) add_options_of_calls(piece, help, found);
  }
  return found;
}

void check_same(const Names& documented, const Names& offered) {
  for (const std::string& option : offered) {
    CHECK_MESSAGE(documented.count(option) == 1, "not documented: " << option);
  }
  for (const std::string& option : documented) {
    CHECK_MESSAGE(offered.count(option) == 1, "no such option: '" << option << "'");
  }
}

TEST_CASE("the man page documents exactly the options in --help") {
  const Help help = read_help();
  check_same(options_in_man_page("man/redlock-run.1", help), help.options);
}

TEST_CASE("the other man pages mention only existing options and tests") {
  const Help help = read_help();
  for (const char* page :
       {"man/redlock-run-limits.7", "man/redlock-run-recipes.7", "man/redlock-run-servers.7"}) {
    const Names options = options_in_man_page(page, help);
    CHECK(options.size() >= 5);
    for (const std::string& option : options) {
      CHECK_MESSAGE(help.options.count(option) == 1, "no such option: '" << option << "'");
    }
    for (const std::string& word : words_of(document(page))) {
      if (!word.ends_with("_test.cpp")) continue;
      document("tests/e2e/" + word.substr(word.rfind('/') + 1));
    }
  }
}

/// Packages install to /usr/bin, and source builds to /usr/local/bin.
TEST_CASE("no example depends on where the program is installed") {
  for (const char* name : {"README.md", "man/redlock-run.1", "man/redlock-run-limits.7",
                           "man/redlock-run-recipes.7", "man/redlock-run-servers.7"}) {
    CAPTURE(std::string(name));
    CHECK(!contains(document(name), "/bin/redlock"));
  }
}

TEST_CASE("the README mentions only existing options") {
  const Help help = read_help();
  const Names options = options_in_readme(help);
  CHECK(options.size() >= 5);
  for (const std::string& option : options) {
    CHECK_MESSAGE(help.options.count(option) == 1, "no such option: '" << option << "'");
  }
}

TEST_CASE("the man pages and the changelog have the program's version") {
  const std::string version = words_of(redlock({"--version"}).run().out).at(1);
  const std::string release = version.substr(0, version.find('-'));
  for (const char* page : {"man/redlock-run.1", "man/redlock-run-limits.7",
                           "man/redlock-run-recipes.7", "man/redlock-run-servers.7"}) {
    CHECK_MESSAGE(contains(document(page), "\n.Os redlock-run " + release + "\n"),
                  std::string(page));
  }
  CHECK(contains(document("CHANGELOG.md"), "\n## " + release + " "));
}

TEST_CASE("the targets of the README's links are installed with it") {
  const TempDir prefix;
  CHECK_EXIT(cmake_install(prefix.path()).run(), exit_with(0));
  const std::string directory = prefix.file("share/doc/redlock-run/");
  const std::string readme = read_file(directory + "README.md");
  int links = 0;
  for (std::size_t at = 0; (at = readme.find("](", at)) != std::string::npos; ++links) {
    at += 2;
    const std::string target = readme.substr(at, readme.find(')', at) - at);
    CHECK_MESSAGE(exists(directory + target), target);
  }
  CHECK(links > 0);
}

TEST_CASE("the man page lists the exit statuses that --help lists") {
  const ProcessResult result = redlock({"--help"}).run();
  const std::size_t begin = result.out.find("Exit status: ");
  REQUIRE(begin != std::string::npos);
  const std::string man = document("man/redlock-run.1");
  int seen = 0;
  for (const std::string& word : words_of(result.out.substr(begin))) {
    if (word.find_first_not_of("0123456789") != std::string::npos) continue;
    ++seen;
    CHECK_MESSAGE(contains(man, "\n.It " + word + "\n"), word);
  }
  CHECK(seen >= 11);
}

TEST_CASE("the phrases under DIAGNOSTICS occur in the executable") {
  const std::string program = read_file(binary());
  const std::string man = document("man/redlock-run.1");
  const std::size_t begin = man.find(".Sh DIAGNOSTICS");
  REQUIRE(begin != std::string::npos);
  int seen = 0;
  for (const std::string& line : lines_of(man.substr(begin, man.find(".Sh SEE ALSO") - begin))) {
    if (!line.starts_with(".It ")) continue;
    ++seen;
    CHECK_MESSAGE(contains(program, line.substr(4)), line);
  }
  CHECK(seen >= 10);
}

}  // namespace
}  // namespace redlock::test

TEST_SUITE_END();
