#include "support/system/hung_mount.h"

#include <doctest/doctest.h>
#include <fcntl.h>
#include <linux/fuse.h>
#include <poll.h>
#include <sys/mount.h>
#include <unistd.h>

#include <array>
#include <cstring>

namespace redlock::test {

HungMount::HungMount() : device_(::open("/dev/fuse", O_RDWR | O_CLOEXEC)) {
  REQUIRE_MESSAGE(device_, "cannot open /dev/fuse");
  const std::string options =
      "fd=" + std::to_string(device_.get()) + ",rootmode=40755,user_id=0,group_id=0,allow_other";
  REQUIRE(::mount("hung", dir_.path().c_str(), "fuse", 0, options.c_str()) == 0);
  root_.reset(::open(dir_.path().c_str(), O_PATH | O_CLOEXEC));
  // After this, only the descriptor keeps the mount alive.
  REQUIRE(::umount2(dir_.path().c_str(), MNT_DETACH) == 0);
  server_ = std::thread([this] { serve(); });
}

HungMount::~HungMount() {
  stop_ = true;
  server_.join();
  // Closing the device makes the kernel abort all pending requests.
  device_.reset();
}

std::string HungMount::file(const std::string& name) const {
  return "/proc/" + std::to_string(::getpid()) + "/fd/" + std::to_string(root_.get()) + "/" + name;
}

/// Replies to FUSE_INIT; reads all other requests without replying.
void HungMount::serve() {
  const int device = device_.get();
  std::array<char, FUSE_MIN_READ_BUFFER + 4096> request{};
  while (!stop_) {
    pollfd polled{device, POLLIN, 0};
    if (::poll(&polled, 1, 20) <= 0) continue;
    const ssize_t got = ::read(device, request.data(), request.size());
    if (got < static_cast<ssize_t>(sizeof(fuse_in_header))) return;
    fuse_in_header header;
    std::memcpy(&header, request.data(), sizeof header);
    if (header.opcode != FUSE_INIT) continue;
    struct {
      fuse_out_header header;
      fuse_init_out init;
    } reply{};
    reply.header = {.len = sizeof reply, .error = 0, .unique = header.unique};
    reply.init.major = FUSE_KERNEL_VERSION;
    reply.init.minor = FUSE_KERNEL_MINOR_VERSION;
    reply.init.max_write = 4096;
    if (::write(device, &reply, sizeof reply) < 0) return;
  }
}

}  // namespace redlock::test
