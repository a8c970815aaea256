// What the servers together say of one lock.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "base/strong.h"
#include "redis/lock_status.h"

namespace redlock::inspect {

struct LockView {
  enum class State {
    free,     ///< a majority has no such key
    held,     ///< a majority has it, with the same holder
    split,    ///< neither, though enough have answered: nobody can get it at the moment
    unknown,  ///< too few have answered
  };
  struct Server {
    std::string name;
    /// nullopt: it has not answered, for the reason in `problem`.
    std::optional<redis::LockStatus> seen = {};
    std::string problem = {};
    /// Another try would give the same.
    bool refused = false;
  };

  LockKey key;
  std::vector<Server> servers;
  State state = State::unknown;
  /// The holder that most servers show, if any shows one, and how many do.
  std::optional<redis::LockStatus> holder = {};
  std::size_t agreeing = 0;
};

/// `of`: how many servers there are; those that are not in `servers` have not answered.
LockView view_of(const LockKey& key, std::vector<LockView::Server> servers, std::size_t of);

}  // namespace redlock::inspect
