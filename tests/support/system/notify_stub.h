// The service manager's end of NOTIFY_SOCKET.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <string>
#include <vector>

#include "base/unique_fd.h"
#include "support/base/temp_dir.h"

namespace redlock::test {

/// One datagram, its sender according to SCM_CREDENTIALS, and the time at which it was read.
struct SystemdNotification {
  pid_t sender = 0;
  std::string text;
  std::int64_t at = 0;
};

class NotifyStub {
 public:
  enum class Kind { path, abstract };

  explicit NotifyStub(Kind kind = Kind::path);

  /// The value for NOTIFY_SOCKET.
  const std::string& address() const { return address_; }
  /// All notifications received so far.
  const std::vector<SystemdNotification>& notifications();
  /// The number of notifications that contain `part`.
  std::size_t count(const std::string& part);
  /// Waits for a notification that contains `part`; false on timeout.
  bool wait_for_message(const std::string& part);
  void close() { socket_.reset(); }

 private:
  TempDir dir_;
  std::string address_;
  UniqueFd socket_;
  std::vector<SystemdNotification> notifications_;
};

}  // namespace redlock::test
