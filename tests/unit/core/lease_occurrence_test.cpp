// How a lease reads and writes the record of an occurrence.
#include <doctest/doctest.h>

#include <string>
#include <vector>

#include "support/drivers/lease_driver.h"

namespace redlock::test {
namespace {

core::LeaseConfig once_config(std::size_t servers, std::uint32_t max_starts) {
  core::LeaseConfig config = lease_config(servers, Duration::infinite());
  config.use_queue = true;
  config.id = "own";
  config.once = true;
  config.max_starts = max_starts;
  return config;
}

/// A reply to an acquire: held by `holder`, or granted if that is empty.
core::Outcome with_starts(core::Starts starts, const std::string& holder = "") {
  core::Outcome outcome;
  outcome.reply_code = holder.empty() ? core::ReplyCode::granted : core::ReplyCode::held;
  outcome.fence = FencingToken(7);
  outcome.holder.value.token = outcome.holder.id = holder;
  outcome.holder.remaining = Duration::seconds(3);
  outcome.starts = std::move(starts);
  return outcome;
}

TEST_CASE("a lost vote records no start") {
  LeaseDriver driver(once_config(3, 1));
  driver.begin();
  driver.reply(0, with_starts({}));
  driver.reply(1, with_starts({}, "a"));
  driver.reply(2, with_starts({}, "b"));
  REQUIRE(driver.sent.back().request.kind == core::RequestKind::release);
  for (const core::Send& send : driver.sent) CHECK_FALSE(send.request.start);
}

TEST_CASE("one cancellation outweighs a stale start, and a quorum must record the new one") {
  LeaseDriver driver(once_config(3, 1));
  driver.begin();
  driver.reply(0, with_starts({{.run = "a"}}));
  driver.reply(1, with_starts({{.run = "a", .state = core::Start::State::cancelled}}));
  CHECK_FALSE(only<core::Granted>(driver.reply(2, with_starts({{.run = "a"}}))));
  CHECK(driver.sent.back().request.start);
  CHECK_FALSE(only<core::Granted>(driver.grant(0)));
  CHECK(only<core::Granted>(driver.grant(1)));
}

TEST_CASE("starts on different servers add up") {
  LeaseDriver driver(once_config(3, 2));
  driver.begin();
  driver.reply(0, with_starts({{.run = "a"}}));
  driver.reply(1, with_starts({}));
  driver.reply(2, with_starts({{.run = "b"}}));
  driver.grant(0);
  driver.grant(1);
  CHECK(only<core::GaveUp>(driver.grant(2)).value_or(core::GaveUp{}).why ==
        core::Refusal::exhausted);
}

TEST_CASE("a start whose reply was lost is cancelled") {
  LeaseDriver driver(once_config(1, 1));
  driver.begin();
  driver.reply(0, core::ReplyCode::unknown);
  CHECK(driver.sent.back().request.start.value_or(core::Start()).state ==
        core::Start::State::cancelled);
}

TEST_CASE("a waiter reads the record again if the holder changed before it subscribed") {
  for (const bool changed : {false, true}) {
    LeaseDriver driver(once_config(1, 0));
    driver.begin();
    driver.reply(0, with_starts({}, changed ? "previous" : "other"));
    driver.queue(0, Duration::seconds(3));
    CHECK((driver.lease.wakeup() <= driver.now) == changed);
  }
}

TEST_CASE("a short --wait neither skips the record of a slow server nor misses the job") {
  core::LeaseConfig config = once_config(3, 1);
  config.limits.lock = test::waiting(Duration::milliseconds(20));
  LeaseDriver driver(config);
  driver.begin();
  driver.reply(0, with_starts({}));
  driver.reply(1, with_starts({}));
  CHECK(driver.after(config.timing.node_timeout - Duration::milliseconds(1)).empty());
  driver.wake();
  driver.grant(0);
  CHECK(only<core::Granted>(driver.grant(1)));
}

TEST_CASE("only the last permitted failure notifies all waiters") {
  for (const std::uint32_t limit : {0U, 2U, 3U}) {
    LeaseDriver driver(once_config(1, limit));
    driver.begin();
    driver.reply(0, with_starts({{.run = "a"}}));
    driver.step(core::Release{.limit = Duration::seconds(1),
                              .end = core::RunEnd{{core::Ending::command_exited, 1}, {}}});
    CHECK(driver.sent.back().request.notifies_all == (limit == 2));
  }
}

TEST_CASE("a waiter that finds the last attempt dead notifies the others, even after a reconnect") {
  LeaseDriver driver(once_config(1, 1));
  driver.begin();
  driver.reply(0, with_starts({{.run = "other"}}, "other"));
  driver.queue(0, Duration::seconds(3));
  driver.wake();
  // With Sentinel, every acquire uses a new connection.
  driver.link(0, false);
  driver.link(0, true);
  driver.reply(0, with_starts({{.run = "other"}}, "next"));
  CHECK(driver.sent.back().request.hand_over);
  CHECK(driver.sent.back().request.notifies_all);
}

core::LeaseConfig late_config(std::size_t servers, Duration late_in) {
  core::LeaseConfig config = once_config(servers, 1);
  config.late_at = kStart + late_in;
  return config;
}

/// The reply to a late acquire if the lock is free.
core::Outcome found_free(core::Starts starts = {}) {
  core::Outcome outcome;
  outcome.reply_code = core::ReplyCode::finished;
  outcome.starts = std::move(starts);
  return outcome;
}

TEST_CASE("a run that is not started in time cancels its start, and reads the record again") {
  for (const bool declined : {false, true}) {
    CAPTURE(declined);
    LeaseDriver driver(late_config(1, Duration::milliseconds(10)));
    driver.begin();
    CHECK_FALSE(driver.sent.back().request.reads_only);
    if (!declined) driver.after(Duration::milliseconds(10));
    CHECK(only<core::Granted>(driver.reply(0, with_starts({{.run = "own"}}))).has_value() ==
          declined);
    if (declined) {
      driver.after(Duration::milliseconds(10));
      driver.step(core::TryAgain{});
    }
    CHECK(driver.sent.back().request.start.value_or(core::Start()).state ==
          core::Start::State::cancelled);
    driver.grant(0);
    driver.tick();
    CHECK(driver.sent.back().request.reads_only);
    CHECK_FALSE(driver.sent.back().request.start);
    CHECK(only<core::GaveUp>(driver.reply(0, found_free())).value_or(core::GaveUp{}).why ==
          core::Refusal::late);
  }
}

TEST_CASE("a late run drops nothing while a holder may have a quorum that it cannot see") {
  LeaseDriver driver(late_config(3, Duration()));
  driver.begin();
  driver.reply(0, found_free());
  driver.reply(1, with_starts({{.run = "a"}}, "a"));
  CHECK_FALSE(only<core::GaveUp>(driver.reply(2, core::ReplyCode::unknown)));
}

TEST_CASE("a pause on a minority does not make an exhausted occurrence late") {
  const core::Starts failed{{.run = "a", .state = core::Start::State::failed}};
  core::Outcome paused = with_starts(failed, "pause");
  paused.holder.is_pause = true;
  LeaseDriver driver(late_config(3, Duration()));
  driver.begin();
  driver.reply(0, paused);
  driver.reply(1, found_free(failed));
  CHECK(only<core::GaveUp>(driver.reply(2, found_free(failed))).value_or(core::GaveUp{}).why ==
        core::Refusal::exhausted);
}

}  // namespace
}  // namespace redlock::test
