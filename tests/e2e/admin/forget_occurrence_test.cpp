// --forget with --once-for or --schedule.
#include <doctest/doctest.h>

#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "e2e/once_job.h"
#include "e2e/repeated_break.h"
#include "store/keys.h"
#include "store/lease_scripts.h"
#include "store/token.h"
#include "support/base/wall_time.h"
#include "support/processes/terminal.h"
#include "support/program/phrases.h"
#include "support/servers/cluster.h"
#include "support/servers/gateway.h"
#include "support/servers/quorum.h"
#include "support/servers/sentinel_group.h"

namespace redlock::test::forget_occurrence {
namespace {

using Args = OnceJob::Args;
using Json = nlohmann::json;
using State = core::Start::State;

const LockKey kLock(kJobKey);

ProcessResult forget(const OnceJob& job, const std::string& id) {
  return job.manage({"--forget", "--yes", "--once-for", id});
}

/// A run exits when a quorum has released the lock, so another server may still have its token.
ProcessResult forget_when_released(const OnceJob& job, const std::string& id) {
  ProcessResult result;
  REQUIRE(wait_until([&] { return (result = forget(job, id)).termination != exit_with(75); }));
  return result;
}

/// Records a start of the occurrence "x" with the script of a real run.
void record(RedisServer& server, State state, std::uint32_t attempt = 1) {
  store::LeaseParameters run;
  run.key = kLock;
  run.slots = {kLock};
  run.run_id = std::string(32, 'a');
  run.token = [&run](core::Attempt number) {
    return store::make_token(run.run_id, number, {"web1", 1, from_unix(1'700'000'000)});
  };
  run.occurrence = "x";
  store::Request request;
  request.kind = core::RequestKind::release;
  request.start_only = true;
  request.start = core::Start{.run = run.run_id, .attempt = core::Attempt(attempt), .state = state};
  const Reply reply = server.command(store::script_command(run, request));
  if (reply.kind == Reply::Kind::error) FAIL(reply.text);
}

void check_rerun(const Args& servers) {
  const OnceJob job(servers);
  const Args options{"--once-for", "x", "--attempts", "1", "--min-hold", "1h"};
  CHECK_EXIT(job.run("xy"), exit_with(0));
  Run run = job.hold(options, 3);
  CHECK_EXIT(forget(job, "x"), exit_with(75));
  job.finish();
  CHECK_EXIT(run.wait(), exit_with(3));
  CHECK_EXIT(job.launch(options).run(), exit_with(75));

  CHECK(contains(forget_when_released(job, "x").out, "job: occurrence 'x' forgotten"));
  allow_repeats(1);
  const ProcessResult rerun = job.launch(options).run();
  CHECK_EXIT(rerun, exit_with(0));
  CHECK(rerun.err == "");
  CHECK(contains(job.launch(options).run().err, phrase::kAlreadyDone));

  CHECK_EXIT(forget_when_released(job, "x"), exit_with(0));
  allow_repeats(2);
  for (const char* const id : {"x", "x", "xy"}) CHECK_EXIT(job.run(id), exit_with(0));
  CHECK(job.starts() == "xy;x;x;x;");
  const Json history = Json::parse(job.manage({"--history", "--json"}).out);
  std::string listed;
  for (const Json& one : history.at("runs")) listed += one.value("occurrence", "-") + ";";
  CHECK(listed == "x;x;x;xy;");
}

TEST_CASE("a forgotten occurrence runs once more, and the history and other occurrences remain") {
  SUBCASE("one server that hashes the last braces") {
    const RedisServer server;
    const Gateway gateway(server.port(), Gateway::use_last_hash_tag);
    check_rerun({"-r", gateway.url()});
  }
  SUBCASE("quorum") {
    check_rerun(Quorum(3).arguments());
  }
  SUBCASE("Sentinel") {
    check_rerun({"-r", SentinelGroup().url()});
  }
  SUBCASE("Cluster") {
    check_rerun({"-r", Cluster(2).url()});
  }
}

TEST_CASE("--forget --schedule selects the current occurrence, and keeps the job's schedule") {
  const RedisServer server;
  const OnceJob job(server);
  const Args schedule{"--schedule", "0 0 29 2 *"};
  CHECK_EXIT(job.launch(schedule, "false").run(), exit_with(1));
  const ProcessResult other = job.manage({"--forget", "--yes", "--schedule", "0 1 29 2 *"});
  CHECK_EXIT(other, exit_with(1));
  CHECK(contains(other.err, "check NAME, the schedule and the time zone"));
  CHECK_EXIT(job.manage({"--forget", "--yes", schedule[0], schedule[1]}), exit_with(0));
  CHECK(Json::parse(job.manage({"--history", "--json"}).out).at("schedule") == schedule[1]);
  allow_repeats(1);
  CHECK_EXIT(job.launch(schedule, "exit 2").run(), exit_with(2));
}

TEST_CASE("an unknown ID is an error that changes nothing, and a forgotten one is not") {
  RedisServer server;
  const OnceJob job(server);
  CHECK_EXIT(forget(job, "v1"), exit_with(1));
  CHECK(server.keys().empty());
  CHECK_EXIT(job.run("v1.0"), exit_with(0));
  const ProcessResult mistyped = job.manage({"-q", "--forget", "--once-for", "v1"});
  CHECK_EXIT(mistyped, exit_with(1));
  CHECK(contains(mistyped.err, "nothing to forget: no attempt of occurrence 'v1' is recorded"));
  CHECK(contains(mistyped.err, "last ran for 'v1.0'"));
  for (const bool is_first : {true, false}) {
    const ProcessResult result = job.manage({"--forget", "--yes", "--json", "--once-for", "v1.0"});
    CHECK_EXIT(result, exit_with(0));
    CHECK(Json::parse(result.out) ==
          Json{{"name", "job"}, {"key", kJobKey}, {"occurrence", "v1.0"}, {"forgotten", is_first}});
  }
}

TEST_CASE("the pause, the counter, skips, and the lock of other work are kept") {
  RedisServer server;
  const OnceJob job(server);
  for (const char* const id : {"a", "b", "c"}) CHECK_EXIT(job.run(id), exit_with(0));
  Run other = job.hold({"--once-for", "other", "--min-hold", "1h"});
  CHECK_EXIT(job.run("dropped"), exit_with(75));
  const std::string counter = server.get(kJobFence).value();
  CHECK(contains(forget(job, "a").err, "another run holds or retains the lock"));
  CHECK_EXIT(job.run("a"), exit_with(75));
  job.finish();
  CHECK_EXIT(other.wait(), exit_with(0));
  CHECK_EXIT(forget(job, "b"), exit_with(0));
  CHECK(server.exists(kJobKey));
  CHECK_EXIT(job.manage({"--pause", "1h"}), exit_with(0));
  CHECK(contains(forget(job, "c").err, "still paused"));
  CHECK(server.exists(kJobPause));
  CHECK(server.get(kJobFence) == counter);
  CHECK(Json::parse(job.manage({"--history", "--json"}).out).at("skipped").size() == 2);
  CHECK(contains(job.run("other").err, phrase::kAlreadyDone));
}

TEST_CASE("the cooldown of an occurrence is not ended while runs are waiting") {
  RedisServer server;
  const OnceJob job(server);
  CHECK_EXIT(job.launch({"--once-for", "x", "--once-per", "1h"}).run(), exit_with(0));
  Run waiter = job.launch({"-w", "inf"}).start();
  waiter.run_until([&] { return server.exists("{lock:job}:waiters"); });
  const ProcessResult result = forget(job, "x");
  CHECK_EXIT(result, exit_with(75));
  CHECK(contains(result.err, "runs are waiting"));
  CHECK(contains(job.run("x").err, phrase::kAlreadyDone));
}

TEST_CASE("--forget warns about a start whose lock was broken and freed") {
  const RedisServer server;
  const OnceJob job(server);
  OnceJob::Args options = kNoRenewal;
  options.insert(options.end(), {"--once-for", "x"});
  const Run run = job.hold(options);
  CHECK_EXIT(break_twice(redlock(server, {"--break", "--yes", "job"})), exit_with(0));
  CHECK(contains(forget(job, "x").err, "may still be active"));
}

TEST_CASE("a late result does not restore a forgotten start, even on a server that missed it") {
  Quorum quorum(3);
  const OnceJob job(quorum.arguments());
  record(quorum[0], State::running);
  record(quorum[1], State::running, 2);
  CHECK_EXIT(forget(job, "x"), exit_with(0));
  quorum.each(0, 3, [](RedisServer& server) { record(server, State::succeeded, 2); });
  CHECK_EXIT(job.launch({"--once-for", "x", "--attempts", "1"}, "exit 3").run(), exit_with(3));
}

TEST_CASE("a later attempt of a run whose start was forgotten counts") {
  RedisServer server;
  const OnceJob job(server);
  record(server, State::running);
  CHECK_EXIT(forget(job, "x"), exit_with(0));
  record(server, State::succeeded, 2);
  CHECK_SAFETY(contains(job.run("x").err, phrase::kAlreadyDone));
}

TEST_CASE("more attempts can be forgotten than a record keeps cancelled starts") {
  const RedisServer server;
  const OnceJob job(server);
  allow_repeats(12);
  for (int i = 0; i < 12; ++i) CHECK_EXIT(job.retry("x", "false"), exit_with(1));
  CHECK_EXIT(job.retry("x"), exit_with(0));
  CHECK_EXIT(forget(job, "x"), exit_with(0));
  allow_repeats(14);
  for (const int status : {3, 3, 75})
    CHECK_EXIT(job.launch({"--once-for", "x", "--attempts", "2"}, "exit 3").run(),
               exit_with(status));
}

TEST_CASE("forgetting an occurrence requires every server, and completes an earlier request") {
  Quorum quorum(3);
  const OnceJob job(quorum.arguments());
  quorum.each(0, 3, [](RedisServer& server) { record(server, State::succeeded); });
  SUBCASE("a server is down") {
    const std::string before = quorum[0].get(kJobRecord).value();
    quorum[2].kill9();
    const ProcessResult result = forget(job, "x");
    CHECK_EXIT(result, exit_with(69));
    CHECK(contains(result.err, quorum[2].name()));
    CHECK(quorum[0].get(kJobRecord) == before);
  }
  SUBCASE("an archive is invalid") {
    quorum[2].set(store::archive_key(kLock, "x"), "text");
    const ProcessResult result = forget(job, "x");
    CHECK_EXIT(result, exit_with(69));
    CHECK(contains(result.err, phrase::kInvalidValue + " occurrence record"));
  }
  SUBCASE("a server rejects the write") {
    quorum[2].command({"ACL", "SETUSER", "default", "-set"});
    const ProcessResult result = forget(job, "x");
    CHECK_EXIT(result, exit_with(77));
    CHECK(contains(result.err, "repeat --forget"));
    quorum[2].command({"ACL", "SETUSER", "default", "+set"});
    CHECK(contains(forget(job, "x").out, "forgotten"));
    CHECK_EXIT(OnceJob(quorum[2]).run("x", "exit 3"), exit_with(3));
  }
}

TEST_CASE("without a server, --forget names --attempts only if that can retry the occurrence") {
  Quorum quorum(3);
  const OnceJob job(quorum.arguments());
  quorum[2].kill9();
  const auto refusal = [&job](Args options) {
    options.insert(options.end(), {"--forget", "--yes"});
    const ProcessResult result = job.manage(options);
    CHECK_EXIT(result, exit_with(69));
    CHECK(contains(result.err, "because --forget must be able to read every server"));
    return result.err;
  };
  // Without an ID, --forget considers the latest occurrence.
  const auto check_advice = [&refusal](const std::string& option) {
    for (const std::string& text : {refusal({"--once-for", "x"}), refusal({})}) {
      CAPTURE(text);
      if (option.empty()) {
        CHECK(!contains(text, "--attempts"));
      } else {
        CHECK(contains(text, "; to retry occurrence 'x', run the job with " + option + ", "));
      }
    }
  };

  check_advice("");
  allow_repeats(2);
  CHECK_EXIT(job.run("x", "exit 3"), exit_with(3));
  check_advice("--attempts 2");
  CHECK(!contains(refusal({"--once-for", "y"}), "--attempts"));

  SUBCASE("the occurrence is running, fails again, and succeeds") {
    Run second = job.hold({"--once-for", "x", "--attempts", "2", "--ttl", "1h"}, 3);
    check_advice("");
    job.finish();
    CHECK_EXIT(second.wait(), exit_with(3));
    check_advice("--attempts 3");
    CHECK_EXIT(job.launch({"--once-for", "x", "--attempts", "3"}).run(), exit_with(0));
    check_advice("");
  }
  SUBCASE("an attempt has recorded no result") {
    quorum.each(0, 2, [](RedisServer& server) { record(server, State::running); });
    check_advice("--attempts 3");
  }
  SUBCASE("no quorum is left") {
    quorum[1].kill9();
    check_advice("");
  }
}

TEST_CASE("an occurrence is forgotten while a migration has separated its keys") {
  Cluster cluster(2);
  const OnceJob job({"-r", cluster.url()});
  CHECK_EXIT(job.launch({"--once-for", "x", "--min-hold", "1h"}).run(), exit_with(0));
  RedisServer& source = cluster.owner(kJobKey);
  RedisServer& target = cluster.non_owner(kJobKey);
  cluster.begin_migration(kJobKey, target);
  cluster.migrate_key(kJobRecord, target);
  CHECK_EXIT(forget(job, "x"), exit_with(0));
  for (const std::string& key : source.keys()) {
    // The slot of a history key can differ.
    if (key.starts_with("{lock:job}")) cluster.migrate_key(key, target);
  }
  cluster.finish_migration(kJobKey, target);
  allow_repeats(1);
  CHECK_EXIT(job.run("x", "exit 3"), exit_with(3));
}

TEST_CASE("a user with the minimal commands and without the archives can forget a recent ID") {
  RedisServer server;
  server.command({"ACL", "SETUSER", "cron", "on", ">secret", "+eval", "+get", "+set", "+pttl",
                  "+pexpire", "+del", "~" + kJobKey, "~" + kJobFence, "~" + kJobHistory,
                  "~" + kJobRecord, "~" + kJobPause});
  const OnceJob limited({"-r", server.url("cron:secret")});
  const OnceJob job(server);
  CHECK_EXIT(job.launch({"--once-for", "x", "--min-hold", "1h"}).run(), exit_with(0));
  CHECK_EXIT(forget(limited, "x"), exit_with(0));
  // The record overrides the success in the archive, also after more IDs than it normally keeps.
  for (int i = 0; i < 65; ++i) CHECK_EXIT(job.run(std::to_string(i)), exit_with(0));
  allow_repeats(1);
  CHECK_EXIT(job.run("x", "exit 3"), exit_with(3));
  const ProcessResult archived = forget(limited, "0");
  CHECK_EXIT(archived, exit_with(1));
  CHECK(contains(archived.err, "outside the archives, which the ACL denies"));
}

TEST_CASE("forgetting an occurrence requires confirmation, and detects a start during the prompt") {
  const RedisServer server;
  const OnceJob job(server);
  CHECK_EXIT(job.run("x", "false"), exit_with(1));
  CHECK_EXIT(job.manage({"--forget", "--once-for", "x"}), exit_with(64));
  const Terminal terminal;
  Run prompt =
      redlock(server, {"--forget", "job", "--once-for", "x"}).on_terminal(terminal.path()).start();
  std::string shown;
  REQUIRE(wait_until([&] { return contains(shown += terminal.shown(), "[y/N]"); }));
  const auto answer = [&](const char* text, int status, std::size_t attempts) {
    terminal.type(text);
    CHECK_EXIT(prompt.wait(), exit_with(status));
    const Json state = Json::parse(job.manage({"--status", "--json", "--once-for", "x"}).out);
    CHECK(state.at("attempts").size() == attempts);
  };
  SUBCASE("declined") {
    answer("\n", 75, 1);
  }
  SUBCASE("confirmed") {
    answer("y\n", 0, 0);
  }
  SUBCASE("started") {
    allow_repeats(1);
    const Run run = job.hold({"--once-for", "x", "--attempts", "2"});
    answer("y\n", 75, 2);
  }
}

TEST_CASE("a refusal shows arguments that a shell passes to --forget unchanged, but not with -q") {
  const RedisServer server;
  for (const char* const command : {"true", "false"}) {
    for (const std::string value : {"v1.2", "it's $HOME; 100% \"é\" \\ *", "(a.b"}) {
      CAPTURE(value);
      const Args args{"--attempts", "1", "--once-for", value, value + command, command};
      const ProcessResult first = redlock(server, args).run();
      CHECK(redlock(server, {"-q"}).args(args).run().err == "");
      const std::string message = redlock(server, args).run().err;
      const std::size_t at = message.find("--forget ");
      REQUIRE_MESSAGE(at != std::string::npos, message);
      const std::string script = R"("$0" -r "$1" --yes )" + message.substr(at);
      CHECK_EXIT(Launch({"sh", "-c", script, binary(), server.url()}).run(), exit_with(0));
      const ProcessResult again = redlock(server, args).run();
      CHECK_EXIT(again, first.termination);
      CHECK(again.err == first.err);
    }
  }
  const OnceJob job(server);
  CHECK_EXIT(job.run("a\tb"), exit_with(0));
  CHECK(contains(job.run("a\tb").err, "on the same server with --forget job --once-for ID\n"));
  CHECK_EXIT(forget(job, "a\tb"), exit_with(0));
}

TEST_CASE(
    "the arguments in a refusal do not forget the job of the same name under another prefix") {
  const RedisServer server;
  const Args job{"--once-for", "v1", "job", "echo", "ran"};
  CHECK(redlock(server, job).run().out == "ran\n");
  for (const char* const prefix : {"test:", "team a:", ""}) {
    CAPTURE(prefix);
    const auto run = [&] { return redlock(server, {"--prefix", prefix}).args(job).run(); };
    CHECK(run().out == "ran\n");
    const std::string message = run().err;
    const std::size_t at = message.find("--forget ");
    REQUIRE_MESSAGE(at != std::string::npos, message);
    const std::string script = R"("$0" -r "$1" --yes )" + message.substr(at);
    CHECK_EXIT(Launch({"sh", "-c", script, binary(), server.url()}).run(), exit_with(0));
    CHECK(run().out == "ran\n");
    CHECK(contains(redlock(server, job).run().err, phrase::kAlreadyDone));
  }
}

}  // namespace
}  // namespace redlock::test::forget_occurrence
