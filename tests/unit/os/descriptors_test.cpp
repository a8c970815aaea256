#include <doctest/doctest.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <string>
#include <utility>

#include "base/unique_fd.h"
#include "os/descriptors.h"
#include "support/base/temp_dir.h"
#include "support/processes/forked.h"

namespace redlock::os {
namespace {

bool is_open(int fd) {
  return ::fcntl(fd, F_GETFD) >= 0;
}

bool closes_on_exec(int fd) {
  return (::fcntl(fd, F_GETFD) & FD_CLOEXEC) != 0;
}

bool same_file(const struct stat& a, const struct stat& b) {
  return a.st_dev == b.st_dev && a.st_ino == b.st_ino && a.st_rdev == b.st_rdev;
}

struct stat stat_of_fd(int fd) {
  struct stat result{};
  ::fstat(fd, &result);
  return result;
}

bool is_null(int fd) {
  struct stat null{};
  ::stat("/dev/null", &null);
  return is_open(fd) && same_file(stat_of_fd(fd), null);
}

/// The lowest free descriptor.
int next_descriptor() {
  const UniqueFd next(::open("/", O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  return next.get();
}

TEST_CASE("closed standard descriptors are reserved and open ones are unchanged") {
  for (unsigned closed = 0; closed < 8; ++closed) {
    CAPTURE(closed);
    const test::TempDir directory;
    test::in_child([closed, &directory] {
      std::array<struct stat, 3> before{};
      for (int fd = 0; fd <= 2; ++fd) {
        // Use distinct files to detect swapped descriptors.
        const std::string path = directory.file(std::to_string(fd));
        const UniqueFd file(::open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600));
        ::dup2(file.get(), fd);
        before[static_cast<std::size_t>(fd)] = stat_of_fd(fd);
      }
      for (int fd = 0; fd <= 2; ++fd) {
        if ((closed >> fd & 1U) != 0) ::close(fd);
      }
      reserve_standard_descriptors();
      for (int fd = 0; fd <= 2; ++fd) {
        EXPECT_IN_CHILD(is_open(fd));
        if ((closed >> fd & 1U) != 0) {
          EXPECT_IN_CHILD(is_null(fd));
          EXPECT_IN_CHILD(closes_on_exec(fd));
          EXPECT_IN_CHILD((::fcntl(fd, F_GETFL) & O_ACCMODE) == O_RDWR);
        } else {
          EXPECT_IN_CHILD(same_file(stat_of_fd(fd), before[static_cast<std::size_t>(fd)]));
          EXPECT_IN_CHILD(!closes_on_exec(fd));
        }
      }
      EXPECT_IN_CHILD(next_descriptor() > 2);
    });
  }
}

TEST_CASE("close_inherited_descriptors keeps standard and close-on-exec descriptors") {
  test::in_child([] {
    close_inherited_descriptors();  // those that the test runner inherited
    const int ours = ::open("/dev/null", O_RDONLY | O_CLOEXEC);
    std::array<int, 200> inherited{};
    for (int& fd : inherited) fd = ::open("/dev/null", O_RDONLY);
    const int far = ::fcntl(ours, F_DUPFD, 900);
    const int ours_far = ::fcntl(ours, F_DUPFD_CLOEXEC, 901);
    EXPECT_IN_CHILD(inherited.back() > 200);
    EXPECT_IN_CHILD(ours > 2);  // 0 to 2 were left open
    EXPECT_IN_CHILD(far >= 900 && ours_far > far);
    close_inherited_descriptors();
    for (const int fd : inherited) EXPECT_IN_CHILD(!is_open(fd));
    EXPECT_IN_CHILD(!is_open(far));
    EXPECT_IN_CHILD(is_open(ours));
    EXPECT_IN_CHILD(is_open(ours_far));
    for (int fd = 0; fd <= 2; ++fd) EXPECT_IN_CHILD(is_open(fd));
  });
}

TEST_CASE("close_all_except keeps only the listed and the standard descriptors") {
  for (const std::array<int, 2> places : {std::array{3, 4}, std::array{4, 3}, std::array{57, 3},
                                          std::array{4, 60}, std::array{30, 31}}) {
    CAPTURE(places[0]);
    CAPTURE(places[1]);
    test::in_child([&places] {
      const int one = ::open("/proc/self/exe", O_RDONLY | O_CLOEXEC);
      const int other = ::open("/proc/self/status", O_RDONLY | O_CLOEXEC);
      const struct stat of_one = stat_of_fd(one);
      const struct stat of_other = stat_of_fd(other);
      const int high_one = ::fcntl(one, F_DUPFD_CLOEXEC, 900);
      const int high_other = ::fcntl(other, F_DUPFD_CLOEXEC, 900);
      for (int fd = 3; fd < 80; ++fd) ::dup2(STDIN_FILENO, fd);
      ::dup3(high_one, places[0], O_CLOEXEC);
      ::dup3(high_other, places[1], O_CLOEXEC);
      std::array<int, 3> kept{places[0], -1, places[1]};
      close_all_except(kept);
      EXPECT_IN_CHILD(same_file(stat_of_fd(places[0]), of_one));
      EXPECT_IN_CHILD(same_file(stat_of_fd(places[1]), of_other));
      for (int fd = 3; fd < 1024; ++fd) {
        EXPECT_IN_CHILD(is_open(fd) == (fd == places[0] || fd == places[1]));
      }
      for (int fd = 0; fd <= 2; ++fd) EXPECT_IN_CHILD(is_open(fd));
    });
  }
}

TEST_CASE("detaching redirects stdin, stdout and optionally stderr, and changes to /") {
  for (const bool include_stderr : {false, true}) {
    CAPTURE(include_stderr);
    const test::TempDir directory;
    test::in_child([include_stderr, &directory] {
      EXPECT_IN_CHILD(::chdir(directory.path().c_str()) == 0);
      const UniqueFd file(::open("file", O_RDWR | O_CREAT | O_CLOEXEC, 0600));
      for (int fd = 0; fd <= 2; ++fd) ::dup2(file.get(), fd);
      const int free_before = next_descriptor();
      detach_stdio(include_stderr);
      detach_cwd();
      EXPECT_IN_CHILD(is_null(0));
      EXPECT_IN_CHILD(is_null(1));
      EXPECT_IN_CHILD(is_null(2) == include_stderr);
      EXPECT_IN_CHILD(same_file(stat_of_fd(2), stat_of_fd(file.get())) == !include_stderr);
      EXPECT_IN_CHILD(next_descriptor() == free_before);
      std::array<char, 256> path{};
      EXPECT_IN_CHILD(::getcwd(path.data(), path.size()) == path.data());
      EXPECT_IN_CHILD(std::string(path.data()) == "/");
    });
  }
}

}  // namespace
}  // namespace redlock::os
