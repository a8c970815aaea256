#include "run/service_manager.h"

#include <doctest/doctest.h>
#include <fcntl.h>
#include <unistd.h>

#include <string>

#include "support/base/wait.h"
#include "support/system/notify_stub.h"

namespace redlock::run {
namespace {

TEST_CASE("each message is sent as one datagram to a path or abstract address") {
  for (const auto kind : {test::NotifyStub::Kind::path, test::NotifyStub::Kind::abstract}) {
    test::NotifyStub manager(kind);
    const NotifySocket socket(manager.address().c_str());
    REQUIRE(socket.exists());
    socket.send("READY=1\nSTATUS=well");
    socket.send("WATCHDOG=1");
    REQUIRE(manager.notifications().size() == 2);
    CHECK(manager.notifications()[0].text == "READY=1\nSTATUS=well");
    CHECK(manager.notifications()[1].text == "WATCHDOG=1");
    CHECK(manager.notifications()[0].sender == ::getpid());
  }
}

TEST_CASE("an invalid address disables notifications") {
  const std::string too_long = "/" + std::string(sizeof(sockaddr_un::sun_path), 'x');
  for (const char* address : {static_cast<const char*>(nullptr), "", "/", "@", "relative/path",
                              "vsock:2:1234", too_long.c_str()}) {
    const NotifySocket socket(address);
    CHECK(!socket.exists());
    socket.send("READY=1");
  }
}

TEST_CASE("send does not block if the service manager is stalled or has exited") {
  test::NotifyStub manager;
  const NotifySocket socket(manager.address().c_str());
  const test::Stopwatch watch;
  // The queue is full after net.unix.max_dgram_qlen messages, which systemd raises to 512.
  for (int i = 0; i < 2'000; ++i) socket.send("WATCHDOG=1");
  manager.close();
  for (int i = 0; i < 100; ++i) socket.send("WATCHDOG=1");
  CHECK(watch.elapsed() < test::milliseconds(10'000));
}

TEST_CASE("the socket is close-on-exec") {
  test::NotifyStub manager;
  const int expected = ::open("/dev/null", O_RDONLY | O_CLOEXEC);
  ::close(expected);
  const NotifySocket socket(manager.address().c_str());
  CHECK((::fcntl(expected, F_GETFD) & FD_CLOEXEC) != 0);
}

}  // namespace
}  // namespace redlock::run
