// The sd_notify(3) protocol without libsystemd: one datagram per message to the service manager.
#pragma once

#include <sys/socket.h>
#include <sys/un.h>

#include <string_view>

#include "base/unique_fd.h"

namespace redlock::os {

class NotifySocket {
 public:
  /// `address` is the value of NOTIFY_SOCKET: an absolute path, or `@` and an abstract name. For
  /// nullptr or any other value, no socket is created and send() does nothing.
  explicit NotifySocket(const char* address);

  bool exists() const { return static_cast<bool>(socket_); }
  /// Non-blocking and best effort: drops a message that cannot be sent immediately.
  void send(std::string_view text) const;

 private:
  sockaddr_un address_{};
  socklen_t length_ = 0;
  UniqueFd socket_;
};

}  // namespace redlock::os
