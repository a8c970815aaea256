// The ctest tests labeled `servers` are registered only if scripts/deps/servers has unpacked their
// servers. This test reports their absence as a skip.
#include <doctest/doctest.h>

#include <string>

#include "support/launch.h"
#include "support/skip.h"
#include "support/temp_dir.h"

namespace redlock::test {
namespace {

TEST_CASE("the tests redis-7.*, redis-8.* and valkey-8.* use those server versions") {
  const std::string directory = RR_SOURCE_DIR "/build/deps/servers/";
  SKIP_UNLESS((Requirement{exists(directory + "complete"), "servers from other Debian releases"}));
  const auto version = [&](const char* name) {
    return Launch({directory + name, "--version"}).run().out;
  };
  CHECK(version("redis-7").starts_with("Redis server v=7."));
  CHECK(version("redis-8").starts_with("Redis server v=8."));
  CHECK(version("valkey-8").starts_with("Valkey server v=8."));
}

}  // namespace
}  // namespace redlock::test
