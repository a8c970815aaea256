// Fault injection. Each function reverts its fault before it returns; only the reduced uptime of a
// restarted server persists.
#include <signal.h>

#include <algorithm>

#include "support/chaos/chaos_run.h"
#include "support/program/lock_run.h"

namespace redlock::chaos {
namespace {

using test::milliseconds;
using test::RedisServer;

/// Time until a restarted server counts toward the quorum again: --min-uptime equals the TTL, and
/// Redis rounds its uptime up to whole seconds.
constexpr std::int64_t kMinUptimeNs = 4'000'000'000;
/// Most outages last long enough for all leases to expire.
constexpr std::int64_t kMinOutageMs = 500;
constexpr std::int64_t kMaxOutageMs = 4'000;
/// The largest minority of five servers.
constexpr std::size_t kMinority = 2;

}  // namespace

const std::vector<ChaosRun::Fault>& ChaosRun::faults() {
  static const std::vector<Fault> all{
      {"kill -9 of a server, restart empty", 6, &ChaosRun::crash_with_data_loss, 1, true},
      {"kill -9 of servers, restart with data", 3, &ChaosRun::crash_with_persistence, 1},
      {"SIGSTOP of servers", 3, &ChaosRun::stop_servers, 1},
      {"CLIENT PAUSE", 3, &ChaosRun::pause_clients, 1},
      {"CLIENT KILL on all servers", 2, &ChaosRun::close_connections},
      {"network: slow", 2, &ChaosRun::delay_network, 1},
      {"network: cut", 2, &ChaosRun::freeze_network, 1},
      {"network: black hole", 2, &ChaosRun::blackhole_network, 1},
      {"network: replies lost", 2, &ChaosRun::drop_replies, 1},
      {"network: reset", 2, &ChaosRun::reset_network, 1},
      {"SIGSTOP of a runner", 3, &ChaosRun::stop_runner},
      {"kill -9 of a runner", 2, &ChaosRun::kill_runner},
      {"kill -9 of a guard", 2, &ChaosRun::kill_guard},
      {"majority: SIGSTOP", 2, &ChaosRun::stop_majority, kMinority},
      {"majority: network cut", 2, &ChaosRun::freeze_majority, kMinority},
      {"majority: kill -9, restart with data", 2, &ChaosRun::crash_majority, kMinority},
  };
  return all;
}

void ChaosRun::count_spare_servers() {
  const std::string token = quorum_.majority_value(test::kJobKey);
  const std::vector<std::optional<std::string>> votes = quorum_.values(test::kJobKey);
  const std::int64_t now = test::boottime_ns();
  std::size_t safe = 0;
  for (std::size_t i = 0; i < votes.size(); ++i) {
    if (!token.empty() && votes[i] == token && eligible_at_[i] <= now) ++safe;
  }
  spare_ = safe > quorum_.majority() ? safe - quorum_.majority() : 0;
}

void ChaosRun::record_restart(std::size_t server) {
  eligible_at_[server] = test::boottime_ns() + kMinUptimeNs;
}

std::vector<std::size_t> ChaosRun::random_servers(std::size_t total, std::size_t count) {
  std::vector<std::size_t> indices(total);
  for (std::size_t i = 0; i < total; ++i) indices[i] = i;
  std::shuffle(indices.begin(), indices.end(), rng_);
  indices.resize(count);
  return indices;
}

std::vector<std::size_t> ChaosRun::random_spare_servers(std::size_t total) {
  const auto max = static_cast<std::int64_t>(spare_);
  return random_servers(total, static_cast<std::size_t>(random_int(rng_, 1, max)));
}

milliseconds ChaosRun::duration() {
  return one_in(rng_, 3) ? random_ms(1'000, 3'000) : random_ms(50, 700);
}

bool ChaosRun::crash_with_data_loss() {
  const std::size_t affected = random_servers(quorum_.size(), 1).front();
  quorum_[affected].kill9();
  if (one_in(rng_, 2)) run_for(duration());
  quorum_[affected].restart_empty();
  record_restart(affected);
  data_loss_allowed_at_ = eligible_at_[affected];
  return true;
}

bool ChaosRun::crash_with_persistence() {
  const std::vector<std::size_t> affected = random_spare_servers(quorum_.size());
  for (const std::size_t i : affected) quorum_[i].kill9();
  run_for(duration());
  for (const std::size_t i : affected) quorum_[i].restart();
  for (const std::size_t i : affected) record_restart(i);
  return true;
}

bool ChaosRun::stop_servers() {
  const std::vector<std::size_t> affected = random_spare_servers(quorum_.size());
  for (const std::size_t i : affected) quorum_[i].pause();
  run_for(duration());
  for (const std::size_t i : affected) quorum_[i].resume();
  return true;
}

bool ChaosRun::pause_clients() {
  const milliseconds span = duration();
  for (const std::size_t i : random_spare_servers(quorum_.size())) {
    quorum_[i].pause_clients(span);
  }
  run_for(span);
  return true;
}

bool ChaosRun::close_connections() {
  for (std::int64_t times = random_int(rng_, 1, 15); times > 0; --times) {
    quorum_.each(0, quorum_.size(), [](RedisServer& server) { server.disconnect_clients(); });
    run_for(milliseconds(100));
  }
  return true;
}

void ChaosRun::inject_network_fault(const std::function<void(test::Proxy&)>& fault) {
  const std::vector<std::size_t> affected = random_spare_servers(proxies_.size());
  for (const std::size_t i : affected) fault(*proxies_[i]);
  run_for(duration());
  for (const std::size_t i : affected) proxies_[i]->pass();
}

bool ChaosRun::delay_network() {
  const milliseconds span = random_ms(10, 600);
  inject_network_fault([span](test::Proxy& proxy) { proxy.delay(span); });
  run_for(span);  // let data in flight arrive
  return true;
}
bool ChaosRun::freeze_network() {
  inject_network_fault([](test::Proxy& proxy) { proxy.freeze(); });
  return true;
}
bool ChaosRun::blackhole_network() {
  inject_network_fault([](test::Proxy& proxy) { proxy.drop_all(); });
  return true;
}
bool ChaosRun::drop_replies() {
  inject_network_fault([](test::Proxy& proxy) { proxy.drop_replies(); });
  return true;
}
bool ChaosRun::reset_network() {
  inject_network_fault([](test::Proxy& proxy) { proxy.refuse(); });
  return true;
}

/// The contender whose token is on a majority; null if the lock is free or that run has exited.
Contender* ChaosRun::holder() {
  const std::string token = quorum_.majority_value(test::kJobKey);
  for (const auto& contender : contenders_) {
    const std::string pid = ":" + std::to_string(contender->runner()) + ":";
    if (contender->is_running() && test::contains(token, pid)) return contender.get();
  }
  return nullptr;
}

/// Usually the holder, sometimes a waiter; null if the chosen run has already received a fault.
Contender* ChaosRun::pick_target() {
  Contender* found = nullptr;
  if (!one_in(rng_, 4)) {
    static_cast<void>(run_until([&] { return (found = holder()) != nullptr; }, milliseconds(500)));
  }
  if (found == nullptr) {
    const auto last = static_cast<std::int64_t>(contenders_.size()) - 1;
    found = contenders_[static_cast<std::size_t>(random_int(rng_, 0, last))].get();
  }
  return found->is_fault_free() ? found : nullptr;
}

bool ChaosRun::stop_runner() {
  Contender* const target = pick_target();
  if (target == nullptr) return false;
  const pid_t pid = target->runner();
  target->allow_exits({kLeaseLostExit});
  ::kill(pid, SIGSTOP);
  run_for(random_ms(50, 4'000));
  // A stopped process cannot have exited, so its pid has not been reused.
  ::kill(pid, SIGCONT);
  return true;
}

bool ChaosRun::kill_runner() {
  Contender* const target = pick_target();
  if (target == nullptr) return false;
  target->allow_exits({test::killed_by(SIGKILL)});
  ::kill(target->runner(), SIGKILL);
  return true;
}

bool ChaosRun::kill_guard() {
  Contender* const target = pick_target();
  const pid_t guard = target == nullptr ? -1 : target->guard();
  if (guard <= 0) return false;
  target->allow_exits({kLeaseLostExit});
  ::kill(guard, SIGKILL);
  return true;
}

void ChaosRun::outage(const std::function<void()>& begin, const std::function<void()>& end) {
  begin();
  // No request sent from here on is granted by a majority.
  const std::int64_t from = test::boottime_ns();
  run_for(random_ms(kMinOutageMs, kMaxOutageMs));
  record_.outages.push_back({from, test::boottime_ns()});
  end();
}

bool ChaosRun::stop_majority() {
  const auto affected = random_servers(quorum_.size(), quorum_.majority());
  outage(
      [&] {
        for (const std::size_t i : affected) quorum_[i].pause();
      },
      [&] {
        for (const std::size_t i : affected) quorum_[i].resume();
      });
  return true;
}

bool ChaosRun::freeze_majority() {
  outage(
      [&] {
        for (const auto& proxy : proxies_) proxy->freeze();
      },
      [&] {
        for (const auto& proxy : proxies_) proxy->pass();
      });
  return true;
}

bool ChaosRun::crash_majority() {
  const auto affected = random_servers(quorum_.size(), quorum_.majority());
  outage(
      [&] {
        for (const std::size_t i : affected) quorum_[i].kill9();
      },
      [&] {
        for (const std::size_t i : affected) quorum_[i].restart();
      });
  for (const std::size_t i : affected) record_restart(i);
  return true;
}

}  // namespace redlock::chaos
