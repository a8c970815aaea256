// Checks "Reports", "Monitoring", "Nested locks" and "Delegated work" in redlock-run-limits(7).
#include <doctest/doctest.h>

#include <algorithm>
#include <cstdint>
#include <filesystem>
#include <fstream>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/text.h"
#include "e2e/virtual_time.h"
#include "support/base/temp_dir.h"
#include "support/manual/document.h"
#include "support/program/lock_run.h"
#include "support/runner/test_size.h"

namespace redlock::test::limits_examples {
namespace {

constexpr std::int64_t kMinute = VirtualTime::kMinute;
constexpr std::int64_t kHour = VirtualTime::kHour;
constexpr std::int64_t kDay = VirtualTime::kDay;

/// Converts a time such as "Tuesday 14:30" to seconds for VirtualTime::advance_to().
std::int64_t seconds_at(std::string_view text) {
  const std::vector<std::string_view> weekdays{"Monday", "Tuesday", "Wednesday"};
  const auto weekday = std::ranges::find(weekdays, take_field(text, " "));
  REQUIRE(weekday != weekdays.end());
  const std::int64_t hour = std::stoll(std::string(take_field(text, ":")));
  const std::int64_t minute = std::stoll(std::string(text));
  const std::int64_t since_monday =
      (weekday - weekdays.begin()) * kDay + hour * kHour + minute * kMinute;
  return since_monday - VirtualTime::kStart % kDay;
}

/// One start of the job. `result` is "runs the job", "silent: REASON" or "error: MESSAGE".
struct Row {
  std::string start;
  std::string host;
  std::string result;
};

/// A job that is started for several rows, in their order.
class ExampleJob {
 public:
  /// Each run that gets the lock keeps it for `run_seconds` of virtual time.
  ExampleJob(std::string schedule, std::int64_t run_seconds)
      : schedule_(std::move(schedule)), run_seconds_(run_seconds) {}

  /// Starts the job at the time and on the host of `row`, and checks the result.
  void check(const Row& row) {
    INFO(row.start, " on ", row.host);
    const std::int64_t now = seconds_at(row.start);
    if (holder_ && holder_start_ + run_seconds_ <= now) finish_holder();
    time_.advance_to(now);
    time_.host = row.host;

    // The command prints a line, and then waits for the file that finish_holder() creates.
    Run run = time_.launch({"-q", "--ttl", "10m", "--schedule", schedule_, "job"})
                  .args({"sh", "-c", R"(echo started; exec "$0" await "$1")", probe(), end_file_})
                  .start();
    REQUIRE(wait_until([&run] { return run.ended() || !run.out().empty(); }));
    const bool has_started = !run.out().empty();
    CHECK_SAFETY(!(has_started && holder_));
    REQUIRE(has_started == (row.result == "runs the job"));

    if (has_started) {
      holder_.emplace(std::move(run));
      holder_start_ = now;
    } else if (row.result.starts_with("silent: ")) {
      CHECK(run.err() == "");
    } else {
      REQUIRE(row.result.starts_with("error: "));
      CHECK_MESSAGE(contains(run.err(), replace_all(row.result, "error: ", "")), run.err());
    }
  }

 private:
  /// Sets the time back to the holder's start, and lets it exit. The clock of a running process
  /// does not advance, so the next run would report a later end as a wrong clock.
  void finish_holder() {
    time_.advance_to(holder_start_);
    std::ofstream(end_file_).close();
    CHECK_EXIT(holder_->wait(), exit_with(0));
    CHECK(holder_->err() == "");
    holder_.reset();
    std::filesystem::remove(end_file_);
  }

  const std::string schedule_;
  const std::int64_t run_seconds_;
  RedisServer server_;
  VirtualTime time_{server_};
  const TempDir dir_;
  const std::string end_file_ = dir_.file("end");
  std::optional<Run> holder_;
  std::int64_t holder_start_ = 0;
};

TEST_CASE("a job that blocks every second occurrence is reported by one host every 12 hours") {
  const std::vector<Row> rows{
      {"Monday 00:00", "web1", "runs the job"},
      {"Monday 04:00", "web2", "error: the lock is taken by other work"},
      {"Monday 04:00", "web3", "silent: web2 has reported it"},
      {"Monday 08:00", "web2", "runs the job"},
      {"Monday 12:00", "web1", "silent: the last report is 8 hours old"},
      {"Monday 16:00", "web3", "runs the job"},
      {"Monday 20:00", "web1", "error: the lock is taken by other work"},
  };
  ExampleJob job("0 */4 * * *", 5 * kHour);
  for (const Row& row : rows) job.check(row);
}

TEST_CASE("a line with too many times is reported at the second repeated start") {
  const std::vector<Row> rows{
      {"Monday 02:30", "web1", "runs the job"},
      {"Monday 14:30", "web1", "silent: the first repeated start"},
      {"Tuesday 02:30", "web2", "runs the job"},
      {"Tuesday 14:30", "web1", "silent: web1 has not attempted this occurrence"},
      {"Tuesday 14:30", "web2", "error: repeated start skipped"},
  };
  ExampleJob job("30 2 * * *", kMinute);
  for (const Row& row : rows) job.check(row);
}

void run_scheduled(const VirtualTime& time, const std::string& schedule) {
  CHECK_EXIT(time.run({"--schedule", schedule, "job", "true"}), exit_with(0));
}

TEST_CASE("a job that is moved to a later time is overdue until its first run at that time") {
  RedisServer server;
  VirtualTime time(server);
  run_scheduled(time, "30 2 * * *");
  time.advance_to(seconds_at("Tuesday 03:59"));
  CHECK(time.monitor() == exit_with(1));
  time.advance_to(seconds_at("Tuesday 04:00"));
  run_scheduled(time, "0 4 * * *");
  CHECK(time.monitor() == exit_with(0));
}

TEST_CASE("a job that has never been started fails only a check by name") {
  RedisServer server;
  const VirtualTime time(server);
  run_scheduled(time, "30 2 * * *");
  CHECK(time.monitor() == exit_with(0));
  CHECK_EXIT(time.run({"-q", "--history", "other", "--overdue", "15m"}), exit_with(1));
}

TEST_CASE("a job with two schedules is not overdue if only one of them stops") {
  RedisServer server;
  VirtualTime time(server);
  run_scheduled(time, "30 2 * * *");
  time.advance_to(seconds_at("Monday 14:30"));
  run_scheduled(time, "30 14 * * *");
  time.advance_to(seconds_at("Tuesday 14:00"));
  CHECK(time.monitor() == exit_with(0));
}

/// The command of the crontab line with ssh.
std::string ssh_command() {
  const std::string line = code_block(kLimitsPage, "Delegated work", "ssh ");
  return line.substr(line.find("ssh "));
}

/// Hosts that start a job on a remote host, which alone knows the server.
class SshCallers {
 public:
  SshCallers() {
    std::filesystem::create_symlink(binary(), dir_.file("redlock-run"));
    dir_.write("dump", "#!/bin/sh\necho \"$REDLOCK_OCCURRENCE\" >> dumps\n", 0755);
    // Like ssh, this joins its arguments for a second shell, which has the remote host's name.
    dir_.write("ssh",
               "#!/bin/sh\nexport RR_HOST_NAME=$1 REDLOCK_RUN_REDIS=" + server_.url() +
                   "\nshift\nexec sh -c \"$*\"\n",
               0755);
  }

  /// Runs `command` at 02:30 of `night`, which counts from 0: on two hosts at once, and then on a
  /// third. Returns their output, which cron would mail.
  std::string run_night(std::int64_t night, const std::string& command) {
    time_.advance_to(night * kDay);
    Run first = host("web1", command).start();
    Run second = host("web2", command).start();
    const std::string output = output_of(first.wait()) + output_of(second.wait());

    const ProcessResult late = host("web3", command).run();
    CHECK_EXIT(late, exit_with(0));
    return output + output_of(late);
  }

  /// The occurrences for which the job has run, one per line.
  std::string dumps() const { return read_file(dir_.file("dumps")); }

 private:
  static std::string output_of(const ProcessResult& result) { return result.out + result.err; }

  Launch host(const std::string& name, const std::string& command) {
    time_.host = name;
    return time_.launch({"-c", command}, "sh")
        .cwd(dir_.path())
        .env("PATH", dir_.path() + ":/usr/bin:/bin");
  }

  RedisServer server_;
  VirtualTime time_{{}, {&server_}};
  const TempDir dir_;
};

TEST_CASE("the crontab line with ssh keeps its schedule, and locks on the remote host") {
  SshCallers callers;
  CHECK(callers.run_night(0, ssh_command()) == "");
  CHECK_SAFETY(lines_of(callers.dumps()).size() <= 1);
  CHECK(callers.dumps() == "2030-01-07T02:30\n");
}

TEST_CASE("several hosts with the ssh line cause no mail on consecutive nights") {
  SKIP_UNLESS(full_size());
  SshCallers callers;
  for (std::int64_t night = 0; night < 4; ++night) {
    INFO(night);
    CHECK(callers.run_night(night, ssh_command()) == "");
  }

  CHECK_SAFETY(lines_of(callers.dumps()).size() <= 4);
  CHECK(callers.dumps() ==
        "2030-01-07T02:30\n2030-01-08T02:30\n2030-01-09T02:30\n2030-01-10T02:30\n");
}

TEST_CASE("without the option for several hosts, the ssh line reports repeated starts") {
  SKIP_UNLESS(full_size());
  const std::string option = code_span(kLimitsPage, "Delegated work", "--max-delay");
  const std::string command = replace_all(ssh_command(), option, "");

  SshCallers callers;
  CHECK(callers.run_night(0, command) == "");
  CHECK(contains(callers.run_night(1, command), "repeated start skipped"));
}

TEST_CASE("with the advised -k, a nested run frees its lock when the outer run kills the job") {
  SKIP_UNLESS(full_size());
  RedisServer server;
  const TempDir dir;
  const std::string advice = code_span(kLimitsPage, "Nested locks", "-k 3s");
  const std::string nested =
      "\"$0\" --ttl 5m " + advice + " db -c 'trap \"\" TERM; touch in; sleep 600'";

  const ProcessResult result =
      redlock({"--max-run", "3s", "job", "--", "sh", "-c", nested, binary()})
          .env("REDLOCK_RUN_REDIS", server.url())
          .cwd(dir.path())
          .run();
  CHECK_EXIT(result, exit_with(124));
  REQUIRE(exists(dir.file("in")));
  CHECK(!server.exists("lock:db"));
}

}  // namespace
}  // namespace redlock::test::limits_examples
