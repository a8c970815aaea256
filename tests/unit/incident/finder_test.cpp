// Which incidents a run has, given its options, one reply of one server, and how it has ended.
#include "incident/finder.h"

#include <doctest/doctest.h>

#include <chrono>
#include <cstdint>
#include <string>
#include <utility>

#include "support/drivers/lease_driver.h"

namespace redlock::incident {
namespace {

using core::Ending;
using core::ReplyCode;
using std::chrono::days;
using std::chrono::hours;
using std::chrono::minutes;
using Kind = core::LockValue::Kind;
using State = core::Start::State;

/// 2030-01-07T02:30:00Z
constexpr WallTime kDue = from_unix(1'893'983'400);
const core::StartDetails kNightly{
    .schedule = "30 2 * * *", .zone = "UTC", .due = kDue, .next_due = kDue + days(1)};

core::Start start_on(const std::string& host, State state,
                     const core::StartDetails& details = kNightly) {
  return {.run = "0123456789abcdef",
          .attempt = core::Attempt(1),
          .state = state,
          .origin = core::Origin{.host = host, .pid = 7, .since = kDue},
          .details = details};
}

/// A run of a nightly job on the host web1, just after its scheduled time.
struct NightlyRun {
  NightlyRun() {
    config.lock.slot_keys = {LockKey("lock:job")};
    occurrence() = {.id = "2030-01-07T02:30", .max_starts = 1, .details = kNightly};
    reply.starts = core::Starts();
  }

  config::OccurrenceConfig& occurrence() { return config.lock.occurrence; }

  void grant() {
    reply.reply_code = ReplyCode::granted;
    reply.fence = FencingToken(7);
  }
  /// The lock is free, but the occurrence may not be started because of `start`.
  void refuse_for(const core::Start& start) {
    reply.reply_code = ReplyCode::finished;
    reply.starts = {start};
  }
  void hold(Kind kind, const std::string& run = "") {
    reply.reply_code = ReplyCode::held;
    reply.holder.value = {.kind = kind, .run = run, .token = "token"};
    reply.holder.id = run.empty() ? "token" : run;
    reply.holder.remaining = Duration::seconds(60);
    reply.holder.is_running = reply.holder.value.may_be_running();
    reply.holder.is_pause = kind == Kind::pause;
    reply.holder.is_broken = kind == Kind::broken;
  }

  Incidents find(Ending ending, int status = 0) {
    core::LeaseConfig settings = test::lease_config();
    settings.id = "own";
    settings.once = occurrence().exists();
    settings.max_starts = occurrence().max_starts;
    settings.late_at = test::kStart + occurrence().until_late(wall_now);
    test::LeaseDriver driver(settings);

    Observations observed{.is_scheduled = !occurrence().details.schedule.empty()};
    driver.begin();
    observed.on_effect(driver.sent.at(0), wall_now);
    observed.on_input(core::ServerReply{ServerIndex(0), {}, reply}, wall_now);
    if (const auto granted = test::only<core::Granted>(driver.reply(0, reply)))
      observed.on_effect(*granted, wall_now);

    return find_incidents({.config = config,
                           .lease = driver.lease,
                           .observed = observed,
                           .verdict = {.ending = ending, .value = status},
                           .now = driver.now,
                           .wall_now = wall_now,
                           .host = "web1",
                           .is_on_terminal = is_on_terminal,
                           .is_quiet = is_quiet});
  }
  Incident find_one(Ending ending, int status = 0) {
    const Incidents found = find(ending, status);
    REQUIRE(found.all.size() == 1);
    return found.all.front();
  }

  config::Config config;
  core::Outcome reply;
  WallTime wall_now = kDue + Seconds(1);
  bool is_on_terminal = false;
  bool is_quiet = true;
};

TEST_CASE_FIXTURE(NightlyRun, "a success, here or on another host, is no incident") {
  grant();
  CHECK(find(Ending::command_exited).all.empty());

  refuse_for(start_on("web2", State::succeeded));
  CHECK(find(Ending::already_done).all.empty());
}

TEST_CASE_FIXTURE(NightlyRun, "a held lock is an incident unless its holder has the occurrence") {
  hold(Kind::running, "0123456789abcdef");
  const Incident incident = find_one(Ending::held);
  CHECK(incident.notice.kind == store::Notice::Kind::held);
  CHECK(incident.notice.subject == "2030-01-07T02:30");
  CHECK(incident.notice.host == "web1");
  CHECK(incident.notice.time == wall_now);
  CHECK(incident.blocking_run == "0123456789abcdef");

  reply.starts = {start_on("web2", State::running)};
  CHECK(find(Ending::held).all.empty());
}

TEST_CASE_FIXTURE(NightlyRun, "a held lock is no incident if the occurrence has no start left") {
  hold(Kind::reservation, "fedcba9876543210");
  reply.starts = {start_on("web2", State::running)};
  CHECK(find(Ending::held).all.empty());

  occurrence().max_starts = 2;
  CHECK(find_one(Ending::held).notice.kind == store::Notice::Kind::held);
}

TEST_CASE_FIXTURE(NightlyRun, "another program that holds the lock is not taken for a run") {
  hold(Kind::foreign);
  const Incident incident = find_one(Ending::held);
  CHECK(incident.message.contains("held by another program"));
  CHECK(incident.blocking_run == "");
}

TEST_CASE_FIXTURE(NightlyRun, "survivors explain a held lock, unless --break has taken it") {
  reply.previous_run = {.id = "01234567", .age = Duration::seconds(5), .has_survivors = true};
  reply.previous_run->origin = {.host = "web2", .pid = 7, .since = wall_now - Seconds(5)};
  hold(Kind::running, "0123456789abcdef");
  CHECK(find_one(Ending::held).message.contains("have survived SIGKILL"));

  hold(Kind::broken, "0123456789abcdef");
  CHECK(find_one(Ending::held).message.contains("held by the --break"));
}

TEST_CASE_FIXTURE(NightlyRun, "the first, a later and the last failure have different causes") {
  occurrence().max_starts = 3;
  grant();
  for (const char* const cause : {"failed:first", "failed:later", "failed"}) {
    CHECK(find_one(Ending::command_exited, 1).notice.cause == cause);
    core::Start& failure = reply.starts->emplace_back(start_on("web2", State::failed));
    failure.run += cause;
  }

  occurrence().details = {};
  reply.starts->clear();
  CHECK(find_one(Ending::command_exited, 1).notice.cause == "failed:first:once-for");
}

TEST_CASE_FIXTURE(NightlyRun, "a repeated start is an incident unless it is manual or a poll") {
  refuse_for(start_on("web1", State::succeeded));
  CHECK(find_one(Ending::already_done).notice.kind == store::Notice::Kind::repeated_start);

  SUBCASE("on a terminal") {
    is_on_terminal = true;
  }
  SUBCASE("with --max-delay") {
    occurrence().has_max_delay = true;
  }
  SUBCASE("with --attempts") {
    occurrence().max_starts = 2;
  }
  CHECK(find(Ending::already_done).all.empty());
}

TEST_CASE_FIXTURE(NightlyRun, "only the most specific explanation of a skipped start counts") {
  occurrence().either_day_time = {"2030-01-08T02:30", kDue + days(1), "30 2 * * *"};
  refuse_for(start_on("web1", State::succeeded));
  CHECK(find_one(Ending::already_done).notice.kind == store::Notice::Kind::dialect);

  refuse_for(start_on("web1", State::succeeded, {.schedule = "30 2 * * 1"}));
  const Incident incident = find_one(Ending::already_done);
  CHECK(incident.notice.kind == store::Notice::Kind::other_schedule);
  CHECK(incident.notice.detail == "30 2 * * 1");
}

TEST_CASE_FIXTURE(NightlyRun, "a last attempt without a result is an incident") {
  refuse_for(start_on("web2", State::running));
  CHECK(find_one(Ending::exhausted).unfinished_run == "01234567");

  refuse_for(start_on("web2", State::failed));
  CHECK(find(Ending::exhausted).all.empty());
}

TEST_CASE_FIXTURE(NightlyRun, "a late run reports its delay, even if the lock is held") {
  occurrence().max_delay = Duration::seconds(600);
  wall_now = kDue + hours(2);
  reply.reply_code = ReplyCode::finished;
  CHECK(find_one(Ending::late).message.contains("within 10m00s (--max-delay)"));
  CHECK(find_one(Ending::late).message.contains("was 2h00m ago"));

  hold(Kind::foreign);
  CHECK(find_one(Ending::held).notice.kind == store::Notice::Kind::late);
}

TEST_CASE_FIXTURE(NightlyRun, "a pause is an incident if the next time is over six days later") {
  hold(Kind::pause);
  occurrence().details.next_due = kDue + days(6);
  CHECK(find(Ending::paused).all.empty());

  occurrence().details.next_due = kDue + days(7);
  CHECK(find_one(Ending::paused).notice.subject == "2030-01-07T02:30");
  // A poll after the pause can still be blocked or late, which is then a new incident.
  occurrence().has_max_delay = true;
  CHECK(find_one(Ending::paused).notice.subject == "paused:2030-01-07T02:30");
}

TEST_CASE_FIXTURE(NightlyRun, "-q reports a pause to a caller that depends on the work") {
  occurrence() = {.id = "v1"};
  hold(Kind::pause);
  CHECK(find_one(Ending::paused).message.starts_with("COMMAND was not started: paused"));

  SUBCASE("without -q, which has logged it") {
    is_quiet = false;
  }
  SUBCASE("with -E 0") {
    config.output.held_code = 0;
  }
  SUBCASE("without an occurrence or -w") {
    occurrence() = {};
  }
  CHECK(find(Ending::paused).all.empty());
}

TEST_CASE_FIXTURE(NightlyRun, "a clock is wrong if it differs by over a minute from the server's") {
  grant();
  reply.diagnostics.server_time = wall_now - Seconds(60);
  CHECK(find(Ending::command_exited).all.empty());

  reply.diagnostics.server_time = wall_now - Seconds(61);
  CHECK(find_one(Ending::command_exited).message.contains("1m01s ahead of that of the server"));
}

TEST_CASE_FIXTURE(NightlyRun, "an early success is an incident only if its clock was ahead") {
  reply.diagnostics.server_time = wall_now;
  core::Start success = start_on("web2", State::succeeded);
  success.details.clock_offset = hours(1);
  refuse_for(success);
  CHECK(find_one(Ending::already_done).notice.kind == store::Notice::Kind::wrong_clock);

  // A host in another time zone starts early too.
  success.details.clock_offset = Seconds(0);
  success.origin->since = kDue - hours(1);
  refuse_for(success);
  CHECK(find(Ending::already_done).all.empty());
}

TEST_CASE_FIXTURE(NightlyRun, "a deleted occurrence is an incident while runs may request it") {
  grant();
  const auto count_at = [this](WallTime time, const core::Start& start) {
    wall_now = time;
    reply.diagnostics.evicted = {"old", {start}};
    return find(Ending::command_exited).all.size();
  };

  const core::Start once = start_on("web2", State::succeeded, {});
  CHECK(count_at(kDue + hours(23), once) == 1);
  CHECK(count_at(kDue + hours(25), once) == 0);
  CHECK(count_at(kDue, start_on("web2", State::cancelled, {})) == 0);

  const core::Start hourly = start_on("web2", State::succeeded, {.next_due = kDue + hours(1)});
  CHECK(count_at(kDue + minutes(59), hourly) == 1);
  CHECK(count_at(kDue + minutes(61), hourly) == 0);
}

TEST_CASE_FIXTURE(NightlyRun, "the servers select the reporter only after a routine result") {
  grant();
  CHECK(find(Ending::command_exited, 1).servers.size() == 1);
  CHECK(find(Ending::lost).servers.empty());
}

}  // namespace
}  // namespace redlock::incident
