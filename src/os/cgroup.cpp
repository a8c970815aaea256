#include "os/cgroup.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <linux/magic.h>
#include <signal.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/vfs.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstring>
#include <string_view>

#include "base/text.h"
#include "base/unique_fd.h"
#include "os/procfs.h"

namespace redlock::os {
namespace {

constexpr int kMaxNameAttempts = 64;

UniqueFd open_cgroup(int base, const char* name) {
  return UniqueFd(::openat(base, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC));
}

/// Opens and locks the directory `name` in `parent`. LOCK_SH marks it as in use; LOCK_EX tests for
/// that. Returns an invalid descriptor if it does not exist or the lock is held.
UniqueFd open_locked(int parent, const char* name, int operation) {
  UniqueFd directory = open_cgroup(parent, name);
  if (directory && ::flock(directory.get(), operation | LOCK_NB) != 0) directory.reset();
  return directory;
}

bool is_empty(int events) {
  std::array<char, 128> text{};
  const ssize_t got = ::pread(events, text.data(), text.size() - 1, 0);
  // ENODEV means that the cgroup has been removed, so it is empty.
  if (got < 0 && errno == ENODEV) return true;
  return got > 0 && ::strstr(text.data(), "populated 0") != nullptr;
}

UniqueFd open_events(int directory) {
  return UniqueFd(::openat(directory, "cgroup.events", O_RDONLY | O_CLOEXEC));
}

/// Removes empty, unlocked cgroups, whose owners were killed before they could clean up.
void remove_stale_cgroups(int parent) {
  for_each_entry_in(parent, ".", [parent](const dirent64& entry) {
    if (!std::string_view(entry.d_name).starts_with(kCgroupPrefix)) return;
    const UniqueFd directory = open_locked(parent, entry.d_name, LOCK_EX);
    if (!directory) return;
    const UniqueFd events = open_events(directory.get());
    if (!events || !is_empty(events.get())) return;
    remove_child_cgroups(directory.get());
    ::unlinkat(parent, entry.d_name, AT_REMOVEDIR);
  });
}

/// Moves a temporary child into the cgroup to check permissions. Returns 0 or an errno value.
int probe_join(int procs) {
  volatile int error = 0;
  const pid_t pid = ::vfork();
  if (pid == 0) {
    if (::write(procs, "0", 1) != 1) error = errno;
    ::_exit(0);
  }
  if (pid < 0) return errno;
  ::waitpid(pid, nullptr, 0);
  return error;
}

Error cgroup_error(const char* action, const std::string& directory, int error,
                   const char* remedy) {
  return {
      fmt::format("cannot {} cgroup '{}': {}; {}", action, directory, ::strerror(error), remedy)};
}

/// Limits the recursion into child cgroups, far above any real nesting. cgroup.kill has no limit.
constexpr int kMaxCgroupDepth = 32;

bool is_child_cgroup(const dirent64& entry) {
  return entry.d_type == DT_DIR && std::strcmp(entry.d_name, ".") != 0 &&
         std::strcmp(entry.d_name, "..") != 0;
}

/// Calls `visit` with each PID in `directory` and its descendant cgroups until it returns false.
template <class Visit>
bool for_each_member(int directory, const Visit& visit, int depth = 0) {
  std::array<pid_t, 512> buffer;
  for (const pid_t pid : read_numbers(directory, "cgroup.procs", buffer)) {
    if (!visit(pid)) return false;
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
  std::array<char, 4096> buffer;
  std::string_view text = read_process_file(pid, "cgroup", buffer);
  if (text.empty() || text.size() == buffer.size() - 1) return true;

  while (!text.empty()) {
    if (take_field(text, "/\n") == name) return true;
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

Result<std::unique_ptr<Cgroup>> Cgroup::create_in(const std::string& directory) {
  UniqueFd parent(::open(directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (!parent) {
    return cgroup_error("open", directory, errno, "specify a writable cgroup v2 directory");
  }

  struct statfs system{};
  if (::fstatfs(parent.get(), &system) != 0 || system.f_type != CGROUP2_SUPER_MAGIC) {
    return Error{fmt::format(
        "'{}' is not a cgroup v2 directory; specify one on a cgroup2 file system", directory)};
  }

  remove_stale_cgroups(parent.get());
  std::unique_ptr<Cgroup> group(new Cgroup(std::move(parent)));
  int create_error = 0;
  for (int number = 0; number < kMaxNameAttempts && !group->procs_; ++number) {
    const std::string name = fmt::format("{}{}.{}", kCgroupPrefix, ::getpid(), number);
    if (group->create(name)) continue;
    create_error = errno;
    // Try the next name if this one is used in another PID namespace, or is being removed as stale.
    if (errno == EEXIST || errno == ENOENT || errno == EWOULDBLOCK) continue;
    return cgroup_error("create a child of", directory, errno,
                        "delegate it to this user (systemd: Delegate=yes) or omit --cgroup");
  }

  if (!group->procs_) {
    return cgroup_error(
        "create a child of", directory, create_error,
        "remove its unused children, or raise cgroup.max.descendants or cgroup.max.depth");
  }

  group->path_ = directory + "/" + group->name_;
  if (const int error = probe_join(group->procs_.get()); error != 0) {
    return cgroup_error("move a process into", directory, error,
                        "it must be inside a delegated cgroup that also contains redlock-run");
  }
  return group;
}

bool Cgroup::create(const std::string& name) {
  if (::mkdirat(parent_.get(), name.c_str(), 0755) != 0) return false;
  name_ = name;
  if (open_files()) return true;

  const int error = errno;
  ::unlinkat(parent_.get(), name.c_str(), AT_REMOVEDIR);
  name_.clear();
  errno = error;
  return false;
}

bool Cgroup::open_files() {
  directory_ = open_locked(parent_.get(), name_.c_str(), LOCK_SH);
  if (!directory_) return false;
  events_ = open_events(directory_.get());
  if (!events_) return false;
  kill_.reset(::openat(directory_.get(), "cgroup.kill", O_WRONLY | O_CLOEXEC));
  procs_.reset(::openat(directory_.get(), "cgroup.procs", O_RDWR | O_CLOEXEC));
  return static_cast<bool>(procs_);
}

Cgroup::~Cgroup() {
  remove();
}

void Cgroup::kill() {
  if (kill_ && ::write(kill_.get(), "1", 1) == 1) return;
  kill_members(directory_.get(), name_.c_str());
}

bool Cgroup::empty() const {
  return is_empty(events_.get());
}

std::span<pid_t> Cgroup::members(std::span<pid_t> buffer) const {
  return list_members(directory_.get(), buffer);
}

void Cgroup::remove() {
  if (name_.empty() || !empty()) return;
  remove_child_cgroups(directory_.get());
  ::unlinkat(parent_.get(), name_.c_str(), AT_REMOVEDIR);
}

std::span<pid_t> list_members(int directory, std::span<pid_t> buffer) {
  std::size_t count = 0;
  for_each_member(directory, [&](pid_t pid) {
    if (count < buffer.size()) buffer[count++] = pid;
    return count < buffer.size();
  });
  return buffer.first(count);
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
