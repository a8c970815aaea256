// Input that would give a wrong result is refused before anything runs or is stored, and similar
// input that is valid keeps working.
#include <doctest/doctest.h>
#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <map>
#include <string>
#include <vector>

#include "e2e/virtual_time.h"
#include "support/base/temp_dir.h"
#include "support/program/lock_run.h"
#include "support/program/phrases.h"
#include "support/runner/requirements.h"

namespace redlock::test::refused_input {
namespace {

using Args = std::vector<std::string>;
using Variables = std::map<std::string, std::string>;

const std::string kAllHosts = "correct all hosts between two runs";
const std::string kSecret = "hunter2";

/// A host whose configuration file names a server. Its PATH begins with a directory of programs
/// that print their own name and arguments.
struct Host {
  Host() {
    for (const char* name : {"work", "rclone", "sync", "report", "php"})
      dir.write(name, "#!/bin/sh\necho \"${0##*/}\" \"$@\"\n", 0755);
    configure("");
  }

  void configure(const std::string& more) const {
    dir.write("conf", "redis = " + server.url() + "\n" + more);
  }

  ProcessResult run(const Args& args, const Variables& variables = {}) const {
    Launch launch = redlock({"-q"});
    launch.args(args).cwd(dir.path()).env("PATH", dir.path() + ":/usr/bin:/bin");
    launch.env("REDLOCK_RUN_CONFIG", dir.file("conf"));
    for (const auto& [name, value] : variables) launch.env(name, value);
    return launch.run();
  }

  /// Expects one line that has all `parts`, and no other effect.
  void check_refused(const Args& args, const Args& parts, const Variables& variables = {},
                     int status = 64) {
    CAPTURE(args);
    server.reset_counters();
    const ProcessResult result = run(args, variables);

    CHECK_EXIT(result, exit_with(status));
    CHECK(result.out == "");
    CHECK(server.script_calls() == 0);
    CHECK_MESSAGE(result.err.find('\n') + 1 == result.err.size(), result.err);
    CHECK_MESSAGE(!contains(result.err, kSecret), result.err);
    for (const std::string& part : parts) CHECK_MESSAGE(contains(result.err, part), result.err);
    // No host can be running a line that the previous release refuses too.
    const bool concerns_other_hosts = std::ranges::contains(parts, kAllHosts);
    CHECK_MESSAGE(contains(result.err, "all hosts") == concerns_other_hosts, result.err);
  }

  /// Expects status 0, the output `out`, and no message.
  void check_accepted(const Args& args, const std::string& out,
                      const Variables& variables = {}) const {
    CAPTURE(args);
    const ProcessResult result = run(args, variables);
    CHECK_EXIT(result, exit_with(0));
    CHECK(result.out == out);
    CHECK(result.err == "");
  }

  /// Expects that the monitor and a pause work in spite of `variables` and the configuration.
  void check_administration(const Variables& variables) const {
    check_accepted({"--history", "--overdue", "15m"}, "", variables);
    check_accepted({"--pause", "1h", "scheduled"}, "", variables);
    check_accepted({"--resume", "scheduled"}, "", variables);
  }
  /// Gives the monitor a job that is never overdue within a test.
  void add_scheduled_job() const {
    check_accepted({"--schedule", "@yearly", "scheduled", "--", "true"}, "");
  }

  RedisServer server;
  const TempDir dir;
};

const Args kJob{"job", "--", "work"};

TEST_CASE_FIXTURE(Host, "there is no default server") {
  dir.write("conf", "ttl = 1m\n");
  const Args parts{"no server is named in " + dir.file("conf"), "'redis = URL'"};

  for (const Args& args :
       {kJob, Args{"--on-error", "run", "job", "--", "work"}, Args{"--pause", "1h", "job"},
        Args{"--status", "job"}, Args{"--history", "--overdue", "15m"}, Args{"--check"}})
    check_refused(args, parts, {}, 78);

  check_refused(kJob, {"REDLOCK_RUN_REDIS is empty"}, {{"REDLOCK_RUN_REDIS", ""}}, 78);
  check_accepted({"-r", server.url(), "job", "--", "work"}, "work\n");
  check_accepted(kJob, "work\n", {{"REDLOCK_RUN_REDIS", server.url()}});
}

TEST_CASE_FIXTURE(Host, "a user's file without a server is not merged with the one in /etc") {
  SKIP_UNLESS(can_unshare());
  const std::string own = dir.write("redlock-run.conf", "ttl = 1m\n");
  const char* const with_etc =
      R"(mount -t tmpfs tmpfs /etc && cp "$0" /etc/redlock-run.conf && exec "$@")";
  Args wrapper = unshare_command({"--mount"});
  wrapper.insert(wrapper.end(), {"sh", "-c", with_etc, dir.file("conf")});

  Launch launch = redlock({"job", "--", "true"});
  launch.under(wrapper).without_env("REDLOCK_RUN_CONFIG");
  const ProcessResult result = Launch(launch).env("XDG_CONFIG_HOME", dir.path()).run();
  CHECK_EXIT(result, exit_with(78));
  CHECK_MESSAGE(contains(result.err, own + ", which is read instead of /etc/redlock-run.conf"),
                result.err);
  CHECK(server.keys().empty());

  CHECK_EXIT(launch.env("XDG_CONFIG_HOME", dir.file("none")).run(), exit_with(0));
}

TEST_CASE_FIXTURE(Host, "an empty server or configuration path is refused even beside a server") {
  const std::string url = server.url();
  for (const Args& action : {kJob, Args{"--pause", "1h", "job"}}) {
    Args args{"-r", url, "--config", ""};
    args.append_range(action);
    check_refused(args, {"--config: the path is empty", "/dev/null"});
    check_refused(action, {"REDLOCK_RUN_CONFIG is empty"},
                  {{"REDLOCK_RUN_CONFIG", ""}, {"REDLOCK_RUN_REDIS", url}});
  }

  // Installed template units set this variable.
  check_accepted(kJob, "work\n", {{"REDLOCK_RUN_REDIS", ""}});

  configure("redis =\n");
  check_refused(kJob, {"conf:2: redis: the URL is missing"}, {}, 78);
}

TEST_CASE_FIXTURE(Host, "an empty prefix is refused as a variable, and valid elsewhere") {
  const Variables empty{{"REDLOCK_RUN_PREFIX", ""}};
  const Args parts{"REDLOCK_RUN_PREFIX is empty", "--prefix ''"};
  check_refused(kJob, parts, empty);
  check_refused({"--pause", "1h", "job"}, parts, empty);

  check_accepted({"--prefix", "", "job", "-c", "echo $REDLOCK_KEY"}, "job\n", empty);
  configure("prefix =\n");
  check_accepted({"job", "-c", "echo $REDLOCK_KEY"}, "job\n");

  configure("prefix = other:\n");
  check_refused(kJob, parts, empty);
}

TEST_CASE_FIXTURE(Host, "an empty variable that can weaken the lock stops only what uses it") {
  add_scheduled_job();
  for (const std::string name : {"ONCE_PER", "MIN_HOLD", "MIN_UPTIME", "KILL_MARGIN", "CGROUP"}) {
    const std::string variable = "REDLOCK_RUN_" + name;
    const Args parts{variable + " is empty", "can weaken the lock"};
    check_refused(kJob, parts, {{variable, ""}});
    check_refused({"--check"}, parts, {{variable, ""}});
    check_administration({{variable, ""}});
  }

  const Variables replicas{{"REDLOCK_RUN_WAIT_REPLICAS", ""}};
  check_refused(kJob, {"can weaken the lock"}, replicas);
  check_refused({"--pause", "1h", "job"}, {"can weaken the lock"}, replicas);
  check_accepted({"--history", "--overdue", "15m"}, "", replicas);
}

TEST_CASE_FIXTURE(Host, "the unit M is refused where minutes are more likely") {
  add_scheduled_job();
  check_refused({"--pause", "30M", "job"}, {"30M is 913 days", "M means months", "write 30m"});
  check_refused({"--history", "--overdue", "15M"}, {"write 15m for minutes"});
  check_refused({"--ttl", "5M", "job", "--", "work"}, {"write 5m for minutes"});
  check_refused(kJob, {"REDLOCK_RUN_MAX_RUN: 30M"}, {{"REDLOCK_RUN_MAX_RUN", "30M"}});

  check_accepted({"--history", "--within", "2M"}, "");
  check_accepted({"--pause", "3months", "scheduled"}, "");
  check_accepted({"--resume", "scheduled"}, "");

  configure("max-run = 30M\n");
  check_refused(kJob, {"conf:2: max-run: 30M"}, {}, 78);
  check_administration({});
}

TEST_CASE_FIXTURE(Host, "a period is refused as the ID of a run") {
  for (const std::string id : {"1h", "30m", "1h30m", "1d", "1week", "1d12h30m"}) {
    check_refused({"--once-for", id, "job", "--", "work"},
                  {"is an ID and not a period", "--once-per " + id});
  }

  for (const std::string id : {"1month", "1M", "90d", "1y", "18months", "2years", "daily", "Weekly",
                               "quarterly", "@daily"}) {
    check_refused({"--once-for", id, "job", "--", "work"},
                  {"is an ID and not a period", "use --schedule"});
    check_accepted({"--once-for", "v" + id, "job", "--", "work"}, "work\n");
  }

  for (const char* id : {"2024d", "123d", "2359h", "20270105s", "123456d", "2027y01m",
                         "1798331872s", "inf", "Monday", "02:30", "nightly", "daily-42", "@42"})
    check_accepted({"--once-for", id, "job", "--", "work"}, "work\n");
  for (const char* id : {"1.4d", "v1d", "1234567d", "000012d", "7d04d9d", "1d0002d", "5s3h", "42",
                         "1.1.1d", "2026w07", "d"})
    check_accepted({"--once-for", id, "job", "--", "work"}, "work\n");
  CHECK_EXIT(run({"--status", "job", "--once-for", "1d"}), exit_with(0));
}

TEST_CASE_FIXTURE(Host, "a variable that was not expanded is refused as the ID of a run") {
  for (const std::string id : {"$(VERSION)", "$VERSION", "${VERSION}", "$_build2", "app-$(VERSION)",
                               "$(date +%F)", "${{ github.sha }}"}) {
    check_refused({"--once-for", id, "job", "--", "work"},
                  {"a variable that was not expanded", "'" + id + "'"});
    CHECK_EXIT(run({"--status", "job", "--once-for", id}), exit_with(0));
  }

  for (const char* id : {"$2b$10$N9qo8uLOickgx2ZMRZoMye", "$y$j9T$abc", "Outer$Inner", "$5", "$"})
    check_accepted({"--once-for", id, "job", "--", "work"}, "work\n");
}

TEST_CASE_FIXTURE(Host, "two different schedules or IDs are refused") {
  const Args parts{"is repeated with different values", "separate command line"};
  check_refused({"--schedule", "0 9 * * *", "--schedule", "30 17 * * *", "job", "work"}, parts);
  check_refused({"--once-for", "password=" + kSecret, "--once-for", "b", "job", "work"}, parts);
  check_refused({"--forget", "job", "--once-for", "a", "--once-for", "b", "--yes"}, parts);

  check_accepted({"--once-for", "a", "--once-for", "a", "job", "work"}, "work\n");
}

TEST_CASE_FIXTURE(Host, "a schedule without quotes or with an offset as its zone is refused") {
  check_refused({"--schedule", "Mon", "02:30", "work"},
                {"the expression ends after 'Mon'", "--schedule 'Mon 02:30'"});
  check_refused({"--schedule", "04:30 UTC+2", "job", "--", "work"},
                {"POSIX TZ string, in which a positive offset is behind UTC", "Europe/Berlin"});

  check_accepted({"--schedule", "04:30 Europe/Berlin", "job", "--", "work"}, "work\n");
}

TEST_CASE_FIXTURE(Host, "a POSIX TZ rule is refused in a schedule, and valid in CRON_TZ") {
  const std::string rule = "CET-1CEST,M3.5.0,M10.5.0/3";
  check_refused({"--schedule", "04:30 " + rule, "job", "--", "work"},
                {"'" + rule + "' is a POSIX TZ string; ", "move the string to CRON_TZ"});

  check_accepted({"--schedule", "04:30", "job", "--", "work"}, "work\n", {{"CRON_TZ", rule}});
}

TEST_CASE_FIXTURE(Host, "a command line without NAME is refused") {
  for (const Args& args : {Args{"rclone", "sync", "a", "b"}, Args{"--", "rclone", "sync", "a", "b"},
                           Args{dir.file("rclone"), "sync", "a", "b"}, Args{"nice", "work"},
                           Args{"nice", "./work"}, Args{"bash", "-c", "work"}, Args{"sleep", "1"}})
    check_refused(args, {"is NAME missing?", "write NAME -- COMMAND"});

  for (const Args& args : {Args{"APP_KEY=" + kSecret, "work"}, Args{"APP_KEY=" + kSecret, "./work"},
                           Args{"APP_KEY=" + kSecret, "-v"}, Args{"APP_KEY=" + kSecret}})
    check_refused(args, {"is NAME missing?", "'APP_KEY=...'", "NAME -- env"});
}

TEST_CASE_FIXTURE(Host, "a NAME that is also a program or an assignment is valid in other lines") {
  const TempDir other;
  const std::string script = other.write("job", "echo script\n", 0755);

  check_accepted({"sync", "./work"}, "work\n");
  check_accepted({"sync", "--", "work"}, "work\n");
  check_accepted({"report", "report"}, "report\n");
  check_accepted({script, "sh", script}, "script\n");
  check_accepted({script, "work"}, "work\n");
  check_accepted({dir.file("work"), "sh", dir.file("work")}, "work\n");
  check_accepted({"tenant=42", "--", "work"}, "work\n");
  check_accepted({"php", "-c", "work"}, "work\n");
}

TEST_CASE_FIXTURE(Host, "a secret is neither stored nor shown") {
  const std::string url = "https://ci:" + kSecret + "@git.example.com/app";
  const std::string assignment = "PGPASSWORD=" + kSecret;

  check_refused({assignment, "./work"}, {"is NAME missing?"});
  check_refused({assignment, "--", "work"}, {"NAME contains a secret"});
  check_refused({"--once-for", url, "job", "--", "work"}, {"--once-for contains a secret"});
  for (const std::string& with_token : {"https://" + kSecret + std::string(33, 'a') + "@host/app",
                                        "https://host/app?token=" + kSecret})
    check_refused({"--once-for", with_token, "job", "--", "work"},
                  {"--once-for contains a secret"});
  check_refused({"--prefix", url, "job", "--", "work"}, {"--prefix contains a secret"});

  // An error in the schedule would be recorded in the file, under NAME.
  check_refused({"--result-file", "result", "--schedule", "never", url, "--", "work"},
                {"NAME contains a secret"});
  CHECK(!exists(dir.file("result")));
}

TEST_CASE_FIXTURE(Host, "a URL of Azure Storage with a long container is a valid name and ID") {
  for (const std::string scheme : {"wasbs", "abfss"}) {
    const std::string url = scheme + "://insights-logs-networksecuritygroupflowevent@account/x";
    check_accepted({url, "--", "work"}, "work\n");
    check_accepted({"--once-for", url, "job", "--", "work"}, "work\n");
  }
}

TEST_CASE_FIXTURE(Host, "a job whose name has a secret can still be inspected and retired") {
  const std::string name = "PGPASSWORD=" + kSecret;
  server.set_px("lock:" + name, "0123456789abcdef0123456789abcdef.1@web1:1:1+", 600'000);

  CHECK_EXIT(run({"--status", name}), exit_with(75));
  CHECK_EXIT(run({"--forget", name, "--yes"}), exit_with(0));
  CHECK(!server.exists("lock:" + name));
}

TEST_CASE_FIXTURE(Host, "a blank -c string is refused, and leaves the attempt to other hosts") {
  const auto release = [](const std::string& option, const std::string& script) {
    return Args{"--once-for", "v2", "--attempts", "1", "job", option, script};
  };
  for (const char* blank : {"", " ", "\t\r\n"}) {
    for (const std::string option : {"-c", "--command"})
      check_refused(release(option, blank), {"the string after " + option + " is empty"});
  }

  check_accepted(release("-c", "work"), "work\n");
}

TEST_CASE_FIXTURE(Host, "a variable that resembles an option stops what the option would affect") {
  add_scheduled_job();
  const Variables prefix{{"REDLOCK_RUN_PREFX", "a:"}};
  const Args parts{phrase::kUnknownVariable, phrase::kDidYouMean + "REDLOCK_RUN_PREFIX?"};
  check_refused(kJob, parts, prefix);
  check_refused({"--pause", "1h", "job"}, parts, prefix);
  check_refused(kJob, {phrase::kUnknownVariable}, {{"REDLOCK_RUN_PASWORD", kSecret}});

  const Variables delay{{"REDLOCK_RUN_MAX_DELAY", "10m"}};
  check_refused({"--schedule", "@daily", "job", "work"}, {"not supported as a variable"}, delay);
  check_administration(delay);
  check_administration({{"REDLOCK_RUN_MAX_RUM", "10m"}});
  check_refused(kJob, {"it resembles --max-delay"}, {{"REDLOCK_RUN_MAXDELAY", "10m"}});
  check_refused(kJob, {"it resembles REDLOCK_RUN_CONFIG or "}, {{"REDLOCK_RUN_CONF", "/x"}});
  check_refused({"--list"}, {"it resembles REDLOCK_RUN_CONFIG."}, {{"REDLOCK_RUN_CONF", "/x"}});
  check_refused(kJob, {"REDLOCK_RUN_MIN_HOLD or REDLOCK_RUN_MIN_UPTIME"},
                {{"REDLOCK_RUN_MIN", "1m"}});

  // Without the ID, --forget would delete the whole job.
  const Variables id{{"REDLOCK_RUN_ONCE_FOR", "v1"}};
  check_refused({"--forget", "scheduled", "--yes"}, {"not supported as a variable"}, id);
  check_administration(id);
}

TEST_CASE_FIXTURE(Host, "the variables of an image or a Kubernetes Service never stop a job") {
  check_accepted(kJob, "work\n",
                 {{"REDLOCK_RUN_VERSION", "2.0.0"},
                  {"REDLOCK_RUN_SHA256", "5f3a"},
                  {"REDLOCK_RUN_URL", "https://example.com/redlock-run.tar.gz"},
                  {"REDLOCK_RUN_PREFX", ""},
                  {"REDLOCK_RUN_PORT", "tcp://10.0.0.1:6379"},
                  {"REDLOCK_RUN_REDIS_SERVICE_HOST", "10.0.0.1"}});
}

TEST_CASE_FIXTURE(Host, "--pause refuses -w on the command line, and ignores a preset") {
  add_scheduled_job();
  check_refused({"--pause", "30m", "-w", "1m", "*"}, {"-w cannot be used with --pause", "--list"});

  configure("wait = 1m\n");
  check_administration({});
  check_administration({{"REDLOCK_RUN_WAIT", "1m"}});
}

TEST_CASE_FIXTURE(Host, "a check of several jobs refuses a --within that outlasts their history") {
  add_scheduled_job();
  const Args parts{"must be less than 90 days", "--overdue"};
  for (const char* within : {"90d", "100d", "3months"}) {
    check_refused({"--history", "--within", within}, parts);
    check_refused({"--history", "sched*", "--within", within}, parts);
    check_accepted({"--history", "scheduled", "--within", within}, "");
  }
  for (const char* within : {"89d", "inf"}) check_accepted({"--history", "--within", within}, "");
}

TEST_CASE("a check by name says unknown if the history of a known job has expired") {
  RedisServer server;
  VirtualTime time(server);
  CHECK_EXIT(time.run({"plain", "--", "true"}), exit_with(0));
  CHECK_EXIT(time.run({"--schedule", "0 0 1 */3 *", "quarterly", "--", "false"}), exit_with(1));
  time.advance_to(95 * VirtualTime::kDay);

  for (const std::string name : {"plain", "quarterly"}) {
    for (const char* within : {"100d", "inf"}) {
      const ProcessResult result = time.run({"-q", "--history", name, "--within", within});
      CHECK_EXIT(result, exit_with(69));
      CHECK(result.out.starts_with(name + ": unknown: the history has expired"));
    }
    // The last run is older than the history, so it is certainly older than this.
    CHECK_EXIT(time.run({"-q", "--history", name, "--within", "30d"}), exit_with(1));
  }
  CHECK_EXIT(time.run({"-q", "--history", "mistyped", "--within", "100d"}), exit_with(1));
}

TEST_CASE_FIXTURE(Host, "a nested run refuses a cooldown on its command line") {
  for (const std::string option : {"--once-per", "--min-hold"}) {
    const ProcessResult result = run({"job", "--", binary(), option, "1h", "job", "--", "work"});
    CHECK_EXIT(result, exit_with(64));
    CHECK(result.out == "");
    CHECK_MESSAGE(contains(result.err, option + " cannot be used in a nested run"), result.err);
  }

  check_accepted({"job", "--", binary(), "-q", "job", "--", "work"}, "work\n",
                 {{"REDLOCK_RUN_MIN_HOLD", "1h"}});
}

/// A host whose jobs have a TZ that is five hours behind the system's zone.
class OtherZone {
 public:
  OtherZone() : time_(server_) {
    const std::string start = "@" + std::to_string(VirtualTime::kStart);
    const int hhmm = std::stoi(Launch({"date", "-d", start, "+%z"}).run().out);
    system_offset_ = (hhmm / 100 * 60 + hhmm % 100) * VirtualTime::kMinute;

    const std::int64_t west = 5 * VirtualTime::kHour - system_offset_;
    zone_ = fmt::format("JOB{}{}:{:02}", west < 0 ? "-" : "", std::abs(west) / VirtualTime::kHour,
                        std::abs(west) % VirtualTime::kHour / VirtualTime::kMinute);
  }

  /// Starts the job at each of `hours`, counted from a midnight in the system's zone, and returns
  /// one letter for each: r if COMMAND has run, s if it was skipped, and E for a usage error.
  std::string start_at(const std::vector<int>& hours, const Args& options,
                       const Variables& variables = {}, std::int64_t delay_seconds = 1) {
    constexpr std::int64_t kUntilMidnight = 2 * VirtualTime::kDay - 150 * VirtualTime::kMinute;
    std::string results;
    for (const int hour : hours) {
      time_.advance_to(kUntilMidnight - system_offset_ + hour * VirtualTime::kHour + delay_seconds);
      Launch launch = time_.launch(options);
      launch.args({"job", "--", "echo", "ran"}).env("TZ", zone_);
      for (const auto& [name, value] : variables) launch.env(name, value);

      const ProcessResult result = launch.run();
      const bool is_refused = result.termination == exit_with(64);
      if (is_refused) error = result.err;
      results += is_refused ? 'E' : result.out.empty() ? 's' : 'r';
    }
    return results;
  }

  std::string error;

 private:
  RedisServer server_;
  VirtualTime time_;
  std::int64_t system_offset_ = 0;
  std::string zone_;
};

const std::vector<int> kOfficeHours{9, 10, 11, 12, 13, 14, 15, 16, 17};
const Args kHourly{"--schedule", "0 9-17 * * *"};

TEST_CASE_FIXTURE(OtherZone, "a start that TZ would make a repeat is refused") {
  CHECK(start_at(kOfficeHours, kHourly) == "rEEEErrrr");
  CHECK_MESSAGE(contains(error, "not in that of TZ"), error);
  CHECK_MESSAGE(contains(error, "set CRON_TZ=/etc/localtime for this job"), error);
  CHECK_MESSAGE(contains(error, "before redlock-run on the job's line"), error);
  CHECK_MESSAGE(contains(error, kAllHosts), error);
}

TEST_CASE_FIXTURE(OtherZone, "the advised CRON_TZ makes every start run") {
  CHECK(start_at(kOfficeHours, kHourly, {{"CRON_TZ", "/etc/localtime"}}) == "rrrrrrrrr");
}

TEST_CASE_FIXTURE(OtherZone, "a scheduler that uses TZ runs the job at every time") {
  CHECK(start_at({14, 15, 16, 17, 18, 19, 20, 21, 22}, kHourly) == "rrrrrrrrr");
}

TEST_CASE_FIXTURE(OtherZone, "a daily job with TZ runs every day") {
  CHECK(start_at({2, 26, 50}, {"--schedule", "0 2 * * *"}) == "rrr");
}

TEST_CASE_FIXTURE(OtherZone, "a run that may poll, or starts at another time, is only skipped") {
  CHECK(start_at({9, 10}, kHourly, {}, /*delay_seconds=*/90) == "rs");
  CHECK(start_at({11}, {"--schedule", "0 9-17 * * *", "--max-delay", "inf"}) == "s");
  CHECK(start_at({12}, {"--schedule", "0 9-17 * * *", "--attempts", "2"}) == "s");
}

}  // namespace
}  // namespace redlock::test::refused_input
