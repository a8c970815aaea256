// Process information from /proc. Only prepare_procfs() and count_descendants() may allocate.
#pragma once

#include <dirent.h>
#include <fcntl.h>
#include <sys/syscall.h>
#include <sys/types.h>
#include <unistd.h>

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string_view>

#include "base/text.h"
#include "base/unique_fd.h"

namespace redlock::os {

/// Ensures that the functions below see this PID namespace. If /proc belongs to another one
/// (unshare --pid without --mount-proc), mounts a private procfs, which requires mount permission
/// and Linux 5.2. Returns false on failure.
bool prepare_procfs();

/// The descriptor of the private procfs, which callers must keep open; -1 if /proc is used.
int private_procfs_fd();

/// How often a read below has failed for a reason other than a missing or hidden process, such as a
/// full file table. A result that was obtained while this number rose may omit processes.
std::uint64_t failed_read_count();
/// Counts the failure in errno, if it is of that kind.
void count_failed_read();

struct ProcessStat {
  pid_t parent = 0;
  /// As in ps: R, S, D, T, Z…; 0 when there is no such process.
  char state = 0;

  int threads = 0;
  /// In clock ticks since boot. It distinguishes the processes that have had the same PID.
  std::uint64_t start_time = 0;

  /// Whether any thread runs. A process whose main thread has exited is shown as a zombie even so.
  bool alive() const { return state != 0 && state != 'X' && (state != 'Z' || threads > 1); }
};

ProcessStat process_stat(pid_t pid);

/// Calls `visit` with each entry of `directory` (relative to `base`, as in openat()). An unreadable
/// directory is treated as empty. Does not allocate, unlike opendir().
template <class Visit>
void for_each_entry_in(int base, const char* directory, const Visit& visit) {
  const UniqueFd opened(::openat(base, directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (!opened) return count_failed_read();

  alignas(dirent64) std::array<char, 2048> entries;
  for (;;) {
    const long got = ::syscall(SYS_getdents64, opened.get(), entries.data(), entries.size());
    if (got < 0) count_failed_read();
    if (got <= 0) return;
    for (long at = 0; at < got;) {
      const auto* entry = reinterpret_cast<const dirent64*>(entries.data() + at);
      visit(*entry);
      at += entry->d_reclen;
    }
  }
}

/// Calls `visit` with each name in the directory `path` (relative to `base`, as in openat()) that
/// is a positive number.
template <class Visit>
void for_each_number_in(int base, const char* path, const Visit& visit) {
  for_each_entry_in(base, path, [&visit](const dirent64& entry) {
    const int number = parse_integer<int>(entry.d_name).value_or(0);
    if (number > 0) visit(number);
  });
}

template <class Visit>
void for_each_process(const Visit& visit) {
  const bool own = private_procfs_fd() >= 0;
  for_each_number_in(own ? private_procfs_fd() : AT_FDCWD, own ? "." : "/proc", visit);
}

template <class Visit>
void for_each_descriptor(const Visit& visit) {
  const bool own = private_procfs_fd() >= 0;
  for_each_number_in(own ? private_procfs_fd() : AT_FDCWD, own ? "self/fd" : "/proc/self/fd",
                     visit);
}

/// Returns the start of /proc/PID/`file`, which is read into `buffer`; empty on failure. The result
/// is at least one byte shorter than `buffer`.
std::string_view read_process_file(pid_t pid, const char* file, std::span<char> buffer);

/// How to list children: from /proc/PID/task/TID/children (CONFIG_PROC_CHILDREN) or by a full scan.
enum class Listing { by_kernel, by_scan };

/// Listing::by_kernel if this kernel supports it, otherwise Listing::by_scan.
Listing listing();

/// Reads the whitespace-separated numbers in `path` (relative to `base`, as in openat()), skipping
/// zeros. Like the next two functions, it returns the part of `buffer` that it has filled.
std::span<pid_t> read_numbers(int base, const char* path, std::span<pid_t> buffer);

/// Lists as many children of any thread of `pid` as fit.
std::span<pid_t> children_of(pid_t pid, std::span<pid_t> buffer, Listing how = listing());

/// Lists the most recently forked or adopted children. Requires a `buffer` that is not empty, a
/// single-threaded process and Listing::by_kernel.
std::span<pid_t> newest_children(std::span<pid_t> buffer);

/// The number of descendants of `ancestor`; 0 without CONFIG_PROC_CHILDREN.
std::size_t count_descendants(pid_t ancestor);

/// Whether `pid` is `ancestor` or an existing descendant of it.
bool descends_from(pid_t pid, pid_t ancestor);

/// Whether the process is blocked waiting for a child; true if unknown.
bool waits_for_child(pid_t pid);

/// The pending process-directed signals of `pid`, in the format of pending_signals(); nullopt if
/// unknown.
std::optional<std::uint64_t> pending_signals_of(pid_t pid);

/// Whether `pid` has a handler for `signal`, which must not be a real-time signal; false if
/// unknown.
bool catches_signal(pid_t pid, int signal);

/// The process's name as a C string; empty if it is unknown.
std::array<char, 16> process_name(pid_t pid);

/// Whether the process is called `expected`; false if that is nullptr.
bool has_name(pid_t pid, const char* expected);

}  // namespace redlock::os
