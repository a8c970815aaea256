#include <doctest/doctest.h>

#include <map>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "cli/options.h"
#include "support/base/text.h"
#include "support/program/phrases.h"
#include "unit/cli/option_driver.h"

namespace redlock::cli {
namespace {

UsageError option_error(Words args, const Variables& environment = {}) {
  args.insert(args.end(), {"job", "true"});
  return usage_error(args, environment);
}

using test::contains;

struct BadValue {
  const char* option;
  const char* variable;
  const char* value;
};

const BadValue kBadValues[] = {
    {"--redis", "REDLOCK_RUN_REDIS", "localhost:6379"},
    {"--redis", "REDLOCK_RUN_REDIS", "redis://"},
    {"--ttl", "REDLOCK_RUN_TTL", "-1"},
    {"--ttl", "REDLOCK_RUN_TTL", "soon"},
    {"--ttl", "REDLOCK_RUN_TTL", "99999999999999999999"},
    {"--node-timeout", "REDLOCK_RUN_NODE_TIMEOUT", "1x"},
    {"--wait", "REDLOCK_RUN_WAIT", "5 x"},
    {"--conflict-exit-code", "REDLOCK_RUN_CONFLICT_EXIT_CODE", "256"},
    {"--conflict-exit-code", "REDLOCK_RUN_CONFLICT_EXIT_CODE", "-1"},
    {"--conflict-exit-code", "REDLOCK_RUN_CONFLICT_EXIT_CODE", "7x"},
    {"--conflict-exit-code", "REDLOCK_RUN_CONFLICT_EXIT_CODE", "99999999999"},
    {"--max-run", "REDLOCK_RUN_MAX_RUN", "1h30"},
    {"--signal", "REDLOCK_RUN_SIGNAL", "TERMINATE"},
    {"--signal", "REDLOCK_RUN_SIGNAL", "0"},
    {"--kill-after", "REDLOCK_RUN_KILL_AFTER", "."},
    {"--kill-margin", "REDLOCK_RUN_KILL_MARGIN", "1.5.5"},
};

TEST_CASE("an invalid value is a usage error that names the option or variable") {
  for (const BadValue& bad : kBadValues) {
    CAPTURE(std::string(bad.option));
    CAPTURE(std::string(bad.value));
    const UsageError by_flag = option_error({bad.option, bad.value});
    CHECK(by_flag.code == 64);
    CHECK(contains(by_flag.message, bad.option));
    CHECK(!contains(by_flag.message, bad.variable));
    const UsageError by_environment = option_error({}, {{bad.variable, bad.value}});
    CHECK(by_environment.code == 64);
    CHECK(contains(by_environment.message, bad.variable));
  }
}

TEST_CASE("an empty URL, duration, number or signal is rejected") {
  for (const char* const option :
       {"--redis", "--ttl", "--node-timeout", "--wait", "--max-run", "--conflict-exit-code",
        "--signal", "--kill-after", "--kill-margin"}) {
    CAPTURE(std::string(option));
    CHECK(option_error({option, ""}).code == 64);
    CHECK(contains(option_error({option, ""}).message, option));
    CHECK(option_error({std::string(option) + "="}).code == 64);
  }
}

TEST_CASE("the variable for a flag must be a boolean") {
  for (const char* const name : {"NONBLOCK", "QUIET", "VERBOSE", "NO_FORK"}) {
    const std::string variable = "REDLOCK_RUN_" + std::string(name);
    CAPTURE(variable);
    for (const char* const value : {"maybe", "3", "-1", "TRUEISH", " 1"}) {
      const UsageError error = option_error({}, {{variable, value}});
      CHECK(error.code == 64);
      CHECK(contains(error.message, variable));
    }
  }
  CHECK(option_error({}, {{"REDLOCK_RUN_QUIET", "2"}}).code == 64);
}

TEST_CASE("-F is rejected with a reason, on the command line and in the environment") {
  for (const UsageError& error :
       {option_error({"-F"}), option_error({"--no-fork"}), option_error({"-nF"}),
        option_error({}, {{"REDLOCK_RUN_NO_FORK", "1"}})}) {
    CHECK(error.code == 64);
    CHECK(contains(error.message, "-F"));
    CHECK(contains(error.message, "renew"));
  }
}

TEST_CASE("an unknown option is reported as typed, without its value") {
  const std::pair<Words, const char*> rows[] = {
      {{"--tll", "30s"}, "--tll"},
      {{"--tll=30s"}, "--tll"},
      {{"--tll 30s"}, "--tll"},
      {{"--tll:30s"}, "--tll"},
      {{"-Z"}, "-Z"},
      {{"-nZ"}, "-Z"},
      {{"-Z5"}, "-Z"},
      {{"--no-such"}, "--no-such"},
      {{"-n", "--redi", "x"}, "--redi"},
      {{"---"}, "---"},
      {{"-t"}, "-t"},
      {{"--Ttl", "1"}, "--Ttl"},
      {{"--t"}, "--t"},
      {{"-ttl", "3"}, "-t"},
  };
  for (const auto& [args, written] : rows) {
    const std::string name = written;
    CAPTURE(name);
    const UsageError error = option_error(args);
    CHECK(error.code == 64);
    CHECK(contains(error.message, "unknown option " + name + ";"));
    CHECK(!contains(error.message, "30s"));
  }
}

TEST_CASE("only the name is shown of an option that shares an argument with its value") {
  for (const std::string option :
       {"--redis ", "--redis\t", "--redis\r\n", "--redis:", "--redis = "}) {
    for (const char* const url : {"redis://:s3cretpw=@host", "redis://h:6379?password=s3@cret"}) {
      const std::string arg = option + url;
      CAPTURE(arg);
      const UsageError before_name = usage_error({arg, "job", "true"});
      CHECK(before_name.code == 64);
      CHECK(before_name.message == "--redis and its value must be separate arguments");

      const UsageError after_name = usage_error({"job", arg, "true"});
      CHECK(after_name.code == 64);
      CHECK(after_name.message == "--redis follows NAME 'job', but options go before NAME");
    }
  }
}

TEST_CASE("an alias, a flag or -- with more text in its argument gets the advice to split it") {
  CHECK(option_error({"--timeout 5"}).message ==
        "--timeout and its value must be separate arguments");
  CHECK(option_error({"--quiet -r redis://:s3cretpw=@host"}).message ==
        "--quiet and the text after it must be separate arguments");
  CHECK(usage_error({"-- job", "true"}).message == "-- and NAME must be separate arguments");
  CHECK(usage_error({"job", "-- true"}).message == "-- and COMMAND must be separate arguments");
}

TEST_CASE("a similar option is suggested for a typo") {
  CHECK(contains(option_error({"--tll", "5"}).message, test::phrase::kDidYouMean + "--ttl?"));
  CHECK(contains(option_error({"--wiat=5"}).message, test::phrase::kDidYouMean + "--wait?"));
  CHECK(
      contains(option_error({"--maxrun", "5"}).message, test::phrase::kDidYouMean + "--max-run?"));
  CHECK(contains(option_error({"--sched"}).message, test::phrase::kDidYouMean + "--schedule?"));
  CHECK(contains(option_error({"--MAX_RUN"}).message, test::phrase::kDidYouMean + "--max-run?"));
}

TEST_CASE("no option is suggested for a different word or an ambiguous abbreviation") {
  for (const std::string name :
       {"--frobnicate", "--force", "--dry-run", "--retries", "--max-hold", "--min-delay",
        "--secure", "--unpause", "--test", "--tls", "--once", "--max"}) {
    CHECK(option_error({name}).message == "unknown option " + name + "; see --help");
  }
  CHECK(contains(option_error({"--cron"}).message, "use --schedule"));
}

TEST_CASE("the equivalent is suggested for an option of another Redis client") {
  CHECK(contains(option_error({"--host", "x"}).message, "-r redis://HOST:PORT"));
  CHECK(contains(option_error({"--password", "x"}).message, "--password-file"));
  // Cron mails its variables, and systemctl shows those of a unit.
  CHECK(!contains(option_error({"--password", "x"}).message, "REDLOCK_RUN_PASSWORD"));
  CHECK(contains(usage_error({"-h", "localhost", "job", "true"}).message, "-r redis://HOST:PORT"));
}

TEST_CASE("an alternative is suggested for an unsupported flock option") {
  for (const char* const option : {"-s", "--shared", "-ns"}) {
    const std::string message = option_error({option}).message;
    CHECK(message.starts_with("there is no shared lock; omit"));
    CHECK(!contains(message, "--slots"));
  }
  CHECK(contains(option_error({"--unlock"}).message, "--break"));
  for (const char* const option : {"-c", "--command"})
    CHECK(option_error({option, "a b"}).message.starts_with("-c goes after NAME"));
}

TEST_CASE("the descriptor form of flock is refused with a reference to the recipe") {
  for (const Words& args :
       {Words{"9"}, Words{"-n", "9"}, Words{"-u", "9"}, Words{"-x", "-w", "5", "200"}}) {
    const UsageError error = usage_error(args);
    CHECK(error.code == 64);
    CHECK(contains(error.message, "there is no descriptor form"));
    CHECK(contains(error.message, "\"Shell scripts\" in redlock-run-convert(7)"));
  }
  CHECK(!contains(usage_error({"job"}).message, "descriptor"));
}

TEST_CASE("a misplaced URL or an option with a Unicode dash is not accepted as NAME") {
  const UsageError url = usage_error({"-r", "redis://a", "redis://u:hunter2@b", "job", "true"});
  CHECK(contains(url.message, "-r before each"));
  CHECK(!contains(url.message, "hunter2"));
  for (const char* const dash : {"\xE2\x80\x93n", "\xE2\x80\x94wait", "\xE2\x88\x92q"}) {
    CHECK(contains(usage_error({dash, "job", "true"}).message, "Unicode dash"));
  }
}

TEST_CASE("a quoted prefix in the environment is rejected") {
  for (const char* const prefix : {"\"app:\"", "'app:'"}) {
    CHECK(contains(option_error({}, {{"REDLOCK_RUN_PREFIX", prefix}}).message, "without quotes"));
  }
}

TEST_CASE("an option that consumes NAME reports an invalid value, not a missing COMMAND") {
  CHECK(contains(usage_error({"-w", "job", "true"}).message, "--wait: invalid duration 'job'"));
  CHECK(contains(usage_error({"-r", "job", "true"}).message, "--redis"));
}

TEST_CASE("the error for a missing value names the option") {
  const std::pair<const char*, const char*> rows[] = {
      {"-r", "--redis"},        {"--redis", "--redis"},         {"--ttl", "--ttl"},
      {"-w", "--wait"},         {"-k", "--kill-after"},         {"-nw", "--wait"},
      {"--prefix", "--prefix"}, {"-E", "--conflict-exit-code"},
  };
  for (const auto& [written, name] : rows) {
    const std::string option = written;
    CAPTURE(option);
    const UsageError error = usage_error({option});
    CHECK(error.code == 64);
    CHECK(contains(error.message, name));
  }
}

TEST_CASE("a flag with a value is rejected") {
  for (const char* const flag :
       {"--quiet=1", "--quiet=false", "--nonblock=x", "--verbose=2", "--exclusive=0", "--no-fork=0",
        "--quiet=", "--quiet=true", "--quiet={}", "-q=1"}) {
    CAPTURE(std::string(flag));
    CHECK(option_error({flag}).code == 64);
    CHECK(contains(option_error({flag}).message, "flag"));
  }
}

TEST_CASE("a missing NAME or COMMAND is reported") {
  for (const Words& args : {Words{}, Words{"-n"}, Words{"--"}, Words{"-r", "redis://h"}}) {
    CHECK(usage_error(args).code == 64);
    CHECK(contains(usage_error(args).message, "NAME"));
  }
  for (const Words& args :
       {Words{"job"}, Words{"job", "--"}, Words{"job", ""}, Words{"job", "--", ""}}) {
    CHECK(usage_error(args).code == 64);
    CHECK(contains(usage_error(args).message, "COMMAND"));
  }
}

TEST_CASE("a ttl out of range is a usage error that names the range") {
  for (const char* const ttl : {"0", "499ms", "31d", "inf"}) {
    CAPTURE(std::string(ttl));
    const UsageError error = option_error({"--ttl", ttl});
    CHECK(error.code == 64);
    CHECK(contains(error.message, "ttl"));
    CHECK(contains(error.message, "500ms"));
  }
}

TEST_CASE("inconsistent timings are a configuration error that shows each of them") {
  const Words rows[] = {{"--node-timeout", "10s"},
                        {"--node-timeout", "inf"},
                        {"--ttl", "3s", "--node-timeout", "1s"},
                        {"-k", "20s"},
                        {"-k", "inf"},
                        {"--kill-margin", "1h"},
                        {"--ttl", "1s", "-k", "5s"}};
  for (const Words& args : rows) {
    CHECK(option_error(args).code == 78);
  }
  CHECK(contains(option_error({"--node-timeout", "10s"}).message, "--node-timeout"));
  CHECK(contains(option_error({"--node-timeout", "10s"}).message, "renewal interval of 10.0s"));
  const std::string sum = option_error({"-k", "20s"}).message;
  CAPTURE(sum);
  for (const char* const part : {"ttl of 30.0s", "--kill-after 20.0s", "--kill-margin 1.5s",
                                 "10.0s", "1.5s", "drift 302ms", "--ttl 36s"}) {
    CAPTURE(std::string(part));
    CHECK(contains(sum, part));
  }
}

TEST_CASE("a duplicate server is a configuration error, regardless of spelling") {
  const std::pair<const char*, const char*> duplicates[] = {
      {"redis://h:7", "redis://h:7"},
      {"redis://h", "redis://H.:6379/3"},
      {"redis://u:secret@h", "redis://h"},
      {"redis://127.0.0.1", "redis://localhost"},
      {"redis://[::1]:7", "redis://[0:0::1]:7"},
      {"unix:///run/r.sock", "unix:///run/r.sock?db=2"},
  };
  for (const auto& [one, two] : duplicates) {
    CAPTURE(std::string(one));
    const UsageError error = option_error({"-r", one, "-r", "redis://other", "-r", two});
    CHECK(error.code == 78);
    CHECK(contains(error.message, "once"));
    CHECK_FALSE(contains(error.message, "secret"));
    const std::string both = std::string(one) + " " + two;
    CHECK(option_error({}, {{"REDLOCK_RUN_REDIS", both.c_str()}}).code == 78);
  }
}

TEST_CASE("of several errors, the first in validation order is reported") {
  CHECK(contains(option_error({"--max-run", "x", "--ttl", "y"}).message, "--ttl"));
  CHECK(contains(usage_error({"-F", ""}).message, "-F"));
}

TEST_CASE("conflicting or invalid server options are rejected") {
  CHECK(contains(option_error({"--password-file", "/dev/null", "--password-command", "x"}).message,
                 "mutually exclusive"));
  CHECK(
      contains(option_error({"--cert", "c", "-r", "rediss://h"}).message, "must be used together"));
  CHECK(contains(option_error({"--cacert", "c"}).message, "begins with rediss"));
  for (const char* number : {"-1", "x", "", "1.5", "99999999999999999999"}) {
    CAPTURE(std::string(number));
    CHECK(
        contains(option_error({"--wait-replicas", number}).message, "expected a number from 0 to"));
  }
  const UsageError slotless = usage_error({"-r", "redis+cluster://h", "a}b", "true"});
  CHECK(slotless.code == 78);
  CHECK(contains(slotless.message, "choose another NAME"));
}

TEST_CASE("error messages never contain a password") {
  const std::string secret = "hunter2";
  const Words args[] = {
      {"-r", "redis://u:hunter2@"},
      {"-rredis://u:hunter2@h:99999"},
      {"--redis=redis://u:hunter2@h/x"},
      {"--redis=rediss://u:hunter2@h:x"},
      {"--redis=redis+sentinel://u:hunter2@h"},
      {"--redis=redis+cluster://u:hunter2@h/x"},
      {"-r", "redis://u:hunter2%zz@h"},
      {"-r", "redis://u:hun/ter2hunter2@h"},
      {"-r", "u:hunter2@h"},
      {"-r", "unix://u:hunter2@run"},
      {"-r", "redis://u:hunter2@a", "-r", "redis://u:hunter2@a/1"},
      {"--reddis", "redis://u:hunter2@h"},
      {"--reddis=redis://u:hunter2@h"},
      {"--quiet=redis://u:hunter2@h"},
      {"-r", "redis://u:hunter2@h", "--ttl", "x"},
      {"-r", "redis://u:hunter2@h", "-k", "20s"},
  };
  for (const Words& each : args) CHECK(!contains(option_error(each).message, secret));
  const Variables environments[] = {
      {{"REDLOCK_RUN_REDIS", "redis://u:hunter2@h:0"}},
      {{"REDLOCK_RUN_REDIS", "redis://u:hunter2@h redis://u:hunter2@h"}},
      {{"REDLOCK_RUN_REDIS", "redis://u:a hunter2@h"}},
      {{"REDLOCK_RUN_PASSWORD", secret}, {"REDLOCK_RUN_TTL", "x"}},
      {{"REDISCLI_AUTH", secret}, {"REDLOCK_RUN_REDIS", "h"}},
  };
  for (const Variables& each : environments) {
    CHECK(!contains(option_error({}, each).message, secret));
  }
}

}  // namespace
}  // namespace redlock::cli
