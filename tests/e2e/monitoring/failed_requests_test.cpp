// Whichever request of an inspection fails, the result is either the true one, or the exit status
// and a message report that it is incomplete. The requests are observed, not listed here.
#include <doctest/doctest.h>

#include <algorithm>
#include <functional>
#include <map>
#include <nlohmann/json.hpp>
#include <set>
#include <string>
#include <vector>

#include "base/text.h"
#include "e2e/once_job.h"
#include "support/network/fault_proxy.h"
#include "support/program/lock_run.h"
#include "support/runner/test_size.h"
#include "support/servers/cluster.h"
#include "support/servers/gateway.h"
#include "support/servers/quorum.h"
#include "support/servers/sentinel_group.h"

namespace redlock::test::inspect_fault {
namespace {

using Args = std::vector<std::string>;
using Json = nlohmann::json;
using ServerSets = std::vector<std::set<std::size_t>>;
using Kind = RequestFault::Kind;

struct Deployment {
  /// Masters, then replicas, then Sentinels.
  std::vector<RedisServer*> servers;
  std::size_t masters = 0;
  Args urls;
  /// The sets of servers that fail together.
  ServerSets targets;
};

struct Scenario {
  /// Prepares the servers for one invocation, and returns its arguments.
  std::function<Args()> prepare;
  /// The exit status without a fault.
  int status = 0;
  /// What must be equal with and without a fault.
  std::function<Json(const ProcessResult&)> result;
  /// --check reports a denied command, and a failed replica or Sentinel, as a warning.
  bool may_warn = false;
};

/// Removes the members that depend on the time, or on which servers have replied.
void remove_variable_members(Json& value) {
  if (!value.is_structured()) return;
  for (const char* name :
       {"ends_in_ms", "until", "servers", "servers_agreeing", "occurrence_problem"}) {
    if (value.is_object()) value.erase(name);
  }
  for (Json& member : value) remove_variable_members(member);
}

/// The wait queue is an optional permission. Without it the count is null, and that is no error.
Json with_unknown_waiters(Json value) {
  if (!value.is_structured()) return value;
  if (value.contains("waiting") && value["waiting"] != 0) value["waiting"] = nullptr;
  for (Json& member : value) member = with_unknown_waiters(member);
  return value;
}

Json stable_json(const ProcessResult& result) {
  Json value = Json::parse(result.out, nullptr, false);
  remove_variable_members(value);
  return value;
}

/// The first word of each line that is not indented.
Json first_column(const ProcessResult& result) {
  Json words = Json::array();
  for (std::string_view rest = result.out; !rest.empty();) {
    std::string_view line = take_field(rest, "\n");
    if (!line.starts_with(' ')) words.push_back(take_field(line, " "));
  }
  return words;
}

/// The findings of --check, without the measured times.
Json stable_findings(const ProcessResult& result) {
  Json findings = Json::array();
  const Json report = Json::parse(result.out);
  for (const Json& server : report["servers"]) {
    for (const Json& finding : server["findings"]) {
      const bool measured = finding["about"] == "distance";
      findings.push_back({server["server"], finding["about"], measured ? "" : finding["grade"]});
    }
  }
  return findings;
}

bool has_new_warning(const Json& findings, const Json& expected) {
  return std::any_of(findings.begin(), findings.end(), [&](const Json& finding) {
    return finding.back() == "WARN" && std::count(findings.begin(), findings.end(), finding) >
                                           std::count(expected.begin(), expected.end(), finding);
  });
}

bool is_marked_incomplete(const ProcessResult& result) {
  const bool has_status = result.termination == exit_with(69) ||
                          result.termination == exit_with(77) ||
                          result.termination == exit_with(78);
  const bool has_mark = contains(result.out, "incomplete") || contains(result.out, "unknown") ||
                        contains(result.out, "FAIL");
  return has_status && contains(has_mark ? result.out + result.err : result.err, "127.0.0.1:");
}

/// The indexes of `requests`. Of those that differ only in numbers, such as one for each possible
/// slot, only the first few are included.
std::vector<std::size_t> without_long_series(Args requests) {
  constexpr int kMaxRepeats = 4;
  std::map<std::string, int> counts;
  std::vector<std::size_t> indexes;
  for (std::size_t i = 0; i < requests.size(); ++i) {
    std::erase_if(requests[i], [](char c) { return c >= '0' && c <= '9'; });
    if (++counts[requests[i]] <= kMaxRepeats) indexes.push_back(i);
  }
  return indexes;
}

class FaultTest {
 public:
  explicit FaultTest(Deployment deployment)
      : deployment_(std::move(deployment)), proxy_(deployment_.servers) {
    set_acl("+@all");
    CHECK_EXIT(direct({"--once-for", "v1", "good", "true"}).run(), exit_with(0));
    CHECK_EXIT(direct({"failing", "false"}).run(), exit_with(1));
    CHECK_EXIT(direct({"--min-hold", "1h", "retained", "true"}).run(), exit_with(0));
    CHECK_EXIT(direct({"--pause", "1h", "retained"}).run(), exit_with(0));
    hold({"--once-for", "v2", "job"});
    hold({"--slots", "2", "pool"});
    for (RedisServer* server : deployment_.servers) {
      // Only the masters that own the key accept this.
      server->command({"ZADD", "{lock:job}:waiters", "1", "waiter"});
    }
  }

  void test_output(const Args& args, int status) {
    test({[&] { return args; }, status, args.back() == "--json" ? stable_json : first_column});
  }

  void test_reading() {
    test_output({"--status", "job", "--json"}, 75);
    test_output({"--status", "good", "--json"}, 0);
    test_output({"--status", "retained", "--json"}, 75);
    test_output({"--list", "--json"}, 0);
    test_output({"--history", "job", "--json"}, 0);
    test_output({"--history", "--json"}, 0);
    test_output({"--history", "good", "--within", "1h"}, 0);
    // Of the two matching jobs, only one has succeeded.
    test_output({"--history", "[fg]*", "--within", "1h", "-q"}, 1);
    if (!is_full_size()) return;
    test_output({"--status", "pool", "--slots", "2", "--json"}, 0);
    test_output({"--status", "pool", "--json"}, 75);
    test_output({"--status", "good"}, 0);
    test_output({"--list"}, 0);
    test_output({"--history"}, 0);
  }

  void test_check() {
    test({[] { return Args{"--check", "--json"}; }, 0, stable_findings, /*may_warn=*/true});
  }

  void test_writing() {
    test_effect({"--min-hold", "1h", "NAME", "true"}, {"--break", "--yes"}, {"NAME", "true"}, 0);
    test_effect({"NAME", "true"}, {"--pause", "1h"}, {"NAME", "true"}, 75);
    test_effect({"--pause", "1h", "NAME"}, {"--resume"}, {"NAME", "true"}, 0);
    test_effect({"NAME", "true"}, {"--pause", "1h"}, {"NAME", "true"}, 75, /*glob=*/"*");
    const Args once{"--once-for", "v1", "--min-hold", "1h", "NAME", "true"};
    test_effect(once, {"--forget", "--yes"}, {"--once-for", "v1", "NAME", "false"}, 1);
    test_effect(once, {"--forget", "--yes"}, {"--history", "NAME", "--within", "1h"}, 1);
    test_effect(once, {"--forget", "--yes", "--once-for", "v1"},
                {"--once-for", "v1", "NAME", "false"}, 1);
  }

 private:
  /// Bypasses the proxy and the ACL.
  Launch direct(const Args& args) const {
    Launch launch = redlock({"--min-uptime", "0"});
    for (const std::string& url : deployment_.urls) launch.args({"-r", url});
    return launch.args(args);
  }

  Launch proxied(const Args& args) const {
    Launch launch = redlock({"--min-uptime", "0", "--user", "operator"});
    for (const std::string& url : deployment_.urls) {
      launch.args({"-r", proxy_.with_proxy_ports(url)});
    }
    return launch.env("REDLOCK_RUN_PASSWORD", "pw").args(args);
  }

  void hold(const Args& args) {
    const Args command{"sh", "-c", "echo started; exec sleep 3600"};
    Run& run = holders_.emplace_back(direct(kNoRenewal).args(args).args(command).start());
    run.run_until([&] { return !run.out().empty(); });
  }

  /// The rule is ignored by Sentinels that do not have the command.
  void set_acl(const std::string& rule) {
    for (RedisServer* server : deployment_.servers) {
      server->command({"ACL", "SETUSER", "operator", "on", ">pw", "~*", "&*", "+@all", rule});
    }
  }

  /// After `setup` and a successful `action`, `observer` must exit with `status`. Each invocation
  /// replaces NAME with a new name in the same hash slot. `glob` is appended to that of `action`.
  void test_effect(const Args& setup, Args action, const Args& observer, int status,
                   const char* glob = "") {
    action.emplace_back("NAME");
    const auto named = [this](Args args) {
      std::ranges::replace(args, std::string("NAME"), "{a}" + std::to_string(names_));
      return args;
    };
    const auto prepare = [&] {
      ++names_;
      CHECK_EXIT(direct(named(setup)).run(), exit_with(0));
      Args args = named(action);
      args.back() += glob;
      return args;
    };
    const auto effect = [&](const ProcessResult&) {
      return Json(direct(named(observer)).run().termination);
    };
    CHECK(test({prepare, 0, effect}) == exit_with(status));
  }

  /// The commands that the masters have executed since their counters were reset, also in scripts.
  Args executed_commands() {
    std::set<std::string> commands;
    for (std::size_t i = 0; i < deployment_.masters; ++i) {
      const std::string stats = deployment_.servers[i]->command({"INFO", "commandstats"}).text;
      for (std::string_view rest = stats; !rest.empty();) {
        std::string_view line = take_field(rest, "\n");
        if (take_field(line, "_") == "cmdstat") commands.emplace(take_field(line, ":"));
      }
    }
    return {commands.begin(), commands.end()};
  }

  /// The faults for the requests of the last invocation. With several servers, the kinds that fail
  /// a whole batch are sampled. The quick run takes a few of each.
  std::vector<RequestFault> faults() {
    const bool single = deployment_.servers.size() == 1;
    // Odd, so that the sample cycles through the four kinds.
    const int stride = single ? 1 : 9;
    std::vector<RequestFault> errors;
    std::vector<RequestFault> batch_faults;
    for (const std::set<std::size_t>& servers : deployment_.targets) {
      for (const std::size_t i : without_long_series(proxy_.requests(*servers.begin()))) {
        errors.push_back({Kind::error, servers, i});
        for (const Kind kind : {Kind::close, Kind::timeout, Kind::lost_reply, Kind::loading}) {
          if (batch_faults_++ % stride == 0) batch_faults.push_back({kind, servers, i});
        }
      }
    }

    std::vector<RequestFault> all = all_or_sample(errors, single ? 4 : 1);
    for (const RequestFault& fault : all_or_sample(batch_faults, 1)) all.push_back(fault);
    return all;
  }

  static void verify(const Scenario& scenario, const ProcessResult& result, const Json& expected,
                     bool may_warn) {
    if (is_marked_incomplete(result)) return;
    const Json actual = scenario.result(result);
    const bool is_true = actual == expected || (may_warn && has_new_warning(actual, expected));
    CHECK_MESSAGE((is_true && result.termination == exit_with(scenario.status)), result.termination,
                  "; difference: ", Json::diff(expected, actual).dump(), "; stderr: ", result.err);
  }

  void test_fault(const Scenario& scenario, const RequestFault& fault, const Json& expected) {
    // On a busy machine other requests may time out as well, which the property allows.
    const Args timeout{"--connect-timeout", fault.kind == Kind::timeout ? "30ms" : "15s"};
    const ProcessResult result = proxy_.run(proxied(timeout).args(scenario.prepare()), fault);
    const std::size_t server = *fault.servers.begin();
    const Args& requests = proxy_.requests(server);
    const std::string request = fault.request < requests.size() ? requests[fault.request] : "";
    INFO("fault kind ", fault.kind, " on servers ", Json(fault.servers).dump(), " at ", request);
    const bool only_masters = server < deployment_.masters && fault.kind != Kind::timeout;
    verify(scenario, result, expected, scenario.may_warn && !only_masters);
    CHECK_MESSAGE(!contains(result.out + result.err, "denied"), result.out, result.err);
  }

  /// Returns the result without a fault.
  Json test(const Scenario& scenario) {
    const Args args = scenario.prepare();
    CAPTURE(args);
    for (std::size_t i = 0; i < deployment_.masters; ++i) deployment_.servers[i]->reset_counters();
    const ProcessResult baseline = proxy_.run(proxied(args));
    REQUIRE_MESSAGE(baseline.termination == exit_with(scenario.status), baseline.out, baseline.err);
    const Args commands = all_or_sample(executed_commands(), 1);
    const std::vector<RequestFault> all = faults();
    Json expected = scenario.result(baseline);
    REQUIRE((!commands.empty() && !all.empty() && !expected.empty()));
    for (const RequestFault& fault : all) test_fault(scenario, fault, expected);
    for (const std::string& command : commands) {
      INFO("denied: ", command);
      set_acl("-" + command);
      verify(scenario, proxy_.run(proxied(scenario.prepare())),
             command == "zrange" ? with_unknown_waiters(expected) : expected, scenario.may_warn);
    }
    set_acl("+@all");
    return expected;
  }

  const Deployment deployment_;
  FaultProxy proxy_;
  std::vector<Run> holders_;
  int names_ = 0;
  int batch_faults_ = 0;
};

void test_all(Deployment deployment) {
  FaultTest test(std::move(deployment));
  test.test_reading();
  test.test_check();
  test.test_writing();
}

Deployment deployment_of(Cluster& cluster) {
  return {{&cluster.node(0), &cluster.node(1)}, 2, {cluster.url()}, {{0}, {1}}};
}

TEST_CASE("a failed request never yields a wrong result: one server") {
  RedisServer server;
  test_all({{&server}, 1, {server.url()}, {{0}}});
}

TEST_CASE("the state of a job is unknown if only the request for its pause fails") {
  RedisServer server;
  CHECK_EXIT(redlock(server, {"job", "true"}).run(), exit_with(0));
  CHECK_EXIT(redlock(server, {"--pause", "1h", "job"}).run(), exit_with(0));
  server.del(kJobKey);  // it has a copy of the pause
  const Gateway gateway(server.port(), [](const Args& command, bool) {
    const bool reads_pause = std::ranges::contains(command, kJobPause);
    return reads_pause ? Gateway::failing_command("ERR injected") : command;
  });

  const ProcessResult result = redlock({"-r", gateway.url(), "--status", "job", "--json"}).run();
  CHECK_EXIT(result, exit_with(69));
  CHECK_MESSAGE(Json::parse(result.out)["state"] == "unknown", result.out);
}

TEST_CASE("a failed request never yields a wrong result: quorum") {
  Quorum quorum(3);
  test_all({.servers = {&quorum[0], &quorum[1], &quorum[2]},
            .masters = 3,
            .urls = {quorum[0].url(), quorum[1].url(), quorum[2].url()},
            .targets = {{0}, {1, 2}}});
}

TEST_CASE("a failed request never yields a wrong result: Sentinel") {
  SKIP_UNLESS(full_size());
  SentinelGroup group({.replicas = 1});
  test_all({.servers = {&group.server(0), &group.server(1), &group.sentinel(0), &group.sentinel(1),
                        &group.sentinel(2)},
            .masters = 1,
            .urls = {group.url()},
            .targets = {{0}, {1}, {2}, {2, 3, 4}}});
}

TEST_CASE("a failed request never yields a wrong result: Cluster") {
  SKIP_UNLESS(full_size());
  Cluster cluster(2);
  test_all(deployment_of(cluster));
}

TEST_CASE("a failed request never yields a wrong result: slot migration") {
  SKIP_UNLESS(full_size());
  Cluster cluster(2);
  FaultTest test(deployment_of(cluster));
  RedisServer& target = cluster.non_owner(kJobKey);
  cluster.begin_migration(kJobKey, target);
  cluster.migrate_key(kJobKey, target);
  test.test_output({"--status", "job", "--json"}, 75);
  test.test_output({"--list", "j*", "--json"}, 0);
}

}  // namespace
}  // namespace redlock::test::inspect_fault
