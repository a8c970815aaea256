// A contender for the lock: runs randomly generated jobs under it, one after another.
#pragma once

#include <sys/types.h>

#include <cstddef>
#include <cstdint>
#include <optional>
#include <random>
#include <string>
#include <vector>

#include "support/chaos/record.h"
#include "support/servers/quorum.h"

namespace redlock::chaos {

using Rng = std::mt19937_64;

/// A uniformly distributed number in [min, max].
std::int64_t random_int(Rng& rng, std::int64_t min, std::int64_t max);
/// True with probability 1/n.
bool one_in(Rng& rng, std::int64_t n);

class Contender {
 public:
  /// `quorum` must outlive it; its jobs write to the file `log`.
  Contender(std::string name, const test::Quorum& quorum, std::vector<std::string> options,
            std::string log, std::uint64_t seed);

  /// Appends the current run to `done` if it has exited, then starts the next one unless draining.
  void tick(std::vector<RunRecord>& done);
  /// Starts no more runs.
  void drain() { draining_ = true; }
  bool is_running() const { return run_.has_value(); }

  /// The pid of the current runner, or -1.
  pid_t runner() const { return run_ ? run_->pid() : -1; }
  /// The pid of the current guard, or -1.
  pid_t guard() const;
  /// True if no fault has been injected into the current run. A run receives at most one.
  bool is_fault_free() const { return run_ && current_.allowed_exits.empty(); }
  /// Records the exits that the fault about to be injected may cause in the current run.
  void allow_exits(const std::vector<std::string>& allowed_exits) {
    current_.allowed_exits = allowed_exits;
  }
  /// True if this contender started the run `name`.
  bool owns(const std::string& name) const { return name.rfind(name_ + ".", 0) == 0; }

 private:
  std::vector<std::string> next_job();
  void start();

  const std::string name_;
  const test::Quorum& quorum_;
  const std::vector<std::string> options_;
  const std::string log_;
  Rng rng_;
  std::size_t runs_ = 0;
  bool draining_ = false;
  std::optional<test::Run> run_;
  RunRecord current_;
};

}  // namespace redlock::chaos
