// Servers in virtual time, whose jobs several users administer.
#pragma once

#include <doctest/doctest.h>

#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "e2e/virtual_time.h"
#include "support/base/text.h"
#include "support/servers/quorum.h"

namespace redlock::test::team {

using Args = std::vector<std::string>;
using Json = nlohmann::json;
using Lines = std::vector<std::string>;

constexpr std::int64_t kMinute = VirtualTime::kMinute;
constexpr std::int64_t kHour = VirtualTime::kHour;
constexpr std::int64_t kDay = VirtualTime::kDay;
inline const std::string kHourly = "30 * * * *";
inline const std::string kDaily = "30 2 * * *";
inline const std::string kMonthly = "30 2 7 * *";

struct Operator {
  std::string user;
  std::string host;
};
inline const Operator kAlice{"alice", "web1"};
inline const Operator kBob{"bob", "db1"};

/// Servers with a virtual clock. The commands run with -q.
class Fleet {
 public:
  /// Of the `servers`, the last `down` ones are down.
  explicit Fleet(std::size_t servers, std::size_t down = 0)
      : quorum(servers), time(quorum.arguments(), masters()) {
    quorum.each(servers - down, servers, [](RedisServer& server) { server.kill9(); });
  }

  ProcessResult run(const Args& args, const Operator& by = kAlice) {
    time.host = by.host;
    return time.launch({"-q"}).args(args).env("SUDO_USER", by.user).run();
  }
  /// Checks that the command exits with `status` and prints nothing.
  void run_silently(const Args& args, const Operator& by = kAlice, int status = 0) {
    const ProcessResult result = run(args, by);
    INFO(Json(args).dump());
    CHECK_EXIT(result, exit_with(status));
    CHECK(result.out + result.err == "");
  }
  /// The lines of standard error of a command that must exit with 0.
  Lines errors(const Args& args, const Operator& by = kAlice) {
    const ProcessResult result = run(args, by);
    CHECK_EXIT(result, exit_with(0));
    return lines_of(result.err);
  }
  /// The same for a command that must print exactly one.
  std::string error(const Args& args, const Operator& by = kAlice) {
    const Lines lines = errors(args, by);
    INFO(Json(args).dump(), " printed ", Json(lines).dump());
    REQUIRE(lines.size() == 1);
    return lines[0];
  }
  void cron(const std::string& name, const std::string& schedule = kDaily) {
    run_silently({"--schedule", schedule, name, "true"});
  }
  /// The time ranges under `member` in the JSON history, as "FIRST xCOUNT".
  Lines ranges(const std::string& name, const char* member) const {
    Lines lines;
    for (const Json& range : time.history(name).value(member, Json::array()))
      lines.push_back(range.at("first").get<std::string>() + " x" + range.at("count").dump());
    return lines;
  }

  Quorum quorum;
  VirtualTime time;

 private:
  std::vector<RedisServer*> masters() {
    std::vector<RedisServer*> servers;
    for (std::size_t i = 0; i < quorum.size(); ++i) servers.push_back(&quorum[i]);
    return servers;
  }
};

/// Runs the rest of the test case once on one server, and once on three.
inline std::size_t one_or_three() {
  std::size_t servers = 1;
  SUBCASE("one server") {}
  SUBCASE("three servers") {
    servers = 3;
  }
  return servers;
}

/// Runs the rest of the test case once on one server, and once on three of which one is down.
inline Fleet single_or_degraded() {
  std::size_t down = 0;
  SUBCASE("one server") {}
  SUBCASE("three servers, one down") {
    down = 1;
  }
  return Fleet(1 + 2 * down, down);
}

}  // namespace redlock::test::team
