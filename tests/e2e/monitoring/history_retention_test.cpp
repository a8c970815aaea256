// Which entries a stored history keeps, and how their ages are determined.
#include <doctest/doctest.h>
#include <fmt/format.h>

#include <algorithm>
#include <ctime>
#include <nlohmann/json.hpp>
#include <string>

#include "support/program/lock_run.h"

namespace redlock::test::history_storage {
namespace {

constexpr long long kTtlMs = 7'776'000'000;

nlohmann::json runs_of(const RedisServer& server) {
  return nlohmann::json::parse(redlock(server, {"--history", "job", "--json"}).run().out)["runs"];
}

TEST_CASE("a long run stays in the history while short ones use another slot") {
  RedisServer server;
  const TempDir dir;
  Run run = probe_job(server, {"--slots", "2"}, {"await", dir.file("go")}).start();
  run.run_until([&] { return server.exists(kJobHistory); });
  for (int i = 0; i < 21; ++i) {
    CHECK_EXIT(redlock(server, {"--slots", "2", "job", "false"}).run(), exit_with(1));
  }
  CHECK(runs_of(server).size() == 20);
  CHECK(runs_of(server).back()["outcome"] == "running");
  touch(dir.file("go"));
  CHECK_EXIT(run.wait(), exit_with(0));
  const nlohmann::json runs = runs_of(server);
  CHECK(std::count_if(runs.begin(), runs.end(), [](const nlohmann::json& entry) {
          return entry["outcome"] == "success" && entry.contains("slot");
        }) == 1);
}

TEST_CASE("runs without an end are evicted if their slot was reused, or if there are too many") {
  for (const bool reused : {true, false}) {
    RedisServer server;
    std::string text = "1 1 0 20\n";
    for (int i = 10; i < 30; ++i) {
      text += fmt::format("0a1b2c{}.1#{} 1 {} host:1:1\n", i, reused ? 1 : i,
                          reused && i < 29 ? "1 success" : "- running");
    }
    server.set_px(kJobHistory, text, kTtlMs);
    CHECK_EXIT(redlock(server, {"job", "true"}).run(), exit_with(0));
    CHECK(contains(server.get(kJobHistory).value(), "0a1b2c28"));
    CHECK(!contains(server.get(kJobHistory).value(), "0a1b2c29"));
  }
}

TEST_CASE("ages stay correct if the TTL of the history is removed or extended") {
  RedisServer server;
  // The run started three hours ago and took one.
  server.set(kJobHistory,
             fmt::format("3600001 1 3600001 1\n0a1b2c3d.1 3600001 3600000 success host:1:{}\n",
                         std::time(nullptr) - 10'800));
  SUBCASE("removed") {}
  SUBCASE("extended") {
    server.command({"PEXPIRE", kJobHistory, std::to_string(2 * kTtlMs)});
  }
  const auto check_age = [&server] {
    CHECK_EXIT(redlock(server, {"--history", "job", "--within", "125m"}).run(), exit_with(0));
    CHECK_EXIT(redlock(server, {"--history", "job", "--within", "115m"}).run(), exit_with(1));
  };
  check_age();
  CHECK_EXIT(redlock(server, {"job", "false"}).run(), exit_with(1));
  CHECK(runs_of(server).size() == 2);
  check_age();
}

}  // namespace
}  // namespace redlock::test::history_storage
