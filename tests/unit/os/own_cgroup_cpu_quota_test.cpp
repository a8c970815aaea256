#include <doctest/doctest.h>
#include <sys/stat.h>

#include <cmath>
#include <string>

#include "os/own_cgroup.h"
#include "support/base/temp_dir.h"

namespace redlock::os {
namespace {

/// Fake hierarchies. The process is in /outer/inner (v2) and /outer (v1).
struct Tree {
  Tree() {
    for (const char* const name : {"v2", "v2/outer", "v2/outer/inner", "v1", "v1/outer"}) {
      ::mkdir(dir.file(name).c_str(), 0755);
    }
  }

  void set_v2(const std::string& group, const std::string& max) const {
    static_cast<void>(dir.write("v2" + group + "/cpu.max", max));
  }
  void set_v1(const std::string& group, const std::string& quota, const std::string& period) const {
    static_cast<void>(dir.write("v1" + group + "/cpu.cfs_quota_us", quota));
    static_cast<void>(dir.write("v1" + group + "/cpu.cfs_period_us", period));
  }
  /// In thousandths of a CPU; -1 when there is no quota.
  int quota() const {
    const auto share = cpu_quota(
        {.groups = "2:cpu,cpuacct:/outer\n0::/outer/inner\n",
         .mounts = "1 1 0:1 / " + dir.file("v2") + " rw - cgroup2 cgroup2 rw\n" + "1 1 0:2 / " +
                   dir.file("v1") + " rw - cgroup cgroup rw,cpu,cpuacct\n"});
    return share ? static_cast<int>(std::lround(*share * 1000)) : -1;
  }

  test::TempDir dir;
};

TEST_CASE("there is no quota if the files are missing or set no limit") {
  const Tree tree;
  CHECK(tree.quota() == -1);
  tree.set_v2("/outer", "max 100000\n");
  tree.set_v1("/outer", "-1\n", "100000\n");
  CHECK(tree.quota() == -1);
  CHECK(!cpu_quota({}));
}

TEST_CASE("v1 and v2 quotas are returned in CPUs") {
  const Tree two;
  two.set_v2("/outer/inner", "20000 100000\n");
  CHECK(two.quota() == 200);
  const Tree one;
  one.set_v1("/outer", "75000\n", "50000\n");
  CHECK(one.quota() == 1500);
}

TEST_CASE("the smallest quota of any ancestor applies, including the root") {
  const Tree tree;
  tree.set_v2("/outer/inner", "50000 100000\n");
  tree.set_v2("", "10000 100000\n");
  tree.set_v1("/outer", "200000\n", "100000\n");
  CHECK(tree.quota() == 100);
  tree.set_v1("", "1000\n", "100000\n");
  CHECK(tree.quota() == 10);
}

TEST_CASE("malformed quota files are ignored") {
  const Tree tree;
  tree.set_v2("/outer/inner", "");
  tree.set_v2("/outer", "garbage\n");
  tree.set_v2("", "1000 0\n");
  tree.set_v1("/outer", "1000\n", "");
  CHECK(tree.quota() == -1);
}

}  // namespace
}  // namespace redlock::os
