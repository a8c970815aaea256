#include "report/report_writer.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <poll.h>
#include <signal.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <climits>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <string_view>
#include <utility>

#include "base/path.h"
#include "base/printable.h"
#include "base/small_file.h"
#include "base/unique_fd.h"
#include "os/entropy.h"

namespace redlock::report {
namespace {

/// For all the others that end at the same time, and write to the same file.
constexpr Duration kQueueLimit = Duration::seconds(20);

bool has_word(int fd, Duration patience) {
  pollfd answer{fd, POLLIN, 0};
  return ::poll(&answer, 1, static_cast<int>(patience.ms())) == 1;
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

/// A link goes on leading to the file, which may have to be made first.
std::string without_links(std::string path) {
  char real[PATH_MAX];
  if (::realpath(path.c_str(), real) != nullptr) return real;
  constexpr int kLinksMost = 40;
  for (int link = 0; link < kLinksMost; ++link) {
    const std::string target = target_of_link(path);
    if (target.empty()) break;
    const std::string directory = path.substr(0, path.rfind('/') + 1);
    path = target.starts_with('/') ? target : directory + target;
  }
  return path;
}

/// Of a file that others write to as well.
constexpr std::size_t kSharedMost = 16'000'000;

/// What the child tells before errno, or 0: others of us write to the file just now.
constexpr int kWaits = -1;

void tell(int out, int word) {
  static_cast<void>(::write(out, &word, sizeof word) == sizeof word);
}

struct FileLock {
  UniqueFd directory;
  UniqueFd file;
};

/// Waits until nobody else is between reading and replacing the file; it is created for that. The
/// lock is on the file itself, which may have been replaced meanwhile: so that not all of many
/// begin anew each time, they stand in line for the directory.
FileLock lock_file(const std::string& path, int out) {
  FileLock lock;
  const std::size_t slash = path.rfind('/');
  const std::string directory = slash == std::string::npos ? "." : path.substr(0, slash + 1);
  lock.directory.reset(::open(directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (lock.directory && ::flock(lock.directory.get(), LOCK_EX | LOCK_NB) != 0) {
    tell(out, kWaits);
    static_cast<void>(::flock(lock.directory.get(), LOCK_EX));
  }
  for (;;) {
    lock.file.reset(::open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0666));
    if (!lock.file || ::flock(lock.file.get(), LOCK_EX) != 0) return lock;
    struct stat locked{};
    struct stat there{};
    const bool known = ::fstat(lock.file.get(), &locked) == 0 && ::stat(path.c_str(), &there) == 0;
    if (known && locked.st_ino == there.st_ino && locked.st_dev == there.st_dev) return lock;
  }
}

/// 0, or errno.
int replace(const std::string& path, Sharing sharing, const MakeText& make_text, int parent) {
  // A shared file is made for other programs, whose users may be others: they can read it.
  if (sharing == Sharing::shared) ::umask(022);
  struct stat file{};
  const bool exists = ::stat(path.c_str(), &file) == 0;
  if (exists && !S_ISREG(file.st_mode)) {
    const UniqueFd there(::open(path.c_str(), O_WRONLY | O_APPEND | O_CLOEXEC));
    return there && write_all(there.get(), make_text("")) ? 0 : errno;
  }
  const std::string target = without_links(path);
  const FileLock lock = sharing == Sharing::shared ? lock_file(target, parent) : FileLock();
  std::string before;
  if (sharing == Sharing::shared) {
    // Others may have made it since we looked.
    Result<std::string> read = read_small_file(target, kSharedMost);
    if (read.ok()) {
      before = std::move(read).value();
    } else if (lock.file) {
      return EFBIG;
    } else if (exists) {
      return EACCES;
    }
  }
  const std::string text = make_text(before);
  // Short, for its name must not be longer than the file's may be.
  const std::string fresh =
      fmt::format("{}.redlock-run.{:08x}", target.substr(0, target.rfind('/') + 1),
                  os::random_bits() & 0xffffffff);
  UniqueFd out(::open(fresh.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0666));
  if (!out) return errno;
  // Whoever could read it still can.
  if (exists) static_cast<void>(::fchmod(out.get(), file.st_mode & 07777));
  if (write_all(out.get(), text) && ::rename(fresh.c_str(), target.c_str()) == 0) return 0;
  const int error = errno;
  ::unlink(fresh.c_str());
  if (error != EBUSY) return error;
  // A file that is mounted by itself, as into a container, cannot be replaced.
  const UniqueFd there(::open(target.c_str(), O_WRONLY | O_TRUNC | O_CLOEXEC));
  return there && write_all(there.get(), text) ? 0 : errno;
}

}  // namespace

std::optional<Error> write_report(const std::string& path, Sharing sharing,
                                  const MakeText& make_text, Duration limit) {
  const auto failure = [&path](const char* why) {
    return Error{fmt::format("cannot write {}: {}", printable(path), why)};
  };
  int ends[2];
  if (::pipe2(ends, O_CLOEXEC) != 0) return failure(std::strerror(errno));
  const UniqueFd in(ends[0]);
  UniqueFd out(ends[1]);
  const pid_t child = ::fork();
  if (child < 0) return failure(std::strerror(errno));
  if (child == 0) {
    tell(out.get(), replace(path, sharing, make_text, out.get()));
    ::_exit(0);
  }
  out.reset();
  int error = 0;
  const auto read_word = [&] { return ::read(in.get(), &error, sizeof error) == sizeof error; };
  bool answered = has_word(in.get(), limit);
  bool told = answered && read_word();
  const bool waits = told && error == kWaits;
  if (waits) {
    answered = has_word(in.get(), std::max(limit, kQueueLimit));
    told = answered && read_word();
  }
  if (!answered) {
    // It may hang in the kernel: nobody waits for it.
    ::kill(child, SIGKILL);
    return failure(waits ? "too many others write to it" : "the file system does not answer");
  }
  ::waitpid(child, nullptr, 0);
  if (!told) return failure("the process for it was killed");
  return error == 0 ? std::nullopt : std::optional(failure(std::strerror(error)));
}

}  // namespace redlock::report
