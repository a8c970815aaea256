// A Redis Cluster: the key's slot is found, and followed when it moves or its owner dies.
#include <doctest/doctest.h>

#include <string>
#include <vector>

#include "support/cluster.h"
#include "support/job_log.h"
#include "support/lock_run.h"

TEST_SUITE_BEGIN("cluster");

namespace redlock::test {
namespace {

Launch run_at(const std::string& url, const std::vector<std::string>& args) {
  std::vector<std::string> words{"-r", url};
  words.insert(words.end(), args.begin(), args.end());
  return redlock(words);
}

/// Every name that has a slot can be locked, from every node.
void check_names(Cluster& cluster) {
  const std::vector<std::string> names{
      "job",     "a b",         "{user:1}:mail", "a{b",
      "*?[x]%s", "n\xC3\xA4me", "/usr/bin/x",    std::string(512, 'x')};
  for (std::size_t node = 0; node < cluster.size(); ++node) {
    for (const std::string& name : names) {
      CAPTURE(name);
      const std::string held = "lock:" + name;
      CHECK_ENDING(run_at(cluster.url(node), {name, probe(), "exit", "6"}).run(), exit_with(6));
      CHECK(!cluster.owner(held).exists(held));
    }
  }
  for (std::size_t node = 0; node < cluster.size(); ++node)
    CHECK(only_records_left(cluster.node(node)));
  for (const std::string name : {"a}b", "{}a", "}"}) {
    const Ending refused = run_at(cluster.url(), {name, "true"}).run();
    CHECK_ENDING(refused, exit_with(78));
    CHECK(contains(refused.err, "choose another NAME"));
  }
}

/// A node given as a server of its own says how to write a cluster.
void check_single_node(Cluster& cluster) {
  const Ending ending = run_at(cluster.stranger(kJobKey).url(), {"job", "true"}).run();
  CHECK_ENDING(ending, exit_with(78));
  CHECK(contains(ending.err, "redis+cluster://"));
  const Ending check = run_at(cluster.node(0).url(), {"--check"}).run();
  CHECK_ENDING(check, exit_with(78));
  CHECK(contains(check.out, "redis+cluster://"));
}

/// The slot moves under a job, its keys one after the other: the lease is kept.
void check_moving_slot(Cluster& cluster) {
  const TempDir dir;
  const std::string go = dir.file("go");
  Run run =
      run_at(cluster.url(), {"--ttl", "3s", "job", probe(), "await", go, "exit", "3"}).start();
  RedisServer& from = cluster.owner(kJobKey);
  RedisServer& to = cluster.stranger(kJobKey);
  REQUIRE(wait_until([&] { return from.exists(kJobKey); }));
  const auto await_renewal = [&](RedisServer& server) {
    server.command({"ASKING"});
    server.reset_counters();
    REQUIRE(wait_until([&] { return server.script_calls() > 0; }));
  };
  cluster.begin_move(kJobKey, to);
  await_renewal(from);
  cluster.move_key(kJobFence, to);  // now they stand apart for a moment
  cluster.move_key(kJobHistory, to);
  cluster.move_key(kJobKey, to);
  await_renewal(to);
  CHECK_ENDING(run_at(cluster.url(), {"job", "true"}).run(), exit_with(75));
  cluster.end_move(kJobKey, to);
  await_renewal(to);
  touch(go);
  CHECK_ENDING(run.wait(), exit_with(3));
  CHECK(!to.exists(kJobKey));
  CHECK(!from.exists(kJobKey));
}

/// A job that ends while its slot is being moved leaves no key behind.
void check_end_on_the_move(Cluster& cluster) {
  const TempDir dir;
  const std::string go = dir.file("go");
  Run run = run_at(cluster.url(), {"job", probe(), "await", go}).start();
  RedisServer& from = cluster.owner(kJobKey);
  RedisServer& to = cluster.stranger(kJobKey);
  REQUIRE(wait_until([&] { return from.exists(kJobKey); }));
  cluster.begin_move(kJobKey, to);
  cluster.move_key(kJobKey, to);
  touch(go);
  CHECK_ENDING(run.wait(), exit_with(0));
  cluster.move_key(kJobFence, to);
  cluster.move_key(kJobHistory, to);
  cluster.end_move(kJobKey, to);
  CHECK(only_records_left(to));
  CHECK(only_records_left(from));
}

/// Waiting for the lock and handing it over work as with one server.
void check_waiting(Cluster& cluster) {
  const TempDir dir;
  const std::string log = dir.file("log");
  std::vector<Run> runs;
  for (std::size_t i = 0; i < 6; ++i) {
    runs.push_back(run_at(cluster.url(i % 3), {"-w", "30s", "job", probe(), "beat", log,
                                               "n" + std::to_string(i), "100"})
                       .start());
  }
  for (Run& run : runs) CHECK_ENDING(run.wait(), exit_with(0));
  CHECK(overlap(read_log(log)) == "");
}

TEST_CASE("names, waiting, and slots that move: a lock in a cluster is as good as on one server") {
  Cluster cluster(3);
  check_names(cluster);
  check_single_node(cluster);
  check_waiting(cluster);
  check_moving_slot(cluster);
  check_end_on_the_move(cluster);
}

TEST_CASE("nodes without a name to be called by: a slot that moves under a job is followed") {
  Cluster cluster(3, 0, [](std::size_t) {
    return RedisServer::Options{.arguments = {"--cluster-preferred-endpoint-type", "hostname"}};
  });
  check_moving_slot(cluster);
}

TEST_CASE(
    "the owner dies under a job, and was the only node that we were given: the lease is kept") {
  Cluster cluster(3, 1);
  RedisServer& owner = cluster.owner(kJobKey);
  const TempDir dir;
  const std::string go = dir.file("go");
  Run run = run_at("redis+cluster://" + owner.name(),
                   {"-vv", "--ttl", "12s", "job", probe(), "await", go, "exit", "2"})
                .start();
  // With the first renewal it has learned of the others, and the replica has the lock.
  REQUIRE(wait_until([&run] { return contains(run.err(), "#2 granted"); }));
  owner.kill9();
  RedisServer& next = cluster.next_owner(kJobKey, owner);
  next.reset_counters();
  REQUIRE_MESSAGE(wait_until([&] { return next.script_calls() > 0; }), run.err());
  CHECK(next.exists(kJobKey));
  touch(go);
  CHECK_ENDING(run.wait(), exit_with(2));
  CHECK(!next.exists(kJobKey));
}

TEST_CASE("the owner hangs under a job, and so does the first node of the URL: others are asked") {
  Cluster cluster(3, 1);
  RedisServer& owner = cluster.owner(kJobKey);
  const std::string url =
      "redis+cluster://" + owner.name() + "," + cluster.stranger(kJobKey).name();
  const TempDir dir;
  const std::string go = dir.file("go");
  const std::string in = dir.file("in");
  Run run =
      run_at(url, {"--ttl", "12s", "job", probe(), "touch", in, "await", go, "exit", "4"}).start();
  REQUIRE(wait_until([&in] { return exists(in); }));
  // Its replica has it, too, with the counter.
  RedisServer* heir = nullptr;
  REQUIRE(wait_until([&] {
    for (std::size_t i = 3; i < 6; ++i) {
      if (cluster.node(i).command({"DBSIZE"}).integer == 3) heir = &cluster.node(i);
    }
    return heir != nullptr;
  }));
  owner.pause();
  REQUIRE(wait_until([heir] { return heir->info("replication", "role") == "master"; }));
  // By its next renewal the holder has to find out and move.
  REQUIRE_MESSAGE(wait_until([heir] { return heir->script_calls() > 0; }, milliseconds(25'000)),
                  run.err());
  CHECK_ENDING(run_at(url, {"job", "true"}).run(), exit_with(75));
  touch(go);
  CHECK_ENDING(run.wait(), exit_with(4));
  CHECK_ENDING(run_at(url, {"job", "true"}).run(), exit_with(0));
  owner.resume();
}

TEST_CASE("a server outside of a cluster is refused as one") {
  RedisServer server;
  const Ending ending = run_at("redis+cluster://" + server.name(), {"job", "true"}).run();
  CHECK_ENDING(ending, exit_with(78));
  CHECK(contains(ending.err, "use redis://HOST:PORT"));
  CHECK(server.keys().empty());
}

TEST_CASE("a cluster without one of its parts: 69, and it says why") {
  Cluster cluster(3);
  cluster.owner(kJobKey).kill9();
  RedisServer& alive = cluster.node(0).pid() > 0 ? cluster.node(0) : cluster.node(1);
  REQUIRE(wait_until(
      [&] { return contains(alive.command({"CLUSTER", "INFO"}).text, "cluster_state:fail"); }));
  const Ending ending =
      run_at("redis+cluster://" + alive.name(), {"--connect-timeout", "1s", "job", "true"}).run();
  CHECK_ENDING(ending, exit_with(69));
  CHECK(contains(ending.err, "CLUSTERDOWN"));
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
    run.reach([&] { return exists(dir.file("in")); });
    RedisServer& target = cluster.stranger(key);
    cluster.begin_move(key, target);
    if (stage % 2 == 1) cluster.move_key(key, target);
    if (stage >= 2) cluster.move_key("{" + key + "}:history{}:fence", target);
    touch(dir.file("go"));
    CHECK_ENDING(run.wait(), exit_with(0));
    CHECK(run.err() == "");
    // Meanwhile a monitor may get "unknown", but not "no success".
    CHECK(redlock({"-r", cluster.url(), "--history", name, "--within", "1h"}).run().how !=
          exit_with(1));
    for (const std::string& rest : cluster.owner(key).keys()) {
      if (contains(rest, key)) cluster.move_key(rest, target);
    }
    cluster.end_move(key, target);
    CHECK(target.pttl(key) > 60'000);
    CHECK_ENDING(redlock({"-r", cluster.url(), "--history", name, "--within", "1h"}).run(),
                 exit_with(0));
  }
}

TEST_CASE("--wait-replicas works whichever node the URL names, replicas included") {
  Cluster cluster(1, 1);
  for (std::size_t node = 0; node < cluster.size(); ++node) {
    CHECK_ENDING(redlock({"-r", cluster.url(node), "--wait-replicas", "1", "job", "true"}).run(),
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
  const Ending first = run(cluster.url(0) + "/2");
  CHECK_ENDING(first, exit_with(supported ? 0 : 78));
  CHECK(contains(first.err, "require Valkey 9") != supported);
  CHECK_ENDING(run(cluster.url(1) + "/2"), exit_with(supported ? 75 : 78));
  CHECK_ENDING(run(cluster.url(1)), exit_with(0));
}

TEST_CASE("--check names the ttl that outlasts a failover of the cluster") {
  Cluster cluster(1, 1);
  cluster.node(0).command({"CONFIG", "SET", "cluster-node-timeout", "15000"});
  const Ending ending = redlock({"-r", cluster.url(), "--check", "--json"}).run();
  CHECK_ENDING(ending, exit_with(0));
  CHECK(
      contains(ending.out, "(cluster-node-timeout), which can stop a running job; use --ttl 60s"));
  CHECK(!contains(ending.out, "a failover to it"));
}

}  // namespace
}  // namespace redlock::test

TEST_SUITE_END();
