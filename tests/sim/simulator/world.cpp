#include "sim/simulator/world.h"

#include "core/deadlines.h"

namespace redlock::sim {

World::World(const Plan& p, bool readable)
    : plan(p), rng(p.seed), trace(readable), checks(*this), mail(*this) {
  // Large, unrelated offsets expose comparisons between different clocks.
  const auto clock = [this] {
    return Clock{rng.ms_between(1'000'000, 100'000'000),
                 rng.between(-plan.max_drift_ppm, plan.max_drift_ppm)};
  };
  for (std::size_t i = 0; i < plan.servers; ++i) {
    servers.push_back(std::make_unique<Server>(*this, i, clock()));
  }
  for (std::size_t i = 0; i < plan.hosts; ++i) {
    const Duration skew = rng.up_to(plan.max_wall_skew);
    hosts.push_back(std::make_unique<Host>(*this, i, clock(), skew));
    Host& host = *hosts.back();
    if (plan.broken.fast_host_clocks) host.set_ppm(5'000'000);
    const std::size_t entries = plan.views.empty() ? plan.servers : plan.views.at(i).size();
    for (std::size_t entry = 0; entry < entries; ++entry) {
      const std::size_t server = plan.views.empty() ? entry : plan.views[i][entry];
      host.links.push_back(std::make_unique<Link>(*this, host, entry, *servers.at(server)));
    }
  }
}

World::~World() = default;

bool World::step(TimePoint end) {
  if (!schedule.run_next(end)) return false;
  ++counts.events;
  checks.after_step();
  steps_at_once_ = schedule.now() == last_step_ ? steps_at_once_ + 1 : 0;
  last_step_ = schedule.now();
  if (steps_at_once_ > 10'000) checks.violate(Check::busy_loop, "simulation time does not advance");
  return true;
}

bool World::is_fault_free(std::size_t server) const {
  if (faults_ended_at_ <= schedule.now()) return true;
  return plan.fault_scope == FaultScope::minority && server < core::quorum_of(plan.servers);
}

void World::end_faults() {
  record(Trace::kNone, "faults end");
  faults_ended_at_ = schedule.now();
  for (const auto& server : servers) {
    server->start();
    server->resume();
    server->accept_writes();
  }
  for (const auto& host : hosts) {
    for (const auto& link : host->links) link->heal();
    host->runner.resume();
    host->guard.process.resume();
  }
  for (const auto& server : servers) server->resume_job();
}

void World::for_links_of(std::size_t server, const std::function<void(Link&)>& what) {
  for (const auto& host : hosts) {
    for (const auto& link : host->links) {
      if (link->server() == server) what(*link);
    }
  }
}

}  // namespace redlock::sim
