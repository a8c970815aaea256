// The managed services and proxies in redlock-run-servers(7), emulated by a gateway that enforces
// their documented restrictions in front of a real server.
#include <doctest/doctest.h>

#include <algorithm>
#include <memory>
#include <string>
#include <vector>

#include "support/base/temp_dir.h"
#include "support/base/text.h"
#include "support/program/lock_run.h"
#include "support/servers/gateway.h"

namespace redlock::test {
namespace {

using Command = Gateway::Command;

struct Service {
  std::string name;
  Gateway::Rule rule;
  /// Options that are expected to fail with this service.
  Command unsupported{};
};

bool is_one_of(const std::string& arg, const Command& values) {
  return std::ranges::contains(values, arg);
}

Gateway::Rule without(const Command& commands) {
  return [commands](const Command& command, bool) -> std::optional<Command> {
    if (!is_one_of(command.front(), commands)) return command;
    return Gateway::failing_command("ERR unknown command '" + command.front() + "'");
  };
}

/// Whether every Redis call in `script` specifies its key literally as KEYS[n].
bool uses_literal_keys(const std::string& script) {
  const std::string call = "call('";
  for (std::size_t at = 0; (at = script.find(call, at)) != std::string::npos;) {
    at += call.size();
    if (script.compare(at, 6, "TIME')") == 0) continue;  // takes no key
    at = script.find("', ", at);
    if (at == std::string::npos) return false;
    const std::string key = script.substr(at + 3, 6);
    const bool named = key.starts_with("KEYS[") && std::isdigit(key[5]) != 0;
    if (!named && key != "'serve") return false;  // INFO 'server' takes no key
  }
  return true;
}

/// A Tair cluster in proxy mode validates scripts before running them.
std::optional<Command> tair_rule(const Command& command, bool more) {
  const bool script = command.front() == "EVAL";
  if (script && (contains(command[1], "PUBLISH") || !uses_literal_keys(command[1]))) {
    return Gateway::failing_command(
        "ERR bad lua script for redis cluster, all the keys that the script uses should be passed "
        "using the KEYS array");
  }
  return without({"WAIT"})(command, more);
}

std::optional<Command> envoy_rule(const Command& command, bool) {
  if (is_one_of(command.front(), {"EVAL", "AUTH", "PING"})) return command;
  return Gateway::failing_command("unsupported command '" + command.front() + "'");
}

std::optional<Command> twemproxy_rule(const Command& command, bool) {
  if (is_one_of(command.front(), {"EVAL", "AUTH", "PING"})) return command;
  return std::nullopt;
}

/// KeyDB does not reply to commands pipelined after a long SCAN.
std::optional<Command> keydb_rule(const Command& command, bool more) {
  if (command.front() == "SCAN" && more) return std::nullopt;
  return command;
}

std::vector<Service> services() {
  return {
      {"ElastiCache Serverless", without({"WAIT", "ASKING"})},
      {"Redis Enterprise", without({"ROLE", "ASKING", "READWRITE", "CONFIG"})},
      {"Redis Enterprise, sharded", Gateway::use_last_hash_tag},
      {"Upstash", without({"ROLE", "ASKING", "READWRITE", "CLUSTER"})},
      {"Tair", tair_rule},
      {"KeyDB", keydb_rule},
      {"Envoy", envoy_rule, {"--list"}},
      {"twemproxy", twemproxy_rule, {"--check", "--list"}},
  };
}

/// A holder that runs until end(), and a waiter, both connected through an emulated service.
class ServiceHandoff {
 public:
  explicit ServiceHandoff(const Service& service) : gateway_(server_.port(), service.rule) {
    first_ = std::make_unique<Run>(
        job({}, {probe(), "touch", dir_.file("ready"), "await", dir_.file("go")}).start());
  }

  void start_waiter() {
    REQUIRE(wait_until([this] { return exists(dir_.file("ready")); }));
    CHECK_EXIT(job({"-n"}, {"true"}).run(), exit_with(75));
    second_ = std::make_unique<Run>(job({"-w", "10m"}, {"test", "-e", dir_.file("go")}).start());
  }

  void end() {
    CHECK(!first_->ended());
    CHECK(!second_->ended());
    touch(dir_.file("go"));
    for (const auto& run : {first_.get(), second_.get()}) {
      CHECK_EXIT(run->wait(), exit_with(0));
      CHECK(run->wait().err == "");
    }
    CHECK(only_records_left(server_));
  }

  ProcessResult query(const std::string& option) const {
    return redlock({"-r", gateway_.url(), option}).run();
  }

 private:
  Launch job(const Command& options, const Command& command) const {
    Command args{"-r", gateway_.url(), "--ttl", "4s", "-k", "400ms"};
    args.append_range(options);
    args.emplace_back("job");
    args.append_range(command);
    return redlock(args);
  }

  RedisServer server_;
  Gateway gateway_;
  TempDir dir_;
  std::unique_ptr<Run> first_;
  std::unique_ptr<Run> second_;
};

TEST_CASE("acquiring, renewing, waiting and releasing work with every emulated service") {
  const std::vector<Service> all = services();
  std::vector<std::unique_ptr<ServiceHandoff>> handoffs;
  for (const Service& service : all) handoffs.push_back(std::make_unique<ServiceHandoff>(service));
  for (const auto& one : handoffs) one->start_waiter();
  sleep_for(milliseconds(5'000));  // longer than the ttl
  for (std::size_t i = 0; i < all.size(); ++i) {
    CAPTURE(all[i].name);
    handoffs[i]->end();
    for (const char* option : {"--check", "--list"}) {
      const ProcessResult query = handoffs[i]->query(option);
      CHECK_MESSAGE((query.termination == exit_with(0)) != is_one_of(option, all[i].unsupported),
                    query.out << query.err);
    }
    CHECK(contains(handoffs[i]->query("--check").out, "OK    scripts") !=
          is_one_of("--check", all[i].unsupported));
  }
}

TEST_CASE("runs are recorded on a server that uses the last hash tag of a key") {
  for (const std::string name : {"job", "{a}job", "{a}job{b}"}) {
    CAPTURE(name);
    RedisServer server;
    const Gateway gateway(server.port(), Gateway::use_last_hash_tag);
    const auto run = [&](const Command& args) {
      return redlock({"-r", gateway.url()}).args(args).run();
    };
    CHECK_EXIT(run({name, "true"}), exit_with(0));
    CHECK_EXIT(run({"--history", name, "--within", "1h"}), exit_with(0));
    const ProcessResult all = run({"--history", "--within", "1h"});
    CHECK_EXIT(all, exit_with(0));
    CHECK(std::ranges::count(all.out, '\n') == 1);
    CHECK(run({"--list", "--json"}).out == "[]\n");
  }
}

TEST_CASE("--check tests the keys that a run uses") {
  RedisServer server;
  const Gateway sharded(server.port(), Gateway::use_last_hash_tag);
  CHECK(!contains(redlock({"-r", sharded.url(), "--check"}).run().out, "not recorded"));
  CHECK_EXIT(redlock({"-r", sharded.url(), "--slots", "2", "job", "true"}).run(), exit_with(78));
  CHECK_EXIT(redlock({"-r", sharded.url(), "--slots", "2", "--check"}).run(), exit_with(78));
  CHECK_EXIT(redlock({"-r", sharded.url(), "--slots", "2", "{job}", "true"}).run(), exit_with(0));

  const Gateway custom(server.port(), [](const Command& command, bool) {
    const auto is_history = [](const std::string& arg) { return contains(arg, ":history{"); };
    return std::ranges::any_of(command, is_history) ? Gateway::failing_command("CROSSSLOT no")
                                                    : command;
  });
  CHECK_EXIT(redlock({"-r", custom.url(), "job", "true"}).run(), exit_with(0));
  CHECK(contains(redlock({"-r", custom.url(), "--check"}).run().out, "runs are not recorded"));
}

}  // namespace
}  // namespace redlock::test
