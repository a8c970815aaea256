// Injects the random faults that a plan allows.
#pragma once

#include <vector>

#include "sim/simulator/world.h"

namespace redlock::sim {

class FaultInjector {
 public:
  explicit FaultInjector(World& world) : world_(world), pause_rng_(world.plan.seed * 3) {}

  /// Schedules faults for the plan's fault period, and their removal at its end.
  void begin();
  /// Whether this server may lose its data under DataLoss::limited; see plan.h.
  bool may_lose_data(Server& server);

 private:
  void schedule_next();
  /// Runs --pause or --resume at random times.
  void schedule_stop();
  void schedule_job_pause();
  /// Makes the writes of some or all servers fail, at random times.
  void schedule_write_fault();
  /// Makes `server` fail before or during the first runs; see Plan::failed_servers.
  void schedule_lasting_fault(Server& server);
  void inject_lasting_fault(Server& server);
  void inject_random_fault();
  /// Randomly timed faults would rarely fall between a write to the record and its reply.
  void inject_after_write(std::size_t server);
  /// FaultScope::rolling: injects faults into one minority at a time.
  void roll();
  void inject_process_fault(Host& host);
  void inject_server_fault(std::size_t server, Duration max_duration);
  /// Affects one or `all` of the links to `server`.
  void inject_link_faults(std::size_t server, bool all, Duration max_duration);
  void inject_link_fault(Link& link, Duration max_duration);
  void crash(Server& server, Duration max_duration);
  bool may_lose_data(Server& server, std::uint32_t slot);
  std::size_t any_server();
  Host& any_host();
  Duration random_duration(Duration max_duration) { return world_.rng.up_to(max_duration); }

  World& world_;
  Rng pause_rng_;
};

}  // namespace redlock::sim
