// A dedicated cgroup (v2) for COMMAND. One write kills all its processes, including those that have
// daemonized or changed user.
//
// It is created before the guard is forked, and both processes hold its descriptors. While either
// does, a flock on the directory prevents other runs from removing it as stale. Only create_in()
// allocates.
#pragma once

#include <sys/types.h>

#include <array>
#include <cstddef>
#include <memory>
#include <span>
#include <string>
#include <utility>

#include "base/result.h"
#include "base/unique_fd.h"

namespace redlock::os {

inline constexpr char kCgroupPrefix[] = "redlock-run.";

class Cgroup {
 public:
  /// Creates a child of the cgroup `directory` and verifies that a process can be moved into it.
  /// Also removes empty cgroups left there by killed runs.
  static Result<std::unique_ptr<Cgroup>> create_in(const std::string& directory);
  ~Cgroup();

  const std::string& path() const { return path_; }
  /// The descriptor of cgroup.procs. A process joins the cgroup by writing "0" to it.
  int procs_fd() const { return procs_.get(); }

  /// Sends SIGKILL to every member. Without cgroup.kill (Linux 5.14), concurrently forked processes
  /// may survive until the next call.
  void kill();
  /// Whether the cgroup and its descendants contain no live process. False on error.
  bool empty() const;
  /// See list_members().
  std::span<pid_t> members(std::span<pid_t> buffer) const;
  /// Removes the cgroup and its descendants if empty().
  void remove();

  /// How many descriptors() there are. A caller must keep those open when it closes all others.
  static constexpr std::size_t kDescriptors = 5;
  std::array<int, kDescriptors> descriptors() const {
    return {parent_.get(), directory_.get(), procs_.get(), events_.get(), kill_.get()};
  }

 private:
  explicit Cgroup(UniqueFd parent) : parent_(std::move(parent)) {}

  bool create(const std::string& name);
  bool open_files();

  UniqueFd parent_;
  UniqueFd directory_;
  UniqueFd procs_;
  UniqueFd events_;
  /// The descriptor of cgroup.kill; invalid before Linux 5.14.
  UniqueFd kill_;
  /// The name of the cgroup's directory; empty until that has been created.
  std::string name_;
  std::string path_;
};

// The recursive operations behind Cgroup, on the descriptor of any cgroup directory.

/// Lists as many members as fit, and returns that part of `buffer`. Omits processes that are not
/// visible in this PID namespace.
std::span<pid_t> list_members(int directory, std::span<pid_t> buffer);

/// Sends SIGKILL to each process in the cgroup `name`. Fallback for kernels without cgroup.kill
/// (before 5.14); concurrently forked processes may survive until the next call.
void kill_members(int directory, const char* name);

/// Removes all unused descendant cgroups, deepest first.
void remove_child_cgroups(int directory);

}  // namespace redlock::os
