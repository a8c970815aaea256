// Sentinel: master discovery, failover and --wait-replicas.
#include <doctest/doctest.h>

#include <string>
#include <vector>

#include "support/processes/process.h"
#include "support/program/lock_run.h"
#include "support/servers/sentinel_group.h"

namespace redlock::test {
namespace {

Launch job(const std::string& url, std::vector<std::string> options,
           const std::vector<std::string>& actions) {
  options.insert(options.begin(), {"-r", url});
  options.insert(options.end(), {"job", probe()});
  options.append_range(actions);
  return redlock(options);
}

/// The lock's expiry as Unix time in milliseconds; increases with each renewal.
long long expiry(RedisServer& server) {
  return server.command({"PEXPIRETIME", kJobKey}).integer;
}

TEST_CASE("the lock is acquired only while a majority of the Sentinels reports the master") {
  SentinelGroup group;
  CHECK_EXIT(job(group.url(), {}, {"exit", "7"}).run(), exit_with(7));
  group.sentinel(0).pause();
  CHECK_EXIT(job(group.url(), {}, {"exit", "8"}).run(), exit_with(8));
  group.sentinel(0).kill9();
  CHECK_EXIT(job(group.url(), {}, {"exit", "9"}).run(), exit_with(9));
  // A single Sentinel may be in a minority partition and report a stale master.
  group.sentinel(1).kill9();
  const ProcessResult no_majority = job(group.url(), {}, {}).run();
  CHECK_EXIT(no_majority, exit_with(69));
  CHECK(contains(no_majority.err, "majority of the Sentinels"));
  CHECK(only_records_left(group.server(0)));
  group.sentinel(2).kill9();
  const ProcessResult result = job(group.url(), {}, {}).run();
  CHECK_EXIT(result, exit_with(69));
  for (std::size_t i = 0; i < 3; ++i) {
    CHECK(contains(result.err, "Sentinel " + group.sentinel(i).name() + ": connection refused"));
  }
}

TEST_CASE("a running job keeps its lease across a failover, and contenders are excluded") {
  SentinelGroup group;
  const TempDir dir;
  const std::string go = dir.file("go");
  Run run = job(group.url(), {}, {"await", go, "exit", "5"}).start();
  RedisServer& old = group.master();
  REQUIRE(wait_until(
      [&] { return group.server(1).exists(kJobKey) && group.server(2).exists(kJobKey); }));
  run.command();
  old.kill9();
  RedisServer& next = group.next_master(old);
  const long long expires = expiry(next);
  CHECK_EXIT(job(group.url(), {}, {}).run(), exit_with(75));
  REQUIRE(wait_until([&] { return expiry(next) > expires; }));  // renewed on the new master
  group.wait_for_agreement(next);
  old.restart();
  touch(go);
  const ProcessResult& result = run.wait();
  CHECK_EXIT(result, exit_with(5));
  CHECK(!next.exists(kJobKey));
}

TEST_CASE("a waiter does not acquire the lock on a former master that resumes") {
  SentinelGroup group({.replicas = 1});
  const std::string queue_key = "{lock:job}:waiters";
  Run holder = job(group.url(), {"--ttl", "12s"}, {"beat-forever", "/dev/null", "job"}).start();
  RedisServer& old = group.master();
  REQUIRE(wait_until([&] { return group.server(1).exists(kJobKey); }));
  holder.command();
  Run waiter = job(group.url(), {"--ttl", "12s", "-w", "1m"}, {"exit", "3"}).start();
  REQUIRE(wait_until([&] { return old.exists(queue_key); }));
  const std::string run_id = old.command({"ZRANGE", queue_key, "0", "0"}).elements.at(0).text;
  old.pause();
  RedisServer& next = group.next_master(old);
  const long long expires = expiry(next);
  REQUIRE(wait_until([&] { return expiry(next) > expires; }));  // renewed on the new master
  next.del(queue_key);
  group.wait_for_agreement(next);
  old.resume();
  // Simulate expiry on the former master, and notify the waiter in case it is still subscribed.
  old.del(kJobKey);
  old.command({"PUBLISH", "{lock:job}:wake:" + run_id, "0"});
  CHECK(wait_until([&] { return next.exists(queue_key); }));
  CHECK(!waiter.ended());
  holder.signal(SIGTERM);
  CHECK_EXIT(waiter.wait(), exit_with(3));
}

TEST_CASE("the job is stopped before its lease expires if the new master lacks the lock") {
  SentinelGroup group({.replicas = 1});
  RedisServer& old = group.master();
  Run run = job(group.url(), {"--ttl", "12s", "-k", "500ms"}, {"beat-forever", "/dev/null", "job"})
                .start();
  run.command();
  const std::int64_t expires = boottime_ns() + old.pttl(kJobKey) * 1'000'000;
  old.kill9();
  // Simulate a write that was not replicated before the failover.
  group.next_master(old).del(kJobKey);
  const ProcessResult& result = run.wait();
  CHECK_EXIT(result, exit_with(122));
  CHECK(boottime_ns() < expires);
}

TEST_CASE("a run that starts during a failover waits for the new master") {
  SentinelGroup group;
  group.allow_failover();
  group.master().kill9();
  CHECK_EXIT(job(group.url(), {"-w", "15s"}, {"exit", "9"}).run(), exit_with(9));
}

TEST_CASE("the master and the Sentinels can use different passwords or the same one") {
  SentinelGroup group({.replicas = 0, .password = "m4ster", .sentinel_password = "w4tch"});
  const std::string url = group.url(":m4ster");
  CHECK_EXIT(job(url, {}, {}).env("REDLOCK_RUN_SENTINEL_PASSWORD", "w4tch").run(), exit_with(0));
  const TempDir dir;
  const std::string file = dir.write("password", "w4tch\n");
  CHECK_EXIT(job(url, {"--sentinel-password-file", file}, {}).run(), exit_with(0));
  const ProcessResult without = job(url, {}, {}).run();
  CHECK_EXIT(without, exit_with(77));
  CHECK(contains(without.err, "--sentinel-password-file"));
  for (const std::string& advice : {job(group.url(), {}, {}).run().err,
                                    redlock({"-r", group.url(), "--check", "--json"}).run().out}) {
    CHECK_MESSAGE(contains(advice, "use --sentinel-password-file"), advice);
    CHECK_MESSAGE(!contains(advice, "REDLOCK_RUN_PASSWORD"), advice);
  }
  SentinelGroup shared({.replicas = 0, .password = "same", .sentinel_password = "same"});
  CHECK_EXIT(job(shared.url(":same"), {}, {}).run(), exit_with(0));
  const ProcessResult check = redlock({"-r", shared.url(":same"), "--check"}).run();
  CHECK(contains(check.out, ": Sentinel\n  OK    master"));
}

TEST_CASE("a missing permission on the Sentinels is reported with a remedy that works") {
  SentinelGroup group({.replicas = 0});
  const auto set_rule = [&group](const std::string& rule) {
    for (std::size_t index = 0; index < 3; ++index)
      REQUIRE(group.sentinel(index).command({"ACL", "SETUSER", "default", rule}).text == "OK");
  };
  set_rule("-sentinel");
  const ProcessResult refused = job(group.url(), {}, {}).run();
  CHECK_EXIT(refused, exit_with(77));
  CHECK_MESSAGE(contains(refused.err, "allow it in the Sentinel's ACL"), refused.err);
  set_rule("+sentinel");
  CHECK_EXIT(job(group.url(), {}, {}).run(), exit_with(0));
}

TEST_CASE("a wrong master name or server type exits 78 with a specific message") {
  SentinelGroup group({.replicas = 0});
  const std::string url = group.url();
  const ProcessResult name = job(url.substr(0, url.rfind('/')) + "/other", {}, {}).run();
  CHECK_EXIT(name, exit_with(78));
  CHECK(contains(name.err, "unknown master name 'other'"));
  const ProcessResult check =
      redlock({"-r", url.substr(0, url.rfind('/')) + "/other", "--check", "--json"}).run();
  CHECK_EXIT(check, exit_with(78));
  CHECK(contains(check.out, "unknown master name 'other'"));
  const ProcessResult port =
      job("redis+sentinel://" + group.server(0).name() + "/locks", {}, {}).run();
  CHECK_EXIT(port, exit_with(78));
  CHECK(contains(port.err, "use redis://HOST:PORT (rediss with TLS)"));
  const ProcessResult sentinel = job(group.sentinel(0).url(), {}, {}).run();
  CHECK_EXIT(sentinel, exit_with(78));
  CHECK(contains(sentinel.err, "redis+sentinel://HOST:PORT/MASTER (rediss+sentinel with TLS)"));
}

TEST_CASE("--wait-replicas releases the lock unless enough replicas acknowledge it") {
  SentinelGroup group;
  for (const std::string& url : {group.url(), group.server(0).url()}) {
    CHECK_EXIT(job(url, {"--wait-replicas", "2"}, {"exit", "4"}).run(), exit_with(4));
    const ProcessResult result =
        job(url, {"--wait-replicas", "3", "--connect-timeout", "2s"}, {}).run();
    CHECK_EXIT(result, exit_with(69));
    CHECK(contains(result.err, "only 2 of 3 replicas"));
    CHECK(only_records_left(group.server(0)));
  }
  const ProcessResult replica = job(group.server(1).url(), {"--connect-timeout", "1s"}, {}).run();
  CHECK_EXIT(replica, exit_with(69));
  CHECK(contains(replica.err, "use the address of its master"));
}

TEST_CASE("without acknowledged renewals, the job is killed before the replica's key expires") {
  SentinelGroup group({.replicas = 1});
  Run run = job(group.url(), {"--wait-replicas", "1", "--ttl", "6s", "-k", "300ms"},
                {"beat-forever", "/dev/null", "job"})
                .start();
  RedisServer& replica = group.server(1);
  REQUIRE(wait_until([&] { return replica.exists(kJobKey); }));
  const pid_t command = run.command();
  const std::int64_t expires = boottime_ns() + replica.pttl(kJobKey) * 1'000'000;
  replica.pause();
  CHECK(wait_until([command] { return !is_running(command); }));
  CHECK(boottime_ns() < expires);
  CHECK_EXIT(run.wait(), exit_with(122));
}

TEST_CASE("--wait-replicas leaves no lock key after a permission error, a timeout or a signal") {
  RedisServer server({.password = "admin"});
  const auto run = [&](const std::vector<std::string>& options) {
    std::vector<std::string> all{"--wait-replicas", "1"};
    all.append_range(options);
    return job(server.url("cron:pw"), all, {});
  };
  const std::vector<std::string> permissions{"ACL", "SETUSER", "cron", "reset", "on",
                                             ">pw", "~*",      "&*",   "+@all"};
  std::vector<std::string> without_wait = permissions;
  without_wait.push_back("-wait");
  REQUIRE(server.command(without_wait).text == "OK");
  const ProcessResult refused = run({}).run();
  CHECK_EXIT(refused, exit_with(77));
  CHECK(contains(refused.err, "--wait-replicas needs WAIT"));
  CHECK(only_records_left(server));

  REQUIRE(server.command(permissions).text == "OK");
  const ProcessResult late = run({"-w", "2s"}).run();
  CHECK_EXIT(late, exit_with(69));
  CHECK(wait_until([&] { return only_records_left(server); }, milliseconds(1'000)));
  Run ended = run({"-w", "30s"}).start();
  REQUIRE(wait_until([&] { return server.exists(kJobKey); }));
  ended.signal(SIGTERM);
  CHECK_EXIT(ended.wait(), killed_by(SIGTERM));
  CHECK(wait_until([&] { return only_records_left(server); }, milliseconds(1'000)));
}

TEST_CASE("--check suggests a TTL that outlasts a Sentinel failover") {
  SentinelGroup group({.replicas = 1});
  for (std::size_t i = 0; i < 3; ++i) {
    group.sentinel(i).command(
        {"SENTINEL", "SET", SentinelGroup::kName, "down-after-milliseconds", "30000"});
  }
  const auto check = [&](const char* ttl) {
    return redlock({"-r", group.url(), "--ttl", ttl, "--check", "--json"}).run().out;
  };
  CHECK(contains(check("30s"), "33.0s (down-after-milliseconds), which can stop a running job"));
  CHECK(contains(check("55s"), "use --ttl 60s"));
  CHECK_FALSE(contains(check("55s"), "--schedule has"));
  CHECK(contains(redlock({"-r", group.url(), "--check", "--json"}).run().out,
                 "add --ttl 60s to each job that gets less; one whose --schedule has an interval "
                 "of 2m or more is protected"));
  CHECK(contains(check("60s"), "the lease outlasts it"));
}

TEST_CASE("--check warns of a replica on which the user or a permission is missing") {
  SentinelGroup group({.replicas = 1});
  const std::vector<std::string> user{"ACL",     "SETUSER",  "cron",  "on",   ">pw",
                                      "~lock:*", "~{lock:*", "+eval", "+get", "+set",
                                      "+pttl",   "+pexpire", "+del",  "+role"};
  const auto warns = [&] {
    const ProcessResult result = redlock({"-r", group.url("cron:pw"), "--check", "--json"}).run();
    CHECK_EXIT(result, exit_with(0));
    return contains(result.out, "ACLs are not replicated");
  };
  group.server(0).command(user);
  CHECK(warns());
  group.server(1).command(user);
  CHECK(!warns());
  group.server(1).command({"ACL", "SETUSER", "cron", "-pexpire"});
  CHECK(warns());

  // A replica with this priority is never promoted.
  group.server(1).command({"CONFIG", "SET", "replica-priority", "0"});
  for (std::size_t i = 0; i < 3; ++i)
    group.sentinel(i).command({"SENTINEL", "RESET", SentinelGroup::kName});
  CHECK(wait_until([&] { return !warns(); }));
}

}  // namespace
}  // namespace redlock::test
