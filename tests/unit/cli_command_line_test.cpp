#include <doctest/doctest.h>

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "cli/command_line.h"
#include "unit/words.h"

TEST_SUITE_BEGIN("cli.command_line");

namespace redlock::cli {
namespace {

/// Each option as "NAME" or "NAME=VALUE".
Words written(const CommandLine& line) {
  Words all;
  for (const WrittenOption& one : line.options) {
    all.push_back(one.name + (one.value ? "=" + *one.value : ""));
  }
  return all;
}

struct CommandLineRow {
  const char* why;
  Words args;
  Words options;
  std::optional<std::string> name;
  Words rest;
};

const CommandLineRow kRows[] = {
    {"nothing at all", {}, {}, std::nullopt, {}},
    {"NAME alone", {"job"}, {}, "job", {}},
    {"NAME and COMMAND", {"job", "true", "x"}, {}, "job", {"true", "x"}},
    {"a flag", {"-n", "job", "true"}, {"-n"}, "job", {"true"}},
    {"a cluster of flags", {"-nq", "job"}, {"-n", "-q"}, "job", {}},
    {"the same flag often", {"-nnn", "job"}, {"-n", "-n", "-n"}, "job", {}},
    {"a value of its own", {"-r", "URL", "job"}, {"-r=URL"}, "job", {}},
    {"a value on the letter", {"-rURL", "job"}, {"-r=URL"}, "job", {}},
    {"a value behind a cluster", {"-nrURL", "job"}, {"-n", "-r=URL"}, "job", {}},
    {"a value after a cluster", {"-nr", "URL", "job"}, {"-n", "-r=URL"}, "job", {}},
    {"letters of a value are no flags", {"-rnq", "job"}, {"-r=nq"}, "job", {}},
    {"an equals sign after a letter is the value's", {"-r=x", "j"}, {"-r==x"}, "j", {}},
    {"a long option", {"--redis", "URL", "job"}, {"--redis=URL"}, "job", {}},
    {"a long option with =", {"--redis=URL", "job"}, {"--redis=URL"}, "job", {}},
    {"only the first = divides", {"--prefix=a=b", "job"}, {"--prefix=a=b"}, "job", {}},
    {"an empty value with =", {"--prefix=", "job"}, {"--prefix="}, "job", {}},
    {"an empty value of its own", {"--prefix", "", "job"}, {"--prefix="}, "job", {}},
    {"a value that looks like an option", {"-r", "-n", "job"}, {"-r=-n"}, "job", {}},
    {"-- as a value", {"--prefix", "--", "job"}, {"--prefix=--"}, "job", {}},
    {"brackets in values",
     {"--prefix", "[x]", "-r", "redis://[::1]:6379", "job"},
     {"--prefix=[x]", "-r=redis://[::1]:6379"},
     "job",
     {}},
    {"a value missing at the end", {"-n", "-r"}, {"-n", "-r"}, std::nullopt, {}},
    {"a long value missing at the end", {"--redis"}, {"--redis"}, std::nullopt, {}},
    {"a flag with a value", {"--quiet=1", "job"}, {"--quiet=1"}, "job", {}},
    {"a letter of a flag with a value", {"-nq=1", "job"}, {"-n", "-q=1"}, "job", {}},
    {"unknown long options take nothing", {"--zz", "job"}, {"--zz"}, "job", {}},
    {"unknown ones with a value", {"--zz=1", "job"}, {"--zz=1"}, "job", {}},
    {"unknown letters are flags", {"-Zn", "job"}, {"-Z", "-n"}, "job", {}},
    {"three dashes", {"---", "job"}, {"---"}, "job", {}},
    {"-- before NAME", {"-n", "--", "-n", "true"}, {"-n"}, "-n", {"true"}},
    {"-- before NAME, twice", {"--", "--", "true"}, {}, "--", {"true"}},
    {"-- and nothing more", {"--"}, {}, std::nullopt, {}},
    {"- is a NAME", {"-", "true"}, {}, "-", {"true"}},
    {"an empty NAME is a NAME", {"", "true"}, {}, "", {"true"}},
    {"NAME with brackets", {"[0-9]", "true"}, {}, "[0-9]", {"true"}},
    {"options after NAME are COMMAND's",
     {"job", "-n", "--redis=x", "-r", "y"},
     {},
     "job",
     {"-n", "--redis=x", "-r", "y"}},
    {"options may stand behind an action's NAME",
     {"--status", "job", "-r", "y", "x"},
     {"--status", "-r=y"},
     "job",
     {"x"}},
    {"COMMAND byte for byte",
     {"job", "--", "[0-9]", "", "--", "--bogus", "a\xff\n"},
     {},
     "job",
     {"--", "[0-9]", "", "--", "--bogus", "a\xff\n"}},
};

TEST_CASE("the command line is split at NAME, and each value stays with its option") {
  for (const CommandLineRow& row : kRows) {
    CAPTURE(std::string(row.why));
    const CommandLine line = split_command_line(row.args);
    CHECK(written(line) == row.options);
    CHECK(line.name == row.name);
    CHECK(line.rest == row.rest);
  }
}

TEST_CASE("what follows NAME never reaches the options, whatever it is") {
  const Words tails = {"-n", "--redis", "--redis=x", "--", "-", "", "[x]", "--zz"};
  for (const std::string& first : tails) {
    for (const std::string& second : tails) {
      CAPTURE(first);
      CAPTURE(second);
      const CommandLine line = split_command_line({"-q", "job", first, second});
      CHECK(written(line) == Words{"-q"});
      CHECK(line.rest == Words{first, second});
    }
  }
}

}  // namespace
}  // namespace redlock::cli
