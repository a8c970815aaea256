#include "support/chaos/chaos_run.h"

#include <algorithm>

#include "support/processes/process.h"
#include "support/program/lock_run.h"

namespace redlock::chaos {
namespace {

using test::milliseconds;

constexpr std::size_t kServers = 5;
/// A majority, as a network outage requires.
constexpr std::size_t kProxies = 3;
constexpr std::size_t kContenders = 6;
constexpr milliseconds kTtl{2'000};
constexpr milliseconds kPollInterval{5};
/// Time allowed to acquire the lock against all other contenders when no fault is active.
constexpr milliseconds kAcquireTimeout{40'000};

/// Written data survives kill -9 without fsync. With fsync, a slow disk could stall all servers at
/// once, which would be an unrecorded outage.
test::Quorum::Options server_options(std::size_t) {
  return {.arguments = {"--appendfsync", "no"}, .persistent = true};
}

/// The options common to all runs, followed by `more`.
std::vector<std::string> run_arguments(const std::vector<std::string>& more) {
  std::vector<std::string> all{"-w", "inf", "--ttl", std::to_string(kTtl.count()) + "ms"};
  all.append_range(more);
  return all;
}

std::size_t acquisitions(const test::JobLog& log) {
  return test::count(log, "enter");
}

}  // namespace

ChaosRun::ChaosRun(const ChaosPlan& plan)
    : plan_(plan), rng_(plan.seed), quorum_(kServers, server_options), eligible_at_(kServers) {
  record_.ttl = kTtl.count() * 1'000'000;
  quorum_.use_default_min_uptime();
  for (std::size_t i = 0; i < kProxies; ++i) {
    proxies_.push_back(std::make_unique<test::Proxy>(quorum_[i].port()));
    quorum_.set_url(i, proxies_.back()->url());
  }
  for (std::size_t i = 0; i < kContenders; ++i) {
    contenders_.push_back(std::make_unique<Contender>(
        "c" + std::to_string(i), quorum_, run_arguments({}), log_, plan.seed * kContenders + i));
  }
}

void ChaosRun::run_for(milliseconds span) {
  static_cast<void>(run_until([] { return false; }, span));
}

bool ChaosRun::run_until(const std::function<bool()>& condition, milliseconds timeout) {
  const test::Stopwatch watch;
  do {
    for (const auto& contender : contenders_) contender->tick(record_.runs);
    if (condition()) return true;
    test::sleep_for(kPollInterval);
  } while (watch.elapsed() < timeout);
  return false;
}

void ChaosRun::await(const std::string& what, const std::function<bool()>& condition,
                     milliseconds timeout) {
  if (!run_until(condition, timeout)) {
    failures_.push_back(what + " within " + std::to_string(timeout.count()) + " ms");
  }
}

void ChaosRun::run() {
  await(
      "no contender acquired the lock initially",
      [this] { return acquisitions(test::read_log(log_)) > 0; }, kAcquireTimeout);
  const test::Stopwatch watch;
  while (watch.elapsed() < plan_.length) inject();
  check_recovery();
  stop_all();
  record_.log = test::read_log(log_);
}

void ChaosRun::inject() {
  count_spare_servers();
  const bool data_loss_allowed = test::boottime_ns() >= data_loss_allowed_at_;
  std::vector<const Fault*> candidates;
  for (const Fault& fault : faults()) {
    if (fault.servers > spare_ || (fault.loses_data && !data_loss_allowed)) continue;
    candidates.insert(candidates.end(), static_cast<std::size_t>(fault.weight), &fault);
  }
  const auto last = static_cast<std::int64_t>(candidates.size()) - 1;
  const Fault& fault = *candidates[static_cast<std::size_t>(random_int(rng_, 0, last))];
  if ((this->*fault.inject)()) ++fault_counts_[fault.name];
  run_for(random_ms(0, 400));
}

void ChaosRun::check_recovery() {
  const std::int64_t faults_ended = test::boottime_ns();
  const auto all_acquired = [&] {
    const test::JobLog log = test::read_log(log_);
    bool all = true;
    for (const auto& contender : contenders_) {
      const bool acquired = std::any_of(log.begin(), log.end(), [&](const test::JobRecord& stamp) {
        return stamp.what == "enter" && stamp.at > faults_ended && contender->owns(stamp.run);
      });
      // Waiters are not strictly ordered, so keep it from starving the others.
      if (acquired) contender->drain();
      all = all && acquired;
    }
    return all;
  };
  await("after the last fault, a contender did not acquire the lock", all_acquired,
        kAcquireTimeout);
}

void ChaosRun::stop_all() {
  for (const auto& contender : contenders_) contender->drain();
  const auto all_ended = [this] {
    return std::none_of(contenders_.begin(), contenders_.end(),
                        [](const auto& contender) { return contender->is_running(); });
  };
  await("at shutdown, a run did not exit", all_ended, 2 * kAcquireTimeout);

  release_on_all_servers();

  // The key of a killed run remains until its TTL expires.
  if (!run_until([this] { return quorum_.keys_left().empty(); }, 2 * kTtl)) {
    failures_.push_back("keys remained after shutdown:" + quorum_.keys_left());
  }
  const auto all_dead = [this] {
    const test::JobLog log = test::read_log(log_);
    return std::none_of(log.begin(), log.end(),
                        [](const test::JobRecord& stamp) { return test::is_running(stamp.pid); });
  };
  await("at shutdown, a job process did not exit", all_dead, kTtl);
}

/// The wait queue entry of a killed or disconnected run, or of a late request, remains until the
/// next release on that server, or for three minutes. A short run would miss a server that is below
/// the minimum uptime or still has the key of an earlier run, because a majority is enough. The
/// final run therefore continues until every server has its key.
void ChaosRun::release_on_all_servers() {
  const std::string started = dir_.file("started");
  const std::string finish = dir_.file("finish");
  test::Run last =
      test::probe_job(quorum_, run_arguments({}), {"touch", started, "await", finish}).start();

  const auto holds_all = [&] {
    if (!test::exists(started)) return false;
    const std::string token = quorum_.majority_value(test::kJobKey);
    return !token.empty() && quorum_.count(test::kJobKey, token) == kServers;
  };
  await("the final run did not set its key on every server", holds_all, kAcquireTimeout);

  test::touch(finish);
  const test::ProcessResult& result = last.wait(kAcquireTimeout);
  if (result.termination != test::exit_with(0))
    failures_.push_back("the final run: " + result.termination + result.err);
}

std::vector<std::string> ChaosRun::violations() const {
  std::vector<std::string> all = chaos::violations(record_);
  all.append_range(failures_);
  return all;
}

std::string ChaosRun::totals() const {
  const auto ended_with = [this](const std::string& termination) {
    return std::count_if(
        record_.runs.begin(), record_.runs.end(),
        [&termination](const RunRecord& run) { return run.termination == termination; });
  };
  std::string text = "seed " + std::to_string(plan_.seed) + ", " + std::to_string(kServers) +
                     " servers, " + std::to_string(kContenders) + " contenders, ttl " +
                     std::to_string(kTtl.count()) + " ms\n";
  const auto line = [&text](const std::string& what, std::size_t number) {
    text += "  " + what + std::string(what.size() < 40 ? 40 - what.size() : 1, ' ') +
            std::to_string(number) + "\n";
  };
  line("acquisitions", acquisitions(record_.log));
  line("runs", record_.runs.size());
  for (const auto& [name, times] : fault_counts_) line("fault: " + name, times);
  line("leases lost", static_cast<std::size_t>(ended_with(kLeaseLostExit)));
  line("unexpected exits", unexpected_exits(record_).size());
  line("overlaps", overlaps(record_).size());
  line("fencing tokens that did not increase", fencing_violations(record_).size());
  line("jobs that outlived their lease", lease_overruns(record_).size());
  line("liveness or cleanup failures", failures_.size());
  return text;
}

}  // namespace redlock::chaos
