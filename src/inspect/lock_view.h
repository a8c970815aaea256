// The state of one lock, combined from all servers.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/strong.h"
#include "redis/errors.h"
#include "store/lock_status.h"

namespace redlock::inspect {

/// Which of the servers that have replied store the pause of a job.
struct PauseSpread {
  std::vector<std::string> with;
  std::vector<std::string> without;

  void add(const std::string& server, bool is_paused) {
    (is_paused ? with : without).push_back(server);
  }
  /// Some servers have missed a --pause or a --resume.
  bool is_partial() const { return !with.empty() && !without.empty(); }
};

/// How many of `total` servers must store a pause to leave too few for a quorum.
std::size_t servers_to_pause(std::size_t total);
/// Whether `paused` of `total` servers are too few to pause the job, but would be enough together
/// with the `failed` ones, whose state is unknown.
bool is_pause_undecided(std::size_t paused, std::size_t failed, std::size_t total);

struct LockView {
  enum class State {
    free,     ///< a majority has no such key
    held,     ///< a majority has it, with the same holder
    split,    ///< a quorum has replied but disagrees, so the lock cannot be acquired now
    unknown,  ///< too few servers have replied
  };
  struct Server {
    std::string name;
    /// nullopt if the query failed; see `error`.
    std::optional<store::LockStatus> status = {};
    std::string error = {};
    redis::Failure::Kind error_code = redis::Failure::Kind::failed;
  };

  LockKey key;
  std::vector<Server> servers;
  State state = State::unknown;
  /// The holder on the most servers, if any, and the number of those servers.
  std::optional<store::LockStatus> holder = {};
  std::size_t agreeing = 0;

  /// The longest wait queue of any server; nullopt if none could be read.
  std::optional<std::int64_t> waiting() const;
  PauseSpread pause_spread() const;
  /// Whether a quorum has replied, but only the failed servers could tell if the lock is available:
  /// a holder or a pause is on a minority. Requires an element in `servers` for each deployment.
  bool is_undecided() const;
};

/// `total` is the number of deployments; those missing from `servers` count as failed.
LockView view_of(const LockKey& key, std::vector<LockView::Server> servers, std::size_t total);

}  // namespace redlock::inspect
