#include "os/cgroup_members.h"

#include <signal.h>
#include <sys/syscall.h>

#include <array>
#include <cstdio>
#include <cstring>

#include "base/unique_fd.h"
#include "os/directory.h"
#include "os/procfs.h"

namespace redlock::os {
namespace {

/// Bounds the recursion, far above any realistic nesting. cgroup.kill has no such limit.
constexpr int kMaxCgroupDepth = 32;

UniqueFd open_cgroup(int base, const char* name) {
  return UniqueFd(::openat(base, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC));
}

bool is_child_cgroup(const dirent64& entry) {
  return entry.d_type == DT_DIR && std::strcmp(entry.d_name, ".") != 0 &&
         std::strcmp(entry.d_name, "..") != 0;
}

/// Calls `visit` with each PID in `directory` and its descendant cgroups until it returns false.
template <class Visit>
bool for_each_member(int directory, const Visit& visit, int depth = 0) {
  std::array<pid_t, 512> pids;
  const std::size_t found = read_numbers(directory, "cgroup.procs", pids.data(), pids.size());
  for (std::size_t i = 0; i < found; ++i) {
    if (!visit(pids[i])) return false;
  }
  bool proceed = true;
  if (depth == kMaxCgroupDepth) return proceed;
  for_each_entry_in(directory, ".", [&](const dirent64& entry) {
    if (!proceed || !is_child_cgroup(entry)) return;
    if (const UniqueFd child = open_cgroup(directory, entry.d_name)) {
      proceed = for_each_member(child.get(), visit, depth + 1);
    }
  });
  return proceed;
}

/// Whether `pid` is in the cgroup `name` or a descendant of it; true if unknown.
bool is_member(pid_t pid, const char* name) {
  std::array<char, 4096> text;
  const std::size_t got = read_process_file(pid, "cgroup", text.data(), text.size());
  if (got == 0 || got == text.size() - 1) return true;
  const std::size_t length = std::strlen(name);
  for (const char* at = text.data(); (at = std::strstr(at, name)) != nullptr; at += length) {
    const char after = at[length];
    if (at[-1] == '/' && (after == '/' || after == '\n')) return true;
  }
  return false;
}

void remove_recursively(int directory, int depth) {
  if (depth == kMaxCgroupDepth) return;
  for_each_entry_in(directory, ".", [&](const dirent64& entry) {
    if (!is_child_cgroup(entry)) return;
    if (const UniqueFd child = open_cgroup(directory, entry.d_name)) {
      remove_recursively(child.get(), depth + 1);
    }
    ::unlinkat(directory, entry.d_name, AT_REMOVEDIR);
  });
}

}  // namespace

std::size_t list_members(int directory, pid_t* pids, std::size_t capacity) {
  std::size_t count = 0;
  for_each_member(directory, [&](pid_t pid) {
    if (count < capacity) pids[count++] = pid;
    return count < capacity;
  });
  return count;
}

void kill_members(int directory, const char* name) {
  for_each_member(directory, [name](pid_t pid) {
    if (pid <= 1) return true;
    const UniqueFd pidfd(static_cast<int>(::syscall(SYS_pidfd_open, pid, 0)));
    // The PID may have been reused since it was listed, so check again after opening the pidfd.
    if (!is_member(pid, name)) return true;
    if (pidfd) {
      ::syscall(SYS_pidfd_send_signal, pidfd.get(), SIGKILL, nullptr, 0);
    } else {
      ::kill(pid, SIGKILL);
    }
    return true;
  });
}

void remove_child_cgroups(int directory) {
  remove_recursively(directory, 0);
}

}  // namespace redlock::os
