// Checks the wait of a scheduled run for the lease of a dead holder; see -n in redlock-run(1).
//
// - That wait ends by its next scheduled time.
// - If killed runners are the only fault, it does not wait for a holder that is alive.
// - In such a plan, it is not skipped because of a holder that has been dead for more than a
//   renewal interval, if it could start its job at the end of that lease.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>

#include "base/time.h"
#include "core/verdict.h"

namespace redlock::sim {

class Host;
class World;

class ExpiryChecks {
 public:
  explicit ExpiryChecks(World& world) : world_(world) {}

  void on_attempt(const Host& host);
  void on_runner_killed(const Host& host);
  /// Call when a server sets the key for `run`, which then replaces any dead holder.
  void on_key_set(std::uint64_t run);
  void on_run_end(const Host& host, const core::Verdict& verdict);
  /// Call after each step.
  void check_wait(const Host& host);

  /// Whether the run has ever waited for the end of a lease.
  bool has_waited(const Host& host) const;

 private:
  bool has_only_deaths() const;

  World& world_;
  /// When the last holder was killed during its job, by its run_name().
  std::map<std::string, TimePoint> killed_at_;
  std::set<std::uint64_t> waiting_runs_;
};

}  // namespace redlock::sim
