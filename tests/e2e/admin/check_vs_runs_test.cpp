// --check agrees with real runs and with the README's monitor. For each set-up:
//   1. If a run or the monitor fails, --check shows the same cause.
//   2. If they work, also after a failover, --check does not claim that they would fail.
//   3. Its advice can be followed as printed, removes the finding, and stops no job that worked.
#include <doctest/doctest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "e2e/admin/check_site.h"
#include "support/network/network.h"
#include "support/runner/requirements.h"
#include "support/runner/test_size.h"

namespace redlock::test::check_vs_runs {
namespace {

struct SetUp {
  std::string name;
  std::function<void(Site&)> build;
  /// The exit status of --check.
  int status = 0;
  /// What both a failure and --check must say; empty if everything must work.
  std::string cause = {};
  /// What --check must say in addition.
  std::string finding = {};
};

const std::string kLockCommands = " +eval +get +set +pttl +pexpire +del";
const std::string kMinimalAcl = "~lock:* ~{lock:*" + kLockCommands;
const std::string kFullAcl = "~* &* +@all ";
/// Allows the locks and counters of the jobs, --check and --remind, but no other auxiliary key.
const std::string kCounters =
    "&* +@all ~lock:* ~{lock:job}:fence ~{lock:nightly}:fence ~{lock:redlock-run?--check}:fence "
    "~{lock:redlock-run?--remind" +
    std::string(17, '?') + "}:fence ";

void check_agreement(const SetUp& set_up, const Report& report, const Outcomes& outcomes) {
  INFO(report.text, outcomes.errors);
  CHECK(report.status == exit_with(set_up.status));
  CHECK(contains(report.text, set_up.finding));
  CHECK(outcomes.failed.empty() == set_up.cause.empty());

  if (!outcomes.failed.empty()) {
    CHECK(contains(outcomes.errors, set_up.cause));
    CHECK_FALSE(contains(outcomes.errors, "connection reset"));
    CHECK_FALSE(contains(outcomes.errors, "broken pipe"));
    CHECK(contains(report.text, set_up.cause));
    return;
  }
  for (const char* claim : {"FAIL", "would stop", "would fail", " fail:", " fail\n", " fail,"})
    CHECK_FALSE(contains(report.text, claim));
}

/// Follows the first piece of advice, and repeats --check, until none is left.
void check_advice(Site& site, Outcomes before) {
  bool has_changed_acl = false;
  Report report = site.check();
  for (int round = 0;; ++round) {
    REQUIRE_MESSAGE(round < 10, report.text);
    std::string advice;
    for (auto one = report.findings.begin(); one != report.findings.end() && advice.empty(); ++one)
      advice = site.follow(*one);
    if (advice.empty()) break;

    report = site.check();
    const Outcomes after = site.run_all();
    INFO(advice, "\n", report.text, after.errors);
    const auto remains = [&advice](const Finding& one) {
      return contains(one.text, advice + "\n") || one.text.ends_with(advice) ||
             (!advice.starts_with("ACL") && one.grade != "OK" && contains(one.text, advice));
    };
    CHECK(std::ranges::none_of(report.findings, remains));
    CHECK(std::ranges::includes(before.failed, after.failed));
    before = after;
    has_changed_acl = has_changed_acl || advice.starts_with("ACL");
  }

  INFO(report.text, before.errors);
  if (has_changed_acl && site.is_repairable)
    CHECK((before.failed.empty() && report.status == exit_with(0)));
}

void check_set_up(const SetUp& set_up) {
  CAPTURE(set_up.name);
  Site site;
  set_up.build(site);

  const Report report = site.check();
  Outcomes outcomes = site.run_all();
  if (outcomes.failed.empty() && site.fail_over) {
    site.fail_over();
    outcomes = site.run_all();
  }

  check_agreement(set_up, report, outcomes);
  check_advice(site, outcomes);
}

/// One server, on which the user has these ACL `rules`.
std::function<void(Site&)> with_acl(const std::string& rules, const std::string& prefix = "lock:",
                                    const std::string& user = "cron") {
  return [=](Site& site) {
    site.add_server();
    site.add_user(rules, user);
    site.configure("prefix = " + prefix);
  };
}

/// Executes the commands of the manual for a user that has only the lock `backup`.
void restrict_to_one_lock(Site& site) {
  site.add_server();
  site.add_user(kLockCommands);
  for (const std::string& line :
       lines_of(code_block(kServersPage, "Restricting a user to one lock", "ACL SETUSER")))
    site.enter(line);
  site.is_restricted = true;
  site.jobs = {{"backup"}, {"--schedule", "30 2 7 1 *", "backup"}};
}

TEST_CASE("--check agrees with runs: permissions and prefixes") {
  const std::vector<SetUp> set_ups{
      {"all permissions", with_acl(kFullAcl), 0, "", "OK rights complete"},
      {"the manual's minimal ACL", with_acl(kMinimalAcl), 0, "+scan"},
      {"no permission", with_acl(""), 78, "'eval' command"},
      {"without SET", with_acl(kFullAcl + "-set"), 78, " command", "cron +set\n"},
      {"without the auxiliary keys", with_acl("~lock:* &* +@all"), 78, "NOPERM"},
      {"without the record", with_acl(kCounters + "~*:history* ~*:pause* ~*:waiters"), 0, "NOPERM"},
      {"without the history", with_acl(kCounters + "~*:once* ~*:pause* ~*:waiters"), 78, "NOPERM"},
      {"without the pause", with_acl(kCounters + "~*:once* ~*:history* ~*:waiters"), 78, "NOPERM"},
      {"without the archives",
       with_acl(kCounters + "~*[^0-9]:once* ~*[0-9]}:once* ~*:history* ~*:pause* ~*:waiters"), 0,
       "NOPERM", "their archives"},
      {"without the wait queue", with_acl("~lock:* ~*:fence &* +@all"), 0, "", "waiters poll"},
      {"the keys of another prefix", with_acl(kMinimalAcl, "app:"), 69, "NOPERM"},
      {"an empty prefix", with_acl(kMinimalAcl, ""), 69, "NOPERM"},
      {"a prefix with a hash tag", with_acl(kLockCommands, "{app}:"), 69, "NOPERM"},
      {"a prefix with special characters", with_acl(kLockCommands, "my [app] *:"), 69, "NOPERM"},
      {"a user named after keys", with_acl("~* &* +@all -eval", "lock:", "keyops"), 78, "'eval'"},
      {"a user with quotes", with_acl(kFullAcl + "-eval", "lock:", "o'k\\\""), 78, "'eval'"},
      {"a user of one lock, without the keys of --remind",
       [](Site& site) {
         with_acl("~*lock:backup* ~*lock:redlock-run?--check* &* +@all")(site);
         site.jobs = {{"--schedule", "30 2 7 1 *", "backup"}};
       },
       0, "NOPERM", "--remind cannot store"},
      {"the manual's user of one lock", restrict_to_one_lock, 0, "+scan", "OK scripts"},
      {"a user of one lock, without the keys of --check",
       [](Site& site) {
         with_acl("~lock:backup ~{lock:backup}:* &{lock:backup}:* +@all")(site);
         site.is_restricted = true;
         site.jobs = {{"--schedule", "30 2 7 1 *", "backup"}};
       },
       69, "NOPERM", "only certain locks"},
  };
  for (const SetUp& set_up : all_or_sample(set_ups, 3)) check_set_up(set_up);
}

TEST_CASE("the advice for a user of one lock does not allow other locks") {
  Site site;
  restrict_to_one_lock(site);
  check_advice(site, site.run_all());

  site.jobs = {{"other"}};
  CHECK(contains(site.run_all().errors, "NOPERM"));
  CHECK(contains(site.check().text, "for any other lock, a run or a listing gets NOPERM"));
}

TEST_CASE("the advice for a user of one lock can be applied if the user has all channels") {
  for (const std::string commands : {"+@all", "+@all -subscribe"}) {
    Site site;
    with_acl("~lock:backup ~{lock:backup}:* &* " + commands)(site);
    site.is_restricted = true;
    site.jobs = {{"--schedule", "30 2 7 1 *", "backup"}};
    CHECK(site.check().status == exit_with(69));
    check_advice(site, site.run_all());
  }
}

/// One server with these `settings`, and a line in the configuration.
std::function<void(Site&)> with_settings(const std::string& settings,
                                         const std::string& line = "") {
  return [=](Site& site) {
    site.add_server();
    site.enter("CONFIG SET " + settings);
    site.configure(line);
  };
}

/// Like with_settings(), for a server whose error the runs and the monitor would retry.
std::function<void(Site&)> failing_with(const std::string& settings) {
  return [=](Site& site) {
    with_settings(settings, "connect-timeout = 1s")(site);
    site.monitor_timeout = "1s";
    site.jobs.resize(1);
  };
}

TEST_CASE("--check agrees with runs: persistence, memory and TTL") {
  const std::vector<SetUp> set_ups{
      {"no AOF", with_settings("appendonly no"), 0, "", "WARN persistence none"},
      {"appendfsync no", with_settings("appendfsync no"), 0, "",
       "WARN persistence appendfsync no: a crash of the server's host can lose"},
      {"appendfsync everysec", with_settings("appendfsync everysec"), 0, "", "can lose the last"},
      {"eviction", with_settings("maxmemory 100mb maxmemory-policy volatile-lru"), 0, "", "evict"},
      {"a chosen TTL that a job needs",
       [](Site& site) {
         with_settings("appendonly yes", "ttl = 70s")(site);
         site.jobs.push_back({"-k", "30s", "slow"});
       }},
      {"a full server", failing_with("maxmemory 1"), 78, "increase the server's maxmemory"},
      {"too few replicas", failing_with("min-replicas-to-write 1"), 78, "NOREPLICAS"},
      {"a new server with --min-uptime",
       with_settings("appendonly yes", "min-uptime = 1h\nconnect-timeout = 1s"), 0, "--min-uptime"},
  };
  for (const SetUp& set_up : all_or_sample(set_ups, 2)) check_set_up(set_up);
}

/// A TLS server, after `change` has replaced some of the certificates.
std::function<void(Site&)> with_certificates(const std::function<void(const Certificates&)>& change,
                                             const std::string& client_authentication = "yes") {
  return [=](Site& site) {
    change(site.certificates());
    site.add_tls_server(client_authentication);
  };
}

TEST_CASE("--check agrees with runs: certificates") {
  const auto sign = [](const char* name, const char* names, int days) {
    return [=](const Certificates& files) { files.sign(name, names, days); };
  };
  const std::vector<SetUp> set_ups{
      {"the CA expires", with_certificates([](const Certificates& files) { files.renew_ca(3); }), 0,
       "", "WARN certificate the server's CA certificate '/CN=authority of a test' expires in"},
      {"the client certificate expires", with_certificates(sign("client", "DNS:client", 3)), 0, "",
       "WARN certificate the client certificate expires in"},
      {"the server certificate expires", with_certificates(sign("server", "IP:127.0.0.1", 3)), 0,
       "", "WARN certificate the server certificate expires in"},
      {"an unused client certificate expires",
       with_certificates(sign("client", "DNS:client", 3), "no"), 0, "", "OK certificate"},
      {"another name", with_certificates(sign("server", "DNS:other", 30)), 77, "is not valid for"},
  };
  for (const SetUp& set_up : all_or_sample(set_ups, 1)) check_set_up(set_up);
}

TEST_CASE("--check agrees with runs: servers that refuse connections") {
  const std::vector<SetUp> set_ups{
      {"a missing password", [](Site& site) { site.add_server({.password = "secret"}); }, 77,
       "the server requires a password"},
      {"too many clients", failing_with("maxclients 1"), 69, "max number of clients"},
      {"one of three servers is down",
       [](Site& site) {
         site.add_server();
         site.add_server();
         site.add_server().stop();
         site.configure("min-uptime = 0");
         site.monitor_timeout = "1s";
       },
       69, "connection refused; the other servers still form a quorum"},
  };
  for (const SetUp& set_up : set_ups) check_set_up(set_up);

  SUBCASE("protected mode") {
    SKIP_UNLESS(can_unshare());
    const Network network;
    for (const std::string start :
         {"redis = redis://", "redis = redis://:password@", "redis = redis+cluster://",
          "wait-replicas = 1\nredis = redis://"}) {
      const auto build = [&](Site& site) {
        const RedisServer& server = site.add_server({.arguments = {"--protected-mode", "yes"},
                                                     .addresses = {Network::address(0)},
                                                     .under = network.on_server_host()},
                                                    false);
        site.configure(start + server.name());
        site.under = network.on_host(0);
      };
      check_set_up({"protected mode with " + start, build, 77, "in protected mode (set requirepass",
                    "DENIED"});
    }
  }
}

/// A cluster of one master and one replica, which announce host names. The replica's port in the
/// reply to ROLE is closed, like an address that only the nodes can reach.
void add_cluster_with_host_names(Site& site) {
  Cluster& cluster = site.add_cluster(
      1, 1,
      {"--cluster-announce-hostname", "localhost", "--replica-announce-port", "1",
       "--cluster-preferred-endpoint-type", "hostname", "--repl-ping-replica-period", "1"});
  site.configure("redis = " + cluster.url());
  // A master announces its replica only once that has received data.
  REQUIRE(wait_until([&cluster] {
    return cluster.node(0).command({"CLUSTER", "SLOTS"}).elements.at(0).elements.size() == 4;
  }));

  site.fail_over = [&cluster] {
    REQUIRE(cluster.node(1).command({"CLUSTER", "FAILOVER"}).text == "OK");
    cluster.next_owner(kJobKey, cluster.node(0));
  };
}

/// A cluster whose URL has the given `scheme`.
Cluster& add_cluster(Site& site, std::size_t masters, const std::string& scheme = "redis+cluster") {
  Cluster& cluster = site.add_cluster(masters, 0);
  // This node accepts the scratch key of --check, whatever the scheme is.
  site.configure("redis = " + scheme + "://" + cluster.owner("lock:redlock-run --check").name());
  return cluster;
}

TEST_CASE("--check agrees with runs: clusters") {
  const std::vector<SetUp> set_ups{
      {"nodes that announce host names", add_cluster_with_host_names, 0, "", "OK rights complete"},
      {"the manual's minimal ACL",
       [](Site& site) {
         add_cluster(site, 2);
         site.add_user(kMinimalAcl);
       },
       0, "+cluster|slots"},
      {"one master without SET",
       [](Site& site) {
         Cluster& cluster = add_cluster(site, 2);
         site.add_user(kFullAcl);
         cluster.non_owner("lock:redlock-run --check").command({"ACL", "SETUSER", "cron", "-set"});
       },
       78, " command", "cron +set\n"},
      {"the URL of a single server", [](Site& site) { add_cluster(site, 2, "redis"); }, 78,
       "use redis+cluster://"},
      {"the same without INFO",
       [](Site& site) {
         add_cluster(site, 2, "redis");
         site.add_user(kFullAcl + "-info");
         site.is_repairable = false;
       },
       0, "use redis+cluster://"},
      {"the same for the only master", [](Site& site) { add_cluster(site, 1, "redis"); }},
      {"the URL of a cluster for a single server",
       [](Site& site) {
         site.configure("redis = redis+cluster://" + site.add_server({}, false).name());
       },
       78, "cluster mode is disabled"},
  };
  for (const SetUp& set_up : all_or_sample(set_ups, 1)) check_set_up(set_up);
}

/// A master on which the user has all permissions, and a replica with these further ACL `rules`.
std::function<void(Site&)> with_replica_acl(const Args& rules) {
  return [=](Site& site) {
    SentinelGroup& group = site.add_sentinels(1);
    site.add_user(kFullAcl);
    for (const std::string& rule : rules) group.server(1).command({"ACL", "SETUSER", "cron", rule});
  };
}

TEST_CASE("a key that only a replica denies is reported as a danger in a failover") {
  for (const char* other_key : {"~*:history*", "~*:pause*"}) {
    Site site;
    with_replica_acl({"resetkeys", "~lock:*", "~{lock:redlock-run?--check}:fence", other_key})(
        site);
    CHECK(contains(site.check().text, "a failover to it would stop running jobs"));
  }
}

void add_sentinel_minority(Site& site) {
  SentinelGroup& group = site.add_sentinels(0);
  group.sentinel(0).kill9();
  group.sentinel(1).kill9();
  site.fail_over = {};
}

TEST_CASE("--check agrees with runs: Sentinel and replicas") {
  const std::vector<SetUp> set_ups{
      {"a failover that outlasts the lease", [](Site& site) { site.add_sentinels(1); }, 0, "",
       "can stop a running job; add --ttl"},
      {"a replica without the user",
       [](Site& site) {
         SentinelGroup& group = site.add_sentinels(1);
         site.add_user(kFullAcl);
         group.server(1).command({"ACL", "DELUSER", "cron"});
       },
       0, "WRONGPASS"},
      {"a minority of the Sentinels",
       [](Site& site) {
         add_sentinel_minority(site);
         site.jobs.resize(1);
       },
       69, "requires a majority of the Sentinels"},
      {"a minority of the Sentinels, for one of three servers",
       [](Site& site) {
         add_sentinel_minority(site);
         site.add_server();
         site.add_server();
         site.configure("min-uptime = 0");
       },
       0, "", "WARN servers"},
      {"a replica that does not acknowledge",
       [](Site& site) {
         RedisServer& master = site.add_server({{"--repl-diskless-sync-delay", "0"}});
         RedisServer& replica =
             site.add_server({{"--replicaof", "127.0.0.1", std::to_string(master.port())}}, false);
         REQUIRE(wait_until([&master] { return master.online_replicas() == 1; }));
         replica.pause();
         site.configure("wait-replicas = 1\nnode-timeout = 200ms\nconnect-timeout = 1s");
         site.jobs.resize(1);
       },
       0, "only 0 of 1 replicas acknowledged"},
      {"a replica without SCAN", with_replica_acl({"-scan"}), 0, "+scan"},
      {"a replica without WAIT",
       [](Site& site) {
         with_replica_acl({"-wait"})(site);
         site.configure("wait-replicas = 1\nconnect-timeout = 2s");
         site.monitor_timeout = "2s";
         site.is_repairable = false;  // the failover leaves no replica
       },
       0, "'wait'"},
      {"a replica that allows only the locks of --check",
       with_replica_acl({"resetkeys", "~*redlock-run?--*"}), 0, "NOPERM"},
  };
  for (const SetUp& set_up : all_or_sample(set_ups, 1)) check_set_up(set_up);
}

}  // namespace
}  // namespace redlock::test::check_vs_runs
