// Password sources, password rotation and protection against leaks.
#include <doctest/doctest.h>
#include <sys/stat.h>

#include <filesystem>
#include <string>
#include <vector>

#include "support/processes/process.h"
#include "support/processes/unprivileged.h"
#include "support/program/lock_run.h"
#include "support/runner/requirements.h"

namespace redlock::test {
namespace {

TEST_CASE("an unreadable configuration file exits 78 and suggests a remedy") {
  SKIP_UNLESS(is_root());
  const Unprivileged user;
  RedisServer server;
  const TempDir dir;
  ::chmod(dir.path().c_str(), 0755);
  ::chmod(dir.write("redlock-run.conf", "ttl = 9s\n").c_str(), 0600);
  const ProcessResult result = user.job(server, {}, {"true"})
                                   .without_env("REDLOCK_RUN_CONFIG")
                                   .env("XDG_CONFIG_HOME", dir.path())
                                   .run();
  CHECK_EXIT(result, exit_with(78));
  CHECK(contains(result.err, "Permission denied; grant this user read permission"));
}

TEST_CASE("a process that is older than its user's membership is told the group, and to restart") {
  SKIP_UNLESS(is_privileged());
  constexpr gid_t kGroup = 4711;
  const Unprivileged user;
  RedisServer server({.password = "secret"});
  const TempDir dir;
  ::chmod(dir.path().c_str(), 0755);
  dir.write("passwd", "app:x:65534:65534::/:/bin/sh\n", 0644);
  dir.write("conf", "password-command = echo secret\n", 0640);
  REQUIRE(::mkdir(dir.file("private").c_str(), 0750) == 0);
  dir.write("private/password", "secret\n", 0644);
  for (const char* name : {"conf", "private"})
    REQUIRE(::chown(dir.file(name).c_str(), 0, kGroup) == 0);

  const auto run = [&](const std::vector<std::string>& option, const std::string& members,
                       const std::string& groups) {
    dir.write("group", "redlock:x:4711:" + members + "\n", 0644);
    const char* const with_accounts =
        R"(mount --bind passwd /etc/passwd && mount --bind group /etc/group && exec "$@")";
    return Launch({"unshare", "--mount", "sh", "-c", with_accounts, "sh"})
        .args({"setpriv", "--reuid=65534", "--regid=65534", groups, user.file("redlock-run")})
        .args(option)
        .args({"-r", "redis://127.0.0.1:" + std::to_string(server.port()), "job", "true"})
        .cwd(dir.path())
        .run();
  };

  for (const std::vector<std::string>& option :
       {std::vector<std::string>{"--config", "conf"}, {"--password-file", "private/password"}}) {
    const ProcessResult stale = run(option, "ann,app", "--clear-groups");
    CHECK_EXIT(stale, exit_with(78));
    CHECK_MESSAGE(contains(stale.err, "is in the group redlock, but this process is not"),
                  stale.err);
    CHECK_MESSAGE(contains(stale.err, "restart what starts the job"), stale.err);
    CHECK_EXIT(run(option, "ann,app", "--init-groups"), exit_with(0));

    CHECK(contains(run(option, "ann", "--clear-groups").err, "grant this user read permission"));
  }
}

TEST_CASE("--user and --password-file apply to URLs without credentials") {
  RedisServer server({.password = "admin"});
  REQUIRE(server.command({"ACL", "SETUSER", "cron", "on", ">p w#1", "~*", "&*", "+@all"}).text ==
          "OK");
  const TempDir dir;
  const std::string file = dir.write("password", "p w#1\r\nnot this\n");
  CHECK_EXIT(redlock(server, {"--user", "cron", "--password-file", file, "job", "true"}).run(),
             exit_with(0));
  CHECK_EXIT(redlock({"-r", server.url("other:x"), "--user", "cron", "--password-file", file, "job",
                      "true"})
                 .run(),
             exit_with(77));
  const ProcessResult missing =
      redlock(server, {"--password-file", dir.file("none"), "job", "true"}).run();
  CHECK_EXIT(missing, exit_with(78));
  CHECK(contains(missing.err, dir.file("none") + ": No such file"));
  const ProcessResult empty =
      redlock(server, {"--password-file", dir.write("e", ""), "job", "true"}).run();
  CHECK_EXIT(empty, exit_with(78));
  CHECK(contains(empty.err, "is empty"));
}

TEST_CASE("the error for a password on the second line says that the first line is empty") {
  RedisServer server;
  const TempDir dir;

  for (const char* content : {"\nsesame\n", "\r\nsesame\r\n"}) {
    const std::string file = dir.write("password", content);
    for (const char* option : {"--password-file", "--sentinel-password-file"}) {
      const ProcessResult result = redlock(server, {option, file, "job", "true"}).run();
      CHECK_EXIT(result, exit_with(78));
      CHECK_MESSAGE(contains(result.err, file + ": the first line is empty"), result.err);
      CHECK(!contains(result.err, "sesame"));
    }
  }
}

TEST_CASE("a password file in UTF-16 is sent unchanged, and a rejection names the encoding") {
  using std::string_literals::operator""s;
  RedisServer server({.password = "pw"});
  const TempDir dir;

  // Little-endian and big-endian, then without a byte order mark, and without a zero byte.
  for (const std::string& content :
       {"\xFF\xFEp\0w\0\r\0\n\0"s, "\xFE\xFF\0p\0w\0\n"s, "p\0w\0"s, "\xFF\xFE\x3F\x04"s}) {
    const Launch job =
        redlock(server, {"--password-file", dir.write("password", content), "job", "true"});
    const ProcessResult result = job.run();
    CHECK_EXIT(result, exit_with(77));
    CHECK_MESSAGE(contains(result.err, "WRONGPASS"), result.err);
    CHECK_MESSAGE(contains(result.err, "UTF-16; convert it to UTF-8"), result.err);

    const std::string first_line = content.substr(0, content.find('\n'));
    REQUIRE(server.command({"ACL", "SETUSER", "default", ">" + first_line}).text == "OK");
    CHECK_EXIT(job.run(), exit_with(0));
  }
}

std::string percent_encoded(const std::string& text) {
  std::string encoded;
  for (const char c : text) {
    const auto byte = static_cast<unsigned char>(c);
    constexpr const char* kDigits = "0123456789ABCDEF";
    encoded += {'%', kDigits[byte / 16], kDigits[byte % 16]};
  }
  return encoded;
}

TEST_CASE("user names, passwords and lock names may contain special characters") {
  RedisServer server({.password = "admin"});
  const TempDir dir;
  const std::vector<std::string> secrets{"a@b:/?#%+ ={}[]",           "%41", "p\xC3\xA4ss\t\"'\\",
                                         std::string(512, 'x') + ":", "+=/", "-r"};
  for (const std::string& secret : secrets) {
    CAPTURE(secret);
    REQUIRE(
        server
            .command({"ACL", "SETUSER", "c:r@n", "reset", "on", ">" + secret, "~*", "&*", "+@all"})
            .text == "OK");
    const std::string url = server.url(percent_encoded("c:r@n") + ":" + percent_encoded(secret));
    CHECK_EXIT(redlock({"-r", url, "--", secret, "true"}).run(), exit_with(0));
    CHECK_EXIT(redlock(server, {"--user", "c:r@n", "--password-file", dir.write("p", secret), "job",
                                "true"})
                   .run(),
               exit_with(0));
    CHECK_EXIT(redlock(server, {"--user", "c:r@n", "job", "true"})
                   .env("REDLOCK_RUN_PASSWORD", secret)
                   .run(),
               exit_with(0));
  }
  // Azure keys are often pasted unencoded; only '/' in them is special in a URL.
  REQUIRE(server.command({"ACL", "SETUSER", "c:r@n", "reset", "on", ">k+y=", "~*", "&*", "+@all"})
              .text == "OK");
  CHECK_EXIT(redlock({"-r", server.url("c%3Ar%40n:k+y="), "job", "true"}).run(), exit_with(0));
}

/// Checks that a job keeps its lease when the password changes and all connections are closed.
void check_password_rotation(const std::vector<std::string>& options, const std::string& file) {
  RedisServer server({.password = "admin"});
  const auto change = [&](const std::string& password) {
    REQUIRE(
        server
            .command({"ACL", "SETUSER", "cron", "reset", "on", ">" + password, "~*", "&*", "+@all"})
            .text == "OK");
  };
  const TempDir dir;
  const std::string go = dir.file("go");
  change("first");
  std::vector<std::string> all{"--user", "cron", "--ttl", "3s"};
  all.append_range(options);
  Run run = probe_job(server, all, {"await", go}).start();
  REQUIRE(wait_until([&] { return server.exists(kJobKey); }));
  for (const std::string password : {"second", "third"}) {
    const TempDir next;
    REQUIRE(std::rename(next.write("p", password + "\n").c_str(), file.c_str()) == 0);
    change(password);
    server.disconnect_clients();
    server.reset_counters();
    CHECK(wait_until([&] { return server.script_calls() > 1; }));
  }
  touch(go);
  const ProcessResult& result = run.wait();
  CHECK_EXIT(result, exit_with(0));
  CHECK(result.err == "");
}

TEST_CASE("each new connection reloads the password from the file or command") {
  const TempDir dir;
  const std::string file = dir.write("password", "first\n");
  check_password_rotation({"--password-file", file}, file);
  dir.write("password", "first\n");
  // The background process keeps the command's stdout open.
  check_password_rotation({"--password-command", "cat '" + file + "'; sleep 60 &"}, file);
}

TEST_CASE("password sources use the initial working directory and do not consume stdin") {
  RedisServer server({.password = "pw"});
  const TempDir dir;
  dir.write("relative", "pw\n");
  const std::string go = dir.file("go");
  const std::vector<std::vector<std::string>> sources = {
      {"--password-file", "relative"}, {"--password-command", "cat > /dev/null; cat relative"}};
  for (const std::vector<std::string>& source : sources) {
    std::vector<std::string> options{"--ttl", "3s"};
    options.append_range(source);
    Run run = probe_job(server, options, {"await", go}).cwd(dir.path()).start();
    REQUIRE(wait_until([&] { return server.exists(kJobKey); }));
    server.disconnect_clients();
    server.reset_counters();
    CHECK(wait_until([&] { return server.script_calls() > 1; }));
    touch(go);
    CHECK_EXIT(run.wait(), exit_with(0));
    std::filesystem::remove(go);
    std::vector<std::string> args = source;
    args.insert(args.end(), {"job", "cat"});
    const ProcessResult result =
        redlock(server, args).cwd(dir.path()).stdin_text("all of it").run();
    CHECK(result.out == "all of it");
  }
}

TEST_CASE("a password can be read from a FIFO, and a FIFO without a writer times out") {
  RedisServer server({.password = "pw"});
  const TempDir dir;
  const std::string pipe = dir.file("pipe");
  REQUIRE(::mkfifo(pipe.c_str(), 0600) == 0);
  const std::string write = "(printf 'pw\n' > " + pipe + " &) ; exec \"$@\"";
  CHECK_EXIT(redlock(server, {"--password-file", pipe, "job", "true"})
                 .under({"sh", "-c", write, "sh"})
                 .run(),
             exit_with(0));
  const ProcessResult no_writer = redlock(server, {"--password-file", pipe, "job", "true"}).run();
  CHECK_EXIT(no_writer, exit_with(78));
  CHECK(contains(no_writer.err, "timed out waiting for data"));
}

TEST_CASE("the time limit of a FIFO covers the whole file, even if data keeps arriving") {
  RedisServer server;
  const TempDir dir;
  // The writer ends with SIGPIPE.
  const char* const drip = R"((while printf '#'; do sleep 0.2; done > "$0" 2>&1 &); exec "$@")";

  std::vector<Run> runs;
  for (const std::string option : {"password-file", "config"}) {
    const std::string pipe = dir.file(option);
    REQUIRE(::mkfifo(pipe.c_str(), 0600) == 0);
    runs.push_back(redlock(server, {"--" + option, pipe, "job", "true"})
                       .under({"sh", "-c", drip, pipe})
                       .start());
  }

  for (Run& run : runs) {
    const ProcessResult& result = run.wait();
    CHECK_EXIT(result, exit_with(78));
    CHECK_MESSAGE(contains(result.err, "timed out waiting for data"), result.err);
  }
}

TEST_CASE("a password command that fails, hangs or prints nothing causes exit status 77") {
  RedisServer server;
  struct Row {
    std::string command;
    int code;
    std::string message;
  };
  const std::vector<Row> rows = {
      {"echo s3cret; exit 3", 77, "--password-command exited with status 3"},
      {"kill -9 $$", 77, "--password-command was killed by signal 9"},
      {"true", 77, "--password-command printed nothing"},
      {"echo; echo s3cret", 77, "--password-command: the first line is empty"},
      {"sleep 60", 77, "no password within"},
      {"sleep 60 & wait", 77, "no password within"},
  };
  for (const Row& row : rows) {
    CAPTURE(row.command);
    const ProcessResult result = redlock(server, {"--connect-timeout", "1s", "--password-command",
                                                  row.command, "job", "true"})
                                     .run();
    CHECK_EXIT(result, exit_with(row.code));
    CHECK_MESSAGE(contains(result.err, row.message), result.err);
    CHECK(!contains(result.err, "s3cret"));
    CHECK(result.elapsed < milliseconds(5'000));
  }
}

TEST_CASE("the runner and the guard expose no password in argv, the environment or a core file") {
  SKIP_UNLESS(can_inspect_runner());
  RedisServer server({.password = "hunter2"});
  const TempDir dir;
  const std::string go = dir.file("go");
  Run run =
      redlock({"-r", server.url(":hunter2"), "-r", server.url("cron:hunter2", "/1"), "--help"})
          .start();
  CHECK_EXIT(run.wait(), exit_with(0));
  CHECK(!contains(run.out() + run.err(), "hunter2"));
  Run job = probe_job(server, {}, {"await", go})
                .env("REDISCLI_AUTH", "hunter2")
                .env("REDLOCK_RUN_PASSWORD", "hunter2")
                .env("REDLOCK_RUN_SENTINEL_PASSWORD", "hunter2")
                .core_files_allowed()
                .start();
  for (const pid_t pid : {job.pid(), job.guard()}) {
    REQUIRE(wait_until([&] { return server.exists(kJobKey); }));
    for (const char* name : {"cmdline", "environ"}) {
      CHECK(!contains(proc_file(pid, name), "hunter2"));
    }
  }
  // COMMAND inherits REDISCLI_AUTH, because other programs use it too.
  const std::string environment = proc_file(job.command(), "environ");
  CHECK(contains(environment, "REDISCLI_AUTH=hunter2"));
  CHECK(!contains(environment, "REDLOCK_RUN_PASSWORD"));
  CHECK(!contains(environment, "REDLOCK_RUN_SENTINEL_PASSWORD"));
  job.signal(SIGABRT);
  const ProcessResult& result = job.wait();
  CHECK_EXIT(result, killed_by(SIGABRT));
  CHECK(!result.dumped_core);
}

}  // namespace
}  // namespace redlock::test
