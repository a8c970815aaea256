#include "base/files.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <poll.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <cstring>
#include <filesystem>
#include <utility>

#include "base/accounts.h"
#include "base/text.h"

namespace redlock {
namespace {

/// The time limit for a whole file; a named pipe may never get a writer. An anonymous pipe, as from
/// `<(command)`, gets more time: it has a writer, but that may have to authenticate first.
constexpr Duration kReadTimeout = Duration::seconds(5);
constexpr Duration kAnonymousPipeTimeout = Duration::seconds(60);
constexpr std::size_t kMaxLibraryFileBytes = std::size_t{16} << 20U;

Error too_large(std::size_t max_bytes) {
  return Error{fmt::format("file contains more than {} KiB", max_bytes >> 10U)};
}

Duration read_timeout(int fd) {
  const std::string target = read_symlink("/proc/self/fd/" + std::to_string(fd));
  return target.starts_with("pipe:") ? kAnonymousPipeTimeout : kReadTimeout;
}

}  // namespace

std::string current_directory() {
  std::error_code ignored;
  return std::filesystem::current_path(ignored);
}

std::string absolute_path(const std::string& path) {
  std::error_code error;
  const std::filesystem::path absolute = std::filesystem::absolute(path, error);
  return error ? path : absolute.string();
}

bool begins_with_directory(const std::string& path) {
  const std::size_t end = path.find('/', path.find_first_not_of('/'));
  std::error_code ignored;
  return std::filesystem::is_directory(path.substr(0, end), ignored);
}

const char* expansion_hint(const std::string& path) {
  for (std::string_view rest = path; rest.contains('/') || rest == "~";) {
    const std::string_view name = take_field(rest, "/");
    if (!name.starts_with('~') && !name.starts_with('$')) continue;
    if (::access(path.substr(0, path.size() - rest.size()).c_str(), F_OK) == 0) continue;

    return name.starts_with('~') ? "; '~' is not expanded, so use an absolute path"
                                 : "; variables are not expanded, so use an absolute path";
  }
  return "";
}

std::string permission_hint(const std::string& path) {
  // The obstacle is the file itself, or else the last directory that can be reached.
  struct stat obstacle{};
  std::filesystem::path reachable = absolute_path(path);
  while (::stat(reachable.c_str(), &obstacle) != 0 && reachable.has_relative_path())
    reachable = reachable.parent_path();

  const mode_t needed = S_ISDIR(obstacle.st_mode) ? S_IXGRP : S_IRGRP;
  const std::string group = missing_group_name(obstacle.st_gid);
  if (group.empty() || (obstacle.st_mode & needed) == 0) return "; grant this user read permission";

  return fmt::format(
      "; this user is in the group {}, but this process is not, so restart what starts the job, "
      "such as the login session or systemd --user",
      group);
}

std::string read_symlink(const std::string& path) {
  std::error_code ignored;
  return std::filesystem::read_symlink(path, ignored);
}

std::vector<std::string> program_paths(const std::string& name, const char* search_path) {
  if (name.contains('/')) return {name};

  // An empty element, even the last, is the working directory.
  const std::string directories =
      std::string(search_path == nullptr ? "/bin:/usr/bin" : search_path) + ':';
  std::vector<std::string> paths;
  for (std::string_view rest = directories; !rest.empty();) {
    std::string path(take_field(rest, ":"));
    if (!path.empty()) path += '/';
    paths.push_back(path + name);
  }
  return paths;
}

bool is_program(const std::string& name, const char* search_path) {
  return std::ranges::any_of(program_paths(name, search_path), [](const std::string& path) {
    // EPERM is inconclusive, because an old seccomp profile returns it for faccessat2 itself.
    return is_regular_file(path) &&
           (::faccessat(AT_FDCWD, path.c_str(), X_OK, AT_EACCESS) == 0 || errno == EPERM);
  });
}

bool wait_readable(int fd, Duration timeout) {
  pollfd polled{fd, POLLIN, 0};
  return ::poll(&polled, 1, static_cast<int>(timeout.ms())) == 1;
}

Result<std::string> read_small_file(const std::string& path, std::size_t max_bytes) {
  // Use O_NONBLOCK, because opening a pipe without a writer would block.
  const UniqueFd file(::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY));
  if (!file) {
    const int error = errno;
    return Error{std::strerror(error) +
                 (error == EACCES ? permission_hint(path) : expansion_hint(path))};
  }

  std::string text;
  std::array<char, 4096> buffer{};
  const auto began = std::chrono::steady_clock::now();
  for (;;) {
    if (!wait_readable(file.get(), Duration())) {
      const auto elapsed = std::chrono::steady_clock::now() - began;
      const Duration left = read_timeout(file.get()) - Duration::nanoseconds(elapsed.count());
      if (left <= Duration() || !wait_readable(file.get(), left))
        return Error{"timed out waiting for data"};
    }

    const ssize_t got = ::read(file.get(), buffer.data(), buffer.size());
    if (got < 0 && (errno == EINTR || errno == EAGAIN)) continue;
    if (got < 0) return Error{std::strerror(errno)};
    if (got == 0) return text;
    text.append(buffer.data(), static_cast<std::size_t>(got));
    if (text.size() > max_bytes) return too_large(max_bytes);
  }
}

Result<std::string> read_text_file(const std::string& path, std::size_t max_bytes) {
  const Result<std::string> content = read_small_file(path, max_bytes);
  if (!content) return content.error();

  std::string_view rest = content.value();
  if (rest.contains('\0')) return Error{"the file is binary or UTF-16; save it as UTF-8"};
  constexpr std::string_view kByteOrderMark = "\uFEFF";
  if (rest.starts_with(kByteOrderMark)) rest.remove_prefix(kByteOrderMark.size());

  std::string text;
  while (!rest.empty()) {
    text += take_field(rest, "\r");
    if (!rest.starts_with('\n')) text += '\n';
  }
  return text;
}

Result<LibraryFile> prepare_library_file(const std::string& path) {
  struct stat file{};
  if (::stat(path.c_str(), &file) != 0) return LibraryFile{path, {}};

  if (S_ISREG(file.st_mode)) {
    if (file.st_size > static_cast<off_t>(kMaxLibraryFileBytes))
      return too_large(kMaxLibraryFileBytes);
    return LibraryFile{path, {}};
  }
  if (!S_ISFIFO(file.st_mode)) return Error{"not a regular file or pipe"};

  const Result<std::string> content = read_small_file(path, kMaxLibraryFileBytes);
  if (!content) return content.error();

  UniqueFd copy(::memfd_create("pipe", MFD_CLOEXEC));
  if (!copy) return Error{std::strerror(errno)};
  const std::string& text = content.value();
  const ssize_t written = ::write(copy.get(), text.data(), text.size());
  if (written != static_cast<ssize_t>(text.size())) return Error{std::strerror(errno)};

  std::string name = "/proc/self/fd/" + std::to_string(copy.get());
  return LibraryFile{std::move(name), std::move(copy)};
}

std::string read_error(const std::string& path) {
  if (!is_regular_file(path)) return "";
  const Result<std::string> content = read_small_file(path, kMaxLibraryFileBytes);
  return content ? "" : content.error().message;
}

bool is_pipe(const std::string& path) {
  std::error_code ignored;
  return std::filesystem::is_fifo(path, ignored);
}

bool is_regular_file(const std::string& path) {
  std::error_code ignored;
  return std::filesystem::is_regular_file(path, ignored);
}

FileStamp stamp_files(const std::vector<std::string>& paths) {
  FileStamp stamp;
  for (const std::string& path : paths) {
    struct stat file{};
    if (::stat(path.c_str(), &file) != 0) file = {};
    // Use ctime, because cp -p and rsync preserve mtime.
    stamp.push_back({static_cast<std::int64_t>(file.st_dev), static_cast<std::int64_t>(file.st_ino),
                     file.st_size, file.st_ctim.tv_sec, file.st_ctim.tv_nsec});
  }
  return stamp;
}

}  // namespace redlock
