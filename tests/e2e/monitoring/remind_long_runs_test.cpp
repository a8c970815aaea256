// The mails about runs that take too long or hang: when a check with --remind, or a skipped run,
// treats such a run as a new problem.
#include <doctest/doctest.h>

#include <csignal>
#include <cstdint>
#include <string>
#include <vector>

#include "e2e/monitoring/cron_mails.h"
#include "e2e/repeated_break.h"
#include "support/runner/test_size.h"

namespace redlock::test::remind {
namespace {

const Args kCheckOptions{"--overdue", "--within"};

TEST_CASE("the skips of a hung every-minute job do not displace the reminder") {
  RedisServer server;
  VirtualTime time(server);
  const Pipe input;
  const Run hung = start_long_run(time, kEveryMinute, input);
  install_check(time);
  check_one_mail(skips_at(time, 2 * kMinute), {kBlocked});
  check_one_mail(mails_at(time, 20 * kMinute, 1), {"job: " + phrase::kOverdueBy});
  for (std::int64_t now = 21 * kMinute; now < 70 * kMinute; now += kMinute)
    CHECK(skips_at(time, now) == Mails{});
  CHECK(mails_at(time, 70 * kMinute, 1) == Mails{});
  CHECK(time.history("job")["skipped"].size() == 20);
  check_one_mail(skips_at(time, 12 * kHour + 5 * kMinute), {kBlocked});
  check_one_mail(mails_at(time, 12 * kHour + 20 * kMinute, 1), {"; running on "});
}

TEST_CASE("a five-minute job that takes six minutes causes two mails a day") {
  SKIP_UNLESS(full_size());
  for (const std::size_t servers : {1U, 3U}) {
    CAPTURE(servers);
    Quorum quorum(servers);
    VirtualTime time = time_of(quorum);
    std::vector<std::int64_t> mailed;
    // The job overruns every 50 minutes, which is one run of ten.
    for (std::int64_t start = 0; start < kDay; start += 50 * kMinute) {
      time.advance_to(start);
      Pipe input;
      Run run = start_long_run(time, kFiveMinutes, input);
      for (const std::string& mail : skips_at(time, start + 5 * kMinute, kFiveMinutes)) {
        CHECK(contains(mail, kBlocked));
        mailed.push_back(start / kMinute);
      }
      time.advance_to(start + 6 * kMinute);
      input.writer.reset();
      CHECK_EXIT(run.wait(), exit_with(0));
      CHECK(run.err() == "");
    }
    CHECK(mailed == std::vector<std::int64_t>{0, 750});
  }
}

/// A five-minute job that has just succeeded, and its check with `option` and a limit of 15
/// minutes.
struct MonitoredJob {
  explicit MonitoredJob(const std::string& option)
      : check{"-q", "--history", option, "15m", "--remind", "12h"} {
    run_at(0);
    install_check(time, check);
  }

  void run_at(std::int64_t seconds, int status = 0) {
    time.advance_to(seconds);
    cron(time, "job", kFiveMinutes, status);
  }

  /// The number of mails of a check at `seconds`, at which the job must be running and late.
  std::size_t count_mails_at(std::int64_t seconds) {
    const Mails mails = mails_at(time, seconds, 1, check);
    for (const std::string& mail : mails) CHECK(contains(mail, "; running on "));
    return mails.size();
  }

  /// Runs the job for 46 minutes, with success. Returns the number of mails after 30 of them.
  std::size_t overrun_at(std::int64_t start) {
    time.advance_to(start);
    Pipe input;
    Run run = start_long_run(time, kFiveMinutes, input);
    const std::size_t mails = count_mails_at(start + 30 * kMinute);

    time.advance_to(start + 46 * kMinute);
    input.writer.reset();
    CHECK_EXIT(run.wait(), exit_with(0));
    time.record_virtual_duration("job");
    return mails;
  }

  RedisServer server;
  VirtualTime time{server};
  const Args check;
};

TEST_CASE("a job that outlasts the tolerance in every run is one problem for the check") {
  SKIP_UNLESS(full_size());
  for (const std::string& option : kCheckOptions) {
    CAPTURE(option);
    MonitoredJob job(option);
    std::vector<std::int64_t> mailed;
    for (std::int64_t start = 5 * kMinute; start < kDay; start += 50 * kMinute)
      mailed.insert(mailed.end(), job.overrun_at(start), start / kMinute);
    CHECK(mailed == std::vector<std::int64_t>{5, 755});
  }
}

TEST_CASE("long runs that succeed are one problem, even with a brief failure between them") {
  for (const std::string& option : all_or_sample(kCheckOptions, 1)) {
    CAPTURE(option);
    MonitoredJob job(option);
    std::vector<std::int64_t> mailed;
    for (std::int64_t start = 5 * kMinute; start < kDay; start += 130 * kMinute) {
      mailed.insert(mailed.end(), job.overrun_at(start), start / kMinute);
      job.run_at(start + 120 * kMinute, 1);
      job.run_at(start + 125 * kMinute);
    }
    CHECK(mailed == std::vector<std::int64_t>{5, 785});
  }
}

TEST_CASE("a long run is a new problem once the previous one has left the history") {
  MonitoredJob job("--overdue");
  CHECK(job.overrun_at(5 * kMinute) == 1);
  for (std::int64_t i = 0; i < 20; ++i) job.run_at(kHour + i * 5 * kMinute);
  CHECK(job.overrun_at(160 * kMinute) == 1);
}

TEST_CASE("after a long success, a hang is reported once it has lasted twice as long") {
  for (const std::string& option : kCheckOptions) {
    CAPTURE(option);
    MonitoredJob job(option);
    CHECK(job.overrun_at(5 * kMinute) == 1);

    job.time.advance_to(55 * kMinute);
    const Pipe input;
    const Run hung = start_long_run(job.time, kFiveMinutes, input);
    CHECK(job.count_mails_at((55 + 88) * kMinute) == 0);
    CHECK(job.count_mails_at((55 + 96) * kMinute) == 1);
    CHECK(job.count_mails_at((55 + 120) * kMinute) == 0);
  }
}

/// Ends a hung run in one of the ways that the manual describes.
void end_hang(MonitoredJob& job, Run& run, const std::string& way) {
  if (way == "--break") {
    const Launch command = job.time.launch({"--break", "job", "--yes"});
    CHECK_EXIT(break_twice(command, job.time.offset_seconds()), exit_with(0));
  }
  if (way == "--break" || way == "kill -9") {
    run.signal(SIGKILL);
    CHECK_EXIT(run.wait(), killed_by(SIGKILL));
    job.server.del(kJobKey);
    return;
  }

  run.signal(SIGTERM);
  CHECK_EXIT(run.wait(), way == "handler" ? exit_with(0) : killed_by(SIGTERM));
  job.time.record_virtual_duration("job");
  if (way == "--pause") CHECK_EXIT(job.time.run({"--pause", "1s", "job"}), exit_with(0));
}

TEST_CASE("each hang causes one mail, however the previous one has ended") {
  for (const std::string& option : kCheckOptions) {
    for (const std::string way : {"kill", "kill -9", "--break", "handler", "--pause"}) {
      CAPTURE(option);
      CAPTURE(way);
      MonitoredJob job(option);
      const std::string trap = way == "handler" ? "trap 'exit 0' TERM; " : "";
      for (const std::int64_t start : {5 * kMinute, 3 * kHour + 5 * kMinute}) {
        job.time.advance_to(start);
        const Pipe input;
        Run hung = start_job(job.time, {"--forward", "main", "--schedule", kFiveMinutes}, input,
                             trap + "echo on; read line");
        CHECK(job.count_mails_at(start + 30 * kMinute) == 1);
        CHECK(job.count_mails_at(start + 45 * kMinute) == 0);
        end_hang(job, hung, way);

        job.time.advance_to(start + 175 * kMinute);
        CHECK_EXIT(job.time.run({"--schedule", kFiveMinutes, "job", "true"}), exit_with(0));
      }
    }
  }
}

TEST_CASE("a further hang causes no mail if the job has been overdue since the previous one") {
  for (const std::string& option : all_or_sample(kCheckOptions, 1)) {
    CAPTURE(option);
    MonitoredJob job(option);
    job.time.advance_to(5 * kMinute);
    const Pipe input;
    Run first = start_long_run(job.time, kFiveMinutes, input);
    CHECK(job.count_mails_at(35 * kMinute) == 1);
    end_hang(job, first, "kill");
    CHECK(mails_at(job.time, 50 * kMinute, 1, job.check).size() == 1);

    job.time.advance_to(55 * kMinute);
    const Run second = start_long_run(job.time, kFiveMinutes, input);
    CHECK(job.count_mails_at(85 * kMinute) == 0);
  }
}

TEST_CASE("a retry that hangs after an earlier hang causes one mail") {
  for (const std::string& option : kCheckOptions) {
    CAPTURE(option);
    MonitoredJob job(option);
    const Args retried{"--schedule", kFiveMinutes, "--attempts", "2"};
    for (const std::int64_t start : {5 * kMinute, 3 * kHour + 5 * kMinute}) {
      job.time.advance_to(start);
      CHECK_EXIT(job.time.run(retried + Args{"job", "false"}), exit_with(1));

      job.time.advance_to(start + kMinute);
      const Pipe input;
      Run hung = start_job(job.time, retried, input);
      CHECK(job.count_mails_at(start + 30 * kMinute) == 1);
      CHECK(job.count_mails_at(start + 45 * kMinute) == 0);
      end_hang(job, hung, "kill");
      job.run_at(start + 175 * kMinute);
    }
  }
}

TEST_CASE("a hung slot is one problem for --within, even if the runs in another slot fail") {
  RedisServer server;
  VirtualTime time(server);
  const Args line{"-q", "--history", "--within", "15m", "--remind", "12h"};
  CHECK_EXIT(time.run({"--slots", "2", "job", "true"}), exit_with(0));
  install_check(time, line);

  const Pipe input;
  const Run hung = start_job(time, {"--slots", "2"}, input);
  std::vector<std::int64_t> mailed;
  for (std::int64_t hour = 1; hour < 15; ++hour) {
    time.advance_to(hour * kHour);
    CHECK_EXIT(time.run({"--slots", "2", "job", "false"}), exit_with(1));
    mailed.insert(mailed.end(), mails_at(time, hour * kHour + kMinute, 1, line).size(), hour);
  }
  CHECK(mailed == std::vector<std::int64_t>{1, 13});
}

}  // namespace
}  // namespace redlock::test::remind
