// Command-line parsing: options, the arguments of COMMAND, and usage errors.
#include <doctest/doctest.h>
#include <unistd.h>

#include "support/program/lock_run.h"

namespace redlock::test {
namespace {

using Words = std::vector<std::string>;

/// The arguments that COMMAND receives, as printed by printf.
Words arguments_after(RedisServer& server, const Words& between, const Words& arguments) {
  Launch launch = redlock(server, {"job"});
  launch.args(between).args({"printf", "%s\\0"}).args(arguments);
  const ProcessResult result = launch.run();
  CHECK_EXIT(result, exit_with(0));
  return split_at_nul(result.out);
}

TEST_CASE("COMMAND's arguments are preserved byte for byte") {
  RedisServer server;
  const Words awkward{"[0-9]",    "[1,2]",        "--bogus",    "-n", "--ttl", "",
                      "--",       "a b",          "\"quoted\"", "'",  "$HOME", "line\nfeed",
                      "\xff\xfe", "\u00e4\u20ac", "-c",         "%d", "{}",    "*",
                      "~",        "\\",           "--ttl=5s",   "-h", "-V"};
  CHECK(arguments_after(server, {}, awkward) == awkward);
  CHECK(arguments_after(server, {"--"}, awkward) == awkward);
}

TEST_CASE("only the first -- after NAME is removed") {
  RedisServer server;
  CHECK(arguments_after(server, {"--"}, {"--", "x"}) == Words{"--", "x"});
  CHECK_EXIT(redlock(server, {"job", "--", "--", "true"}).run(), exit_with(127));
  CHECK_EXIT(redlock(server, {"job", "--", "-c", "true"}).run(), exit_with(127));
}

TEST_CASE("-c runs its string in $SHELL, or in /bin/sh") {
  RedisServer server;
  const TempDir dir;
  const std::string shell =
      dir.write("shell", "#!/bin/sh\nprintf '%s\\0' own \"$@\"\nexit 9\n", 0755);
  const ProcessResult own = redlock(server, {"job", "-c", "a; b"}).env("SHELL", shell).run();
  CHECK_EXIT(own, exit_with(9));
  CHECK(split_at_nul(own.out) == Words{"own", "-c", "a; b"});
  const ProcessResult standard = redlock(server, {"job", "-c", "echo $0; exit 9"}).run();
  CHECK_EXIT(standard, exit_with(9));
  CHECK(standard.out == "/bin/sh\n");
}

/// Expects status 64, `subject` on stderr, nothing on stdout, and no script call.
void check_usage_error(RedisServer& server, const Words& args, const std::string& subject) {
  CAPTURE(args);
  server.reset_counters();
  const ProcessResult result = redlock(server, args).run();
  CHECK_EXIT(result, exit_with(64));
  CHECK(result.err.find("redlock-run: ") == 0);
  CHECK_MESSAGE(contains(result.err, subject), result.err);
  CHECK(result.out == "");
  CHECK(server.script_calls() == 0);
}

TEST_CASE("a bad value is a usage error that names the option") {
  RedisServer server;
  for (const std::string bad :
       {"bogus", "-5", "", "5x", "99999999999999999999", "1e400d", "s", "5 x"}) {
    check_usage_error(server, {"--ttl", bad, "job", "true"}, "--ttl");
    check_usage_error(server, {"--wait", bad, "job", "true"}, "--wait");
    check_usage_error(server, {"--kill-after", bad, "job", "true"}, "--kill-after");
    check_usage_error(server, {"--max-run", bad, "job", "true"}, "--max-run");
    check_usage_error(server, {"--kill-margin", bad, "job", "true"}, "--kill-margin");
  }
  for (const std::string bad : {"256", "-1", "x", "", "1.5"}) {
    check_usage_error(server, {"--conflict-exit-code", bad, "job", "true"}, "--conflict-exit-code");
  }
  for (const std::string bad : {"NOPE", "0", "99", ""}) {
    check_usage_error(server, {"--signal", bad, "job", "true"}, "--signal");
  }
}

TEST_CASE("a mistyped option before NAME is a usage error that names it") {
  RedisServer server;
  check_usage_error(server, {"--bogus", "job", "true"}, "--bogus");
  check_usage_error(server, {"--tttl", "5s", "job", "true"}, "--tttl");
  check_usage_error(server, {"-Z", "job", "true"}, "-Z");
}

TEST_CASE("a missing NAME, COMMAND or value is a usage error") {
  RedisServer server;
  check_usage_error(server, {}, "NAME");
  check_usage_error(server, {"job"}, "COMMAND");
  check_usage_error(server, {"job", "--"}, "COMMAND");
  check_usage_error(server, {"job", "-c"}, "-c");
  check_usage_error(server, {"job", "-c", "true", "more"}, "-c");
  check_usage_error(server, {"--ttl"}, "--ttl");
}

TEST_CASE("a TTL below 500 ms is rejected") {
  const auto with_ttl = [](const std::string& ttl) {
    return redlock({"-r", "unix:///nowhere", "--ttl", ttl, "job", "true"}).run();
  };
  const ProcessResult result = with_ttl("499ms");
  CHECK_EXIT(result, exit_with(64));
  CHECK(contains(result.err, "--ttl: 499ms is not between 500ms and 30d"));
  CHECK_EXIT(with_ttl("500ms"), exit_with(69));
}

TEST_CASE("inconsistent timings exit with status 78 and name the options") {
  RedisServer server;
  const ProcessResult grace = redlock(server, {"--ttl", "2s", "-k", "5s", "job", "true"}).run();
  CHECK_EXIT(grace, exit_with(78));
  CHECK(contains(grace.err, "kill-after"));
  const ProcessResult margin =
      redlock(server, {"--ttl", "2s", "--kill-margin", "2s", "job", "true"}).run();
  CHECK_EXIT(margin, exit_with(78));
  CHECK(contains(margin.err, "kill-margin"));
  CHECK(server.keys().empty());
}

TEST_CASE("a bad URL is a usage error that never shows the password") {
  for (const std::string url : {"http://:s3cret@127.0.0.1", "redis://:s3cret@127.0.0.1:99999",
                                "redis://:s3cret@127.0.0.1:abc", "redis://:s3cret@127.0.0.1/x",
                                "s3cret", "redis://:s3cret@", "redis://:s3cret@[::1"}) {
    CAPTURE(url);
    const ProcessResult result = redlock({"-r", url, "job", "true"}).run();
    CHECK_EXIT(result, exit_with(64));
    if (url != "s3cret") CHECK(!contains(result.err, "s3cret"));
  }
}

TEST_CASE("every documented duration format is accepted") {
  RedisServer server;
  const std::vector<std::pair<std::string, std::string>> forms{
      {"10", "10000"},    {"0.5", "500"},   {"500ms", "500"},
      {"30s", "30000"},   {"2m", "120000"}, {"1h30m", "5400000"},
      {"1d", "86400000"}, {"1.5s", "1500"}, {"1m0.5s", "60500"}};
  for (const auto& form : forms) {
    CAPTURE(form.first);
    const ProcessResult result =
        redlock(server, {"--ttl", form.first, "job", "sh", "-c", "echo $REDLOCK_TTL_MS"}).run();
    CHECK_EXIT(result, exit_with(0));
    CHECK(result.out == form.second + "\n");
  }
}

TEST_CASE("flock's -x and -o are accepted, and -F is rejected") {
  RedisServer server;
  CHECK_EXIT(redlock(server, {"-x", "-o", "-n", "job", "true"}).run(), exit_with(0));
  check_usage_error(server, {"-F", "job", "true"}, "-F");
}

TEST_CASE("short options can be combined and can have an attached or separate value") {
  RedisServer server;
  server.set_px(kJobKey, "x", 60'000);
  CHECK_EXIT(redlock(server, {"-E3", "job", "true"}).run(), exit_with(3));
  CHECK_EXIT(redlock(server, {"-nE", "3", "job", "true"}).run(), exit_with(3));
  CHECK_EXIT(redlock(server, {"--conflict-exit-code=3", "job", "true"}).run(), exit_with(3));
}

TEST_CASE("help and version go to stdout and need neither a server nor a name") {
  for (const std::string option : {"-h", "--help"}) {
    const ProcessResult result = redlock({option}).run();
    CHECK_EXIT(result, exit_with(0));
    CHECK(contains(result.out, "--ttl"));
    CHECK(result.err == "");
  }
  for (const std::string option : {"-V", "--version"}) {
    const ProcessResult result = redlock({option}).run();
    CHECK_EXIT(result, exit_with(0));
    CHECK(result.out.find("redlock-run ") == 0);
    CHECK(result.err == "");
  }
}

TEST_CASE("options are read from the environment, and the command line overrides them") {
  RedisServer server;
  const Words show{"job", "sh", "-c", "echo $REDLOCK_TTL_MS $REDLOCK_KEY"};
  const auto with_environment = [&server](Launch launch) {
    return launch.env("REDLOCK_RUN_REDIS", server.url())
        .env("REDLOCK_RUN_TTL", "7s")
        .env("REDLOCK_RUN_PREFIX", "env:");
  };
  CHECK(with_environment(redlock(show)).run().out == "7000 env:job\n");
  CHECK(with_environment(redlock({"--ttl", "8s", "--prefix", "flag:"}).args(show)).run().out ==
        "8000 flag:job\n");

  server.set_px(kJobKey, "x", 60'000);
  Launch conflict = redlock(server, {"job", "true"});
  conflict.env("REDLOCK_RUN_CONFLICT_EXIT_CODE", "3").env("REDLOCK_RUN_WAIT", "1s");
  const ProcessResult waited = conflict.run();
  CHECK_EXIT(waited, exit_with(3));
  CHECK(waited.elapsed >= milliseconds(1'000));
  const ProcessResult at_once =
      redlock(server, {"-n", "job", "true"}).env("REDLOCK_RUN_WAIT", "60s").run();
  CHECK_REFUSED(at_once);
}

TEST_CASE("a bad value in the environment is a usage error that names it") {
  RedisServer server;
  const ProcessResult result =
      redlock(server, {"job", "true"}).env("REDLOCK_RUN_TTL", "bogus").run();
  CHECK_EXIT(result, exit_with(64));
  const bool named = contains(result.err, "REDLOCK_RUN_TTL") || contains(result.err, "--ttl");
  CHECK_MESSAGE(named, result.err);
}

}  // namespace
}  // namespace redlock::test
