// Builds the Redis command for each lock request.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "core/requests.h"
#include "redis/lock_text.h"

namespace redlock::redis {

/// A command name and its arguments.
using Command = std::vector<std::string>;

inline Command eval_command(const char* script, const std::vector<std::string>& keys,
                            const std::vector<std::string>& arguments = {}) {
  Command command{"EVAL", script, std::to_string(keys.size())};
  command.insert(command.end(), keys.begin(), keys.end());
  command.insert(command.end(), arguments.begin(), arguments.end());
  return command;
}

/// How a request with `checks_pause` uses the pause key.
enum class PauseCheck {
  read,
  skip,       ///< the ACL denies the key, so only a pause in the lock key applies
  migrating,  ///< a slot migration separates the keys, so an acquire only reports the holder or
              ///< fails
  alone,      ///< the same, but the request reads only the pause key, in place of the lock
};

/// A request of the lease, adapted to what one server accepts.
struct Request : core::Request {
  /// acquire, heal, release: where the run is recorded.
  HistoryKey history = HistoryKey::standard;
  /// release: only record the end of the run, without accessing the lock.
  bool history_only = false;
  /// release: only record `start`, without accessing the lock.
  bool start_only = false;
  PauseCheck pause = PauseCheck::read;
  /// With an occurrence: whether to use its archive in addition to the record.
  bool archives = true;

  bool reads_pause() const { return checks_pause && pause == PauseCheck::read; }
};

class Commands {
 public:
  /// `identity` must outlive this object.
  explicit Commands(const LockIdentity& identity);

  /// The EVAL command that executes `request`.
  Command script(const Request& request) const;
  /// The Pub/Sub channel on which this run receives wait queue notifications.
  const std::string& channel() const { return channel_; }
  /// The channel shared by all that wait for the occurrence; empty if the run has none.
  std::string occurrence_channel() const;

 private:
  Command acquire(const Request& request) const;
  Command renew(const Request& request, FencingToken fence) const;
  Command release(const Request& request) const;
  Command queue(const Request& request) const;
  Command with_occurrence(const char* script, std::vector<std::string> keys,
                          std::vector<std::string> arguments, const Request& request,
                          const std::string& last = "") const;
  std::string history_argument(const Request& request) const;
  std::string ttl_argument(const Request& request) const;
  std::uint32_t slot_of(const Request& request) const;
  bool has_slots() const { return identity_.slots.size() > 1; }

  const LockIdentity& identity_;
  const std::string channel_;
};

}  // namespace redlock::redis
