#include "support/drivers/lease_driver.h"

namespace redlock::test {
namespace {

using core::GaveUp;
using core::Granted;
using core::Lease;
using core::Outcome;
using core::Refusal;
using core::ReplyCode;
using core::RequestKind;

TEST_CASE("a running holder with a longer TTL blocks the grant even from a minority") {
  for (const bool longer : {true, false}) {
    for (const bool runs : {true, false}) {
      LeaseDriver d(lease_config(3));
      d.begin();
      Outcome held;
      held.reply_code = ReplyCode::held;
      held.holder.value.token = held.holder.id = "contender";
      held.holder.remaining = longer ? ms(5000) : ms(2900);
      held.holder.is_running = runs;
      d.reply(0, held);
      d.grant(1);
      d.grant(2);
      d.after_stragglers();
      CHECK((d.lease.state() == Lease::State::holding) == !(longer && runs));
    }
  }
}

TEST_CASE("one free server grants, and validity counts from before the request was sent") {
  LeaseDriver d(lease_config());
  d.begin();
  d.now = d.now + ms(40);
  const auto granted = only<Granted>(d.grant(0, 99));
  REQUIRE(granted);
  CHECK(granted->fence == FencingToken(99));
  CHECK(granted->valid_until == kStart + ms(3000 - 32));
  CHECK(d.lease.state() == Lease::State::holding);
}

TEST_CASE("a grant too close to its stop deadline for one renewal is released and retried") {
  LeaseDriver d(lease_config(1, Duration::seconds(20)));
  d.begin();
  // The stop deadline is at 3000-32-150-750 = 2068 ms; one renewal interval earlier is 1068 ms.
  d.now = d.now + ms(1069);
  CHECK_FALSE(only<Granted>(d.grant(0)));
  REQUIRE(d.pending(0));
  CHECK(d.pending(0)->kind == RequestKind::release);
  d.reply(0, ReplyCode::granted);
  d.wake();
  REQUIRE(d.pending(0));
  CHECK(d.pending(0)->kind == RequestKind::acquire);
  CHECK(d.pending(0)->attempt == core::Attempt(2));
  d.now = d.now + ms(1068);
  CHECK(only<Granted>(d.grant(0)));
}

TEST_CASE("an attempt is rolled back if a wall clock jump uses up its validity") {
  LeaseDriver d(lease_config(3, Duration::seconds(20)));
  d.begin();
  d.grant(0);
  d.step(core::ClockJumped{ms(1500)});
  CHECK_FALSE(only<Granted>(d.grant(1)));
  d.after_stragglers();
  CHECK(d.lease.state() == Lease::State::rolling_back);
}

TEST_CASE("without --wait, a held lock is reported after one request and needs no release") {
  LeaseDriver d(lease_config());
  d.begin();
  const auto gave_up = only<GaveUp>(d.held(0, ms(500)));
  REQUIRE(gave_up);
  CHECK(gave_up->why == Refusal::held);
  CHECK(d.sent.size() == 1);
  REQUIRE(d.lease.last_held());
  CHECK(d.lease.last_held()->holder.value.token == "other");
  CHECK(d.lease.last_held()->holder.remaining == ms(500));
}

TEST_CASE("a nested run that cannot join the outer lease gives up as not_joined") {
  core::LeaseConfig nested = lease_config(1, Duration::infinite());
  nested.joins_outer_lease = true;
  LeaseDriver d(nested);
  d.begin();
  const auto gave_up = only<GaveUp>(d.reply(0, ReplyCode::misconfigured));
  REQUIRE(gave_up);
  CHECK(gave_up->why == Refusal::not_joined);
}

TEST_CASE("permission and configuration errors end a wait immediately") {
  for (const auto& [reply_code, refusal] :
       {std::pair{ReplyCode::refused, Refusal::denied},
        std::pair{ReplyCode::misconfigured, Refusal::misconfigured}}) {
    LeaseDriver d(lease_config(1, Duration::infinite()));
    d.begin();
    const auto gave_up = only<GaveUp>(d.reply(0, reply_code));
    REQUIRE(gave_up);
    CHECK(gave_up->why == refusal);
    CHECK(d.sent.size() == 1);
  }
}

TEST_CASE("a timed-out acquire is followed by a release before the lease gives up") {
  LeaseDriver d(strict_config());
  d.begin();
  CHECK_FALSE(only<GaveUp>(d.after(ms(149))));
  CHECK(d.pending_count(0) == 1);
  d.after(ms(1));
  CHECK(d.pending_count(0) == 2);
  CHECK(d.sent.back().request.kind == RequestKind::release);
  CHECK(d.sent.back().request.attempt == core::Attempt(1));
  const auto gave_up = only<GaveUp>(d.after(ms(150)));
  REQUIRE(gave_up);
  CHECK(gave_up->why == Refusal::unavailable);
  CHECK(d.lease.report(ServerIndex(0)).overdue);
}

TEST_CASE("the reply timeout starts when the connection is established") {
  LeaseDriver d(strict_config(), false);
  d.begin();
  CHECK(d.after(ms(1000)).empty());
  CHECK(d.lease.state() == Lease::State::acquiring);
  d.link(0, true);
  CHECK(d.after(ms(149)).empty());
  CHECK(only<core::Send>(d.after(ms(1))));
}

TEST_CASE("a refused connection is retried for 1 s from the first refusal, and needs no release") {
  LeaseDriver d(lease_config(), false);
  d.begin();
  d.after(ms(5000));
  while (!only<GaveUp>(d.reply(0, ReplyCode::unknown))) {
    if (!d.pending(0)) d.wake();
  }
  CHECK(d.now - kStart == ms(6000));
  CHECK(d.sent.size() > 3);
  for (const core::Send& send : d.sent) CHECK(send.request.kind == RequestKind::acquire);
}

TEST_CASE("by default a late reply counts, and the validity is measured from the request") {
  LeaseDriver d(lease_config());
  d.begin();
  CHECK(d.after(ms(900)).empty());
  const auto granted = only<Granted>(d.grant(0));
  REQUIRE(granted);
  CHECK(granted->valid_until == kStart + ms(3000 - 32));
}

TEST_CASE("a release follows an unanswered acquire before its connection is replaced") {
  LeaseDriver d(lease_config());
  d.begin();
  d.wake();
  CHECK(d.sent.back().request.kind == RequestKind::release);
  CHECK(d.now - kStart < d.lease.connect_limit());
}

TEST_CASE("an unresponsive server gets the connect timeout, or exactly --wait if it is set") {
  for (const Duration wait : {Duration(), ms(2000), ms(60'000)}) {
    LeaseDriver d(lease_config(1, wait));
    d.begin();
    while (!only<GaveUp>(d.wake())) continue;
    const Duration limit = wait == Duration() ? ms(15'000) : wait;
    CHECK(d.now - kStart >= limit);
    CHECK(d.now - kStart <= limit + ms(wait == Duration() ? 310 : 60));
  }
}

TEST_CASE("a connection error during an acquire is followed by a release of that attempt") {
  LeaseDriver d(lease_config());
  d.begin();
  d.reply(0, ReplyCode::unknown);
  REQUIRE(d.pending(0));
  CHECK(d.pending(0)->kind == RequestKind::release);
  CHECK(d.pending(0)->attempt == core::Attempt(1));
}

TEST_CASE("without --wait, an error reply is retried for 1 s") {
  LeaseDriver d(lease_config());
  d.begin();
  int attempts = 0;
  for (int i = 0; i < 1000 && d.lease.state() != Lease::State::ended; ++i) {
    if (!d.pending(0)) {
      d.wake();
      continue;
    }
    const bool acquire = d.pending(0)->kind == RequestKind::acquire;
    attempts += acquire ? 1 : 0;
    d.now = d.now + ms(1);
    d.reply(0, acquire ? ReplyCode::failed : ReplyCode::gone);
  }
  CHECK(attempts >= 2);
  CHECK(d.lease.state() == Lease::State::ended);
  CHECK(d.now - kStart >= ms(1000));
  CHECK(d.now - kStart <= ms(1010));
}

TEST_CASE("a waiter retries just after the holder's key expires") {
  LeaseDriver d(lease_config(1, Duration::infinite()));
  d.begin();
  d.held(0, ms(12));
  const Duration pause = d.lease.wakeup() - d.now;
  CHECK(pause >= ms(13));
  CHECK(pause <= ms(32));
  d.wake();
  REQUIRE(d.pending(0));
  CHECK(d.pending(0)->kind == RequestKind::acquire);
}

TEST_CASE("the poll interval is bounded regardless of the holder's TTL") {
  LeaseDriver d(lease_config(1, Duration::infinite()));
  d.begin();
  for (int i = 0; i < 40; ++i) {
    d.held(0, Duration::infinite());
    CHECK(d.lease.wakeup() - d.now <= ms(450));
    d.wake();
  }
}

TEST_CASE("a wait ends at its deadline regardless of the servers") {
  bool unresponsive = false;
  SUBCASE("the server replies") {}
  SUBCASE("the server stops replying") {
    unresponsive = true;
  }
  LeaseDriver d(lease_config(1, ms(5000)));
  d.begin();
  std::optional<GaveUp> gave_up;
  while (!gave_up && d.now < kStart + Duration::seconds(60)) {
    const bool replies = d.pending(0) && !(unresponsive && d.now > kStart + ms(1000));
    gave_up = only<GaveUp>(replies ? d.held(0, Duration::seconds(9)) : d.wake());
  }
  REQUIRE(gave_up);
  CHECK(d.now - kStart >= ms(5000));
  CHECK(d.now - kStart <= ms(5100));
  // A reply from four seconds ago does not show that the lock is still held.
  CHECK(gave_up->why == (unresponsive ? Refusal::unavailable : Refusal::held));
}

TEST_CASE("a wait ends as unavailable if no server ever replies") {
  LeaseDriver d(lease_config(1, ms(2000)));
  d.begin();
  std::optional<GaveUp> gave_up;
  while (!gave_up) gave_up = only<GaveUp>(d.wake());
  CHECK(gave_up->why == Refusal::unavailable);
  CHECK(d.now - kStart <= ms(2100));
}

TEST_CASE("an unresponsive server has at most one acquire and one release pending") {
  LeaseDriver d(lease_config(1, Duration::infinite()));
  d.begin();
  for (int i = 0; i < 200; ++i) {
    d.wake();
    CHECK(d.pending_count(0) <= 2);
  }
  CHECK(d.sent.size() == 2);
}

TEST_CASE("a late grant for an aborted attempt does not count for a later attempt") {
  LeaseDriver d(lease_config(1, Duration::infinite()));
  d.begin();
  while (d.pending_count(0) < 2) d.wake();
  d.after(ms(500));
  // The next acquire is sent only after attempt 1 has been granted and released.
  CHECK_FALSE(only<Granted>(d.grant(0)));
  CHECK(d.sent.size() == 2);
  d.reply(0, ReplyCode::granted);
  while (!d.pending(0)) d.wake();
  CHECK(d.pending(0)->kind == RequestKind::acquire);
  CHECK(d.pending(0)->attempt > core::Attempt(1));
  CHECK(only<Granted>(d.grant(0)));
}

TEST_CASE("an unresponsive minority delays the grant by 0.5 ms") {
  LeaseDriver d(lease_config(5));
  d.begin();
  CHECK_FALSE(only<Granted>(d.grant(0)));
  CHECK_FALSE(only<Granted>(d.grant(1)));
  CHECK_FALSE(only<Granted>(d.grant(2)));
  CHECK(d.lease.wakeup() == kStart + Duration::microseconds(500));
  CHECK(only<Granted>(d.wake()));
}

TEST_CASE("a majority of held replies ends the attempt immediately and rolls back its grants") {
  LeaseDriver d(lease_config(5));
  d.begin();
  d.grant(0);
  d.held(1, ms(900));
  d.held(2, ms(900));
  const auto effects = d.held(3, ms(900));
  CHECK_FALSE(only<GaveUp>(effects));
  // Releases go to the server that granted and to the one that has not replied.
  std::size_t releases = 0;
  for (const auto& send : d.sent) releases += send.request.kind == RequestKind::release ? 1 : 0;
  CHECK(releases == 2);
  // The latter is not awaited: its release follows the acquire on the same connection.
  const auto gave_up = only<GaveUp>(d.reply(0, ReplyCode::granted));
  REQUIRE(gave_up);
  CHECK(gave_up->why == Refusal::held);
}

TEST_CASE("a split vote is retried after a random delay instead of being reported as held") {
  LeaseDriver d(lease_config(2));
  d.begin();
  d.grant(0);
  d.held(1, ms(900));
  const auto pause = only<GaveUp>(d.reply(0, ReplyCode::granted));
  CHECK_FALSE(pause);
  CHECK(d.lease.state() == Lease::State::backing_off);
  d.wake();
  CHECK(d.pending(0)->attempt == core::Attempt(2));
}

TEST_CASE("the fencing token is the largest counter, and the others are raised before the grant") {
  LeaseDriver d(lease_config(3));
  d.begin();
  d.grant(0, 5);
  d.grant(1, 9);
  const auto raise = only<core::Send>(d.after_stragglers());
  REQUIRE(raise);
  CHECK(raise->server == ServerIndex(0));
  CHECK(raise->request.kind == RequestKind::renew);
  CHECK(raise->request.fence == FencingToken(9));
  const auto granted = only<Granted>(d.grant(0));
  REQUIRE(granted);
  CHECK(granted->fence == FencingToken(9));
}

TEST_CASE("a fencing counter update confirms the requested value, not a larger one seen later") {
  LeaseDriver d(lease_config(5));
  d.begin();
  d.grant(0, 5);
  d.grant(1, 5);
  d.grant(2, 7);
  d.after_stragglers();
  // Two counters are being raised to 7 when a fourth server reports 9.
  d.grant(3, 9);
  CHECK_FALSE(only<Granted>(d.grant(0)));
  CHECK_FALSE(only<Granted>(d.grant(1)));
  // They are raised again, to 9; three servers with that value suffice.
  REQUIRE(d.pending(0));
  CHECK(d.pending(0)->fence == FencingToken(9));
  CHECK_FALSE(only<Granted>(d.grant(0)));
  const auto granted = only<Granted>(d.grant(1));
  REQUIRE(granted);
  CHECK(granted->fence == FencingToken(9));
}

TEST_CASE("a counter that could not be raised does not count") {
  LeaseDriver d(lease_config(2));
  d.begin();
  d.grant(0, 5);
  d.grant(1, 9);
  CHECK_FALSE(only<Granted>(d.grant(0, 9, false)));
  CHECK(d.lease.state() == Lease::State::rolling_back);
}

TEST_CASE("a release during an attempt deletes any stored key and reports completion") {
  LeaseDriver d(lease_config(1, Duration::infinite()));
  d.begin();
  d.step(core::Release{ms(1000)});
  CHECK(d.pending_count(0) == 2);
  d.grant(0);
  const auto released = only<core::Released>(d.reply(0, ReplyCode::granted));
  REQUIRE(released);
  CHECK(released->everywhere);
  CHECK(d.lease.state() == Lease::State::ended);
}

TEST_CASE("an acquire that still waits for its connection is followed by a release") {
  LeaseDriver d(lease_config(), /*connected=*/false);
  d.begin();
  d.step(core::Release{.limit = ms(1000)});
  REQUIRE(d.sent.size() == 2);
  CHECK(d.sent[1].request.kind == core::RequestKind::release);
  CHECK(d.sent[1].request.attempt == d.sent[0].request.attempt);
}

}  // namespace
}  // namespace redlock::test
