// A run with an occurrence reports its failure, and a try in a terminal takes no mail.
#include <doctest/doctest.h>

#include <csignal>
#include <cstdint>
#include <string>
#include <vector>

#include "e2e/monitoring/cron_mails.h"
#include "e2e/once_job.h"
#include "support/processes/terminal.h"

namespace redlock::test::remind {
namespace {

const Args kFailsHourly{"-q", "--schedule", "30 * * * *", "job", "-c", "exit 3"};

/// What `args` show on a terminal. `script` is for sh, and has the command line as "$@".
std::string shown_on_terminal(const VirtualTime& time, const Args& args,
                              const std::string& script = R"("$@")") {
  const Terminal terminal;
  Run run = time.launch(args)
                .under({"sh", "-c", script + "; echo end", "sh"})
                .on_terminal(terminal.path())
                .start();
  std::string shown;
  REQUIRE(wait_until([&] { return (shown += terminal.shown()).ends_with("end\r\n"); }));
  return shown;
}

TEST_CASE("a job that fails two times in three is reported every 12 hours, by one of its hosts") {
  Quorum quorum(3);
  VirtualTime time = time_of(quorum);
  std::vector<std::int64_t> mailed;
  // The runs of two hours, then some just before and after the end of the quiet period.
  std::vector<std::int64_t> minutes;
  for (std::int64_t minute = 0; minute < 120; minute += 5) minutes.push_back(minute);
  minutes.insert(minutes.end(), {715, 720 + 5, 720 + 10, 720 + 15});

  for (std::size_t i = 0; i < minutes.size(); ++i) {
    time.advance_to(minutes[i] * kMinute + 1);
    time.host = i % 2 == 0 ? "web1" : "web2";
    const int status = i % 3 == 2 ? 0 : 3;
    const ProcessResult result =
        time.run({"-q", "--schedule", kFiveMinutes, "job", "-c", "exit " + std::to_string(status)});
    CHECK_EXIT(result, exit_with(status));
    if (result.err.empty()) continue;

    mailed.push_back(minutes[i]);
    check_one_mail({result.err}, {"' " + phrase::kHasFailed + "3, and no attempt is left"});
  }
  CHECK(mailed == std::vector<std::int64_t>{0, 725});
  CHECK_FALSE(contains(time.run({"--history", "job"}).out, "skipped"));
}

/// What a run with -q prints for a job that fails.
std::string report_of(const VirtualTime& time, const Args& options, const std::string& name) {
  const ProcessResult result = time.run(Args{"-q"} + options + Args{name, "-c", "exit 3"});
  CHECK_EXIT(result, exit_with(3));
  return result.err;
}

TEST_CASE("only a scheduled line with neither -w nor --max-delay is told what a retry needs") {
  RedisServer server;
  const VirtualTime time(server);
  const Args retried{"--schedule", "30 2 * * *", "--attempts", "2"};
  const std::string first = phrase::kHasFailed + "3 in attempt 1; ";

  check_one_mail({report_of(time, retried, "bare")},
                 {first + "a retry needs -w on another host, or a later start; -q reports"});
  check_one_mail({report_of(time, retried + Args{"-w", "30m"}, "waits")}, {first + "-q reports"});
  check_one_mail({report_of(time, retried + Args{"--max-delay", "1h"}, "limited")},
                 {first + "-q reports"});
  check_one_mail({report_of(time, {"--once-for", "v1", "--attempts", "inf"}, "deploy")},
                 {first + "-q reports"});
  CHECK(report_of(time, {}, "plain") == "");
}

TEST_CASE("with -q, a failed ID is reported by its only attempt, and not by later polls") {
  RedisServer server;
  VirtualTime time(server);
  check_one_mail({report_of(time, {"--once-for", "v1"}, "job")}, {"3, and no attempt is left"});

  for (const std::int64_t later : {kMinute, 2 * kDay})
    CHECK(mails_at(time, later, 75, {"-q", "--once-for", "v1", "job", "true"}) == Mails{});
}

TEST_CASE("after its first attempt, an ID that keeps failing is reported every 12 hours") {
  RedisServer server;
  VirtualTime time(server);
  std::vector<std::int64_t> mailed;
  for (std::int64_t hour = 0; hour < 24; ++hour) {
    time.advance_to(hour * (kHour + kMinute));
    const std::string report =
        report_of(time, {"--once-for", "2030-01-07", "--attempts", "inf"}, "daily");
    if (report.empty()) continue;
    check_one_mail({report}, {"3 in attempt " + std::to_string(hour + 1) + "; -q reports"});
    mailed.push_back(hour);
  }
  CHECK(mailed == std::vector<std::int64_t>{0, 1, 13});
}

TEST_CASE("a first failure that was repaired does not hide a time that both hosts have lost") {
  for (const std::size_t servers : {1U, 3U}) {
    for (const bool has_queue : {true, false}) {
      CAPTURE(servers);
      CAPTURE(has_queue);
      Quorum quorum(servers);
      VirtualTime time = time_of(quorum);
      for (std::size_t i = 0; i < servers && !has_queue; ++i)
        quorum[i].command({"ACL", "SETUSER", "default", "-@sortedset", "-@pubsub"});
      const Args line{"--schedule", "30 2,6 * * *", "--attempts", "3", "-w", "30m"};

      check_one_mail({report_of(time, line, "job")}, {"3 in attempt 1; -q reports"});
      CHECK(time.run(line + Args{"-q", "job", "true"}).err == "");

      time.advance_to(4 * kHour + 1);
      CHECK(report_of(time, line, "job") == "");
      check_one_mail({report_of(time, line, "job")},
                     {"'2030-01-07T06:30' " + phrase::kHasFailed + "3 in attempt 2; -q reports"});
    }
  }
}

TEST_CASE("the report of a failure is the same if other work waits for the lock") {
  RedisServer server;
  const VirtualTime time(server);
  Pipe input;
  Run failing = start_job(time, {"--schedule", "30 2 * * *", "--attempts", "3"}, input,
                          "echo on; cat; exit 3");
  Run deployment = time.launch({"-w", "1m", "job", "true"}).start();
  deployment.run_until([&server] { return server.info("stats", "pubsub_channels") == "1"; });

  input.writer.reset();
  check_one_mail({failing.wait().err}, {"3 in attempt 1; a retry needs -w on another host"});
  CHECK_EXIT(deployment.wait(), exit_with(0));
}

TEST_CASE("an attempt that fails after --max-delay is the last, and no repaired one hides it") {
  RedisServer server;
  VirtualTime time(server);
  const Args line{"--schedule", "30 * * * *", "--attempts", "3", "--max-delay", "10m"};
  check_one_mail({report_of(time, line, "job")}, {"3 in attempt 1; "});
  CHECK(time.run(line + Args{"-q", "job", "true"}).err == "");

  time.advance_to(kHour + 10 * kMinute - 4);
  const ProcessResult result = time.run(line + Args{"-q", "job", "-c", "sleep 5; exit 3"});
  CHECK_EXIT(result, exit_with(3));
  check_one_mail({result.err}, {"3, and no attempt is left, because --max-delay has passed; "});
}

TEST_CASE("a failure that a poll or a later start repairs does not hide a last attempt") {
  RedisServer server;
  VirtualTime time(server);
  Args line{"--schedule", "30 * * * *", "--attempts", "2"};
  SUBCASE("a later start") {}
  SUBCASE("a poll") {
    line = line + Args{"--max-delay", "inf"};
  }

  check_one_mail({report_of(time, line, "job")}, {"3 in attempt 1; "});
  CHECK(time.run(line + Args{"-q", "job", "true"}).err == "");

  time.advance_to(kHour);
  CHECK(report_of(time, line, "job") == "");
  check_one_mail({report_of(time, line, "job")}, {"no attempt is left"});
}

TEST_CASE("a failed deployment does not hide a failure of the scheduled job") {
  for (const char* const attempts : {"1", "2"}) {
    CAPTURE(attempts);
    RedisServer server;
    const VirtualTime time(server);
    for (const Args& line : {Args{"--once-for", "v1"}, Args{"--schedule", "30 2 * * *"}})
      check_one_mail({report_of(time, line + Args{"--attempts", attempts}, "job")},
                     {phrase::kHasFailed});
  }
}

TEST_CASE("a command that is killed is reported every time, and only for that") {
  RedisServer server;
  VirtualTime time(server);
  for (const std::int64_t hour : {0, 1}) {
    time.advance_to(hour * kHour + 1);
    const ProcessResult result =
        time.run({"-q", "--schedule", "30 * * * *", "job", "-c", "kill -9 $$"});
    check_one_mail({result.err}, {"COMMAND was terminated by SIGKILL"});
  }
}

TEST_CASE("a failure after a forwarded signal is not reported a second time") {
  RedisServer server;
  const VirtualTime time(server);
  const Pipe input;
  Run run = start_job(time, {"--schedule", kFiveMinutes}, input,
                      "trap 'exit 3' TERM; echo on; while :; do read -r line; done");
  run.signal(SIGTERM);
  CHECK_EXIT(run.wait(), exit_with(3));
  check_one_mail({run.wait().err}, {"after a forwarded SIGTERM"});
}

TEST_CASE("a failure on a terminal does not suppress the mail for the next one") {
  RedisServer server;
  VirtualTime time(server);
  CHECK(contains(shown_on_terminal(time, kFailsHourly), phrase::kHasFailed));
  time.advance_to(kHour + 1);
  CHECK(contains(time.run(kFailsHourly).err, phrase::kHasFailed));
  time.advance_to(2 * kHour + 1);
  CHECK(time.run(kFailsHourly).err == "");
}

TEST_CASE("on a terminal, --remind does not wait for a server") {
  const ReservedPort port;
  const Terminal terminal;
  const Launch check =
      redlock(Args{"-r", "redis://127.0.0.1:" + std::to_string(port.number())} + kCheck);
  CHECK_EXIT(Launch(check).on_terminal(terminal.path()).run(), exit_with(69));
}

TEST_CASE("on a terminal, --remind prints every problem and stores nothing") {
  RedisServer server;
  VirtualTime time(server);
  cron(time, "job", "30 2 * * *", 1);
  time.advance_to(kHour);
  const std::vector<std::string> keys = server.keys();
  const auto record = server.get(kJobRecord);
  const std::string alarm = "job: " + phrase::kOverdueBy;

  for (const char* const script : {R"("$@")", R"("$@" 2>&1 | cat)", R"("$@" < /dev/null | cat)",
                                   R"("$@" < /dev/null 2> /dev/null)"}) {
    CAPTURE(script);
    const std::string shown = shown_on_terminal(time, kCheck, script);
    CHECK(shown.starts_with(alarm));
    CHECK(lines_of(shown).size() == 2);
  }
  CHECK(server.keys() == keys);
  CHECK(server.get(kJobRecord) == record);

  check_one_mail(mails_at(time, kHour + kMinute, 1), {alarm, kNoState});
  CHECK(shown_on_terminal(time, kCheck).starts_with(alarm));
}

}  // namespace
}  // namespace redlock::test::remind
