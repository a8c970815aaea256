// A job whose holder has crashed, for the tests of the wait for its lease.
#pragma once

#include <csignal>
#include <cstdint>
#include <string>
#include <vector>

#include "e2e/once_job.h"
#include "e2e/virtual_time.h"
#include "support/processes/process.h"
#include "support/servers/quorum.h"

namespace redlock::test {

inline const std::string kWaitsForDeadHolder = "waiting for a holder that seems to have died";

/// A OnceJob on new servers, in virtual time.
class CrashingJob {
 public:
  using Args = std::vector<std::string>;

  explicit CrashingJob(std::size_t servers)
      : quorum(servers, [](std::size_t) { return Quorum::Options{.persistent = true}; }),
        time(quorum.arguments(), masters()),
        job(quorum.arguments()) {}

  /// A run of `program` on a host of its own, so that it is no repeated start.
  Launch launch(const Args& options, const std::string& script = "true",
                const std::string& program = binary()) {
    time.host = "web" + std::to_string(++hosts_);
    return time.launch(options, program).args(job.operands(script));
  }

  /// Returns once COMMAND has started and every server has the lock. It ends after `job.finish()`.
  Run hold(const Args& options, const std::string& program = binary()) {
    const std::string before = job.starts();
    Run run = launch(options, OnceJob::kBlock, program).start();
    run.run_until([&] { return job.starts() != before && quorum.count(kJobKey) == quorum.size(); });
    return run;
  }

  /// Kills `holder`, and returns once its job has ended.
  static void crash(Run& holder) {
    const pid_t guard = holder.guard();
    holder.signal(SIGKILL);
    holder.wait();
    REQUIRE(wait_until([guard] { return !is_running(guard); }));
  }

  /// Sets the rest of the lease, which the virtual time does not change. 0 ends it.
  void set_lease(std::int64_t seconds) {
    for (RedisServer* server : masters())
      server->command({"PEXPIRE", kJobKey, std::to_string(seconds * 1000)});
  }

  /// Starts a run, and returns once it waits for the holder's lease.
  Run start_waiting(const Args& options, const std::string& script = "true") {
    Run run = launch(options, script).start();
    run.run_until([&run] { return contains(run.err(), kWaitsForDeadHolder); });
    return run;
  }

  Quorum quorum;
  VirtualTime time;
  const OnceJob job;

 private:
  std::vector<RedisServer*> masters() {
    std::vector<RedisServer*> servers;
    servers.reserve(quorum.size());
    for (std::size_t i = 0; i < quorum.size(); ++i) servers.push_back(&quorum[i]);
    return servers;
  }

  int hosts_ = 0;
};

}  // namespace redlock::test
