// A lock with several slots: slot selection, the held result, and cleanup when changing slots.
#include "support/lease_driver.h"

namespace redlock::test {
namespace {

using core::Attempt;
using core::GaveUp;
using core::Granted;
using core::Lease;
using core::Outcome;
using core::Refusal;
using core::ReplyCode;
using core::RequestKind;

constexpr std::uint32_t kSlots = 3;

core::LeaseConfig slots_config(std::size_t servers = 1, Duration wait = Duration()) {
  core::LeaseConfig config = lease_config(servers, wait);
  config.slots = kSlots;
  return config;
}

std::uint32_t requested_slot(const LeaseDriver& d, std::size_t server = 0) {
  REQUIRE(d.pending(server));
  return core::slot_of(d.pending(server)->attempt, kSlots);
}

/// `server` replies held and lists the holder of each slot; an empty string is a free slot.
core::LeaseEffects taken_by(LeaseDriver& d, std::size_t server,
                            const std::vector<std::string>& holders) {
  Outcome outcome;
  outcome.reply_code = ReplyCode::held;
  outcome.holder.remaining = ms(5000);
  outcome.holder.slots = holders;
  outcome.holder.id = holders[requested_slot(d, server)];
  return d.reply(server, outcome);
}

TEST_CASE("the attempt number determines the slot, and next_attempt picks the nearest number") {
  for (std::uint32_t last = 0; last < 7; ++last) {
    for (std::uint32_t slot = 0; slot < kSlots; ++slot) {
      const Attempt next = core::next_attempt(Attempt(last), slot, kSlots);
      CHECK(core::slot_of(next, kSlots) == slot);
      CHECK(next.get() > last);
      CHECK(next.get() <= last + kSlots);
    }
    CHECK(core::next_attempt(Attempt(last), 0, 1).get() == last + 1);
  }
}

TEST_CASE("one request detects that all slots are held") {
  LeaseDriver d(slots_config());
  d.begin();
  const auto effects = taken_by(d, 0, {"a", "b", "c"});
  REQUIRE(only<GaveUp>(effects));
  CHECK(only<GaveUp>(effects)->why == Refusal::held);
  CHECK(d.sent.size() == 1);
}

TEST_CASE("the second request is for a free slot") {
  for (std::uint32_t free = 0; free < kSlots; ++free) {
    LeaseDriver d(slots_config());
    d.begin();
    if (requested_slot(d) == free) continue;
    std::vector<std::string> holders{"a", "b", "c"};
    holders[free].clear();
    taken_by(d, 0, holders);
    CHECK(requested_slot(d) == free);
    CHECK(only<Granted>(d.grant(0)));
  }
}

TEST_CASE("an error on the free slot is reported instead of held") {
  LeaseDriver d(slots_config());
  core::LeaseEffects effects = d.begin();
  while (!only<GaveUp>(effects)) {
    if (!d.pending(0)) {
      effects = d.wake();
    } else if (d.pending(0)->kind == RequestKind::release) {
      effects = d.reply(0, ReplyCode::gone);
    } else {
      effects =
          requested_slot(d) == 1 ? d.reply(0, ReplyCode::failed) : taken_by(d, 0, {"a", "", "c"});
    }
  }
  CHECK(only<GaveUp>(effects)->why == Refusal::unavailable);
}

TEST_CASE("the lock is held only if a quorum agrees on the holder of every slot") {
  LeaseDriver d(slots_config(3));
  d.begin();
  taken_by(d, 0, {"a", "b", "c"});
  const auto effects = taken_by(d, 1, {"a", "b", "c"});
  REQUIRE(only<GaveUp>(effects));
  CHECK(only<GaveUp>(effects)->why == Refusal::held);

  LeaseDriver split(slots_config(3));
  split.begin();
  taken_by(split, 0, {"a", "b", "c"});
  taken_by(split, 1, {"a", "b", "d"});
  CHECK_FALSE(only<GaveUp>(taken_by(split, 2, {"a", "b", "e"})));
  CHECK(split.lease.state() == Lease::State::backing_off);
}

TEST_CASE("a notification selects the slot of the next attempt") {
  for (std::uint32_t slot = 0; slot < kSlots; ++slot) {
    core::LeaseConfig config = slots_config(1, Duration::seconds(60));
    config.use_queue = true;
    LeaseDriver d(config);
    d.begin();
    taken_by(d, 0, {"a", "b", "c"});
    d.queue(0, ms(5000));
    d.step(core::Notified{ServerIndex(0), 0, slot});
    d.tick();
    CHECK(requested_slot(d) == slot);
  }
}

TEST_CASE("a key possibly stored in one slot is released before another slot is acquired") {
  LeaseDriver d(slots_config(3, Duration::seconds(60)));
  d.begin();
  const Attempt first = d.pending(2)->attempt;
  std::vector<std::string> holders{"a", "b", "c"};
  const std::uint32_t free = (core::slot_of(first, kSlots) + 1) % kSlots;
  holders[free].clear();
  taken_by(d, 0, holders);
  taken_by(d, 1, holders);
  // The third server's connection fails, so it may or may not have set the key.
  d.reply(2, ReplyCode::unknown);
  REQUIRE(d.pending(2)->kind == RequestKind::release);
  d.reply(2, ReplyCode::unknown);
  // An attempt for another slot has begun, without this server.
  REQUIRE(requested_slot(d, 0) == free);
  CHECK_FALSE(d.pending(2));
  taken_by(d, 0, {"a", "b", "c"});
  taken_by(d, 1, {"a", "b", "c"});
  while (!d.pending(2)) d.wake();
  CHECK(d.pending(2)->kind == RequestKind::release);
  CHECK(d.pending(2)->attempt == first);
  d.reply(2, ReplyCode::granted);
  while (!d.pending(2)) d.wake();
  CHECK(d.pending(2)->kind == RequestKind::acquire);
}

TEST_CASE("a server gets the acquire immediately after releasing the previous slot") {
  LeaseDriver d(slots_config(3, Duration::seconds(60)));
  d.begin();
  std::vector<std::string> holders{"a", "b", "c"};
  const std::uint32_t free = (requested_slot(d) + 1) % kSlots;
  holders[free].clear();
  d.grant(2, 1);
  taken_by(d, 0, holders);
  taken_by(d, 1, holders);
  while (!d.pending(0)) d.wake();
  REQUIRE(d.pending(2)->kind == RequestKind::release);
  d.grant(0, 2);
  REQUIRE(only<Granted>(d.grant(1, 2)));
  // The lease has a minimal quorum: two of three servers.
  const TimePoint granted = d.now;
  d.reply(2, ReplyCode::granted);
  REQUIRE(d.pending(2));
  CHECK(d.pending(2)->kind == RequestKind::acquire);
  CHECK(requested_slot(d, 2) == free);
  CHECK(d.now == granted);
}

}  // namespace
}  // namespace redlock::test
