// This version reads and writes what any release has stored. Each file in `fixtures` has the keys
// of one real release in each state of stored/states.h; scripts/record-fixture adds one.
#include <doctest/doctest.h>

#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <string>

#include "e2e/compatibility/stored/checks.h"
#include "support/cluster.h"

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

/// The first format that has `state`. 5 stands for "4, extended".
int first_format_of(const std::string& state) {
  const auto is_in = [&state](const char* names) { return in_comma_list(state, names); };
  if (is_in("calendar,reminded")) return 5;
  if (is_in("bracket_in_host_name,too_late,paused_by_glob,acknowledged")) return 4;
  if (state.starts_with("scheduled_") || state.starts_with("id_") || state.starts_with("pause") ||
      is_in("many_ids,twin_names,both_history_keys"))
    return 3;
  return 1;
}

Json record_fixture(Servers& servers, int format) {
  Json fixture{{"format", std::min(format, kFormat)}};
  for (const auto& [state, write] : kStates) {
    if (first_format_of(state) > format) continue;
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
  Servers servers;
  for (const auto& file :
       std::filesystem::directory_iterator(RR_SOURCE_DIR "/tests/e2e/compatibility/fixtures")) {
    const std::string release = file.path().stem();
    CAPTURE(release);
    check_fixture(servers, Json::parse(read_file(file.path())));
  }
}

// RR_BINARY selects an earlier release as the writer, and RR_FIXTURE_FORMAT gives its format.
TEST_CASE("a fixture can be recorded") {
  Servers servers;
  const char* const format = std::getenv("RR_FIXTURE_FORMAT");
  const Json fixture = record_fixture(servers, format == nullptr ? 5 : std::stoi(format));
  if (format == nullptr) check_fixture(servers, fixture);

  // scripts/record-fixture keeps this file if the test passes.
  if (const char* const path = std::getenv("RR_FIXTURE"))
    std::ofstream(path) << fixture.dump(1) << '\n';
}

}  // namespace
}  // namespace redlock::test::stored
