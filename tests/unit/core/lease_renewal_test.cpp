#include "support/drivers/lease_driver.h"

namespace redlock::test {
namespace {

using core::Extended;
using core::Lease;
using core::Loss;
using core::Lost;
using core::Released;
using core::ReplyCode;
using core::RequestKind;

/// A lease over `servers` servers, granted by all of them at kStart.
LeaseDriver held_lease(std::size_t servers = 1) {
  LeaseDriver d(lease_config(servers));
  d.begin();
  for (std::size_t i = 0; i < servers; ++i) d.grant(i);
  REQUIRE(d.lease.state() == Lease::State::holding);
  return d;
}

TEST_CASE("renewals are sent to all servers every third of the TTL") {
  for (const std::size_t servers : {1U, 3U, 5U}) {
    LeaseDriver d(lease_config(servers));
    d.begin();
    for (std::size_t i = 0; i < servers; ++i) d.grant(i);
    for (int round = 1; round <= 4; ++round) {
      d.wake();
      CHECK(d.now == kStart + ms(1000) * round);
      for (std::size_t i = 0; i < servers; ++i) {
        REQUIRE(d.pending(i));
        CHECK(d.pending(i)->kind == RequestKind::renew);
        d.grant(i);
      }
    }
    CHECK(d.lease.valid_until() == d.now + ms(3000 - 32));
  }
}

TEST_CASE("a renewal extends the lease from its send time, even if the reply is late") {
  LeaseDriver d(lease_config());
  d.begin();
  d.grant(0);
  d.wake();
  const TimePoint sent = d.now;
  d.now = d.now + ms(1500);
  const auto extended = only<Extended>(d.grant(0));
  REQUIRE(extended);
  CHECK(extended->valid_until == sent + ms(3000 - 32));
}

TEST_CASE("a failed renewal is retried after short random delays until the lease expires") {
  LeaseDriver d(lease_config());
  d.begin();
  d.grant(0);
  d.wake();
  std::optional<Lost> lost;
  int tries = 0;
  while (!lost && tries < 1000) {
    if (d.pending(0)) {
      ++tries;
      lost = only<Lost>(d.reply(0, tries % 2 == 0 ? ReplyCode::failed : ReplyCode::unknown));
      if (!lost) {
        const TimePoint before = d.now;
        lost = only<Lost>(d.wake());
        CHECK(d.now - before >= ms(60));
        CHECK(d.now - before <= ms(300));
      }
    } else {
      lost = only<Lost>(d.wake());
    }
  }
  REQUIRE(lost);
  CHECK(lost->why == Loss::expired);
  CHECK(d.now == kStart + ms(3000 - 32));
  CHECK(tries > 5);
}

TEST_CASE("no further renewal is sent to a server while one is pending") {
  LeaseDriver d(lease_config());
  d.begin();
  d.grant(0);
  d.wake();
  const auto lost = only<Lost>(d.wake());
  REQUIRE(lost);
  CHECK(d.now == kStart + ms(3000 - 32));
  CHECK(d.pending_count(0) == 1);
}

TEST_CASE("a renewal reply after the next round was due triggers the next renewal immediately") {
  LeaseDriver d(lease_config());
  d.begin();
  d.grant(0);
  d.wake();
  d.now = d.now + ms(1100);
  const auto effects = d.grant(0);
  CHECK(only<Extended>(effects));
  CHECK(only<core::Send>(effects));
}

TEST_CASE("a foreign or missing key loses the lease immediately and is not released") {
  for (const auto& [reply_code, why] :
       {std::pair{ReplyCode::foreign, Loss::foreign}, std::pair{ReplyCode::gone, Loss::gone}}) {
    LeaseDriver d(lease_config());
    d.begin();
    d.grant(0);
    d.wake();
    const auto lost = only<Lost>(d.reply(0, reply_code));
    REQUIRE(lost);
    CHECK(lost->why == why);
    const auto released = only<Released>(d.step(core::Release{ms(1000)}));
    REQUIRE(released);
    CHECK(d.sent.back().request.kind == RequestKind::renew);
  }
}

TEST_CASE("a lost lease is never extended") {
  LeaseDriver d(lease_config());
  d.begin();
  d.grant(0);
  d.wake();
  REQUIRE(only<Lost>(d.wake()));
  const auto effects = d.grant(0);
  CHECK_FALSE(only<Extended>(effects));
  CHECK(d.lease.state() == Lease::State::lost);
  CHECK(d.lease.wakeup().is_never());
}

TEST_CASE("a forward wall clock jump triggers an immediate renewal that verifies the lease") {
  for (const ReplyCode reply_code : {ReplyCode::granted, ReplyCode::foreign}) {
    LeaseDriver d(lease_config());
    d.begin();
    d.grant(0);
    d.now = d.now + ms(50);
    d.step(core::ClockJumped{Duration::seconds(3600)});
    REQUIRE(d.pending(0));
    CHECK(d.pending(0)->kind == RequestKind::renew);
    CHECK(d.lease.state() == Lease::State::holding);
    d.reply(0, reply_code);
    const bool kept = reply_code == ReplyCode::granted;
    CHECK(d.lease.state() == (kept ? Lease::State::holding : Lease::State::lost));
    if (kept) CHECK(d.lease.valid_until() == kStart + ms(50 + 3000 - 32));
  }
}

TEST_CASE("a renewal pending during a wall clock jump is backdated by the jump") {
  LeaseDriver d(lease_config());
  d.begin();
  d.grant(0);
  d.wake();
  d.step(core::ClockJumped{ms(400)});
  d.grant(0);
  CHECK(d.lease.valid_until() == kStart + ms(1000 - 400 + 3000 - 32));
}

TEST_CASE("the lease survives the loss of a minority of the servers") {
  LeaseDriver d(lease_config(5));
  d.begin();
  for (std::size_t i = 0; i < 5; ++i) d.grant(i);
  d.wake();
  CHECK_FALSE(only<Lost>(d.reply(0, ReplyCode::gone)));
  CHECK_FALSE(only<Lost>(d.reply(1, ReplyCode::foreign)));
  for (std::size_t i = 2; i < 5; ++i) d.grant(i);
  CHECK(d.lease.valid_until() == d.now + ms(3000 - 32));
}

TEST_CASE("the lease is lost as soon as a quorum becomes impossible") {
  LeaseDriver d(lease_config(5));
  d.begin();
  for (std::size_t i = 0; i < 5; ++i) d.grant(i);
  d.wake();
  d.reply(0, ReplyCode::gone);
  d.reply(1, ReplyCode::gone);
  const auto lost = only<Lost>(d.reply(2, ReplyCode::foreign));
  REQUIRE(lost);
  CHECK(lost->why == Loss::foreign);
}

TEST_CASE("after partial renewals the lease is valid until the Q-th largest lease end") {
  LeaseDriver d(lease_config(3));
  d.begin();
  for (std::size_t i = 0; i < 3; ++i) d.grant(i);
  d.wake();
  d.grant(0);
  // Only one server was renewed: the second largest end is still the old one.
  CHECK(d.lease.valid_until() == kStart + ms(3000 - 32));
  d.now = d.now + ms(10);
  d.grant(2);
  CHECK(d.lease.valid_until() == kStart + ms(4000 - 32));
}

TEST_CASE("a server that granted too late for the attempt is renewed with the others") {
  LeaseDriver d(lease_config(3));
  d.begin();
  d.grant(0);
  d.grant(1);
  d.after_stragglers();
  REQUIRE(d.lease.state() == Lease::State::holding);
  d.now = d.now + ms(300);
  d.grant(2, 3);
  d.wake();
  REQUIRE(d.pending(2));
  CHECK(d.pending(2)->kind == RequestKind::renew);
  CHECK(d.pending(2)->fence == FencingToken(7));
}

TEST_CASE("a release is sent once to every server and completes when all have replied") {
  LeaseDriver d = held_lease(3);
  d.step(core::Release{ms(2000)});
  for (std::size_t i = 0; i < 3; ++i) CHECK(d.pending(i)->kind == RequestKind::release);
  d.reply(0, ReplyCode::granted);
  d.reply(1, ReplyCode::granted);
  const auto released = only<Released>(d.reply(2, ReplyCode::granted));
  REQUIRE(released);
  CHECK(released->everywhere);
  CHECK_FALSE(released->found_key_missing);
}

TEST_CASE("a key found missing or foreign on release is reported, not restored") {
  for (const ReplyCode reply_code : {ReplyCode::gone, ReplyCode::foreign}) {
    LeaseDriver d = held_lease();
    d.step(core::Release{ms(2000)});
    const auto released = only<Released>(d.reply(0, reply_code));
    REQUIRE(released);
    CHECK(released->found_key_missing);
    CHECK(released->everywhere);
    CHECK(released->loss == (reply_code == ReplyCode::gone ? Loss::gone : Loss::foreign));
  }
}

TEST_CASE("a release reports a loss only if less than a quorum still had the key") {
  for (const std::size_t gone : {std::size_t{1}, std::size_t{2}}) {
    LeaseDriver d = held_lease(3);
    d.step(core::Release{ms(2000)});
    core::LeaseEffects effects;
    for (std::size_t i = 0; i < 3; ++i)
      effects = d.reply(i, i < gone ? ReplyCode::gone : ReplyCode::granted);
    REQUIRE(only<Released>(effects));
    CHECK(only<Released>(effects)->loss.has_value() == (gone == 2));
  }
}

TEST_CASE("a release is retried after a connection error, but not after a permission error") {
  LeaseDriver d = held_lease();
  d.step(core::Release{ms(2000)});
  SUBCASE("connection error") {
    CHECK_FALSE(only<Released>(d.reply(0, ReplyCode::unknown)));
    d.wake();
    REQUIRE(d.pending(0));
    CHECK(d.pending(0)->kind == RequestKind::release);
    CHECK(only<Released>(d.reply(0, ReplyCode::granted))->everywhere);
  }
  SUBCASE("permission error") {
    const auto released = only<Released>(d.reply(0, ReplyCode::refused));
    REQUIRE(released);
    CHECK_FALSE(released->everywhere);
  }
}

TEST_CASE("a release to unresponsive servers ends at its timeout") {
  LeaseDriver d = held_lease();
  d.step(core::Release{ms(2000)});
  CHECK_FALSE(only<Released>(d.after(ms(1999))));
  const auto released = only<Released>(d.after(ms(1)));
  REQUIRE(released);
  CHECK_FALSE(released->everywhere);
}

TEST_CASE("a release is pipelined after a pending renewal") {
  LeaseDriver d = held_lease();
  d.wake();
  d.step(core::Release{ms(2000)});
  CHECK(d.pending_count(0) == 2);
  d.grant(0);
  CHECK(only<Released>(d.reply(0, ReplyCode::granted))->everywhere);
}

TEST_CASE("Abandon ends the lease immediately") {
  LeaseDriver d = held_lease();
  d.step(core::Release{ms(2000)});
  const auto released = only<Released>(d.step(core::Abandon{}));
  REQUIRE(released);
  CHECK_FALSE(released->everywhere);
  CHECK(d.lease.state() == Lease::State::ended);
}

TEST_CASE("if the job cannot start in time, the lease is released and a new attempt begins") {
  LeaseDriver d = held_lease();
  d.step(core::TryAgain{});
  REQUIRE(d.pending(0));
  CHECK(d.pending(0)->kind == RequestKind::release);
  d.reply(0, ReplyCode::granted);
  d.wake();
  REQUIRE(d.pending(0));
  CHECK(d.pending(0)->kind == RequestKind::acquire);
  CHECK(d.pending(0)->attempt == core::Attempt(2));
}

TEST_CASE("a server that lost the key still receives the run's result") {
  LeaseDriver d = held_lease();
  d.wake();
  d.reply(0, ReplyCode::gone);
  REQUIRE(d.lease.state() == Lease::State::lost);
  SUBCASE("when COMMAND was run") {
    const core::RunEnd end{.verdict = {.ending = core::Ending::command_exited}, .took = ms(1000)};
    d.step(core::Release{.limit = ms(1000), .end = end});
    REQUIRE(d.pending(0));
    CHECK(d.pending(0)->kind == RequestKind::release);
    CHECK(d.pending(0)->end->took == ms(1000));
    CHECK(only<Released>(d.reply(0, ReplyCode::gone)));
  }
  SUBCASE("not when nothing was run") {
    CHECK(only<Released>(d.step(core::Release{ms(1000)})));
  }
}

TEST_CASE("with surviving processes the key is kept and only the result is recorded") {
  LeaseDriver d = held_lease();
  const core::RunEnd end{.verdict = {.ending = core::Ending::survivors}, .took = ms(1000)};
  d.step(core::Release{.limit = ms(1000), .keep_until = TimePoint::never(), .end = end});
  REQUIRE(d.pending(0));
  CHECK(d.pending(0)->keep.is_infinite());
  CHECK(d.pending(0)->end->verdict.ending == core::Ending::survivors);
}

TEST_CASE("once ended, every input is ignored") {
  LeaseDriver d = held_lease();
  d.step(core::Release{ms(2000)});
  d.reply(0, ReplyCode::granted);
  REQUIRE(d.lease.state() == Lease::State::ended);
  CHECK(d.tick().empty());
  CHECK(d.link(0, false).empty());
  CHECK(d.step(core::Release{ms(1)}).empty());
  CHECK(d.step(core::Abandon{}).empty());
  CHECK(d.lease.wakeup().is_never());
}

}  // namespace
}  // namespace redlock::test
