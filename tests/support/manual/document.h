// Extracts recipes and examples from the README and the manual.
//
// A test selects a code block, or a part of one, by a text that only it contains. No match, or more
// than one, fails the test. Nothing is selected by position, so a new example can never take the
// place of the one that a test means.
#pragma once

#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace redlock::test {

inline const std::string kReadme = "README.md";
inline const std::string kConvertPage = "man/redlock-run-convert.7.md";
inline const std::string kGuidePage = "man/redlock-run-guide.7.md";
inline const std::string kInstallPage = "man/redlock-run-install.7.md";
inline const std::string kLimitsPage = "man/redlock-run-limits.7.md";
inline const std::string kRecipesPage = "man/redlock-run-recipes.7.md";
inline const std::string kReferencePage = "man/redlock-run.1.md";
inline const std::string kServersPage = "man/redlock-run-servers.7.md";
inline const std::string kTroubleshootingPage = "man/redlock-run-troubleshooting.7.md";

/// In place of a heading: all sections of the page.
inline const std::string kWholePage;

/// The README and the pages of the manual, relative to the source tree.
std::vector<std::string> user_documents();
/// The content of `path`, relative to the source tree; fails the test if it is missing or empty.
std::string source_text(const std::string& path);

/// The only code block that contains `text`, between the complete `heading` and the next heading of
/// any level. Transcripts are ignored. Fails the test and lists the candidates otherwise.
std::string code_block(const std::string& page, const std::string& heading,
                       const std::string& text);
/// code_block() for kConvertPage, kRecipesPage, kGuidePage and the whole README.
std::string conversion(const std::string& heading, const std::string& text);
std::string recipe(const std::string& heading, const std::string& text);
std::string guide(const std::string& heading, const std::string& text);
std::string readme_block(const std::string& text);
/// Like code_block(), but selects among the transcripts; see support/manual/transcript.h.
std::string transcript(const std::string& page, const std::string& heading,
                       const std::string& text);
/// Like code_block(), but selects among the code spans of the prose and the tables.
std::string code_span(const std::string& page, const std::string& heading, const std::string& text);

/// All candidates of code_block() and of transcript(), for a test that covers each of them. Both
/// fail the test if `page` has no such heading.
std::multiset<std::string> every_code_block(const std::string& page, const std::string& heading);
std::multiset<std::string> every_transcript(const std::string& page, const std::string& heading);

/// The parts of messages that redlock-run-troubleshooting(7) explains.
std::vector<std::string> explained_messages();

/// The configuration file that redlock-run-recipes(7) assumes.
std::string recipe_config();
/// The headings in kRecipesPage and kConvertPage that have a code block other than a transcript.
std::set<std::string> recipe_titles();
/// Pairs of another wrapper's command line and its documented redlock-run equivalent.
std::vector<std::pair<std::string, std::string>> replacements();

/// The content of each file in `block`, by its path. Each file starts with a "# /path" comment.
std::map<std::string, std::string> files_in(const std::string& block);
/// The content of the file `path` in `block`; fails the test if there is none.
std::string file_in(const std::string& block, const std::string& path);

/// The only line of `block` that contains `text`, without its newline; fails the test otherwise.
std::string line_in(const std::string& block, const std::string& text);
/// The rest of the only line of `block` that starts with `key`, ignoring indentation; fails the
/// test otherwise.
std::string value_in(const std::string& block, const std::string& key);
/// The rest of each such line, for steps that run in their order. Fails the test if there is none.
std::vector<std::string> steps_in(const std::string& block, const std::string& key);
/// The elements of the JSON array of strings in value_in(). Escapes are not supported.
std::vector<std::string> array_in(const std::string& block, const std::string& key);
/// The only string in double quotes in value_in(); fails the test otherwise.
std::string string_in(const std::string& block, const std::string& key);
/// The lines that are nested under the only line of a YAML block that contains `text`, without the
/// indentation of the first. Fails the test if there are none.
std::string nested_in(const std::string& block, const std::string& text);
/// The upper-case variables of a YAML block, written as "NAME: VALUE" or as a name and value pair.
std::map<std::string, std::string> variables_in(const std::string& block);

}  // namespace redlock::test
