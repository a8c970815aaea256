// scripts/lib/parallelism, on a host with 16 CPUs whose /proc and cgroups the test provides.
#include <doctest/doctest.h>

#include <filesystem>
#include <map>
#include <string>

#include "support/base/temp_dir.h"
#include "support/processes/launch.h"
#include "support/runner/requirements.h"

namespace redlock::test::parallelism {
namespace {

constexpr const char* kScript = RR_SOURCE_DIR "/scripts/lib/parallelism";

/// The content of each file, by its path below the directories proc and cgroup.
using Files = std::map<std::string, std::string>;

/// Returns the numbers of compilers and of tests. `variable` is added to the environment.
std::string levels(Files files, const std::string& variable = "UNUSED=") {
  files.emplace("proc/meminfo", "MemTotal:       67108864 kB\nMemAvailable:   60000000 kB");
  files.emplace("proc/self/cgroup", "0::/pod/job");
  files.emplace("cgroup/cgroup.procs", "");
  files.emplace("bin/nproc", "#!/bin/sh\necho \"${OMP_NUM_THREADS:-16}\"");
  const TempDir dir;
  for (const auto& [path, content] : files) {
    std::filesystem::create_directories(std::filesystem::path(dir.file(path)).parent_path());
    dir.write(path, content + "\n", 0755);
  }

  const std::string script = R"(
    mount -n --bind cgroup /sys/fs/cgroup
    mount -n --bind proc /proc
    PATH=$PWD/bin:$PATH
    source "$0"
    printenv CMAKE_BUILD_PARALLEL_LEVEL CTEST_PARALLEL_LEVEL | xargs)";
  const ProcessResult result = Launch({"env", variable, "bash", "-euc", script, kScript})
                                   .under(unshare_command({"--mount", "--propagation", "private"}))
                                   .cwd(dir.path())
                                   .run();
  CHECK_EXIT(result, exit_with(0));
  return result.out + result.err;
}

TEST_CASE("the lowest CPU quota limits the parallelism") {
  SKIP_UNLESS(can_unshare());
  CHECK(levels({}) == "16 128\n");
  CHECK(levels({{"cgroup/pod/job/cpu.max", "max 100000"}}) == "16 128\n");
  CHECK(levels({{"cgroup/pod/job/cpu.max", "6400000 100000"}}) == "16 128\n");
  CHECK(levels({{"cgroup/pod/job/cpu.max", "20000 100000"}}) == "1 8\n");
  CHECK(levels({{"cgroup/pod/job/cpu.max", "400000 100000"},
                {"cgroup/pod/cpu.max", "150000 100000"}}) == "2 16\n");
}

TEST_CASE("the available memory and the memory limit also limit it") {
  SKIP_UNLESS(can_unshare());
  CHECK(levels({{"proc/meminfo", "MemAvailable:    1740800 kB"}}) == "1 14\n");
  CHECK(levels({{"cgroup/pod/job/memory.max", "max"}}) == "16 128\n");
  CHECK(levels({{"cgroup/pod/memory.max", "4294967296"}}) == "2 34\n");
  CHECK(levels({{"cgroup/memory.high", "104857600"}}) == "1 1\n");
}

TEST_CASE("the limits of cgroup v1 apply in a container that sees only its own cgroup") {
  SKIP_UNLESS(can_unshare());
  Files files{{"proc/self/cgroup", "5:memory:/docker/1\n4:cpuset:/\n3:cpu,cpuacct:/docker/1"},
              {"cgroup/cpu/cpu.cfs_quota_us", "-1"},
              {"cgroup/cpu/cpu.cfs_period_us", "100000"},
              {"cgroup/memory/memory.limit_in_bytes", "9223372036854771712"}};
  CHECK(levels(files) == "16 128\n");
  files["cgroup/cpu/cpu.cfs_quota_us"] = "300000";
  CHECK(levels(files) == "3 24\n");
  files["cgroup/memory/memory.limit_in_bytes"] = "2147483648";
  CHECK(levels(files) == "1 17\n");
}

TEST_CASE("CMake's variables override the parallelism, and OpenMP's do not") {
  SKIP_UNLESS(can_unshare());
  CHECK(levels({}, "CMAKE_BUILD_PARALLEL_LEVEL=3") == "3 128\n");
  CHECK(levels({}, "CTEST_PARALLEL_LEVEL=5") == "16 5\n");
  CHECK(levels({}, "OMP_NUM_THREADS=64") == "16 128\n");
}

}  // namespace
}  // namespace redlock::test::parallelism
