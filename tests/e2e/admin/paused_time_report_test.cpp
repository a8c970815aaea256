// Who learns that a pause has skipped a scheduled time: one host reports it for a job that runs
// weekly or less often, and the history of every job names the pause.
#include <doctest/doctest.h>

#include <string>

#include "e2e/admin/fleet.h"
#include "support/program/phrases.h"

namespace redlock::test::team {
namespace {

const std::string kNotDueAgain = "the job is not due again until ";

/// Whether a run of "job" that a pause refuses prints the report. It may print nothing else.
bool reports_pause(Fleet& fleet, const std::string& schedule, Args options = {},
                   const Operator& host = kAlice) {
  options.append_range(Args{"--schedule", schedule, "job", "true"});
  const ProcessResult result = fleet.run(options, host);
  CHECK_REFUSED(result);
  CHECK_MESSAGE((result.err.empty() || contains(result.err, kNotDueAgain)), result.err);
  return !result.err.empty();
}

TEST_CASE("one host reports the monthly time that a freeze skips, and its advice runs the job") {
  Fleet fleet = single_or_degraded();
  fleet.cron("job", kMonthly);
  fleet.time.advance_to(31 * kDay - 10 * kMinute);
  fleet.run_silently({"--pause", "30m", "--note", "release", "*"}, kBob);

  fleet.time.advance_to(31 * kDay + 1);
  const ProcessResult first = fleet.run({"--schedule", kMonthly, "job", "true"});
  CHECK_REFUSED(first);
  CHECK(
      first.err.starts_with("redlock-run: job: occurrence '2030-02-07T02:30' was not started, "
                            "and " +
                            kNotDueAgain + "2030-03-07 02:30:00; "));
  CHECK(contains(first.err, phrase::kPausedBy + "bob on db1 until 2030-02-07 02:50:"));
  CHECK(first.err.ends_with("; note: release\n"));
  CHECK(lines_of(first.err).size() == 1);
  CHECK_FALSE(reports_pause(fleet, kMonthly, {}, kBob));

  fleet.time.advance_to(31 * kDay + kHour);
  CHECK(fleet.run({"--schedule", kMonthly, "job", "echo", "ran"}).out == "ran\n");
}

TEST_CASE("a long pause is reported for each time of a weekly job, but not for a Friday") {
  Fleet fleet = single_or_degraded();
  const std::string weekly = "30 2 * * 1";
  fleet.cron("job", weekly);
  fleet.run_silently({"--pause", "inf", "job"});
  for (const int day : {7, 14}) {
    fleet.time.advance_to(day * kDay + 1);
    CHECK(reports_pause(fleet, weekly));
    fleet.time.advance_to((day + 1) * kDay);
    CHECK_FALSE(reports_pause(fleet, weekly));
  }

  fleet.time.advance_to(18 * kDay + 1);
  CHECK_FALSE(reports_pause(fleet, "30 2 * * 1-5"));
  // The next time is exactly six days later.
  fleet.time.advance_to(22 * kDay + 1);
  CHECK_FALSE(reports_pause(fleet, "30 2 * * 1,2"));
}

TEST_CASE("a paused time that already has an attempt is not reported") {
  Fleet fleet = single_or_degraded();
  CHECK_EXIT(fleet.run({"--schedule", kMonthly, "--attempts", "3", "job", "false"}), exit_with(1));
  fleet.run_silently({"--pause", "inf", "job"});
  CHECK_FALSE(reports_pause(fleet, kMonthly, {"--attempts", "3"}));
}

TEST_CASE("a pause that ends within --max-delay is reported once, whether or not a poll follows") {
  Fleet fleet = single_or_degraded();
  fleet.cron("job", kMonthly);
  const Args limit{"--max-delay", "2h"};
  const Args poll{"--schedule", kMonthly, "--max-delay", "2h", "job", "echo", "ran"};

  fleet.time.advance_to(31 * kDay - 10 * kMinute);
  fleet.run_silently({"--pause", "30m", "*"});
  fleet.time.advance_to(31 * kDay + 1);
  CHECK(reports_pause(fleet, kMonthly, limit));
  fleet.time.advance_to(31 * kDay + 5 * kMinute);
  CHECK_FALSE(reports_pause(fleet, kMonthly, limit, kBob));

  fleet.time.advance_to(31 * kDay + 25 * kMinute);
  const ProcessResult made_up = fleet.run(poll);
  CHECK(made_up.out + made_up.err == "ran\n");
}

TEST_CASE("the report of a short pause does not hide that the polls after it have lost the time") {
  for (const bool is_blocked : {true, false}) {
    CAPTURE(is_blocked);
    Fleet fleet(1);
    fleet.cron("job", kMonthly);
    fleet.time.advance_to(31 * kDay + 1);
    fleet.run_silently({"--pause", "30m", "job"});
    CHECK(reports_pause(fleet, kMonthly, {"--max-delay", "2h"}));

    fleet.time.advance_to(31 * kDay + (is_blocked ? kHour : 3 * kHour));
    if (is_blocked) fleet.quorum[0].set_px(kJobKey, "other", 600'000);
    const ProcessResult poll =
        fleet.run({"--schedule", kMonthly, "--max-delay", "2h", "job", "true"});
    CHECK_REFUSED(poll);
    CHECK_MESSAGE(contains(poll.err, phrase::kWasSkipped), poll.err);

    const Json skipped = fleet.time.history("job").value("skipped", Json::array());
    REQUIRE(skipped.size() == 1);
    CHECK(skipped[0].at("reason") == (is_blocked ? "held" : "too_late"));
  }
}

TEST_CASE("after a pause that outlasts --max-delay, the polls do not report the time as too late") {
  Fleet fleet = single_or_degraded();
  fleet.cron("job", kMonthly);
  fleet.time.advance_to(31 * kDay + 1);
  fleet.run_silently({"--pause", "2h", "job"});
  CHECK(reports_pause(fleet, kMonthly, {"--max-delay", "1h"}));

  fleet.time.advance_to(31 * kDay + 3 * kHour);
  CHECK_FALSE(reports_pause(fleet, kMonthly, {"--max-delay", "1h"}));
}

TEST_CASE("the morning after, the history names the user and note of the pause") {
  Fleet fleet = single_or_degraded();
  const std::string note = "disk [schedule=x;due=1] 100%; é";
  const Args line{"--schedule", kDaily, "job", "true"};
  fleet.cron("job");
  fleet.time.advance_to(20 * kHour);
  // With a pattern, the pause has its longer stored form.
  fleet.run_silently({"--pause", "10h", "--note", note, fleet.quorum.size() == 1 ? "job" : "*"},
                     kBob);
  fleet.time.advance_to(kDay + 1);
  fleet.run_silently(line, kAlice, 75);

  // A later pause also refuses a start for that time, but has not skipped it.
  fleet.time.advance_to(kDay + 8 * kHour);
  fleet.run_silently({"--pause", "10m", "--note", "release", "job"});
  fleet.run_silently(line, kAlice, 75);

  fleet.time.advance_to(kDay + 9 * kHour);
  const std::string text =
      "skipped by a pause: 2030-01-08 02:30:00; paused by bob on db1; note: " + note + "\n";
  for (const char* const action : {"--history", "--status"})
    CHECK(contains(fleet.time.run({action, "job"}).out, text));
  const Json by = fleet.time.history("job").at("skipped_by_pause").at(0).at("paused_by");
  CHECK(by.at("user") == "bob");
  CHECK(by.at("host") == "db1");
  CHECK(by.at("note") == note);
  CHECK(by.at("time").get<std::string>().starts_with("2030-01-07T22:30:"));

  fleet.time.advance_to(2 * kDay + 1);
  fleet.cron("job");
  CHECK(contains(fleet.time.run({"--history", "job"}).out, text));
}

TEST_CASE("the history does not name a pause for a time that another one has skipped") {
  Fleet fleet = single_or_degraded();
  const Args line{"--schedule", kDaily, "job", "true"};
  const auto names = [&fleet] {
    Lines users;
    for (const Json& range : fleet.time.history("job").value("skipped_by_pause", Json::array()))
      users.push_back(range.value("/paused_by/user"_json_pointer, "unknown"));
    return users;
  };
  fleet.cron("job");

  // No host starts the job during the first pause.
  fleet.time.advance_to(kDay - kHour);
  fleet.run_silently({"--pause", "2h", "job"}, kBob);
  fleet.time.advance_to(kDay + 8 * kHour);
  fleet.run_silently({"--pause", "10m", "job"});
  fleet.run_silently(line, kAlice, 75);
  CHECK(names() == Lines{"unknown"});

  fleet.time.advance_to(2 * kDay - kHour);
  fleet.run_silently({"--pause", "2h", "job"});
  fleet.time.advance_to(2 * kDay + 1);
  fleet.run_silently(line, kBob, 75);
  CHECK(names() == Lines{"alice", "unknown"});
}

}  // namespace
}  // namespace redlock::test::team
