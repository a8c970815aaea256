// A host that keeps starting occurrences which it has already started is reported.
#include <doctest/doctest.h>

#include <cstdint>
#include <string>
#include <vector>

#include "e2e/once_job.h"
#include "e2e/virtual_time.h"
#include "support/processes/terminal.h"
#include "support/servers/quorum.h"

namespace redlock::test::repeated_start {
namespace {

using Args = std::vector<std::string>;

constexpr std::int64_t kMinute = VirtualTime::kMinute;
constexpr std::int64_t kHour = VirtualTime::kHour;
constexpr std::int64_t kDay = VirtualTime::kDay;

std::vector<RedisServer*> servers_of(Quorum& quorum) {
  std::vector<RedisServer*> servers;
  quorum.each(0, quorum.size(), [&servers](RedisServer& server) { servers.push_back(&server); });
  return servers;
}

/// One crontab line. Times count from Monday, 02:30.
class Line {
 public:
  explicit Line(Args options, std::size_t servers = 1)
      : quorum(servers),
        time(quorum.arguments(), servers_of(quorum)),
        options_(std::move(options)) {}

  Launch launch(const Args& command = {"true"}) const {
    return time.launch({"-q", "-E", "0"}).args(options_).args({"job"}).args(command);
  }

  /// Starts it on each of `hosts` in turn, and returns the number of errors.
  int mails_at(std::int64_t seconds, const Args& hosts = {"web1"}) {
    time.advance_to(seconds);
    int mails = 0;
    for (const std::string& host : hosts) {
      time.host = host;
      const ProcessResult result = launch().run();
      CHECK_EXIT(result, exit_with(0));
      if (result.err.empty()) continue;
      ++mails;
      last_mail = result.err;
    }
    return mails;
  }

  Quorum quorum;
  VirtualTime time;
  std::string last_mail;

 private:
  const Args options_;
};

const Args kNightly{"--schedule", "30 2 * * *"};

TEST_CASE("time fields with an additional hour are reported from the second day, by one host") {
  for (const std::size_t servers : {1U, 3U}) {
    CAPTURE(servers);
    Line line(kNightly, servers);
    Args hosts{"web1", "web2", "web3"};
    for (int day = 0; day < 3; ++day) {
      CHECK(line.mails_at(day * kDay, hosts) == 0);
      CHECK(line.mails_at(day * kDay + 12 * kHour, hosts) == (day == 0 ? 0 : 1));
      std::swap(hosts[0], hosts.at(1 + static_cast<std::size_t>(day) % 2));
    }
    for (const char* part :
         {"this host already started occurrence '2030-01-09T02:30'", "more times than",
          "two jobs share this NAME", "two hosts have the name 'web", "add --max-delay inf"})
      CHECK_MESSAGE(contains(line.last_mail, part), line.last_mail);
    const nlohmann::json history = line.time.history("job");
    CHECK(history["runs"].size() == 3);
    CHECK(history["skipped"].size() == 2);
    CHECK(history["skipped"][0]["reason"] == "repeated_start");
  }
}

TEST_CASE("a line that starts too often is reported at most every 12 hours") {
  Line line({"--schedule", "*/10 * * * *"});
  for (int minute = 0; minute < 40; minute += 2)
    CHECK(line.mails_at(minute * kMinute) == (minute == 12 ? 1 : 0));
  CHECK(line.mails_at(13 * kHour, {"web1", "web1"}) == 1);
}

TEST_CASE("the affected occurrences need not be consecutive") {
  Line line({"--schedule", "30 2 * * 1-5"});
  for (int day = 0; day < 14; ++day) CHECK(line.mails_at(day * kDay) == (day == 12 ? 1 : 0));
}

TEST_CASE("a copied line is reported while the original is running, or after it has failed") {
  for (const std::size_t servers : {1U, 3U}) {
    Line line(kNightly, servers);
    CHECK_EXIT(line.launch({"false"}).run(), exit_with(1));
    CHECK(line.mails_at(1) == 0);
    line.time.advance_to(kDay);
    const TempDir dir;
    Run original = line.launch({probe(), "touch", dir.file("in"), "await", dir.file("go")}).start();
    original.run_until([&] { return exists(dir.file("in")); });
    CHECK(line.mails_at(kDay + 30, {"web2", "web1", "web1"}) == 1);
  }
}

TEST_CASE("repeated starts for one occurrence, or more than 35 days apart, are not reported") {
  Line line(kNightly);
  CHECK(line.mails_at(0, {"web1", "web1", "web1"}) == 0);
  CHECK(line.mails_at(20 * kHour) == 0);
  CHECK(line.mails_at(37 * kDay, {"web1", "web1"}) == 0);
  CHECK(line.mails_at(73 * kDay, {"web1", "web1"}) == 1);
}

TEST_CASE("a run on a terminal is not a repeated start") {
  Line line(kNightly);
  for (int day = 0; day < 2; ++day) {
    CHECK(line.mails_at(day * kDay) == 0);
    line.quorum[0].reset_counters();
    const Terminal terminal;
    CHECK_EXIT(line.launch().on_terminal(terminal.path()).run(), exit_with(0));
    CHECK(line.quorum[0].script_calls() == 1);
  }
}

TEST_CASE("other hosts and lines that poll stay silent, and a skip costs them one request") {
  for (const Args& polling : {Args{}, Args{"--max-delay", "inf"}, Args{"--attempts", "2"}}) {
    Args options = kNightly;
    options.append_range(polling);
    Line line(options);
    for (int day = 0; day < 3; ++day) {
      line.quorum[0].reset_counters();
      CHECK(line.mails_at(day * kDay) == 0);
      CHECK(line.mails_at(day * kDay + kMinute, {polling.empty() ? "web2" : "web1"}) == 0);
      // Each of the two calls above also sends one script to advance the virtual time.
      CHECK(line.quorum[0].script_calls() - 2 == 3);
    }
  }
}

TEST_CASE("an ID of --once-for may be repeated") {
  const RedisServer server;
  const OnceJob job(server);
  for (const char* id : {"1", "1", "2", "2"})
    CHECK(job.launch({"-q", "--once-for", id}).run().err == "");
}

}  // namespace
}  // namespace redlock::test::repeated_start
