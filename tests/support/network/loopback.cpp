#include "support/network/loopback.h"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include <cerrno>

#include "base/assert.h"

namespace redlock::test {
namespace {

sockaddr_in loopback(std::uint16_t port) {
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = ::htons(port);
  address.sin_addr.s_addr = ::htonl(INADDR_LOOPBACK);
  return address;
}

}  // namespace

LoopbackListener listen_on_loopback(int flags) {
  LoopbackListener listener{.fd =
                                UniqueFd(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC | flags, 0))};
  sockaddr_in address = loopback(0);
  socklen_t length = sizeof address;
  auto* const generic = reinterpret_cast<sockaddr*>(&address);
  const int fd = listener.fd.get();
  RR_ASSERT(::bind(fd, generic, length) == 0 && ::listen(fd, 128) == 0);
  RR_ASSERT(::getsockname(fd, generic, &length) == 0);
  listener.port = ::ntohs(address.sin_port);
  return listener;
}

void set_tcp_nodelay(int fd) {
  const int on = 1;
  ::setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
}

UniqueFd connect_to_loopback(std::uint16_t port, int flags) {
  UniqueFd fd(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC | flags, 0));
  set_tcp_nodelay(fd.get());
  const sockaddr_in address = loopback(port);
  const auto* const generic = reinterpret_cast<const sockaddr*>(&address);
  if (::connect(fd.get(), generic, sizeof address) != 0 && errno != EINPROGRESS) fd.reset();
  return fd;
}

}  // namespace redlock::test
