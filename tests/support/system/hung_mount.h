// A FUSE file system that never replies, like a network mount whose server is down. A process that
// opens or executes a file on it blocks in the kernel, immune to SIGKILL.
#pragma once

#include <atomic>
#include <string>
#include <thread>

#include "base/unique_fd.h"
#include "support/base/temp_dir.h"

namespace redlock::test {

/// A detached mount, reachable only through /proc, that ends with this object or the test runner.
/// Requires root and /dev/fuse.
class HungMount {
 public:
  HungMount();
  HungMount(const HungMount&) = delete;
  HungMount& operator=(const HungMount&) = delete;
  /// Makes all blocked calls fail.
  ~HungMount();

  /// Path of a file on the mount.
  std::string file(const std::string& name) const;

 private:
  void serve();

  TempDir dir_;
  UniqueFd device_;
  UniqueFd root_;
  std::atomic<bool> stop_ = false;
  std::thread server_;
};

}  // namespace redlock::test
