#include <doctest/doctest.h>

#include <algorithm>
#include <sstream>
#include <string>

#include "cli/help.h"

TEST_SUITE_BEGIN("cli.help");

namespace redlock::cli {
namespace {

TEST_CASE("-h fits on a screen of 24 lines, and has what people use every day") {
  const std::string text = short_help();
  CHECK(text.find("--once-per") != std::string::npos);
  CHECK(std::count(text.begin(), text.end(), '\n') <= 24);
  std::istringstream lines(text);
  for (std::string line; std::getline(lines, line);) CHECK_MESSAGE(line.size() <= 80, line);
}

TEST_CASE("the version is one line, and begins with the program's name") {
  CHECK(version().starts_with("redlock-run "));
  CHECK(version().find('\n') == version().size() - 1);
}

}  // namespace
}  // namespace redlock::cli
