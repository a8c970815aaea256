// --on-error run after a holder that has just gone: COMMAND starts without the lock in an outage,
// but not while the lock is changing hands, even if a minority of the servers is silent.
#include "core/supervision.h"
#include "support/lease_driver.h"

namespace redlock::test::start_without_lock {
namespace {

using core::GaveUp;
using core::Lease;
using core::LeaseEffects;
using core::Outcome;
using core::Refusal;
using core::ReplyCode;
using core::RequestKind;

/// The default TTL with its node timeout of 1.5 s, and `-w wait`.
core::LeaseConfig waiter(Duration wait, std::size_t servers = 1) {
  core::LeaseConfig config = lease_config(servers, wait);
  config.timing = core::Timing::for_ttl(core::kDefaultTtl);
  return config;
}

/// The lock is taken by the run with this ID.
Outcome taken_for(Duration remaining, const std::string& id = "a") {
  Outcome outcome;
  outcome.reply_code = ReplyCode::held;
  outcome.holder.token = outcome.holder.id = id;
  outcome.holder.remaining = remaining;
  return outcome;
}

/// Reports a cooldown until `end` after the start. Returns when the next acquire is pending.
void wait_for_cooldown(LeaseDriver& d, Duration end) {
  d.begin();
  while (d.now < kStart + end) {
    Outcome cooldown = taken_for(kStart + end - d.now);
    cooldown.holder.is_retained = true;
    d.reply(0, cooldown);
    while (!d.pending(0)) d.wake();
  }
}

/// Answers each further request to the only server with `code`, until the lease gives up.
GaveUp fail_with(LeaseDriver& d, ReplyCode code) {
  LeaseEffects effects;
  while (!only<GaveUp>(effects)) effects = d.pending(0) ? d.reply(0, code) : d.wake();
  return only<GaveUp>(effects).value();
}

GaveUp stay_silent(LeaseDriver& d) {
  LeaseEffects effects;
  while (!only<GaveUp>(effects)) effects = d.wake();
  return only<GaveUp>(effects).value();
}

/// Does not reply before the attempt is aborted. The release then ends the WAIT, which fails.
GaveUp await_replica(LeaseDriver& d) {
  while (d.lease.state() == Lease::State::acquiring) d.wake();
  d.reply(0, ReplyCode::failed);
  return fail_with(d, ReplyCode::granted);
}

bool starts_command(const GaveUp& gave_up) {
  core::SupervisionConfig config{.timing = core::Timing::for_ttl(core::kDefaultTtl)};
  config.runs_unlocked = true;
  return only<core::Spawn>(core::Supervision(config).step(kStart, gave_up)).has_value();
}

TEST_CASE("COMMAND does not start without a slot while the slots are changing hands") {
  core::LeaseConfig config = lease_config(3, ms(1000));
  config.slots = 2;
  LeaseDriver d(config);
  d.begin();

  // The servers agree only on the requested slot. Their replies take longer than its reservation.
  LeaseEffects effects;
  while (!only<GaveUp>(effects)) {
    effects = d.after(ms(40));
    for (std::size_t server = 0; server < 3 && !only<GaveUp>(effects); ++server) {
      if (!d.pending(server) || d.now >= kStart + ms(900)) continue;
      const core::Request request = d.pending(server).value();

      Outcome outcome;
      outcome.reply_code = ReplyCode::gone;
      if (request.kind == RequestKind::acquire) {
        outcome = taken_for(ms(30));
        outcome.holder.slots.assign(2, "b" + std::to_string(server));
        outcome.holder.slots[core::slot_of(request.attempt, 2)] = "a";
      }
      effects = d.reply(server, outcome);
    }
  }

  const GaveUp gave_up = only<GaveUp>(effects).value();
  CHECK(gave_up.why == Refusal::unavailable);
  CHECK_FALSE(starts_command(gave_up));
}

TEST_CASE("COMMAND does not start without the lock if -w ends just after a cooldown") {
  for (const auto last_attempt : {stay_silent, await_replica}) {
    LeaseDriver d(waiter(ms(2000)));
    wait_for_cooldown(d, ms(1850));

    const GaveUp gave_up = last_attempt(d);
    CHECK(gave_up.why == Refusal::unavailable);
    CHECK_FALSE(starts_command(gave_up));
  }
}

TEST_CASE("COMMAND does not start without the lock during a handoff if one server is silent") {
  for (const Duration wait : {ms(300), ms(1000), ms(1400)}) {
    CAPTURE(wait.ms());
    LeaseDriver d(waiter(wait, 3));
    d.begin();
    d.reply(0, taken_for(ms(29'000), "old holder"));
    d.reply(1, taken_for(ms(200), "next holder"));

    const GaveUp gave_up = stay_silent(d);
    CHECK(gave_up.why == Refusal::unavailable);
    CHECK_FALSE(starts_command(gave_up));
  }
}

TEST_CASE("one vote against the attempt prevents a start without the lock if a quorum has voted") {
  for (const std::size_t grants : {1U, 2U}) {
    CAPTURE(grants);
    LeaseDriver d(waiter(ms(1000), 5));
    d.begin();
    d.reply(0, taken_for(ms(200)));
    for (std::size_t server = 1; server <= grants; ++server) d.grant(server);

    CHECK(starts_command(stay_silent(d)) == (grants == 1));
  }
}

TEST_CASE("a vote against the attempt still counts after the wait queue has found the key gone") {
  core::LeaseConfig config = waiter(ms(100), 5);
  config.use_queue = true;
  LeaseDriver d(config);
  d.begin();

  // With two servers down, the vote is lost before the last one has replied.
  d.reply(3, ReplyCode::unknown);
  d.reply(4, ReplyCode::unknown);
  d.reply(0, taken_for(ms(10)));
  d.grant(1);
  d.after(ms(90));
  for (std::size_t server = 1; server < 5; ++server) {
    while (d.pending(server)) d.grant(server);
  }
  REQUIRE(d.pending(0).value().kind == RequestKind::queue);
  d.queue(0, Duration());

  const GaveUp gave_up = stay_silent(d);
  CHECK(gave_up.why == Refusal::unavailable);
  CHECK_FALSE(starts_command(gave_up));
}

TEST_CASE("COMMAND starts without the lock if the servers grant the key and then become silent") {
  LeaseDriver d(waiter(ms(1000), 3));
  d.begin();
  // The fencing counters differ, so the vote needs a second request.
  d.grant(0, 7);
  d.grant(1, 8);

  CHECK(starts_command(stay_silent(d)));
}

TEST_CASE("COMMAND starts without the lock if the server denies the write after a cooldown") {
  LeaseDriver d(waiter(ms(5000)));
  wait_for_cooldown(d, ms(1000));

  const GaveUp gave_up = fail_with(d, ReplyCode::refused);
  CHECK(gave_up.why == Refusal::denied);
  CHECK(starts_command(gave_up));
}

TEST_CASE("COMMAND starts without the lock if the server dies just before the fallback") {
  core::LeaseConfig config = waiter(ms(60'000));
  config.limits.fallback = {ms(2000), core::WaitLimit::Source::max_delay};
  LeaseDriver d(config);
  wait_for_cooldown(d, ms(1700));

  CHECK(starts_command(fail_with(d, ReplyCode::unknown)));
  CHECK(d.now < kStart + ms(3000));
}

TEST_CASE("COMMAND starts without the lock after 5s of silence, within a longer node timeout") {
  core::LeaseConfig config = waiter(ms(6000));
  config.timing = core::Timing::for_ttl(Duration::seconds(120));
  config.timing.node_timeout = Duration::seconds(10);
  config.timing.strict_node_timeout = true;
  LeaseDriver d(config);
  wait_for_cooldown(d, ms(1000));

  CHECK(starts_command(stay_silent(d)));
}

TEST_CASE("COMMAND starts without the lock if the replica has been missing for 1.7s") {
  core::LeaseConfig config = waiter(ms(2700));
  config.timing = core::Timing::for_ttl(Duration::seconds(60));
  LeaseDriver d(config);
  wait_for_cooldown(d, ms(1000));

  CHECK(starts_command(await_replica(d)));
}

}  // namespace
}  // namespace redlock::test::start_without_lock
