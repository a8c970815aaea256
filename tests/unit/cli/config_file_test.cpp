#include <doctest/doctest.h>
#include <unistd.h>

#include <map>
#include <string>
#include <variant>
#include <vector>

#include "base/text.h"
#include "cli/options.h"
#include "cli/presets.h"
#include "support/base/temp_dir.h"
#include "support/base/text.h"
#include "support/program/phrases.h"
#include "unit/cli/option_driver.h"

namespace redlock::cli {
namespace {

struct Fixture {
  test::TempDir dir;

  Fixture() { variables = {{"XDG_CONFIG_HOME", dir.path()}}; }
  ~Fixture() { variables.clear(); }
  Fixture(const Fixture&) = delete;
  Fixture& operator=(const Fixture&) = delete;

  /// Adds a server to a `text` that mentions none.
  std::variant<config::Config, Information, UsageError> parse(const std::string& text,
                                                              Words args = {}) {
    const bool has_server = test::contains(ascii_lower(text), "redis");
    dir.write("redlock-run.conf", has_server ? text : text + "\n" + kServerLine);
    args.insert(args.end(), {"job", "true"});
    return parse_options(args, fake_getenv);
  }
  config::Config options(const std::string& text, const Words& args = {}) {
    const auto result = parse(text, args);
    if (const auto* error = std::get_if<UsageError>(&result)) FAIL(error->message);
    return std::get<config::Config>(result);
  }
  std::string usage_error(const std::string& text) {
    const auto result = parse(text);
    REQUIRE(std::holds_alternative<UsageError>(result));
    CHECK(std::get<UsageError>(result).code == 78);
    return std::get<UsageError>(result).message;
  }
};

TEST_CASE_FIXTURE(Fixture, "options are read from the configuration file") {
  const config::Config options = this->options(
      "\xEF\xBB\xBF# all hosts\n\n  ttl = 10s  \nredis=redis://a redis://b:1\r\nredis = redis://c\n"
      "prefix = x = y\nverbose = 2\nwait=5\n");
  CHECK(options.lock.timing.ttl == Duration::seconds(10));
  CHECK(options.servers.urls.size() == 3);
  CHECK(options.lock.prefix == "x = y");
  CHECK(options.output.log_level == LogLevel::debug);
  CHECK(options.lock.wait == Duration::seconds(5));
}

TEST_CASE_FIXTURE(Fixture, "line endings, whitespace, quotes and key spelling are normalized") {
  const char* const files[] = {
      "ttl = 10s\nmax-run = 1h\nredis = redis://a\n",
      "ttl = 10s\r\nmax-run = 1h\r\nredis = redis://a\r\n",
      "ttl = 10s\rmax-run = 1h\rredis = redis://a\r",
      "\xEF\xBB\xBFttl=10s\n\n\tmax-run\t= 1h \nredis\xC2\xA0=\xC2\xA0redis://a\xC2\xA0",
      "\u3000ttl\u3000=\u300010s\u202F\nmax-run = 1h\nredis = redis://a\n",
      "TTL = 10s\nMax_Run = 1h\nRedis = redis://a\n",
      "export REDLOCK_RUN_TTL=10s\nREDLOCK_RUN_MAX_RUN='1h'\nREDLOCK_RUN_REDIS=\"redis://a\"\n",
      "--ttl = \"10s\"\n--max-run = 1h\n# redis = redis://b\n--redis = 'redis://a'\n",
  };
  for (const char* const file : files) {
    CAPTURE(std::string(file));
    const config::Config options = this->options(file);
    CHECK(options.lock.timing.ttl == Duration::seconds(10));
    CHECK(options.tree.max_run == Duration::seconds(3600));
    REQUIRE(options.servers.urls.size() == 1);
    CHECK(options.servers.urls[0].endpoints[0].host == "a");
  }
}

TEST_CASE_FIXTURE(Fixture, "an invalid file is reported with the cause") {
  const std::string path = dir.file("redlock-run.conf");
  CHECK(usage_error(std::string("\xFF\xFEt\0t\0l\0=\0"
                                "5\0",
                                12))
            .ends_with("save it as UTF-8"));
  CHECK(usage_error("ttl = 5s\nresult-file = /a  # ours\n")
            .starts_with(path + ":2: result-file: '#' may be part of the path"));
  CHECK(usage_error("config = x\n").ends_with("a configuration file cannot include another"));
  CHECK(usage_error("timeout = 5\n").ends_with(test::phrase::kDidYouMean + "wait?"));
  CHECK(usage_error("host = x\n").ends_with("; use redis = redis://HOST:PORT"));
}

TEST_CASE_FIXTURE(Fixture, "a trailing comment is removed where it is unambiguous") {
  const config::Config options = this->options(
      "ttl = 10s  # comment\nwait = 1 min\t#it's long\nslots = 2 ; two\nquiet = yes # cron\n"
      "redis = redis://a redis://b # ask ops@example.com\nuser = a#b # c\ncgroup = auto # a/b\n"
      "result-file = \"/a # b\" # \"c\"\n");
  CHECK(options.lock.timing.ttl == Duration::seconds(10));
  CHECK(options.lock.wait == Duration::seconds(60));
  CHECK(options.lock.slot_keys.size() == 2);
  CHECK(options.output.log_level == LogLevel::error);
  REQUIRE(options.servers.urls.size() == 2);
  CHECK(options.servers.urls[0].user == "a#b");
  CHECK(options.tree.cgroup == "auto");
  CHECK(options.output.result_file == "/a # b");
  for (const std::string urls : {"# none", "redis://a ; redis://b", "redis://u:1 #2@h"}) {
    CHECK(usage_error("redis = " + urls).contains(":1: redis: "));
  }
}

TEST_CASE_FIXTURE(Fixture, "the file cannot select or confirm an action") {
  for (const std::string key : {"pause", "resume", "acknowledge", "forget", "break", "yes"}) {
    CHECK(usage_error(key + " = 1").ends_with("valid only on the command line"));
  }
}

TEST_CASE_FIXTURE(Fixture, "a password command may contain quotes and #") {
  const std::string command = "printf '%s' \"a #b\"";
  CHECK(options("password-command = " + command + "\n").servers.password.command == command);
  const std::string quoted = "\"/opt/my tools/password\"";
  CHECK(options("password-command = " + quoted + "\n").servers.password.command == quoted);
}

TEST_CASE_FIXTURE(Fixture, "a file name may contain #, and a prefix a Unicode dash") {
  CHECK(options("result-file = /srv/job #1.json\n").output.result_file == "/srv/job #1.json");
  CHECK(options("prefix = a\xE2\x80\x93z:\n").lock.prefix == "a\xE2\x80\x93z:");
}

TEST_CASE_FIXTURE(Fixture, "white space around a prefix is trimmed, and within it is kept") {
  CHECK(options("prefix =\u00A0a\u3000b:\u00A0\t\r\n").lock.prefix == "a\u3000b:");
  CHECK(options("prefix =\u3000app:\u202F\n").lock.prefix == "app:");
}

TEST_CASE_FIXTURE(Fixture, "the command line overrides the environment, which overrides the file") {
  const std::string file = "ttl = 10s\nquiet = 1\nwait = 5\n";
  CHECK(options(file).output.log_level == LogLevel::error);
  variables["REDLOCK_RUN_TTL"] = "20s";
  CHECK(options(file).lock.timing.ttl == Duration::seconds(20));
  CHECK(options(file, {"--ttl", "40s"}).lock.timing.ttl == Duration::seconds(40));
  CHECK(options(file, {"-v"}).output.log_level == LogLevel::info);
  CHECK(options(file, {"-n"}).lock.wait == Duration());
  variables["REDLOCK_RUN_NONBLOCK"] = "1";
  CHECK(options(file).lock.wait == Duration());
}

TEST_CASE_FIXTURE(Fixture, "an error in the file has status 78 and names the file and line") {
  const std::string path = dir.file("redlock-run.conf");
  CHECK(usage_error("\nttl = soon\n").starts_with(path + ":2: ttl: invalid duration ("));
  CHECK(usage_error("ttll = 5\n") ==
        path + ":1: unknown configuration key; " + test::phrase::kDidYouMean + "ttl?");
  CHECK(usage_error("ttl 5\n") == path + ":1: syntax error; expected key = value");
  CHECK(usage_error("redis = localhost\n").starts_with(path + ":1: redis: "));
  CHECK(usage_error("prefix = \"app:\"\n").contains("without quotes"));
  CHECK(usage_error("prefix = app: # ours\n").contains("lines of their own"));
  CHECK(usage_error("password = x\n").ends_with(":PASSWORD@HOST, or password-file = FILE"));
  CHECK(usage_error("status = 1\n").starts_with(path + ":1: unknown configuration key"));
}

TEST_CASE_FIXTURE(Fixture, "an empty server is rejected in any spelling, even beside another") {
  const std::string path = dir.file("redlock-run.conf");
  for (const std::string empty : {"", " \t", "\xC2\xA0", "\"\"", "' '", "\"\" # unset"}) {
    CAPTURE(empty);
    const std::string line = "redis =" + empty + "\n";
    const std::string cause = ": redis: the URL is missing";
    CHECK(usage_error(line).starts_with(path + ":1" + cause));
    CHECK(usage_error("redis = redis://a\n" + line).starts_with(path + ":2" + cause));
    CHECK(usage_error("export REDLOCK_RUN_REDIS=" + empty).starts_with(path + ":1" + cause));
    CHECK(options(line, {"-r", "redis://a"}).servers.urls.size() == 1);
  }
}

TEST_CASE_FIXTURE(Fixture, "a variable is also empty if it has only quotes or a CR") {
  const auto error_with = [this](const std::string& name, const char* value) {
    variables = {{"XDG_CONFIG_HOME", dir.path()}, {"REDLOCK_RUN_" + name, value}};
    return std::get<UsageError>(parse("")).message;
  };
  CHECK(test::contains(error_with("CONFIG", "\"\""), "the path is empty"));
  CHECK(test::contains(error_with("CONFIG", "\r"), "the path is empty"));
  CHECK(test::contains(error_with("REDIS", "''"), "the URL is missing"));
  CHECK(test::contains(error_with("PREFIX", "\r"), "REDLOCK_RUN_PREFIX is empty"));
}

TEST_CASE_FIXTURE(Fixture, "an empty variable is valid if the file has a value, or none matters") {
  variables = {{"XDG_CONFIG_HOME", dir.path()},
               {"REDLOCK_RUN_REDIS", ""},
               {"REDLOCK_RUN_ONCE_PER", ""},
               {"REDLOCK_RUN_WAIT", ""}};
  CHECK(options("redis = redis://a\nonce-per = 1h\n").warnings.empty());
}

TEST_CASE_FIXTURE(Fixture, "an explicit file must exist and replaces the default file") {
  const std::string named = dir.write("named", "ttl = 7s\n" + kServerLine);
  CHECK(options("wait = 5\nttl = 9s\n", {"--config", named}).lock.timing.ttl ==
        Duration::seconds(7));
  CHECK(options("wait = 5\n", {"--config", named}).lock.wait == Duration());
  for (const std::string& path : {dir.file("missing"), dir.path()}) {
    variables["REDLOCK_RUN_CONFIG"] = path;
    CHECK(usage_error("").starts_with("cannot read " + path + ": "));
  }
}

TEST_CASE_FIXTURE(Fixture, "a dangling symlink is reported as an unreadable file") {
  REQUIRE(::symlink("nowhere", dir.file("redlock-run.conf").c_str()) == 0);
  const auto result = parse_options({"job", "true"}, fake_getenv);
  REQUIRE(std::holds_alternative<UsageError>(result));
  CHECK(std::get<UsageError>(result).code == 78);
}

TEST_CASE_FIXTURE(Fixture, "--json from any origin applies to errors in other options") {
  CHECK(!std::get<UsageError>(parse("ttl = x\n")).json);
  CHECK(std::get<UsageError>(parse("ttl = x\njson = 1\n")).json);
  CHECK(std::get<UsageError>(parse("malformed\n", {"--json"})).json);
  variables["REDLOCK_RUN_JSON"] = "1";
  CHECK(std::get<UsageError>(parse("malformed\n")).json);
}

TEST_CASE("the default locations are searched in order") {
  const test::TempDir home;
  CHECK(find_default_config(nullptr, home.path().c_str()).find(home.path()) == std::string::npos);
  const test::TempDir config_home;
  const std::string file = config_home.write("redlock-run.conf", "");
  CHECK(find_default_config(config_home.path().c_str(), home.path().c_str()) == file);
  CHECK(find_default_config("relative", nullptr).find("relative") == std::string::npos);
}

}  // namespace
}  // namespace redlock::cli
