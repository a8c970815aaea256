#include "sim/simulator/fault_injector.h"

#include <algorithm>
#include <csignal>
#include <span>

#include "core/deadlines.h"

namespace redlock::sim {

void FaultInjector::begin() {
  world_.schedule.in(world_.plan.fault_period, [this] { world_.end_faults(); });
  world_.on_record_written = [this](const Server& server) { inject_after_write(server.index); };
  schedule_next();
  if (world_.plan.job_pauses) schedule_job_pause();
  if (world_.plan.stops) schedule_stop();
  if (world_.plan.write_faults) schedule_write_fault();
  for (const auto& server : std::span(world_.servers).last(world_.plan.failed_servers))
    schedule_lasting_fault(*server);
}

void FaultInjector::schedule_lasting_fault(Server& server) {
  if (world_.plan.starts_in_outage) return inject_lasting_fault(server);

  const Duration delay = world_.rng.one_in(2) ? Duration() : world_.rng.ms_between(0, 2000);
  world_.schedule.in(delay, [this, &server] { inject_lasting_fault(server); });
}

void FaultInjector::inject_lasting_fault(Server& server) {
  switch (world_.rng.between(0, world_.plan.starts_in_outage ? 3 : 2)) {
    case 0:
      server.crash(Memory::kept);
      break;
    case 1:
      server.hang(TimePoint::never());
      break;
    case 2:
      world_.for_links_of(server.index,
                          [](Link& link) { link.block(Direction::both, TimePoint::never()); });
      break;
    default:
      server.fail_writes(WriteFault::out_of_memory, TimePoint::never());
      break;
  }
}

void FaultInjector::schedule_write_fault() {
  const core::Timing& timing = world_.plan.timing;
  world_.schedule.in(random_duration(timing.ttl * 4), [this, &timing] {
    if (world_.faults_ended_at() <= world_.schedule.now()) return;

    Rng& rng = world_.rng;
    const auto fault = static_cast<WriteFault>(rng.between(0, 2));
    const Duration longest = rng.one_in(4) ? timing.connect_timeout * 2 : timing.ttl * 4;
    const TimePoint until = world_.schedule.now() + random_duration(longest);
    const bool affects_all = rng.one_in(2);
    for (const auto& server : world_.servers) {
      if (affects_all || rng.one_in(2)) server->fail_writes(fault, until);
    }

    world_.schedule.at(until, [this] { schedule_write_fault(); });
  });
}

void FaultInjector::schedule_stop() {
  world_.schedule.in(world_.rng.up_to(world_.plan.timing.ttl * 2), [this] {
    if (world_.faults_ended_at() <= world_.schedule.now()) return;

    Host& host = any_host();
    // A runner that is delayed reads the signal only after the end of the job.
    const bool may_pause = world_.plan.pauses && host.run() != nullptr && !host.guard.dead() &&
                           !host.guard.process.paused();
    if (may_pause && world_.rng.one_in(2))
      host.pause_runner(world_.schedule.now() + world_.rng.up_to(world_.plan.timing.ttl / 2));

    const int number = world_.rng.one_in(2) ? SIGTERM : SIGHUP;
    if (world_.rng.one_in(4)) {
      host.hang_up();
    } else {
      world_.rng.one_in(2) ? host.signal(number) : host.signal_group(number);
    }
    schedule_stop();
  });
}

void FaultInjector::schedule_job_pause() {
  const Duration ttl = world_.plan.timing.ttl;
  world_.schedule.in(pause_rng_.up_to(ttl * 5), [this, ttl] {
    if (world_.faults_ended_at() <= world_.schedule.now()) return;
    const bool resumes = pause_rng_.one_in(2);
    const bool partial = pause_rng_.one_in(2);
    const Duration duration =
        pause_rng_.one_in(2) ? Duration::infinite() : pause_rng_.up_to(ttl * 4);
    for (const auto& server : world_.servers) {
      if (partial && pause_rng_.one_in(2)) continue;
      world_.schedule.in(pause_rng_.up_to(world_.plan.max_delay), [=, this, &server] {
        const TimePoint now = world_.schedule.now();
        if (server->last_outage() > now || world_.faults_ended_at() <= now) return;
        resumes ? server->resume_job() : server->pause_job(duration);
      });
    }
    schedule_job_pause();
  });
}

void FaultInjector::schedule_next() {
  const Duration ttl = world_.plan.timing.ttl;
  if (world_.faults_ended_at() <= world_.schedule.now()) return;
  if (world_.plan.fault_scope == FaultScope::rolling) {
    roll();
    return;
  }
  world_.schedule.in(random_duration(ttl), [this] {
    if (world_.faults_ended_at() <= world_.schedule.now()) return;
    inject_random_fault();
    schedule_next();
  });
}

Host& FaultInjector::any_host() {
  return *world_.hosts[world_.rng.draw() % world_.hosts.size()];
}

/// A random server that may have faults; the number of servers if there is none.
std::size_t FaultInjector::any_server() {
  const std::size_t all = world_.servers.size();
  const std::size_t first =
      world_.plan.fault_scope == FaultScope::minority ? core::quorum_of(world_.plan.servers) : 0;
  return first == all ? all : first + world_.rng.draw() % (all - first);
}

void FaultInjector::inject_random_fault() {
  if (world_.rng.one_in(3)) return inject_process_fault(any_host());
  const std::size_t server = any_server();
  if (server < world_.servers.size()) inject_server_fault(server, world_.plan.timing.ttl * 5 / 2);
}

void FaultInjector::inject_after_write(std::size_t server) {
  if (world_.plan.fault_scope != FaultScope::all || !world_.rng.one_in(3)) return;
  world_.schedule.in(Duration(), [this, server] {
    if (world_.is_fault_free(server)) return;
    world_.rng.one_in(2) ? inject_random_fault()
                         : inject_server_fault(server, world_.plan.timing.ttl * 2);
  });
}

/// Always leaves either the runner or the guard running.
void FaultInjector::inject_process_fault(Host& host) {
  const Plan& plan = world_.plan;
  const bool runner_healthy = host.run() != nullptr && !host.runner.paused();
  const bool guard_healthy = !host.guard.exists() || !host.guard.process.paused();
  const bool alone = host.guard.dead() && host.guard.job_alive();
  if (plan.signals && world_.rng.one_in(4)) return host.signal(SIGTERM);
  if (plan.clock_jumps && world_.rng.one_in(4))
    return host.jump_wall_clock(random_duration(plan.timing.ttl * 3));
  if (!runner_healthy || !guard_healthy || alone) return;
  const TimePoint until = world_.schedule.now() + random_duration(plan.timing.ttl * 5 / 2);
  switch (world_.rng.between(0, 3)) {
    case 0:
      if (plan.deaths) host.kill_runner();
      break;
    case 1:
      if (plan.deaths && plan.fault_scope == FaultScope::all) host.guard.kill();
      break;
    case 2:
      if (!plan.pauses) break;
      world_.rng.one_in(2) ? host.pause_runner(until) : host.signal(SIGTSTP);
      break;
    default:
      if (!plan.pauses || !host.guard.exists()) break;
      world_.record(host.index, "guard is paused");
      host.guard.process.pause(until);
      break;
  }
}

void FaultInjector::inject_server_fault(std::size_t server, Duration max_duration) {
  const Plan& plan = world_.plan;
  switch (world_.rng.between(0, 3)) {
    case 0:
      if (plan.crashes) crash(*world_.servers[server], max_duration);
      break;
    case 1:
      if (plan.hangs)
        world_.servers[server]->hang(world_.schedule.now() + random_duration(max_duration));
      break;
    case 2: {
      // Make it unreachable from one host or from all.
      const bool all = world_.rng.one_in(3);
      inject_link_faults(server, all, max_duration);
      break;
    }
    default:
      if (plan.data_loss != DataLoss::none) world_.servers[server]->save();
      inject_link_faults(server, false, max_duration);
      break;
  }
}

void FaultInjector::inject_link_faults(std::size_t server, bool all, Duration max_duration) {
  std::vector<Link*> links;
  world_.for_links_of(server, [&links](Link& link) { links.push_back(&link); });
  if (links.empty()) return;
  Link* const chosen = links[world_.rng.draw() % links.size()];
  for (Link* const link : links) {
    if (all || link == chosen) inject_link_fault(*link, max_duration);
  }
}

void FaultInjector::inject_link_fault(Link& link, Duration max_duration) {
  if (world_.plan.resets && world_.rng.one_in(2)) {
    link.reset_connection();
  } else if (world_.plan.partitions) {
    const auto direction = static_cast<Direction>(world_.rng.between(0, 2));
    link.block(direction, world_.schedule.now() + random_duration(max_duration));
  }
}

void FaultInjector::crash(Server& server, Duration max_duration) {
  if (!server.running()) return;
  const DataLoss data_loss = world_.plan.data_loss;
  const bool loses_data = data_loss != DataLoss::none && !world_.rng.one_in(4) &&
                          (data_loss == DataLoss::any || may_lose_data(server));
  const Memory memory = !loses_data            ? Memory::kept
                        : world_.rng.one_in(4) ? Memory::stale
                                               : Memory::lost;
  server.crash(memory);
  // Most servers restart quickly.
  const Duration down = world_.rng.one_in(2) ? random_duration(Duration::milliseconds(100))
                                             : random_duration(max_duration);
  world_.schedule.in(down, [&server] { server.start(); });
}

bool FaultInjector::may_lose_data(Server& server) {
  for (std::uint32_t slot = 0; slot < world_.plan.slots; ++slot) {
    if (!may_lose_data(server, slot)) return false;
  }
  return true;
}

bool FaultInjector::may_lose_data(Server& server, std::uint32_t slot) {
  const Key* const key = server.key(slot);
  if (key == nullptr) return true;
  const auto others =
      std::count_if(world_.servers.begin(), world_.servers.end(), [&](const auto& other) {
        const Key* const same = other->key(slot);
        return other->index != server.index && same != nullptr && same->run == key->run &&
               same->attempt == key->attempt && same->sent >= key->sent;
      });
  const std::size_t quorum = core::quorum_of(world_.plan.servers);
  return static_cast<std::size_t>(others) >= world_.plan.servers - quorum + 1;
}

void FaultInjector::roll() {
  const core::Timing& timing = world_.plan.timing;
  const std::size_t servers = world_.servers.size();
  const std::size_t minority = servers - core::quorum_of(servers);
  const std::size_t first = world_.rng.draw() % servers;
  const Duration max_duration = random_duration(timing.ttl);
  for (std::size_t i = 0; i < minority; ++i)
    inject_server_fault((first + i) % servers, max_duration);
  if (world_.rng.one_in(4)) inject_process_fault(any_host());
  // Worst-case time to heal: a pending connection attempt, a renewal round and a retry.
  const Duration to_heal =
      timing.connect_limit() + timing.renew_interval + timing.ttl / 10 + timing.node_timeout * 3;
  world_.schedule.in(max_duration + to_heal, [this] { schedule_next(); });
}

}  // namespace redlock::sim
