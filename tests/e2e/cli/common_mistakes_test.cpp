// Common mistakes in operands, paths and passwords.
#include <doctest/doctest.h>

#include <filesystem>
#include <string>
#include <utility>

#include "support/base/temp_dir.h"
#include "support/processes/strace.h"
#include "support/program/lock_run.h"
#include "support/program/phrases.h"
#include "support/runner/requirements.h"

namespace redlock::test {
namespace {

TEST_CASE("a misplaced option or action is reported before any key is written") {
  RedisServer server;
  CHECK_EXIT(redlock(server, {"job", "--status"}).run(), exit_with(64));
  CHECK_EXIT(redlock(server, {"job", "--help"}).run(), exit_with(64));
  CHECK_EXIT(redlock(server, {"job", "-w", "10m", "--", "true"}).run(), exit_with(64));
  CHECK_EXIT(redlock(server, {"pause", "2h", "job"}).run(), exit_with(127));
  CHECK(server.keys().empty());
}

TEST_CASE("a schedule that includes OnCalendar= is rejected with that cause") {
  for (const char* text : {"OnCalendar=daily", "OnCalendar=*-*-* 02:30", "OnCalendar = Mon 2:30"}) {
    const ProcessResult result =
        redlock({"-r", "unix:///nowhere", "--schedule", text, "job", "true"}).run();
    CHECK_EXIT(result, exit_with(64));
    CHECK(contains(result.err, "omit OnCalendar="));
  }
}

TEST_CASE("an omitted NAME is reported before the error that it causes") {
  RedisServer server;
  const ProcessResult result = redlock(server, {"cat", "/no/such/file"}).run();
  CHECK_EXIT(result, exit_with(127));
  CHECK(result.err.starts_with("redlock-run: cat: is NAME missing?"));
  CHECK(!contains(redlock(server, {"cat", "--", "/no/such/file"}).run().err, "NAME"));
}

TEST_CASE("a lock named after an action runs COMMAND with a warning that -q suppresses") {
  RedisServer server;
  const ProcessResult result = redlock(server, {"status", "env"}).run();
  CHECK_EXIT(result, exit_with(0));
  CHECK(contains(result.out, "REDLOCK_KEY=lock:status\n"));
  CHECK(contains(result.err, phrase::kDidYouMean + "--status NAME?"));
  CHECK(redlock(server, {"-q", "status", "env"}).run().err.empty());
}

TEST_CASE("a relative path as NAME causes a warning and keeps its key") {
  RedisServer server;
  const TempDir dir;
  std::filesystem::create_directory(dir.file("bin"));
  for (const char* const file : {"x", "bin/x", "backup"}) dir.write(file, "echo $REDLOCK_KEY");
  const std::pair<std::string, bool> rows[] = {
      {"./x", true},     {"../y", true},    {"bin/x", true}, {"x", true},
      {"backup", false}, {"team/x", false}, {".x", false},   {dir.file("x"), false}};
  for (const auto& row : rows) {
    CAPTURE(row.first);
    const ProcessResult result = redlock(server, {row.first, "sh", "x"}).cwd(dir.path()).run();
    CHECK(result.out == "lock:" + row.first + "\n");
    CHECK(contains(result.err, "NAME is a relative path") == row.second);
  }
}

TEST_CASE("an empty password in a URL is no password") {
  RedisServer open;
  CHECK_EXIT(redlock({"-r", open.url(":"), "job", "true"}).run(), exit_with(0));
  RedisServer secured({.password = "sesame"});
  CHECK_EXIT(
      redlock({"-r", secured.url(":"), "job", "true"}).env("REDLOCK_RUN_PASSWORD", "sesame").run(),
      exit_with(0));
}

TEST_CASE("a rejected password with stray characters gets a hint and is not shown") {
  RedisServer server({.password = "sesame"});
  const TempDir dir;
  const std::pair<const char*, const char*> rows[] = {{"sesame ", "ends with white space"},
                                                      {"\tsesame", "begins with white space"},
                                                      {"\"sesame\"", "enclosed in quotes"},
                                                      {"\uFEFFsesame", "byte order mark"}};
  for (const auto& [password, hint] : rows) {
    for (const ProcessResult& result :
         {redlock(server, {"job", "true"}).env("REDLOCK_RUN_PASSWORD", password).run(),
          redlock(server, {"--password-file", dir.write("password", password), "--list"}).run()}) {
      CHECK_EXIT(result, exit_with(77));
      CHECK(contains(result.err, hint));
      CHECK(!contains(result.err, "sesame"));
    }
  }
}

TEST_CASE("a nested run explains that the outer run removed the password, and the remedies work") {
  RedisServer server({.password = "sesame"});
  const TempDir dir;
  for (const std::string& url :
       {server.url(":sesame"), server.url("default:sesame"), server.url() + "?password=sesame"}) {
    CAPTURE(url);
    const Launch nested =
        redlock({"outer", binary(), "inner", "true"}).env("REDLOCK_RUN_REDIS", url);
    const ProcessResult result = nested.run();
    CHECK_EXIT(result, exit_with(77));
    CHECK(contains(result.err, "the outer redlock-run removed"));
    CHECK(contains(result.err, "in a file and set REDLOCK_RUN_PASSWORD_FILE to its path"));
    CHECK(contains(result.err, "redlock-run-troubleshooting(7) for NOAUTH"));
    CHECK(!contains(result.err, "REDISCLI_AUTH"));
    CHECK_EXIT(Launch(nested).env("REDISCLI_AUTH", "sesame").run(), exit_with(0));
    CHECK_EXIT(
        Launch(nested).env("REDLOCK_RUN_PASSWORD_FILE", dir.write("password", "sesame")).run(),
        exit_with(0));
  }
}

TEST_CASE("an error about a path says that '~' and variables are not expanded") {
  RedisServer server;
  const TempDir dir;
  const auto errors = [&](const std::string& url, const std::string& lines) {
    return redlock({"-q", "-r", url, "--config", dir.write("conf", lines), "job", "true"})
        .cwd(dir.path())
        .run()
        .err;
  };
  const std::string hint = "'~' is not expanded";

  for (const std::string key :
       {"password-file", "sentinel-password-file", "result-file", "metrics-file", "cgroup"})
    CHECK_MESSAGE(contains(errors(server.url(), key + " = ~/file"), hint), key);
  for (const std::string key : {"cacert", "cacertdir", "key = ~/key\ncert"})
    CHECK_MESSAGE(contains(errors("rediss://" + server.name(), key + " = ~/file"), hint), key);
  for (const char* option : {"--config=~/file", "--password-file=~ann/file"})
    CHECK(contains(redlock(server, {option, "job", "true"}).cwd(dir.path()).run().err, hint));
  CHECK(contains(errors(server.url(), "password-file = $HOME/file"), "variables are not expanded"));

  std::filesystem::create_directory(dir.file("~"));
  CHECK(!contains(errors(server.url(), "password-file = ~/file"), hint));
  CHECK(errors(server.url(), "result-file = ~/file") == "");
}

TEST_CASE("a file that cannot be read is reported with the system's error") {
  // strace selects the reads by the path of their descriptor.
  SKIP_UNLESS(can_inspect_runner());
  RedisServer server;
  const TempDir dir;
  const std::string path = dir.write("file", "# text\n");
  const std::string tls_url = "rediss://" + server.name();

  for (const std::string option : {"--metrics-file", "--password-file", "--config", "--cacert"}) {
    const Launch job =
        redlock({"-r", option == "--cacert" ? tls_url : server.url(), option, path, "job", "true"});
    const std::string err =
        under_strace(job, dir.file("trace"), {"-P", path, "--inject=read:error=EIO"}).run().err;
    CHECK_MESSAGE(contains(err, "Input/output error"), option, ": ", err);
  }
  CHECK(read_file(path) == "# text\n");
  CHECK(contains(redlock({"-r", tls_url, "--cacertdir", path, "job", "true"}).run().err,
                 "Not a directory"));
}

}  // namespace
}  // namespace redlock::test
