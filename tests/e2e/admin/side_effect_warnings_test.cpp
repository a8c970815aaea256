// --pause, --resume, --break and --forget print an error, even with -q, if they affect another
// person's pause, a scheduled time or an unknown name. Ordinary use prints nothing.
#include <doctest/doctest.h>

#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "e2e/admin/fleet.h"
#include "support/base/text.h"
#include "support/program/phrases.h"

namespace redlock::test::team {
namespace {

const std::string kHowToRun = "to run it now, start its command line by hand, without --max-delay";

TEST_CASE("--resume and --history list a time that a pause has skipped") {
  const std::size_t servers = one_or_three();
  for (const std::string operand : {"*", "monthly"}) {
    for (const bool has_expired : {false, true}) {
      CAPTURE(operand);
      CAPTURE(has_expired);
      Fleet fleet(servers);
      fleet.cron("monthly", kMonthly);
      fleet.cron("yearly", "30 2 7 1 *");
      fleet.time.advance_to(31 * kDay - 5 * kMinute);
      fleet.run_silently({"--pause", "10m", operand});
      // The time is listed whether or not a host has tried to start the job.
      fleet.time.advance_to(31 * kDay + 1);
      if (!has_expired) CHECK_REFUSED(fleet.run({"--schedule", kMonthly, "monthly", "true"}, kBob));
      fleet.time.advance_to(31 * kDay + (has_expired ? kHour : 2 * kMinute));
      CHECK(fleet.error({"--resume", operand})
                .ends_with(" monthly: skipped by a pause: 2030-02-07 02:30:00; next run "
                           "2030-03-07 02:30:00; " +
                           kHowToRun));

      fleet.time.advance_to(33 * kDay);
      fleet.run_silently({"--pause", "10m", operand});
      fleet.run_silently({"--resume", operand});
      CHECK(fleet.time.monitor() == exit_with(0));
      const std::string by = has_expired ? "" : "; paused by alice on web1";
      CHECK(fleet.run({"--history", "monthly"})
                .out.ends_with("\nskipped by a pause: 2030-02-07 02:30:00" + by + "\n"));
      CHECK(fleet.ranges("monthly", "skipped_by_pause") == Lines{"2030-02-07T02:30:00Z x1"});
      CHECK(fleet.ranges("monthly", "missed").empty());
      CHECK(fleet.ranges("yearly", "skipped_by_pause").empty());
    }
  }
}

TEST_CASE("a skipped time can be run as --resume says, and is then no longer listed") {
  Fleet fleet(1);
  fleet.cron("job");
  fleet.time.advance_to(kHour);
  fleet.run_silently({"--pause", "inf", "job"});
  fleet.time.advance_to(3 * kDay + kHour);
  const ProcessResult resumed = fleet.run({"--json", "--resume", "job"});
  CHECK(Json::parse(resumed.out).at("resumed") == true);
  CHECK(Json::parse(resumed.err).at("level") == "error");
  CHECK(Json::parse(resumed.err).at("message") ==
        "skipped by a pause: 3 times, from 2030-01-08 02:30:00 to 2030-01-10 02:30:00; next run "
        "2030-01-11 02:30:00; " +
            kHowToRun);
  CHECK(fleet.run({"--schedule", kDaily, "job", "echo", "ran"}).out == "ran\n");
  CHECK(fleet.ranges("job", "skipped_by_pause") == Lines{"2030-01-08T02:30:00Z x2"});
  fleet.run_silently({"--resume", "job"});
}

TEST_CASE("a skipped time is only a warning if the job runs again within an hour") {
  Fleet fleet(1);
  fleet.cron("hourly", kHourly);
  fleet.time.advance_to(55 * kMinute);
  fleet.run_silently({"--pause", "1h", "*"});
  fleet.time.advance_to(65 * kMinute);
  fleet.run_silently({"--resume", "*"});
  CHECK(contains(fleet.time.run({"--resume", "*"}).err,
                 "hourly: skipped by a pause: 2030-01-07 03:30:00; next run 2030-01-07 04:30:00"));
}

TEST_CASE("of several pauses, the --resume that ends the last one lists the skipped times") {
  Fleet fleet(one_or_three());
  fleet.cron("billing-run");
  fleet.time.advance_to(kDay - kHour);
  fleet.run_silently({"--pause", "3h", "*"});
  fleet.run_silently({"--pause", "inf", "billing-*"}, kBob);
  fleet.time.advance_to(kDay + kHour);
  CHECK(contains(fleet.error({"--resume", "*"}), "another user's pause remains"));
  fleet.time.advance_to(2 * kDay + kHour);
  CHECK(contains(fleet.error({"--resume", "billing-*"}, kBob),
                 "billing-run: skipped by a pause: 2 times, from 2030-01-08 02:30:00 to "));
  CHECK(fleet.time.monitor() == exit_with(0));
}

TEST_CASE("a missed time stays in the history after any pause") {
  const std::size_t servers = one_or_three();
  for (const std::string operand : {"*", "job"}) {
    CAPTURE(operand);
    Fleet fleet(servers);
    fleet.cron("job");
    fleet.time.advance_to(2 * kDay - kHour);
    fleet.run_silently({"--pause", "2h", operand});
    CHECK(fleet.ranges("job", "missed") == Lines{"2030-01-08T02:30:00Z x1"});
    fleet.time.advance_to(2 * kDay + 1);
    fleet.run_silently({"--schedule", kDaily, "job", "true"}, kBob, 75);
    fleet.time.advance_to(2 * kDay + 2 * kHour);
    CHECK(fleet.time.monitor() == exit_with(1));

    fleet.time.advance_to(3 * kDay + 1);
    fleet.cron("job");
    CHECK(fleet.run({"--history", "job"})
              .out.ends_with("\nskipped by a pause: 2030-01-09 02:30:00; paused by alice on web1\n"
                             "missed 2030-01-08 02:30:00\n"));
  }
}

TEST_CASE(
    "a run that a pause refuses says why if its caller depends on it, but not on a schedule") {
  Fleet fleet(one_or_three());
  fleet.run_silently({"--once-for", "v1", "migrate", "--", "true"});
  fleet.run_silently({"--pause", "30m", "*", "--note", "deployment"}, kBob);
  for (const Args& options :
       {Args{"--once-for", "v2", "-w", "100ms"}, Args{"--once-for", "v2"}, Args{"-w", "100ms"}}) {
    Args args = options;
    args.insert(args.end(), {"migrate", "--", "true"});
    const ProcessResult refused = fleet.run(args);
    CHECK_EXIT(refused, exit_with(75));
    CHECK(contains(refused.err, phrase::kPausedBy + "bob on db1 until "));
    CHECK(refused.err.ends_with("; note: deployment\n"));
    CHECK(lines_of(refused.err).size() == 1);
  }
  fleet.run_silently({"--once-for", "v1", "-w", "100ms", "migrate", "--", "false"});
  fleet.run_silently({"--once-for", "v2", "-w", "100ms", "-E", "0", "migrate", "--", "false"});
  fleet.run_silently({"migrate", "--", "true"}, kAlice, 75);
  fleet.run_silently({"--schedule", kDaily, "migrate", "--", "true"}, kAlice, 75);
  fleet.run_silently({"--schedule", kDaily, "-w", "100ms", "migrate", "--", "true"}, kAlice, 75);
  fleet.run_silently(
      {"--schedule", kDaily, "--max-delay", "10m", "-w", "100ms", "migrate", "--", "true"}, kAlice,
      75);
}

TEST_CASE(
    "--pause says if it extends or does not shorten the same user's pause from another host") {
  Fleet fleet(one_or_three());
  for (const char* const name : {"a", "b"}) fleet.cron(name);
  fleet.run_silently({"--pause", "8h", "*", "--note", "incident"}, {"alice", "db1"});
  const std::string kept = fleet.error({"--pause", "10m", "*"});
  CHECK(
      kept.starts_with("redlock-run: this does not shorten an earlier pause, set with '*', for 2 "
                       "of 2 jobs (a, b): " +
                       phrase::kPausedBy + "alice on db1 until 2030-01-07 10:30:"));
  CHECK(kept.ends_with("; note: incident"));
  CHECK(fleet.time.history("a")["pause"]["host"] == "db1");

  fleet.run_silently({"--pause", "1h", "a"});
  fleet.run_silently({"--pause", "2h", "a"}, {"carol", "web1"});
  CHECK(contains(fleet.error({"--pause", "inf", "a"}, {"carol", "web2"}),
                 "a: this extends an earlier pause: " + phrase::kPausedBy + "carol on web1 until"));
  // The job stays paused for longer than requested, so this is reported even to the same person.
  CHECK(fleet.error({"--pause", "1h", "a"}, {"carol", "web2"}) ==
        "redlock-run: a: this does not shorten an earlier pause: " + phrase::kPausedBy +
            "carol on web2 until --resume");
}

TEST_CASE("--resume reports each pause of another user or host that it ends") {
  Fleet fleet(one_or_three());
  fleet.cron("db-main");
  fleet.run_silently({"--pause", "inf", "db-*"}, kBob);
  fleet.run_silently({"--pause", "1h", "*-main"}, {"alice", "web2"});
  fleet.run_silently({"--pause", "1h", "*"});
  fleet.run_silently({"--pause", "2h", "db-main"});

  const std::string ends = "redlock-run: db-main: this ends an earlier pause, set with ";
  const Lines errors = fleet.errors({"--resume", "db-main"});
  REQUIRE(errors.size() == 2);
  CHECK(errors[1].starts_with(ends + "'*-main': " + phrase::kPausedBy + "alice on web2 until "));
  CHECK(fleet.error({"--resume", "--yes", "db-main"}) ==
        ends + "'db-*': " + phrase::kPausedBy + "bob on db1 until --resume");
}

TEST_CASE("with --json, a removed pause is a JSON error, and at most five jobs are named") {
  Fleet fleet(1);
  for (const char* const name : {"a", "b", "c", "d", "e", "f"}) fleet.cron(name);
  fleet.run_silently({"--pause", "inf", "*"}, kBob);
  const ProcessResult resumed = fleet.run({"--json", "--resume", "--yes", "*"});
  CHECK_EXIT(resumed, exit_with(0));
  CHECK(Json::parse(resumed.out).size() == 6);
  CHECK(Json::parse(resumed.err).at("level") == "error");
  CHECK(Json::parse(resumed.err).at("message") ==
        "this ends an earlier pause, set with '*', for 6 of 6 jobs (a, b, c, d, e, ...): " +
            phrase::kPausedBy + "bob on db1 until --resume");
}

TEST_CASE("--break and --forget of one occurrence end neither a pause nor an alarm") {
  Fleet fleet(one_or_three());
  fleet.cron("job");
  fleet.time.advance_to(kDay + 1);
  CHECK_EXIT(fleet.run({"--min-hold", "1d", "--schedule", kDaily, "job", "false"}), exit_with(1));
  fleet.time.advance_to(kDay + kHour);
  fleet.run_silently({"--pause", "inf", "*"}, kBob);
  for (const Args& command :
       {Args{"--break", "--yes", "job"}, Args{"--forget", "--yes", "--schedule", kDaily, "job"}}) {
    CHECK(fleet.errors(command).empty());
    CHECK(fleet.time.monitor() == exit_with(1));
    const Json job = fleet.time.history("job");
    CHECK(job["due"] == "2030-01-08T02:30:00Z");
    CHECK(job["pause"]["user"] == "bob");
  }
}

TEST_CASE("each command says that no job has a mistyped name, and exits with 0") {
  Fleet fleet(one_or_three());
  for (const char* const name : {"nightly", "db1", "db2"}) fleet.cron(name);
  for (const Args& command : {Args{"--resume"}, Args{"--break", "--yes"}, Args{"--forget", "--yes"},
                              Args{"--slots", "2", "--break", "--yes"}}) {
    Args args = command;
    args.emplace_back("nightyl");
    CHECK(fleet.error(args) ==
          "redlock-run: nightyl: " + phrase::kNoSuchJob + "; see --history for the names");
    args.emplace_back("--json");
    CHECK(Json::parse(fleet.error(args)).at("level") == "error");
  }
  // Neither the state of --remind nor an earlier pause makes it a job.
  CHECK_EXIT(fleet.run({"--history", "nightyl", "--overdue", "15m", "--remind", "12h"}),
             exit_with(1));
  for (int i = 0; i < 2; ++i) {
    CHECK(fleet.error({"--pause", "1h", "nightyl"})
              .ends_with(phrase::kNoSuchJob +
                         ", but a new one would be paused; see --history for the names"));
  }
  fleet.run_silently({"nightyl", "true"}, kAlice, 75);
  CHECK(contains(fleet.error({"--pause", "1h", "db[12]"}),
                 phrase::kNoSuchJob + " (brackets alone do not make a pattern), but a new one"));
  CHECK(contains(fleet.error({"--pause", "1h", "db\\*"}), phrase::kNoSuchJob));
  CHECK(contains(fleet.error({"--forget", "--yes", "db?"}), phrase::kNoSuchJob));
  fleet.run_silently({"db1", "true"});

  CHECK(fleet.errors({"--forget", "--yes", "nightly"}).empty());
  CHECK(contains(fleet.error({"--resume", "nightly"}), phrase::kNoSuchJob));
}

TEST_CASE("a mistyped name is also reported while one server of three is down") {
  Fleet fleet(3);
  fleet.cron("nightly");
  fleet.quorum[0].kill9();
  CHECK(contains(fleet.error({"--pause", "1h", "nightyl"}), phrase::kNoSuchJob));
  CHECK(contains(fleet.error({"--break", "--yes", "nighty"}), phrase::kNoSuchJob));
  fleet.run_silently({"--pause", "1h", "nightly"});
}

TEST_CASE("setting, extending and ending one's own pause is silent, beside others by name") {
  Fleet fleet(one_or_three());
  for (const char* const name : {"billing-a", "web", "held"}) fleet.cron(name);
  for (const char* const operand : {"web", "*"}) {
    for (const char* const duration : {"10m", "10m", "1h", "inf", "inf"})
      fleet.run_silently({"--pause", duration, operand});
    for (int i = 0; i < 2; ++i) fleet.run_silently({"--resume", operand});
  }
  fleet.run_silently({"--pause", "10m", "web"}, kBob);
  fleet.time.advance_to(kHour);
  for (const char* const name : {"billing-a", "held"})
    fleet.run_silently({"--pause", "inf", name}, kBob);
  fleet.run_silently({"--pause", "10m", "*"});
  fleet.run_silently({"--resume", "*"});
  for (const char* const name : {"billing-a", "held"})
    CHECK(fleet.time.history(name)["pause"]["user"] == "bob");
  fleet.run_silently({"web", "true"});
}

/// Checks that --pause, --resume and --break print no error for `name`, which is not locked.
void check_known_name(Fleet& fleet, const std::string& name) {
  CAPTURE(name);
  CHECK(fleet.errors({"--break", "--yes", name}).empty());
  fleet.run_silently({"--resume", name});
  fleet.run_silently({"--pause", "1m", name});
  fleet.run_silently({"--resume", name});
}

TEST_CASE("a job is known by a cooldown, a slot, a skipped run or an expired history") {
  Fleet fleet(one_or_three());
  fleet.run_silently({"plain", "true"});
  fleet.run_silently({"--slots", "2", "pool", "true"});
  fleet.run_silently({"--once-per", "1h", "cooling", "true"});
  fleet.quorum.each(0, fleet.quorum.size(), [](RedisServer& server) {
    for (const std::string& key : server.keys()) {
      if (key.starts_with("{lock:cooling}")) server.del(key);
    }
  });
  fleet.run_silently({"--pause", "1m", "cooling"});
  fleet.run_silently({"--resume", "cooling"});
  CHECK(fleet.errors({"--break", "--yes", "cooling"}).empty());

  fleet.time.advance_to(kHour);
  CHECK_EXIT(fleet.run({"--schedule", kDaily, "--max-delay", "1m", "skipped", "true"}),
             exit_with(75));
  for (const char* const name : {"plain", "pool", "skipped"}) check_known_name(fleet, name);
  // The run has used only one of the slots.
  for (const char* const slot : {"pool#1", "pool#2"})
    CHECK(fleet.errors({"--break", "--yes", slot}).empty());

  fleet.time.advance_to(100 * kDay);
  for (const char* const name : {"plain", "pool"}) {
    check_known_name(fleet, name);
    CHECK(fleet.errors({"--forget", "--yes", name}).empty());
  }
}

TEST_CASE("ordinary use is silent with a restricted ACL") {
  const Args commands{"+eval", "+get", "+set", "+pttl", "+pexpire", "+del"};
  for (const Args& keys :
       {Args{"~lock:*", "~{lock:*"}, Args{"~lock:*", "~{lock:job}:fence", "~{lock:job}:pause*"}}) {
    CAPTURE(keys.size());
    Fleet fleet(1);
    fleet.cron("job");
    Args rules{"ACL", "SETUSER", "cron", "on", ">secret"};
    for (const Args& part : {keys, commands}) rules.append_range(part);
    fleet.quorum[0].command(rules);
    const VirtualTime restricted({"-q", "-r", fleet.quorum[0].url("cron:secret")}, {});
    for (const Args& command : {Args{"--resume", "job"}, Args{"--pause", "1h", "job"},
                                Args{"--resume", "job"}, Args{"--break", "--yes", "job"}}) {
      const ProcessResult result = restricted.run(command);
      CHECK_EXIT(result, exit_with(0));
      CHECK(result.err == "");
    }
  }
}

TEST_CASE("a cron line that waits reports each pause twice a day, on one host") {
  Fleet fleet(one_or_three());
  const Args line{"-w", "0.2", "job", "true"};
  fleet.run_silently(line);
  fleet.run_silently({"--pause", "inf", "job"});
  const auto is_reported = [&](const Operator& host) {
    const ProcessResult result = fleet.run(line, host);
    CHECK_EXIT(result, exit_with(75));
    CHECK((result.err.empty() ||
           contains(result.err, "COMMAND was not started: " + phrase::kPausedBy + "alice")));
    return !result.err.empty();
  };
  CHECK(is_reported(kAlice));
  CHECK_FALSE(is_reported(kBob));
  fleet.time.advance_to(11 * kHour);
  CHECK_FALSE(is_reported(kAlice));
  fleet.time.advance_to(13 * kHour);
  CHECK(is_reported(kBob));
  fleet.run_silently({"--resume", "job"});
  fleet.run_silently({"--pause", "inf", "job"});
  CHECK(is_reported(kAlice));
}

}  // namespace
}  // namespace redlock::test::team
