// The differences of Dragonfly and other compatible servers, emulated on a real Redis server by
// replacing the commands that scripts call.
#include <doctest/doctest.h>

#include <string>
#include <utility>
#include <vector>

#include "e2e/once_job.h"
#include "support/base/text.h"
#include "support/program/phrases.h"
#include "support/servers/gateway.h"

namespace redlock::test::compatible_servers {
namespace {

using Args = std::vector<std::string>;

/// Gives a script a `redis` table without optional functions, and reports its errors as Dragonfly
/// does: with a '-' inside the script, and wrapped in another error if redis.call() raises them.
constexpr const char* kBeforeScript = R"(
  local function try(name, key, ...)
    local reply = intercept(name:upper(), key or '')
    if reply then return reply end
    if key then return redis.pcall(name, key, ...) end
    return redis.pcall(name)
  end
  local function call(...)
    local reply = try(...)
    if type(reply) == 'table' and reply.err then error(reply.err, 0) end
    return reply
  end
  local ok, result = pcall(function(redis) )";
constexpr const char* kAfterScript = R"(
  end, {call = call, pcall = try})
  if not ok then return {err = 'ERR Error running script (0): @user_script:1: ' .. result} end
  if type(result) == 'table' and result.err then result.err = result.err:gsub('^%-', '') end
  return result)";

class EmulatedServer {
 public:
  /// `intercept` is Lua code that sees the `name` and the `key` of each command in a script, and
  /// may return a reply in place of the server.
  explicit EmulatedServer(const std::string& intercept)
      : gateway_(server.port(), [intercept](Args command, bool) {
          if (command.front() != "EVAL") return command;
          command[1] = "local function intercept(name, key) " + intercept + " end" + kBeforeScript +
                       command[1] + kAfterScript;
          return command;
        }) {}

  Args options() const { return {"-r", gateway_.url()}; }
  ProcessResult run(const Args& args) const { return redlock(options()).args(args).run(); }
  /// The output of --check as JSON, in which the findings are not wrapped.
  std::string check() const { return run({"--check", "--json"}).out; }

  RedisServer server;

 private:
  const Gateway gateway_;
};

const std::string kDenial = "NOPERM cron has no ACL permissions";

/// Dragonfly applies the ACL to the commands in a script, and not to its declared keys.
std::string deny_if(const std::string& condition) {
  return "if " + condition + " then return {err = '-" + kDenial + "'} end";
}

/// Rejects SET and ZADD while the key "full" exists.
const std::string kOutOfMemory =
    "if (name == 'SET' or name == 'ZADD') and redis.call('EXISTS', 'full') == 1 then "
    "return {err = '-ERR Out of memory'} end";

TEST_CASE("a job runs on Dragonfly without the wait queue, and --check reports the effect") {
  EmulatedServer dragonfly(deny_if("key:find(':waiters')"));
  const OnceJob job(dragonfly.options());
  CHECK_EXIT(job.launch({}).run(), exit_with(0));
  for (int i = 0; i < 2; ++i) CHECK_EXIT(job.run("a"), exit_with(0));
  CHECK(job.starts() == ";a;");
  CHECK_EXIT(job.manage({"--status"}), exit_with(0));

  const std::string check = dragonfly.check();
  CHECK_MESSAGE(contains(check, "~{lock:* +zadd"), check);
  CHECK_MESSAGE(contains(check, "trial runs succeeded"), check);
}

TEST_CASE("--check names the effect of each key that Dragonfly denies") {
  const std::pair<std::string, std::string> rows[] = {
      {":history", "runs fail, because they cannot be recorded"},
      {":archive/", "cannot access their archives"},
      {":pause", "runs, --pause and --resume fail"}};
  for (const auto& [key, effect] : rows) {
    const std::string check = EmulatedServer(deny_if("key:find('" + key + "')")).check();
    const bool is_named = contains(check, effect);
    CHECK_MESSAGE(is_named, check);
  }
}

TEST_CASE("a required permission that Dragonfly denies is an error") {
  for (const char* condition :
       {"name == 'GET'", "name == 'SET'", "key == '{lock:job}:fence'", "key:find(':once{')",
        "key:find(':history')", "key:find(':pause')", "key:find(':archive/')"}) {
    const std::string denied = condition;
    CAPTURE(denied);
    EmulatedServer dragonfly(deny_if(denied));
    const OnceJob job(dragonfly.options());
    const ProcessResult result = job.run("a");
    CHECK_EXIT(result, exit_with(77));
    CHECK_MESSAGE(contains(result.err, ": " + kDenial), result.err);
    CHECK(job.starts() == "");
    CHECK(!dragonfly.server.exists(kJobKey));
  }
  const std::string check = EmulatedServer(deny_if("key:find('lock:')")).check();
  CHECK_MESSAGE(contains(check, "ACL SETUSER default ~lock:* ~{lock:* +get"), check);
  CHECK_MESSAGE(contains(check, "&{lock:* +publish"), check);
}

TEST_CASE("--status does not need the commands of the wait queue on Dragonfly") {
  EmulatedServer dragonfly(deny_if("name == 'ZRANGE'"));
  CHECK_EXIT(dragonfly.run({"job", "true"}), exit_with(0));
  dragonfly.server.command({"ZADD", "{lock:job}:waiters", "1", "waiter"});
  const ProcessResult status = dragonfly.run({"--status", "job"});
  CHECK_EXIT(status, exit_with(0));
  CHECK(status.err == "");
}

TEST_CASE("a full Dragonfly releases the lock, and the run reports its unrecorded success") {
  EmulatedServer dragonfly(kOutOfMemory);
  const OnceJob job(dragonfly.options());
  // A release that is retried until this TTL ends would exceed the time limit of the test.
  Run run = job.hold({"--ttl", "1h", "--once-for", "a"});
  dragonfly.server.set("full", "");
  job.finish();
  REQUIRE(wait_until([&] { return !dragonfly.server.exists(kJobKey); }));
  CHECK_EXIT(run.wait(), exit_with(0));
  CHECK_MESSAGE(contains(run.err(), "cannot record the success of occurrence 'a'"), run.err());
  CHECK_MESSAGE(contains(run.err(), ": ERR Out of memory (increase"), run.err());
  CHECK_MESSAGE(!contains(run.err(), phrase::kNotReleased), run.err());

  const ProcessResult next = job.launch({"--once-for", "b", "--connect-timeout", "200ms"}).run();
  CHECK_EXIT(next, exit_with(69));
  CHECK_MESSAGE(contains(next.err, "Out of memory"), next.err);
  CHECK(job.starts() == "a;");
}

TEST_CASE("COMMAND does not start unless its start is recorded, and the lock is released") {
  const std::string rule =
      "if name == 'SET' and key:find(':once{') then return {err = '-ERR Out of memory'} end";
  EmulatedServer first(rule);
  EmulatedServer second(rule);
  Args options = first.options();
  SUBCASE("one server") {}
  SUBCASE("a quorum") {
    options.insert(options.end(), {"--min-uptime", "0", "-r", second.options().back()});
  }
  const OnceJob job(options);
  const ProcessResult result = job.launch({"--once-for", "a", "--connect-timeout", "200ms"}).run();
  CHECK_EXIT(result, exit_with(69));
  CHECK_MESSAGE(contains(result.err, "Out of memory"), result.err);
  CHECK(job.starts() == "");
  CHECK(wait_until([&] { return !first.server.exists(kJobKey); }));
}

}  // namespace
}  // namespace redlock::test::compatible_servers
