// One problem causes one mail, and another one in each interval: --remind limits the reports of a
// check, and the runs of a job limit their own. A mail is any output of a cron line.
#include <doctest/doctest.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <ctime>
#include <map>
#include <nlohmann/json.hpp>
#include <string>
#include <thread>
#include <vector>

#include "e2e/monitoring/cron_mails.h"
#include "support/program/phrases.h"
#include "support/runner/test_size.h"
#include "support/servers/cluster.h"
#include "support/servers/quorum.h"
#include "support/servers/sentinel_group.h"

namespace redlock::test::remind {
namespace {

const std::string kDaily = "30 2 * * *";
const std::string kMonthly = "30 2 7 * *";
const std::string kCannotStore = "cannot store the state of --remind, so every check prints this: ";
const std::string kStillQuorum = "; the other servers still form a quorum";

void check_failed_monthly_job(VirtualTime time) {
  cron(time, "monthly", kMonthly, 1);
  cron(time, "yearly", "30 2 7 1 *");
  CHECK(mails_at(time, 5 * kMinute, 0) == Mails{"redlock-run: " + kNoState + "2 jobs\n"});
  std::vector<std::int64_t> mailed;
  const std::int64_t interval = full_or_quick(1, 4) * kHour;
  for (std::int64_t now = 20 * kMinute; now < kDay + kHour; now += interval) {
    const Mails mails = mails_at(time, now, 1);
    if (mails.empty()) continue;
    check_one_mail(mails, {"monthly: " + phrase::kOverdueBy});
    mailed.push_back(now / kHour);
  }
  CHECK(mailed == std::vector<std::int64_t>{0, 12, 24});
  CHECK_EXIT(time.run({"--schedule", kMonthly, "--attempts", "2", "monthly", "true"}),
             exit_with(0));
  CHECK(mails_at(time, 2 * kDay, 0) == Mails{});
}

TEST_CASE("a failed monthly job causes two mails a day, from the checks of all hosts together") {
  SUBCASE("one server") {
    RedisServer server;
    check_failed_monthly_job(VirtualTime(server));
  }
  SUBCASE("a quorum") {
    Quorum quorum(3);
    check_failed_monthly_job(time_of(quorum));
  }
  SUBCASE("Sentinel") {
    SentinelGroup group({.replicas = 1});
    check_failed_monthly_job({{"-r", group.url()}, {&group.master()}});
  }
  SUBCASE("Cluster") {
    Cluster cluster(3);
    check_failed_monthly_job(
        {{"-r", cluster.url()}, {&cluster.node(0), &cluster.node(1), &cluster.node(2)}});
  }
}

TEST_CASE("--within and a check by name remind in the same way") {
  for (const Args& check : {Args{"--within", "1d"}, Args{"job", "--within", "1d"},
                            Args{"job", "--overdue", "15m"}, Args{"j*", "--overdue", "15m"}}) {
    CAPTURE(check);
    const Args line = Args{"-q", "--history"} + check + Args{"--remind", "12h"};
    const std::string problem =
        check.back() == "1d" ? "job: no success in the last 1d" : "job: " + phrase::kOverdueBy;
    RedisServer server;
    VirtualTime time(server);
    cron(time, "job", kDaily);
    check_one_mail(mails_at(time, kMinute, 0, line), {kNoState + "1 job"});
    check_one_mail(mails_at(time, kDay + kHour, 1, line), {problem});
    CHECK(mails_at(time, kDay + 12 * kHour + 45 * kMinute, 1, line) == Mails{});
    check_one_mail(mails_at(time, kDay + 13 * kHour, 1, line), {problem});
  }
}

TEST_CASE("a check of a name that has never run reminds of it, and creates no job") {
  RedisServer server;
  VirtualTime time(server);
  const Args line{"-q", "--history", "typo", "--overdue", "15m", "--remind", "12h"};
  const std::string unknown_name = time.run({"-q", "--resume", "typo"}).err;
  CHECK(unknown_name != "");
  check_one_mail(mails_at(time, 0, 1, line), {"typo: no runs recorded", kNoState});
  CHECK(mails_at(time, kHour, 1, line) == Mails{});
  check_one_mail(mails_at(time, 12 * kHour, 1, line), {"typo: no runs recorded"});
  CHECK(time.run({"--json", "--history"}).out == "[]\n");
  CHECK(time.run({"--json", "--list"}).out == "[]\n");
  CHECK_EXIT(time.run({"--pause", "1h", "*"}), exit_with(1));
  CHECK(time.run({"-q", "--resume", "typo"}).err == unknown_name);
}

TEST_CASE("of several checks that start at the same instant, exactly one prints each problem") {
  for (const std::size_t servers : all_or_sample<std::size_t>({1, 3}, 1)) {
    CAPTURE(servers);
    Quorum quorum(servers);
    VirtualTime time = time_of(quorum);
    for (const char* const name : {"a", "b", "c"}) cron(time, name, kMonthly, 1);
    for (int round = 0; round < full_or_quick(20, 5); ++round) {
      CAPTURE(round);
      time.advance_to(kHour + 13 * kHour * round);
      std::vector<Run> checks;
      for (int i = 0; i < 2; ++i) checks.push_back(time.launch(kCheck).start());
      std::string out;
      std::string err;
      for (Run& check : checks) {
        CHECK_EXIT(check.wait(), exit_with(1));
        out += check.wait().out;
        err += check.wait().err;
      }
      std::string names;
      for (const std::string& line : lines_of(out)) names += line[0];
      std::ranges::sort(names);
      CHECK(names == "abc");
      CHECK(err == (round == 0 ? "redlock-run: " + kNoState + "3 jobs\n" : ""));
    }
  }
}

TEST_CASE("each failure of an hourly job that fails every other time is a new problem") {
  for (const Args& check : {Args{"--overdue", "15m"}, Args{"--within", "75m"}}) {
    CAPTURE(check);
    const Args line = Args{"-q", "--history"} + check + Args{"--remind", "12h"};
    RedisServer server;
    VirtualTime time(server);
    cron(time, "job", "30 * * * *");
    install_check(time, line);
    for (const std::int64_t hour : {kHour, 3 * kHour, 5 * kHour}) {
      time.advance_to(hour);
      cron(time, "job", "30 * * * *", 1);
      CHECK(mails_at(time, hour + 5 * kMinute, 0, line) == Mails{});
      check_one_mail(mails_at(time, hour + 20 * kMinute, 1, line),
                     {": " + phrase::kExitStatus + "1"});
      CHECK(mails_at(time, hour + 35 * kMinute, 1, line) == Mails{});
      // No check sees the job between its success and its next failure.
      time.advance_to(hour + kHour);
      cron(time, "job", "30 * * * *");
    }
  }
}

TEST_CASE("further failures without a success are the same problem") {
  RedisServer server;
  VirtualTime time(server);
  cron(time, "job", kFiveMinutes, 1);
  install_check(time);
  std::size_t mails = 0;
  // There are more failures than the history and the occurrence record keep.
  for (std::int64_t now = 20 * kMinute; now < 8 * kHour; now += 5 * kMinute) {
    time.advance_to(now);
    cron(time, "job", kFiveMinutes, 1);
    if (is_full_size() || now % kHour == 20 * kMinute) {
      mails += mails_at(time, now + kMinute, 1).size();
    }
  }
  CHECK(mails == 1);
}

TEST_CASE("checks with different command lines do not take each other's mail") {
  RedisServer server;
  VirtualTime time(server);
  cron(time, "job", kMonthly, 1);
  const std::vector<Args> checks{{"--overdue", "15m", "--remind", "12h"},
                                 {"--overdue", "20m", "--remind", "12h"},
                                 {"--overdue", "15m", "--remind", "1d"},
                                 {"--within", "15m", "--remind", "12h"},
                                 {"j*", "--overdue", "15m", "--remind", "12h"},
                                 {"job", "--overdue", "15m", "--remind", "12h"}};
  std::int64_t now = kHour;
  for (const Args& check : checks) {
    CAPTURE(check);
    now += kMinute;
    check_one_mail(mails_at(time, now, 1, Args{"-q", "--history"} + check), {"job: ", kNoState});
  }
  for (const Args& check : checks) {
    now += kMinute;
    CHECK(mails_at(time, now, 1, Args{"-q", "--history"} + check) == Mails{});
  }
}

TEST_CASE("40 overdue jobs are in one mail, and a further one is reported alone") {
  Quorum quorum(3);
  VirtualTime time = time_of(quorum);
  for (int i = 0; i < 40; ++i) cron(time, "job" + std::to_string(i), kMonthly, 1);
  install_check(time);
  const std::vector<std::string> all(40, ": " + phrase::kOverdueBy);
  check_one_mail(mails_at(time, kHour, 1), all);
  cron(time, "further", "30 3 7 * *", 1);
  check_one_mail(mails_at(time, 2 * kHour, 1), {"further: " + phrase::kOverdueBy});
  CHECK(mails_at(time, 12 * kHour, 1) == Mails{});
  check_one_mail(mails_at(time, 13 * kHour, 1), all);
}

TEST_CASE("a check that starts a few seconds earlier than the last one still reminds") {
  RedisServer server;
  VirtualTime time(server);
  cron(time, "job", kMonthly, 1);
  install_check(time);
  check_one_mail(mails_at(time, kHour + 5, 1), {"job: " + phrase::kOverdueBy});
  check_one_mail(mails_at(time, 13 * kHour, 1), {"job: " + phrase::kOverdueBy});
}

TEST_CASE("a check whose clock was a year ahead does not suppress later reports") {
  RedisServer server;
  VirtualTime time(server);
  cron(time, "job", kMonthly, 1);
  install_check(time);
  const std::int64_t ahead = VirtualTime::kStart + 365 * kDay - std::time(nullptr);
  const ProcessResult wrong = time.launch(kCheck).env("RR_AHEAD", std::to_string(ahead)).run();
  CHECK(contains(wrong.out, "job: " + phrase::kOverdueBy));
  check_one_mail(mails_at(time, kDay, 1), {"job: " + phrase::kOverdueBy + "1d"});
  CHECK(mails_at(time, kDay + kHour, 1) == Mails{});
}

TEST_CASE("--remind inf prints each problem once") {
  RedisServer server;
  VirtualTime time(server);
  const Args line{"-q", "--history", "--overdue", "15m", "--remind", "inf"};
  cron(time, "job", kDaily, 1);
  install_check(time, line);
  check_one_mail(mails_at(time, kHour, 1, line), {"job: " + phrase::kOverdueBy});
  CHECK(mails_at(time, 300 * kDay, 1, line) == Mails{});
  cron(time, "job", kDaily);
  check_one_mail(mails_at(time, 301 * kDay + kHour, 1, line), {"job: " + phrase::kOverdueBy});
}

TEST_CASE("runs that are too late are also reported twice a day, for each job") {
  RedisServer server;
  VirtualTime time(server);
  for (const std::int64_t hour : {0, 1, 11, 13, 14}) {
    time.advance_to(hour * kHour + 10 * kMinute);
    for (const char* const name : {"a", "b"}) {
      const ProcessResult late =
          time.run({"-q", "--schedule", "30 * * * *", "--max-delay", "1m", name, "true"});
      CHECK(contains(late.err, phrase::kDidNotStartWithin) == (hour == 0 || hour == 13));
    }
  }
}

TEST_CASE("a time that the change to summer time skips is not due for a job with a wildcard hour") {
  RedisServer server;
  VirtualTime time(server);
  // In Berlin, this is midnight before 2030-03-31, which has no 02:00.
  const std::int64_t midnight = 82 * kDay + 20 * kHour + 30 * kMinute;
  time.advance_to(midnight);
  const Launch job = time.launch({"--schedule", "0 */2 * * *", "job", "true"});
  CHECK_EXIT(Launch(job).env("TZ", "Europe/Berlin").run(), exit_with(0));
  check_one_mail(mails_at(time, midnight + 2 * kHour + 20 * kMinute, 0), {kNoState});
  check_one_mail(mails_at(time, midnight + 3 * kHour + 20 * kMinute, 1),
                 {"; due 2030-03-31 02:00:00;"});
}

TEST_CASE("a pause without an end is reported from the seventh day, and no other pause") {
  for (const char* const argument : {"job", "j*"}) {
    CAPTURE(argument);
    RedisServer server;
    VirtualTime time(server);
    cron(time, "job", kDaily);
    cron(time, "other", kDaily);
    CHECK_EXIT(time.run({"--pause", "inf", argument}), exit_with(0));
    CHECK_EXIT(time.run({"--pause", "300d", "other"}), exit_with(0));
    install_check(time);
    CHECK(mails_at(time, 7 * kDay - kHour, 0) == Mails{});
    const Mails first = mails_at(time, 7 * kDay + kHour, 0);
    check_one_mail(first, {"job: still paused since 2030-01-07 02:3"});
    check_one_mail(first, {", and possibly forgotten: " + phrase::kPausedBy});
    CHECK(mails_at(time, 7 * kDay + 12 * kHour, 0) == Mails{});
    check_one_mail(mails_at(time, 180 * kDay, 0), {"job: still paused since "});
    CHECK_EXIT(time.run({"--resume", argument}), exit_with(0));
    CHECK_EXIT(time.run({"job", "true"}), exit_with(0));
    CHECK(mails_at(time, 180 * kDay + 13 * kHour, 0) == Mails{});
  }
}

TEST_CASE("a forgotten pause is also reported for a job without a schedule") {
  RedisServer server;
  VirtualTime time(server);
  cron(time, "monthly", kMonthly);
  CHECK_EXIT(time.run({"deploy", "true"}), exit_with(0));
  CHECK_EXIT(time.run({"--pause", "inf", "deploy"}), exit_with(0));
  install_check(time);
  check_one_mail(mails_at(time, 8 * kDay, 0), {"deploy: still paused since "});
}

TEST_CASE("the check reports that each host has its own minute, until they agree") {
  for (const int hosts : all_or_sample<int>({2, 3, 5, 12}, 2)) {
    CAPTURE(hosts);
    RedisServer server;
    VirtualTime time(server);
    cron(time, "monthly", kMonthly);
    install_check(time);
    for (const std::int64_t day : {kDay, 2 * kDay}) {
      for (int host = 0; host < hosts; ++host) {
        time.advance_to(day + 2 * kMinute * host);
        time.host = "web" + std::to_string(host);
        cron(time, "job", std::to_string(30 + 2 * host) + " 2 * * *");
      }
    }
    const Mails mails = mails_at(time, 2 * kDay + kHour, 0);
    check_one_mail(mails, {"job: recent runs alternate between the schedules "});
    check_one_mail(mails, {"; use one schedule and zone per NAME"});
    CHECK(mails_at(time, 2 * kDay + 2 * kHour, 0) == Mails{});
    check_one_mail(mails_at(time, 2 * kDay + 13 * kHour, 0), {"job: recent runs alternate"});
    time.advance_to(3 * kDay);
    cron(time, "job", kDaily);
    CHECK(mails_at(time, 3 * kDay + 2 * kHour, 0) == Mails{});
  }
}

TEST_CASE("the check says once that the server has been replaced by an empty one") {
  RedisServer server;
  VirtualTime time(server);
  cron(time, "weekly", "30 2 * * 1", 1);
  cron(time, "daily", kDaily);
  check_one_mail(mails_at(time, kHour, 1), {"weekly: " + phrase::kOverdueBy, kNoState + "2 jobs"});
  server.kill9();
  VirtualTime::restart_empty(server);
  check_one_mail(mails_at(time, 2 * kHour, 1),
                 {"no runs with --schedule recorded", kNoState + "0 jobs"});
  CHECK(mails_at(time, 3 * kHour, 1) == Mails{});
  time.advance_to(kDay);
  cron(time, "daily", kDaily);
  CHECK(mails_at(time, kDay + kHour, 0) == Mails{});
}

TEST_CASE("a check keeps its state for longer than the 400 days of a record") {
  RedisServer server;
  VirtualTime time(server);
  cron(time, "job", kDaily);
  install_check(time);
  for (const std::int64_t day : {300 * kDay, 600 * kDay}) {
    time.advance_to(day);
    cron(time, "job", kDaily);
    CHECK(mails_at(time, day + kHour, 0) == Mails{});
  }
}

TEST_CASE("a dead server of a quorum is reported twice a day, with status 0") {
  for (const Args& name : {Args{}, Args{"job"}}) {
    CAPTURE(name);
    const Args line = kCheck + name;
    Quorum quorum(3);
    VirtualTime time = time_of(quorum);
    cron(time, "job", kMonthly);
    install_check(time, line);
    quorum[1].kill9();
    const Mails mails = mails_at(time, kHour, 0, line);
    check_one_mail(mails, {quorum[1].name()});
    check_one_mail(mails, {kStillQuorum});
    CHECK(mails_at(time, 12 * kHour, 0, line) == Mails{});
    CHECK(mails_at(time, 13 * kHour, 0, line) == mails);
    VirtualTime::restart_empty(quorum[1]);
    check_one_mail(mails_at(time, 26 * kHour, 0, line), {lacks_state(quorum[1])});
    quorum[2].kill9();
    check_one_mail(mails_at(time, 27 * kHour, 0, line), {quorum[2].name()});
  }
}

/// Restarts a server without its data. The lock is set again, as its holder's next renewal would.
void lose_data(RedisServer& server) {
  const std::string token = server.get(kJobKey).value();
  server.kill9();
  VirtualTime::restart_empty(server);
  server.set_px(kJobKey, token, kHour * 1000);
}

TEST_CASE("an empty server and a dead one cause neither further reports nor silence") {
  // A check and a run see the empty server before the other one dies, or they do not.
  for (const std::int64_t death : all_or_sample<std::int64_t>({3, 5}, 1)) {
    for (const std::size_t empty : all_or_sample<std::size_t>({0, 1, 2}, 1)) {
      CAPTURE(death);
      CAPTURE(empty);
      Quorum quorum(3);
      RedisServer& dead = quorum[(empty + 1) % 3];
      VirtualTime time = time_of(quorum);
      cron(time, "failed", kMonthly, 1);
      const Pipe input;
      const Run hung = start_long_run(time, kEveryMinute, input);
      REQUIRE(wait_until([&quorum] { return quorum.count(kJobKey) == 3; }));
      install_check(time);
      // For the start of each line, the hours in which it was mailed.
      std::map<std::string, std::string> mailed;
      for (std::int64_t hour = 1; hour < 30; ++hour) {
        if (hour == 3) lose_data(quorum[empty]);
        if (hour == death) dead.kill9();
        // Each run is a minute later than the previous one, and so not exactly 12 hours after any.
        for (const std::string& mail : skips_at(time, hour * (kHour + kMinute)))
          mailed[contains(mail, kBlocked) ? "skip" : mail] += " " + std::to_string(hour);
        for (const std::string& mail : mails_at(time, hour * kHour + 40 * kMinute, 1)) {
          for (const std::string& line : lines_of(mail)) {
            const bool is_server = contains(line, dead.name()) && contains(line, kStillQuorum);
            std::string problem = is_server ? "server" : line.substr(0, line.find(" by "));
            if (contains(line, lacks_state(quorum[empty]))) problem = "empty";
            mailed[problem] += " " + std::to_string(hour);
          }
        }
      }
      Mails summary;
      for (const auto& [problem, hours] : mailed) summary.push_back(problem + hours);
      CHECK(summary == Mails{"empty 3", "failed: overdue 1 13 25", "job: overdue 1 13 25",
                             death == 3 ? "server 3 15 27" : "server 5 17 29", "skip 1 13 25"});
    }
  }
}

TEST_CASE("servers that lose their data one after another are each named, and then the loss") {
  Quorum quorum(3);
  VirtualTime time = time_of(quorum);
  cron(time, "monthly", kMonthly, 1);
  cron(time, "hourly", "30 * * * *");
  check_one_mail(mails_at(time, 20 * kMinute, 1),
                 {"monthly: " + phrase::kOverdueBy, kNoState + "2 jobs"});
  for (std::size_t restarts = 1; restarts <= 6; ++restarts) {
    CAPTURE(restarts);
    const std::int64_t hour = static_cast<std::int64_t>(restarts) * kHour;
    quorum[restarts % 3].kill9();
    VirtualTime::restart_empty(quorum[restarts % 3]);
    time.advance_to(hour);
    cron(time, "hourly", "30 * * * *");
    // The third restart loses the last record of the failed job.
    std::vector<std::string> lines{lacks_state(quorum[restarts % 3])};
    if (restarts % 3 == 0) lines.push_back(kNoState + "1 job");
    check_one_mail(mails_at(time, hour + 20 * kMinute, restarts < 3 ? 1 : 0), lines);
  }
}

TEST_CASE("a server of a quorum that refuses writes is reported like a dead one") {
  Quorum quorum(3);
  VirtualTime time = time_of(quorum);
  cron(time, "job", kMonthly);
  install_check(time);
  // Advancing the time is a write too, so the server accepts writes between the checks.
  const auto mails_without_writes = [&](std::int64_t seconds) {
    time.advance_to(seconds);
    quorum[1].command({"CONFIG", "SET", "min-replicas-to-write", "1"});
    std::string output;
    for (int host = 0; host < 2; ++host) {
      const ProcessResult result = time.run(kCheck);
      CHECK_EXIT(result, exit_with(0));
      output += result.out + result.err;
    }
    quorum[1].command({"CONFIG", "SET", "min-replicas-to-write", "0"});
    return output;
  };
  const std::string mail = mails_without_writes(kHour);
  check_one_mail({mail}, {quorum[1].name()});
  check_one_mail({mail}, {kStillQuorum});
  CHECK(mails_without_writes(12 * kHour) == "");
  CHECK(mails_without_writes(13 * kHour) == mail);
  CHECK(mails_at(time, 26 * kHour, 0) == Mails{});
}

TEST_CASE("failed runs with --once-for do not displace the schedule of an overdue job") {
  RedisServer server;
  VirtualTime time(server);
  cron(time, "job", kMonthly, 1);
  check_one_mail(mails_at(time, kHour, 1), {"job: " + phrase::kOverdueBy + "1h", kNoState});
  for (int i = 0; i < 70; ++i)
    CHECK_EXIT(time.run({"--once-for", std::to_string(i), "job", "false"}), exit_with(1));
  check_one_mail(mails_at(time, 14 * kHour, 1), {"job: " + phrase::kOverdueBy + "14h"});
}

/// Creates the user "reader", who may not write unless `may_write`, and returns its URL.
std::string reader_url(RedisServer& server, bool may_write) {
  server.command({"ACL", "SETUSER", "reader", "on", ">secret", "~*", "+@all", "-time",
                  may_write ? "+@write" : "-@write"});
  return server.url("reader:secret");
}

TEST_CASE("if the ACL keeps a quorum from storing the state, every check prints the problem") {
  for (const auto& counts : {std::pair{1U, 1U}, {3U, 3U}, {3U, 2U}, {3U, 1U}}) {
    const std::size_t read_only = counts.second;
    CAPTURE(counts.first);
    CAPTURE(read_only);
    Quorum quorum(counts.first);
    cron(time_of(quorum), "job", kMonthly, 1);
    for (std::size_t i = 0; i < quorum.size(); ++i)
      quorum.set_url(i, reader_url(quorum[i], i >= read_only));
    VirtualTime time = time_of(quorum);
    time.advance_to(kHour);
    CHECK(contains(time.run(kCheck).out, "job: " + phrase::kOverdueBy));
    const Mails mails = mails_at(time, 2 * kHour, 1);
    CHECK(mails.size() == (read_only >= quorum.majority() ? 2 : 0));
    for (const std::string& mail : mails) {
      check_one_mail({mail}, {"job: " + phrase::kOverdueBy, kCannotStore});
      CHECK(contains(mail, "; see --check, and PERMISSIONS in redlock-run-servers(7)"));
    }
  }
}

TEST_CASE("a server that refuses writes gets every problem printed") {
  RedisServer server;
  VirtualTime time(server);
  cron(time, "job", kMonthly, 1);
  check_one_mail(mails_at(time, kHour, 1), {"job: " + phrase::kOverdueBy, kNoState});
  server.command({"CONFIG", "SET", "min-replicas-to-write", "1"});
  const ProcessResult result = time.run(kCheck);
  CHECK_EXIT(result, exit_with(1));
  check_one_mail({result.out + result.err},
                 {"job: " + phrase::kOverdueBy, kCannotStore + server.name()});
}

TEST_CASE("a server whose memory is full still stores the state") {
  RedisServer server;
  VirtualTime time(server);
  cron(time, "job", kMonthly, 1);
  server.command({"CONFIG", "SET", "maxmemory", "1"});
  REQUIRE(server.command({"SET", "key", "value"}).text.starts_with("OOM"));
  check_one_mail(mails_at(time, kHour, 1), {"job: " + phrase::kOverdueBy, kNoState});
  CHECK(mails_at(time, 2 * kHour, 1) == Mails{});
}

TEST_CASE("an incomplete result is reported twice a day, and by every check if no server is up") {
  Quorum quorum(3);
  VirtualTime time = time_of(quorum);
  cron(time, "job", kMonthly);
  install_check(time);
  quorum.each(0, 2, &RedisServer::kill9);
  const Args impatient = kCheck + Args{"--connect-timeout", "1s"};
  const std::vector<std::string> lines{quorum[0].name(), quorum[1].name(), "incomplete"};
  check_one_mail(mails_at(time, kHour, 69, impatient), lines);
  CHECK(mails_at(time, 2 * kHour, 69, impatient) == Mails{});
  check_one_mail(mails_at(time, 13 * kHour, 69, impatient), lines);

  quorum[2].kill9();
  const ProcessResult plain = time.run({"-q", "--history", "--overdue", "15m"});
  CHECK_EXIT(plain, exit_with(69));
  CHECK(mails_at(time, 14 * kHour, 69, impatient) == Mails{plain.err, plain.err});
}

TEST_CASE("a check that starts during a restart of the server waits for it, and prints nothing") {
  RedisServer server({.persistent = true});
  VirtualTime time(server);
  cron(time, "job", kMonthly);
  install_check(time);
  server.stop();
  Run check = time.launch(kCheck).without_env("RR_SKIP_SLEEP").start();
  std::this_thread::sleep_for(std::chrono::milliseconds(1500));
  server.restart();
  const ProcessResult result = check.wait();
  CHECK_EXIT(result, exit_with(0));
  CHECK(result.out + result.err == "");
}

TEST_CASE("a job without a schedule keeps the status 78 of a check by name") {
  RedisServer server;
  VirtualTime time(server);
  CHECK_EXIT(time.run({"job", "true"}), exit_with(0));
  check_one_mail(mails_at(time, kHour, 78, kCheck + Args{"job"}),
                 {"job: unknown: no run with --schedule is recorded", kNoState});
  CHECK(mails_at(time, 2 * kHour, 78, kCheck + Args{"job"}) == Mails{});
}

TEST_CASE("without --remind, a check writes nothing, and prints only its results, every time") {
  Quorum quorum(3);
  VirtualTime time = time_of(quorum);
  cron(time, "job", kMonthly, 1);
  cron(time, "paused", kMonthly);
  CHECK_EXIT(time.run({"--pause", "inf", "paused"}), exit_with(0));
  quorum[2].kill9();
  time.advance_to(8 * kDay);
  const auto changes = [&quorum] {
    return quorum[0].info("persistence", "rdb_changes_since_last_save");
  };
  for (int round = 0; round < 2; ++round) {
    const std::string before = changes();
    const ProcessResult result = time.run({"-q", "--history", "--overdue", "15m"});
    CHECK_EXIT(result, exit_with(1));
    check_one_mail({result.out + result.err}, {"job: " + phrase::kOverdueBy});
    CHECK(changes() == before);
    CHECK_EXIT(time.run(kCheck), exit_with(1));
    CHECK(changes() != before);
  }
}

TEST_CASE("without -q, and with --json, the results of all jobs are always printed") {
  Quorum quorum(3);
  VirtualTime time = time_of(quorum);
  cron(time, "bad", kMonthly, 1);
  cron(time, "good", kMonthly);
  quorum[2].kill9();
  time.advance_to(kHour);
  for (const bool is_first : {true, false}) {
    const ProcessResult text = time.run({"--history", "--overdue", "15m", "--remind", "12h"});
    CHECK_EXIT(text, exit_with(1));
    check_one_mail({text.out}, {"bad: " + phrase::kOverdueBy, "good: not overdue"});
    CHECK(contains(text.err, kStillQuorum));
    CHECK(contains(text.err, kNoState) == is_first);

    const ProcessResult json =
        time.run({"-q", "--json", "--history", "--overdue", "20m", "--remind", "12h"});
    CHECK_EXIT(json, exit_with(1));
    const nlohmann::json jobs = nlohmann::json::parse(json.out);
    REQUIRE(jobs.size() == 2);
    CHECK(jobs[0].at("overdue") == true);
    CHECK(contains(json.err, kNoState) == is_first);
    CHECK(contains(json.err, kStillQuorum) == is_first);
  }
  CHECK_FALSE(contains(time.run({"--history", "bad"}).out, "skipped"));
}

TEST_CASE("--remind without a check is a usage error") {
  const RedisServer server;
  for (const Args& rest : {Args{"--history"}, Args{"--status", "job"}, Args{"job", "true"}}) {
    CAPTURE(rest);
    const ProcessResult result = redlock(server, Args{"--remind", "12h"} + rest).run();
    CHECK_EXIT(result, exit_with(64));
    CHECK(contains(result.err, "--remind requires --overdue or --within"));
  }
}

}  // namespace
}  // namespace redlock::test::remind
