// The state of one lock, combined from all servers.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/strong.h"
#include "core/node_io.h"
#include "redis/lock_status.h"

namespace redlock::inspect {

struct LockView {
  enum class State {
    free,     ///< a majority has no such key
    held,     ///< a majority has it, with the same holder
    split,    ///< a quorum has replied but disagrees, so the lock cannot be acquired now
    unknown,  ///< no quorum has replied
  };
  struct Server {
    std::string name;
    /// nullopt if the query failed; see `error`.
    std::optional<redis::LockStatus> status = {};
    std::string error = {};
    core::ReplyCode error_code = core::ReplyCode::failed;
  };

  LockKey key;
  std::vector<Server> servers;
  State state = State::unknown;
  /// The holder on the most servers, if any, and the number of those servers.
  std::optional<redis::LockStatus> holder = {};
  std::size_t agreeing = 0;

  /// The longest wait queue of any server; nullopt if none could be read.
  std::optional<std::int64_t> waiting() const;
};

/// `total` is the number of deployments; those missing from `servers` count as failed.
LockView view_of(const LockKey& key, std::vector<LockView::Server> servers, std::size_t total);

}  // namespace redlock::inspect
