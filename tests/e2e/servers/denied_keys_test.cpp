// An ACL that denies one key of a job: a run does not start, but a release still frees the lock.
#include <doctest/doctest.h>

#include <string>
#include <vector>

#include "base/text.h"
#include "e2e/once_job.h"
#include "support/base/text.h"

namespace redlock::test::denied_keys {
namespace {

using Args = std::vector<std::string>;

/// The keys of the job "job", as ACL rules. Each begins differently after `{lock:job}:`.
const Args kKeyRules{"~lock:job",          "~{lock:job}:fence",     "~{lock:job}:history*",
                     "~{lock:job}:pause*", "~{lock:job}:archive/*", "~{lock:job}:once*",
                     "~{lock:job}:waiters"};

/// Gives the user `cron` all commands, and all keys of "job" except those whose rule has `denied`.
void deny(RedisServer& server, const std::string& denied) {
  Args command{"ACL", "SETUSER", "cron", "on", ">pw", "resetkeys", "allchannels", "+@all"};
  for (const std::string& rule : kKeyRules) {
    if (!contains(rule, denied)) command.push_back(rule);
  }
  REQUIRE(server.command(command).text == "OK");
}

/// Like deny(), but EVAL may use all keys, so that only the commands of a script are denied.
void deny_in_scripts(RedisServer& server, const std::string& denied) {
  std::string selector = "(+@all allchannels";
  for (const std::string& rule : kKeyRules) {
    if (!contains(rule, denied)) selector += " " + rule;
  }
  const Args command{"ACL", "SETUSER", "cron", "reset", "on", ">pw", "+eval", "~*", selector + ")"};
  REQUIRE(server.command(command).text == "OK");
}

/// The ACL rules that `message` advises.
std::string advised_rules(const std::string& message) {
  CAPTURE(message);
  const std::string before = "a run needs all keys of its job: grant the user ";
  REQUIRE(contains(message, before));
  const std::size_t begin = message.find(before) + before.size();
  return message.substr(begin, message.find(" with ACL SETUSER") - begin);
}

/// Runs the ACL SETUSER command that `message` advises.
void follow_advice(RedisServer& server, const std::string& message) {
  const std::string rules = advised_rules(message);
  Args command{"ACL", "SETUSER", "cron"};
  for (const std::string_view rule : split_words(rules)) command.emplace_back(rule);
  REQUIRE(server.command(command).text == "OK");
}

TEST_CASE("a run with a denied key exits with 77, uses no attempt, and names the remedy") {
  for (const std::string denied :
       {":history", ":pause", ":archive", ":once", "}:fence", "~lock:"}) {
    CAPTURE(denied);
    RedisServer server;
    deny(server, denied);
    const OnceJob job(Args{"-r", server.url("cron:pw")});

    const Launch once = job.launch({"-q", "--once-for", "a", "--attempts", "1"});
    const ProcessResult result = once.run();
    CHECK_EXIT(result, exit_with(77));
    CHECK_EXIT(job.launch({"--on-error", "run", "--once-for", "a"}).run(), exit_with(77));
    CHECK(job.starts() == "");
    CHECK(server.keys().empty());

    follow_advice(server, result.err);
    CHECK_EXIT(once.run(), exit_with(0));
    CHECK(job.starts() == "a;");
  }
}

TEST_CASE("a key that only an ACL selector denies is a denied key too") {
  for (const std::string denied :
       {":history", ":pause", ":archive", ":once", "}:fence", "~lock:"}) {
    CAPTURE(denied);
    RedisServer server;
    deny_in_scripts(server, denied);
    const OnceJob job(Args{"-r", server.url("cron:pw")});

    const Launch once = job.launch({"--on-error", "run", "--once-for", "a", "--attempts", "1"});
    const ProcessResult result = once.run();
    CHECK_EXIT(result, exit_with(77));
    CHECK(job.starts() == "");
    CHECK(server.keys().empty());

    CHECK_MESSAGE(contains(result.err, "in the selector with its commands"), result.err);
    const std::string selector = "(+@all " + advised_rules(result.err) + ")";
    REQUIRE(server.command({"ACL", "SETUSER", "cron", selector}).text == "OK");
    CHECK_EXIT(once.run(), exit_with(0));
    CHECK(job.starts() == "a;");
  }
}

TEST_CASE("--on-error run does not start a paused job if a selector lacks the pause key") {
  RedisServer server;
  deny_in_scripts(server, ":pause");
  CHECK_EXIT(redlock(server, {"--pause", "1h", "job"}).run(), exit_with(0));

  const ProcessResult result =
      redlock({"-r", server.url("cron:pw"), "--on-error", "run", "job", "--", "echo", "ran"}).run();
  CHECK_EXIT(result, exit_with(77));
  CHECK_SAFETY(result.out == "");
}

TEST_CASE("a run without an occurrence needs the pause and the history, but no other key") {
  RedisServer server;
  const Launch run = redlock({"-q", "-r", server.url("cron:pw"), "job", "--", "true"});
  for (const char* needed : {":history", ":pause"}) {
    deny(server, needed);
    CHECK_EXIT(run.run(), exit_with(77));
  }

  for (const char* optional : {":once", ":archive", ":waiters"}) {
    deny(server, optional);
    const ProcessResult result = run.run();
    CHECK_EXIT(result, exit_with(0));
    CHECK(result.err == "");
  }
}

TEST_CASE("the advised patterns suffice for any name and for slots, and allow no other job") {
  for (const std::string name : {"job", "a b*", "{db}/x", "[\u00e4]"}) {
    for (const char* slots : {"1", "3"}) {
      CAPTURE(name);
      RedisServer server;
      deny(server, "lock:");
      const auto run_as = [&](const std::string& job) {
        return redlock({"-r", server.url("cron:pw"), "--slots", slots, job, "--", "true"}).run();
      };

      follow_advice(server, run_as(name).err);
      CHECK_EXIT(run_as(name), exit_with(0));
      CHECK_EXIT(run_as(name + "2"), exit_with(77));
    }
  }
}

TEST_CASE("--on-error run does not start a job whose quorum a denied key prevents") {
  RedisServer healthy;
  RedisServer denying;
  RedisServer down;
  deny(denying, ":pause");
  const OnceJob job(Args{"--min-uptime", "0", "--on-error", "run", "-r", healthy.url(), "-r",
                         denying.url("cron:pw"), "-r", down.url()});
  CHECK_EXIT(job.run("a"), exit_with(0));

  down.kill9();
  const ProcessResult result = job.run("b");
  CHECK_EXIT(result, exit_with(69));
  CHECK(job.starts() == "a;");

  follow_advice(denying, result.err);
  CHECK_EXIT(job.run("b"), exit_with(0));
  CHECK(job.starts() == "a;b;");
}

TEST_CASE("a key that is denied during the run does not keep the lock or lose the success") {
  auto* revoke = &deny;
  SUBCASE("for the request") {}
  SUBCASE("only in the script") {
    revoke = &deny_in_scripts;
  }

  for (const std::string denied : {":history", ":pause", ":archive", ":waiters"}) {
    CAPTURE(denied);
    RedisServer server;
    deny(server, "nothing");
    const OnceJob job(Args{"-r", server.url("cron:pw")});
    Run run = job.hold({"--ttl", "1h", "--once-for", "a"});

    revoke(server, denied);
    job.finish();
    CHECK_EXIT(run.wait(), exit_with(0));
    CHECK(!server.exists(kJobKey));

    revoke(server, "nothing");
    CHECK_EXIT(job.run("a"), exit_with(0));
    CHECK(job.starts() == "a;");
  }
}

}  // namespace
}  // namespace redlock::test::denied_keys
