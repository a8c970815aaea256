// Uses MONITOR to record when requests reach a Redis server. The server is local, so its timestamps
// are comparable with those of an Execution.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/unique_fd.h"

namespace redlock::bench {

/// A command that the server executed.
struct MonitorEntry {
  double at_ms = 0;  ///< on clock_ms()
  bool by_script = false;
  std::string command;  ///< upper case
};

/// True for SET, EVAL or EVALSHA sent by a client, which acquire, renew or release a lock.
bool is_lock_request(const MonitorEntry& entry);

class Monitor {
 public:
  /// Connects to 127.0.0.1. Calls fatal() on failure.
  explicit Monitor(std::uint16_t port);

  /// Returns the commands executed since the last call, in order.
  std::vector<MonitorEntry> take();

 private:
  std::string read_line();

  UniqueFd monitor_fd_;
  UniqueFd command_fd_;
  std::string unread_;
  int marks_ = 0;
};

}  // namespace redlock::bench
