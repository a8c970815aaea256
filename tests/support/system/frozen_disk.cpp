#include "support/system/frozen_disk.h"

#include <doctest/doctest.h>
#include <sys/stat.h>

#include "support/base/wait.h"
#include "support/program/lock_run.h"

namespace redlock::test {

FrozenDisk::FrozenDisk() {
  REQUIRE(::mkdir(mount_.c_str(), 0755) == 0);
  const std::string script =
      "truncate -s 8M image && mkfs.ext4 -q image && mount -o loop image disk && chmod 777 disk && "
      "touch mounted && exec sleep 120";
  namespace_ = std::make_unique<Run>(
      Launch({"unshare", "--mount", "sh", "-c", script}).cwd(dir_.path()).start());
  const bool ready =
      wait_until([this] { return exists(dir_.file("mounted")) || namespace_->ended(); });
  REQUIRE_MESSAGE((ready && !namespace_->ended()), "cannot mount the image: " << namespace_->err());
}

FrozenDisk::~FrozenDisk() {
  if (frozen_) thaw();
}

std::vector<std::string> FrozenDisk::command_prefix() const {
  return {"nsenter", "--target", std::to_string(namespace_->pid()), "--mount", "--root"};
}

void FrozenDisk::freeze() {
  const ProcessResult result =
      Launch({"fsfreeze", "--freeze", mount_}).under(command_prefix()).run();
  REQUIRE_MESSAGE(result.termination == exit_with(0), result.err);
  frozen_ = true;
}

void FrozenDisk::thaw() {
  CHECK_EXIT(Launch({"fsfreeze", "--unfreeze", mount_}).under(command_prefix()).run(),
             exit_with(0));
  frozen_ = false;
}

}  // namespace redlock::test
