// The monitor repeats a run's report of a skipped start, unless the job has an alarm for it or has
// made up for it. The mail of the jobs is discarded here. A mail is any output of the monitor.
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
const std::string kWeekly = "30 2 * * 1";
const std::string kRepeated = "the crontab or timer has more times than --schedule";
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

  /// Starts the job's line twice, and returns what the second start prints. The first repeated
  /// start of a job is not reported.
  std::string repeat_at(std::int64_t seconds) {
    start_at(seconds);
    return start_at(seconds + 1);
  }

  /// Lets a short pause skip the start at `seconds`. The pause ends five minutes later.
  void freeze_at(std::int64_t seconds) {
    time.advance_to(seconds - 5 * kMinute);
    CHECK_EXIT(time.run({"--pause", "10m", "job"}), exit_with(0));
    start_at(seconds);
    time.advance_to(seconds + 6 * kMinute);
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
      check_one_mail({mail}, {kRepeated});
      days += std::to_string(now / kDay);
    }
  }
  CHECK(days == "12");
}

TEST_CASE("a skip for a held lock is not mailed once the job has succeeded") {
  Site site(kHourly);
  site.overrun(1, 5 * kMinute);
  REQUIRE(site.time.history("job").at("skipped").size() == 1);
  CHECK(mails_at(site.time, 2 * kHour + 20 * kMinute, 0) == Mails{});

  site.start_at(14 * kHour);
  REQUIRE(contains(site.block_at(15 * kHour), kBlocked));
  site.start_at(16 * kHour);
  CHECK(mails_at(site.time, 16 * kHour + kMinute, 0) == Mails{});
}

TEST_CASE("a skip for a held lock is mailed if it causes no alarm, without advising -w") {
  Site site(kWeekly);
  REQUIRE(contains(site.block_at(7 * kDay), kBlocked));
  // A pause also excuses a time that precedes it by a few seconds.
  site.time.advance_to(7 * kDay);
  CHECK_EXIT(site.time.run({"--pause", "5m", "job"}), exit_with(0));

  const Mails mails = mails_at(site.time, 7 * kDay + 20 * kMinute, 0);
  check_one_mail(mails, {"lock held by another client; rerun the job if necessary"});
  CHECK(!contains(mails[0], "-w"));
}

TEST_CASE("a repeated start of an every-minute job is mailed, although many runs have followed") {
  Site site(kEveryMinute);
  site.repeat_at(2 * kMinute);
  REQUIRE(contains(site.repeat_at(3 * kMinute), kRepeated));

  for (std::int64_t minute = 4; minute <= 30; ++minute) site.start_at(minute * kMinute);
  check_one_mail(mails_at(site.time, 31 * kMinute, 0), {kRepeated});
}

TEST_CASE("a skip that has made the job overdue is not mailed again after the job's success") {
  Site site(kHourly);
  site.overrun(1, 20 * kMinute, {"job: " + phrase::kOverdueBy});
  CHECK(mails_at(site.time, 2 * kHour + 35 * kMinute, 0) == Mails{});
}

TEST_CASE("an alarm stands for a repeated start, also after the job's success") {
  Site site(kHourly);
  site.start_at(2 * kMinute);
  REQUIRE(contains(site.repeat_at(kHour), kRepeated));
  check_one_mail(mails_at(site.time, 2 * kHour + 20 * kMinute, 1), {phrase::kOverdueBy});

  site.start_at(3 * kHour);
  CHECK(mails_at(site.time, 3 * kHour + kMinute, 0) == Mails{});
}

TEST_CASE("an acknowledged skip is not mailed, but the next one is") {
  Site site(kHourly);
  site.start_at(2 * kMinute);
  site.time.advance_to(kHour);
  site.time.host = "web1";
  cron(site.time, "job", kHourly, 1);
  REQUIRE(contains(site.start_at(kHour + kMinute), kRepeated));

  site.time.advance_to(kHour + 5 * kMinute);
  CHECK_EXIT(site.time.run({"--acknowledge", "job"}), exit_with(0));
  CHECK(mails_at(site.time, kHour + 20 * kMinute, 0) == Mails{});

  site.repeat_at(2 * kHour);
  site.check_mailed_once(2 * kHour + kMinute, kRepeated);
}

TEST_CASE("a start under a schedule that has since become the job's is not mailed") {
  Site site("32 2 * * 1");
  site.time.advance_to(2 * kMinute + 20);
  site.time.host = "web1";
  cron(site.time, "job", site.schedule);
  const Args changed{"-q", "--schedule", "32 2 * * *", "--max-delay", "1s", "job", "true"};
  REQUIRE(contains(site.time.run(changed).err, "under a different schedule"));

  CHECK(mails_at(site.time, 31 * kMinute, 0) == Mails{});
}

TEST_CASE("the first start of a new weekly schedule is mailed if it is too late") {
  Site site(kWeekly);
  site.time.advance_to(kDay + 10 * kMinute);
  site.time.host = "web1";
  site.time.run({"-q", "--schedule", "30 2 * * 2", "--max-delay", "5m", "job", "true"});
  site.check_mailed_once(kDay + kHour, "within 5m00s (--max-delay); unless the job is new");
}

TEST_CASE("with a tolerance of over 12 hours, the mail of one report does not hide the next") {
  const Args line{"-q", "--history", "--overdue", "13h", "--remind", "12h"};
  Site site(kHourly);
  install_check(site.time, line);
  site.start_at(2 * kMinute);
  for (const std::int64_t hour : {1, 14})
    REQUIRE(contains(site.repeat_at(hour * kHour), kRepeated));

  for (const std::int64_t hour : {16, 28}) {
    site.start_at(hour * kHour);
    check_one_mail(mails_at(site.time, hour * kHour + kMinute, 0, line), {kSkippedOnWeb1});
  }
}

TEST_CASE("a server that has missed a report does not cause a second mail") {
  Site site(kHourly, 3);
  site.start_at(2 * kMinute);
  site.quorum[0].kill9();
  site.repeat_at(kHour);
  site.start_at(2 * kHour);
  VirtualTime::restart_empty(site.quorum[0]);
  check_one_mail(mails_at(site.time, 2 * kHour + kMinute, 0),
                 {kSkippedOnWeb1, lacks_state(site.quorum[0])});

  CHECK(site.repeat_at(3 * kHour) == "");
  site.start_at(4 * kHour);
  CHECK(mails_at(site.time, 4 * kHour + kMinute, 0) == Mails{});
}

TEST_CASE("a late start is not mailed once the job has succeeded") {
  Site site(kFiveMinutes);
  REQUIRE(contains(site.start_at(7 * kMinute, {"--max-delay", "1m"}), phrase::kDidNotStartWithin));
  site.start_at(25 * kMinute);
  CHECK(mails_at(site.time, 26 * kMinute, 0) == Mails{});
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
    Site site(is_weekly ? kWeekly : kNightly);
    const std::int64_t due = is_weekly ? 7 * kDay : kDay;
    site.time.advance_to(due - 10 * kMinute);
    CHECK_EXIT(site.time.run({"--pause", "20m", "job"}), exit_with(0));
    site.start_at(due);

    if (is_weekly) site.check_mailed_once(due + 20 * kMinute, "start the job's command line by");
    CHECK(mails_at(site.time, due + kHour, 0) == Mails{});
  }
}

TEST_CASE("a time that a pause has skipped is not mailed during its rerun, or after it") {
  Site site(kWeekly);
  site.freeze_at(7 * kDay);
  Pipe input;
  Run rerun = start_long_run(site.time, kWeekly, input);
  CHECK(mails_at(site.time, 7 * kDay + 20 * kMinute, 0) == Mails{});

  input.writer.reset();
  CHECK_EXIT(rerun.wait(), exit_with(0));
  CHECK(mails_at(site.time, 7 * kDay + 35 * kMinute, 0) == Mails{});
}

TEST_CASE("neither other work nor an earlier week makes up for a time that a pause has skipped") {
  Site site(kWeekly);
  site.freeze_at(7 * kDay);
  CHECK_EXIT(site.time.run({"job", "true"}), exit_with(0));
  for (const char* const id : {"v1", "2029-12-31T02:30"})
    CHECK_EXIT(site.time.run({"--once-for", id, "job", "true"}), exit_with(0));

  const Pipe input;
  const Run repair = start_job(site.time, {}, input);
  site.check_mailed_once(7 * kDay + 20 * kMinute, "a pause was in effect");
}

TEST_CASE("a run that hangs since before a pause does not make up for the skipped time") {
  Site site(kWeekly);
  site.time.advance_to(7 * kDay);
  const Pipe input;
  const Run hung = start_long_run(site.time, kWeekly, input);

  site.freeze_at(14 * kDay);
  site.check_mailed_once(14 * kDay + 20 * kMinute, "a pause was in effect");
}

TEST_CASE("a skip that a person has seen on a terminal is not mailed") {
  Site site(kWeekly);
  site.time.advance_to(kDay + 10 * kMinute);
  const Terminal terminal;
  Launch late = site.time.launch({"--schedule", "30 2 * * 2", "--max-delay", "5m", "job", "true"});
  CHECK_EXIT(late.on_terminal(terminal.path()).run(), exit_with(75));
  REQUIRE(site.time.history("job").at("skipped").size() == 1);

  CHECK(mails_at(site.time, kDay + kHour, 0) == Mails{});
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

TEST_CASE("a month of overruns and reruns causes no mail; a lost week and a repeated start do") {
  SKIP_UNLESS(full_size());
  const std::string weekly = "30 14 * * 1";
  const Args weekly_line{"-q", "--schedule", weekly, "weekly", "true"};
  Site site(kEveryMinute, 3);
  VirtualTime& time = site.time;
  cron(time, "weekly", weekly);

  // The every-minute job is started only before each check and overrun, which covers its earlier
  // times.
  const auto check_at = [&](std::int64_t seconds) {
    site.start_at(seconds);
    return mails_at(time, seconds + 10, 0);
  };
  const auto overrun_at = [&](std::int64_t seconds) {
    site.start_at(seconds - kMinute);
    time.advance_to(seconds);
    Pipe input;
    Run run = start_long_run(time, kEveryMinute, input);
    CHECK(contains(site.start_at(seconds + kMinute), kBlocked));
    site.start_at(seconds + 2 * kMinute);
    CHECK(mails_at(time, seconds + 3 * kMinute, 0) == Mails{});

    input.writer.reset();
    CHECK_EXIT(run.wait(), exit_with(0));
    time.record_virtual_duration("job");
  };
  const auto freeze_at = [&](std::int64_t seconds) {
    time.advance_to(seconds - 5 * kMinute);
    CHECK_EXIT(time.run({"--pause", "30m", "*"}), exit_with(0));
    time.advance_to(seconds);
    CHECK(contains(time.run(weekly_line).err, "the job is not due again until"));
    time.advance_to(seconds + 5 * kMinute);
    CHECK_EXIT(time.run({"--resume", "*"}), exit_with(0));
  };

  for (std::int64_t day = 0; day < 35; ++day) {
    overrun_at(day * kDay + kHour);
    CHECK(check_at(day * kDay + kHour + 20 * kMinute) == Mails{});

    const std::int64_t afternoon = day * kDay + 12 * kHour;
    if (day % 7 == 0) {
      freeze_at(afternoon);
      CHECK_EXIT(time.run(weekly_line), exit_with(0));
    }
    CHECK(check_at(afternoon + 20 * kMinute) == Mails{});
  }

  const std::int64_t lost_week = 35 * kDay + 12 * kHour;
  freeze_at(lost_week);
  check_one_mail(check_at(lost_week + 20 * kMinute), {"weekly: a start was skipped"});

  site.repeat_at(36 * kDay);
  site.repeat_at(36 * kDay + kMinute);
  check_one_mail(check_at(36 * kDay + 20 * kMinute), {kRepeated});
}

}  // namespace
}  // namespace redlock::test::remind::skips
