#include "os/replace_file.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <signal.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <climits>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <string_view>
#include <utility>

#include "base/files.h"
#include "base/printable.h"
#include "base/unique_fd.h"
#include "os/child_process.h"
#include "os/entropy.h"

namespace redlock::os {
namespace {

/// Limits the delay that a hung file system can cause.
constexpr Duration kWriteTimeout = Duration::seconds(2);
/// How long to wait for other runs that are writing to the same file.
constexpr Duration kFileLockTimeout = Duration::seconds(20);
constexpr std::size_t kMaxSharedFileSize = 16'000'000;

/// The child sends its result as one line, which is empty on success. This byte precedes the result
/// if the child has to wait for other writers.
constexpr std::string_view kWaitingForLock = "\x01";

std::string errno_text(int error) {
  return error == 0 ? "" : std::strerror(error);
}

bool write_all(int fd, std::string_view text) {
  while (!text.empty()) {
    const ssize_t written = ::write(fd, text.data(), text.size());
    if (written < 0 && errno == EINTR) continue;
    if (written < 0) return false;
    text.remove_prefix(static_cast<std::size_t>(written));
  }
  return true;
}

/// Writes `text` and closes `file`, which is when NFS reports a full disk. Returns 0 or an errno.
int write_and_close(UniqueFd file, std::string_view text) {
  return file && write_all(file.get(), text) && ::close(file.release()) == 0 ? 0 : errno;
}

/// Replaces the content of the regular file `path` in place. Returns 0 or an errno.
int overwrite(const std::string& path, std::string_view text) {
  const auto write_from = [&](std::size_t offset) {
    UniqueFd file(::open(path.c_str(), O_WRONLY | O_CLOEXEC));
    if (!file || ::lseek(file.get(), static_cast<off_t>(offset), SEEK_SET) < 0) return errno;
    return write_and_close(std::move(file), text.substr(offset));
  };

  struct stat old{};
  if (::stat(path.c_str(), &old) != 0) return errno;

  // Write the end first, so that a full disk or a size limit is met while the old content is whole.
  const std::size_t end = std::min(static_cast<std::size_t>(old.st_size), text.size() - 1);
  int error = write_from(end);
  if (error == 0) error = write_from(0);

  const off_t size = error == 0 ? std::ssize(text) : old.st_size;
  return ::truncate(path.c_str(), size) != 0 && error == 0 ? errno : error;
}

/// The file that a path leads to after following symbolic links, which a rename must not replace.
struct Target {
  std::string path;
  /// Holds the flock of a shared file. Invalid, with errno set, if the file cannot be opened.
  UniqueFd file;
};

/// Opens or creates `path`, locks it if shared, and retries if it was replaced meanwhile. The
/// kernel follows the links, so that its rules apply, such as fs.protected_symlinks.
Target open_target(const std::string& path, WriteMode mode, int parent) {
  for (bool has_waited = false;;) {
    UniqueFd file(::open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0666));
    // Opens a read-only file too, because a rename can still replace it.
    if (!file && errno == EACCES) {
      file.reset(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
      errno = EACCES;
    }
    if (!file) return {};

    if (mode == WriteMode::shared && ::flock(file.get(), LOCK_EX | LOCK_NB) != 0) {
      if (!has_waited) write_all(parent, kWaitingForLock);
      has_waited = true;
      static_cast<void>(::flock(file.get(), LOCK_EX));
    }

    std::array<char, PATH_MAX> real{};
    struct stat opened{};
    struct stat named{};
    if (::realpath(path.c_str(), real.data()) == nullptr || ::fstat(file.get(), &opened) != 0 ||
        ::lstat(real.data(), &named) != 0)
      return {};
    if (opened.st_ino == named.st_ino && opened.st_dev == named.st_dev)
      return {real.data(), std::move(file)};
  }
}

/// Whether the writer survives fchown(2), which is fatal with SystemCallFilter=~@privileged.
bool can_call_fchown() {
  ::signal(SIGCHLD, SIG_DFL);  // with --history, the disposition is the inherited one
  return is_seccomp_safe([] { static_cast<void>(::fchown(-1, 0, 0) == 0); });
}

/// Gives `copy` the owner, group, mode and ACL of the file `path`, as far as that is permitted.
/// Returns false if the members of its group would lose access.
bool copy_access_rights(const std::string& path, int copy) {
  struct stat file{};
  if (::lstat(path.c_str(), &file) != 0 || !S_ISREG(file.st_mode)) return true;

  // Call fchown even if the group seems to be right. Its failure shows that the owner or the ACL
  // may be lost too, and in a user namespace all unmapped IDs look equal.
  const bool can_chown = can_call_fchown();
  const bool has_group = can_chown && ::fchown(copy, static_cast<uid_t>(-1), file.st_gid) == 0;
  static_cast<void>(::fchmod(copy, file.st_mode & 0777));
  constexpr const char* kAcl = "system.posix_acl_access";
  std::array<char, 4096> acl{};
  if (const ssize_t size = ::lgetxattr(path.c_str(), kAcl, acl.data(), acl.size()); size > 0)
    static_cast<void>(::fsetxattr(copy, kAcl, acl.data(), static_cast<std::size_t>(size), 0));
  if (can_chown) static_cast<void>(::fchown(copy, file.st_uid, static_cast<gid_t>(-1)) == 0);

  return has_group || (file.st_mode & S_IRGRP) == 0 || (file.st_mode & S_IROTH) != 0;
}

/// Replaces `path` with `text` through a temporary file. Returns 0 or an errno.
int write_and_rename(const std::string& path, std::string_view text) {
  // Give the temporary file a short name of its own: extending the target's could exceed NAME_MAX.
  const std::string temporary = fmt::format(
      "{}.redlock-run.{:08x}", path.substr(0, path.rfind('/') + 1), random_bits() & 0xffffffff);
  UniqueFd out(::open(temporary.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0666));
  if (!out) return errno;

  const bool keeps_group = copy_access_rights(path, out.get());
  int error = keeps_group ? write_and_close(std::move(out), text) : 0;
  if (keeps_group && error == 0) {
    if (::rename(temporary.c_str(), path.c_str()) == 0) return 0;
    error = errno;
  }

  ::unlink(temporary.c_str());
  // Overwrite in place if the group would lose access, or if the file is a bind mount (EBUSY).
  return !keeps_group || error == EBUSY ? overwrite(path, text) : error;
}

/// Does the work of replace_file() in the child process. Returns the error, or "".
std::string update(const std::string& path, WriteMode mode, const ContentBuilder& build_content,
                   int parent) {
  struct stat file{};
  if (::stat(path.c_str(), &file) == 0 && !S_ISREG(file.st_mode)) {
    const std::string text = build_content("");
    UniqueFd out(::open(path.c_str(), O_WRONLY | O_APPEND | O_CLOEXEC));
    return errno_text(write_and_close(std::move(out), text));
  }

  // Skips open_target(), which creates an empty file, if there is nothing to lock or to follow.
  if (mode == WriteMode::exclusive && read_symlink(path).empty())
    return errno_text(write_and_rename(path, build_content("")));

  // Create a shared file world-readable, for metrics collectors that run as other users.
  if (mode == WriteMode::shared) ::umask(022);
  const Target target = open_target(path, mode, parent);
  if (!target.file) return errno_text(errno);

  if (mode == WriteMode::exclusive)
    return errno_text(write_and_rename(target.path, build_content("")));
  const Result<std::string> before = read_small_file(target.path, kMaxSharedFileSize);
  if (!before) return "cannot read its current content: " + before.error().message;
  return errno_text(write_and_rename(target.path, build_content(before.value())));
}

}  // namespace

std::optional<Error> replace_file(const std::string& path, WriteMode mode,
                                  const ContentBuilder& build_content) {
  const auto failure = [&path](std::string_view why) {
    return Error{fmt::format("cannot write {}: {}", printable(path), why)};
  };

  // Reject a path that a deleted working directory has left relative; it would resolve from "/".
  if (!path.starts_with('/'))
    return failure("the working directory has been deleted; use an absolute path");

  const std::optional<PipedChild> child = PipedChild::start(
      [&](int out) { write_all(out, update(path, mode, build_content, out) + '\n'); });
  if (!child) return failure(std::strerror(errno));

  std::string reply;
  bool readable = wait_readable(child->pipe.get(), kWriteTimeout);
  bool received = readable && child->read(reply);
  const bool waits = received && reply == kWaitingForLock;
  if (waits) {
    readable = wait_readable(child->pipe.get(), kFileLockTimeout);
    received = readable && child->read(reply);
  }

  if (!readable) {
    child->kill();
    return failure(waits ? "timed out waiting for other writers"
                         : "the file system is not responding");
  }

  child->wait();
  if (!received) return failure("the writer process was killed");

  if (reply.starts_with(kWaitingForLock)) reply.erase(0, kWaitingForLock.size());
  reply.pop_back();
  if (reply.empty()) return std::nullopt;
  return failure(reply + expansion_hint(path));
}

}  // namespace redlock::os
