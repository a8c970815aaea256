// Resource limits: file descriptors, pending signals, file size and argument length. Sanitizer
// builds need higher limits than these.
#include <doctest/doctest.h>
#include <sys/stat.h>

#include <string>

#include "support/program/lock_run.h"

namespace redlock::test {
namespace {

TEST_CASE("a run succeeds with low limits on descriptors, pending signals, file size and stack") {
  RedisServer server;
  for (const std::string limit : {"-i 0", "-f 0", "-n 16", "-s 128"}) {
    CAPTURE(limit);
    const ProcessResult result = Launch({"bash", "-c", "ulimit " + limit + "; exec \"$@\"", "sh",
                                         binary(), "-r", server.url(), "job", "sh", "-c", "exit 7"})
                                     .run();
    CHECK_EXIT(result, exit_with(7));
  }
  CHECK(only_records_left(server));
}

TEST_CASE("descriptor exhaustion is reported, does not start COMMAND and leaves no lock") {
  RedisServer server;
  const TempDir dir;
  int enough = 0;
  // With three the program cannot even load its libraries.
  for (int files = 4; files < 20; ++files) {
    CAPTURE(files);
    const std::string ran = dir.file("ran" + std::to_string(files));
    const ProcessResult result =
        Launch({"bash", "-c", "ulimit -n " + std::to_string(files) + "; exec \"$@\"", "sh",
                binary(), "-r", server.url(), "job", "sh", "-c", "touch " + ran + "; exit 7"})
            .run();
    CHECK(only_records_left(server));
    if (result.termination == exit_with(7)) {
      ++enough;
      continue;
    }
    CAPTURE(result.err);
    CHECK((result.termination == exit_with(71) || result.termination == exit_with(69)));
    CHECK((contains(result.err, "oo many open files")));
    CHECK(!exists(ran));
    CHECK(enough == 0);
  }
  CHECK(enough > 0);
}

TEST_CASE("an endless or oversized configuration file, or a FIFO without a writer, is rejected") {
  const TempDir dir;
  REQUIRE(::mkfifo(dir.file("pipe").c_str(), 0600) == 0);
  dir.write("large", std::string(2'000'000, '\n'));
  for (const auto& [file, reason] : {std::pair{std::string("/dev/zero"), "more than 1024 KiB"},
                                     std::pair{dir.file("large"), "more than 1024 KiB"},
                                     std::pair{dir.file("pipe"), "timed out waiting for data"}}) {
    const ProcessResult result = redlock({"--config", file, "job", "true"}).run();
    CHECK_EXIT(result, exit_with(78));
    CHECK_MESSAGE(contains(result.err, file + ": "), result.err);
    CHECK_MESSAGE(contains(result.err, reason), result.err);
  }
}

TEST_CASE("arguments up to the kernel's length limit are passed to COMMAND") {
  RedisServer server;
  const TempDir dir;
  const std::string longest(100'000, 'x');
  CHECK_EXIT(redlock(server, {"job", "sh", "-c", "test ${#1} = 100000", "sh", longest}).run(),
             exit_with(0));
  const std::string script = "exec \"$@\" \"$(head -c 131000 /dev/zero | tr '\\0' x)\"";
  CHECK_EXIT(Launch({"sh", "-c", script, "sh", binary(), "-r", server.url(), "job", "true"}).run(),
             exit_with(0));
  CHECK(only_records_left(server));
}

}  // namespace
}  // namespace redlock::test
