// Extracts recipes and examples from the README and the manual.
#pragma once

#include <map>
#include <string>
#include <utility>
#include <vector>

namespace redlock::test {

/// The content of `path`, relative to the source tree; fails the test if it is missing or empty.
std::string source_text(const std::string& path);
/// The code blocks of the first section of `page` whose heading starts with `title`; fails the test
/// if there are none.
std::vector<std::string> blocks_under(const std::string& page, const std::string& title);

/// The configuration file that redlock-run-recipes(7) assumes.
std::string recipe_config();
/// The headings of the recipes in redlock-run-recipes(7).
std::vector<std::string> recipe_titles();
/// Code blocks of the recipe whose heading starts with `title`; fails the test if there are none.
std::vector<std::string> recipe(const std::string& title);
/// The same for a task in redlock-run-guide(7).
std::vector<std::string> guide(const std::string& title);
/// Pairs of another wrapper's command line and its documented redlock-run equivalent.
std::vector<std::pair<std::string, std::string>> replacements();
/// The first code block in the document `path` that contains `text`; fails the test without one.
std::string code_block(const std::string& path, const std::string& text);
/// The same for the README.
std::string readme_block(const std::string& text);
/// The examples of redlock-run(1).
std::vector<std::string> man_examples();

/// Splits `block` into (path, content) pairs. Each file starts with a "# /path" comment.
std::vector<std::pair<std::string, std::string>> files_in(const std::string& block);

/// The rest of each line of `block` that starts with `key`, ignoring indentation. Fails the test if
/// there is none.
std::vector<std::string> values_in(const std::string& block, const std::string& key);
/// The elements of the JSON array of strings that follows `key`. Escapes are not supported.
std::vector<std::string> array_in(const std::string& block, const std::string& key);
/// The upper-case variables of a YAML block, written as "NAME: VALUE" or as a name and value pair.
std::map<std::string, std::string> variables_in(const std::string& block);

}  // namespace redlock::test
