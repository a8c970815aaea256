#include <doctest/doctest.h>
#include <signal.h>

#include <algorithm>
#include <cstddef>
#include <filesystem>
#include <map>
#include <sstream>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "cli/options.h"
#include "support/base/text.h"
#include "unit/cli/option_driver.h"

namespace redlock::cli {
namespace {

using Outcome = std::variant<config::Config, Information, UsageError>;

Outcome outcome(const Words& args, const Variables& environment = {}) {
  variables = environment;
  return parse_options(args, fake_getenv);
}

/// Appends a NAME and a COMMAND.
Words with_job(Words args) {
  args.insert(args.end(), {"job", "true"});
  return args;
}

/// Fails the test if `args` are rejected.
config::Config parse_valid(const Words& args, const Variables& environment = {}) {
  const Outcome result = outcome(args, environment);
  const auto* error = std::get_if<UsageError>(&result);
  REQUIRE_MESSAGE(error == nullptr, error->message);
  REQUIRE(std::holds_alternative<config::Config>(result));
  return std::get<config::Config>(result);
}

config::Config set(const Words& args, const Variables& environment = {}) {
  return parse_valid(with_job(args), environment);
}

using test::contains;

TEST_CASE("without options everything has its documented default") {
  const config::Config options = parse_valid({"job", "true"});
  CHECK(options.lock.name.get() == "job");
  CHECK(options.lock.key.get() == "lock:job");
  REQUIRE(options.servers.urls.size() == 1);
  CHECK(options.servers.urls[0].user.empty());
  CHECK(!options.servers.urls[0].password);
  CHECK(options.lock.timing.ttl == Duration::seconds(30));
  CHECK(options.lock.timing.renew_interval == Duration::seconds(10));
  CHECK(options.lock.timing.node_timeout == Duration::milliseconds(1500));
  CHECK(options.lock.timing.kill_after == Duration::seconds(5));
  CHECK(options.lock.timing.kill_margin == Duration::milliseconds(1500));
  CHECK(options.lock.wait == Duration());
  CHECK(options.output.held_code == 75);
  CHECK(!options.tree.kill_after_given);
  CHECK(options.tree.stop_signal == SIGTERM);
  CHECK(options.tree.max_run.is_infinite());
  CHECK(options.tree.leftover == core::Leftover::wait);
  CHECK(options.tree.group == config::Group::automatic);
  CHECK(options.tree.notify == config::Notify::self);
  CHECK(options.tree.cgroup == "off");
  CHECK(options.output.log_level == LogLevel::warning);
  CHECK(options.tree.command == Words{"true"});
}

TEST_CASE("option values are read from the command line") {
  CHECK(set({"-r", "redis://h:1"}).servers.urls[0].display() == "h:1");
  CHECK(set({"-rredis://h:1"}).servers.urls[0].display() == "h:1");
  CHECK(set({"--redis", "redis://h:1"}).servers.urls[0].display() == "h:1");
  CHECK(set({"--redis=redis://h:1"}).servers.urls[0].display() == "h:1");
  CHECK(set({"--prefix", "p/"}).lock.key.get() == "p/job");
  CHECK(set({"--prefix="}).lock.key.get() == "job");
  CHECK(set({"--prefix", ""}).lock.key.get() == "job");
  CHECK(set({"--ttl", "1m"}).lock.timing.ttl == Duration::seconds(60));
  CHECK(set({"--ttl=500ms"}).lock.timing.ttl == Duration::milliseconds(500));
  CHECK(set({"--node-timeout", "1s"}).lock.timing.node_timeout == Duration::seconds(1));
  CHECK(set({"-w", "5"}).lock.wait == Duration::seconds(5));
  CHECK(set({"-w5"}).lock.wait == Duration::seconds(5));
  CHECK(set({"--wait=inf"}).lock.wait.is_infinite());
  CHECK(set({"-E", "0"}).output.held_code == 0);
  CHECK(set({"--conflict-exit-code", "255"}).output.held_code == 255);
  CHECK(set({"--max-run", "2h"}).tree.max_run == Duration::seconds(7200));
  CHECK(set({"--max-run", "0"}).tree.max_run.is_infinite());
  CHECK(set({"--signal", "INT"}).tree.stop_signal == SIGINT);
  CHECK(set({"-k", "0"}).lock.timing.kill_after == Duration());
  CHECK(set({"-k", "0"}).tree.kill_after_given);
  CHECK(set({"--kill-after=2s"}).lock.timing.kill_after == Duration::seconds(2));
  CHECK(set({"--kill-margin", "3s"}).lock.timing.kill_margin == Duration::seconds(3));
}

TEST_CASE("option values are read from the environment") {
  const std::pair<const char*, const char*> rows[] = {
      {"REDIS", "redis://h:1"}, {"PREFIX", "p/"},  {"TTL", "1m"},
      {"NODE_TIMEOUT", "1s"},   {"WAIT", "5"},     {"CONFLICT_EXIT_CODE", "9"},
      {"MAX_RUN", "2h"},        {"SIGNAL", "INT"}, {"KILL_AFTER", "2s"},
      {"KILL_MARGIN", "3s"}};
  Variables environment;
  for (const auto& [name, value] : rows) environment["REDLOCK_RUN_" + std::string(name)] = value;
  const config::Config options = set({}, environment);
  CHECK(options.servers.urls[0].display() == "h:1");
  CHECK(options.lock.key.get() == "p/job");
  CHECK(options.lock.timing.ttl == Duration::seconds(60));
  CHECK(options.lock.timing.node_timeout == Duration::seconds(1));
  CHECK(options.lock.wait == Duration::seconds(5));
  CHECK(options.output.held_code == 9);
  CHECK(options.tree.max_run == Duration::seconds(7200));
  CHECK(options.tree.stop_signal == SIGINT);
  CHECK(options.lock.timing.kill_after == Duration::seconds(2));
  CHECK(options.tree.kill_after_given);
  CHECK(options.lock.timing.kill_margin == Duration::seconds(3));
}

TEST_CASE("several servers can be given with repeated options or in one variable") {
  const auto names = [](const config::Config& options) {
    Words all;
    for (const redis::Url& server : options.servers.urls) all.push_back(server.display());
    return all;
  };
  const Words three = {"a:6379", "b:6379", "c:7"};
  CHECK(names(set({"-r", "redis://a", "--redis=redis://b", "-rredis://c:7"})) == three);
  CHECK(names(set({}, {{"REDLOCK_RUN_REDIS", " redis://a  redis://b redis://c:7 "}})) == three);
  CHECK(names(set({"-r", "redis://x"}, {{"REDLOCK_RUN_REDIS", "redis://a redis://b"}})) ==
        Words{"x:6379"});
  CHECK(set({"-r", "redis://:p1@a", "-r", "redis://b"}, {{"REDISCLI_AUTH", "p2"}})
            .servers.urls[1]
            .password == "p2");
}

TEST_CASE("--min-uptime defaults to the TTL with three or more servers") {
  const Words two = {"-r", "redis://a", "-r", "redis://b"};
  Words three = two;
  three.insert(three.end(), {"-r", "redis://c", "--ttl", "20s"});
  CHECK(set({}).lock.min_uptime == Duration());
  CHECK(set(two).lock.min_uptime == Duration());
  CHECK(set(three).lock.min_uptime == Duration::seconds(20));
  CHECK(set({"--min-uptime", "3s"}).lock.min_uptime == Duration::seconds(3));
  CHECK(set({}, {{"REDLOCK_RUN_MIN_UPTIME", "1m"}}).lock.min_uptime == Duration::seconds(60));
  three.insert(three.end(), {"--min-uptime", "0"});
  CHECK(set(three).lock.min_uptime == Duration());
}

TEST_CASE("the command line overrides the environment, and the last occurrence wins") {
  const Variables environment = {{"REDLOCK_RUN_REDIS", "redis://h1 redis://h2"},
                                 {"REDLOCK_RUN_PREFIX", "env:"},
                                 {"REDLOCK_RUN_TTL", "garbage"},
                                 {"REDLOCK_RUN_WAIT", "7"},
                                 {"REDLOCK_RUN_CONFLICT_EXIT_CODE", "7"},
                                 {"REDLOCK_RUN_SIGNAL", "INT"}};
  const config::Config options =
      set({"-r", "redis://flag", "--prefix", "flag:", "--ttl", "60", "-w", "1", "-w", "2", "-E",
           "9", "--signal", "USR1", "--signal", "USR2"},
          environment);
  CHECK(options.servers.urls[0].display() == "flag:6379");
  CHECK(options.lock.key.get() == "flag:job");
  CHECK(options.lock.timing.ttl == Duration::seconds(60));
  CHECK(options.lock.wait == Duration::seconds(2));
  CHECK(options.output.held_code == 9);
  CHECK(options.tree.stop_signal == SIGUSR2);
  CHECK(set({"-r", "redis://h", "--ttl", "60"}, environment).lock.key.get() == "env:job");
}

TEST_CASE("an empty variable is treated as unset") {
  for (const char* const name : {"TTL", "WAIT", "CONFLICT_EXIT_CODE", "SIGNAL", "MAX_RUN",
                                 "NONBLOCK", "QUIET", "VERBOSE", "NO_FORK"}) {
    CAPTURE(std::string(name));
    const config::Config options = set({}, {{"REDLOCK_RUN_" + std::string(name), ""}});
    CHECK(options.servers.urls.size() == 1);
    CHECK(options.lock.timing.ttl == Duration::seconds(30));
    CHECK(options.output.log_level == LogLevel::warning);
  }
}

TEST_CASE("-v and -q set the log level, on the command line and in the environment") {
  const std::string verbose = "REDLOCK_RUN_VERBOSE";
  const std::string quiet = "REDLOCK_RUN_QUIET";
  CHECK(set({"-v"}).output.log_level == LogLevel::info);
  CHECK(set({"--verbose"}).output.log_level == LogLevel::info);
  CHECK(set({"-vv"}).output.log_level == LogLevel::debug);
  CHECK(set({"-v", "-v", "-v"}).output.log_level == LogLevel::debug);
  CHECK(set({"-q"}).output.log_level == LogLevel::error);
  CHECK(set({"--quiet"}).output.log_level == LogLevel::error);
  CHECK(set({"-v"}, {{quiet, "1"}}).output.log_level == LogLevel::info);
  CHECK(set({}, {{verbose, "1"}}).output.log_level == LogLevel::info);
  CHECK(set({}, {{verbose, "2"}}).output.log_level == LogLevel::debug);
  CHECK(set({"-v"}, {{verbose, "2"}}).output.log_level == LogLevel::info);
  for (const char* const on : {"1", "true", "yes", "on"}) {
    CHECK(set({}, {{quiet, on}}).output.log_level == LogLevel::error);
  }
  for (const char* const off : {"0", "false", "no", "off"}) {
    CHECK(set({}, {{quiet, off}}).output.log_level == LogLevel::warning);
    CHECK(set({}, {{verbose, off}}).output.log_level == LogLevel::warning);
  }
}

TEST_CASE("-n and -w conflict only if they have the same origin") {
  const std::string nonblock = "REDLOCK_RUN_NONBLOCK";
  const std::string wait = "REDLOCK_RUN_WAIT";
  CHECK(set({"-n"}).lock.wait == Duration());
  CHECK(set({"--nonblock"}).lock.wait == Duration());
  CHECK(set({"-n", "-w", "0"}).lock.wait == Duration());
  CHECK(set({"-n"}, {{wait, "5"}}).lock.wait == Duration());
  CHECK(set({"-w", "5"}, {{nonblock, "1"}}).lock.wait == Duration::seconds(5));
  CHECK(set({"-w", "5"}, {{nonblock, "0"}}).lock.wait == Duration::seconds(5));
  CHECK(set({}, {{nonblock, "1"}}).lock.wait == Duration());
  CHECK(set({}, {{nonblock, "1"}, {wait, "0"}}).lock.wait == Duration());
  for (const auto& [args, environment] :
       std::vector<std::pair<Words, Variables>>{{{"-n", "-w", "5"}, {}},
                                                {{"-w5", "-n"}, {}},
                                                {{"-nw", "inf"}, {}},
                                                {{}, {{nonblock, "1"}, {wait, "5"}}}}) {
    const UsageError error = usage_error(with_job(args), environment);
    CHECK(error.code == 64);
    CHECK(contains(error.message, "-n"));
    CHECK(contains(error.message, "-w"));
  }
}

TEST_CASE("brackets and special characters in values are preserved") {
  CHECK(set({"--prefix", "[x]"}).lock.key.get() == "[x]job");
  CHECK(set({"--prefix=[a,b]"}).lock.key.get() == "[a,b]job");
  CHECK(set({"--prefix", "-n"}).lock.key.get() == "-njob");
  CHECK(set({"--prefix", "--"}).lock.key.get() == "--job");
  CHECK(set({"--prefix", "{}"}).lock.key.get() == "{}job");
  CHECK(set({"--prefix", "a\nb\xff"}).lock.key.get() == "a\nb\xffjob");
  CHECK(set({"--prefix", "0", "--prefix", "1"}).lock.key.get() == "1job");
  CHECK(set({"-r", "redis://[::1]:6379"}).servers.urls[0].display() == "[::1]:6379");
  CHECK(set({}, {{"REDLOCK_RUN_REDIS", "redis://[::1]:7"}}).servers.urls[0].display() == "[::1]:7");
}

TEST_CASE("NAME is any text of 1 to 1024 bytes") {
  for (const std::string& name :
       {std::string("-"), std::string("a b"), std::string("/etc/x"), std::string("%n{}*[0-9]"),
        std::string("n\xc3\xa4ghtly"), std::string("\xff\x01"), std::string(1024, 'x')}) {
    CAPTURE(std::string(name));
    const config::Config options = parse_valid({name, "true"});
    CHECK(options.lock.name.get() == name);
    CHECK(options.lock.key.get() == "lock:" + name);
  }
  CHECK(parse_valid({"--", "-n", "true"}).lock.name.get() == "-n");
  CHECK(parse_valid({"redis://prod", "--", "true"}).lock.name.get() == "redis://prod");
  CHECK(usage_error({"", "true"}).code == 64);
  CHECK(contains(usage_error({"", "true"}).message, "NAME"));
  CHECK(usage_error({std::string(1025, 'x'), "true"}).code == 64);
  CHECK(contains(usage_error({std::string(1025, 'x'), "true"}).message, "1024"));
}

TEST_CASE("a NAME that could collide with an auxiliary key is rejected") {
  CHECK(usage_error({"{a}:fence", "true"}).code == 64);
  CHECK(usage_error({"{a}:waiters", "true"}).code == 64);
  CHECK(usage_error({"--prefix", "{a}", "x:fence", "true"}).code == 64);
  CHECK(parse_valid({"a:fence", "true"}).lock.key.get() == "lock:a:fence");
}

TEST_CASE("COMMAND is preserved byte for byte after one optional --") {
  CHECK(parse_valid({"job", "--", "true"}).tree.command == Words{"true"});
  CHECK(parse_valid({"job", "--", "--", "x"}).tree.command == Words{"--", "x"});
  const Words odd = {"printf", "[0-9]", "--bogus", "", "--", "-n", "--ttl", "\xff\n"};
  Words args = {"-q", "job"};
  args.append_range(odd);
  CHECK(parse_valid(args).tree.command == odd);
  CHECK(parse_valid(args).lock.timing.ttl == Duration::seconds(30));
  CHECK(parse_valid({"job", "--", "-c", "x"}).tree.command == Words{"-c", "x"});
}

TEST_CASE("-c runs its argument with $SHELL, or with /bin/sh by default") {
  CHECK(parse_valid({"job", "-c", "echo $X"}).tree.command == Words{"/bin/sh", "-c", "echo $X"});
  CHECK(parse_valid({"job", "-c", "x"}, {{"SHELL", "/bin/zsh"}}).tree.command ==
        Words{"/bin/zsh", "-c", "x"});
  CHECK(parse_valid({"job", "-c", "x"}, {{"SHELL", ""}}).tree.command ==
        Words{"/bin/sh", "-c", "x"});
  // Typical for service accounts.
  CHECK(parse_valid({"job", "-c", "x"}, {{"SHELL", "/usr/sbin/nologin"}}).tree.command ==
        Words{"/bin/sh", "-c", "x"});
  for (const Words& args :
       {Words{"job", "-c"}, Words{"job", "-c", ""}, Words{"job", "-c", "a", "b"}}) {
    CHECK(usage_error(args).code == 64);
    CHECK(contains(usage_error(args).message, "-c"));
  }
}

TEST_CASE("report paths are relative to the initial working directory") {
  const std::string here = std::filesystem::current_path().string();
  CHECK(parse_valid({"--result-file", "r.json", "job", "true"}).output.result_file ==
        here + "/r.json");
  CHECK(parse_valid({"--metrics-file", "/m.prom", "job", "true"}).output.metrics_file == "/m.prom");
}

TEST_CASE("flock's flags are accepted without effect") {
  for (const char* const flag : {"-x", "-e", "--exclusive", "-o", "--close", "-xo"}) {
    CAPTURE(std::string(flag));
    CHECK(set({flag}).tree.command == Words{"true"});
  }
}

TEST_CASE("flock's option names are accepted as aliases") {
  CHECK(set({"--timeout", "5"}).lock.wait == Duration::seconds(5));
  CHECK(set({"--nb"}).lock.wait == Duration());
  CHECK(set({"--nonblocking"}).lock.wait == Duration());
  CHECK(parse_valid({"job", "--command", "a && b"}).tree.command ==
        Words{"/bin/sh", "-c", "a && b"});
}

TEST_CASE("enclosing quotes and a trailing CR are stripped from variables") {
  const config::Config options = set({}, {{"REDLOCK_RUN_REDIS", "\"redis://a redis://b\"\r"},
                                          {"REDLOCK_RUN_TTL", "'10s'"},
                                          {"REDLOCK_RUN_PASSWORD", "pw\r"}});
  CHECK(options.servers.urls.size() == 2);
  CHECK(options.lock.timing.ttl == Duration::seconds(10));
  CHECK(options.servers.urls[0].password == "pw");
}

TEST_CASE("a password from the environment applies to URLs without one") {
  const Variables both = {{"REDLOCK_RUN_PASSWORD", "ours"}, {"REDISCLI_AUTH", "theirs"}};
  CHECK(set({}, both).servers.urls[0].password == "ours");
  CHECK(set({}, {{"REDISCLI_AUTH", "theirs"}}).servers.urls[0].password == "theirs");
  CHECK(set({}, {{"REDLOCK_RUN_PASSWORD", ""}, {"REDISCLI_AUTH", "t"}}).servers.urls[0].password ==
        "t");
  CHECK(set({"-r", "redis://:url@h"}, both).servers.urls[0].password == "url");
  const redis::Url named = set({"-r", "redis://user@h"}, both).servers.urls[0];
  CHECK(named.user == "user");
  CHECK(named.password == "ours");
  CHECK(!set({}, {{"REDLOCK_RUN_PASSWORD", ""}}).servers.urls[0].password);
}

TEST_CASE("the help and version options need no other arguments") {
  const std::vector<std::pair<Words, Information>> all = {
      {{"--help"}, Information::long_help},
      {{"-n", "--help", "job", "true"}, Information::long_help},
      {{"--bogus", "-5", "--help", "--ttl"}, Information::long_help},
      {{"-V", "--help"}, Information::version},
      {{"--status", "job", "-h"}, Information::short_help},
      {{"-h"}, Information::short_help},
      {{"-V"}, Information::version},
      {{"--version"}, Information::version}};
  for (const auto& [args, wanted] : all) {
    CAPTURE(args);
    const Outcome result = outcome(args);
    REQUIRE(std::holds_alternative<Information>(result));
    CHECK(std::get<Information>(result) == wanted);
  }
  // After NAME, they are arguments of COMMAND.
  CHECK(parse_valid({"job", "true", "--help"}).tree.command == Words{"true", "--help"});
}

TEST_CASE("the supervision options accept their documented choices") {
  CHECK(set({"--leftover", "kill"}).tree.leftover == core::Leftover::kill);
  CHECK(set({"--leftover", "release"}).tree.leftover == core::Leftover::release);
  CHECK(set({"--leftover", "wait"}).tree.leftover == core::Leftover::wait);
  CHECK(set({"--pgrp", "share"}).tree.group == config::Group::share);
  CHECK(set({"--pgrp=own"}).tree.group == config::Group::own);
  CHECK(set({"--pgrp", "auto"}).tree.group == config::Group::automatic);
  CHECK(set({"--notify", "child"}).tree.notify == config::Notify::child);
  CHECK(set({}, {{"REDLOCK_RUN_NOTIFY", "off"}}).tree.notify == config::Notify::off);
  CHECK(set({"--cgroup", "auto"}).tree.cgroup == "auto");
  CHECK(set({"--cgroup", "/sys/fs/cgroup/jobs"}).tree.cgroup == "/sys/fs/cgroup/jobs");
}

TEST_CASE("the error for an invalid choice lists the valid ones") {
  const std::pair<std::string, std::string> cases[] = {{"--leftover", "wait, kill, release"},
                                                       {"--pgrp", "auto, share, own"},
                                                       {"--notify", "self, child, off"}};
  for (const auto& [option, words] : cases) {
    CAPTURE(option);
    const UsageError error = usage_error(with_job({option, "bogus"}));
    CHECK(error.code == 64);
    CHECK(contains(error.message, option));
    CHECK(contains(error.message, "'bogus'"));
    CHECK(contains(error.message, words));
  }
  CHECK(usage_error(with_job({"--cgroup", ""})).code == 64);
}

TEST_CASE("the user and password options apply to URLs without credentials") {
  const config::Config options = set({"--user", "cron", "--password-command", "token", "-r",
                                      "redis://a", "-r", "redis://ann@b", "-r", "redis://:pw@c"},
                                     {{"REDLOCK_RUN_PASSWORD", "not this"}});
  CHECK(options.servers.urls[0].user == "cron");
  CHECK(!options.servers.urls[0].password);
  CHECK(options.servers.urls[0].password_changes);
  CHECK(options.servers.urls[1].user == "ann");
  CHECK(options.servers.urls[1].password_changes);
  CHECK(options.servers.urls[2].user == "cron");
  CHECK(options.servers.urls[2].password == "pw");
  CHECK(!options.servers.urls[2].password_changes);
  CHECK(options.servers.password.command == "token");
}

TEST_CASE("TLS options are read from the command line and the environment") {
  const config::Config options =
      set({"-r", "rediss://h", "--cacert", "./ca", "--cert", "./c", "--key", "./k"},
          {{"REDLOCK_RUN_SNI", "name"}, {"REDLOCK_RUN_INSECURE", "1"}});
  CHECK(options.servers.tls.ca_file == "./ca");
  CHECK(options.servers.tls.certificate == "./c");
  CHECK(options.servers.tls.key == "./k");
  CHECK(options.servers.tls.server_name == "name");
  CHECK(options.servers.tls.insecure);
  // A preset needs no TLS server, because it may be intended for other invocations.
  CHECK(set({"-r", "redis://h"}, {{"REDLOCK_RUN_CACERT", "ca"}}).servers.tls.ca_file == "ca");
}

TEST_CASE("--wait-replicas and the Sentinel credentials are parsed") {
  const config::Config options = set({"--wait-replicas", "2", "--sentinel-user", "watch"},
                                     {{"REDLOCK_RUN_SENTINEL_PASSWORD", "pw"}});
  CHECK(options.servers.wait_replicas == 2);
  CHECK(options.servers.sentinel.user == "watch");
  CHECK(options.servers.sentinel.password == "pw");
  CHECK(set({}).servers.wait_replicas == 0);
}

}  // namespace
}  // namespace redlock::cli
