// What is sent to a server for each request of the lock, word by word.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "core/node_io.h"
#include "redis/lock_text.h"

namespace redlock::redis {

/// The words of one command.
using Command = std::vector<std::string>;

/// A request of the lease, adapted to what one server accepts.
struct Request : core::Request {
  /// acquire, heal, release: where the run is recorded.
  HistoryKey history = HistoryKey::standard;
  /// release: only record the end of the run, without accessing the lock.
  bool history_only = false;
};

class Commands {
 public:
  /// `identity` must outlive it.
  explicit Commands(const LockIdentity& identity);

  /// The script that executes `request`, with its keys and arguments.
  Command script(const Request& request) const;
  /// Our own channel: a release publishes there when it is our turn in the waiting line.
  const std::string& channel() const { return channel_; }

 private:
  std::uint32_t slot_of(const core::Request& request) const;
  void add_slots(Command& command) const;

  const LockIdentity& identity_;
  const std::string waiters_key_;
  const std::string channel_;
};

}  // namespace redlock::redis
