#include "os/procfs.h"

#include <linux/mount.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <charconv>
#include <cstring>
#include <memory>
#include <span>
#include <string_view>
#include <system_error>
#include <utility>
#include <vector>

#include "base/text.h"
#include "base/unique_fd.h"

namespace redlock::os {
namespace {

/// Builds a path relative to get_root() without allocating, and without paging in printf(3) before
/// the guard starts COMMAND.
class Path {
 public:
  Path& operator<<(std::string_view text) {
    const std::size_t room = text_.size() - 1 - size_;
    size_ += text.copy(text_.data() + size_, std::min(text.size(), room));
    return *this;
  }
  Path& operator<<(pid_t pid) {
    const auto [stop, failure] = std::to_chars(text_.data() + size_, text_.end() - 1, pid);
    if (failure == std::errc()) size_ = static_cast<std::size_t>(stop - text_.data());
    return *this;
  }
  const char* data() const { return text_.data(); }

 private:
  std::array<char, 64> text_{};
  std::size_t size_ = 0;
};

UniqueFd private_procfs;
std::uint64_t failed_reads = 0;

/// The base of procfs paths: the private mount if there is one, otherwise "/proc".
struct Root {
  int base;
  const char* prefix;
};

Root get_root() {
  return private_procfs ? Root{private_procfs.get(), ""} : Root{AT_FDCWD, "/proc/"};
}

/// The path of /proc/`process`/`file`, where `process` is a PID or "self".
template <class Process>
Path path_of(Process process, const char* file) {
  return Path() << get_root().prefix << process << "/" << file;
}

Path children_path(pid_t pid, pid_t thread) {
  return Path() << get_root().prefix << pid << "/task/" << thread << "/children";
}

std::string_view read_file(const Path& path, std::span<char> buffer) {
  const UniqueFd file(::openat(get_root().base, path.data(), O_RDONLY | O_CLOEXEC));
  const ssize_t got = file ? ::read(file.get(), buffer.data(), buffer.size() - 1) : -1;
  if (got < 0) count_failed_read();
  return {buffer.data(), got > 0 ? static_cast<std::size_t>(got) : 0};
}

/// Parses /proc/PID/stat. Missing fields are zero.
ProcessStat parse_stat(std::string_view text) {
  // Skip to the last ')', because the process name is in parentheses and may itself contain some.
  const std::size_t name_end = text.rfind(')');
  if (name_end == std::string_view::npos || name_end + 2 >= text.size()) return {};

  // Field 3 is the state, 4 the parent, 20 the number of threads and 22 the start time.
  std::string_view rest = text.substr(name_end + 2);
  ProcessStat stat;
  stat.state = take_field(rest, " ").front();
  stat.parent = parse_integer<pid_t>(take_field(rest, " ")).value_or(0);
  for (int field = 5; field < 20; ++field) take_field(rest, " ");
  stat.threads = parse_integer<int>(take_field(rest, " ")).value_or(0);
  take_field(rest, " ");
  stat.start_time = parse_integer<std::uint64_t>(take_field(rest, " ")).value_or(0);
  return stat;
}

/// Whether procfs belongs to this PID namespace, that is, agrees with getpid() and getppid().
bool matches_pid_namespace() {
  std::array<char, 512> buffer;
  const std::string_view text = read_file(path_of("self", "stat"), buffer);
  return !text.empty() && parse_integer<pid_t>(text.substr(0, text.find(' '))) == ::getpid() &&
         parse_stat(text).parent == ::getppid();
}

/// Mounts a procfs without a mount point, and returns its descriptor; invalid on failure. Uses
/// syscall(2), because glibc has wrappers for these calls only since version 2.36.
UniqueFd mount_procfs() {
  const UniqueFd context(static_cast<int>(::syscall(SYS_fsopen, "proc", FSOPEN_CLOEXEC)));
  if (!context) return {};
  if (::syscall(SYS_fsconfig, context.get(), FSCONFIG_CMD_CREATE, nullptr, nullptr, 0) != 0)
    return {};
  return UniqueFd(static_cast<int>(::syscall(SYS_fsmount, context.get(), FSMOUNT_CLOEXEC, 0)));
}

/// Calls `visit` with each byte of a file of any size until it returns false.
template <class Visit>
void for_each_byte_of(int base, const char* path, const Visit& visit) {
  const UniqueFd file(::openat(base, path, O_RDONLY | O_CLOEXEC));
  if (!file) return count_failed_read();

  std::array<char, 4096> text;
  for (;;) {
    const ssize_t got = ::read(file.get(), text.data(), text.size());
    if (got < 0) count_failed_read();
    if (got <= 0) return;
    for (const char c : std::span(text).first(static_cast<std::size_t>(got))) {
      if (!visit(c)) return;
    }
  }
}

/// Calls `visit` with each non-zero number in a whitespace-separated file until it returns false.
template <class Visit>
void for_each_number_of(int base, const char* path, const Visit& visit) {
  pid_t number = 0;
  for_each_byte_of(base, path, [&](char c) {
    if (is_digit(c)) number = number * 10 + (c - '0');
    return is_digit(c) || number == 0 || visit(std::exchange(number, 0));
  });
}

/// Reads the signal set in the line of /proc/PID/status that begins with `label`. The line of the
/// groups precedes it, and can be hundreds of kilobytes long.
std::optional<std::uint64_t> signal_set_of(pid_t pid, std::string_view label) {
  std::array<char, 64> buffer;
  std::size_t size = 0;
  std::optional<std::uint64_t> bits;
  for_each_byte_of(get_root().base, path_of(pid, "status").data(), [&](char c) {
    if (c != '\n') {
      if (size < buffer.size()) buffer[size++] = c;
      return true;
    }

    const std::string_view line(buffer.data(), std::exchange(size, 0));
    if (!line.starts_with(label)) return true;
    bits = parse_integer<std::uint64_t>(line.substr(label.size()), 16);
    return false;
  });

  // In /proc, signal 1 is bit 0; in the result it is bit 1.
  return bits.transform([](std::uint64_t set) { return set << 1U; });
}

}  // namespace

bool prepare_procfs() {
  if (matches_pid_namespace()) return true;
  private_procfs = mount_procfs();
  return private_procfs && matches_pid_namespace();
}

int private_procfs_fd() {
  return private_procfs.get();
}

std::uint64_t failed_read_count() {
  return failed_reads;
}

void count_failed_read() {
  if (errno != ENOENT && errno != ESRCH && errno != EACCES && errno != EPERM) ++failed_reads;
}

std::span<pid_t> read_numbers(int base, const char* path, std::span<pid_t> buffer) {
  std::size_t count = 0;
  for_each_number_of(base, path, [&](pid_t number) {
    if (count == buffer.size()) return false;
    buffer[count++] = number;
    return true;
  });
  return buffer.first(count);
}

std::string_view read_process_file(pid_t pid, const char* file, std::span<char> buffer) {
  return read_file(path_of(pid, file), buffer);
}

std::span<pid_t> newest_children(std::span<pid_t> buffer) {
  std::size_t seen = 0;
  const Path path = children_path(::getpid(), ::getpid());
  for_each_number_of(get_root().base, path.data(), [&](pid_t child) {
    buffer[seen % buffer.size()] = child;
    ++seen;
    return true;
  });
  return buffer.first(std::min(seen, buffer.size()));
}

ProcessStat process_stat(pid_t pid) {
  std::array<char, 512> buffer;
  return parse_stat(read_process_file(pid, "stat", buffer));
}

Listing listing() {
  static const Listing found = [] {
    const pid_t self = ::getpid();
    const Path path = children_path(self, self);
    const bool listed = ::faccessat(get_root().base, path.data(), F_OK, 0) == 0;
    return listed ? Listing::by_kernel : Listing::by_scan;
  }();
  return found;
}

std::span<pid_t> children_of(pid_t pid, std::span<pid_t> buffer, Listing how) {
  std::size_t count = 0;
  if (how == Listing::by_scan) {
    for_each_process([&](pid_t candidate) {
      if (count < buffer.size() && process_stat(candidate).parent == pid)
        buffer[count++] = candidate;
    });
    return buffer.first(count);
  }

  const int base = get_root().base;
  for_each_number_in(base, path_of(pid, "task").data(), [&](int thread) {
    count += read_numbers(base, children_path(pid, thread).data(), buffer.subspan(count)).size();
  });
  return buffer.first(count);
}

std::size_t count_descendants(pid_t ancestor) {
  if (listing() != Listing::by_kernel) return 0;

  // Bound the work in case COMMAND forks indefinitely.
  constexpr std::size_t kMaxDescendants = 100'000;
  constexpr std::size_t kMaxChildren = 20'000;
  // The array is left uninitialized, so that typically only one page is touched.
  const auto buffer = std::make_unique_for_overwrite<pid_t[]>(kMaxChildren);

  std::vector<pid_t> found{ancestor};
  for (std::size_t next = 0; next < found.size() && found.size() < kMaxDescendants; ++next) {
    const std::span<pid_t> children = children_of(found[next], {buffer.get(), kMaxChildren});
    found.append_range(children);
  }
  return found.size() - 1;
}

bool descends_from(pid_t pid, pid_t ancestor) {
  // Limit the steps, because PID reuse during the traversal could create a cycle.
  for (int step = 0; step < 4096 && pid > 1; ++step) {
    if (pid == ancestor) return true;
    pid = process_stat(pid).parent;
  }
  return pid == ancestor && pid > 0;
}

bool waits_for_child(pid_t pid) {
  std::array<char, 64> buffer;
  // The kernel function that the process is blocked in; "0" if it is running or access is denied.
  const std::string_view function = read_process_file(pid, "wchan", buffer);
  // Most shells block in wait(2), but zsh waits for SIGCHLD in sigsuspend(2).
  return function.empty() || function == "0" || function.starts_with("do_wait") ||
         function.contains("sigsuspend");
}

std::optional<std::uint64_t> pending_signals_of(pid_t pid) {
  return signal_set_of(pid, "ShdPnd:\t");
}

bool catches_signal(pid_t pid, int signal) {
  return (signal_set_of(pid, "SigCgt:\t").value_or(0) >> signal & 1U) != 0;
}

std::array<char, 16> process_name(pid_t pid) {
  std::array<char, 32> buffer;
  std::string_view text = read_process_file(pid, "comm", buffer);

  std::array<char, 16> name{};
  take_field(text, "\n").copy(name.data(), name.size() - 1);
  return name;
}

bool has_name(pid_t pid, const char* expected) {
  return expected != nullptr && std::strcmp(process_name(pid).data(), expected) == 0;
}

}  // namespace redlock::os
