// Runs the steps of "Move to other servers" in redlock-run-servers(7), while hosts start their
// jobs.
#include <doctest/doctest.h>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "e2e/virtual_time.h"
#include "support/jobs/job_log.h"
#include "support/manual/document.h"
#include "support/manual/sandbox.h"
#include "support/program/lock_run.h"
#include "support/runner/requirements.h"
#include "support/runner/test_size.h"

namespace redlock::test {
namespace {

/// Three hosts that use lock-server, alone or in a quorum, and the servers to which they move.
class ServerMove {
 public:
  inline static const std::vector<std::string> kHosts{"web1", "web2", "web3"};

  ServerMove(std::size_t old_servers, std::size_t new_servers)
      : other_old_servers_(start_old_servers(old_servers - 1)),
        servers_(start_servers(new_servers)),
        time_({}, all_servers()) {
    // The servers have only just started, and their uptime cannot be advanced.
    std::string configuration = recipe_config() + "min-uptime = 0\n";
    for (const auto& server : other_old_servers_)
      configuration += "redis = " + server->url(":" + sandbox_.password()) + "\n";
    for (const std::string& host : kHosts)
      sandbox_.write("/etc/" + host + ".conf", configuration, 0640);
  }

  void kill_an_old_server() {
    other_old_servers_.back()->kill9();
    --other_sources_;
  }
  RedisServer& source() { return sandbox_.server(); }

  /// Runs `script` on `host`, which has its own configuration files.
  Launch on(const std::string& host, const std::string& script) {
    time_.host = host;
    const std::string text = "export REDLOCK_RUN_CONFIG=/etc/redlock-run.conf\n" + script;
    return time_.launch({"-ec", replace_all(text, "/etc/redlock-run.", "/etc/" + host + ".")}, "sh")
        .under(sandbox_.command_prefix());
  }

  /// Runs commands that must all succeed, and returns their output.
  std::string run(const std::string& host, const std::string& script) {
    CAPTURE(script);
    const ProcessResult result = on(host, script).run(milliseconds(60'000));
    CHECK_EXIT(result, exit_with(0));
    return result.out;
  }

  /// Runs the only block under the heading `title` that contains `text`.
  std::string follow(const std::string& host, const std::string& text,
                     const std::string& title = "Move to other servers") {
    std::string block = code_block(kServersPage, title, text);
    if (servers_.size() == 1) block = replace_all(block, "lock-1 lock-2 lock-3", "lock-1");
    for (std::size_t i = 1; i < 3; ++i) {
      const std::string target = " lock-" + std::to_string(i + 1) + "\n";
      const std::string line = i < servers_.size() ? "copy " + source_of(i) + target : "";
      block = replace_all(block, "copy lock-server" + target, line);
    }
    return run(host, block);
  }

  /// Steps 1 and 2, during which a job is running.
  void prepare_and_pause() {
    run("web1", "redlock-run --once-per 1h cooldown true");
    run("web1", "redlock-run cleanup true; SUDO_USER=alice redlock-run --pause inf cleanup");
    run("web1", job("--once-for 4.2", "migrate"));
    run("web1", job(kNightly, "nightly"));
    start_jobs({"web1", "web2", "web3"}, false);
    for (const std::string& host : kHosts) follow(host, "--check");

    next_time();
    sandbox_.remove("/srv/go");
    Run running = on("web2", job(kFrequent, "frequent")).start();
    running.run_until([this] { return count(log("frequent"), "enter") == 2; });
    follow("web1", "--pause inf");
    run("web1", "redlock-run --pause inf unused");
    CHECK(contains(follow("web1", "--list"), "frequent"));
    sandbox_.write("/srv/go", "");
    CHECK_EXIT(running.wait(), exit_with(0));
    CHECK(lines_of(follow("web1", "--list")).size() == 1);  // only the header
  }

  /// Steps 4 and 5, and the time after them. web3 is forgotten at first.
  void switch_and_resume() {
    for (const std::string host : {"web1", "web2"}) {
      follow(host, "mv ");
      start_jobs(kHosts);
      next_time();
      start_jobs(kHosts);
    }
    CHECK_SAFETY(count(log("frequent"), "enter") == 2);

    follow("web1", "--resume");
    run("web1", "redlock-run --resume unused");
    check_not_overdue();
    next_time();
    start_jobs({"web3"});
    CHECK_SAFETY(count(log("frequent"), "enter") == 2);
    CHECK_SAFETY(log("unused").empty());
    // The forgotten host's monitor sees only paused jobs, and only --check shows the reason.
    CHECK(run("web3", "redlock-run -q --history --overdue 0 2>&1") == "");
    CHECK(contains(run("web3", "redlock-run --check || :"), "lock-server"));
    start_jobs(kHosts);
    CHECK(count(log("frequent"), "enter") == 3);

    follow("web3", "mv ");
    start_jobs(kHosts);
    sandbox_.server().stop();
    for (const auto& server : other_old_servers_) server->stop();
    for (const auto& server : servers_) {
      server->kill9();
      server->restart();
      // The ACL is lost, with which VirtualTime hides the server's clock.
      server->command({"ACL", "SETUSER", "default", "-time"});
    }
    next_time();
    start_jobs(kHosts);
    check_not_overdue();
  }

  void check_each_ran_once() const {
    for (const auto& [name, runs] : std::vector<std::pair<std::string, std::size_t>>{
             {"frequent", 4}, {"nightly", 1}, {"migrate", 1}, {"unused", 1}, {"cleanup", 0}}) {
      CAPTURE(name);
      const JobLog records = log(name);
      CHECK_SAFETY(count(records, "enter") == runs);
      for (const JobRecord& record : records)
        CHECK_SAFETY(count(records, "enter", record.run) == 1);
      CHECK(overlap(records) == "");
      CHECK(fencing_violation(records) == "");
    }
  }

  /// Denies what managed services deny.
  void restrict_new_servers() {
    for (const auto& server : servers_) {
      REQUIRE(server->command({"ACL", "SETUSER", "default", "-replicaof", "-config"}).text == "OK");
    }
  }

  /// --max-delay declares that the job is polled: each host starts some of its times twice.
  inline static const std::string kFrequent = "--schedule '*/10 * * * *' --max-delay inf";

 private:
  /// Polled, so that hosts keep starting a time that was done before the move.
  inline static const std::string kNightly = "--schedule '30 2 * * *' --max-delay inf";

  /// The old server from which the new one with this index is copied.
  std::string source_of(std::size_t index) const {
    return index <= other_sources_ ? "127.0.1." + std::to_string(index) : "lock-server";
  }

  std::vector<std::unique_ptr<RedisServer>> start_old_servers(std::size_t number) const {
    std::vector<std::unique_ptr<RedisServer>> servers;
    for (std::size_t i = 0; i < number; ++i) {
      const std::string address = "127.0.1." + std::to_string(i + 1);
      servers.push_back(std::make_unique<RedisServer>(sandbox_.server_at(address)));
      servers.back()->command({"CONFIG", "SET", "repl-diskless-sync-delay", "1"});
    }
    return servers;
  }

  std::vector<std::unique_ptr<RedisServer>> start_servers(std::size_t number) {
    sandbox_.write("/srv/go", "");
    // The default delays each copy by 5 s. 1 s still exposes a step that does not wait for it.
    sandbox_.server().command({"CONFIG", "SET", "repl-diskless-sync-delay", "1"});
    std::vector<std::unique_ptr<RedisServer>> servers;
    for (std::size_t i = 0; i < number; ++i) {
      RedisServer::Options options = sandbox_.server_at("127.0.0." + std::to_string(i + 2));
      options.password = "a-new-password";
      options.persistent = true;
      // The servers resolve lock-server with the sandbox's /etc/hosts.
      options.under = sandbox_.command_prefix();
      servers.push_back(std::make_unique<RedisServer>(options));
    }
    return servers;
  }

  std::vector<RedisServer*> all_servers() {
    std::vector<RedisServer*> all{&sandbox_.server()};
    for (const auto& server : other_old_servers_) all.push_back(server.get());
    for (const auto& server : servers_) all.push_back(server.get());
    return all;
  }

  /// A job that logs its occurrence, and ends as soon as /srv/go exists.
  std::string job(const std::string& options, const std::string& name) const {
    const std::string record = logs_.file(name) + " $REDLOCK_OCCURRENCE";
    return "exec redlock-run -q " + options + " " + name + " -c '" + probe() + " enter " + record +
           " await /srv/go leave " + record + "'";
  }

  JobLog log(const std::string& name) const { return read_log(logs_.file(name)); }

  void next_time() { time_.advance_to(elapsed_ += 10 * VirtualTime::kMinute); }

  /// Starts each job on all `hosts` at once. Any output would be a mail.
  void start_jobs(const std::vector<std::string>& hosts, bool with_unused = true) {
    std::vector<std::string> lines{job(kFrequent, "frequent"), job(kNightly, "nightly"),
                                   job("--once-for 4.2", "migrate"), job(kNightly, "cleanup")};
    if (with_unused) lines.push_back(job(kNightly, "unused"));
    for (const std::string& line : lines) {
      CAPTURE(line);
      std::vector<Run> runs;
      for (const std::string& host : hosts) runs.push_back(on(host, line).start());
      for (Run& each : runs) {
        const ProcessResult& result = each.wait();
        CHECK((result.termination == exit_with(0) || result.termination == exit_with(75)));
        CHECK(result.out + result.err == "");
      }
    }
  }

  void check_not_overdue() {
    CHECK(contains(run("web1", "redlock-run --history --overdue 5m"), "frequent"));
  }

  Sandbox sandbox_{"root"};
  const TempDir logs_;
  const std::vector<std::unique_ptr<RedisServer>> other_old_servers_;
  /// How many of those are up.
  std::size_t other_sources_ = other_old_servers_.size();
  const std::vector<std::unique_ptr<RedisServer>> servers_;
  VirtualTime time_;
  std::int64_t elapsed_ = 0;
};

TEST_CASE("a move to one or three other servers repeats no work and keeps the pauses") {
  SKIP_UNLESS(is_privileged());
  for (const std::size_t new_servers : all_or_sample<std::size_t>({1, 3}, 1)) {
    CAPTURE(new_servers);
    ServerMove move(1, new_servers);
    move.prepare_and_pause();
    move.follow("web1", "REPLICAOF");
    move.switch_and_resume();
    move.check_each_ran_once();
  }
}

TEST_CASE("a move from a quorum repeats no work and keeps the pauses, even if one server is down") {
  SKIP_UNLESS(is_privileged());
  for (const bool is_one_down : all_or_sample<bool>({false, true}, 1)) {
    CAPTURE(is_one_down);
    ServerMove move(3, 3);
    if (is_one_down) move.kill_an_old_server();
    move.prepare_and_pause();
    // Only the other old servers have this success, as if lock-server had been down.
    move.source().del("{lock:migrate}:once{lock:migrate}:fence");
    move.follow("web1", "REPLICAOF");
    move.switch_and_resume();
    move.check_each_ran_once();
  }
}

TEST_CASE("a move without REPLICAOF repeats no work and keeps the pauses") {
  SKIP_UNLESS(is_privileged());
  for (const std::size_t servers : all_or_sample<std::size_t>({1, 3}, 1)) {
    CAPTURE(servers);
    ServerMove move(servers, servers);
    move.restrict_new_servers();
    move.prepare_and_pause();
    // The manual's block has one example of each kind of job.
    move.run("web1", "export REDLOCK_RUN_CONFIG=/etc/redlock-run.new\nredlock-run " +
                         ServerMove::kFrequent + " frequent true; redlock-run --pause inf unused");
    move.follow("web1", "--config", "Move without REPLICAOF");
    move.switch_and_resume();
    move.check_each_ran_once();
  }
}

TEST_CASE("during a move, only ps shows a waiting run, and another prefix needs its own pause") {
  SKIP_UNLESS(is_privileged());
  ServerMove move(1, 1);
  const std::string other = "export REDLOCK_RUN_PREFIX=other:\n";
  const std::string pause = code_block(kServersPage, "Move to other servers", "--pause inf");
  move.run("web1", "redlock-run job true\n" + other + "redlock-run job true");
  move.follow("web1", "--check");
  move.run("web1", pause);

  const std::string list = code_block(kServersPage, "Move to other servers", "--list");
  const std::string seen =
      move.run("web1", other + "redlock-run job -- env -u REDLOCK_RUN_PREFIX " + list);
  CHECK(lines_of(seen).size() == 1);  // only the header
  move.run("web1", other + pause);
  CHECK_REFUSED(move.on("web1", other + "redlock-run job true").run());

  Run waiting = move.on("web1", "exec redlock-run -w inf job true").start();
  waiting.run_until([&move] { return move.source().exists("{lock:job}:waiters"); });
  for (const char* step : {"REPLICAOF", "mv ", "--resume"}) move.follow("web1", step);
  CHECK(!contains(move.run("web1", list), "job"));
  move.run("web1", "redlock-run job true");
  const std::string ps = code_span(kServersPage, "Move to other servers", "ps -C");
  const std::string pids = "\n" + move.run("web1", ps + " | awk '{print $1}'");
  CHECK(contains(pids, "\n" + std::to_string(waiting.pid()) + "\n"));
  CHECK(!waiting.ended());
}

}  // namespace
}  // namespace redlock::test
