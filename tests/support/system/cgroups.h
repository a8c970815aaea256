// Temporary cgroups. If cgroup v2 is not mounted, it is mounted in a private mount namespace. CPU
// quotas work with v1 or v2.
#pragma once

#include <sys/types.h>

#include <optional>
#include <string>
#include <vector>

namespace redlock::test {

/// The destructor kills all member processes and removes the cgroup recursively.
class TestCgroup {
 public:
  /// Creates a v2 cgroup, or fails the test. Requires root.
  static TestCgroup unified();
  /// Creates a v1 or v2 cgroup that gets `percent` of one CPU: no more, by its quota, and no less
  /// on a busy machine, by 100 times the default weight. Returns nullopt if the controller is
  /// unavailable, as in a container whose root cgroup contains processes.
  static std::optional<TestCgroup> with_cpu(int percent);

  TestCgroup(TestCgroup&& other) noexcept;
  TestCgroup& operator=(TestCgroup&&) = delete;
  ~TestCgroup();

  const std::string& path() const { return path_; }
  std::string file(const std::string& name) const { return path_ + "/" + name; }
  /// Command prefix that runs a program in this cgroup.
  std::vector<std::string> command_prefix() const;
  /// Delegates the cgroup to `user`, as systemd does.
  void delegate_to(uid_t user) const;
  /// Paths of the child cgroups that redlock-run has created.
  std::vector<std::string> run_cgroups() const;

 private:
  explicit TestCgroup(const std::string& parent);

  std::string path_;
};

/// The processes in a cgroup, excluding those in child cgroups.
std::vector<pid_t> processes_in(const std::string& cgroup);

/// Writes to a kernel control file; returns false on failure.
bool write_control_file(const std::string& path, const std::string& text);

}  // namespace redlock::test
