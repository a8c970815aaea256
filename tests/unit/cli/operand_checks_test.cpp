#include <doctest/doctest.h>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <sys/stat.h>

#include <string>
#include <utility>

#include "base/secrets.h"
#include "cli/option_table.h"
#include "cli/presets.h"
#include "support/base/temp_dir.h"
#include "support/base/text.h"
#include "support/program/phrases.h"
#include "unit/cli/option_driver.h"

namespace redlock::cli {
namespace {

config::Config accepted_config(const Words& args, const Variables& environment = {}) {
  variables = environment;
  const auto result = parse_options(args, fake_getenv);
  if (const auto* error = std::get_if<UsageError>(&result)) FAIL(error->message);
  return std::get<config::Config>(result);
}

/// Also checks that the message, as Log writes it, does not contain the password "hunter2".
void check_error_hint(const Words& args, const std::string& hint,
                      const Variables& environment = {}) {
  const std::string message = mask_secrets(usage_error(args, environment).message);
  CAPTURE(message);
  CAPTURE(hint);
  CHECK(test::contains(message, hint));
  CHECK(!test::contains(message, "hunter2"));
}

TEST_CASE("every action without its dashes gets a hint and remains a valid NAME") {
  for (const Option& option : all_options()) {
    if (!option.has(kAction)) continue;
    const std::string name = option.key();
    const std::string hint = test::phrase::kDidYouMean + option.name();
    check_error_hint({name}, hint);
    check_error_hint({name, "--json"}, hint);
    check_error_hint({name, "no-such-program", "--json"}, hint);
    const config::Config run = accepted_config({name, "true"});
    CHECK(run.lock.key.get() == "lock:" + name);
    REQUIRE(run.warnings.size() == 1);
    CHECK(test::contains(run.warnings[0], hint));
  }
  check_error_hint({"pause", "2h", "job"}, "--pause DURATION NAME");
  check_error_hint({"help"}, "--help");
}

TEST_CASE("an evident run causes no warning, even if NAME is that of an action") {
  for (const Words& args :
       {Words{"status", "--", "true"}, Words{"status", "-c", "true"}, Words{"check", "/bin/true"},
        Words{"check", "/missing"}, Words{"list", "ls", "/srv"}, Words{"list", "ls", "-l"},
        Words{"-n", "status", "true"}}) {
    CHECK(accepted_config(args).warnings.empty());
  }
}

TEST_CASE("a NAME that starts other programs, or is a URL, is rejected") {
  for (const char* const name :
       {"sh", "/bin/sh", "nice", "/usr/bin/ionice", "nohup", "chronic", "flock", "setsid",
        "runuser", "python3", "/srv/venv/bin/python3.13", "php8.2", "node"}) {
    check_error_hint({"--", name, "/srv/a"}, "is NAME missing");
    check_error_hint({name, "/srv/a"}, "is NAME missing");
  }
  for (const Words& args : {Words{"bash", "-c", "a"}, Words{"--", "python3", "-c", "a"},
                            Words{"--", "php", "a.php"}, Words{"nice", "true"}}) {
    check_error_hint(args, "is NAME missing");
  }
  check_error_hint({"redis://prod", "true"}, "is -r missing");
}

TEST_CASE("such a NAME is only a warning if the other operands indicate that it is intended") {
  for (const Words& args : {Words{"php", "--", "/srv/x.php"},
                            Words{"--", "php", "--", "/srv/x.php"}, Words{"php", "-c", "a"},
                            Words{"php", "/usr/bin/php", "x.php"}, Words{"node", "npm", "test"},
                            Words{"sh", "--command", "a"}, Words{"redis://prod", "--", "true"}}) {
    CAPTURE(fmt::format("{}", fmt::join(args, " ")));
    const config::Config run = accepted_config(args, {{"PATH", "/nonexistent"}});
    REQUIRE(run.warnings.size() == 1);
    CHECK(test::contains(run.warnings[0], "the lock is named"));
  }
  for (const char* const name : {"nightly", "shell", "node2", "3.1", "team/php", "/var/lock/php"}) {
    CHECK(accepted_config({"--", name, "/srv/a"}).warnings.empty());
  }
}

TEST_CASE("a repeated schedule or ID is rejected unless all its values are the same") {
  check_error_hint({"--once-for", "a", "--once-for", "b", "--once-for=b", "job", "true"},
                   "--once-for: the option is repeated");
  for (const char* const option : {"--schedule", "--once-for"}) {
    CHECK(accepted_config({option, "02:30", option, "02:30", "job", "true"}).warnings.empty());
  }
}

TEST_CASE("a calendar expression without quotes is rejected") {
  const std::pair<Words, std::string> rows[] = {
      {{"--schedule", "Mon", "02:30", "job", "--", "true"}, "Mon 02:30"},
      {{"--schedule=Mon..Fri", "02:30", "UTC", "job", "true"}, "Mon..Fri 02:30 UTC"},
      {{"--schedule", "*-*-*", "02:30", "job", "-c", "true"}, "*-*-* 02:30"},
      {{"--schedule", "Mon 02:30", "Europe/Berlin", "job", "true"}, "Mon 02:30 Europe/Berlin"},
      {{"--schedule", "1-5", "*", "*", "*", "*", "job", "true"}, "1-5 * * * *"}};
  for (const auto& [args, expression] : rows)
    check_error_hint(args, "in quotes, as in --schedule '" + expression + "'");
  for (const Words& args : {Words{"--forget", "job", "--schedule", "Mon", "02:30"},
                            Words{"--check", "--schedule", "Mon", "02:30"},
                            Words{"--schedule", "Mon", "02:30", "-q", "job", "true"}}) {
    check_error_hint(args, "'Mon 02:30'");
  }
  for (const Words& args : {Words{"--schedule", "Mon", "02:30", "--", "true"},
                            Words{"--schedule", "daily", "UTC", "-c", "true"},
                            Words{"--schedule", "daily", "web1", "true"},
                            Words{"--status", "--schedule", "daily", "UTC"}}) {
    CHECK(accepted_config(args).warnings.empty());
  }
}

TEST_CASE("a cron expression without quotes is rejected, also if the shell has expanded it") {
  const test::TempDir dir;
  for (const std::string& first : Words{"30", "*/5", "1-59/2", dir.write("notes", "")})
    check_error_hint({"--schedule", first, "2", "a", "b", "c", "job", "true"},
                     "all five fields in quotes");
}

TEST_CASE("the unit M means months, and is rejected unless that is plausible") {
  const auto check_of = [](const char* option, const char* value) {
    return Words{"--history", "job", option, value};
  };
  check_error_hint(check_of("--overdue", "15M"),
                   "--overdue: 15M is 456 days, because M means months; write 15m for minutes, "
                   "or 15months for months");
  CHECK(accepted_config(check_of("--within", "2M")).inspect.within ==
        accepted_config(check_of("--within", "2months")).inspect.within);
  for (const Words& args :
       {check_of("--overdue", "1M"), check_of("--within", "5M"), Words{"--pause", "2M", "job"},
        Words{"-w", "1M", "job", "true"}, Words{"--max-run", "1h30M", "job", "true"},
        Words{"--connect-timeout", "2M", "job", "true"},
        Words{"--schedule", "@daily", "--max-delay", "10M", "job", "true"}}) {
    check_error_hint(args, "M means months");
  }
  for (const Words& args :
       {check_of("--overdue", "15m"), check_of("--overdue", "15months"), check_of("--within", "4M"),
        Words{"--history", "--overdue", "1h", "--remind", "1M"},
        Words{"--note", "15M", "job", "true"}, Words{"-w", "1M", "-w", "1m", "job", "true"}}) {
    CHECK(accepted_config(args).warnings.empty());
  }
}

/// The result of a run with the variable REDLOCK_RUN_`rest`, as far as it counts as unknown:
/// "error", "warning" or "".
std::string effect_of_variable(const std::string& rest) {
  std::string entry = std::string(kVariablePrefix) + rest;
  char* const environment[] = {entry.data(), nullptr};
  variables = {};
  const auto result = parse_options({"job", "true"}, fake_getenv, environment);
  if (std::holds_alternative<UsageError>(result)) return "error";
  return std::get<config::Config>(result).warnings.empty() ? "" : "warning";
}

TEST_CASE("an unknown variable is an error if it resembles a setting") {
  for (const char* const rest :
       {"PREFX=a", "prefix=a", "MAXRUN=1h", "MAX_DELY=1m", "SCHEDUL=daily", "ONCE=1h", "CONF=/a",
        "TIMEOUT=5", "PASWORD=a", "PORT=6379", "HOST=db", "REDIS_PORT=6379", "URL=redis://a",
        "KEY_PREFIX=a", "CONFIG_FILE=/a"}) {
    CHECK_MESSAGE(effect_of_variable(rest) == "error", std::string(rest));
  }
  for (const char* const rest :
       {"PREFX=", "VERSION=1.0.0", "VER=1", "SHA256=5f3a", "GPG_KEY=A1", "HOME=/opt",
        "DIST=bookworm", "BIN=/opt/bin", "URL=https://a/b.tar.gz", "=1"}) {
    CHECK_MESSAGE(effect_of_variable(rest) == "warning", std::string(rest));
  }
  for (const char* const rest :
       {"SERVICE_HOST=10.0.0.1", "SERVICE_PORT=80", "SERVICE_PORT_HTTP=80",
        "PORT=tcp://10.0.0.1:80", "PORT_80_TCP=tcp://10.0.0.1:80", "PORT_80_TCP_PORT=80",
        "PORT_80_TCP_ADDR=10.0.0.1", "PORT_53_UDP_PROTO=udp", "REDIS_SERVICE_HOST=10.0.0.1",
        "REDIS_PORT=tcp://10.0.0.1:6379"}) {
    CHECK_MESSAGE(effect_of_variable(rest).empty(), std::string(rest));
  }
}

TEST_CASE("an option after NAME is an error, unless a program has that name") {
  check_error_hint({"job", "--pause", "1h"}, "--pause follows NAME 'job'");
  check_error_hint({"job", "--password=hunter2", "true"}, "options go before NAME");
  check_error_hint({"ls", "-la"}, "is NAME missing?");
  const test::TempDir dir;
  REQUIRE(::chmod(dir.write("-w", "").c_str(), 0755) == 0);
  CHECK(accepted_config({"job", "-w"}, {{"PATH", dir.path()}}).tree.command == Words{"-w"});
}

TEST_CASE("--pause with a missing or misplaced duration shows the syntax") {
  for (const Words& args :
       {Words{"--pause", "job"}, Words{"--pause", "job", "2h"}, Words{"--pause", "2h"},
        Words{"--pause", "2", "hours", "job"}, Words{"--pause", "--note", "x", "job"}}) {
    check_error_hint(args, "--pause DURATION NAME");
  }
}

TEST_CASE("a misplaced URL is reported without its password") {
  for (const std::string url : {"valkeys://:hunter2@h", "redis://h?password=hunter2"}) {
    check_error_hint({url, "job", "true"}, "-r before");
    check_error_hint({"--list", url}, "-r before");
    check_error_hint({"--check", url}, "***");
    check_error_hint({"--status", "job", url}, "***");
    check_error_hint({"status", url}, "***");
    check_error_hint({"--wait=" + url, "job", "true"}, "***");
  }
}

TEST_CASE("a connection string is rejected with the equivalent URL") {
  const std::pair<const char*, const char*> rows[] = {
      {"h:6380,password=hunter2=,ssl=True,abortConnect=False", "rediss://:PASSWORD@h:6380"},
      {"h, Password=a hunter2,hunter2, SSL=true", "rediss://:PASSWORD@h:6380"},
      {"h,user=u,password=hunter2,ssl=False,defaultDatabase=2", "redis://USER:PASSWORD@h/2"},
      {"h,user=u", "redis://USER@h"},
      {"a:1,b:2,serviceName=m", "redis+sentinel://a:1,b:2/m"},
  };
  for (const auto& [text, url] : rows) {
    check_error_hint({"-r", text, "job", "true"}, url);
    check_error_hint({"job", "true"}, url, {{"REDLOCK_RUN_REDIS", text}});
  }
}

TEST_CASE("a URL and --insecure must agree about certificate verification") {
  for (const std::string query : {"ssl_cert_reqs=none", "skip_verify=true", "verifyPeer=NONE"}) {
    check_error_hint({"-r", "rediss://h?" + query, "job", "true"}, "confirm it with --insecure");
    CHECK(accepted_config({"--insecure", "-r", "rediss://h?" + query, "job", "true"})
              .servers.tls.insecure);
  }
  const Words required{"-r", "rediss://h?ssl_cert_reqs=required", "job", "true"};
  CHECK(!accepted_config(required).servers.tls.insecure);
  check_error_hint(required, "--insecure is set", {{"REDLOCK_RUN_INSECURE", "1"}});
}

TEST_CASE("the limit of a duration is stated plainly") {
  check_error_hint({"--once-per", "31d", "job", "true"}, "31d is too long; the maximum is 30d");
  check_error_hint({"--min-hold", "inf", "job", "true"}, "inf is too long; the maximum is 30d");
  check_error_hint({"-w", "300y", "job", "true"}, "300y is too long");
  for (const std::string option : {"--kill-after", "--kill-margin", "--node-timeout"}) {
    check_error_hint({option, "inf", "job", "true"}, option + " is too long for any --ttl");
  }
}

TEST_CASE("the recommended TTL is the shortest that is accepted") {
  for (const std::string option : {"--kill-after", "--kill-margin", "--node-timeout"}) {
    for (const std::string value : {"1500ms", "20s", "1m", "1w"}) {
      const auto with_ttl = [&](int seconds) {
        return Words{option, value, "--ttl", std::to_string(seconds), "job", "true"};
      };
      const std::string message = usage_error(with_ttl(1)).message;
      const std::string remedy = "use --ttl ";
      REQUIRE(test::contains(message, remedy));
      const int ttl = std::stoi(message.substr(message.find(remedy) + remedy.size()));
      CHECK(accepted_config(with_ttl(ttl)).lock.timing.ttl == Duration::seconds(ttl));
      CHECK(usage_error(with_ttl(ttl - 1)).code == 78);
    }
  }
}

TEST_CASE("the variable of an option that belongs on the command line is a usage error") {
  for (const std::string name :
       {"SCHEDULE", "ONCE_FOR", "ATTEMPTS", "MAX_DELAY", "STATUS", "LIST", "HISTORY", "OVERDUE",
        "WITHIN", "REMIND", "BREAK", "PAUSE", "RESUME", "ACKNOWLEDGE", "FORGET", "YES", "CHECK"}) {
    const std::string variable = "REDLOCK_RUN_" + name;
    CAPTURE(variable);
    for (const Words& args : {Words{"job"}, Words{"job", "true"}}) {
      const UsageError error = usage_error(args, {{variable, "1"}});
      CHECK(error.code == 64);
      CHECK(error.message.starts_with(variable + ": not supported as a variable; unset it"));
    }

    CHECK(effect_of_variable(name + "=1").empty());
    CHECK(accepted_config({"job", "true"}, {{variable, ""}}).action == config::Action::run);
  }
}

TEST_CASE("such a variable is ignored if its option is on the command line") {
  const config::Config config =
      accepted_config({"--once-for", "v2", "job", "true"}, {{"REDLOCK_RUN_ONCE_FOR", "v1"}});
  CHECK(config.lock.occurrence.id == "v2");
}

}  // namespace
}  // namespace redlock::cli
