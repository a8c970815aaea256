// A file system that can be frozen to simulate an unresponsive disk or network file system. Writers
// block in uninterruptible sleep, immune to SIGKILL, until it is thawed.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "support/base/temp_dir.h"
#include "support/processes/launch.h"

namespace redlock::test {

/// Mounted in a private namespace that ends with this object or the test runner. Requires root, a
/// loop device, mkfs.ext4 (e2fsprogs), mount, fsfreeze and nsenter (util-linux).
class FrozenDisk {
 public:
  FrozenDisk();
  FrozenDisk(const FrozenDisk&) = delete;
  FrozenDisk& operator=(const FrozenDisk&) = delete;
  /// Thaws the file system.
  ~FrozenDisk();

  /// Path of a file on the disk, valid for programs run with command_prefix().
  std::string file(const std::string& name) const { return mount_ + "/" + name; }
  /// Command prefix that runs a program in the disk's mount namespace.
  std::vector<std::string> command_prefix() const;

  void freeze();
  void thaw();

 private:
  TempDir dir_;
  std::string mount_ = dir_.file("disk");
  std::unique_ptr<Run> namespace_;
  bool frozen_ = false;
};

}  // namespace redlock::test
