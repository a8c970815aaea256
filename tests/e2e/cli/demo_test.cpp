// scripts/demo, with the program that has already been built.
#include <doctest/doctest.h>

#include <filesystem>

#include "support/program/lock_run.h"
#include "support/runner/test_size.h"

namespace redlock::test {
namespace {

TEST_CASE("the demo ignores the caller's settings for redlock-run") {
  SKIP_UNLESS(full_size());
  const TempDir dir;
  const ProcessResult result = Launch({RR_SOURCE_DIR "/scripts/demo", "--binary", "./redlock-run"})
                                   .cwd(std::filesystem::path(binary()).parent_path())
                                   .env("REDISCLI_AUTH", "a-long-password")
                                   .env("REDLOCK_RUN_PASSWORD", "another-password")
                                   .env("REDLOCK_RUN_REDIS", "unix://" + dir.file("no-server"))
                                   .env("REDLOCK_RUN_CONFIG", dir.write("config", "wait = inf\n"))
                                   .env("REDLOCK_RUN_PREFIX", "staging:")
                                   .env("NOTIFY_SOCKET", dir.file("no-systemd"))
                                   .env("CRON_TZ", "Europe/Atlantis")
                                   .env("TZ", "IST-5:30")
                                   .env("SHELL", dir.file("no-shell"))
                                   .run(milliseconds(120'000));

  INFO(result.out);
  CHECK_EXIT(result, exit_with(0));
  CHECK(result.err == "");
}

}  // namespace
}  // namespace redlock::test
