// This version reads and writes what any release has stored. Each file in `fixtures` has the keys
// of one real release in each state of stored/states.h; scripts/maintainer/record-fixture adds one.
#include <doctest/doctest.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <string>
#include <vector>

#include "e2e/compatibility/stored/checks.h"
#include "support/runner/test_size.h"
#include "support/servers/cluster.h"

namespace redlock::test::stored {
namespace {

/// The servers for all states. Each site empties the one that it uses.
class Servers {
 public:
  Site site_for(const std::string& state) {
    if (is_in_cluster(state)) return {cluster_.node(0), cluster_.url(), binary()};
    return {single_, single_.url(), binary()};
  }

 private:
  RedisServer single_;
  Cluster cluster_{1};
};

Json record_fixture(Servers& servers) {
  Json fixture{{"format", kFormat}};
  for (const auto& [state, write] : kStates) {
    CAPTURE(state);
    Site site = servers.site_for(state);
    fixture["states"][state] = to_fixture(write_state(state, site));
  }
  return fixture;
}

void check_fixture(Servers& servers, const Json& fixture) {
  for (const auto& entry : fixture.at("states").items()) {
    const std::string& state = entry.key();
    CAPTURE(state);
    Site site = servers.site_for(state);
    site.restore(from_fixture(entry.value()));
    check_state(state, site, fixture.at("format"));
  }
}

TEST_CASE("this version reads and writes each state that a release has stored") {
  const std::filesystem::directory_iterator fixtures(RR_SOURCE_DIR
                                                     "/tests/e2e/compatibility/fixtures");
  std::vector<std::filesystem::path> files(begin(fixtures), end(fixtures));
  std::ranges::sort(files);

  Servers servers;
  for (const std::filesystem::path& file : all_or_sample(files, 2)) {
    const std::string release = file.stem();
    CAPTURE(release);
    check_fixture(servers, Json::parse(read_file(file)));
  }
}

TEST_CASE("the line that 2.0.0 has left for an ended pause is ignored") {
  RedisServer server;
  Site site(server, server.url(), binary());
  site.run({"job", "true"});
  site.run({"--pause", "1h", "*"});
  server.command({"APPEND", "{lock:job}:pause{lock:job}:fence",
                  "\n0 jo* paused by web1 [carol: ]:823:1799420081"});

  CHECK(site.json({"--status", "job"}, 75).at("pauses").size() == 1);
  site.run({"--resume", "*"});
  site.run({"job", "true"});
}

TEST_CASE("a fixture of this version passes the same checks") {
  Servers servers;
  const Json fixture = record_fixture(servers);
  check_fixture(servers, fixture);

  // scripts/maintainer/record-fixture keeps this file if the test passes.
  if (const char* const path = std::getenv("RR_FIXTURE"))
    std::ofstream(path) << fixture.dump(1) << '\n';
}

}  // namespace
}  // namespace redlock::test::stored
