// Healing: the key is set on a server that lost it or never had it, but only when that is safe.
#include "support/drivers/lease_driver.h"

namespace redlock::test {
namespace {

using core::Extended;
using core::Granted;
using core::Lease;
using core::Loss;
using core::Lost;
using core::ReplyCode;
using core::RequestKind;

/// Held by all of `servers` servers, with the first round of renewals just sent.
void hold_and_wake(LeaseDriver& d, std::size_t servers) {
  d.begin();
  for (std::size_t i = 0; i < servers; ++i) d.grant(i);
  REQUIRE(d.lease.state() == Lease::State::holding);
  d.wake();
}

bool has_pending(const LeaseDriver& d, std::size_t server, RequestKind kind) {
  return d.pending(server) && d.pending(server)->kind == kind;
}

TEST_CASE("a lost key is restored as soon as a quorum of other servers has confirmed the round") {
  LeaseDriver d(lease_config(3));
  hold_and_wake(d, 3);
  d.reply(0, ReplyCode::gone);
  CHECK_FALSE(d.pending(0));
  d.grant(1);
  CHECK_FALSE(d.pending(0));
  d.grant(2);
  REQUIRE(has_pending(d, 0, RequestKind::heal));
  CHECK(d.pending(0)->attempt == core::Attempt(1));
  CHECK(d.pending(0)->fence == FencingToken(7));
}

TEST_CASE("a healed key is valid from its request and is renewed with the others") {
  LeaseDriver d(lease_config(3));
  hold_and_wake(d, 3);
  d.reply(0, ReplyCode::gone);
  d.grant(1);
  d.grant(2);
  d.now = d.now + ms(20);
  CHECK_FALSE(only<Lost>(d.grant(0)));
  // Now any one of the three may fail.
  d.now = d.now + ms(980);
  d.tick();
  CHECK(has_pending(d, 0, RequestKind::renew));
  d.grant(0);
  d.grant(1);
  CHECK(d.lease.valid_until() == kStart + ms(2000 + 3000 - 32));
}

TEST_CASE("no key is restored without a quorum of confirmations") {
  LeaseDriver d(lease_config(5));
  hold_and_wake(d, 5);
  d.reply(0, ReplyCode::gone);
  d.reply(1, ReplyCode::gone);
  d.grant(2);
  d.grant(3);
  d.reply(4, ReplyCode::unknown);
  CHECK_FALSE(d.pending(0));
  CHECK_FALSE(d.pending(1));
  // The third confirmation comes with the retry, in the same round.
  while (!d.pending(4)) d.wake();
  d.grant(4);
  CHECK(has_pending(d, 0, RequestKind::heal));
  CHECK(has_pending(d, 1, RequestKind::heal));
}

TEST_CASE("with one or two servers a lost key cannot be healed") {
  for (const std::size_t servers : {std::size_t{1}, std::size_t{2}}) {
    LeaseDriver d(lease_config(servers));
    hold_and_wake(d, servers);
    const auto lost = only<Lost>(d.reply(0, ReplyCode::gone));
    REQUIRE(lost);
    CHECK(lost->why == Loss::gone);
  }
}

TEST_CASE("confirmations older than the detected loss do not count, so a round begins early") {
  LeaseDriver d(lease_config(3));
  hold_and_wake(d, 3);
  for (std::size_t i = 0; i < 3; ++i) d.grant(i);
  // The connection fails long before the next round, and the server loses the key.
  d.now = d.now + ms(400);
  d.link(0, false);
  d.wake();
  REQUIRE(has_pending(d, 0, RequestKind::renew));
  CHECK(d.now - kStart < ms(2000));
  d.link(0, true);
  d.reply(0, ReplyCode::gone);
  CHECK_FALSE(d.pending(0));
  CHECK(has_pending(d, 1, RequestKind::renew));
  CHECK(has_pending(d, 2, RequestKind::renew));
  d.grant(1);
  d.grant(2);
  CHECK(has_pending(d, 0, RequestKind::heal));
}

TEST_CASE("the lease survives key loss on one server at a time, but not on a majority at once") {
  LeaseDriver d(lease_config(3));
  hold_and_wake(d, 3);
  for (std::size_t victim = 0; victim < 3; ++victim) {
    for (std::size_t i = 0; i < 3; ++i) {
      if (i != victim) d.grant(i);
    }
    d.reply(victim, ReplyCode::gone);
    REQUIRE(has_pending(d, victim, RequestKind::heal));
    d.grant(victim);
    CHECK(d.lease.state() == Lease::State::holding);
    d.wake();
  }
  d.reply(0, ReplyCode::gone);
  const auto lost = only<Lost>(d.reply(1, ReplyCode::gone));
  REQUIRE(lost);
  CHECK(lost->why == Loss::gone);
}

TEST_CASE("a heal never overwrites another holder's key, and is retried") {
  LeaseDriver d(lease_config(3));
  hold_and_wake(d, 3);
  d.reply(0, ReplyCode::foreign);
  d.grant(1);
  d.grant(2);
  // A heal sets only a free key; here the other holder's key still exists.
  REQUIRE(has_pending(d, 0, RequestKind::heal));
  CHECK_FALSE(only<Lost>(d.held(0, ms(5000))));
  CHECK_FALSE(d.pending(0));
  // The retry reuses the confirmations of this round.
  d.wake();
  CHECK(has_pending(d, 0, RequestKind::heal));
  d.grant(0);
  CHECK(d.lease.state() == Lease::State::holding);
}

TEST_CASE("servers that did not grant are retried early with an acquire, without confirmations") {
  LeaseDriver d(lease_config(5));
  d.begin();
  d.held(3, ms(100));
  d.reply(4, ReplyCode::failed);
  for (std::size_t i = 0; i < 3; ++i) d.grant(i);
  REQUIRE(d.lease.state() == Lease::State::holding);
  while (!d.pending(3) || !d.pending(4)) d.wake();
  CHECK(d.now - kStart <= ms(300));
  CHECK(has_pending(d, 3, RequestKind::acquire));
  CHECK(has_pending(d, 4, RequestKind::acquire));
  // The contender's key remains: retries back off, but are more frequent than rounds.
  std::size_t tries = 0;
  d.reply(4, ReplyCode::failed);
  while (d.now - kStart < ms(950)) {
    if (d.pending(3)) {
      ++tries;
      d.held(3, ms(5000));
    }
    if (d.pending(4)) d.grant(4);
    d.wake();
  }
  CHECK(tries >= 2);
  CHECK(tries <= 6);
}

TEST_CASE("a minimal quorum tolerates a failure once a previously held server is acquired") {
  LeaseDriver d(lease_config(3));
  d.begin();
  d.held(2, ms(100));
  d.grant(0);
  d.grant(1);
  d.wake();
  d.grant(2);
  d.link(1, false);
  for (int i = 0; i < 200; ++i) {
    d.wake();
    for (const std::size_t alive : {std::size_t{0}, std::size_t{2}}) {
      if (d.pending(alive)) d.grant(alive);
    }
    if (d.pending(1)) d.reply(1, ReplyCode::unknown);
    REQUIRE(d.lease.state() == Lease::State::holding);
  }
}

TEST_CASE("a key requested before the current round is renewed as soon as it is granted") {
  LeaseDriver d(lease_config(3));
  d.begin();
  d.grant(0);
  d.grant(1);
  d.after_stragglers();
  REQUIRE(d.lease.state() == Lease::State::holding);
  d.wake();
  d.grant(0);
  d.grant(1);
  d.grant(2);
  CHECK(has_pending(d, 2, RequestKind::renew));
}

TEST_CASE("an unresponsive server does not block renewals, and its late reply is handled") {
  LeaseDriver d(lease_config(3));
  hold_and_wake(d, 3);
  d.grant(1);
  d.grant(2);
  d.wake();
  CHECK(d.pending_count(0) == 1);
  d.grant(1);
  d.grant(2);
  // The late reply reports the key missing; a quorum has confirmed the lease since that request.
  d.reply(0, ReplyCode::gone);
  CHECK(has_pending(d, 0, RequestKind::heal));
}

/// How many requests a holder sends in 60 renewal rounds to a server that always fails with `code`.
std::size_t tries_in_a_minute(ReplyCode code) {
  LeaseDriver d(lease_config(3));
  d.begin();
  for (std::size_t i = 0; i < 3; ++i) d.grant(i);
  const TimePoint start = d.now;
  std::size_t tries = 0;
  while (d.now - start < Duration::seconds(60)) {
    d.wake();
    for (const std::size_t i : {std::size_t{1}, std::size_t{2}}) {
      if (d.pending(i)) d.grant(i);
    }
    if (d.pending(0)) {
      ++tries;
      d.reply(0, code);
    }
    REQUIRE(d.lease.state() == Lease::State::holding);
  }
  return tries;
}

TEST_CASE("retries to an unreachable server back off to four times the first delay") {
  // The delay is then 720 ms on average, and each round adds a try.
  const std::size_t tries = tries_in_a_minute(ReplyCode::unknown);
  CHECK(tries > 90);
  CHECK(tries <= 60 + 84);
}

TEST_CASE("retries to a server that denies access back off to once per round") {
  const std::size_t tries = tries_in_a_minute(ReplyCode::refused);
  CHECK(tries >= 59);
  CHECK(tries <= 75);
}

TEST_CASE("retries to a server that denies access back off before the first renewal too") {
  core::LeaseConfig config = lease_config(3);
  config.timing = core::Timing::for_ttl(Duration::seconds(30));
  LeaseDriver d(config);
  d.begin();
  d.reply(0, ReplyCode::refused);
  d.grant(1);
  d.grant(2);

  std::size_t tries = 0;
  for (d.wake(); !d.pending(1); d.wake()) {
    ++tries;
    d.reply(0, ReplyCode::refused);
  }
  CHECK(tries >= 3);
  CHECK(tries <= 8);
}

TEST_CASE("with a minimal quorum, one lost key loses the lease immediately") {
  LeaseDriver d(lease_config(5));
  d.begin();
  for (const std::size_t i : {std::size_t{3}, std::size_t{4}}) d.reply(i, ReplyCode::failed);
  for (std::size_t i = 0; i < 3; ++i) d.grant(i);
  REQUIRE(d.lease.state() == Lease::State::holding);
  while (!has_pending(d, 0, RequestKind::renew)) {
    d.wake();
    for (const std::size_t i : {std::size_t{3}, std::size_t{4}}) {
      if (d.pending(i)) d.reply(i, ReplyCode::failed);
    }
  }
  const auto lost = only<Lost>(d.reply(0, ReplyCode::gone));
  REQUIRE(lost);
  // Not `expired`: the guard's deadlines are still in the future and must be moved earlier.
  CHECK(lost->why == Loss::gone);
}

TEST_CASE("a late renewal reply does not revive an expired lease") {
  LeaseDriver d(lease_config(3));
  hold_and_wake(d, 3);
  d.now = kStart + ms(3000 - 32);
  const auto effects = d.grant(0);
  const auto lost = only<Lost>(effects);
  REQUIRE(lost);
  CHECK(lost->why == Loss::expired);
  CHECK_FALSE(only<Extended>(d.grant(1)));
  CHECK(d.lease.state() == Lease::State::lost);
}

TEST_CASE("a server below minimum uptime is healed, but only with confirmations") {
  LeaseDriver d(lease_config(3));
  d.begin();
  d.reply(0, ReplyCode::below_min_uptime);
  d.grant(1);
  REQUIRE(only<Granted>(d.grant(2)));
  while (!d.pending(1)) d.wake();
  CHECK_FALSE(d.pending(0));
  d.grant(1);
  d.grant(2);
  CHECK(has_pending(d, 0, RequestKind::heal));
}

TEST_CASE("a server whose restart erased a contender's key is not healed without confirmations") {
  LeaseDriver d(lease_config(3));
  d.begin();
  d.held(0, ms(5000));  // by a contender
  d.grant(1);
  REQUIRE(only<Granted>(d.grant(2)));
  d.wake();
  // An acquire, not a heal, so the server can refuse it after its restart.
  REQUIRE(has_pending(d, 0, RequestKind::acquire));
  d.reply(0, ReplyCode::below_min_uptime);
  CHECK_FALSE(has_pending(d, 0, RequestKind::heal));
  while (!d.pending(1)) d.wake();
  d.grant(1);
  CHECK_FALSE(d.pending(0));
  d.grant(2);
  CHECK(has_pending(d, 0, RequestKind::heal));
}

TEST_CASE("a disconnected server that lost the key gets a renew instead of a heal") {
  LeaseDriver d(lease_config(3));
  hold_and_wake(d, 3);
  d.reply(0, ReplyCode::gone);
  d.link(0, false);
  d.grant(1);
  d.grant(2);
  CHECK(has_pending(d, 0, RequestKind::renew));
}

}  // namespace
}  // namespace redlock::test
