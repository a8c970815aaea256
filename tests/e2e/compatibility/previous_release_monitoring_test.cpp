// The previous release and this version monitor and pause the same jobs, as during an upgrade.
#include <doctest/doctest.h>

#include <csignal>
#include <cstdint>
#include <nlohmann/json.hpp>
#include <string>

#include "e2e/compatibility/previous_release.h"
#include "e2e/virtual_time.h"
#include "support/program/phrases.h"

namespace redlock::test::mixed_monitoring {
namespace {

using Args = VirtualTime::Args;

constexpr std::int64_t kHour = VirtualTime::kHour;
constexpr std::int64_t kDay = VirtualTime::kDay;

const Args kCheck{"-q", "--history", "--overdue", "15m", "--remind", "12h"};

Args daily(const std::string& name, const std::string& script) {
  return {"-q", "--schedule", "30 2 * * *", name, "-c", script};
}

/// The names in the output of `option` with --json.
Args listed_names(const VirtualTime& time, Version version, const std::string& option) {
  const ProcessResult result = time.launch({"--json", option}, program_of(version)).run();
  CHECK_EXIT(result, exit_with(0));
  CHECK(result.err == "");
  Args names;
  for (const nlohmann::json& job : nlohmann::json::parse(result.out)) names.push_back(job["name"]);
  return names;
}

TEST_CASE("a time for which a pause has refused a run of one version is excused by the other") {
  SKIP_UNLESS(has_previous_release());
  for (const auto& [first, second] : kBothOrders) {
    CAPTURE(name_of(first));
    RedisServer server;
    VirtualTime time(server);
    const auto run = [&time](Version version, const Args& args) {
      return time.launch(args, program_of(version)).run();
    };

    // The job has never run, so only the refused run records the time.
    CHECK_EXIT(run(second, {"--pause", "1h", "--note", "a [schedule=x;due=1]", "job"}),
               exit_with(0));
    CHECK_REFUSED(run(first, daily("job", "true")));
    time.advance_to(8 * kHour);
    CHECK_EXIT(run(second, {"--history", "job", "--overdue", "15m"}), exit_with(0));
    const auto job = nlohmann::json::parse(run(second, {"--json", "--history", "job"}).out);
    CHECK(job.at("schedule") == "30 2 * * *");
    CHECK(job.at("due") == "2030-01-08T02:30:00Z");
  }
}

TEST_CASE("one version lists no further job after --remind and a pause of the other, and runs it") {
  SKIP_UNLESS(has_previous_release());
  for (const auto& [first, second] : kBothOrders) {
    CAPTURE(name_of(first));
    RedisServer server;
    VirtualTime time(server);
    const auto run = [&time](Version version, const Args& args) {
      return time.launch(args, program_of(version)).run();
    };
    CHECK_EXIT(run(first, daily("job", "false")), exit_with(1));
    time.advance_to(kHour);
    CHECK(run(first, kCheck).out.starts_with("job: " + phrase::kOverdueBy));
    CHECK_EXIT(run(first, {"--history", "typo", "--within", "1d", "--remind", "1d"}), exit_with(1));
    for (const char* const argument : {"*", "job"}) {
      CHECK_EXIT(run(first, {"--pause", "inf", argument}), exit_with(0));
      CHECK_REFUSED(run(second, {"-n", "job", "true"}));
      CHECK_EXIT(run(first, {"--resume", argument}), exit_with(0));
    }

    time.advance_to(kDay);
    CHECK(listed_names(time, second, "--history") == Args{"job"});
    CHECK(listed_names(time, second, "--list") == Args{});
    const ProcessResult result = run(second, daily("job", "echo ran"));
    CHECK(result.out + result.err == "ran\n");
    CHECK_SAFETY(run(second, daily("job", "echo again")).out == "");
    const ProcessResult history = run(second, {"--history", "job"});
    CHECK_EXIT(history, exit_with(0));
    CHECK_FALSE(contains(history.out + history.err, "skipped"));
    const ProcessResult check = run(first, kCheck);
    CHECK_EXIT(check, exit_with(0));
    CHECK(check.out + check.err == "");
  }
}

TEST_CASE("a failed run of one version keeps the other's state of --remind") {
  SKIP_UNLESS(has_previous_release());
  for (const auto& [first, second] : kBothOrders) {
    CAPTURE(name_of(first));
    RedisServer server;
    VirtualTime time(server);
    CHECK_EXIT(time.launch(daily("job", "false"), program_of(first)).run(), exit_with(1));
    time.advance_to(kDay - kHour);
    CHECK(
        time.launch(kCheck, program_of(first)).run().out.starts_with("job: " + phrase::kOverdueBy));

    time.advance_to(kDay);
    CHECK_EXIT(time.launch(daily("job", "false"), program_of(second)).run(), exit_with(1));
    time.advance_to(kDay + kHour);
    const ProcessResult check = time.launch(kCheck, program_of(first)).run();
    CHECK_EXIT(check, exit_with(1));
    CHECK(check.out + check.err == "");
  }
}

TEST_CASE("both versions together report a problem once per interval of --remind") {
  SKIP_UNLESS(has_previous_release());
  for (const auto& [first, second] : kBothOrders) {
    CAPTURE(name_of(first));
    RedisServer server;
    VirtualTime time(server);
    const auto report = [&time](Version version) {
      const ProcessResult check = time.launch(kCheck, program_of(version)).run();
      CHECK_EXIT(check, exit_with(1));
      return check.out + check.err;
    };
    CHECK_EXIT(time.run(daily("job", "false")), exit_with(1));
    time.advance_to(kHour);
    CHECK(report(first).starts_with("job: " + phrase::kOverdueBy));
    time.advance_to(2 * kHour);
    CHECK(report(second) == "");
    time.advance_to(14 * kHour);
    CHECK(report(second).starts_with("job: " + phrase::kOverdueBy));
    CHECK(report(first) == "");
  }
}

TEST_CASE("both versions together send one mail for each hang") {
  SKIP_UNLESS(has_previous_release());
  for (const auto& [first, second] : kBothOrders) {
    INFO(name_of(first), " before ", name_of(second));
    RedisServer server;
    VirtualTime time(server);
    for (const std::int64_t start : {kHour, 5 * kHour}) {
      time.advance_to(start - kHour);
      CHECK_EXIT(time.run({"--schedule", "30 * * * *", "job", "true"}), exit_with(0));
      time.advance_to(start);
      Run hung = time.launch({"--ttl", "1h", "--schedule", "30 * * * *", "job", "-c",
                              "echo on; sleep 1000"})
                     .start();
      hung.run_until([&hung] { return !hung.out().empty(); });

      time.advance_to(start + 2 * kHour);
      std::string mail;
      for (const Version version : {first, second, first})
        mail += time.launch(kCheck, program_of(version)).run().out;
      CHECK_MESSAGE(lines_of(mail).size() == 1, mail);

      hung.signal(SIGTERM);
      CHECK_EXIT(hung.wait(), killed_by(SIGTERM));
    }
  }
}

TEST_CASE("--overdue of both versions agrees after --pause, --resume and --acknowledge") {
  SKIP_UNLESS(has_previous_release());
  for (const std::string argument : {"*", "job"}) {
    // The job has succeeded, has failed, or has missed a time before the pause.
    for (const std::string before : {"success", "failure", "miss"}) {
      CAPTURE(argument);
      CAPTURE(before);
      RedisServer server;
      VirtualTime time(server);
      const auto check_both = [&time](int status) {
        for (const Version version : kBothVersions) {
          CAPTURE(name_of(version));
          const Args check{"--history", "--overdue", "15m"};
          CHECK_EXIT(time.launch(check, program_of(version)).run(), exit_with(status));
        }
      };
      CHECK_EXIT(time.run(daily("job", "true")), exit_with(0));
      time.advance_to(kDay);
      if (before != "miss") time.run(daily("job", before == "success" ? "true" : "false"));
      time.advance_to(kDay + kHour);
      CHECK_EXIT(time.run({"--pause", "inf", argument}), exit_with(0));
      time.advance_to(3 * kDay + kHour);
      CHECK_EXIT(time.run({"--resume", argument}), exit_with(0));
      time.advance_to(3 * kDay + 2 * kHour);
      check_both(before == "success" ? 0 : 1);
      CHECK_EXIT(time.run({"--acknowledge", "job"}), exit_with(0));
      check_both(0);
      time.advance_to(4 * kDay + kHour);
      check_both(1);
      CHECK_EXIT(time.run(daily("job", "true")), exit_with(0));
      check_both(0);
    }
  }
}

TEST_CASE("runs and monitors of the previous release honor the pauses of several users") {
  SKIP_UNLESS(has_previous_release());
  RedisServer server;
  VirtualTime time(server);
  const auto old = [&time](const Args& args) {
    return time.launch(args, program_of(Version::previous)).run();
  };
  const auto control = [&time](const char* user, const Args& args) {
    CHECK_EXIT(time.launch(args).env("SUDO_USER", user).run(), exit_with(0));
  };
  CHECK_EXIT(old(daily("job", "true")), exit_with(0));
  control("alice", {"--pause", "inf", "job"});
  control("bob", {"--pause", "30h", "job"});
  control("alice", {"--resume", "job"});

  time.advance_to(kDay + kHour);
  CHECK_REFUSED(old(daily("job", "true")));
  CHECK(contains(old({"--status", "job"}).out, phrase::kPausedBy + "bob on "));
  CHECK_EXIT(old({"--history", "--overdue", "15m"}), exit_with(0));
  time.advance_to(2 * kDay);
  CHECK_EXIT(old(daily("job", "exit 3")), exit_with(3));
}

TEST_CASE("runs of the previous release honor a pause by name and a freeze beside it") {
  SKIP_UNLESS(has_previous_release());
  RedisServer server;
  VirtualTime time(server);
  const auto old_run = [&time] {
    return time.launch({"job", "true"}, program_of(Version::previous)).run();
  };
  CHECK_EXIT(old_run(), exit_with(0));
  CHECK_EXIT(time.run({"--pause", "inf", "*"}), exit_with(0));
  CHECK_EXIT(time.run({"--pause", "5m", "job"}), exit_with(0));
  time.advance_to(kHour);
  CHECK_REFUSED(old_run());

  CHECK_EXIT(time.run({"--pause", "2h", "job"}), exit_with(0));
  CHECK_EXIT(time.launch({"--resume", "*"}, program_of(Version::previous)).run(), exit_with(0));
  time.advance_to(2 * kHour);
  CHECK_REFUSED(old_run());
  time.advance_to(4 * kHour);
  CHECK_EXIT(old_run(), exit_with(0));
}

}  // namespace
}  // namespace redlock::test::mixed_monitoring
