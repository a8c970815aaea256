// A server with volatile-lru, the default of most managed services, whose memory becomes full.
#include <doctest/doctest.h>

#include <string>

#include "e2e/once_job.h"
#include "e2e/virtual_time.h"
#include "store/keys.h"
#include "support/program/phrases.h"

namespace redlock::test::eviction {
namespace {

/// Evicts every key that has an expiry.
void fill_memory(RedisServer& server) {
  server.set_px("cached", "x", 3'600'000);
  server.command({"CONFIG", "SET", "maxmemory-policy", "volatile-lru"});
  server.command({"CONFIG", "SET", "maxmemory", "1"});
  REQUIRE(wait_until([&] { return !server.exists("cached") && !server.exists(kJobHistory); }));
}

void free_memory(RedisServer& server) {
  server.command({"CONFIG", "SET", "maxmemory", "0"});
}

TEST_CASE("a success survives the eviction of all keys that expire") {
  RedisServer server;
  const OnceJob job(server);
  CHECK_EXIT(job.run("x"), exit_with(0));
  fill_memory(server);
  CHECK(contains(job.run("x").err, phrase::kAlreadyDone));

  free_memory(server);
  CHECK(contains(job.run("x").err, phrase::kAlreadyDone));
  CHECK(job.starts() == "x;");
  CHECK(server.exists(store::archive_key(LockKey(kJobKey), "x")));
}

TEST_CASE("the monitor still reports a failed job whose history was evicted") {
  RedisServer server;
  VirtualTime time(server);
  CHECK_EXIT(time.run({"--schedule", "30 2 * * *", "job", "false"}), exit_with(1));
  time.advance_to(VirtualTime::kHour);
  fill_memory(server);

  const ProcessResult monitor = time.run({"-q", "--history", "--overdue", "15m"});
  CHECK_EXIT(monitor, exit_with(1));
  CHECK(monitor.out.starts_with("job: overdue by"));
}

TEST_CASE("no command leaves an expiry on the record or an archive") {
  RedisServer server;
  const OnceJob job(server);
  const auto check_keys = [&server](const char* step) {
    for (const std::string& key : server.keys())
      CHECK_MESSAGE((!contains(key, ":once{") || server.pttl(key) == -1), step, ": ", key);
  };

  CHECK_EXIT(job.launch({"--schedule", "@yearly"}, "false").run(), exit_with(1));
  check_keys("a run");
  for (int i = 0; i < 2; ++i) {
    CHECK_EXIT(job.manage({"-q", "--history", "--overdue", "1s", "--remind", "1h"}), exit_with(1));
    check_keys("--remind");
  }
  CHECK_EXIT(job.manage({"--forget", "--yes", "--schedule", "@yearly"}), exit_with(0));
  check_keys("--forget");
  CHECK_EXIT(job.manage({"--pause", "1h"}), exit_with(0));
  CHECK_REFUSED(job.launch({"--schedule", "@yearly"}).run());
  check_keys("a pause");
}

TEST_CASE("a skipped run removes the expiry of an earlier release, even on a full server") {
  RedisServer server;
  const OnceJob job(server);
  CHECK_EXIT(job.run("x"), exit_with(0));
  const std::string archive = store::archive_key(LockKey(kJobKey), "x");
  for (const std::string& key : {kJobRecord, archive}) server.command({"PEXPIRE", key, "3600000"});
  server.command({"CONFIG", "SET", "maxmemory", "1"});

  CHECK(contains(job.run("x").err, phrase::kAlreadyDone));
  for (const std::string& key : {kJobRecord, archive}) CHECK(server.pttl(key) == -1);
}

TEST_CASE("the message about an evicted lock names eviction") {
  RedisServer server;
  const OnceJob job(server);
  Run run = job.hold({"--ttl", "1h"});
  fill_memory(server);
  REQUIRE(wait_until([&server] { return !server.exists(kJobKey); }));

  run.signal(SIGCONT);  // causes a renewal
  CHECK_EXIT(run.wait(), exit_with(122));
  CHECK(contains(run.err(), "was deleted or evicted"));
}

}  // namespace
}  // namespace redlock::test::eviction
