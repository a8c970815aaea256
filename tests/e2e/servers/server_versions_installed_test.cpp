// The ctest tests labeled `servers` are registered only if scripts/deps/servers has unpacked their
// servers. This test reports their absence as a skip.
#include <doctest/doctest.h>

#include <string>

#include "support/base/temp_dir.h"
#include "support/processes/launch.h"
#include "support/runner/skip.h"

namespace redlock::test {
namespace {

void check_server_version(const std::string& name, const std::string& version) {
  const std::string program = RR_SOURCE_DIR "/build/deps/servers/" + name;
  SKIP_UNLESS((Requirement{exists(program), "servers from other Debian releases"}));
  CHECK(Launch({program, "--version"}).run().out.starts_with(version));
}

TEST_CASE("the tests redis-7.* use Redis 7") {
  check_server_version("redis-7", "Redis server v=7.");
}

TEST_CASE("the tests redis-8.* use Redis 8") {
  check_server_version("redis-8", "Redis server v=8.");
}

TEST_CASE("the tests valkey-8.* use Valkey 8") {
  check_server_version("valkey-8", "Valkey server v=8.");
}

}  // namespace
}  // namespace redlock::test
