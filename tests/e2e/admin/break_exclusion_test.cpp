// --break keeps the lock until the job has stopped, its lease has ended, or the user repeats it.
#include <doctest/doctest.h>

#include <csignal>
#include <ctime>
#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "base/text.h"
#include "e2e/admin/fleet.h"
#include "e2e/once_job.h"
#include "e2e/repeated_break.h"
#include "support/manual/document.h"
#include "support/processes/terminal.h"
#include "support/program/phrases.h"
#include "support/runner/requirements.h"
#include "support/runner/test_size.h"
#include "support/servers/cluster.h"
#include "support/servers/sentinel_group.h"

namespace redlock::test::break_exclusion {
namespace {

using Args = std::vector<std::string>;
using Json = nlohmann::json;

const Args kBreak{"--break", "--yes", "job"};
constexpr milliseconds kLongWait{90'000};

bool is_broken(RedisServer& server) {
  return server.get(kJobKey).value_or("").starts_with("break ");
}

/// Breaks the lock of a leader that has a standby, and needs some time to stop.
void check_standby_follows(const Args& servers, Args options = {}) {
  const OnceJob job(servers);
  options.append_range(Args{"--ttl", "6s", "--forward", "main"});
  Run leader =
      job.launch(options, "trap 'sleep 0.3; exit' TERM; " + std::string(OnceJob::kBlock)).start();
  leader.run_until([&job] { return !job.starts().empty(); });
  options.append_range(Args{"-w", "2m"});
  Run standby = job.launch(options).start();

  const ProcessResult result = redlock(servers).args(kBreak).run();
  CHECK_EXIT(result, exit_with(0));
  CHECK(result.out.ends_with("job: lock broken\n"));
  CHECK_EXIT(leader.wait(), exit_with(122));
  CHECK_MESSAGE(
      contains(leader.err(), phrase::kLeaseLost + ": the lock was " + phrase::kRemovedWithBreak),
      leader.err());
  CHECK_EXIT(standby.wait(), exit_with(0));
  CHECK_SAFETY(!job.has_overlapped());
}

/// A server with the user `cron`, for whom the examples under `headings` have been entered.
Args as_user_of_manual(RedisServer& server, const Args& headings) {
  for (const std::string& heading : headings) {
    const std::string block =
        replace_all(code_block(kServersPage, heading, "ACL SETUSER"), "backup", "job");
    for (const std::string& line : lines_of(block)) {
      Args command;
      for (const std::string_view word : split_words(line, " ")) command.emplace_back(word);
      REQUIRE(server.command(command).text == "OK");
    }
  }
  return {"-r", server.url("cron:password")};
}

TEST_CASE("a standby starts only after the leader whose lock is broken has stopped") {
  SUBCASE("one server") {
    check_standby_follows(Quorum(1).arguments());
  }
  SUBCASE("--on-lost retake") {
    check_standby_follows(Quorum(1).arguments(), {"--on-lost", "retake"});
  }
  SUBCASE("three servers, one down") {
    Quorum quorum(3);
    quorum[1].kill9();
    check_standby_follows(quorum.arguments());
  }
  SUBCASE("Sentinel") {
    check_standby_follows({"-r", SentinelGroup().url()});
  }
  SUBCASE("Cluster") {
    check_standby_follows({"-r", Cluster(2).url()});
  }
  SUBCASE("the minimum permissions") {
    RedisServer server;
    check_standby_follows(as_user_of_manual(server, {"Permissions"}));
  }
  SUBCASE("a user that is restricted to the lock") {
    RedisServer server;
    check_standby_follows(
        as_user_of_manual(server, {"Permissions", "Restricting a user to one lock"}));
  }
}

/// Breaks both slots, of which one holder stops at first. The other slot must stay taken.
void check_slots_are_freed_separately(const Args& servers) {
  allow_concurrent_jobs(2);
  const OnceJob job(servers);
  Args options = kNoRenewal;
  options.append_range(Args{"--slots", "2"});
  Run first = job.hold(options);
  Run second = job.hold(options);
  const auto held_slots = [&] {
    return Json::parse(redlock(servers).args({"--json", "--list"}).run().out).size();
  };

  Run breaking = start_break(redlock(servers).args({"--slots", "2"}).args(kBreak));
  CHECK_REFUSED(job.launch(options).run());
  first.signal(SIGTERM);
  CHECK_EXIT(job.launch({"--slots", "2", "-w", "1m"}).run(), exit_with(0));
  CHECK(wait_until([&] { return held_slots() == 1; }));
  CHECK_FALSE(breaking.ended());

  second.signal(SIGTERM);
  CHECK_EXIT(breaking.wait(), exit_with(0));
  CHECK(held_slots() == 0);
  CHECK_SAFETY(!job.has_overlapped());
}

TEST_CASE("each broken slot is freed when its own holder has stopped") {
  SUBCASE("one server") {
    check_slots_are_freed_separately(Quorum(1).arguments());
  }
  SUBCASE("three servers, one down") {
    Quorum quorum(3);
    quorum[1].kill9();
    check_slots_are_freed_separately(quorum.arguments());
  }
  SUBCASE("Cluster") {
    check_slots_are_freed_separately({"-r", Cluster(2).url()});
  }
}

TEST_CASE("--break notifies the next waiter when it frees the lock") {
  RedisServer server;
  const OnceJob job(server);
  Run holder = job.hold(kNoRenewal);
  Run waiter = job.launch({"-w", "2m"}).start();
  REQUIRE(wait_until([&server] { return server.exists("{lock:job}:waiters"); }));
  Run breaking = start_break(redlock(server, kBreak));

  server.reset_counters();
  holder.signal(SIGTERM);
  CHECK_EXIT(breaking.wait(), exit_with(0));
  CHECK(server.calls("publish") > 0);
  CHECK_EXIT(waiter.wait(), exit_with(0));
}

TEST_CASE("a broken lock expires with the lease, even if that was renewed during the prompt") {
  RedisServer server;
  const OnceJob job(server);
  const Run holder = job.hold(kNoRenewal);
  const Terminal terminal;
  Run breaking = redlock(server, {"--break", "job"}).on_terminal(terminal.path()).start();
  std::string shown;
  REQUIRE(wait_until([&] { return contains(shown += terminal.shown(), "[y/N]"); }));

  const long long lease_ms = 7'200'000;
  server.command({"PEXPIRE", kJobKey, std::to_string(lease_ms)});
  terminal.type("y\n");
  REQUIRE(wait_until([&server] { return is_broken(server); }));
  breaking.signal(SIGINT);
  CHECK_EXIT(breaking.wait(), killed_by(SIGINT));

  CHECK(server.pttl(kJobKey) <= lease_ms);
  CHECK(server.pttl(kJobKey) > lease_ms - 600'000);
  CHECK_REFUSED(job.launch({}).run());
}

TEST_CASE("one --break stops a healthy job with a long TTL") {
  SKIP_UNLESS(full_size());
  RedisServer server;
  const OnceJob job(server);
  Run holder = job.hold({"--ttl", "5m"});

  CHECK_EXIT(redlock(server, kBreak).run(kLongWait), exit_with(0));
  CHECK_EXIT(job.launch({}).run(), exit_with(0));
  CHECK_EXIT(holder.wait(), exit_with(122));
  CHECK_SAFETY(!job.has_overlapped());
}

TEST_CASE("--break succeeds when the lease of a dead holder ends") {
  team::Fleet fleet = team::single_or_degraded();
  const OnceJob job(fleet.quorum.arguments());
  Run holder = job.hold(kNoRenewal);
  holder.signal(SIGKILL);
  Run breaking = start_break(redlock(fleet.quorum, kBreak));
  CHECK_REFUSED(job.launch({}).run());

  fleet.quorum.each(0, fleet.quorum.majority(),
                    [](RedisServer& server) { server.command({"PEXPIRE", kJobKey, "1"}); });
  CHECK_EXIT(breaking.wait(), exit_with(0));
}

TEST_CASE("--break gives up after 30s, and frees the lock at once if it is then repeated") {
  SKIP_UNLESS(full_size());
  Quorum quorum(3);
  quorum[1].kill9();
  const OnceJob job(quorum.arguments());
  const Run holder = job.hold(kNoRenewal);

  const ProcessResult first = redlock(quorum, {"--json"}).args(kBreak).run(kLongWait);
  CHECK_EXIT(first, exit_with(75));
  CHECK(first.elapsed >= milliseconds(30'000));
  CHECK(Json::parse(first.out).at("taken_away") == false);
  CHECK(contains(first.err, "waiting up to 10s for the job to stop"));
  CHECK(contains(first.err, "repeat --break only if you know that the job has ended"));
  CHECK_REFUSED(job.launch({}).run());

  CHECK_EXIT(redlock(quorum, kBreak).run(), exit_with(0));
  CHECK(quorum[0].get(kJobKey) == std::nullopt);
}

TEST_CASE("a repeated --break frees the lock only 30s after the first, unless the job has ended") {
  team::Fleet fleet = team::single_or_degraded();
  VirtualTime& time = fleet.time;
  Run holder = time.launch(kNoRenewal).args({"job", "-c", "echo; exec sleep 600"}).start();
  holder.run_until([&holder] { return !holder.out().empty(); });
  start_break(time.launch(kBreak));
  const std::string token = fleet.quorum[0].get(kJobKey).value();
  const std::int64_t first = std::stoll(token.substr(token.rfind(':') + 1)) - VirtualTime::kStart;

  // An interrupted repetition leaves the time of the first.
  time.advance_to(first + 1);
  CHECK_FALSE(start_break(time.launch(kBreak)).ended());
  CHECK(fleet.quorum[0].get(kJobKey) == token);

  time.advance_to(first + 28);
  const ProcessResult repeated = time.run(kBreak);
  CHECK_EXIT(repeated, exit_with(0));
  CHECK_SAFETY(std::time(nullptr) + time.offset_seconds() >= VirtualTime::kStart + first + 30);
  CHECK_FALSE(fleet.quorum[0].exists(kJobKey));

  Run next = time.launch(kNoRenewal).args({"job", "-c", "echo; exec sleep 600"}).start();
  allow_concurrent_jobs(2);
  next.run_until([&next] { return !next.out().empty(); });
  start_break(time.launch(kBreak));
  next.signal(SIGTERM);
  next.wait();
  CHECK(time.run(kBreak).out.ends_with("job: lock broken\n"));
}

TEST_CASE("the --break of another user, or of another host at the same time, is no repetition") {
  team::Fleet fleet = team::single_or_degraded();
  VirtualTime& time = fleet.time;
  Run holder = time.launch(kNoRenewal).args({"job", "-c", "echo; exec sleep 600"}).start();
  holder.run_until([&holder] { return !holder.out().empty(); });
  const auto break_as = [&time](const char* user, const char* host) {
    time.host = host;
    return start_break(time.launch(kBreak).env("SUDO_USER", user));
  };

  break_as("alice", "web1");
  const std::string token = fleet.quorum[0].get(kJobKey).value();
  time.advance_to(std::stoll(token.substr(token.rfind(':') + 1)) - VirtualTime::kStart + 5);
  CHECK(contains(break_as("alice", "web2").err(), "waiting up to 30s"));

  time.advance_to(10 * team::kMinute);
  CHECK(contains(break_as("bob", "web1").err(), "waiting up to 30s"));
  CHECK_SAFETY(is_broken(fleet.quorum[0]));

  time.advance_to(20 * team::kMinute);
  CHECK_EXIT(break_as("bob", "container").wait(), exit_with(0));
}

TEST_CASE("a --break that has reached only a minority does not count as the first") {
  Quorum quorum(3);
  const OnceJob job(quorum.arguments());
  const Run holder = job.hold(kNoRenewal);
  REQUIRE(wait_until([&quorum] { return quorum.count(kJobKey) == 3; }));
  start_break(redlock(quorum[0], kBreak));

  const Launch later =
      redlock(quorum, kBreak).env("LD_PRELOAD", RR_CLOCK_AHEAD).env("RR_AHEAD", "60");
  Run breaking = start_break(later);
  CHECK(contains(breaking.err(), "waiting up to 30s"));
  for (std::size_t i = 0; i < 3; ++i) CHECK_SAFETY(is_broken(quorum[i]));
}

TEST_CASE("the key that a dead run has left on a minority is removed at once") {
  Quorum quorum(3);
  CHECK_EXIT(redlock(quorum, {"job", "true"}).run(), exit_with(0));
  REQUIRE(wait_until([&quorum] { return quorum.count(kJobKey) == 0; }));
  quorum[0].set_px(kJobKey, std::string(32, 'a') + ".1@web1:1:1", 3'600'000);
  const ProcessResult result = redlock(quorum, kBreak).run();
  CHECK_EXIT(result, exit_with(0));
  CHECK(result.err == "");
  CHECK(quorum.count(kJobKey) == 0);
}

TEST_CASE("an end with survivors does not free the lock") {
  RedisServer server;
  const OnceJob job(server);
  const Run holder = job.hold(kNoRenewal);
  const std::string history = server.get(kJobHistory).value();
  server.set_px(kJobHistory, replace_all(history, "- running", "5 survivors"), 7'776'000'000);

  CHECK_FALSE(start_break(redlock(server, kBreak)).ended());
  CHECK_SAFETY(is_broken(server));
}

TEST_CASE("--break fails if it cannot free the lock after the job has stopped") {
  RedisServer server;
  const OnceJob job(server);
  Run holder = job.hold(kNoRenewal);
  Run breaking = start_break(redlock(server, kBreak));
  server.command({"ACL", "SETUSER", "default", "-del"});
  holder.signal(SIGTERM);

  const ProcessResult result = breaking.wait();
  CHECK_EXIT(result, exit_with(77));
  CHECK(contains(result.err, "the lock could not be freed"));
  CHECK(!contains(result.out, "lock broken"));
}

TEST_CASE("a broken lock is shown as such, with the user and the note of --break") {
  team::Fleet fleet = team::single_or_degraded();
  VirtualTime& time = fleet.time;
  Run holder = time.launch(kNoRenewal).args({"job", "-c", "echo; exec sleep 600"}).start();
  holder.run_until([&holder] { return !holder.out().empty(); });
  time.host = "db1";
  start_break(time.launch(kBreak).args({"--note", "hung"}).env("SUDO_USER", "bob"));

  const std::string text = "by the --break of bob on db1 since 2030-01-07 02:3";
  CHECK(contains(time.run({"--status", "job"}).out, text));
  CHECK(contains(time.run({"job", "true"}).err, text));
  CHECK(contains(time.run({"--list"}).out, "  db1     broken  "));
  const Json status = Json::parse(time.run({"--status", "--json", "job"}).out);
  CHECK(status.at("state") == "held");
  CHECK(status.at("holder").is_null());
  CHECK(status.at("break").at("note") == "hung");
}

TEST_CASE("a scheduled run waits for a broken lock, unless it has -n") {
  team::Fleet fleet = team::single_or_degraded();
  VirtualTime& time = fleet.time;
  Args line = kNoRenewal;
  line.append_range(Args{"--schedule", team::kDaily, "job", "-c"});
  Run hung = time.launch(line).args({"echo; exec sleep 600"}).start();
  hung.run_until([&hung] { return !hung.out().empty(); });
  time.advance_to(team::kDay + 1);
  Run breaking = start_break(time.launch(kBreak));

  CHECK_REFUSED(time.launch({"-n"}).args(line).args({"true"}).run());
  CHECK(contains(time.run({"--history", "job"}).out, "skipped: lock held by --break"));
  // The lease outlasts this --max-delay.
  Run next = time.launch({"--max-delay", "10m"}).args(line).args({"echo ran"}).start();
  next.run_until([&next] { return contains(next.err(), phrase::kWaitingFor + "the lock: "); });
  CHECK_SAFETY(next.out().empty());

  hung.signal(SIGTERM);
  CHECK_EXIT(breaking.wait(), exit_with(0));
  CHECK(next.wait().out == "ran\n");
}

TEST_CASE("a scheduled run reports its time as skipped if a broken lock outlasts --max-delay") {
  RedisServer server;
  VirtualTime time(server);
  const OnceJob job(server);
  const Run holder = job.hold(kNoRenewal);
  start_break(redlock(server, kBreak));

  time.advance_to(team::kMinute - 3);
  const ProcessResult result =
      time.run({"-q", "--schedule", team::kDaily, "--max-delay", "1m", "job", "true"});
  CHECK_REFUSED(result);
  CHECK_MESSAGE(contains(result.err, phrase::kWasSkipped), result.err);
}

}  // namespace
}  // namespace redlock::test::break_exclusion
