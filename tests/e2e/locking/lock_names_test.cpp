// The binary-safe mapping from lock names to Redis keys.
#include <doctest/doctest.h>

#include <algorithm>

#include "support/program/lock_run.h"
#include "support/program/phrases.h"
#include "support/servers/quorum.h"

namespace redlock::test {
namespace {

/// Runs a job under `name` and checks that only `key`, `fence` and the history key exist meanwhile.
void check_key(RedisServer& server, const std::vector<std::string>& options,
               const std::string& name, const std::string& key, const std::string& fence) {
  CAPTURE(name);
  server.command({"FLUSHALL"});
  const TempDir dir;
  Launch launch = redlock(server, options);
  launch.args({name, probe(), "touch", dir.file("in"), "await", dir.file("go")});
  Run run = launch.start();
  REQUIRE(wait_until([&] { return exists(dir.file("in")) || run.ended(); }));
  const std::string history = fence.substr(0, fence.rfind(':')) + ":history{}:fence";
  std::vector<std::string> expected{key, fence, history};
  std::sort(expected.begin(), expected.end());
  CHECK(server.keys() == expected);
  CHECK(server.command({"TYPE", key}).text == "string");
  CHECK(server.pttl(key) > 0);
  CHECK(server.pttl(fence) == -1);
  touch(dir.file("go"));
  CHECK_EXIT(run.wait(), exit_with(0));
  CHECK(server.keys() == std::vector<std::string>{fence, history});
}

TEST_CASE("the key is the prefix and the name, byte for byte") {
  RedisServer server;
  for (const std::string name :
       {"plain", "with space", "100%", "%s%n", "*", "?[a-z]", "\u00fcml\u00e4ut \u20ac",
        "/leading/slash", "line\nfeed", "\xff\xfe", "\"", "a:b", "{", "{}"}) {
    check_key(server, {}, name, "lock:" + name, "{lock:" + name + "}:fence");
  }
}

TEST_CASE("the fencing counter uses the lock key's hash tag if it has one") {
  RedisServer server;
  check_key(server, {}, "a{tag}b", "lock:a{tag}b", "lock:a{tag}b:fence");
}

TEST_CASE("--prefix replaces the prefix, and may be empty") {
  RedisServer server;
  check_key(server, {"--prefix", "other:"}, "job", "other:job", "{other:job}:fence");
  check_key(server, {"--prefix", ""}, "job", "job", "{job}:fence");
  check_key(server, {"--prefix="}, "job", "job", "{job}:fence");
}

TEST_CASE("a name of 1024 bytes is accepted; a longer or empty one is a usage error") {
  RedisServer server;
  const std::string longest(1'024, 'x');
  check_key(server, {}, longest, "lock:" + longest, "{lock:" + longest + "}:fence");
  for (const std::string& name : {longest + "x", std::string()}) {
    const ProcessResult result = redlock(server, {name, "true"}).run();
    CHECK_EXIT(result, exit_with(64));
    CHECK(contains(result.err, "NAME"));
  }
}

TEST_CASE("a name whose key could collide with an auxiliary key is a usage error") {
  RedisServer server;
  for (const std::string name : {"{x}:fence", "{x}:waiters", "a{x}b:fence"}) {
    CAPTURE(name);
    CHECK_EXIT(redlock(server, {name, "true"}).run(), exit_with(64));
  }
  CHECK(server.keys().empty());
  CHECK_EXIT(redlock(server, {"x:fence", "true"}).run(), exit_with(0));  // no hash tag
}

TEST_CASE("a name whose record would be an archive of another job is a usage error") {
  RedisServer server;
  const ProcessResult result = redlock(server, {"--once-for", "1", "{t}:archive/57", "true"}).run();
  CHECK_EXIT(result, exit_with(64));
  CHECK(contains(result.err, "those of the lock 'lock:{t}'"));
}

TEST_CASE("a job is listed if its prefix starts with a brace and its name ends with one") {
  RedisServer server;
  CHECK_EXIT(redlock(server, {"--prefix", "{app}:", "{db}", "true"}).run(), exit_with(0));
  CHECK(contains(redlock(server, {"--prefix", "{app}:", "--history"}).run().out, "\n{db} "));
}

TEST_CASE("without a prefix, only the first of NAME and {NAME} can have occurrences") {
  for (const auto& [first, second] : {std::pair("q", "{q}"), {"{q}", "q"}}) {
    const Quorum quorum(first[0] == 'q' ? 1 : 3);
    const auto run = [&quorum](const std::string& name, const char* id) {
      return redlock(quorum, {"--prefix=", "--once-for", id, name, "--", "echo", "ran"}).run();
    };
    CHECK(run(first, "1").out == "ran\n");
    const ProcessResult refused = run(second, "1");
    CHECK_EXIT(refused, exit_with(78));
    CHECK(contains(refused.err, "differs only by enclosing braces"));
    CHECK(contains(run(first, "1").err, phrase::kAlreadyDone));
    CHECK(run(first, "2").out == "ran\n");
    CHECK_EXIT(redlock(quorum, {"--prefix=", "--yes", "--forget", second}).run(), exit_with(0));
    CHECK(run(second, "1").out == "ran\n");
  }
}

}  // namespace
}  // namespace redlock::test
