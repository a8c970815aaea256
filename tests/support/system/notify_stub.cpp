#include "support/system/notify_stub.h"

#include <doctest/doctest.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstring>

#include "support/base/wait.h"

namespace redlock::test {

NotifyStub::NotifyStub(Kind kind)
    : address_(kind == Kind::path ? dir_.file("notify") : "@redlock-run-test" + dir_.path()),
      socket_(::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0)) {
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  REQUIRE(address_.size() < sizeof address.sun_path);
  std::memcpy(address.sun_path, address_.data(), address_.size());
  if (kind == Kind::abstract) address.sun_path[0] = '\0';
  const auto length = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + address_.size());
  REQUIRE(::bind(socket_.get(), reinterpret_cast<const sockaddr*>(&address), length) == 0);
  const int on = 1;
  REQUIRE(::setsockopt(socket_.get(), SOL_SOCKET, SO_PASSCRED, &on, sizeof on) == 0);
}

const std::vector<SystemdNotification>& NotifyStub::notifications() {
  for (;;) {
    std::array<char, 4096> text{};
    alignas(cmsghdr) std::array<char, CMSG_SPACE(sizeof(ucred))> control{};
    iovec buffer{text.data(), text.size()};
    msghdr message{};
    message.msg_iov = &buffer;
    message.msg_iovlen = 1;
    message.msg_control = control.data();
    message.msg_controllen = control.size();
    const ssize_t got = ::recvmsg(socket_.get(), &message, MSG_DONTWAIT);
    if (got < 0) return notifications_;
    SystemdNotification notification;
    notification.text.assign(text.data(), static_cast<std::size_t>(got));
    notification.at = boottime_ns();
    if (const cmsghdr* const head = CMSG_FIRSTHDR(&message)) {
      ucred sender{};
      std::memcpy(&sender, CMSG_DATA(head), sizeof sender);
      notification.sender = sender.pid;
    }
    notifications_.push_back(notification);
  }
}

std::size_t NotifyStub::count(const std::string& part) {
  const auto& all = notifications();
  return static_cast<std::size_t>(
      std::count_if(all.begin(), all.end(), [&part](const SystemdNotification& notification) {
        return notification.text.contains(part);
      }));
}

bool NotifyStub::wait_for_message(const std::string& part) {
  return wait_until([&] { return count(part) > 0; });
}

}  // namespace redlock::test
