#include <doctest/doctest.h>

#include <algorithm>
#include <sstream>
#include <string>

#include "cli/help.h"

namespace redlock::cli {
namespace {

TEST_CASE("-h fits in 24 lines and lists the common options") {
  const std::string text = text_of(Information::short_help);
  for (const std::string option : {"schedule", "once-for", "pause", "resume", "acknowledge"})
    CHECK_MESSAGE(text.contains("\n  --" + option + " "), option);
  CHECK(std::count(text.begin(), text.end(), '\n') <= 24);
}

TEST_CASE("-h and --help say where the manual is on a host without the man pages") {
  for (const Information help : {Information::short_help, Information::long_help})
    CHECK(text_of(help).contains("man/ in the source tree"));
}

TEST_CASE("-h and --help fit in 80 columns") {
  std::istringstream lines(text_of(Information::short_help) + text_of(Information::long_help));
  for (std::string line; std::getline(lines, line);) CHECK_MESSAGE(line.size() <= 80, line);
}

TEST_CASE("the version is one line, and begins with the program's name") {
  const std::string version = text_of(Information::version);
  CHECK(version.starts_with("redlock-run "));
  CHECK(version.find('\n') == version.size() - 1);
}

}  // namespace
}  // namespace redlock::cli
