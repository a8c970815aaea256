// Which lease a nested run joins, and with what timing.
#include "guard/nesting.h"

#include <doctest/doctest.h>

#include <map>
#include <string>

#include "guard/environment.h"
#include "unit/cli/option_driver.h"

namespace redlock::guard {
namespace {

const std::string kToken = std::string(32, 'a') + ".1@host:7:1700000000";

/// Sets the lock variables of an outer run, with the suffix `outer`.
void set_outer_lock(const std::string& key, const std::string& outer = "") {
  cli::variables["REDLOCK_KEY" + outer] = key;
  cli::variables["REDLOCK_TOKEN" + outer] = kToken;
  cli::variables["REDLOCK_FENCE" + outer] = "12";
  cli::variables["REDLOCK_TTL_MS" + outer] = "60000";
}

config::Config config_for(const std::string& key) {
  config::Config config;
  config.lock.key = LockKey(key);
  config.lock.slot_keys = {config.lock.key};
  config.lock.timing = core::Timing::for_ttl(Duration::seconds(30));
  return config;
}

TEST_CASE("an outer lease is found at any nesting level") {
  cli::variables.clear();
  CHECK(find_outer_leases(config_for("lock:a").lock, cli::fake_getenv).empty());
  set_outer_lock("lock:c");
  set_outer_lock("lock:b", "_OUTER");
  set_outer_lock("lock:a", "_OUTER_OUTER");
  for (const char* key : {"lock:a", "lock:b", "lock:c"}) {
    const auto outer = find_outer_leases(config_for(key).lock, cli::fake_getenv);
    REQUIRE(outer.size() == 1);
    CHECK(outer[0].key.get() == key);
    CHECK(outer[0].token.get() == kToken);
    CHECK(outer[0].fence == FencingToken(12));
    CHECK(outer[0].ttl == Duration::seconds(60));
  }
  CHECK(find_outer_leases(config_for("lock:d").lock, cli::fake_getenv).empty());
}

TEST_CASE("invalid or missing lock variables yield no outer lease") {
  const std::pair<const char*, const char*> rows[] = {
      {"REDLOCK_TOKEN", "x"},    {"REDLOCK_TOKEN", ""},     {"REDLOCK_FENCE", "-1"},
      {"REDLOCK_TTL_MS", "499"}, {"REDLOCK_TTL_MS", "1e4"}, {"REDLOCK_TTL_MS", "99999999999999"},
  };
  for (const auto& [name, value] : rows) {
    CAPTURE(std::string(name) + "=" + value);
    cli::variables.clear();
    set_outer_lock("lock:a");
    REQUIRE(!find_outer_leases(config_for("lock:a").lock, cli::fake_getenv).empty());
    cli::variables[name] = value;
    CHECK(find_outer_leases(config_for("lock:a").lock, cli::fake_getenv).empty());
    cli::variables.erase(name);
    CHECK(find_outer_leases(config_for("lock:a").lock, cli::fake_getenv).empty());
  }
}

TEST_CASE("a joined run uses the outer TTL and keeps its own grace period if it fits") {
  cli::variables.clear();
  set_outer_lock("lock:a");
  config::Config config = config_for("lock:a");
  config.lock.min_hold = Duration::seconds(9);
  config.tree.kill_after_given = true;
  config.lock.timing.kill_after = Duration::seconds(2);
  const auto outer = find_outer_leases(config.lock, cli::fake_getenv);
  REQUIRE(outer.size() == 1);
  config::Config joined = joined_config(config, outer[0]);
  CHECK(joined.lock.timing.ttl == Duration::seconds(60));
  CHECK(joined.lock.timing.kill_after == Duration::seconds(2));
  CHECK(joined.lock.min_hold == Duration());
  config.lock.timing.kill_after = Duration::seconds(600);
  joined = joined_config(config, outer[0]);
  CHECK(core::check(joined.lock.timing) == core::TimingError::none);
}

TEST_CASE("a joined run renews every 10 s under any long lease") {
  config::LeaseDetails outer;
  outer.ttl = Duration::seconds(300);
  const auto interval = [&outer] {
    return joined_config(config_for("lock:a"), outer).lock.timing.renew_interval;
  };
  CHECK(interval() == Duration::seconds(10));
  outer.ttl = Duration::seconds(3600);
  CHECK(interval() == Duration::seconds(10));
}

TEST_CASE("there is no outer TTL without a number in REDLOCK_TTL_MS") {
  for (const char* const value : {"", "x", "-1", "1e4"}) {
    cli::variables = {{"REDLOCK_TTL_MS", value}};
    CHECK(outer_ttl(cli::fake_getenv) == Duration());
  }
}

}  // namespace
}  // namespace redlock::guard
