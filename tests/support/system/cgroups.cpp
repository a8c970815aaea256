#include "support/system/cgroups.h"

#include <doctest/doctest.h>
#include <fcntl.h>
#include <mntent.h>
#include <sched.h>
#include <signal.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <sstream>
#include <system_error>
#include <utility>

#include "base/unique_fd.h"
#include "support/base/temp_dir.h"
#include "support/base/wait.h"

namespace redlock::test {
namespace {

namespace fs = std::filesystem;

bool is_writable_cgroup(const std::string& directory) {
  // access() is not sufficient: the file system may be read-only or the depth limited.
  const std::string probe = directory + "/rr-test.probe." + std::to_string(::getpid());
  if (::mkdir(probe.c_str(), 0755) != 0) return false;
  ::rmdir(probe.c_str());
  return true;
}

/// A mount point of `type` with `option` in which cgroups can be created; empty if there is none.
std::string find_mount(const std::string& type, const std::string& option = "") {
  std::string found;
  FILE* const mounts = ::setmntent("/proc/self/mounts", "re");
  REQUIRE(mounts != nullptr);
  while (const mntent* mount = ::getmntent(mounts)) {
    if (mount->mnt_type != type) continue;
    if (!option.empty() && ::hasmntopt(mount, option.c_str()) == nullptr) continue;
    if (is_writable_cgroup(mount->mnt_dir)) found = mount->mnt_dir;
  }
  ::endmntent(mounts);
  return found;
}

/// A cgroup v2 mount that is visible only to this process and its descendants.
class PrivateCgroupMount {
 public:
  PrivateCgroupMount() {
    mounted_ = ::unshare(CLONE_NEWNS) == 0 &&
               ::mount("none", "/", nullptr, MS_REC | MS_PRIVATE, nullptr) == 0 &&
               ::mount("none", mount_point_.path().c_str(), "cgroup2", 0, nullptr) == 0;
  }
  PrivateCgroupMount(const PrivateCgroupMount&) = delete;
  PrivateCgroupMount& operator=(const PrivateCgroupMount&) = delete;
  // Unmount first, or TempDir would recursively remove the mounted cgroups.
  ~PrivateCgroupMount() {
    if (mounted_ && ::umount2(mount_point_.path().c_str(), MNT_DETACH) != 0) std::abort();
  }

  std::string path() const {
    return mounted_ && is_writable_cgroup(mount_point_.path()) ? mount_point_.path() : "";
  }

 private:
  const TempDir mount_point_;
  bool mounted_ = false;
};

std::string unified_mount() {
  static const std::string mount = [] {
    const std::string existing = find_mount("cgroup2");
    if (!existing.empty()) return existing;
    static const PrivateCgroupMount own;
    return own.path();
  }();
  return mount;
}

/// The test runner's cgroup, or the root cgroup if the former is not writable.
std::string current_unified_cgroup() {
  std::ifstream cgroups("/proc/self/cgroup");
  for (std::string line; std::getline(cgroups, line);) {
    if (!line.starts_with("0::")) continue;
    const std::string own = unified_mount() + line.substr(3);
    if (is_writable_cgroup(own)) return own;
  }
  return unified_mount();
}

/// CPU quota period in microseconds.
constexpr int kPeriod = 100'000;

}  // namespace

bool write_control_file(const std::string& path, const std::string& text) {
  const UniqueFd file(::open(path.c_str(), O_WRONLY | O_CLOEXEC));
  return file && ::write(file.get(), text.data(), text.size()) == static_cast<ssize_t>(text.size());
}

std::vector<pid_t> processes_in(const std::string& cgroup) {
  std::istringstream text(read_file(cgroup + "/cgroup.procs"));
  std::vector<pid_t> pids;
  for (pid_t pid = 0; text >> pid;) pids.push_back(pid);
  return pids;
}

TestCgroup::TestCgroup(const std::string& parent) {
  static int number = 0;
  path_ = parent + "/rr-test." + std::to_string(::getpid()) + "." + std::to_string(number++);
  REQUIRE(::mkdir(path_.c_str(), 0755) == 0);
}

TestCgroup::TestCgroup(TestCgroup&& other) noexcept : path_(std::exchange(other.path_, {})) {}

TestCgroup TestCgroup::unified() {
  REQUIRE_MESSAGE(!unified_mount().empty(),
                  "no writable cgroup v2 hierarchy; run this test as root, in a "
                  "container with --privileged");
  return TestCgroup(current_unified_cgroup());
}

std::optional<TestCgroup> TestCgroup::with_cpu(int percent) {
  const std::string quota = std::to_string(kPeriod * percent / 100);
  if (const std::string mount = find_mount("cgroup", "cpu"); !mount.empty()) {
    TestCgroup cgroup(mount);
    REQUIRE(write_control_file(cgroup.file("cpu.cfs_period_us"), std::to_string(kPeriod)));
    REQUIRE(write_control_file(cgroup.file("cpu.cfs_quota_us"), quota));
    REQUIRE(write_control_file(cgroup.file("cpu.shares"), "102400"));
    return cgroup;
  }
  const std::string mount = unified_mount();
  if (mount.empty()) return std::nullopt;
  // The controller is left enabled, which does not affect other processes.
  static_cast<void>(write_control_file(mount + "/cgroup.subtree_control", "+cpu"));
  TestCgroup cgroup(mount);
  if (!write_control_file(cgroup.file("cpu.max"), quota + " " + std::to_string(kPeriod)))
    return std::nullopt;
  REQUIRE(write_control_file(cgroup.file("cpu.weight"), "10000"));
  return cgroup;
}

TestCgroup::~TestCgroup() {
  if (path_.empty()) return;
  const auto clear = [this] {
    std::vector<std::string> cgroups{path_};
    std::error_code ignored;
    for (const auto& entry : fs::recursive_directory_iterator(path_, ignored)) {
      if (entry.is_directory(ignored)) cgroups.push_back(entry.path());
    }
    for (const std::string& cgroup : cgroups) {
      for (const pid_t pid : processes_in(cgroup)) {
        if (pid > 1) ::kill(pid, SIGKILL);
      }
    }
    std::for_each(cgroups.rbegin(), cgroups.rend(),
                  [](const std::string& cgroup) { ::rmdir(cgroup.c_str()); });
    return !exists(path_);
  };
  WARN_MESSAGE(wait_until(clear, milliseconds(5'000)), "could not remove " << path_);
}

std::vector<std::string> TestCgroup::command_prefix() const {
  return {"sh", "-c", "echo 0 > \"$1/cgroup.procs\" && shift && exec \"$@\"", "sh", path_};
}

void TestCgroup::delegate_to(uid_t user) const {
  for (const char* const name :
       {"", "/cgroup.procs", "/cgroup.subtree_control", "/cgroup.threads"}) {
    REQUIRE(::chown((path_ + name).c_str(), user, static_cast<gid_t>(-1)) == 0);
  }
}

std::vector<std::string> TestCgroup::run_cgroups() const {
  std::vector<std::string> found;
  std::error_code ignored;
  for (const auto& entry : fs::directory_iterator(path_, ignored)) {
    if (entry.path().filename().string().starts_with("redlock-run.")) found.push_back(entry.path());
  }
  return found;
}

}  // namespace redlock::test
