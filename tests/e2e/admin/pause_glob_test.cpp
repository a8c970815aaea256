// --pause and --resume with a glob.
#include <doctest/doctest.h>

#include <algorithm>
#include <nlohmann/json.hpp>
#include <string>
#include <utility>
#include <vector>

#include "e2e/once_job.h"
#include "support/program/phrases.h"
#include "support/servers/cluster.h"
#include "support/servers/gateway.h"
#include "support/servers/quorum.h"
#include "support/servers/sentinel_group.h"

namespace redlock::test {
namespace {

constexpr long long kGlobHourMs = 3'600'000;

/// The jobs on some servers, administered by alice.
class GlobFleet {
 public:
  using Args = std::vector<std::string>;

  /// Runs each of the `jobs` once.
  explicit GlobFleet(Args servers, const Args& jobs = {}) : servers_(std::move(servers)) {
    for (const std::string& name : jobs) REQUIRE(starts(name));
  }

  ProcessResult run(const Args& args, int status = 0) const {
    ProcessResult result = redlock(servers_).args(args).env("SUDO_USER", "alice").run();
    CHECK_EXIT(result, exit_with(status));
    return result;
  }
  nlohmann::json json(Args args, int status = 0) const {
    args.emplace_back("--json");
    return nlohmann::json::parse(run(args, status).out);
  }
  /// The names that an action prints, each followed by a space.
  std::string names(const Args& args, int status = 0) const {
    std::string text;
    for (const nlohmann::json& job : json(args, status))
      text += job.at("name").get<std::string>() + ' ';
    return text;
  }
  nlohmann::json pause_of(const std::string& name) const {
    return json({"--status", name}, 75).at("pause");
  }
  bool starts(const std::string& name) const {
    return redlock(servers_).args({name, "--", "true"}).run().termination == exit_with(0);
  }

 private:
  const Args servers_;
};

/// Whether a pause that was set for `hours` during this test remains.
bool lasts_hours(const nlohmann::json& pause, long long hours) {
  const long long left = pause.at("ends_in_ms");
  return left <= hours * kGlobHourMs + 1000 && left > hours * kGlobHourMs - 300'000;
}

void check_freeze(const GlobFleet::Args& servers) {
  const GlobFleet fleet(servers, {"job-a", "job-long", "job-short", "other"});
  const OnceJob job(servers);
  Run running = job.hold({});
  fleet.run({"--pause", "8h", "--note", "disk", "job-long"});
  fleet.run({"--pause", "1h", "--note", "index", "job-short"});

  const ProcessResult paused = fleet.run({"--pause", "2h", "--note", "deploy", "job*"});
  CHECK(paused.out.starts_with("job: " + phrase::kPausedBy + "alice on "));
  CHECK(contains(paused.out, "\njob-a: " + phrase::kPausedBy + "alice on "));
  CHECK(contains(paused.out,
                 "\njob-long: the pause set by name remains: " + phrase::kPausedBy + "alice on "));
  CHECK(contains(paused.out, "\njob-short: " + phrase::kPausedBy + "alice on "));
  CHECK(contains(paused.err, "job is still running on"));
  CHECK(std::ranges::count(paused.err, '\n') == 1);
  job.finish();
  CHECK_EXIT(running.wait(), exit_with(0));
  CHECK(contains(fleet.run({"job", "true"}, 75).err, "; note: deploy\n"));
  CHECK(!fleet.starts("job-a"));
  CHECK(fleet.starts("other"));
  CHECK(lasts_hours(fleet.pause_of("job-long"), 8));
  CHECK(lasts_hours(fleet.pause_of("job-short"), 2));

  const ProcessResult resumed = fleet.run({"--resume", "job*"});
  CHECK(resumed.out.starts_with("job: resumed\njob-a: resumed\njob-long: the pause set by name"));
  CHECK(contains(resumed.out, "\njob-short: the pause set by name remains: "));
  CHECK(resumed.err == "");
  CHECK(fleet.starts("job"));
  CHECK(fleet.starts("job-a"));
  CHECK(lasts_hours(fleet.pause_of("job-long"), 8));
  CHECK(lasts_hours(fleet.pause_of("job-short"), 1));
  CHECK(fleet.pause_of("job-short").at("note") == "index");
}

TEST_CASE("a glob freezes the matching jobs, and leaves their pauses by name in force") {
  SUBCASE("one server that hashes the last braces") {
    const RedisServer server;
    const Gateway gateway(server.port(), Gateway::use_last_hash_tag);
    check_freeze({"-r", gateway.url()});
  }
  SUBCASE("quorum") {
    const Quorum quorum(3);
    check_freeze(quorum.arguments());
  }
  SUBCASE("Sentinel") {
    const SentinelGroup group;
    check_freeze({"-r", group.url(), "--wait-replicas", "1"});
  }
  SUBCASE("Cluster") {
    const Cluster cluster(3);
    check_freeze({"-r", cluster.url()});
  }
}

TEST_CASE("a pause by name keeps its end during the pause of a glob") {
  RedisServer server;
  const GlobFleet fleet({"-r", server.url()}, {"job"});
  for (const char* const freeze : {"2h", "inf"}) {
    CAPTURE(freeze);
    // The longest note must survive as well.
    fleet.run({"--pause", "1h", "--note", std::string(300, 'n'), "job"});
    const auto named = server.get(kJobPause);
    const long long left = server.pttl(kJobPause);
    fleet.run({"--pause", freeze, "--note", std::string(300, 'g'), "*"});
    CHECK(fleet.pause_of("job").at("note").get<std::string>().starts_with("ggg"));
    CHECK(fleet.pause_of("job").at("until").is_null() == (freeze == std::string("inf")));
    fleet.run({"--resume", "*"});
    CHECK(server.get(kJobPause) == named);
    CHECK(server.get(kJobKey) == named);
    CHECK(lasts_hours(fleet.pause_of("job"), 1));
    CHECK(server.pttl(kJobPause) <= left + 1000);

    fleet.run({"--resume", "job"});
    fleet.run({"--pause", "500ms", "job"});
    fleet.run({"--pause", freeze, "*"});
    sleep_for(milliseconds(600));
    CHECK(!fleet.starts("job"));
    CHECK(fleet.run({"--resume", "*"}).out == "job: resumed\n");
    CHECK(fleet.starts("job"));
  }
  fleet.run({"--pause", "inf", "job"});
  CHECK(fleet.json({"--pause", "inf", "*"})[0].at("changed") == false);
  CHECK(fleet.json({"--resume", "*"})[0].at("resumed") == false);
  CHECK(server.pttl(kJobPause) == -1);
}

TEST_CASE("overlapping globs have separate pauses") {
  const RedisServer server;
  const GlobFleet fleet({"-r", server.url()}, {"db 1", "web1", "web2"});
  fleet.run({"--pause", "8h", "db *"});
  const nlohmann::json paused = fleet.json({"--pause", "1h", "*"});
  CHECK(paused[0].at("changed") == false);
  CHECK(paused[0].at("pause_glob") == "db *");
  CHECK(paused[1].at("changed") == true);
  CHECK(lasts_hours(paused[1].at("pause"), 1));

  SUBCASE("each --resume ends its own, also if it is repeated") {
    for (const int status : {0, 75}) {
      CHECK(contains(fleet.run({"--resume", "*"}, status).out,
                     "db 1: the pause set with 'db *' remains"));
    }
    CHECK(lasts_hours(fleet.pause_of("db 1"), 8));
    CHECK(fleet.run({"--resume", "db *"}).out == "db 1: resumed\n");
  }
  SUBCASE("the shorter one outlasts the --resume of the longer one") {
    CHECK(contains(fleet.run({"--resume", "db *"}).out, "the pause set with '*' remains"));
    CHECK(lasts_hours(fleet.pause_of("db 1"), 1));
  }
  SUBCASE("the same glob extends its pause, but does not shorten it") {
    CHECK(fleet.json({"--pause", "2h", "db *"})[0].at("changed") == false);
    CHECK(lasts_hours(fleet.pause_of("db 1"), 8));
    CHECK(fleet.json({"--pause", "9h", "db *"})[0].at("changed") == true);
    CHECK(lasts_hours(fleet.pause_of("db 1"), 9));
  }
  SUBCASE("another glob ends none of them, and a name ends them all") {
    CHECK(
        contains(fleet.run({"--resume", "*1"}, 75).err, "your pause with another pattern remains"));
    CHECK(fleet.names({"--list"}) == "db 1 web1 web2 ");
    for (const std::string name : {"db 1", "web1", "web2"})
      CHECK(fleet.run({"--resume", name}).out == name + ": resumed\n");
    CHECK(fleet.names({"--list"}) == "");
  }
}

TEST_CASE("a pause by name leaves a freeze in force, in both keys, and outlasts its end") {
  RedisServer server;
  const GlobFleet fleet({"-r", server.url()}, {"job"});
  for (const char* const freeze : {"2h", "inf"}) {
    CAPTURE(freeze);
    fleet.run({"--pause", freeze, "--note", "release", "*"});
    fleet.run({"--pause", "1ms", "job"});
    sleep_for(milliseconds(5));
    CHECK_FALSE(fleet.starts("job"));

    const ProcessResult paused = fleet.run({"--pause", "1h", "job"});
    const std::vector<std::string> lines = lines_of(paused.out);
    REQUIRE(lines.size() == 2);
    CHECK(lines[0].ends_with(" (1h00m left)"));
    CHECK(lines[1].starts_with("job: the pause set with '*' remains: "));
    CHECK(paused.err == "");
    for (const std::string& key : {kJobPause, kJobKey})
      CHECK((server.pttl(key) == -1 || server.pttl(key) > kGlobHourMs));

    fleet.run({"--resume", "*"});
    CHECK(lasts_hours(fleet.pause_of("job"), 1));
    CHECK(server.get(kJobKey) == server.get(kJobPause));
    fleet.run({"--resume", "job"});
  }
}

TEST_CASE("beside an endless freeze, a pause by name ends by the clock of the server") {
  const RedisServer server;
  const GlobFleet fleet({"-r", server.url()}, {"job"});
  fleet.run({"--pause", "inf", "*"});
  const Launch slow_host =
      redlock(server, {"--pause", "1h", "job"})
          .under({"env", std::string("LD_PRELOAD=") + RR_CLOCK_AHEAD, "RR_AHEAD=-7200"});
  CHECK_EXIT(slow_host.run(), exit_with(0));
  fleet.run({"--resume", "*"});
  CHECK(lasts_hours(fleet.pause_of("job"), 1));
}

TEST_CASE("a seventeenth pattern is refused until another has ended, and no pause is dropped") {
  RedisServer server;
  const GlobFleet fleet({"-r", server.url()}, {"job", "other"});
  const auto glob = [](std::size_t stars) { return "j" + std::string(stars, '*'); };
  fleet.run({"--pause", "3h", "job"});
  for (std::size_t stars = 1; stars <= 16; ++stars) fleet.run({"--pause", "2h", glob(stars)});
  const auto stored = server.get(kJobPause);
  CHECK(std::ranges::count(stored.value(), '\n') == 17);

  const ProcessResult refused = fleet.run({"--pause", "4h", "*"}, 78);
  CHECK(contains(refused.err, "the maximum of 16 pauses by pattern"));
  CHECK(contains(refused.err, "not confirmed for 1 of 2 jobs (job)"));
  CHECK(server.get(kJobPause) == stored);
  CHECK_FALSE(fleet.starts("other"));

  fleet.run({"--pause", "5h", "job"});
  fleet.run({"--pause", "6h", glob(16)});
  CHECK(lasts_hours(fleet.pause_of("job"), 6));
  fleet.run({"--resume", glob(1)});
  fleet.run({"--pause", "7h", "*"});
  CHECK(lasts_hours(fleet.pause_of("job"), 7));
  CHECK(std::ranges::count(server.get(kJobPause).value(), '\n') == 17);
}

TEST_CASE("a glob matches every job with data, but no slot, forgotten job or scratch lock") {
  RedisServer server;
  const GlobFleet fleet({"-r", server.url()}, {"forgotten", "plain"});
  fleet.run({"--forget", "--yes", "forgotten"});
  fleet.run({"--slots", "2", "pool", "true"});
  fleet.run({"--pause", "1m", "new"});
  fleet.run({"--once-for", "2025", "job", "true"});
  server.del(kJobHistory);
  server.set(kJobFence, "1000000000000");
  server.set("{lock:redlock-run --check}:fence", "9000000000000");
  CHECK(fleet.names({"--pause", "1h", "--slots", "3", "*"}) == "job new plain pool ");
  fleet.run({"--slots", "2", "pool", "true"}, 75);
  CHECK(fleet.starts("forgotten"));
}

TEST_CASE("a glob fails if no job matches, and -q prints only problems") {
  RedisServer server;
  const GlobFleet fleet({"-r", server.url()}, {"job"});
  const std::vector<std::string> keys = server.keys();
  CHECK(contains(fleet.run({"-q", "--pause", "1h", "x*"}, 1).err, "no job matches"));
  CHECK(fleet.run({"--json", "--resume", "x?"}, 1).out == "[]\n");
  CHECK(server.keys() == keys);
  CHECK(contains(fleet.run({"--resume", "j*"}).err, "no matching job was paused"));
  fleet.run({"--pause", "1h", "job"});
  for (const GlobFleet::Args& args :
       {GlobFleet::Args{"-q", "--pause", "2h", "j*"}, GlobFleet::Args{"-q", "--resume", "j*"}}) {
    const ProcessResult result = fleet.run(args);
    CHECK(result.out + result.err == "");
  }
}

TEST_CASE("--resume with a glob notifies the waiters") {
  RedisServer server;
  const GlobFleet fleet({"-r", server.url()}, {"job"});
  fleet.run({"--pause", "1h", "*"});
  Run waiter = redlock(server, {"-w", "2m", "job", "true"}).start();
  REQUIRE(wait_until([&] { return server.exists("{lock:job}:waiters"); }));
  server.reset_counters();
  fleet.run({"--resume", "*"});
  CHECK(server.calls("publish") > 0);
  CHECK_EXIT(waiter.wait(), exit_with(0));
}

TEST_CASE("a wildcard always makes a pattern, even if a job has that name") {
  const RedisServer server;
  const GlobFleet fleet({"-r", server.url()}, {"*", "a?", "ab"});
  CHECK(fleet.names({"--history", "*"}) == "* a? ab ");
  CHECK(fleet.names({"--pause", "inf", "*"}) == "* a? ab ");
  CHECK_FALSE(fleet.starts("ab"));
  CHECK(fleet.names({"--resume", "*"}) == "* a? ab ");
  CHECK(fleet.starts("ab"));
}

TEST_CASE("a job whose name has a wildcard is addressed with a backslash") {
  const RedisServer server;
  const GlobFleet fleet({"-r", server.url()}, {"a?", "ab", "a\\b"});
  CHECK(fleet.json({"--history", "a\\?"}).at("runs").size() == 1);
  CHECK(fleet.json({"--history", "a\\b"}).at("name") == "a\\b");
  fleet.run({"--pause", "1h", "a\\?"});
  CHECK(fleet.names({"--list"}) == "a? ");
  CHECK(fleet.json({"--resume", "a\\?"}).at("resumed") == true);

  // Escaping gives a pause by name, also to a job that has not run.
  CHECK(fleet.json({"--pause", "1h", "a\\*"}).at("name") == "a*");
  CHECK(fleet.names({"--pause", "1m", "?\\*"}) == "a* ");
  // A pattern never ends a pause by name, even if that name is the pattern itself.
  for (const char* const glob : {"?\\*", "*", "a*"}) fleet.run({"--resume", glob});
  CHECK(fleet.names({"--list"}) == "a* ");
  CHECK(fleet.run({"--resume", "a\\*"}).out == "a*: resumed\n");
}

TEST_CASE("a glob requires SCAN in addition to the minimum permissions") {
  RedisServer server;
  const GlobFleet admin({"-r", server.url()}, {"a", "job"});
  server.command({"ACL", "SETUSER", "cron", "on", ">pw", "~lock:*", "~{lock:*", "+eval", "+get",
                  "+set", "+pttl", "+pexpire", "+del"});
  const GlobFleet fleet({"-r", server.url("cron:pw")});
  CHECK(contains(fleet.run({"--pause", "1h", "*"}, 77).err, "--pause with a pattern needs +scan"));
  server.command({"ACL", "SETUSER", "cron", "+scan"});
  fleet.run({"--pause", "1h", "job"});
  CHECK(fleet.run({"--pause", "inf", "*"}).err == "");
  CHECK(fleet.run({"--resume", "*"}).err == "");
  CHECK(lasts_hours(fleet.pause_of("job"), 1));

  // The jobs that the user may access are paused.
  server.command({"ACL", "SETUSER", "cron", "resetkeys", "~lock:a", "~{lock:a}:*"});
  CHECK(fleet.run({"--pause", "2h", "a*"}).err == "");
  const ProcessResult partial = fleet.run({"--pause", "3h", "*"}, 77);
  CHECK(contains(partial.out, "job: not confirmed\n"));
  CHECK(contains(partial.err, "not confirmed for 1 of 2 jobs (job)"));
  CHECK(lasts_hours(admin.pause_of("a"), 3));
}

TEST_CASE("a job that cannot be paused fails the glob, but not the other jobs") {
  RedisServer server;
  const GlobFleet fleet({"-r", server.url()}, {"job", "later"});
  server.set(kJobPause, "something else");
  const nlohmann::json result = fleet.json({"--pause", "1h", "*"}, 78);
  CHECK(result[0].at("incomplete") == true);
  CHECK(result[1].at("changed") == true);
  CHECK(server.get(kJobPause) == "something else");
  CHECK(!fleet.starts("later"));
}

TEST_CASE("a glob requires a majority of the servers") {
  Quorum quorum(3);
  const GlobFleet fleet(quorum.arguments(), {"job"});
  quorum[0].kill9();
  fleet.run({"--pause", "1h", "*"});
  CHECK(quorum[1].exists(kJobPause));
  CHECK(contains(fleet.run({"-q", "--resume", "*"}).err, "repeat --resume when all servers"));
  CHECK(fleet.starts("job"));
  quorum[1].kill9();
  const ProcessResult result = fleet.run({"-q", "--pause", "1h", "*"}, 69);
  CHECK(contains(result.err, "not confirmed for 1 of 1 jobs (job)"));
  CHECK(contains(result.err, "the list of jobs is incomplete"));
  fleet.run({"--resume", "x*"}, 69);
}

TEST_CASE("in a cluster, a glob waits for the replicas of each master and reports a failed one") {
  Cluster cluster(2);
  const GlobFleet fleet({"-r", cluster.url()}, {"a", "b", "c", "d"});
  RedisServer& first = cluster.node(0);
  RedisServer& second = cluster.node(1);
  REQUIRE(!first.keys().empty());
  REQUIRE(!second.keys().empty());
  const ProcessResult unconfirmed =
      fleet.run({"--pause", "1h", "--ttl", "1s", "--wait-replicas", "1", "*"}, 69);
  CHECK(contains(unconfirmed.err, "4 of 4 jobs"));
  CHECK(first.calls("wait") > 0);
  CHECK(second.calls("wait") > 0);

  std::string reachable;
  for (const char* const name : {"a", "b", "c", "d"}) {
    if (&cluster.owner(std::string("lock:") + name) == &first) reachable += std::string(name) + ' ';
  }
  first.command({"CONFIG", "SET", "cluster-require-full-coverage", "no"});
  second.kill9();
  CHECK(fleet.names({"--resume", "*"}, 69) == reachable);
}

TEST_CASE("a glob pauses many jobs with few connections") {
  RedisServer server;
  const GlobFleet fleet({"-r", server.url()}, {"job"});
  server.command({"EVAL",
                  "for i = 1, 1200 do redis.call('SET', '{lock:job' .. i .. '}:history{}:fence', "
                  "redis.call('GET', KEYS[1]), 'PX', 7776000000) end",
                  "1", kJobHistory});
  server.reset_counters();
  CHECK(fleet.json({"--pause", "1h", "*"}).size() == 1201);
  CHECK(std::stoi(server.info("stats", "total_connections_received")) < 20);
  CHECK(fleet.json({"--list"}).size() == 1201);
  CHECK(fleet.json({"--resume", "*"}).size() == 1201);
  CHECK(fleet.names({"--list"}) == "");
}

}  // namespace
}  // namespace redlock::test
