// The monitor repeats a run's report of a skipped start, unless the job has an alarm for it. The
// mail of the jobs is discarded here. A mail is any output of the monitor.
#include <doctest/doctest.h>

#include <cstddef>
#include <cstdint>
#include <string>

#include "e2e/monitoring/cron_mails.h"
#include "support/processes/terminal.h"
#include "support/program/phrases.h"
#include "support/runner/test_size.h"
#include "support/servers/quorum.h"

namespace redlock::test::remind::skips {
namespace {

const std::string kNightly = "30 2 * * *";
const std::string kHourly = "30 * * * *";
const std::string kSkippedOnWeb1 = "job: a start was skipped on web1 at ";

/// A job that has succeeded at the start of the virtual time, and its monitor.
struct Site {
  explicit Site(const std::string& job_schedule, std::size_t servers = 1)
      : schedule(job_schedule), quorum(servers) {
    cron(time, "job", schedule);
    install_check(time);
  }

  /// Starts the job's line on web1 at `seconds`, and returns what it prints.
  std::string start_at(std::int64_t seconds, const Args& options = {}) {
    time.advance_to(seconds);
    time.host = "web1";
    return time.run(options + Args{"-q", "--schedule", schedule, "job", "true"}).err;
  }

  /// Like start_at(), while another client holds the lock.
  std::string block_at(std::int64_t seconds) {
    const auto on_all = [this](const Args& command) {
      quorum.each(0, quorum.size(), [&command](RedisServer& server) { server.command(command); });
    };
    on_all({"SET", kJobKey, "another client", "EX", "3600"});
    const std::string report = start_at(seconds);
    on_all({"DEL", kJobKey});
    return report;
  }

  /// Lets the hourly run at `hour` block the next one, and succeed `late` seconds after that.
  void overrun(std::int64_t hour, std::int64_t late, const Mails& mails_meanwhile = {}) {
    time.advance_to(hour * kHour);
    Pipe input;
    Run run = start_long_run(time, schedule, input);
    start_at((hour + 1) * kHour);

    const std::int64_t end = (hour + 1) * kHour + late;
    const Mails mails = mails_at(time, end, mails_meanwhile.empty() ? 0 : 1);
    if (mails_meanwhile.empty()) CHECK(mails == Mails{});
    if (!mails_meanwhile.empty()) check_one_mail(mails, mails_meanwhile);

    input.writer.reset();
    CHECK_EXIT(run.wait(), exit_with(0));
    time.record_virtual_duration("job");
  }

  /// Checks that the monitor mails one line with `text` at `seconds`, with status 0, and only once.
  void check_mailed_once(std::int64_t seconds, const std::string& text) {
    const Mails mails = mails_at(time, seconds, 0);
    check_one_mail(mails, {kSkippedOnWeb1});
    check_one_mail(mails, {text});
    CHECK(mails_at(time, seconds + 15 * kMinute, 0) == Mails{});
  }

  const std::string schedule;
  Quorum quorum;
  VirtualTime time = time_of(quorum);
};

TEST_CASE("a copied line that has kept its name is mailed each night, until it is renamed") {
  for (const std::size_t servers : all_or_sample<std::size_t>({1, 3}, 1)) {
    CAPTURE(servers);
    Site site(kNightly, servers);
    // One repeated start may be a manual run.
    CHECK(site.start_at(2 * kMinute) == "");
    CHECK(mails_at(site.time, kHour, 0) == Mails{});

    for (const std::int64_t night : {kDay, 2 * kDay}) {
      site.start_at(night);
      const std::string report = site.start_at(night + 1);
      const std::string remedy = report.substr(report.find("unless this run is manual"));
      CHECK(mails_at(site.time, night + 10 * kMinute, 0) == Mails{});
      site.check_mailed_once(night + 20 * kMinute, remedy.substr(0, remedy.size() - 1));
      CHECK(mails_at(site.time, night + 13 * kHour, 0) == Mails{});
    }

    site.start_at(3 * kDay);
    CHECK(mails_at(site.time, 3 * kDay + kHour, 0) == Mails{});
  }
}

TEST_CASE("a daily job that is six-hourly only in its time fields is mailed once a day") {
  Site site(kNightly);
  std::string days;
  for (std::int64_t now = 6 * kHour; now < 3 * kDay; now += 6 * kHour) {
    site.start_at(now);
    for (const std::string& mail : mails_at(site.time, now + 20 * kMinute, 0)) {
      check_one_mail({mail}, {"the crontab or timer has more times than --schedule"});
      days += std::to_string(now / kDay);
    }
  }
  CHECK(days == "12");
}

TEST_CASE("a job that overruns without an alarm is mailed as often as its runs report that") {
  Site site(kHourly);
  site.overrun(1, 5 * kMinute);
  site.check_mailed_once(2 * kHour + 20 * kMinute, "; let the job wait longer (-w), or free");

  site.overrun(3, 5 * kMinute);
  CHECK(mails_at(site.time, 4 * kHour + 20 * kMinute, 0) == Mails{});

  site.start_at(14 * kHour);
  site.overrun(15, 5 * kMinute);
  site.check_mailed_once(16 * kHour + 20 * kMinute, "lock held by web");
}

TEST_CASE("the only skip of an every-minute job is mailed, although many runs have followed") {
  Site site(kEveryMinute);
  REQUIRE(contains(site.block_at(2 * kMinute), kBlocked));

  for (std::int64_t minute = 3; minute <= 30; ++minute) site.start_at(minute * kMinute);
  check_one_mail(mails_at(site.time, 31 * kMinute, 0), {"lock held by another client"});
}

TEST_CASE("a skip that has made the job overdue is not mailed again after the job's success") {
  Site site(kHourly);
  site.overrun(1, 20 * kMinute, {"job: " + phrase::kOverdueBy});
  CHECK(mails_at(site.time, 2 * kHour + 35 * kMinute, 0) == Mails{});
}

TEST_CASE("an acknowledged skip is not mailed, but the next one is") {
  Site site(kHourly);
  REQUIRE(contains(site.block_at(kHour), kBlocked));

  site.time.advance_to(kHour + 5 * kMinute);
  CHECK_EXIT(site.time.run({"--acknowledge", "job"}), exit_with(0));
  CHECK(mails_at(site.time, kHour + 20 * kMinute, 0) == Mails{});

  site.block_at(2 * kHour);
  site.start_at(3 * kHour);
  site.check_mailed_once(3 * kHour + kMinute, "lock held by another client");
}

TEST_CASE("a start that only stores a schedule is not mailed, and hides no later skip") {
  Site site(kEveryMinute);
  const auto store_schedule = [&site](const std::string& name, const std::string& schedule) {
    return site.time.run({"-q", "--schedule", schedule, "--max-delay", "1s", name, "true"}).err;
  };
  site.time.advance_to(2 * kMinute + 20);
  REQUIRE(contains(store_schedule("job", kEveryMinute), phrase::kDidNotStartWithin));
  cron(site.time, "changed", "32 2 * * 1");
  REQUIRE(contains(store_schedule("changed", "32 2 * * *"), "under a different schedule"));

  for (std::int64_t minute = 3; minute <= 30; ++minute) site.start_at(minute * kMinute);
  CHECK(mails_at(site.time, 31 * kMinute, 0) == Mails{});

  site.block_at(32 * kMinute);
  site.start_at(33 * kMinute);
  check_one_mail(mails_at(site.time, 34 * kMinute, 0), {"lock held by another client"});
}

TEST_CASE("the first start of a new weekly schedule is mailed if it is too late") {
  Site site("30 2 * * 1");
  site.time.advance_to(kDay + 10 * kMinute);
  site.time.host = "web1";
  site.time.run({"-q", "--schedule", "30 2 * * 2", "--max-delay", "5m", "job", "true"});
  site.check_mailed_once(kDay + kHour, "not started within 5m");
}

TEST_CASE("with a tolerance of over 12 hours, the mail of one report does not hide the next") {
  const Args line{"-q", "--history", "--overdue", "13h", "--remind", "12h"};
  Site site(kHourly);
  install_check(site.time, line);
  for (const std::int64_t hour : {1, 14}) {
    REQUIRE(contains(site.block_at(hour * kHour), kBlocked));
    site.start_at((hour + 1) * kHour);
  }

  for (const std::int64_t hour : {16, 28}) {
    site.start_at(hour * kHour);
    check_one_mail(mails_at(site.time, hour * kHour + kMinute, 0, line), {kSkippedOnWeb1});
  }
}

TEST_CASE("a server that has missed a report does not cause a second mail") {
  Site site(kHourly, 3);
  site.quorum[0].kill9();
  site.block_at(kHour);
  site.start_at(2 * kHour);
  VirtualTime::restart_empty(site.quorum[0]);
  check_one_mail(mails_at(site.time, 2 * kHour + kMinute, 0),
                 {kSkippedOnWeb1, lacks_state(site.quorum[0])});

  CHECK(site.block_at(3 * kHour) == "");
  site.start_at(4 * kHour);
  CHECK(mails_at(site.time, 4 * kHour + kMinute, 0) == Mails{});
}

TEST_CASE("a late start is mailed if the next run has prevented an alarm") {
  Site site(kFiveMinutes);
  REQUIRE(contains(site.start_at(7 * kMinute, {"--max-delay", "1m"}), phrase::kDidNotStartWithin));
  site.start_at(25 * kMinute);
  site.check_mailed_once(26 * kMinute, "start it earlier, or raise --max-delay");
}

TEST_CASE("a start under a second schedule is mailed") {
  Site site(kNightly);
  site.start_at(kDay);
  const ProcessResult weekly = site.time.run({"-q", "--schedule", "30 2 * * 2", "job", "true"});
  REQUIRE(contains(weekly.err, "under a different schedule"));

  site.start_at(2 * kDay);
  check_one_mail(mails_at(site.time, 2 * kDay + 20 * kMinute, 0),
                 {"job: recent runs alternate", "; give each job its own NAME"});
}

TEST_CASE("a start at a time that only the scheduler has is mailed, with the portable schedule") {
  Site site("30 2 */2 * 1");
  site.start_at(2 * kDay + 10);
  site.check_mailed_once(2 * kDay + 20 * kMinute, "use '30 2 1-31/2 * 1'");
}

TEST_CASE("an occurrence that a wrong clock has done early is mailed") {
  Site site(kNightly);
  // The host web2 is five minutes ahead. The next run finds that out from the age of its run.
  site.time.advance_to(kDay - 5 * kMinute);
  site.time.host = "web2";
  Launch early = site.time.launch({"-q", "--schedule", kNightly, "job", "true"});
  early.env("RR_AHEAD", std::to_string(site.time.offset_seconds() + 5 * kMinute));
  CHECK_EXIT(early.run(), exit_with(0));

  REQUIRE(contains(site.start_at(kDay), "it was done too early"));
  site.check_mailed_once(kDay + 20 * kMinute, "the clock of web2 was ahead; synchronize");
}

TEST_CASE("a time that a pause has skipped is mailed for a weekly job, but not for a daily one") {
  for (const bool is_weekly : {true, false}) {
    CAPTURE(is_weekly);
    Site site(is_weekly ? "30 2 * * 1" : kNightly);
    const std::int64_t due = is_weekly ? 7 * kDay : kDay;
    site.time.advance_to(due - 10 * kMinute);
    CHECK_EXIT(site.time.run({"--pause", "20m", "job"}), exit_with(0));
    site.start_at(due);

    if (is_weekly) site.check_mailed_once(due + 20 * kMinute, "start the job's command line by");
    CHECK(mails_at(site.time, due + kHour, 0) == Mails{});
  }
}

TEST_CASE("a skip that a person has seen on a terminal is not mailed") {
  Site site(kFiveMinutes);
  site.time.advance_to(7 * kMinute);
  const Terminal terminal;
  Launch late = site.time.launch({"--schedule", kFiveMinutes, "--max-delay", "1m", "job", "true"});
  CHECK_EXIT(late.on_terminal(terminal.path()).run(), exit_with(75));
  REQUIRE(site.time.history("job").at("skipped").size() == 1);

  site.start_at(25 * kMinute);
  CHECK(mails_at(site.time, 26 * kMinute, 0) == Mails{});
}

TEST_CASE("a daily check mails the skips of the last day, and a new check no older ones") {
  const Args daily{"-q", "--history", "--overdue", "15m", "--remind", "1d"};
  for (const std::int64_t days : {1, 3}) {
    CAPTURE(days);
    Site site("30 2 */2 * 1");
    site.start_at(2 * kDay + 10);
    const Mails mails = mails_at(site.time, (2 + days) * kDay, 0, daily);
    check_one_mail(mails, days == 1 ? Mails{kSkippedOnWeb1, kNoState} : Mails{kNoState});
  }
}

TEST_CASE("a check without --remind prints no skip") {
  Site site("30 2 */2 * 1");
  site.start_at(2 * kDay + 10);
  CHECK(mails_at(site.time, 2 * kDay + kHour, 0, {"-q", "--history", "--overdue", "15m"}) ==
        Mails{});
}

}  // namespace
}  // namespace redlock::test::remind::skips
