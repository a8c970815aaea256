// The example configuration file that is installed with the program.
#include <doctest/doctest.h>

#include <sstream>
#include <string>

#include "support/base/temp_dir.h"
#include "support/program/lock_run.h"

namespace redlock::test {
namespace {

TEST_CASE("the example configuration is fully commented out and names only existing options") {
  const std::string help = redlock({"--help"}).run().out;
  std::istringstream file(
      read_file(std::string(RR_SOURCE_DIR) + "/scripts/packaging/redlock-run.conf"));
  int settings = 0;
  for (std::string line; std::getline(file, line);) {
    if (line.empty()) continue;
    CHECK_MESSAGE(line.front() == '#', line);
    // Prose has a space after the #; commented-out settings do not.
    if (line.size() < 2 || line[1] == ' ') continue;
    ++settings;
    const std::string name = line.substr(1, line.find(" = ") - 1);
    CHECK_MESSAGE(contains(help, "--" + name + " "), line);
  }
  CHECK(settings >= 5);
}

}  // namespace
}  // namespace redlock::test
