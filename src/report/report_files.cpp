#include "report/report_files.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <climits>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <functional>
#include <string>
#include <string_view>
#include <utility>

#include "base/files.h"
#include "base/printable.h"
#include "base/unique_fd.h"
#include "os/child_process.h"
#include "os/clock.h"
#include "os/entropy.h"
#include "store/keys.h"

namespace redlock::report {
namespace {

/// Updates of a `shared` file are serialized between runs, and each sees the previous content.
enum class WriteMode { exclusive, shared };

/// How long to wait for other runs that are writing to the same file.
constexpr Duration kFileLockTimeout = Duration::seconds(20);

bool write_all(int fd, std::string_view text) {
  while (!text.empty()) {
    const ssize_t written = ::write(fd, text.data(), text.size());
    if (written < 0 && errno == EINTR) continue;
    if (written < 0) return false;
    text.remove_prefix(static_cast<std::size_t>(written));
  }
  return true;
}

/// Resolves symbolic links, including dangling ones, so that the rename replaces their target.
std::string resolve_symlinks(std::string path) {
  char real[PATH_MAX];
  if (::realpath(path.c_str(), real) != nullptr) return real;
  constexpr int kMaxSymlinks = 40;
  for (int link = 0; link < kMaxSymlinks; ++link) {
    const std::string target = read_symlink(path);
    if (target.empty()) break;
    const std::string directory = path.substr(0, path.rfind('/') + 1);
    path = target.starts_with('/') ? target : directory + target;
  }
  return path;
}

constexpr std::size_t kMaxSharedFileSize = 16'000'000;

/// The child sends its result, 0 or an errno, as one byte. This byte precedes the result if the
/// child has to wait for other writers.
constexpr int kWaitingForLock = 255;

void send_status(int out, int status) {
  const auto byte = static_cast<unsigned char>(status);
  static_cast<void>(::write(out, &byte, 1) == 1);
}

struct FileLock {
  UniqueFd directory;
  UniqueFd file;
};

/// Locks the file for a read-modify-write, creating it if necessary. Locking is retried if the file
/// was replaced meanwhile; the directory is locked first, so that not all writers retry each time.
FileLock lock_file(const std::string& path, int out) {
  FileLock lock;
  const std::size_t slash = path.rfind('/');
  const std::string directory = slash == std::string::npos ? "." : path.substr(0, slash + 1);
  lock.directory.reset(::open(directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (lock.directory && ::flock(lock.directory.get(), LOCK_EX | LOCK_NB) != 0) {
    send_status(out, kWaitingForLock);
    static_cast<void>(::flock(lock.directory.get(), LOCK_EX));
  }
  for (;;) {
    lock.file.reset(::open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0666));
    if (!lock.file || ::flock(lock.file.get(), LOCK_EX) != 0) return lock;
    struct stat locked{};
    struct stat existing{};
    const bool known =
        ::fstat(lock.file.get(), &locked) == 0 && ::stat(path.c_str(), &existing) == 0;
    if (known && locked.st_ino == existing.st_ino && locked.st_dev == existing.st_dev) return lock;
  }
}

/// Returns 0 or an errno.
int replace(const std::string& path, WriteMode mode, const ContentBuilder& build_content,
            int parent) {
  // A shared file must be readable by collectors that run as other users.
  if (mode == WriteMode::shared) ::umask(022);
  struct stat file{};
  const bool exists = ::stat(path.c_str(), &file) == 0;
  if (exists && !S_ISREG(file.st_mode)) {
    const UniqueFd existing(::open(path.c_str(), O_WRONLY | O_APPEND | O_CLOEXEC));
    return existing && write_all(existing.get(), build_content("")) ? 0 : errno;
  }
  const std::string target = resolve_symlinks(path);
  const FileLock lock = mode == WriteMode::shared ? lock_file(target, parent) : FileLock();
  std::string before;
  if (mode == WriteMode::shared) {
    // Another run may have created the file since the stat().
    Result<std::string> read = read_small_file(target, kMaxSharedFileSize);
    if (read.ok()) {
      before = std::move(read).value();
    } else if (lock.file) {
      return EFBIG;
    } else if (exists) {
      return EACCES;
    }
  }
  const std::string text = build_content(before);
  // Not derived from the target's name, because that could exceed NAME_MAX.
  const std::string temporary =
      fmt::format("{}.redlock-run.{:08x}", target.substr(0, target.rfind('/') + 1),
                  os::random_bits() & 0xffffffff);
  UniqueFd out(::open(temporary.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0666));
  if (!out) return errno;
  if (exists) static_cast<void>(::fchmod(out.get(), file.st_mode & 07777));
  if (write_all(out.get(), text) && ::rename(temporary.c_str(), target.c_str()) == 0) return 0;
  const int error = errno;
  ::unlink(temporary.c_str());
  if (error != EBUSY) return error;
  // A bind-mounted file, as in a container, cannot be replaced by a rename.
  const UniqueFd existing(::open(target.c_str(), O_WRONLY | O_TRUNC | O_CLOEXEC));
  return existing && write_all(existing.get(), text) ? 0 : errno;
}

/// Replaces `path` atomically, or appends to it if it is not a regular file. A child process does
/// the work with the timeout `limit`, which is extended if it has to wait for other writers.
std::optional<Error> write_report(const std::string& path, WriteMode mode,
                                  const ContentBuilder& build_content, Duration limit) {
  const auto failure = [&path](const char* why) {
    return Error{fmt::format("cannot write {}: {}", printable(path), why)};
  };
  const std::optional<os::PipedChild> child = os::PipedChild::start(
      [&](int out) { send_status(out, replace(path, mode, build_content, out)); });
  if (!child) return failure(std::strerror(errno));
  std::string statuses;
  const auto last_status = [&statuses] { return static_cast<unsigned char>(statuses.back()); };
  bool readable = wait_readable(child->pipe.get(), limit);
  bool received = readable && child->read(statuses);
  const bool waits = received && last_status() == kWaitingForLock;
  if (waits) {
    readable = wait_readable(child->pipe.get(), std::max(limit, kFileLockTimeout));
    received = readable && child->read(statuses);
  }
  if (!readable) {
    child->kill();
    return failure(waits ? "timed out waiting for other writers"
                         : "the file system is not responding");
  }
  child->wait();
  if (!received) return failure("the writer process was killed");
  return last_status() == 0 ? std::nullopt : std::optional(failure(std::strerror(last_status())));
}

/// Limits the delay that a hung file system can cause.
constexpr Duration kReportTimeout = Duration::seconds(2);

}  // namespace

std::optional<Error> update_metrics_file(const std::string& path,
                                         const ContentBuilder& build_content) {
  return write_report(path, WriteMode::shared, build_content, kReportTimeout);
}

void write_report_files(const config::Config& config, const RunResult& result, Log& log) {
  RunRecord record = result.record.value_or(RunRecord());
  if (!result.record) record.began_ms = record.ended_ms = os::wall_ms();
  for (const Incident& incident : result.incidents.all) {
    const store::Notice::Kind kind = incident.notice.kind;
    if (kind != store::Notice::Kind::other) record.skip_reason = store::name_of(kind);
  }
  const auto write = [&log](const std::string& path, WriteMode mode,
                            const ContentBuilder& build_content) {
    if (path.empty()) return;
    const auto failure = write_report(path, mode, build_content, kReportTimeout);
    if (failure) log.error(failure->message);
  };
  write(config.output.result_file, WriteMode::exclusive, [&](const std::string&) {
    return result_text(config.lock, record, result.verdict, result.exit);
  });
  write(config.output.metrics_file, WriteMode::shared, [&](const std::string& before) {
    return metrics_text(config.lock, record, result.verdict, result.exit, before);
  });
}

}  // namespace redlock::report
