// Lets the released programs produce the keys of a job, so that every version can get a copy.
#pragma once

#include <doctest/doctest.h>

#include <chrono>
#include <map>
#include <string>
#include <tuple>
#include <vector>

#include "e2e/compatibility/differential/scenario.h"
#include "support/redis_server.h"

namespace redlock::test::differential {

struct StoredKey {
  std::string name;
  std::string value;
  /// In milliseconds since the epoch; 0 if the key does not expire.
  long long expiry;

  void store_on(RedisServer& server) const {
    Words command{"SET", name, value};
    if (expiry != 0) command.insert(command.end(), {"PXAT", std::to_string(expiry)});
    REQUIRE(server.command(command).text == "OK");
  }
};

class StoredJobs {
 public:
  // The server's clock cannot be set back, and a run would record the difference.
  StoredJobs() { server_.command({"ACL", "SETUSER", "default", "-time"}); }

  std::vector<StoredKey> keys_of(const std::vector<Job>& jobs) {
    std::vector<StoredKey> keys;
    for (const Job& job : jobs) {
      const auto [entry, is_new] = produced_.try_emplace({job.past, job.writer, job.days_ago});
      if (is_new) entry->second = produce(job);
      for (StoredKey key : entry->second) {
        for (std::size_t at = 0; (at = key.name.find(kName)) != std::string::npos;)
          key.name.replace(at, kName.size(), job.name);
        keys.push_back(key);
      }
    }
    return keys;
  }

 private:
  /// Each past is produced once, under this name. The values do not contain the name.
  inline static const std::string kName = "NAME";
  static constexpr long long kSecondsPerDay = 86'400;

  std::vector<StoredKey> produce(const Job& job) {
    server_.command({"FLUSHALL"});
    const auto launch = [&](const Words& args) {
      return Launch({program_of(job.writer), "-r", server_.url()})
          .args(args)
          .env("TZ", "UTC")
          .env("LD_PRELOAD", RR_CLOCK_AHEAD " " RR_HOST_NAME)
          .env("RR_HOST_NAME", "web2")
          .env("RR_AHEAD", std::to_string(-job.days_ago * kSecondsPerDay));
    };
    const auto run = [&](const Words& args, int status = 0) {
      const ProcessResult result = launch(args).run();
      REQUIRE_MESSAGE(result.termination == exit_with(status), result.err);
    };
    const auto hold = [&](const Words& options) {
      Run holder =
          launch(options).args({"--ttl", "5h", kName, "-c", "echo; exec sleep 60"}).start();
      holder.run_until([&holder] { return !holder.out().empty(); });
      return copy_keys(job);
    };
    switch (job.past) {
      case Past::succeeded:
        run({kName, "true"});
        break;
      case Past::failed:
        run({kName, "false"}, 1);
        break;
      case Past::recovered:
        run({kName, "false"}, 1);
        run({kName, "true"});
        break;
      case Past::cooldown:
        run({"--once-per", "10h", kName, "true"});
        break;
      case Past::held:
        return hold({});
      case Past::slot_held:
        return hold({"--slots", "2"});
      case Past::foreign_key:
        server_.set("lock:" + kName, "another program");
        break;
      case Past::scheduled_done:
        run({"--schedule", daily_schedule(), kName, "true"});
        break;
      case Past::scheduled_failed:
        run({"--schedule", daily_schedule(), kName, "false"}, 1);
        break;
      case Past::scheduled_held:
        return hold({"--schedule", daily_schedule(), "--note", "nightly"});
      case Past::id_done:
        run({"--once-for", "v1", kName, "true"});
        break;
      case Past::id_failed:
        run({"--once-for", "v1", kName, "false"}, 1);
        break;
      case Past::paused:
        run({"--pause", "inf", "--note", "disk full", kName});
        break;
      case Past::paused_by_glob:
        run({kName, "true"});
        run({"--pause", "5h", "*"});
        break;
    }
    return copy_keys(job);
  }

  std::vector<StoredKey> copy_keys(const Job& job) {
    const auto now = std::chrono::system_clock::now().time_since_epoch();
    const long long written = now / milliseconds(1) - job.days_ago * kSecondsPerDay * 1000;
    std::vector<StoredKey> keys;
    for (const std::string& key : server_.keys()) {
      const long long ttl = server_.pttl(key);
      keys.push_back({key, server_.get(key).value(), ttl < 0 ? 0 : written + ttl});
    }
    return keys;
  }

  RedisServer server_;
  std::map<std::tuple<Past, Version, int>, std::vector<StoredKey>> produced_;
};

}  // namespace redlock::test::differential
