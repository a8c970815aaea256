#include <doctest/doctest.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <string>
#include <utility>
#include <vector>

#include "base/log.h"
#include "base/unique_fd.h"
#include "support/processes/forked.h"
#include "support/processes/terminal.h"

namespace redlock {
namespace {

const std::string kClear = "\r\x1b[K";

/// Redirects stderr for its lifetime. doctest reports on stdout.
class ScopedStderr {
 public:
  explicit ScopedStderr(int fd) : original_(::fcntl(STDERR_FILENO, F_DUPFD_CLOEXEC, 3)) {
    ::dup2(fd, STDERR_FILENO);
  }
  ScopedStderr(const ScopedStderr&) = delete;
  ScopedStderr& operator=(const ScopedStderr&) = delete;
  ~ScopedStderr() { ::dup2(original_.get(), STDERR_FILENO); }

 private:
  UniqueFd original_;
};

/// What `use` writes to stderr, one entry for each call of write(2).
template <class Use>
std::vector<std::string> writes_of(const Use& use) {
  std::array<int, 2> ends{};
  REQUIRE(::socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends.data()) == 0);
  const UniqueFd reader(ends[0]);
  const UniqueFd writer(ends[1]);
  {
    const ScopedStderr redirect(writer.get());
    use();
  }
  std::vector<std::string> writes;
  std::array<char, 65536> block{};
  for (ssize_t got = 0;
       (got = ::recv(reader.get(), block.data(), block.size(), MSG_DONTWAIT)) > 0;) {
    writes.emplace_back(block.data(), static_cast<std::size_t>(got));
  }
  return writes;
}

using Lines = std::vector<std::string>;

struct FullPipe {
  FullPipe() {
    std::array<int, 2> ends{};
    REQUIRE(::pipe2(ends.data(), O_CLOEXEC) == 0);
    reader.reset(ends[0]);
    writer.reset(ends[1]);
    // Fill it through a separate non-blocking open file description.
    const std::string path = "/proc/self/fd/" + std::to_string(writer.get());
    const UniqueFd filler(::open(path.c_str(), O_WRONLY | O_NONBLOCK | O_CLOEXEC));
    REQUIRE(filler);
    const std::string page(4096, '#');
    while (::write(filler.get(), page.data(), page.size()) > 0) filled += page.size();
    REQUIRE(filled > 0);
  }

  void drain() {
    std::string block(filled, '\0');
    std::size_t got = 0;
    while (got < filled) {
      const ssize_t more = ::read(reader.get(), block.data(), filled - got);
      REQUIRE(more > 0);
      got += static_cast<std::size_t>(more);
    }
  }

  std::string available() const {
    std::string block(65536, '\0');
    pollfd polled{reader.get(), POLLIN, 0};
    if (::poll(&polled, 1, 0) != 1) return {};
    const ssize_t got = ::read(reader.get(), block.data(), block.size());
    return block.substr(0, static_cast<std::size_t>(got));
  }

  UniqueFd reader;
  UniqueFd writer;
  std::size_t filled = 0;
};

TEST_CASE("each line is one write with the prefix, a colon and one newline") {
  const auto writes = writes_of([] {
    Log log("redlock-run: nightly", LogLevel::warning);
    log.warning("server h:1 does not answer");
    log.error("lease lost");
    log.error("");
  });
  CHECK(writes == Lines{"redlock-run: nightly: server h:1 does not answer\n",
                        "redlock-run: nightly: lease lost\n", "redlock-run: nightly: \n"});
}

/// Sets JOURNAL_STREAM for its lifetime.
class ScopedJournalStream {
 public:
  explicit ScopedJournalStream(const std::string& value) {
    ::setenv("JOURNAL_STREAM", value.c_str(), 1);
  }
  ScopedJournalStream(const ScopedJournalStream&) = delete;
  ScopedJournalStream& operator=(const ScopedJournalStream&) = delete;
  ~ScopedJournalStream() { ::unsetenv("JOURNAL_STREAM"); }
};

std::string stream_of_stderr() {
  struct stat file{};
  REQUIRE(::fstat(STDERR_FILENO, &file) == 0);
  return std::to_string(file.st_dev) + ":" + std::to_string(file.st_ino);
}

TEST_CASE("journal lines start with the priority instead of the program name") {
  const Lines lines = writes_of([] {
    const ScopedJournalStream stream(stream_of_stderr());
    Log log("redlock-run: nightly", LogLevel::debug);
    log.error("a");
    log.warning("b");
    log.info("c");
    log.debug("d");
    Log("redlock-run", LogLevel::error).error("e");
    Log("redlock-run: redlock-run: x", LogLevel::error).error("f\ng");
  });
  CHECK(lines == Lines{"<3>nightly: a\n", "<4>nightly: b\n", "<6>nightly: c\n", "<7>nightly: d\n",
                       "<3>e\n", "<3>redlock-run: x: f g\n"});
}

TEST_CASE("a JOURNAL_STREAM that is malformed or does not match stderr is ignored") {
  const Lines lines = writes_of([] {
    const std::string real = stream_of_stderr();
    for (const std::string& value : {std::string("1:2"), std::string(), real + "0", ":" + real,
                                     real.substr(0, real.find(':'))}) {
      const ScopedJournalStream stream(value);
      Log("redlock-run: nightly", LogLevel::error).error("a");
    }
  });
  CHECK(lines == Lines(5, "redlock-run: nightly: a\n"));
}

TEST_CASE("lines above the log level are suppressed") {
  const std::array all = {LogLevel::error, LogLevel::warning, LogLevel::info, LogLevel::debug};
  for (const LogLevel max_level : all) {
    const auto writes = writes_of([max_level] {
      Log log("p", max_level);
      log.error("e");
      log.warning("w");
      log.info("i");
      log.debug("d");
    });
    const Lines every = {"p: e\n", "p: w\n", "p: i\n", "p: d\n"};
    const std::size_t shown = static_cast<std::size_t>(max_level) + 1;
    CHECK(writes == Lines(every.begin(), every.begin() + static_cast<std::ptrdiff_t>(shown)));
    for (const LogLevel level : all)
      CHECK(Log("p", max_level).is_enabled(level) == (level <= max_level));
  }
}

TEST_CASE("line breaks in the text or prefix become spaces") {
  const auto writes = writes_of([] { Log("a\nb", LogLevel::error).error("c\nd\r\ne\r"); });
  CHECK(writes == Lines{"a b: c d  e \n"});
}

TEST_CASE("lines are truncated to 4096 bytes including the newline") {
  // "p: " and the newline add 4 bytes.
  for (const std::size_t size : {4091UL, 4092UL, 4093UL, 5000UL, 100'000UL}) {
    CAPTURE(size);
    const auto writes =
        writes_of([size] { Log("p", LogLevel::error).error(std::string(size, 'x')); });
    REQUIRE(writes.size() == 1);
    CHECK(writes[0].size() == std::min<std::size_t>(size + 4, 4096));
    CHECK(writes[0].substr(0, 4) == "p: x");
    CHECK(writes[0].substr(writes[0].size() - 2) == "x\n");
  }
}

TEST_CASE("JSON lines contain the lock name and remain valid when truncated") {
  for (const std::size_t size : {10U, 4000U, 100'000U}) {
    const std::vector<std::string> writes = writes_of([size] {
      Log log("redlock-run: job", LogLevel::info);
      log.enable_json("job");
      log.show_status("waiting");
      log.warning(std::string(size, '"'));
    });
    REQUIRE(writes.size() == 1);
    CHECK(writes[0].size() <= 4096);
    CHECK(writes[0].starts_with("{\"time\":\"20"));
    CHECK(writes[0].contains("\"level\":\"warning\",\"name\":\"job\",\"message\":\""));
    CHECK(writes[0].ends_with("\"}\n"));
  }
}

TEST_CASE("logging to a full pipe does not block: errors are kept, and other lines counted") {
  test::in_child([] {
    FullPipe pipe;
    ::dup2(pipe.writer.get(), STDERR_FILENO);
    Log log("p", LogLevel::info);
    log.error("one");
    log.warning("two");
    log.info("three");
    log.debug("not shown, so not dropped");
    EXPECT_IN_CHILD(log.is_enabled(LogLevel::info));
    pipe.drain();
    log.error("four");
    EXPECT_IN_CHILD(
        pipe.available() ==
        "p: one\np: 2 earlier lines were dropped: stderr was not being read\np: four\n");
    log.error("five");
    EXPECT_IN_CHILD(pipe.available() == "p: five\n");
  });
}

TEST_CASE("a status line does not block on a full pipe") {
  test::in_child([] {
    FullPipe pipe;
    ::dup2(pipe.writer.get(), STDERR_FILENO);
    Log log("p", LogLevel::info);
    log.show_status("waiting");
    pipe.drain();
    // The status was never written, so it must not be cleared.
    log.error("held");
    EXPECT_IN_CHILD(pipe.available() == "p: held\n");
  });
}

TEST_CASE("logging does not set O_NONBLOCK on stderr") {
  FullPipe pipe;
  pipe.drain();
  const ScopedStderr redirect(pipe.writer.get());
  Log("p", LogLevel::error).error("x");
  CHECK((::fcntl(STDERR_FILENO, F_GETFL) & O_NONBLOCK) == 0);
}

TEST_CASE("a failed write preserves errno, and the error is written later") {
  const UniqueFd full(::open("/dev/full", O_WRONLY | O_CLOEXEC));
  REQUIRE(full);
  Log log("p", LogLevel::error);
  {
    const ScopedStderr redirect(full.get());
    errno = EXDEV;
    log.error("lost");
    CHECK(errno == EXDEV);
  }
  CHECK(writes_of([&log] { log.error("x"); }) == Lines{"p: lost\n", "p: x\n"});
}

TEST_CASE("only the latest errors are kept, and the destructor writes them") {
  test::in_child([] {
    FullPipe pipe;
    ::dup2(pipe.writer.get(), STDERR_FILENO);
    {
      Log log("p", LogLevel::error);
      for (int i = 1; i <= 103; ++i) log.error(std::to_string(i));
      pipe.drain();
    }
    const std::string text = pipe.available();
    EXPECT_IN_CHILD(text.starts_with("p: 4\np: 5\n"));
    EXPECT_IN_CHILD(
        text.ends_with("p: 103\np: 3 earlier lines were dropped: stderr was not being read\n"));
  });
}

TEST_CASE("logging tolerates a closed stderr and a broken pipe") {
  test::in_child([] {
    ::close(STDERR_FILENO);
    Log("p", LogLevel::error).error("x");
  });
  test::in_child([] {
    FullPipe pipe;
    ::signal(SIGPIPE, SIG_IGN);  // the program has it blocked
    ::dup2(pipe.writer.get(), STDERR_FILENO);
    pipe.reader.reset();
    Log("p", LogLevel::error).error("x");
  });
}

TEST_CASE("the status line is replaced by the next status and cleared by the next log line") {
  const auto writes = writes_of([] {
    Log log("p", LogLevel::warning);
    log.show_status("waiting 1s");
    log.show_status("waiting 2s");
    log.info("not shown, so it clears nothing");
    log.error("held");
    log.error("again");
  });
  CHECK(writes == Lines{kClear + "p: waiting 1s", kClear + "p: waiting 2s", kClear + "p: held\n",
                        "p: again\n"});
}

TEST_CASE("an empty status clears the line only if a status is displayed") {
  const auto writes = writes_of([] {
    Log log("p", LogLevel::warning);
    log.show_status("");
    log.show_status("waiting");
    log.show_status("");
    log.show_status("");
    log.error("held");
  });
  CHECK(writes == Lines{kClear + "p: waiting", kClear, "p: held\n"});
}

TEST_CASE("a status is truncated to the terminal width, or to 79 columns without a terminal") {
  const auto writes =
      writes_of([] { Log("p", LogLevel::warning).show_status(std::string(200, 'x')); });
  REQUIRE(writes.size() == 1);
  CHECK(writes[0] == kClear + "p: " + std::string(76, 'x'));
  const auto cut = writes_of([] {
    Log("p", LogLevel::warning).show_status(std::string(60, 'x') + ", ends in 30s, or in 1m");
  });
  CHECK(cut == Lines{kClear + "p: " + std::string(60, 'x') + ", ends in 30s"});

  const test::Terminal terminal;
  const UniqueFd screen(::open(terminal.path().c_str(), O_RDWR | O_NOCTTY | O_CLOEXEC));
  REQUIRE(screen);
  const winsize window{.ws_row = 24, .ws_col = 20, .ws_xpixel = 0, .ws_ypixel = 0};
  REQUIRE(::ioctl(screen.get(), TIOCSWINSZ, &window) == 0);
  {
    const ScopedStderr redirect(screen.get());
    Log("p", LogLevel::warning).show_status(std::string(200, 'x'));
  }
  CHECK(terminal.shown() == kClear + "p: " + std::string(16, 'x'));
}

}  // namespace
}  // namespace redlock
