// Follows "Restart the servers" in redlock-run-servers(7), after an outage of one of three servers.
#include <doctest/doctest.h>

#include <deque>
#include <string>

#include "support/manual/document.h"
#include "support/manual/sandbox.h"
#include "support/program/lock_run.h"
#include "support/runner/requirements.h"

namespace redlock::test {
namespace {

/// A host that uses three persistent servers.
class ThreeServers {
 public:
  ThreeServers() {
    // The servers have only just started, and their uptime cannot be advanced.
    std::string configuration = "min-uptime = 0\n";
    for (const char* address : {"127.0.0.2", "127.0.0.3", "127.0.0.4"}) {
      RedisServer::Options options = sandbox_.server_at(address);
      options.persistent = true;
      configuration +=
          "redis = " + servers.emplace_back(options).url(":" + options.password) + '\n';
    }
    sandbox_.write("/etc/redlock-run.conf", configuration, 0640);
  }

  /// Runs commands that must all succeed, and returns their output.
  std::string run(const std::string& script) const {
    CAPTURE(script);
    const ProcessResult result = sandbox_.launch({"sh", "-ec", script}).run();
    CHECK_EXIT(result, exit_with(0));
    return result.out;
  }

  Launch shell(const std::string& script) const { return sandbox_.shell(script); }

  /// The output of the commands that precede a restart.
  std::string inspect() const {
    return run(code_block(kServersPage, "Restart the servers", "--list"));
  }

  /// Returns once the job is running. It ends with finish().
  Run start_job() const {
    const std::string script = "echo on; until [ -e go ]; do sleep 0.05; done; rm go";
    Run job = sandbox_.launch({"redlock-run", "job", "-c", script}).start();
    job.run_until([&job] { return !job.out().empty(); });
    return job;
  }

  void finish(Run& job) const {
    sandbox_.write("/srv/go", "");
    CHECK_EXIT(job.wait(), exit_with(0));
  }

 private:
  Sandbox sandbox_{"root"};

 public:
  std::deque<RedisServer> servers;
};

TEST_CASE("the steps for a restart find what a server has missed, and interrupt no job") {
  SKIP_UNLESS(is_privileged());
  ThreeServers site;
  // A job that ends at once may never reach the slowest server.
  site.run(R"(
    redlock-run --once-per 1h job -c 'until redlock-run --list | grep -q "3 of 3"; do :; done'
    SUDO_USER=alice redlock-run --pause 1h 'j*')");
  REQUIRE(wait_until([&site] { return site.servers[2].pttl(kJobKey) > 60'000; }));

  site.servers[2].kill9();
  site.run("SUDO_USER=alice redlock-run --resume 'j*'; redlock-run --break job --yes");
  Run exposed = site.start_job();
  site.servers[2].restart();

  const std::string findings = site.inspect();
  CHECK(contains(findings, "job: a pause is stored on "));
  CHECK(contains(findings, " 2 of 3"));
  site.finish(exposed);

  CHECK(contains(site.inspect(), " 1 of 3"));
  REQUIRE(site.run("redlock-run --status job").starts_with("job: free"));
  site.run("SUDO_USER=alice redlock-run --resume 'j*'; redlock-run --break job --yes");
  const std::string repaired = site.inspect();
  CHECK(!contains(repaired, "a pause is stored"));
  CHECK(!contains(repaired, " of 3"));

  Run job = site.start_job();
  for (RedisServer& server : site.servers) {
    REQUIRE(wait_until([&site] { return contains(site.inspect(), " 3 of 3"); }));
    server.kill9();
    server.restart_empty();
  }
  site.finish(job);
}

TEST_CASE("a missed --break of a running job with --min-hold blocks it until it is repeated") {
  SKIP_UNLESS(is_privileged());
  ThreeServers site;
  Run job = site.shell("exec redlock-run --ttl 10s --min-hold 1h job -- sleep 600").start();
  job.run_until([&site] { return contains(site.inspect(), " 3 of 3"); });
  REQUIRE(wait_until([&site] { return site.servers[2].pttl(kJobKey) > 60'000; }));

  site.servers[2].kill9();
  site.run("redlock-run --break job --yes");
  CHECK_EXIT(job.wait(), exit_with(122));
  site.servers[2].restart();

  CHECK_EXIT(site.shell("redlock-run --connect-timeout 3s job true").run(), exit_with(69));
  CHECK(contains(site.inspect(), " 1 of 3"));
  REQUIRE(site.run("redlock-run --status job").starts_with("job: free"));
  site.run("redlock-run --break job --yes; redlock-run job true");
}

}  // namespace
}  // namespace redlock::test
