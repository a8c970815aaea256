// Validation of the server list: duplicates, wrong roles, minimum uptime and an even server count.
#include <doctest/doctest.h>

#include <algorithm>

#include "support/jobs/quorum_job.h"
#include "support/program/lock_run.h"
#include "support/servers/quorum.h"

namespace redlock::test {
namespace {

/// Runs against `urls` and checks that the run exits with `code` without starting COMMAND.
ProcessResult refused(const std::vector<std::string>& urls, const std::vector<std::string>& options,
                      int code) {
  const TempDir dir;
  std::vector<std::string> args;
  for (const std::string& url : urls) args.insert(args.end(), {"-r", url});
  args.append_range(options);
  args.insert(args.end(), {"job", "touch", dir.file("ran")});
  const ProcessResult result = redlock(args).run();
  CHECK_EXIT(result, exit_with(code));
  CHECK(!exists(dir.file("ran")));
  return result;
}

const std::vector<std::string> kZeroMinUptime{"--min-uptime", "0"};

TEST_CASE("one server listed under two addresses exits 78, and the error names both") {
  RedisServer one({.addresses = {"127.0.0.1", "127.0.0.2"}});
  const std::string second = "127.0.0.2:" + std::to_string(one.port());
  const ProcessResult result = refused({one.url(), "redis://" + second}, kZeroMinUptime, 78);
  CHECK(contains(result.err, one.name()));
  CHECK(contains(result.err, second));
  CHECK(contains(result.err, "same server"));
  CHECK(only_records_left(one));
}

TEST_CASE("one server listed by TCP port and by Unix socket exits 78, and the error names both") {
  RedisServer one;
  const ProcessResult result = refused({one.socket_url(), one.url()}, kZeroMinUptime, 78);
  CHECK(contains(result.err, one.name()));
  CHECK(contains(result.err, one.socket_url().substr(7)));
  CHECK(contains(result.err, "same server"));
  CHECK(only_records_left(one));
}

TEST_CASE("a duplicate server exits 78 even if the other servers are down") {
  RedisServer one({.addresses = {"127.0.0.1", "127.0.0.2"}});
  const ReservedPort dead;
  refused({one.url(), "redis://127.0.0.2:" + std::to_string(one.port()),
           "redis://127.0.0.1:" + std::to_string(dead.number())},
          kZeroMinUptime, 78);
  CHECK(only_records_left(one));
}

TEST_CASE("a duplicate address exits 78 without connecting") {
  RedisServer one;
  one.reset_counters();
  const std::string port = std::to_string(one.port());
  refused({one.url(), "redis://localhost:" + port, one.url("", "/0")}, {}, 78);
  CHECK(one.info("stats", "total_connections_received") == "0");
}

TEST_CASE("servers that deny INFO vote; one warning names the disabled check and the remedy") {
  Quorum quorum(3);
  std::vector<std::string> args{"--min-uptime", "1h", "--ttl", "2s"};
  quorum.each(0, 3, [&args](RedisServer& server) {
    server.command({"ACL", "SETUSER", "app", "on", ">pw", "~lock:*", "~{lock:*", "+eval", "+get",
                    "+set", "+pttl", "+pexpire", "+del", "+role"});
    args.insert(args.end(), {"-r", server.url("app:pw")});
  });
  const TempDir dir;
  args.insert(args.end(), {"job", probe(), "await", dir.file("go")});
  quorum.each(0, 3, [](RedisServer& server) { server.reset_counters(); });
  Run run = redlock(args).start();
  // Two servers would suffice for the whole run. A second request proves that the runner has
  // processed a server's first reply.
  quorum.each(0, 3, [](RedisServer& server) {
    REQUIRE(wait_until([&server] { return server.script_calls() > 1; }));
  });
  touch(dir.file("go"));
  const ProcessResult& result = run.wait();
  CHECK_EXIT(result, exit_with(0));
  CAPTURE(result.err);
  std::vector<std::string> lines = lines_of(result.err);
  // A loaded machine may cause other warnings.
  std::erase_if(lines, [](const std::string& line) { return !contains(line, "INFO"); });
  REQUIRE(lines.size() == 1);
  CHECK(contains(lines.front(), "+info"));
  CHECK(contains(lines.front(), "--min-uptime"));
  quorum.each(0, 3, [&lines](RedisServer& server) { CHECK(contains(lines[0], server.name())); });
  CHECK(!contains(result.err, "pw@"));
}

TEST_CASE("2 or 4 servers work but cause a one-line warning") {
  for (const std::size_t size : {std::size_t{2}, std::size_t{4}}) {
    Quorum quorum(size);
    const ProcessResult result = redlock(quorum, {"job", "true"}).run();
    CHECK_EXIT(result, exit_with(0));
    CHECK(lines_of(result.err).size() == 1);
    CHECK(contains(result.err, std::to_string(size) + " servers"));
    CHECK(quorum.only_records_left());
    CHECK(redlock(quorum, {"-q", "job", "true"}).run().err == "");
  }
}

TEST_CASE("a run on 2 servers exits 69 if one is down") {
  Quorum quorum(2);
  quorum[0].kill9();
  const ProcessResult result = redlock(quorum, {"job", "true"}).run();
  CHECK_EXIT(result, exit_with(69));
  CHECK(contains(result.err, quorum[0].name()));
  CHECK(only_records_left(quorum[1]));
}

/// A Sentinel that monitors `master`.
struct Sentinel {
  TempDir dir;
  const ReservedPort port;
  Run run;

  explicit Sentinel(const RedisServer& master) : run(start(master)) {
    REQUIRE(wait_until([this] {
      return contains(Launch({"redis-cli", "-p", std::to_string(port.number()), "ping"}).run().out,
                      "PONG");
    }));
  }
  Run start(const RedisServer& master) {
    const std::string number = std::to_string(port.number());
    const std::string file =
        dir.write("sentinel.conf", "port " + number + "\nbind 127.0.0.1\ndir " + dir.path() +
                                       "\nsentinel monitor mymaster 127.0.0.1 " +
                                       std::to_string(master.port()) + " 1\n");
    return Launch({"redis-server", file, "--sentinel"}).start();
  }
  std::string url() const { return "redis://127.0.0.1:" + std::to_string(port.number()); }
};

TEST_CASE("a Sentinel in the server list exits 78, and the error identifies it") {
  RedisServer server;
  const Sentinel sentinel(server);
  // The quorum needs both, so the order of their replies does not matter.
  const ProcessResult result = refused({server.url(), sentinel.url()}, kZeroMinUptime, 78);
  CHECK(contains(result.err, sentinel.url().substr(8)));
  CHECK(contains(result.err, "Sentinel"));
  CHECK(only_records_left(server));
}

TEST_CASE("a replica does not count toward the quorum, and the error gives the remedy") {
  Quorum quorum(2, [](std::size_t) {
    return Quorum::Options{.arguments = {"--repl-diskless-sync-delay", "0"}};
  });
  RedisServer replica(
      {.arguments = {"--replicaof", "127.0.0.1", std::to_string(quorum[0].port())}});
  REQUIRE(
      wait_until([&replica] { return replica.info("replication", "master_link_status") == "up"; }));
  quorum[1].kill9();
  const ProcessResult result = refused({quorum[0].url(), quorum[1].url(), replica.url()},
                                       {"--min-uptime", "0", "--connect-timeout", "1s"}, 69);
  CHECK(contains(result.err, replica.name()));
  CHECK(contains(result.err, "replica"));
  CHECK(contains(result.err, "master"));
  CHECK(wait_until([&replica] { return only_records_left(replica); }));
}

TEST_CASE("if all servers are below --min-uptime, the run exits 69 and reports the cause") {
  Quorum quorum(3);
  quorum.use_default_min_uptime();
  const ProcessResult result = redlock(quorum, {"job", "true"}).run();
  CHECK_EXIT(result, exit_with(69));
  CHECK(contains(result.err, "--min-uptime"));
  CHECK(contains(result.err, "127.0.0.1:"));
  CHECK(quorum.only_records_left());
}

TEST_CASE("a majority below --min-uptime delays a waiter, and a minority does not") {
  Quorum quorum(3);
  const std::vector<std::string> options{"--min-uptime", "2s", "-w", "60s", "job", "true"};
  quorum.use_default_min_uptime();
  const Stopwatch watch;
  CHECK_EXIT(redlock(quorum, options).run(), exit_with(0));
  CHECK(watch.elapsed() >= milliseconds(1'000));
  // Two servers have reached the minimum uptime; the third may be one second behind.
  quorum.each(1, 3, [](RedisServer& server) {
    CHECK(wait_until(
        [&server] { return std::stoll(server.info("server", "uptime_in_seconds")) >= 3; }));
  });
  quorum[0].kill9();
  quorum[0].restart();
  quorum[0].reset_counters();
  CHECK_EXIT(redlock(quorum, {"--min-uptime", "2s", "job", "true"}).run(), exit_with(0));
  CHECK(quorum[0].info("server", "uptime_in_seconds").size() == 1);
}

TEST_CASE("a server restarted empty does not let a contender acquire a crashed holder's lock") {
  Quorum quorum(3);
  quorum.use_default_min_uptime();
  // A crashed holder's key remains on two servers, and one of them loses it.
  quorum.each(0, 2, [](RedisServer& server) { server.set_px(kJobKey, "dead", 60'000); });
  quorum[0].kill9();
  quorum[0].restart();
  const std::vector<std::string> options{"--min-uptime", "10s", "-w", "1s", "job", "true"};
  const ProcessResult result = redlock(quorum, options).run();
  CHECK_EXIT(result, exit_with(69));
  CHECK(contains(result.err, quorum[0].name()));
  CHECK(quorum[1].get(kJobKey) == "dead");
}

}  // namespace
}  // namespace redlock::test
