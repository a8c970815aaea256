#include "os/notify_socket.h"

#include <cstddef>
#include <cstring>

namespace redlock::os {

NotifySocket::NotifySocket(const char* address) {
  if (address == nullptr || (address[0] != '/' && address[0] != '@') || address[1] == '\0') return;
  const std::size_t size = std::strlen(address);
  if (size >= sizeof address_.sun_path) return;
  address_.sun_family = AF_UNIX;
  std::memcpy(address_.sun_path, address, size);
  // An abstract address starts with a NUL byte and is not NUL-terminated.
  if (address[0] == '@') address_.sun_path[0] = '\0';
  length_ = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + size);
  socket_.reset(::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0));
}

void NotifySocket::send(std::string_view text) const {
  if (!socket_) return;
  static_cast<void>(::sendto(socket_.get(), text.data(), text.size(), MSG_DONTWAIT | MSG_NOSIGNAL,
                             reinterpret_cast<const sockaddr*>(&address_), length_));
}

}  // namespace redlock::os
