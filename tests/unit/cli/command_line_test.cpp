#include <doctest/doctest.h>

#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/text.h"
#include "cli/command_line.h"
#include "unit/cli/words.h"

namespace redlock::cli {
namespace {

/// Each value as "KEY" or "KEY=VALUE" in table order, then each error without its hint.
Words summarize(const CommandLine& line) {
  Words all;
  for (const auto& [option, values] : line.values) {
    for (const OptionValue& value : values) {
      all.push_back(option->key() + (option->value_name.empty() ? "" : "=" + value.text));
    }
  }
  for (const std::string& error : line.errors) all.push_back(error.substr(0, error.find(';')));
  return all;
}

struct CommandLineRow {
  const char* description;
  Words args;
  Words options;
  std::optional<std::string> name;
  Words rest;
};

const CommandLineRow kRows[] = {
    {"no arguments", {}, {}, std::nullopt, {}},
    {"NAME alone", {"job"}, {}, "job", {}},
    {"NAME and COMMAND", {"job", "true", "x"}, {}, "job", {"true", "x"}},
    {"a flag", {"-n", "job", "true"}, {"nonblock"}, "job", {"true"}},
    {"combined flags", {"-nq", "job"}, {"nonblock", "quiet"}, "job", {}},
    {"a repeated flag", {"-qqq", "job"}, {"quiet", "quiet", "quiet"}, "job", {}},
    {"a value attached to combined flags", {"-nrURL", "job"}, {"nonblock", "redis=URL"}, "job", {}},
    {"a value after combined flags", {"-nr", "URL", "job"}, {"nonblock", "redis=URL"}, "job", {}},
    {"a flag with a value",
     {"--quiet=1", "job"},
     {"quiet", "--quiet is a flag and takes no value"},
     "job",
     {}},
    {"a short flag with a value", {"-q=1", "job"}, {"quiet", "unknown option -="}, "job", {}},
    {"an unknown long option", {"--zz", "job"}, {"unknown option --zz"}, "job", {}},
    {"an unknown option with a value", {"--zz=1", "job"}, {"unknown option --zz"}, "job", {}},
    {"an unknown short option", {"-Zn", "job"}, {"unknown option -Z"}, "job", {}},
    {"a long option with one dash", {"-status", "job"}, {"unknown option -s"}, "job", {}},
    {"a negative number", {"-5", "-q", "job"}, {"quiet", "unknown option -5"}, "job", {}},
    {"a dash in combined flags",
     {"-q-json", "--json", "job"},
     {"quiet", "json", "unknown option --"},
     "job",
     {}},
    {"three dashes", {"---", "job"}, {"unknown option ---"}, "job", {}},
    {"-- before NAME", {"-n", "--", "-n", "true"}, {"nonblock"}, "-n", {"true"}},
    {"-- as NAME", {"--", "--", "true"}, {}, "--", {"true"}},
    {"-- alone", {"--"}, {}, std::nullopt, {}},
    {"- as NAME", {"-q", "-", "true"}, {"quiet"}, "-", {"true"}},
    {"++ as NAME", {"-q", "++", "true"}, {"quiet"}, "++", {"true"}},
    {"an empty NAME", {"-q", "", "true"}, {"quiet"}, "", {"true"}},
    {"NAME with brackets", {"-q", "[0-9]", "true"}, {"quiet"}, "[0-9]", {"true"}},
    {"an action after NAME", {"job", "--status", "-r", "y"}, {}, "job", {"--status", "-r", "y"}},
    {"options after an action's NAME",
     {"-rx", "--status", "job", "-r", "y", "z"},
     {"redis=x", "redis=y", "status"},
     "job",
     {"z"}},
    {"a trailing -- keeps extra operands", {"--break", "a", "b", "--"}, {"break"}, "a", {"b"}},
    {"-- with an action", {"--status", "--", "-n", "--json"}, {"status", "json"}, "-n", {}},
    {"COMMAND byte for byte",
     {"job", "--", "[0-9]", "", "--", "--bogus", "a\xff\n"},
     {},
     "job",
     {"--", "[0-9]", "", "--", "--bogus", "a\xff\n"}},
};

TEST_CASE("the command line is split at NAME, and each value stays with its option") {
  for (const CommandLineRow& row : kRows) {
    CAPTURE(std::string(row.description));
    const CommandLine line = parse_command_line(row.args);
    CHECK(summarize(line) == row.options);
    CHECK(line.name == row.name);
    CHECK(line.rest == row.rest);
  }
}

TEST_CASE("values that are special to CLI11 are preserved in every syntax") {
  for (const std::string value : {"URL",
                                  "",
                                  "nq",
                                  "=x",
                                  "a=b",
                                  "[a,b]",
                                  "[[aabb]]",
                                  "[]",
                                  "{}",
                                  "++",
                                  "%%",
                                  "\"a\"",
                                  "'a'",
                                  "\\x41",
                                  "-",
                                  "--",
                                  "-n",
                                  "-5",
                                  "-a-b",
                                  "--prefix=",
                                  "--help",
                                  "end",
                                  "redis://[::1]:6379"}) {
    std::vector<Words> forms = {
        {"-r", value, "job"}, {"--redis", value, "job"}, {"--redis=" + value, "job"}};
    if (!value.empty()) forms.push_back({"-r" + value, "job"});
    for (const Words& args : forms) {
      CAPTURE(args[0]);
      CAPTURE(value);
      const CommandLine line = parse_command_line(args);
      CHECK(summarize(line) == Words{"redis=" + value});
      CHECK(line.name == "job");
    }
  }
}

TEST_CASE("every declared name is unique and selects its option, and a missing value is an error") {
  std::set<std::string> seen;
  for (const Option& option : all_options()) {
    for (std::string_view names = option.names; !names.empty();) {
      const std::string name(take_field(names, ","));
      CAPTURE(name);
      REQUIRE(seen.insert(name).second);
      const CommandLine line = parse_command_line({name});
      CHECK(line.values.contains(&option));
      CHECK(line.errors.empty() == option.value_name.empty());
    }
  }
}

TEST_CASE("arguments after NAME are never parsed as options") {
  const Words tails = {"-n", "--redis", "--redis=x", "--", "-", "", "[x]", "--zz"};
  for (const std::string& first : tails) {
    for (const std::string& second : tails) {
      CAPTURE(first);
      CAPTURE(second);
      const CommandLine line = parse_command_line({"-q", "job", first, second});
      CHECK(summarize(line) == Words{"quiet"});
      CHECK(line.rest == Words{first, second});
    }
  }
}

}  // namespace
}  // namespace redlock::cli
