// Tests on ordinary directories. tests/e2e/processes/cgroup_test.cpp uses real cgroups.
#include <doctest/doctest.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <string>
#include <vector>

#include "base/unique_fd.h"
#include "os/cgroup.h"
#include "support/base/temp_dir.h"

namespace redlock::os {
namespace {

UniqueFd opened(const std::string& directory) {
  return UniqueFd(::open(directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
}

void make_directory(const std::string& path) {
  REQUIRE(::mkdir(path.c_str(), 0755) == 0);
}

std::vector<pid_t> members_of(const std::string& directory, std::size_t capacity) {
  std::vector<pid_t> pids(capacity);
  const UniqueFd group = opened(directory);
  pids.resize(list_members(group.get(), pids).size());
  std::sort(pids.begin(), pids.end());
  return pids;
}

TEST_CASE("list_members includes the processes of descendant cgroups") {
  const test::TempDir dir;
  make_directory(dir.file("a"));
  make_directory(dir.file("a/b"));
  make_directory(dir.file("c"));
  dir.write("cgroup.procs", "12\n13\n");
  dir.write("a/cgroup.procs", "");
  dir.write("a/b/cgroup.procs", "4194304\n0\n");
  dir.write("c/cgroup.procs", "7\n");
  CHECK(members_of(dir.path(), 8) == std::vector<pid_t>{7, 12, 13, 4194304});
  CHECK(members_of(dir.path(), 2) == std::vector<pid_t>{12, 13});
  CHECK(members_of(dir.file("c"), 8) == std::vector<pid_t>{7});
}

TEST_CASE("symbolic links are not followed") {
  const test::TempDir dir;
  const test::TempDir elsewhere;
  make_directory(elsewhere.file("kept"));
  elsewhere.write("cgroup.procs", "7\n");
  REQUIRE(::symlink(elsewhere.path().c_str(), dir.file("link").c_str()) == 0);
  CHECK(members_of(dir.path(), 8).empty());
  remove_child_cgroups(opened(dir.path()).get());
  CHECK(test::exists(elsewhere.file("kept")));
}

TEST_CASE("descendant cgroups are removed, except those in use and their ancestors") {
  const test::TempDir dir;
  for (const char* const name : {"a", "a/b", "a/b/c", "d", "d/used", "d/unused"}) {
    make_directory(dir.file(name));
  }
  dir.write("d/used/file", "");
  remove_child_cgroups(opened(dir.path()).get());
  CHECK(!test::exists(dir.file("a")));
  CHECK(test::exists(dir.file("d/used/file")));
  CHECK(!test::exists(dir.file("d/unused")));
}

TEST_CASE("a missing or non-cgroup2 directory is rejected with a remedy") {
  const test::TempDir dir;
  const auto missing = Cgroup::create_in(dir.file("none"));
  REQUIRE(!missing.has_value());
  CHECK(missing.error().message.contains("No such file"));
  CHECK(missing.error().message.contains("specify a writable"));
  const auto plain = Cgroup::create_in(dir.path());
  REQUIRE(!plain.has_value());
  CHECK(plain.error().message.contains("not a cgroup v2 directory; specify"));
}

}  // namespace
}  // namespace redlock::os
