// Every script gives the same results on the server's Lua 5.1 and on a strict Lua 5.4.
#include <doctest/doctest.h>
#include <nlohmann/json.hpp>

#include <list>
#include <set>
#include <string>
#include <vector>

#include "e2e/once_job.h"
#include "e2e/repeated_break.h"
#include "store/lease_scripts.h"
#include "store/token.h"
#include "support/base/wall_time.h"
#include "support/runner/test_size.h"
#include "support/servers/script_host.h"

namespace redlock::test::portable_scripts {
namespace {

using Args = std::vector<std::string>;
using Json = nlohmann::json;
using Interpreter = ScriptHost::Interpreter;

struct HostedServer {
  explicit HostedServer(Interpreter interpreter) : host(server.port(), interpreter) {}

  /// Bypasses redlock-run.
  Reply execute(const Args& command) { return server.command(host.execute(command)); }

  RedisServer server;
  ScriptHost host;
  const Gateway gateway{server.port(),
                        [this](const Args& command, bool) { return host.execute(command); }};
};

class Fleet {
 public:
  Fleet(Interpreter interpreter, int size) {
    for (int i = 0; i < size; ++i)
      options.insert(options.end(), {"-r", servers.emplace_back(interpreter).gateway.url()});
  }

  RedisServer& first() { return servers.front().server; }

  ProcessResult run(const Args& args, int status = 0) const {
    CAPTURE(args);
    // Each script starts an interpreter.
    ProcessResult result = redlock(options).args(args).run(3 * kWaitTimeout);
    REQUIRE_MESSAGE(result.termination == exit_with(status), result.out, result.err);
    return result;
  }
  Json json(Args args, int status = 0) const {
    args.emplace_back("--json");
    return Json::parse(run(args, status).out);
  }
  /// The latest first.
  Args outcomes(const std::string& name) const {
    const Json history = json({"--history", name});
    Args all;
    for (const Json& entry : history["runs"]) all.push_back(entry["outcome"]);
    return all;
  }
  void wait_for_waiter() {
    REQUIRE(wait_until([this] { return first().exists("{lock:job}:waiters"); }));
  }
  void forget() const {
    // --forget sends a script for every archive in one batch, and each starts an interpreter. On a
    // busy machine, that exceeds the default time limits of both the program and the test.
    const Launch forget =
        redlock(options).args({"--connect-timeout", "5m", "--forget", "--yes", "job"});
    ProcessResult result;
    const auto succeeds = [&] {
      result = forget.run(kComputeTimeout);
      return result.termination == exit_with(0);
    };

    // A run exits when a quorum is free, and a reservation can outlive the last waiter.
    REQUIRE_MESSAGE(wait_until(succeeds), result.err);
    CHECK(outcomes("job").empty());
  }

  std::list<HostedServer> servers;
  /// A key that a lagging server retains expires within the timeout of wait_until().
  Args options{"--min-uptime", "0", "--ttl", "15s"};
};

/// Must be the first scenario, because it expects empty servers.
void use_check(Fleet& fleet) {
  for (const char* slots : {"1", "3"}) {
    // Each script starts an interpreter, and --check sends dozens of them.
    const ProcessResult result =
        redlock(fleet.options).args({"--check", "--slots", slots}).run(kComputeTimeout);
    CHECK_EXIT(result, exit_with(0));
    CHECK_MESSAGE(contains(result.out, "OK    scripts"), result.out);
  }
  CHECK(fleet.first().keys().empty());
}

void use_history(Fleet& fleet) {
  fleet.run({"plain", "true"});
  fleet.run({"plain", "false"}, 1);
  CHECK(fleet.outcomes("plain") == Args{"failure", "success"});
  fleet.first().command({"PERSIST", "{lock:plain}:history{}:fence"});
  fleet.run({"--note", "a note", "plain", "true"});
  CHECK(fleet.outcomes("plain") == Args{"success", "failure", "success"});
  for (int i = 0; i < 20; ++i) fleet.run({"plain", "false"}, 1);
  CHECK(fleet.outcomes("plain") == Args(20, "failure"));
  CHECK(contains(fleet.first().get("{lock:plain}:history{}:fence").value(), ".0 "));
  fleet.run({"--history", "plain", "--within", "1h"});
  fleet.run({"--once-per", "1h", "plain", "true"});
  CHECK_REFUSED(redlock(fleet.options).args({"plain", "true"}).run());
  CHECK(fleet.json({"--history"}).size() == 1);
  CHECK(fleet.json({"--list"}).at(0)["name"] == "plain");
}

void use_queue(Fleet& fleet) {
  const OnceJob job(fleet.options);
  Run holder = job.hold({});
  Run first = job.launch({"-w", "1m"}).start();
  fleet.wait_for_waiter();
  Run second = job.launch({"-w", "1m"}).start();
  REQUIRE(wait_until([&] { return fleet.json({"--status", "job"}, 75)["waiting"] == 2; }));
  job.finish();
  for (Run* run : {&holder, &first, &second}) CHECK_EXIT(run->wait(), exit_with(0));
  CHECK(fleet.outcomes("job") == Args(3, "success"));
  fleet.forget();
}

void use_slots(Fleet& fleet) {
  const OnceJob job(fleet.options);
  Run first = job.hold({"--slots", "2"});
  Run second = job.hold({"--slots", "2"});
  fleet.run({"--slots", "2", "job", "true"}, 75);
  Run waiter = job.launch({"--slots", "2", "-w", "1m"}).start();
  fleet.wait_for_waiter();
  CHECK(contains(fleet.run({"--status", "job"}, 75).out, "2 slots held"));
  job.finish();
  for (Run* run : {&first, &second, &waiter}) CHECK_EXIT(run->wait(), exit_with(0));
  CHECK(fleet.outcomes("job") == Args(3, "success"));
  fleet.forget();
}

void use_occurrences(Fleet& fleet) {
  const OnceJob job(fleet.options);
  CHECK_EXIT(job.run("a", "false"), exit_with(1));
  allow_repeats(1);
  Run holder = job.hold({"--ttl", "1h", "--once-for", "a", "--attempts", "inf"});
  Run waiter = job.launch({"--once-for", "a", "--attempts", "inf", "-w", "1m"}).start();
  fleet.wait_for_waiter();
  job.finish();
  for (Run* run : {&holder, &waiter}) CHECK_EXIT(run->wait(), exit_with(0));
  // A lagging server would retain the holder's key for its whole TTL.
  for (HostedServer& hosted : fleet.servers) hosted.server.del(kJobKey);
  fleet.run({"--min-hold", "1h", "blocked", "true"});
  CHECK(contains(fleet.run({"-q", "--once-for", "a", "blocked", "true"}, 75).err, "was skipped"));
  CHECK(fleet.run({"-q", "--once-for", "b", "blocked", "true"}, 75).err == "");
  CHECK(fleet.json({"--history", "blocked"})["skipped"].size() == 2);
  // At full size, a single server gets more IDs than the record keeps outside the archives.
  const bool fills_record = fleet.servers.size() == 1 && is_full_size();
  std::string expected = "a;a;";
  for (int i = 0; i < (fills_record ? 70 : 2); ++i) {
    CHECK_EXIT(job.run(std::to_string(i)), exit_with(0));
    expected += std::to_string(i) + ";";
  }
  CHECK_EXIT(job.run(fills_record ? "69" : "a"), exit_with(0));
  CHECK(job.starts() == expected);
  fleet.run({"--schedule", "@yearly", "yearly", "true"});
  fleet.run({"--schedule", "@yearly", "yearly", "false"});
  // A run exits when a quorum has released the lock.
  const Launch forget =
      redlock(fleet.options).args({"--forget", "--yes", "--schedule", "@yearly", "yearly"});
  REQUIRE(wait_until([&forget] { return forget.run().termination == exit_with(0); }));
  fleet.run({"--schedule", "@yearly", "yearly", "false"}, 1);
  fleet.run({"--pause", "1h", "yearly"});
  fleet.run({"--schedule", "* * * * *", "yearly", "true"}, 75);
  CHECK(fleet.json({"--history", "yearly"})["schedule"] == "* * * * *");
  fleet.forget();
  allow_repeats(2);
  CHECK_EXIT(job.run("a", "false"), exit_with(1));
}

void use_pause_and_break(Fleet& fleet) {
  const OnceJob job(fleet.options);
  fleet.run({"--pause", "1h", "job"});
  for (const char* const duration : {"2h", "inf"}) {
    fleet.run({"--pause", duration, "jo?"});
    CHECK(fleet.json({"--resume", "jo?"}, 0)[0]["pause"]["ends_in_ms"] <= 3'601'000);
  }
  CHECK(fleet.json({"--status", "job"}, 75)["state"] == "paused");
  fleet.run({"--slots", "2", "job", "true"}, 75);
  // A renewal after --break would change the outcome to "lost".
  Run waiter = job.launch({"--ttl", "1h", "-w", "1m"}, OnceJob::kBlock).start();
  fleet.wait_for_waiter();
  fleet.run({"--resume", "job"});
  waiter.run_until([&] { return !job.starts().empty(); });
  CHECK_EXIT(break_twice(redlock(fleet.options).args({"--break", "--yes", "job"})), exit_with(0));
  CHECK(fleet.outcomes("job").at(0) == "broken");
}

void use_nesting(Fleet& fleet) {
  Args args{"nested", binary()};
  args.append_range(fleet.options);
  args.insert(args.end(), {"nested", "echo", "inner"});
  CHECK(fleet.run(args).out == "inner\n");
}

/// Sends the requests that a release is split into during a slot migration.
void use_split_release(Fleet& fleet) {
  store::LeaseParameters run;
  run.key = LockKey("lock:split");
  run.slots = {run.key};
  run.run_id = std::string(32, 'a');
  run.token = [&run](core::Attempt attempt) {
    return store::make_token(run.run_id, attempt, {"host", 1, from_unix(1'700'000'000)});
  };
  run.occurrence = "a";
  store::Request request;
  request.kind = core::RequestKind::release;
  request.attempt = core::Attempt(1);
  request.end = core::RunEnd{.verdict = {.ending = core::Ending::command_exited}, .took = {}};
  request.start = core::Start{
      .run = run.run_id, .attempt = request.attempt, .state = core::Start::State::succeeded};
  for (const bool start_only : {true, false}) {
    request.start_only = start_only;
    request.history_only = !start_only;
    for (HostedServer& server : fleet.servers) server.execute(store::script_command(run, request));
  }
  CHECK(fleet.outcomes("split") == Args{"success"});
  fleet.run({"--once-for", "a", "split", "--", "false"});
}

void use_all_scripts(Interpreter interpreter) {
  const std::vector scenarios{use_check,       use_history,         use_queue,   use_slots,
                              use_occurrences, use_pause_and_break, use_nesting, use_split_release};
  std::set<std::string> executed;
  for (const int size : {1, 3}) {
    CAPTURE(size);
    Fleet fleet(interpreter, size);
    for (const auto use : size == 1 ? scenarios : all_or_sample(scenarios, 2)) use(fleet);
    for (const HostedServer& server : fleet.servers) {
      CHECK(server.host.faults() == Args());
      executed.merge(server.host.scripts());
    }
  }
  const auto scripts = embedded_scripts();
  REQUIRE(!scripts.empty());
  for (const auto& script : scripts)
    CHECK_MESSAGE(executed.contains(script.second), "no scenario executes ", script.first);
}

TEST_CASE("every script works on the server's own interpreter") {
  SKIP_UNLESS(full_size());
  use_all_scripts(Interpreter::server);
}

TEST_CASE("every script works on Lua 5.4") {
  use_all_scripts(Interpreter::lua54);
}

TEST_CASE("the Lua 5.4 host rejects what some server does not support") {
  HostedServer server(Interpreter::lua54);
  std::size_t faults = 0;
  for (const char* script :
       {"return math.max('1', 2)", "return math.floor('1')", "return ('%s %.0f'):format(1, '2')",
        "return string.format('%d', 1.5)", "return '1' + 1", "return redis.pcall('GET', 'other')",
        "return os.time()", "x = 1", "local a, b = 1, 2 if not a then a, b = b, a end",
        "local t, a = {}, 1 a, t[a] = tonumber('2'), a return a",
        "local t, a = {}, 1 a, t[1].x = tonumber('2') or 1, a return a",
        "if not KEYS then return tonumber(ARGV[1]:match('(%d)')) end",
        "local function f(s) return s:match('%d') end return tonumber(f('a'))",
        "redis.call('TIME') redis.call('DEL', KEYS[1])"}) {
    const std::string text = script;
    CAPTURE(text);
    CHECK(server.execute({"EVAL", script, "1", "key"}).kind == Reply::Kind::error);
    CHECK(server.host.faults().size() == ++faults);
  }
  const Reply numbers = server.execute({"EVAL", "return {2, 4 / 2, 4 / 2 .. ''}", "0"});
  CHECK(numbers.elements.at(0).integer == 2);
  CHECK(numbers.elements.at(1).text == "2");
  CHECK(numbers.elements.at(2).text == "2.0");
}

}  // namespace
}  // namespace redlock::test::portable_scripts
