#include <doctest/doctest.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <string>

#include "os/own_cgroup.h"
#include "support/base/temp_dir.h"
#include "support/runner/skip.h"

namespace redlock::os {
namespace {

/// The cgroup directory; empty if not found.
std::string directory_of(const std::string& groups, const std::string& mounts,
                         std::string_view controller = {}) {
  const auto location = find_own_cgroup({.groups = groups, .mounts = mounts}, controller);
  return location ? location->directory() : "";
}

const std::string kUnified =
    "30 22 0:27 / /sys/fs/cgroup rw,nosuid shared:9 - cgroup2 cgroup2 rw\n";
const std::string kHybrid =
    "30 22 0:27 / /sys/fs/cgroup rw,relatime - tmpfs tmpfs rw,mode=755\n"
    "31 30 0:28 / /sys/fs/cgroup/cpu,cpuacct rw - cgroup cgroup rw,cpu,cpuacct\n"
    "35 30 0:32 / /sys/fs/cgroup/systemd rw - cgroup cgroup rw,name=systemd\n"
    "36 30 0:33 / /sys/fs/cgroup/unified rw - cgroup2 cgroup2 rw\n";

TEST_CASE("the cgroup is found in unified and hybrid hierarchies") {
  CHECK(directory_of("0::/system.slice/a.service\n", kUnified) ==
        "/sys/fs/cgroup/system.slice/a.service");
  CHECK(directory_of("0::/\n", kUnified) == "/sys/fs/cgroup");
  CHECK(directory_of("3:cpu,cpuacct:/x\n1:name=systemd:/y\n0::/z\n", kHybrid) ==
        "/sys/fs/cgroup/unified/z");
}

TEST_CASE("the cgroup is found if only a subtree is mounted, as in a container") {
  const std::string mounts = "30 22 0:27 /docker/ab /sys/fs/cgroup ro - cgroup2 cgroup rw\n";
  CHECK(directory_of("0::/docker/ab\n", mounts) == "/sys/fs/cgroup");
  CHECK(directory_of("0::/docker/ab/sub\n", mounts) == "/sys/fs/cgroup/sub");
  CHECK(directory_of("0::/docker/abc\n", mounts) == "");
  CHECK(directory_of("0::/elsewhere\n", mounts) == "");
}

TEST_CASE("a cgroup that is missing, unmounted or outside the namespace is not found") {
  CHECK(directory_of("0::/../other\n", kUnified) == "");
  CHECK(directory_of("1:name=systemd:/y\n", kHybrid) == "");
  CHECK(directory_of("", kUnified) == "");
  CHECK(directory_of("0::/z\n", "") == "");
  CHECK(directory_of("0::/z\n", "garbage\n30 22\n\n30 22 0:27 / /a rw -\n") == "");
}

TEST_CASE("spaces and colons in paths are preserved") {
  CHECK(directory_of("0::/a b:c\n", "30 22 0:27 / /mnt/my\\040tree\\134 rw - cgroup2 none rw\n") ==
        "/mnt/my tree\\/a b:c");
}

TEST_CASE("a v1 controller is matched by its exact name") {
  const std::string groups = "3:cpu,cpuacct:/x\n2:cpuset:/s\n0::/z\n";
  CHECK(directory_of(groups, kHybrid, "cpu") == "/sys/fs/cgroup/cpu,cpuacct/x");
  CHECK(directory_of("2:cpuset:/s\n", kHybrid, "cpu") == "");
  CHECK(directory_of(groups, kUnified, "cpu") == "");
}

TEST_CASE("the cgroup found for this process exists") {
  const auto location = find_own_cgroup(CgroupProcFiles::of_self());
  SKIP_UNLESS((test::Requirement{location.has_value(), "a mounted cgroup v2"}));
  CHECK(test::exists(location->directory() + "/cgroup.procs"));
}

/// A directory that imitates the cgroup `name`.
struct FakeCgroup {
  explicit FakeCgroup(const std::string& name) {
    const std::size_t slash = name.rfind('/');
    const std::string subpath = name.size() > 1 ? name.substr(slash) : "";
    location = {.mount = dir.path(), .subpath = subpath, .name = name};
    ::mkdir(location.directory().c_str(), 0755);
    ::close(::creat((location.directory() + "/cgroup.procs").c_str(), 0644));
  }
  test::TempDir dir;
  CgroupLocation location;
};

constexpr bool kRoot = true;
constexpr bool kManaged = true;

TEST_CASE("a cgroup counts as delegated without systemd or at the root of a namespace") {
  CHECK(is_delegated(FakeCgroup("/some/thing").location, kRoot, !kManaged));
  CHECK(is_delegated(FakeCgroup("/").location, kRoot, kManaged));
  CHECK(is_delegated(FakeCgroup("/").location, !kRoot, kManaged));
}

TEST_CASE("root requires the delegation attribute in a systemd unit") {
  const FakeCgroup unit("/system.slice/cron.service");
  CHECK(!is_delegated(unit.location, kRoot, kManaged));
  const std::string directory = unit.location.directory();
  const bool marked = ::setxattr(directory.c_str(), "user.delegate", "1", 1, 0) == 0;
  SKIP_UNLESS((test::Requirement{marked, "extended attributes in the temporary directory"}));
  CHECK(is_delegated(unit.location, kRoot, kManaged));
  CHECK(::setxattr(directory.c_str(), "user.delegate", "0", 1, 0) == 0);
  CHECK(!is_delegated(unit.location, kRoot, kManaged));
}

TEST_CASE("write permission suffices for other users, except under the systemd user instance") {
  CHECK(is_delegated(FakeCgroup("/system.slice/app.service").location, !kRoot, kManaged));
  CHECK(
      !is_delegated(FakeCgroup("/user.slice/user@7.service/app.scope").location, !kRoot, kManaged));
}

TEST_CASE("a cgroup created by another redlock-run counts as delegated") {
  CHECK(is_delegated(FakeCgroup("/system.slice/cron.service/redlock-run.7.0").location, kRoot,
                     kManaged));
}

TEST_CASE("a cgroup without a writable cgroup.procs is not delegated") {
  const FakeCgroup location("/");
  CHECK(::unlink((location.location.directory() + "/cgroup.procs").c_str()) == 0);
  CHECK(!is_delegated(location.location, kRoot, !kManaged));
  CHECK(!is_delegated({.mount = "/nonexistent", .subpath = "", .name = "/"}, kRoot, !kManaged));
}

}  // namespace
}  // namespace redlock::os
