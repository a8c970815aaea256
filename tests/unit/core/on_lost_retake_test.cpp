// --on-lost retake: a key lost during a lease is reacquired unless there is another holder.
#include "support/drivers/lease_driver.h"

namespace redlock::test {
namespace {

using core::Extended;
using core::Lease;
using core::Loss;
using core::Lost;
using core::ReplyCode;
using core::RequestKind;
using core::Retaken;

/// Held by all, and the first round of renewals finds the key gone on a majority.
void lose_key(LeaseDriver& d, std::size_t servers) {
  d.begin();
  for (std::size_t i = 0; i < servers; ++i) d.grant(i);
  REQUIRE(d.lease.state() == Lease::State::holding);
  d.wake();
  for (std::size_t i = 0; i <= servers / 2; ++i)
    CHECK_FALSE(only<Lost>(d.reply(i, ReplyCode::gone)));
}

core::LeaseConfig retaking(std::size_t servers) {
  core::LeaseConfig config = lease_config(servers);
  config.retakes = true;
  return config;
}

TEST_CASE("a lost key is reacquired with a larger fencing token") {
  for (const std::size_t servers : {std::size_t{1}, std::size_t{3}, std::size_t{5}}) {
    CAPTURE(servers);
    LeaseDriver d(retaking(servers));
    lose_key(d, servers);
    std::size_t retaken = 0;
    for (std::size_t i = 0; i <= servers / 2; ++i) {
      REQUIRE(d.pending(i));
      CHECK(d.pending(i)->kind == RequestKind::heal);
      CHECK(d.pending(i)->fence == FencingToken(8));
      const auto effects = d.grant(i, 8);
      if (!only<Retaken>(effects)) continue;
      ++retaken;
      CHECK(only<Retaken>(effects)->fence == FencingToken(8));
      CHECK(only<Extended>(effects));
    }
    CHECK(retaken == 1);
    CHECK(d.lease.valid_until() == kStart + ms(1000 + 3000 - 32));
    CHECK(d.lease.state() == Lease::State::holding);
  }
}

TEST_CASE("a server that never had the key gets an acquire, so minimum uptime applies") {
  LeaseDriver d(retaking(3));
  d.begin();
  d.grant(0);
  d.reply(2, ReplyCode::failed);
  d.grant(1);
  d.after_stragglers();
  REQUIRE(d.lease.state() == Lease::State::holding);
  while (!d.pending(0) || !d.pending(1)) {
    if (d.pending(2)) d.reply(2, ReplyCode::failed);
    d.wake();
  }
  CHECK_FALSE(only<Lost>(d.reply(0, ReplyCode::gone)));
  CHECK_FALSE(only<Lost>(d.reply(1, ReplyCode::gone)));
  CHECK(d.pending(0)->kind == RequestKind::heal);
  while (!d.pending(2)) d.wake();
  CHECK(d.pending(2)->kind == RequestKind::acquire);
}

TEST_CASE("the lease is lost if another run acquired the key first") {
  LeaseDriver d(retaking(1));
  lose_key(d, 1);
  const auto lost = only<Lost>(d.held(0, ms(2000)));
  REQUIRE(lost);
  CHECK(lost->why == Loss::foreign);
}

TEST_CASE("a failed retake does not continue in the next attempt") {
  core::LeaseConfig config = retaking(1);
  config.limits.lock = core::WaitLimit::unlimited();
  LeaseDriver d(config);
  lose_key(d, 1);
  REQUIRE(only<Lost>(d.held(0, ms(2000))));
  d.step(core::TryAgain{});
  while (!d.pending(0)) d.wake();
  REQUIRE(only<core::Granted>(d.grant(0, 9)));
  CHECK_FALSE(only<Retaken>(d.tick()));
}

TEST_CASE("a key that the renewal finds foreign is not retaken") {
  LeaseDriver d(retaking(1));
  d.begin();
  d.grant(0);
  d.wake();
  const auto lost = only<Lost>(d.reply(0, ReplyCode::foreign));
  REQUIRE(lost);
  CHECK(lost->why == Loss::foreign);
}

TEST_CASE("a retake retries errors only within the previous validity") {
  LeaseDriver d(retaking(1));
  lose_key(d, 1);
  const TimePoint end = kStart + ms(3000 - 32);
  std::size_t tries = 0;
  while (d.lease.state() == Lease::State::holding && d.now <= end) {
    if (d.pending(0)) {
      d.reply(0, ReplyCode::failed);
      ++tries;
    }
    if (d.lease.state() == Lease::State::holding) d.wake();
  }
  CHECK(d.lease.state() == Lease::State::lost);
  CHECK(d.now == end);
  CHECK(tries > 3);
  CHECK(tries < 100);
}

TEST_CASE("an expired lease is not retaken") {
  LeaseDriver d(retaking(1));
  d.begin();
  d.grant(0);
  d.wake();
  d.now = kStart + ms(3000);
  REQUIRE(d.pending(0));
  const auto lost = only<Lost>(d.reply(0, ReplyCode::gone));
  REQUIRE(lost);
  CHECK(lost->why == Loss::expired);
}

TEST_CASE("a release during a retake deletes the reacquired key") {
  LeaseDriver d(retaking(1));
  lose_key(d, 1);
  REQUIRE(d.pending(0)->kind == RequestKind::heal);
  d.step(core::Release{ms(2000)});
  d.grant(0);
  REQUIRE(d.pending(0));
  CHECK(d.pending(0)->kind == RequestKind::release);
  CHECK(only<core::Released>(d.reply(0, ReplyCode::granted)));
}

}  // namespace
}  // namespace redlock::test
