// --forget.
#include <doctest/doctest.h>

#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "e2e/once_job.h"
#include "e2e/repeated_break.h"
#include "support/processes/terminal.h"
#include "support/program/phrases.h"
#include "support/servers/cluster.h"
#include "support/servers/gateway.h"
#include "support/servers/quorum.h"
#include "support/servers/sentinel_group.h"

namespace redlock::test {
namespace {

void check_unlisted(const OnceJob::Args& servers) {
  for (const char* const listing : {"--list", "--history"}) {
    const ProcessResult result = redlock(servers).args({listing, "--json"}).run();
    CHECK_EXIT(result, exit_with(0));
    CHECK(result.out == "[]\n");
  }
}

void check_forget_cycle(const OnceJob::Args& servers) {
  const OnceJob job(servers);
  Run run = job.hold({"--once-for", "x", "--once-per", "1h"});
  CHECK_EXIT(job.manage({"--forget", "--yes"}), exit_with(75));
  job.finish();
  CHECK_EXIT(run.wait(), exit_with(0));
  const ProcessResult result = job.manage({"--forget", "--yes", "--json"});
  CHECK_EXIT(result, exit_with(0));
  CHECK(nlohmann::json::parse(result.out).at("forgotten") == true);
  check_unlisted(servers);
  allow_repeats(1);
  CHECK_EXIT(job.run("x"), exit_with(0));
  CHECK(job.starts() == "x;x;");
  CHECK_EXIT(job.manage({"--history", "--within", "1h"}), exit_with(0));
}

TEST_CASE("--forget removes a finished job with its occurrences and cooldown") {
  SUBCASE("one server that hashes the last braces") {
    const RedisServer server;
    const Gateway gateway(server.port(), Gateway::use_last_hash_tag);
    check_forget_cycle({"-r", gateway.url()});
  }
  SUBCASE("quorum") {
    check_forget_cycle(Quorum(3).arguments());
  }
  SUBCASE("Sentinel") {
    check_forget_cycle({"-r", SentinelGroup().url()});
  }
  SUBCASE("Cluster") {
    check_forget_cycle({"-r", Cluster(2).url()});
  }
}

TEST_CASE("--forget covers all slots without --slots") {
  const RedisServer server;
  const OnceJob job(server);
  Run run = job.hold({"--slots", "3", "--min-hold", "1h"});
  CHECK_EXIT(job.launch({"--slots", "3"}).run(), exit_with(0));
  CHECK_EXIT(job.manage({"--forget", "--yes"}), exit_with(75));
  job.finish();
  CHECK_EXIT(run.wait(), exit_with(0));
  CHECK_EXIT(redlock(server, {"--forget", "--yes", "job#2"}).run(), exit_with(64));
  CHECK_EXIT(redlock(server, {"--pause", "1h", "job#2"}).run(), exit_with(64));
  CHECK_EXIT(job.manage({"--pause", "1h"}), exit_with(0));
  CHECK(contains(redlock(server, {"--status", "job#2"}).run().out, phrase::kPausedBy));
  CHECK_EXIT(redlock(server, {"--resume", "job#2"}).run(), exit_with(64));
  CHECK_EXIT(job.manage({"--forget", "--yes"}), exit_with(0));
  CHECK_EXIT(job.manage({"--resume"}), exit_with(0));
  check_unlisted({"-r", server.url()});
}

TEST_CASE("--forget with --slots shows the holder that causes its refusal") {
  RedisServer server;
  const OnceJob job(server);
  const auto check_shown = [&job](const std::string& holder) {
    const ProcessResult result = job.manage({"--forget", "--yes", "--slots", "2"});
    CHECK_EXIT(result, exit_with(75));
    CHECK_MESSAGE(contains(result.out, holder), result.out);
    CHECK(contains(result.err, "the lock is held, so nothing was deleted"));
  };

  SUBCASE("a run in one of the slots") {
    const Run run = job.hold({"--slots", "2"});
    check_shown("job: 1 of 2 " + phrase::kSlotsHeld);
  }
  SUBCASE("a run without a slot") {
    const Run run = job.hold({});
    check_shown("job: " + phrase::kHeldBy);
    CHECK(contains(job.manage({"--status", "--slots", "2"}).out, "0 of 2 " + phrase::kSlotsHeld));
  }
  SUBCASE("a run in a higher slot") {
    for (const char* const key : {"lock:job#1", "lock:job#2"}) server.set(key, "taken");
    const Run run = job.hold({"--slots", "3"});
    server.command({"DEL", "lock:job#1", "lock:job#2"});
    check_shown("job#3  " + phrase::kHeldBy);
  }
  SUBCASE("a holder that is not in the history") {
    server.set(kJobKey, "taken");
    check_shown("job: " + phrase::kHeldBy + "another program");
  }
}

TEST_CASE("fencing tokens increase after --forget, even if they are ahead of the clock") {
  RedisServer server;
  const OnceJob job(server);
  server.set(kJobFence, "8000000000000000");
  CHECK_EXIT(job.run("x"), exit_with(0));
  CHECK_EXIT(job.manage({"--forget", "--yes"}), exit_with(0));
  allow_repeats(1);
  CHECK(job.run("x", "echo $REDLOCK_FENCE").out == "8000000000000002\n");
}

TEST_CASE("--forget deletes nothing if a server is missing") {
  Quorum quorum(3);
  const OnceJob job(quorum.arguments());
  CHECK_EXIT(job.run("x"), exit_with(0));
  quorum[2].kill9();
  const ProcessResult result = job.manage({"--forget", "--yes"});
  CHECK_EXIT(result, exit_with(69));
  CHECK(contains(result.err, quorum[2].name()));
  CHECK_EXIT(job.manage({"--history", "--within", "1h"}), exit_with(0));
}

TEST_CASE("--forget of an unknown name creates no key") {
  RedisServer server;
  CHECK(contains(OnceJob(server).manage({"--forget", "--yes"}).out, "nothing to forget"));
  CHECK(server.keys().empty());
}

TEST_CASE("--forget requires confirmation, and detects a run that starts during the prompt") {
  RedisServer server;
  const OnceJob job(server);
  CHECK_EXIT(job.run("x"), exit_with(0));
  CHECK_EXIT(job.manage({"--forget"}), exit_with(64));
  const Terminal terminal;
  Run prompt = redlock(server, {"--forget", "job"}).on_terminal(terminal.path()).start();
  std::string shown;
  REQUIRE(wait_until([&] { return contains(shown += terminal.shown(), "[y/N]"); }));
  const auto answer = [&](const char* text, int status) {
    terminal.type(text);
    CHECK_EXIT(prompt.wait(), exit_with(status));
    CHECK(server.exists(kJobRecord) == (status != 0));
  };
  SUBCASE("declined") {
    answer("\n", 75);
  }
  SUBCASE("confirmed") {
    answer("y\n", 0);
  }
  SUBCASE("started") {
    Run run = job.hold({"--slots", "2"});
    answer("y\n", 75);
    job.finish();
    CHECK_EXIT(run.wait(), exit_with(0));
  }
}

TEST_CASE("a forgotten job stays unlisted when the server evicts volatile keys") {
  RedisServer server({.arguments = {"--maxmemory-policy", "volatile-lru"}});
  const OnceJob job(server);
  CHECK_EXIT(job.run("x"), exit_with(0));
  CHECK_EXIT(job.manage({"--forget", "--yes"}), exit_with(0));
  server.set_px("cache", "x", 600'000);
  server.command({"CONFIG", "SET", "maxmemory", "1"});
  REQUIRE(wait_until([&] { return contains(server.info("keyspace", "db0"), "expires=0"); }));
  server.command({"CONFIG", "SET", "maxmemory", "0"});
  check_unlisted({"-r", server.url()});
}

TEST_CASE("every action that removes something works on a full server") {
  RedisServer server;
  const OnceJob job(server);
  const auto when_full = [&server](const OnceJob::Args& args) {
    server.command({"CONFIG", "SET", "maxmemory", "1"});
    const Launch command = redlock(server, args).env("SUDO_USER", "alice");
    const ProcessResult result = args[1] == "--break" ? break_twice(command) : command.run();
    server.command({"CONFIG", "SET", "maxmemory", "0"});
    CHECK_EXIT(result, exit_with(0));
    CHECK(!contains(result.err, "OOM"));
  };

  SUBCASE("--forget") {
    CHECK_EXIT(job.launch({"--once-for", "x", "--once-per", "1h"}).run(), exit_with(0));
    when_full({"--yes", "--once-for", "x", "--forget", "job"});
    when_full({"--yes", "--forget", "job"});
    check_unlisted({"-r", server.url()});
  }
  SUBCASE("--break") {
    const Run run = job.hold({"--ttl", "1h"});
    when_full({"--yes", "--break", "job"});
    CHECK(contains(job.manage({"--history", "--json"}).out, "broken"));
  }
  SUBCASE("--resume") {
    CHECK_EXIT(job.run("x"), exit_with(0));
    CHECK_EXIT(job.manage({"--pause", "1h"}), exit_with(0));
    for (const char* const length : {"2h", "inf"}) {
      CHECK_EXIT(redlock(server, {"--pause", length, "j*"}).env("SUDO_USER", "alice").run(),
                 exit_with(0));
      when_full({"--resume", "j*"});
      const std::int64_t left = server.command({"PTTL", kJobPause}).integer;
      CHECK((left > 0 && left <= 3'600'000));
    }
    when_full({"--resume", "job"});
    CHECK_EXIT(job.run("y"), exit_with(0));
  }
}

}  // namespace
}  // namespace redlock::test
