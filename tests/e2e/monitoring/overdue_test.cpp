// --history and --status show the jobs that did not run, and --overdue reports them.
#include <doctest/doctest.h>
#include <signal.h>

#include <sstream>
#include <string>
#include <vector>

#include "e2e/once_job.h"
#include "e2e/virtual_time.h"
#include "support/network/proxy.h"
#include "support/processes/process.h"
#include "support/processes/terminal.h"
#include "support/program/phrases.h"
#include "support/runner/test_size.h"
#include "support/servers/cluster.h"
#include "support/servers/quorum.h"
#include "support/servers/sentinel_group.h"

namespace redlock::test::overdue {
namespace {

using Json = nlohmann::json;

constexpr std::int64_t kMinute = VirtualTime::kMinute;
constexpr std::int64_t kHour = VirtualTime::kHour;
constexpr std::int64_t kDay = VirtualTime::kDay;
const std::string kDaily = "30 2 * * *";

void cron(const VirtualTime& time, const std::string& name, const std::string& schedule = kDaily,
          int status = 0) {
  const std::string script = "exit " + std::to_string(status);
  CHECK_EXIT(time.run({"-q", "--schedule", schedule, name, "-c", script}), exit_with(status));
}

/// Returns once the job is running. It ends with the returned object.
Run start_long_run(const VirtualTime& time, const std::string& name,
                   const std::string& schedule = kDaily) {
  Run run = time.launch({"--ttl", "10m", "--schedule", schedule, name, "-c", "echo on; sleep 600"})
                .start();
  run.run_until([&run] { return !run.out().empty(); });
  return run;
}

std::vector<std::string> lines_in(const std::string& text) {
  std::vector<std::string> lines;
  std::istringstream stream(text);
  for (std::string line; std::getline(stream, line);) lines.push_back(line);
  return lines;
}

void check_reports_stopped_job(VirtualTime time) {
  cron(time, "backup");
  cron(time, "monthly", "30 2 7 * *");
  CHECK_EXIT(time.run({"plain", "true"}), exit_with(0));
  time.advance_to(kDay + 14 * kMinute);
  const ProcessResult late = time.run({"-q", "--history", "--overdue", "15m"});
  CHECK_EXIT(late, exit_with(0));
  CHECK(late.out + late.err == "");
  CHECK(time.history("backup")["job_state"] == "late");

  time.advance_to(kDay + 16 * kMinute);
  const ProcessResult missed = time.run({"-q", "--history", "--overdue", "15m"});
  CHECK_EXIT(missed, exit_with(1));
  CHECK(missed.out.starts_with("backup: " + phrase::kOverdueBy + "16m"));
  CHECK(contains(missed.out, "; due 2030-01-08 02:30:00; --schedule '30 2 * * *' in UTC; " +
                                 phrase::kLastRun + "2030-01-07 02:30:"));
  CHECK(lines_in(missed.out).size() == 1);
  CHECK(missed.err == "");
  CHECK_EXIT(time.run({"--history", "backup", "--overdue", "15m"}), exit_with(1));
  CHECK_EXIT(time.run({"--history", "--overdue", "1h"}), exit_with(0));
  CHECK(time.run({"--history", "m*", "--overdue", "15m"}).out ==
        "monthly: not overdue; due 2030-02-07 02:30:00\n");

  CHECK_EXIT(time.run({"--pause", "2d", "backup"}), exit_with(0));
  CHECK(time.monitor() == exit_with(1));
  CHECK_EXIT(time.run({"--acknowledge", "backup"}), exit_with(0));
  CHECK(time.monitor() == exit_with(0));
  time.advance_to(3 * kDay + kHour);
  CHECK(time.history("backup")["due"] == "2030-01-11T02:30:00Z");
}

TEST_CASE("a job that stops is reported after the tolerance, and no other job") {
  SUBCASE("one server") {
    RedisServer server;
    check_reports_stopped_job(VirtualTime(server));
  }
  SUBCASE("a quorum with a server down") {
    Quorum quorum(3);
    quorum[0].kill9();
    check_reports_stopped_job({quorum.arguments(), {&quorum[1], &quorum[2]}});
  }
  SUBCASE("Sentinel") {
    SentinelGroup group({.replicas = 1});
    check_reports_stopped_job({{"-r", group.url()}, {&group.master()}});
  }
  SUBCASE("Cluster") {
    Cluster cluster(3);
    check_reports_stopped_job(
        {{"-r", cluster.url()}, {&cluster.node(0), &cluster.node(1), &cluster.node(2)}});
  }
}

TEST_CASE("a long run is not overdue, and a hung one is after one period") {
  RedisServer server;
  VirtualTime time(server);
  const Run run = start_long_run(time, "job");
  time.advance_to(kDay + 14 * kMinute);
  CHECK(time.monitor() == exit_with(0));
  CHECK(time.history("job")["job_state"] == "running");
  time.advance_to(kDay + 16 * kMinute);
  const ProcessResult hung = time.run({"-q", "--history", "--overdue", "15m"});
  CHECK_EXIT(hung, exit_with(1));
  CHECK(contains(hung.out, "; running on "));
}

TEST_CASE("a success counts for the time at which it has ended, even if it is recorded later") {
  RedisServer server;
  Proxy network(server.port());
  VirtualTime time({"-r", network.url()}, {&server});
  const TempDir dir;
  time.advance_to(7 * kMinute);
  Run run = time.launch({"-q", "--schedule", "*/10 * * * *", "job", probe(), "touch",
                         dir.file("in"), "await", dir.file("go")})
                .start();
  run.run_until([&dir] { return exists(dir.file("in")); });

  network.refuse();
  const pid_t command = run.command();
  touch(dir.file("go"));
  REQUIRE(wait_until([command] { return !is_running(command); }));
  time.advance_to(11 * kMinute);
  network.pass();
  CHECK_EXIT(run.wait(), exit_with(0));

  time.advance_to(26 * kMinute);
  const ProcessResult result = time.run({"--history", "--overdue", "15m"});
  CHECK_EXIT(result, exit_with(1));
  CHECK_MESSAGE(contains(result.out, "; due 2030-01-07 02:40:00"), result.out);
  CHECK_EXIT(time.run({"--history", "job", "--within", "17m"}), exit_with(1));
  CHECK_EXIT(time.run({"--history", "job", "--within", "20m"}), exit_with(0));
}

TEST_CASE("a failed job stays overdue during its next run, until a rerun succeeds") {
  RedisServer server;
  VirtualTime time(server);
  cron(time, "job", kDaily, 3);
  time.advance_to(kDay);
  cron(time, "job", kDaily, 3);
  CHECK(time.history("job")["due"] == "2030-01-07T02:30:00Z");
  CHECK(time.history("job")["job_state"] == "failed");
  CHECK(contains(time.run({"--history", "--overdue", "15m"}).out,
                 ": " + phrase::kExitStatus + "3\n"));
  CHECK_EXIT(time.run({"--schedule", kDaily, "--attempts", "2", "job", "true"}), exit_with(0));
  CHECK(time.monitor() == exit_with(0));
  CHECK(time.history("job")["job_state"] == "ok");
}

TEST_CASE("a pause by pattern excuses its own times, but does not hide a job that has stopped") {
  RedisServer server;
  VirtualTime time(server);
  cron(time, "stopped");
  time.advance_to(kDay);
  cron(time, "healthy");
  time.advance_to(2 * kDay - kHour);
  CHECK_EXIT(time.run({"--pause", "inf", "*"}), exit_with(0));
  time.advance_to(2 * kDay + kHour);
  CHECK_EXIT(time.run({"--history", "healthy", "--overdue", "15m"}), exit_with(0));
  const ProcessResult check = time.run({"-q", "--history", "--overdue", "15m"});
  CHECK_EXIT(check, exit_with(1));
  CHECK(
      check.out.starts_with("stopped: " + phrase::kOverdueBy + "1d01h; due 2030-01-08 02:30:00; "));
  CHECK(check.out.ends_with(" until --resume\n"));
  CHECK(time.history("healthy")["job_state"] == "paused");
  CHECK(time.history("healthy")["next"] == nullptr);
  CHECK_EXIT(time.run({"--resume", "*"}), exit_with(0));
  CHECK(time.history("healthy")["due"] == "2030-01-10T02:30:00Z");
  CHECK_FALSE(time.history("healthy").contains("missed"));
  CHECK(time.history("stopped")["job_state"] == "missed");
}

TEST_CASE("a pause by pattern hides neither a late job nor a run that fails after it") {
  RedisServer server;
  VirtualTime time(server);
  cron(time, "late");
  time.advance_to(kDay + 10 * kMinute);
  cron(time, "waits", "30 2 7 * *");
  CHECK_EXIT(time.run({"--pause", "1m", "*"}), exit_with(0));
  time.advance_to(kDay + 20 * kMinute);
  CHECK(time.history("late")["job_state"] == "missed");

  time.advance_to(31 * kDay + kMinute);
  CHECK_EXIT(time.run({"--pause", "1m", "waits"}), exit_with(0));
  CHECK_EXIT(time.run({"--schedule", "30 2 7 * *", "waits", "true"}), exit_with(75));
  time.advance_to(31 * kDay + kHour);
  cron(time, "waits", "30 2 7 * *", 1);
  CHECK(time.history("waits")["overdue"] == true);
}

TEST_CASE("a run that fails or dies during a pause is overdue after the pause") {
  for (const std::string operand : {"job", "*"}) {
    for (const int signal : {SIGTERM, SIGKILL}) {
      for (const bool resumes : {false, true}) {
        CAPTURE(operand);
        CAPTURE(signal);
        CAPTURE(resumes);
        RedisServer server;
        VirtualTime time(server);
        cron(time, "job");
        time.advance_to(kDay);
        Run run = start_long_run(time, "job");
        CHECK_EXIT(time.run({"--pause", "30m", operand}), exit_with(0));
        run.signal(signal);
        run.wait();
        server.command({"DEL", kJobKey});  // as if the lease had expired
        time.advance_to(kDay + 20 * kMinute);
        if (resumes) CHECK_EXIT(time.run({"--resume", operand}), exit_with(0));
        time.advance_to(kDay + kHour);
        CHECK(time.monitor() == exit_with(1));
        CHECK(time.history("job")["due"] == "2030-01-08T02:30:00Z");
      }
    }
  }
}

TEST_CASE("a pause that waits for a hung server does not acknowledge a failure in the meantime") {
  Quorum quorum(3);
  VirtualTime time(quorum.arguments(), {&quorum[0], &quorum[1]});
  Run run = start_long_run(time, "job");
  quorum[2].pause();
  Run pause = time.launch({"--pause", "1m", "job"}).start();
  REQUIRE(wait_until([&quorum] {
    const std::string record = "{lock:job}:once{lock:job}:fence";
    return contains(quorum[0].get(record).value_or(""), "@pause_end ") &&
           contains(quorum[1].get(record).value_or(""), "@pause_end ");
  }));
  run.signal(SIGTERM);
  run.wait();
  CHECK_EXIT(pause.wait(), exit_with(0));
  quorum[2].kill9();
  time.advance_to(kHour);
  CHECK(time.monitor() == exit_with(1));
}

TEST_CASE("no pause acknowledges a failure, and later pauses do not revive one") {
  Quorum quorum(3);
  quorum[0].kill9();
  VirtualTime time(quorum.arguments(), {&quorum[1], &quorum[2]});
  // The lock is retained, but that run has ended.
  CHECK_EXIT(time.run({"--min-hold", "1d", "--schedule", kDaily, "job", "false"}), exit_with(1));
  time.advance_to(kHour);
  for (const char* const operand : {"*", "job"}) {
    CHECK_EXIT(time.run({"--pause", "1m", operand}), exit_with(0));
    CHECK_EXIT(time.run({"--resume", "job"}), exit_with(0));
    CHECK(time.monitor() == exit_with(1));
  }
  CHECK_EXIT(time.run({"--acknowledge", "job"}), exit_with(0));
  time.advance_to(2 * kHour);
  CHECK(time.monitor() == exit_with(0));
  CHECK_EXIT(time.run({"--pause", "1m", "*"}), exit_with(0));
  time.advance_to(3 * kHour);
  CHECK(time.monitor() == exit_with(0));
  CHECK(time.history("job")["due"] == "2030-01-08T02:30:00Z");
}

TEST_CASE("a job that is always too late to start is overdue from its second time on") {
  RedisServer server;
  VirtualTime time(server);
  for (const std::int64_t day : {0, 1, 2}) {
    time.advance_to(day * kDay + kHour);
    CHECK_EXIT(time.run({"--schedule", kDaily, "--max-delay", "1m", "job", "true"}), exit_with(75));
    CHECK(time.history("job")["due"] == "2030-01-08T02:30:00Z");
    CHECK(time.monitor() == exit_with(day == 0 ? 0 : 1));
  }
  CHECK_EXIT(time.run({"--pause", "1h", "j*"}), exit_with(0));
}

/// Runs `check` on one server, on three, and on three of which one is down.
void on_each_quorum(void (*check)(VirtualTime)) {
  SUBCASE("one server") {
    RedisServer server;
    check(VirtualTime(server));
  }
  SUBCASE("three servers") {
    Quorum quorum(3);
    check({quorum.arguments(), {&quorum[0], &quorum[1], &quorum[2]}});
  }
  SUBCASE("three servers, of which one is down") {
    Quorum quorum(3);
    quorum[0].kill9();
    check({quorum.arguments(), {&quorum[1], &quorum[2]}});
  }
}

TEST_CASE("a success without the schedule does not hide that all later runs are refused") {
  on_each_quorum([](VirtualTime time) {
    const auto refuse_all = [&time] {
      for (const char* const name : {"once", "plain"}) {
        CHECK_EXIT(time.run({"--schedule", kDaily, "--max-delay", "1m", name, "true"}),
                   exit_with(75));
      }
    };
    time.advance_to(kHour);
    refuse_all();
    time.advance_to(2 * kHour);
    CHECK_EXIT(time.run({"--once-for", "by-hand", "once", "true"}), exit_with(0));
    CHECK_EXIT(time.run({"plain", "true"}), exit_with(0));
    CHECK(time.monitor() == exit_with(0));
    for (const std::int64_t day : {1, 2, 100}) {
      CAPTURE(day);
      time.advance_to(day * kDay + kHour);
      refuse_all();
      CHECK(time.monitor() == exit_with(1));
      for (const char* const name : {"once", "plain"}) {
        CHECK(time.history(name)["overdue"] == true);
        CHECK(time.history(name)["due"] == "2030-01-08T02:30:00Z");
      }
    }
  });
}

TEST_CASE("a pause that was ended early excuses no later time, even if the job failed in it") {
  on_each_quorum([](VirtualTime time) {
    const std::string weekly = "30 2 * * 1";
    std::vector<Run> runs;
    for (const char* const name : {"by-name", "by-pattern"})
      runs.push_back(start_long_run(time, name, weekly));
    CHECK_EXIT(time.run({"--pause", "9d", "*"}), exit_with(0));
    for (Run& run : runs) {
      run.signal(SIGTERM);
      run.wait();
    }
    time.advance_to(kHour);
    CHECK_EXIT(time.run({"--resume", "by-name"}), exit_with(0));
    CHECK_EXIT(time.run({"--resume", "*"}), exit_with(0));
    CHECK(time.monitor() == exit_with(1));
    for (const char* const name : {"by-name", "by-pattern"})
      CHECK_EXIT(time.run({"--schedule", weekly, "--attempts", "2", name, "true"}), exit_with(0));
    CHECK(time.monitor() == exit_with(0));
    for (const std::int64_t day : {7, 9, 10, 15}) {
      CAPTURE(day);
      time.advance_to(day * kDay + kHour);
      CHECK(time.monitor() == exit_with(1));
      for (const char* const name : {"by-name", "by-pattern"})
        CHECK(time.history(name)["due"] == "2030-01-14T02:30:00Z");
    }
  });
}

TEST_CASE("an alarm lasts during and after a pause by pattern that refuses a run") {
  on_each_quorum([](VirtualTime time) {
    cron(time, "missed");
    cron(time, "failed");
    time.advance_to(kDay + 1);
    cron(time, "failed", kDaily, 3);
    const auto check_both_overdue = [&time] {
      const ProcessResult check = time.run({"-q", "--history", "--overdue", "15m"});
      CHECK_EXIT(check, exit_with(1));
      const std::vector<std::string> lines = lines_in(check.out);
      CHECK(lines.size() == 2);
      for (const std::string& line : lines) CHECK(contains(line, "; due 2030-01-08 02:30:00; "));
    };
    time.advance_to(kDay + kHour);
    CHECK_EXIT(time.run({"--pause", "1d", "*"}), exit_with(0));
    check_both_overdue();
    time.advance_to(2 * kDay + 1);
    for (const char* const name : {"missed", "failed"})
      CHECK_EXIT(time.run({"--schedule", kDaily, name, "true"}), exit_with(75));
    check_both_overdue();
    time.advance_to(2 * kDay + 2 * kHour);
    check_both_overdue();
  });
}

TEST_CASE("a job that is resumed early is due at its next time") {
  RedisServer server;
  VirtualTime time(server);
  cron(time, "job");
  CHECK_EXIT(time.run({"--pause", "30d1h", "job"}), exit_with(0));
  CHECK(time.history("job")["next"] == "2030-02-07T02:30:00Z");
  time.advance_to(2 * kDay + kHour);
  CHECK_EXIT(time.run({"--resume", "job"}), exit_with(0));
  CHECK(time.history("job")["due"] == "2030-01-10T02:30:00Z");
}

TEST_CASE("running the new command line once tells the monitor of a changed schedule") {
  RedisServer server;
  VirtualTime time(server);
  cron(time, "job");
  time.advance_to(kHour);
  time.run({"--schedule", "30 2 * * 1", "job", "true"});
  time.advance_to(6 * kDay);
  CHECK(time.monitor() == exit_with(0));
  CHECK(time.history("job")["due"] == "2030-01-14T02:30:00Z");
}

TEST_CASE("--history NAME and --status show the schedule, the next run and the missed times") {
  RedisServer server;
  VirtualTime time(server);
  for (const std::int64_t day : {0, 2}) {
    time.advance_to(day * kDay + 1);
    CHECK_EXIT(time.launch({"--schedule", "30 3 * * *", "job", "true"})
                   .env("CRON_TZ", "Europe/Berlin")
                   .run(),
               exit_with(0));
  }
  time.advance_to(5 * kDay + kHour);
  const std::vector<std::string> lines = lines_in(time.run({"--history", "job"}).out);
  REQUIRE(lines.size() == 7);
  CHECK(lines[3].starts_with(
      "schedule '30 3 * * *' in Europe/Berlin; next run 2030-01-13 02:30:00, in 2"));
  CHECK(lines[4] == phrase::kOverdueBy + "2d01h; due 2030-01-10 02:30:00");
  CHECK(lines[5] == "missed 3 times, from 2030-01-10 02:30:00 to 2030-01-12 02:30:00");
  CHECK(lines[6] == "missed 2030-01-08 02:30:00");
  CHECK(time.run({"--status", "job"})
            .out.ends_with("job: " + lines[4] + "\njob: " + lines[5] + "\n"));
  CHECK(contains(time.run({"--history"}).out, "\njob   missed  3d ago "));
  for (const char* const action : {"--history", "--status"}) {
    const Json job = Json::parse(time.run({"--json", action, "job"}).out);
    CHECK(job["job_state"] == "missed");
    CHECK(job["schedule"] == "30 3 * * *");
    CHECK(job["time_zone"] == "Europe/Berlin");
    CHECK(job["due"] == "2030-01-10T02:30:00Z");
    CHECK(job["next"] == "2030-01-13T02:30:00Z");
    CHECK(job["overdue"] == true);
    CHECK(job["missed"][0]["count"] == 3);
  }
}

TEST_CASE("a yearly job stays listed after its history has expired") {
  RedisServer server;
  VirtualTime time(server);
  cron(time, "yearly", "30 2 7 1 *");
  time.advance_to(364 * kDay);
  CHECK(time.monitor() == exit_with(0));
  CHECK(contains(time.run({"--history"}).out, "yearly  ok     36"));
  CHECK(time.history("yearly")["job_state"] == "ok");
  CHECK(time.history("yearly")["last_success"].get<std::string>().starts_with("2030-01-07T02:30"));
  time.advance_to(365 * kDay + kHour);
  CHECK(time.monitor() == exit_with(1));
}

TEST_CASE("the last failure is shown after later runs have displaced it") {
  for (const std::size_t servers : all_or_sample<std::size_t>({1, 3}, 1)) {
    const Quorum quorum(servers);
    const OnceJob job(quorum.arguments());
    for (const char* const script : {"exit 2", "exit 3"}) job.launch({}, script).run();
    for (int i = 0; i < 24; ++i) CHECK_EXIT(job.launch({}).run(), exit_with(0));
    const std::vector<std::string> lines = lines_in(job.manage({"--history"}).out);
    REQUIRE(lines.size() == 22);
    CHECK(lines[20].ends_with(" ok"));
    CHECK(lines[21].starts_with("last failure "));
    CHECK(job.manage({"--status"}).out.ends_with(": " + phrase::kExitStatus + "3\n"));
    CHECK(Json::parse(job.manage({"--json", "--history"}).out)["last_failure"]["exit_status"] == 3);
  }
}

TEST_CASE("no match and a job without a schedule are not reported as fine") {
  RedisServer server;
  const VirtualTime time(server);
  CHECK_EXIT(time.run({"plain", "true"}), exit_with(0));
  const ProcessResult none = time.run({"-q", "--history", "--overdue", "15m"});
  CHECK_EXIT(none, exit_with(1));
  CHECK(contains(none.err, "no runs with --schedule"));
  const ProcessResult plain = time.run({"-q", "--history", "plain", "--overdue", "15m"});
  CHECK_EXIT(plain, exit_with(78));
  CHECK(contains(plain.out, "use --within"));
  CHECK_EXIT(time.run({"-q", "--history", "plian", "--overdue", "15m"}), exit_with(1));
  CHECK(time.history("plain")["schedule"] == nullptr);
}

TEST_CASE("--overdue exits with 69 or 77 if the servers or the schedule cannot be read") {
  RedisServer server;
  const VirtualTime time(server);
  cron(time, "job");
  server.command({"ACL", "SETUSER", "narrow", "on", ">secret", "+@all", "~lock:*",
                  "~{lock:job}:fence", "~{lock:job}:waiters", "~{lock:job}:history*"});
  const auto check = [](const std::string& url, int status) {
    for (const char* const name : {"job", "*"}) {
      const ProcessResult result =
          redlock({"-r", url, "-q", "--history", name, "--overdue", "15m"}).run();
      CHECK_EXIT(result, exit_with(status));
      CHECK(result.out + result.err != "");
    }
  };
  check(server.url("narrow:secret"), 77);
  server.set(kJobRecord, "text");
  check(server.url(), 69);
  server.stop();
  check(server.url(), 69);
}

TEST_CASE("a host without the job's zone reports a stopped job, and says what it cannot compute") {
  RedisServer server;
  VirtualTime time(server);
  const TempDir no_zones;
  const auto monitor = [&] {
    return time.launch({"--history", "--overdue", "15m"}).env("TZDIR", no_zones.path()).run();
  };
  CHECK_EXIT(time.launch({"--schedule", "30 3 * * *", "job", "true"})
                 .env("CRON_TZ", "Europe/Berlin")
                 .run(),
             exit_with(0));
  CHECK_EXIT(monitor(), exit_with(0));
  time.advance_to(kDay + kHour);
  CHECK_EXIT(monitor(), exit_with(1));
  // No run has stored the time that follows this acknowledgment.
  CHECK_EXIT(time.run({"--acknowledge", "job"}), exit_with(0));
  time.advance_to(kDay + 2 * kHour);
  CHECK_EXIT(monitor(), exit_with(78));
  CHECK(contains(monitor().out,
                 "unknown time zone 'Europe/Berlin'; check the name, or install tzdata"));
}

TEST_CASE("--overdue requires --history, and excludes --within") {
  CHECK_EXIT(redlock({"--overdue", "1h", "job", "true"}).run(), exit_with(64));
  CHECK_EXIT(redlock({"--history", "--overdue", "1h", "--within", "1h"}).run(), exit_with(64));
}

TEST_CASE("--status warns about a name without runs") {
  const RedisServer server;
  const OnceJob job(server);
  const ProcessResult unknown = job.manage({"--status"});
  CHECK_EXIT(unknown, exit_with(0));
  CHECK(unknown.out == "job: free\n");
  CHECK(contains(unknown.err, "no runs are recorded under this name"));
  CHECK_EXIT(job.launch({}).run(), exit_with(0));
  CHECK(job.manage({"--status"}).err == "");
}

/// The output of --history on a terminal with 80 columns.
std::string overview(const VirtualTime& time, const std::string& no_color) {
  const Terminal terminal;
  terminal.resize(24, 80);
  Run run = time.launch({"--history"})
                .env("TERM", "xterm")
                .env("NO_COLOR", no_color)
                .on_terminal(terminal.path())
                .start();
  std::string shown;
  REQUIRE(wait_until([&] { return contains(shown += terminal.shown(), "\npoll "); }));
  CHECK_EXIT(run.wait(), exit_with(0));
  shown += terminal.shown();
  std::erase(shown, '\r');
  return shown;
}

TEST_CASE("in a pipe, the overview has the same columns, and one complete line for each job") {
  RedisServer server;
  VirtualTime time(server);
  const std::string long_name = "billing/" + std::string(100, 'x');
  time.host = "worker-" + std::string(40, 'h') + ".example.com";
  cron(time, "backup");
  cron(time, long_name, "30 2 7 * *", 1);
  cron(time, "poll", "30 2 7 * *");
  time.advance_to(2 * kDay + kHour);

  const std::vector<std::string> lines =
      lines_in(time.launch({"--history"}).env("TERM", "xterm").env("COLUMNS", "80").run().out);
  REQUIRE(lines.size() == 4);
  const auto name_cell = [&](std::string name) {
    name.resize(long_name.size() + 2, ' ');
    return name;
  };
  CHECK(lines[0] == name_cell("NAME") + "STATE   LAST RUN  TOOK  NEXT    HOST");
  CHECK(lines[1].starts_with(name_cell("backup") + "missed  2d ago "));
  CHECK(lines[2].starts_with(name_cell(long_name) + "failed  2d ago "));
  CHECK(lines[3].starts_with(name_cell("poll") + "ok      2d ago "));
  CHECK(lines[3].ends_with("  " + time.host));
}

TEST_CASE("the overview fits a terminal, and shows problems in colour") {
  RedisServer server;
  VirtualTime time(server);
  const std::string long_name = "billing/" + std::string(60, 'x');
  cron(time, "backup");
  cron(time, long_name, "30 2 7 * *", 1);
  cron(time, "invoices", "30 2 7 * *");
  std::string history = server.get("{lock:invoices}:history{}:fence").value();
  history.insert(history.find(" success ") + 9, std::string(60, 'h') + "-");
  server.set_px("{lock:invoices}:history{}:fence", history, 90 * kDay * 1000);
  time.advance_to(2 * kDay + 5 * kHour + 30 * kMinute);
  const Run running = start_long_run(time, "poll");

  const std::vector<std::string> lines = lines_in(overview(time, "1"));
  REQUIRE(lines.size() == 6);
  CHECK(lines[0] == "NAME      STATE    LAST RUN  TOOK  NEXT    HOST");
  CHECK(lines[1].starts_with("backup    missed   2d ago "));
  CHECK(contains(lines[1], "  in 18h  "));
  CHECK(lines[2] == long_name);
  CHECK(lines[3].starts_with("          failed   2d ago "));
  CHECK(contains(lines[4], "  in 28d  ..."));
  CHECK(lines[5].starts_with("poll      running  "));
  for (const std::string& line : lines) CHECK(line.size() <= 80);
  const std::string coloured = overview(time, "");
  CHECK(contains(coloured, "backup    \x1b[31mmissed\x1b[0m   2d ago"));
  CHECK(contains(coloured, "invoices  ok "));

  time.advance_to(3 * kDay + kHour);
  cron(time, "\u65e5\u672c");
  const std::string later = overview(time, "1");
  CHECK(contains(later, "\npoll      missed  19h ago   running  "));
  CHECK(contains(later, "\n\u65e5\u672c      ok  "));
}

}  // namespace
}  // namespace redlock::test::overdue
