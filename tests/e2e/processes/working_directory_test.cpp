// A run does not depend on its working directory, which may be deleted or inaccessible.
#include <doctest/doctest.h>

#include <filesystem>
#include <string>
#include <utility>
#include <vector>

#include "support/processes/unprivileged.h"
#include "support/program/lock_run.h"
#include "support/runner/requirements.h"

namespace redlock::test {
namespace {

Launch in_deleted_directory(Launch launch, const TempDir& parent) {
  return launch.under(
      {"sh", "-c", R"(mkdir "$0" && cd "$0" && rmdir "$0" && exec "$@")", parent.file("deleted")});
}

TEST_CASE("a password command works silently in a deleted directory") {
  const RedisServer server({.password = "pw"});
  const TempDir dir;
  const Launch launch =
      redlock({"-q", "-r", "redis://" + server.name(), "--password-command", "echo pw"});
  for (const auto& args : {std::vector<std::string>{"job", "true"}, {"--status", "job"}}) {
    const ProcessResult result = in_deleted_directory(launch, dir).args(args).run();
    CHECK_EXIT(result, exit_with(0));
    CHECK(result.err == "");
  }
}

TEST_CASE("a password command works in and below a directory that the user cannot search") {
  SKIP_UNLESS(is_root());
  const RedisServer server({.password = "pw"});
  const Unprivileged user;
  const TempDir dir;
  std::filesystem::create_directory(dir.file("below"));
  std::filesystem::permissions(dir.file("below"), std::filesystem::perms(0755));
  dir.write("below/password", "pw\n", 0644);
  std::filesystem::permissions(dir.path(), std::filesystem::perms::owner_all);
  for (const auto& [cwd, command] :
       {std::pair{dir.path(), "echo pw"}, {dir.file("below"), "cat password"}}) {
    Launch launch = user.launch({user.file("redlock-run"), "-r", "redis://" + server.name(),
                                 "--password-command", command, "job", "true"});
    CHECK_EXIT(launch.cwd(cwd).run(), exit_with(0));
  }
}

TEST_CASE("a job survives a new password after its directory was deleted") {
  for (const std::string source : {"--password-file", "--password-command"}) {
    CAPTURE(source);
    RedisServer server({.password = "old"});
    const TempDir dir;
    std::filesystem::create_directory(dir.file("release"));
    const std::string file = dir.write("password", "old\n");
    Run run = redlock({"-q", "-r", "redis://" + server.name(), "--ttl", "6s", source,
                       source == "--password-file" ? file : "cat " + file, "job", probe(), "touch",
                       dir.file("in"), "await", dir.file("go")})
                  .cwd(dir.file("release"))
                  .start();
    run.run_until([&] { return exists(dir.file("in")); });
    std::filesystem::remove(dir.file("release"));
    dir.write("password", "new\n");
    server.command({"CONFIG", "SET", "requirepass", "new"});
    server.disconnect_clients();
    server.reset_counters();
    run.run_until([&] { return server.script_calls() > 0; });
    touch(dir.file("go"));
    CHECK_EXIT(run.wait(), exit_with(0));
    CHECK(run.err() == "");
  }
}

TEST_CASE("a relative report file in a deleted directory is an error, and the job runs") {
  const RedisServer server;
  const TempDir dir;
  // Relative to /, this path would be valid.
  const std::string path = dir.file("report").substr(1);
  for (const char* const option : {"--result-file", "--metrics-file"}) {
    const ProcessResult result =
        in_deleted_directory(probe_job(server, {"-q", option, path}, {"exit", "3"}), dir).run();
    CHECK_EXIT(result, exit_with(3));
    CHECK(contains(result.err, "the working directory has been deleted"));
    CHECK(!exists(dir.file("report")));
  }
}

}  // namespace
}  // namespace redlock::test
