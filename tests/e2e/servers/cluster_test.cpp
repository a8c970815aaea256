// Runs and inspection on a real Redis Cluster: redirects, slot migrations and failovers.
#include <doctest/doctest.h>

#include <algorithm>
#include <numeric>
#include <string>
#include <vector>

#include "e2e/repeated_break.h"
#include "support/jobs/job_log.h"
#include "support/program/lock_run.h"
#include "support/runner/test_size.h"
#include "support/servers/cluster.h"

namespace redlock::test {
namespace {

Launch run_at(const std::string& url, const std::vector<std::string>& args) {
  std::vector<std::string> arguments{"-r", url};
  arguments.append_range(args);
  return redlock(arguments);
}

/// Every name whose keys share a hash slot can be locked through every node.
void check_names(Cluster& cluster) {
  const std::vector<std::string> names{
      "job",     "a b",         "{user:1}:mail", "a{b",
      "*?[x]%s", "n\xC3\xA4me", "/usr/bin/x",    std::string(512, 'x')};
  for (std::size_t node = 0; node < cluster.size(); ++node) {
    for (const std::string& name : names) {
      CAPTURE(name);
      const std::string held = "lock:" + name;
      CHECK_EXIT(run_at(cluster.url(node), {name, probe(), "exit", "6"}).run(), exit_with(6));
      CHECK(!cluster.owner(held).exists(held));
    }
  }
  for (std::size_t node = 0; node < cluster.size(); ++node)
    CHECK(only_records_left(cluster.node(node)));
  for (const std::string name : {"a}b", "{}a", "}"}) {
    const ProcessResult refused = run_at(cluster.url(), {name, "true"}).run();
    CHECK_EXIT(refused, exit_with(78));
    CHECK(contains(refused.err, "choose another NAME"));
  }
}

/// A redis:// URL for a cluster node fails and suggests redis+cluster://.
void check_single_node(Cluster& cluster) {
  const ProcessResult result = run_at(cluster.non_owner(kJobKey).url(), {"job", "true"}).run();
  CHECK_EXIT(result, exit_with(78));
  CHECK(contains(result.err, "redis+cluster://HOST:PORT (rediss+cluster with TLS)"));
  const ProcessResult check = run_at(cluster.node(0).url(), {"--check"}).run();
  CHECK_EXIT(check, exit_with(78));
  CHECK(contains(check.out, "redis+cluster://"));
}

/// The lease survives while its keys are migrated one by one.
void check_slot_migration(Cluster& cluster) {
  const TempDir dir;
  const std::string go = dir.file("go");
  Run run =
      run_at(cluster.url(), {"--ttl", "3s", "job", probe(), "await", go, "exit", "3"}).start();
  RedisServer& from = cluster.owner(kJobKey);
  RedisServer& to = cluster.non_owner(kJobKey);
  REQUIRE(wait_until([&] { return from.exists(kJobKey); }));
  const auto await_renewal = [&](RedisServer& server) {
    server.command({"ASKING"});
    server.reset_counters();
    REQUIRE(wait_until([&] { return server.script_calls() > 0; }));
  };
  cluster.begin_migration(kJobKey, to);
  await_renewal(from);
  cluster.migrate_key(kJobFence, to);  // the keys are now on different nodes
  cluster.migrate_key(kJobHistory, to);
  cluster.migrate_key(kJobKey, to);
  await_renewal(to);
  CHECK_EXIT(run_at(cluster.url(), {"job", "true"}).run(), exit_with(75));
  cluster.finish_migration(kJobKey, to);
  await_renewal(to);
  touch(go);
  CHECK_EXIT(run.wait(), exit_with(3));
  CHECK(!to.exists(kJobKey));
  CHECK(!from.exists(kJobKey));
}

/// A job that ends during a migration leaves no lock behind.
void check_release_during_migration(Cluster& cluster) {
  const TempDir dir;
  const std::string go = dir.file("go");
  Run run = run_at(cluster.url(), {"job", probe(), "await", go}).start();
  RedisServer& from = cluster.owner(kJobKey);
  RedisServer& to = cluster.non_owner(kJobKey);
  REQUIRE(wait_until([&] { return from.exists(kJobKey); }));
  cluster.begin_migration(kJobKey, to);
  cluster.migrate_key(kJobKey, to);
  touch(go);
  CHECK_EXIT(run.wait(), exit_with(0));
  cluster.migrate_key(kJobFence, to);
  cluster.migrate_key(kJobHistory, to);
  cluster.finish_migration(kJobKey, to);
  CHECK(only_records_left(to));
  CHECK(only_records_left(from));
}

/// Waiting and handoff work as on a single server.
void check_waiting(Cluster& cluster) {
  const TempDir dir;
  const std::string log = dir.file("log");
  std::vector<Run> runs;
  for (std::size_t i = 0; i < 6; ++i) {
    runs.push_back(run_at(cluster.url(i % 3), {"-w", "30s", "job", probe(), "beat", log,
                                               "n" + std::to_string(i), "100"})
                       .start());
  }
  for (Run& run : runs) CHECK_EXIT(run.wait(), exit_with(0));
  CHECK(overlap(read_log(log)) == "");
}

TEST_CASE("a cluster lock supports all names, waiting and slot migration") {
  Cluster cluster(3);
  check_names(cluster);
  check_single_node(cluster);
  check_waiting(cluster);
  check_slot_migration(cluster);
  check_release_during_migration(cluster);
}

TEST_CASE("a run follows a slot migration when redirects have no host name") {
  Cluster cluster(3, 0, [](std::size_t) {
    return RedisServer::Options{.arguments = {"--cluster-preferred-endpoint-type", "hostname"}};
  });
  check_slot_migration(cluster);
}

TEST_CASE("the lease survives the failure of the slot owner, even if it is the only seed") {
  Cluster cluster(3, 1);
  RedisServer& owner = cluster.owner(kJobKey);
  const TempDir dir;
  const std::string go = dir.file("go");
  Run run = run_at("redis+cluster://" + owner.name(),
                   {"-vv", "--ttl", "12s", "job", probe(), "await", go, "exit", "2"})
                .start();
  // After the first renewal the runner knows the other nodes, and the replica has the lock.
  REQUIRE(wait_until([&run] { return contains(run.err(), "#2 granted"); }));
  owner.kill9();
  RedisServer& next = cluster.next_owner(kJobKey, owner);
  next.reset_counters();
  REQUIRE_MESSAGE(wait_until([&] { return next.script_calls() > 0; }), run.err());
  CHECK(next.exists(kJobKey));
  touch(go);
  CHECK_EXIT(run.wait(), exit_with(2));
  CHECK(!next.exists(kJobKey));
}

TEST_CASE("other nodes are tried when the slot owner, which is the first seed, hangs") {
  Cluster cluster(3, 1);
  RedisServer& owner = cluster.owner(kJobKey);
  const std::string url =
      "redis+cluster://" + owner.name() + "," + cluster.non_owner(kJobKey).name();
  const TempDir dir;
  const std::string go = dir.file("go");
  const std::string in = dir.file("in");
  Run run =
      run_at(url, {"--ttl", "12s", "job", probe(), "touch", in, "await", go, "exit", "4"}).start();
  REQUIRE(wait_until([&in] { return exists(in); }));
  // Wait until the replica has the lock, the counter and the history.
  RedisServer* replica = nullptr;
  REQUIRE(wait_until([&] {
    for (std::size_t i = 3; i < 6; ++i) {
      if (cluster.node(i).command({"DBSIZE"}).integer == 3) replica = &cluster.node(i);
    }
    return replica != nullptr;
  }));
  owner.pause();
  REQUIRE(wait_until([replica] { return replica->info("replication", "role") == "master"; }));
  // The holder must switch to the new master at its next renewal.
  REQUIRE_MESSAGE(
      wait_until([replica] { return replica->script_calls() > 0; }, milliseconds(25'000)),
      run.err());
  CHECK_EXIT(run_at(url, {"job", "true"}).run(), exit_with(75));
  touch(go);
  CHECK_EXIT(run.wait(), exit_with(4));
  CHECK_EXIT(run_at(url, {"job", "true"}).run(), exit_with(0));
  owner.resume();
}

TEST_CASE("a cluster URL for a server without cluster mode is rejected") {
  RedisServer server;
  const ProcessResult result = run_at("redis+cluster://" + server.name(), {"job", "true"}).run();
  CHECK_EXIT(result, exit_with(78));
  CHECK(contains(result.err, "use redis://HOST:PORT (rediss with TLS)"));
  CHECK(server.keys().empty());
}

TEST_CASE("a cluster with a failed master exits 69 and reports CLUSTERDOWN") {
  Cluster cluster(3);
  cluster.owner(kJobKey).kill9();
  RedisServer& alive = cluster.node(0).pid() > 0 ? cluster.node(0) : cluster.node(1);
  REQUIRE(wait_until(
      [&] { return contains(alive.command({"CLUSTER", "INFO"}).text, "cluster_state:fail"); }));
  const ProcessResult result =
      run_at("redis+cluster://" + alive.name(), {"--connect-timeout", "1s", "job", "true"}).run();
  CHECK_EXIT(result, exit_with(69));
  CHECK(contains(result.err, "CLUSTERDOWN"));
}

TEST_CASE("the end of a run is recorded at every stage of a slot migration") {
  Cluster cluster(2);
  for (int stage = 0; stage < 4; ++stage) {
    CAPTURE(stage);
    const TempDir dir;
    const std::string name = "job" + std::to_string(stage);
    const std::string key = "lock:" + name;
    Run run = redlock({"-r", cluster.url(), "--once-per", "1h", name, probe(), "touch",
                       dir.file("in"), "await", dir.file("go")})
                  .start();
    run.run_until([&] { return exists(dir.file("in")); });
    RedisServer& target = cluster.non_owner(key);
    cluster.begin_migration(key, target);
    if (stage % 2 == 1) cluster.migrate_key(key, target);
    if (stage >= 2) cluster.migrate_key("{" + key + "}:history{}:fence", target);
    touch(dir.file("go"));
    CHECK_EXIT(run.wait(), exit_with(0));
    CHECK(run.err() == "");
    CHECK_EXIT(run_at(cluster.url(), {"--history", name, "--within", "1h"}).run(), exit_with(0));
    for (const std::string& rest : cluster.owner(key).keys()) {
      if (contains(rest, key)) cluster.migrate_key(rest, target);
    }
    cluster.finish_migration(key, target);
    CHECK(target.pttl(key) > 60'000);
    CHECK_EXIT(redlock({"-r", cluster.url(), "--history", name, "--within", "1h"}).run(),
               exit_with(0));
  }
}

/// Returns stdout and stderr of an invocation that must exit with `status`.
std::string output_at(const std::string& url, const std::vector<std::string>& args, int status) {
  CAPTURE(args);
  const ProcessResult result = run_at(url, args).run();
  CHECK_EXIT(result, exit_with(status));
  return result.out + result.err;
}

/// Inspects and breaks a running job. The bits of `stage` select the keys that have been migrated.
void check_inspection_at_stage(Cluster& cluster, unsigned stage) {
  CAPTURE(stage);
  const TempDir dir;
  const std::string url = cluster.url(stage / 2 % 2);
  const std::string name = "job" + std::to_string(stage);
  const std::string key = "lock:" + name;
  const std::string tag = "{" + key + "}";
  const std::vector<std::string> keys{key, tag + ":fence", tag + ":history{}:fence",
                                      tag + ":waiters"};
  Run run = run_at(url, {name, probe(), "touch", dir.file("in"), "await", "/never"}).start();
  run.run_until([&] { return exists(dir.file("in")); });
  RedisServer& source = cluster.owner(key);
  RedisServer& target = cluster.non_owner(key);
  const std::string fence = source.get(keys[1]).value_or("missing");
  // From stage 16 on, the wait queue does not exist.
  const std::string waiting = stage < 16 ? "1" : "0";
  if (stage < 16) source.command({"ZADD", keys[3], "1", "waiter"});
  cluster.begin_migration(key, target);
  for (std::size_t i = 0; i < keys.size(); ++i) {
    if ((stage >> i & 1U) != 0) cluster.migrate_key(keys[i], target);
  }
  const std::string details =
      "\"fencing_token\":" + fence + ",\"waiting\":" + waiting + ",\"servers_agreeing\":1";
  const std::string status = output_at(url, {"--status", name, "--json"}, 75);
  CHECK_MESSAGE(contains(status, details), status);
  CHECK_MESSAGE(contains(status, "\"last_run\":null"), status);
  CHECK(contains(output_at(url, {"--list", "--json"}, 0), details));
  CHECK(output_at(url, {"--history", name}, 0).ends_with("running\n"));
  const std::string jobs = output_at(url, {"--history"}, 0);
  CHECK_MESSAGE(contains(jobs, "\n" + name + "  running  "), jobs);
  CHECK(std::ranges::count(jobs, '\n') == 2);
  CHECK_EXIT(break_twice(run_at(url, {"--break", name, "--yes"})), exit_with(0));
  CHECK(output_at(url, {"--status", name}, 0).starts_with(name + ": free\n"));
  CHECK(output_at(url, {"--list", "--json"}, 0) == "[]\n");
  for (RedisServer* node : {&source, &target}) {
    CHECK(!std::ranges::contains(node->keys(), key));
    node->command({"FLUSHALL"});
  }
}

TEST_CASE("inspection reports the true state at every stage of a slot migration") {
  Cluster cluster(2);
  std::vector<unsigned> stages(24);
  std::iota(stages.begin(), stages.end(), 0U);
  for (const unsigned stage : all_or_sample(stages, 4)) check_inspection_at_stage(cluster, stage);
}

TEST_CASE("inspection follows redirects without a host name") {
  Cluster cluster(2, 0, [](std::size_t) {
    return RedisServer::Options{.arguments = {"--cluster-preferred-endpoint-type", "hostname"}};
  });
  for (const unsigned stage : {1U, 6U}) check_inspection_at_stage(cluster, stage);
}

TEST_CASE("inspection finds a lock that was migrated to a master without slots") {
  Cluster cluster(1, 1);
  REQUIRE(cluster.node(1).command({"CLUSTER", "RESET", "HARD"}).text == "OK");
  const Reply bus = cluster.node(0).command({"CONFIG", "GET", "cluster-port"});
  cluster.node(1).command({"CLUSTER", "MEET", "127.0.0.1", std::to_string(cluster.node(0).port()),
                           bus.elements.at(1).text});
  const std::string id = cluster.node(1).command({"CLUSTER", "MYID"}).text;
  REQUIRE(wait_until([&] {
    return contains(cluster.node(0).command({"CLUSTER", "NODES"}).text, id) &&
           !cluster.node(1).command({"CLUSTER", "SLOTS"}).elements.empty() &&
           contains(cluster.node(1).command({"CLUSTER", "INFO"}).text, "cluster_state:ok");
  }));
  check_inspection_at_stage(cluster, 15);
}

TEST_CASE("inspection names the missing permission instead of reporting no locks") {
  Cluster cluster(2);
  const auto deny = [&](const std::string& command) {
    for (std::size_t i = 0; i < cluster.size(); ++i) {
      cluster.node(i).command({"ACL", "SETUSER", "u", "on", ">pw", "~*", "+@all", "-" + command});
    }
    return cluster.url(0, "u:pw");
  };
  RedisServer& source = cluster.owner(kJobKey);
  source.set_px(kJobKey, "other", 600'000);
  CHECK(contains(output_at(deny("eval"), {"--list"}, 77), "'lock:job': NOPERM"));
  CHECK(contains(output_at(source.url("u:pw"), {"--list"}, 77), "'lock:job': NOPERM"));
  CHECK(contains(output_at(deny("cluster"), {"--list"}, 77), "+cluster|slots"));
  CHECK(contains(output_at(deny("cluster|nodes"), {"--list"}, 77), "+cluster|nodes"));
  cluster.begin_migration(kJobKey, cluster.non_owner(kJobKey));
  for (const char* action : {"--status", "--list", "--history", "--break"}) {
    CHECK(contains(output_at(deny("asking"), {action, "job"}, 77), "'asking'"));
  }
}

TEST_CASE("--check tests the permissions while the slot of its scratch key is migrating") {
  Cluster cluster(2);
  for (const char* key : {"lock:redlock-run --check", "{tag}"}) {
    cluster.begin_migration(key, cluster.non_owner(key));
  }
  CHECK(contains(output_at(cluster.url(), {"--check"}, 0), "OK    rights"));
  // With a hash tag in the prefix, every key is in the migrating slot.
  CHECK(contains(output_at(cluster.url(), {"--check", "--json", "--prefix", "{tag}"}, 78),
                 "is being migrated"));
}

TEST_CASE("--wait-replicas works whichever node the URL names, replicas included") {
  Cluster cluster(1, 1);
  for (std::size_t node = 0; node < cluster.size(); ++node) {
    CHECK_EXIT(redlock({"-r", cluster.url(node), "--wait-replicas", "1", "job", "true"}).run(),
               exit_with(0));
  }
}

TEST_CASE("a database number works in a cluster that has databases, and is an error elsewhere") {
  RedisServer::Options options;
  const bool supported =
      !RedisServer().command({"CONFIG", "GET", "cluster-databases"}).elements.empty();
  if (supported) options.arguments = {"--cluster-databases", "4"};
  Cluster cluster(2, 0, [&](std::size_t) { return options; });
  const auto run = [](const std::string& url) {
    return redlock({"-r", url, "--min-hold", "1m", "job", "true"}).run();
  };
  const ProcessResult first = run(cluster.url(0) + "/2");
  CHECK_EXIT(first, exit_with(supported ? 0 : 78));
  CHECK(contains(first.err, "require Valkey 9") != supported);
  CHECK_EXIT(run(cluster.url(1) + "/2"), exit_with(supported ? 75 : 78));
  CHECK_EXIT(run(cluster.url(1)), exit_with(0));
}

TEST_CASE("--check names the ttl that outlasts a failover of the cluster") {
  Cluster cluster(1, 1);
  cluster.node(0).command({"CONFIG", "SET", "cluster-node-timeout", "15000"});
  const ProcessResult result = redlock({"-r", cluster.url(), "--check", "--json"}).run();
  CHECK_EXIT(result, exit_with(0));
  CHECK(
      contains(result.out, "(cluster-node-timeout), which can stop a running job; add --ttl 50s"));
  CHECK(contains(result.out, "about 25.5s"));
  CHECK(!contains(result.out, "a failover to it"));
}

}  // namespace
}  // namespace redlock::test
