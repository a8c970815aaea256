#include <doctest/doctest.h>

#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "check/findings.h"
#include "check/outage_tolerance.h"
#include "support/base/text.h"
#include "support/base/wall_time.h"

namespace redlock::check {
namespace {

constexpr WallTime kNow = from_unix(1'800'000'000);

config::Config default_config() {
  config::Config config;
  config.lock.prefix = "lock:";
  config.lock.timing = core::Timing::for_ttl(Duration::seconds(30));
  config.servers.urls.emplace_back();
  return config;
}

redis::ServerInfo info(const std::string& text) {
  return redis::ServerInfo({.kind = redis::Reply::Kind::text, .text = text});
}

/// A server that passes every check.
ServerFacts good_server() {
  ServerFacts facts;
  facts.url.endpoints = {{.host = "redis.example", .port = 6379}};
  facts.info = info(
      "# Server\r\nredis_version:7.0.15\r\nuptime_in_seconds:90000\r\nmaxmemory:0\r\n"
      "maxmemory_policy:noeviction\r\naof_enabled:1\r\nconnected_slaves:1\r\n");
  facts.fsync = "always";
  facts.role = "master";
  facts.ahead = Duration::milliseconds(-20);
  facts.round_trips = {Duration::milliseconds(2), Duration::milliseconds(1)};
  return facts;
}

/// The warnings and failures, each as "category: text".
std::vector<std::string> faults(const ServerFacts& facts,
                                const config::Config& config = default_config()) {
  std::vector<std::string> texts;
  for (const Finding& finding : findings_of(facts, config, kNow)) {
    if (finding.severity != render::Severity::good)
      texts.push_back(finding.category + ": " + finding.text);
  }
  return texts;
}

TEST_CASE("a correctly configured server has no warnings and a one-line summary") {
  CHECK(faults(good_server()).empty());
  CHECK(summary_of(good_server()) == "redis 7.0.15, master, up for 1d01h");
  CHECK(summary_of(ServerFacts()).empty());
}

TEST_CASE("each fault produces exactly one finding") {
  const std::string missing = "); run this in redis-cli on every node:\n  ACL SETUSER default ";
  struct Row {
    std::string name;
    void (*inject_fault)(ServerFacts&);
    std::string begins;
  };
  for (const Row& row : {
           Row{"replica", [](ServerFacts& f) { f.role = "slave"; },
               "role: the server is a replica"},
           Row{"full", [](ServerFacts& f) { f.failures["set"] = "OOM command not allowed"; },
               "locks: cannot be acquired now: OOM"},
           Row{"rights", [](ServerFacts& f) { f.failures["del"] = "NOPERM this user"; },
               "rights: missing permissions (NOPERM this user" + missing + "+del\n"},
           Row{"keys",
               [](ServerFacts& f) {
                 f.failures["get"] = f.failures["set"] = "NOPERM No permissions to access a key";
               },
               "rights: missing permissions (NOPERM No permissions to access a key" + missing +
                   "~lock:* ~{lock:*\n"},
           Row{"channels",
               [](ServerFacts& f) {
                 f.failures["subscribe"] = "NOPERM No permissions to access a channel";
               },
               "rights: without &{lock:*: waiters poll"},
           Row{"certificate",
               [](ServerFacts& f) {
                 f.certificates = {{"one", kNow + Seconds(259'200)},
                                   {"two", kNow + Seconds(9'000'000)}};
               },
               "certificate: one expires in 3 days"},
           Row{"fsync", [](ServerFacts& f) { f.fsync = "no"; }, "persistence: appendfsync no"},
           Row{"no fsync during a rewrite", [](ServerFacts& f) { f.skips_fsync_on_rewrite = true; },
               "persistence: no-appendfsync-on-rewrite yes: during a snapshot or AOF rewrite, a "
               "crash of the server's host can lose"},
           Row{"unknown fsync", [](ServerFacts& f) { f.fsync = ""; },
               "persistence: CONFIG GET is not supported: cannot check appendfsync"},
           Row{"clock", [](ServerFacts& f) { f.ahead = Duration::seconds(-90); },
               "clock: 1m30s behind this host: harmless for locks, but a run with --schedule "
               "reports an offset above 60s"},
           Row{"distance",
               [](ServerFacts& f) { f.round_trips.push_back(Duration::milliseconds(900)); },
               "distance: round trip: median 2.00 ms, max 900.00 ms (3 samples): near"},
       }) {
    CAPTURE(row.name);
    ServerFacts facts = good_server();
    row.inject_fault(facts);
    const std::vector<std::string> found = faults(facts);
    REQUIRE(found.size() == 1);
    CHECK_MESSAGE(found[0].starts_with(row.begins), found[0]);
  }
}

TEST_CASE("appendfsync everysec is no warning, although a crash of the server can lose writes") {
  ServerFacts facts = good_server();
  facts.fsync = "everysec";
  CHECK(faults(facts).empty());

  const std::vector<Finding> findings = findings_of(facts, default_config(), kNow);
  const auto persistence = std::ranges::find(findings, "persistence", &Finding::category);
  REQUIRE(persistence != findings.end());
  CHECK(test::contains(persistence->text, "a crash of the server or its host can lose"));
}

TEST_CASE("missing persistence is a warning even if --min-uptime covers the ttl") {
  ServerFacts facts = good_server();
  facts.info = info("uptime_in_seconds:90000\nmaxmemory_policy:noeviction\naof_enabled:0\n");
  REQUIRE(faults(facts).size() == 1);
  config::Config with_min_uptime = default_config();
  with_min_uptime.lock.min_uptime = with_min_uptime.lock.timing.ttl;
  REQUIRE(faults(facts, with_min_uptime).size() == 1);
  for (const config::Config& config : {default_config(), with_min_uptime})
    CHECK(faults(facts, config)[0].contains("can run again despite --schedule"));
  facts.info = info("uptime_in_seconds:3\nmaxmemory_policy:noeviction\naof_enabled:0\n");
  CHECK(faults(facts, with_min_uptime).size() == 2);
}

TEST_CASE("a negative uptime is never shown, and excludes a server only with --min-uptime") {
  ServerFacts facts = good_server();
  facts.info = info("uptime_in_seconds:-7199\nmaxmemory_policy:noeviction\naof_enabled:1\n");
  CHECK(summary_of(facts) == "master");
  CHECK(faults(facts).empty());

  config::Config config = default_config();
  config.lock.min_uptime = config.lock.timing.ttl;
  const std::vector<std::string> found = faults(facts, config);
  REQUIRE(found.size() == 1);
  CHECK(found[0].starts_with("uptime: its clock was set back to before its start; excluded"));
}

TEST_CASE("a setting that INFO does not show is unknown, and no change to it is advised") {
  ServerFacts facts = good_server();
  facts.info = info("redis_version:4.0.0\n");
  config::Config config = default_config();
  config.lock.min_uptime = config.lock.timing.ttl;
  const std::vector<std::string> found = faults(facts, config);
  REQUIRE(found.size() == 3);
  CHECK(found[0].starts_with("eviction: unknown"));
  CHECK(found[1].starts_with("persistence: unknown"));
  CHECK(found[2].starts_with("uptime: unknown"));
  for (const std::string& text : found) CHECK(!text.contains("CONFIG"));
  CHECK(summary_of(facts) == "redis 4.0.0, master");
}

TEST_CASE("the remedy for eviction on Dragonfly names its own setting") {
  ServerFacts facts = good_server();
  facts.has_other_keys = false;
  facts.info = info("dragonfly_version:df-v1.30.0\nmaxmemory:9\nmaxmemory_policy:eviction\n");
  CHECK(faults(facts).at(0).ends_with("without cache_mode"));
}

TEST_CASE("the advice to keep a setting names the configuration file, or else the command line") {
  for (const std::string file : {"", "/etc/redis.conf"}) {
    ServerFacts facts = good_server();
    facts.has_other_keys = false;
    facts.info =
        info("aof_enabled:0\nmaxmemory:9\nmaxmemory_policy:volatile-lru\nconfig_file:" + file);
    const std::vector<std::string> found = faults(facts);
    REQUIRE(found.size() == 2);
    for (const std::string& text : found) {
      const std::string place = file.empty() ? "the server's command line" : file;
      CHECK(text.contains("to the end of " + place));
      CHECK(!text.contains("CONFIG REWRITE"));
    }
  }
}

TEST_CASE("the advice to change a setting includes the replicas, if there are any") {
  for (const std::string replicas : {"0", "2"}) {
    ServerFacts facts = good_server();
    facts.has_other_keys = false;
    facts.info = info(
        "aof_enabled:0\nmaxmemory:9\nmaxmemory_policy:volatile-lru\nconnected_slaves:" + replicas);
    const std::vector<std::string> found = faults(facts);
    REQUIRE(found.size() == 2);
    for (const std::string& text : found)
      CHECK(text.ends_with("each replica") == (replicas == "2"));
  }
}

TEST_CASE("with an occurrence, eviction and missing persistence warn of a repeated job") {
  ServerFacts facts = good_server();
  facts.info = info("uptime_in_seconds:90000\nmaxmemory:9\nmaxmemory_policy:allkeys-lru\n");
  config::Config config = default_config();
  config.lock.min_uptime = config.lock.timing.ttl;
  config.lock.occurrence.id = "v1";
  const std::vector<std::string> found = faults(facts, config);
  REQUIRE(found.size() == 2);
  for (const std::string& text : found) CHECK(text.contains("job can run again"));
  CHECK(faults(good_server(), config).empty());

  facts.info = info("uptime_in_seconds:90000\nmaxmemory:9\nmaxmemory_policy:volatile-lru\n");
  CHECK_FALSE(test::contains(faults(facts, config).at(0), "job can run again"));
}

TEST_CASE("without the field maxmemory, only noeviction is approved") {
  ServerFacts facts = good_server();
  const std::string fields = "uptime_in_seconds:90000\naof_enabled:1\nmaxmemory_policy:";
  facts.info = info(fields + "volatile-lru\n");
  REQUIRE(faults(facts).size() == 1);
  CHECK(faults(facts)[0].starts_with("eviction: volatile-lru: the memory limit is unknown"));

  facts.info = info(fields + "noeviction\n");
  CHECK(faults(facts).empty());
}

TEST_CASE("an OK finding says what it does not cover") {
  ServerFacts facts = good_server();
  facts.certificates = {{"one", kNow + Seconds(9'000'000)}};
  config::Config config = default_config();
  config.servers.tls.certificate = "client.crt";

  std::map<std::string, std::string> texts;
  for (const Finding& one : findings_of(facts, config, kNow)) texts[one.category] = one.text;
  CHECK(texts["rights"].ends_with("on replicas, only the basic permissions are checked"));
  CHECK(texts["eviction"].ends_with("replicas are not checked"));
  CHECK(texts["persistence"].ends_with("replicas are not checked"));
  CHECK(texts["certificate"].ends_with("only if they are in --cert"));
}

TEST_CASE("a job survives a failover only if enough replicas remain") {
  struct Row {
    std::optional<std::size_t> replicas;
    int required;
    Severity severity;
    std::string text;
  };
  for (const Row& row : {Row{0, 0, Severity::warning, "no replica can be promoted"},
                         Row{1, 0, Severity::good, "the lease outlasts it"},
                         Row{1, 1, Severity::good, "so it stops a running job"},
                         Row{2, 1, Severity::good, "the lease outlasts it"},
                         Row{std::nullopt, 1, Severity::good, "and enough others remain"}}) {
    config::Config config = default_config();
    config.servers.wait_replicas = row.required;
    for (const auto evaluate : {check_sentinel_failover, check_cluster_failover}) {
      const Finding finding = evaluate(Duration::seconds(1), row.replicas, config);
      CHECK(finding.severity == row.severity);
      CHECK_MESSAGE(test::contains(finding.text, row.text), finding.text);
    }
  }
}

}  // namespace
}  // namespace redlock::check
