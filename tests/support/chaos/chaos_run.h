// Runs contenders for one lock on five real servers and injects faults one at a time. Except during
// recorded outages, at most a minority of the servers is unavailable or has lost its data. After
// the last fault every contender must acquire the lock, and no lock key or process may remain.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "support/base/temp_dir.h"
#include "support/chaos/contender.h"
#include "support/chaos/record.h"
#include "support/network/proxy.h"
#include "support/servers/quorum.h"

namespace redlock::chaos {

struct ChaosPlan {
  test::milliseconds length{0};
  /// Seeds the faults and the jobs. Their interleaving is not reproducible.
  std::uint64_t seed = 0;
};

class ChaosRun {
 public:
  explicit ChaosRun(const ChaosPlan& plan);

  /// Injects the faults, checks recovery and shuts down.
  void run();
  /// One line per violation; empty on success.
  std::vector<std::string> violations() const;
  /// Statistics of the run, one counter per line.
  std::string totals() const;

 private:
  struct Fault {
    std::string name;
    std::int64_t weight;
    bool (ChaosRun::*inject)();
    /// The number of spare servers that it requires; see spare_.
    std::size_t servers = 0;
    bool loses_data = false;  ///< a server restarts empty
  };
  static const std::vector<Fault>& faults();

  // Phases (chaos_run.cpp).
  void inject();
  void check_recovery();
  void stop_all();
  void release_on_all_servers();
  /// Drives the contenders for `span`, or until `condition` holds; false on timeout.
  void run_for(test::milliseconds span);
  bool run_until(const std::function<bool()>& condition, test::milliseconds timeout);
  void await(const std::string& what, const std::function<bool()>& condition,
             test::milliseconds timeout);

  // Server and network faults (faults.cpp). Every fault returns false if it found no target.
  bool crash_with_data_loss();
  bool crash_with_persistence();
  bool stop_servers();
  bool pause_clients();
  bool close_connections();
  bool delay_network();
  bool freeze_network();
  bool blackhole_network();
  bool drop_replies();
  bool reset_network();
  // Faults of a contender's own processes.
  bool stop_runner();
  bool kill_runner();
  bool kill_guard();
  // Outages of a majority of the servers.
  bool stop_majority();
  bool freeze_majority();
  bool crash_majority();

  /// Between 1 and spare_ distinct random indices below `total`.
  std::vector<std::size_t> random_spare_servers(std::size_t total);
  std::vector<std::size_t> random_servers(std::size_t total, std::size_t count);
  void count_spare_servers();
  void record_restart(std::size_t server);
  /// A random fault duration: usually shorter than the TTL, sometimes longer.
  test::milliseconds duration();
  void inject_network_fault(const std::function<void(test::Proxy&)>& fault);
  void outage(const std::function<void()>& begin, const std::function<void()>& end);
  Contender* holder();
  Contender* pick_target();
  test::milliseconds random_ms(std::int64_t min, std::int64_t max) {
    return test::milliseconds(random_int(rng_, min, max));
  }

  const ChaosPlan plan_;
  Rng rng_;
  test::TempDir dir_;
  const std::string log_ = dir_.file("log");
  test::Quorum quorum_;
  /// proxies_[i] forwards to server i.
  std::vector<std::unique_ptr<test::Proxy>> proxies_;
  std::vector<std::unique_ptr<Contender>> contenders_;
  Record record_;
  std::map<std::string, std::size_t> fault_counts_;
  std::vector<std::string> failures_;
  /// When each server reaches the minimum uptime (CLOCK_BOOTTIME ns).
  std::vector<std::int64_t> eligible_at_;
  std::int64_t data_loss_allowed_at_ = 0;
  /// How many servers may fail without loss of the lease; updated before each fault. Counts only
  /// those that store the holder's token (others may store a contender's until it is released) and
  /// have reached the minimum uptime (others would not count for the next holder).
  std::size_t spare_ = 0;
};

}  // namespace redlock::chaos
