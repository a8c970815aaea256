// The wait queue: joining, notifications, fallback polling and leaving.
#include <doctest/doctest.h>

#include "support/drivers/lease_driver.h"

namespace redlock::core {
namespace {

using test::kStart;
using test::LeaseDriver;
using test::ms;
using test::only;

constexpr Duration kLongTtl = Duration::seconds(1000);

LeaseConfig waiting(std::size_t servers = 1, Duration wait = Duration::infinite()) {
  LeaseConfig config = test::lease_config(servers, wait);
  config.use_queue = true;
  return config;
}

/// Every server has replied held and has a queue request pending.
LeaseDriver refused(const LeaseConfig& config) {
  LeaseDriver d(config);
  d.begin();
  for (std::size_t i = 0; i < config.servers; ++i) d.held(i, kLongTtl);
  return d;
}

/// Queued on every server, behind `ahead` waiters.
LeaseDriver queued(const LeaseConfig& config, std::uint64_t ahead = 0) {
  LeaseDriver d = refused(config);
  for (std::size_t i = 0; i < config.servers; ++i) d.queue(i, kLongTtl, ahead);
  return d;
}

RequestKind kind(const LeaseDriver& d, std::size_t server = 0) {
  REQUIRE(d.pending(server));
  return d.pending(server)->kind;
}

TEST_CASE("a run joins the queue of a held lock only with --wait") {
  CHECK(kind(refused(waiting())) == RequestKind::queue);
  LeaseDriver no_wait(waiting(1, Duration()));
  no_wait.begin();
  CHECK(only<GaveUp>(no_wait.held(0, kLongTtl)));
  CHECK(no_wait.sent.size() == 1);
}

TEST_CASE("the runs ahead are the most that any server reports, once a quorum has queued us") {
  LeaseDriver d = refused(waiting(3));
  d.queue(0, kLongTtl, 1);
  CHECK_FALSE(d.lease.max_runs_ahead());
  d.queue(1, kLongTtl, 1);
  CHECK(d.lease.max_runs_ahead() == 1U);
  d.queue(2, kLongTtl, 4);
  CHECK(d.lease.max_runs_ahead() == 4U);
}

TEST_CASE("each attempt replaces the number of runs ahead") {
  LeaseDriver d = queued(waiting(), 3);
  d.wake();
  CHECK_FALSE(d.lease.max_runs_ahead());
  d.held(0, kLongTtl);
  CHECK_FALSE(d.lease.max_runs_ahead());
  d.queue(0, kLongTtl, 1);
  CHECK(d.lease.max_runs_ahead() == 1U);
}

TEST_CASE("the runs ahead are unknown without notifications, and during a pause") {
  LeaseDriver d = refused(waiting());
  SUBCASE("SUBSCRIBE is denied") {
    d.queue(0, kLongTtl, 2, /*subscribed=*/false);
  }
  SUBCASE("the job is paused") {
    Outcome outcome;
    outcome.reply_code = ReplyCode::held;
    outcome.holder.remaining = kLongTtl;
    outcome.holder.is_pause = true;
    outcome.queue_entry = {.ticket = 1, .ahead = 2, .subscribed = true};
    d.reply(0, outcome);
  }
  CHECK_FALSE(d.lease.max_runs_ahead());
}

TEST_CASE("the first count of the runs ahead after a disconnect is ignored") {
  LeaseDriver d = queued(waiting(), 3);
  const auto poll = [&d](std::uint64_t ahead) {
    d.wake();
    d.held(0, kLongTtl);
    d.queue(0, kLongTtl, ahead);
    return d.lease.max_runs_ahead();
  };
  d.link(0, false);
  CHECK_FALSE(d.lease.max_runs_ahead());
  d.link(0, true);
  CHECK_FALSE(poll(1));
  CHECK(poll(3) == 3U);
}

TEST_CASE("a notification triggers an attempt immediately") {
  LeaseDriver d = queued(waiting());
  CHECK_FALSE(d.pending(0));
  d.notify(0);
  CHECK(kind(d) == RequestKind::acquire);
  CHECK(only<Granted>(d.grant(0)));
}

TEST_CASE("a standby waiter rechecks the lock after 0.2 s for each waiter notified ahead of it") {
  LeaseDriver d = queued(waiting(), 1);
  d.notify(0, true);
  CHECK_FALSE(d.pending(0));
  d.after(ms(199));
  CHECK_FALSE(d.pending(0));
  d.after(ms(1));
  CHECK(kind(d) == RequestKind::queue);
  CHECK(d.pending(0)->ticket == 101);
  LeaseDriver third = queued(waiting(), 2);
  third.notify(0, 2);
  CHECK(third.lease.wakeup() - third.now == ms(400));
}

TEST_CASE("a recheck leads to an attempt only if it finds the lock free, or fails") {
  LeaseDriver d = queued(waiting(), 1);
  d.notify(0, 1);
  d.wake();
  const TimePoint rechecked_at = d.now;

  SUBCASE("the lock is held") {
    d.queue(0, kLongTtl, 1);
    CHECK(d.lease.wakeup() - rechecked_at > Duration::seconds(4));
  }
  SUBCASE("the lock is free, although a waiter is ahead") {
    d.queue(0, Duration(), 1);
    d.tick();
    CHECK(kind(d) == RequestKind::acquire);
  }
  SUBCASE("the server replies with an error") {
    d.reply(0, ReplyCode::failed);
    d.wake();
    CHECK(kind(d) == RequestKind::acquire);
    CHECK(d.now - rechecked_at < Duration::seconds(1));
  }
}

TEST_CASE("after a split vote, a waiter also joins the queue of the server that has granted") {
  LeaseDriver d(waiting(3));
  d.begin();
  d.reply(2, ReplyCode::below_min_uptime);
  d.held(1, kLongTtl);
  d.grant(0);
  REQUIRE(kind(d, 0) == RequestKind::release);
  d.grant(0);
  CHECK(kind(d, 0) == RequestKind::queue);
  CHECK(kind(d, 1) == RequestKind::queue);
}

TEST_CASE("on a bare quorum, a waiter makes no attempt until both queues have replied") {
  LeaseDriver d(waiting(3));
  d.begin();
  d.reply(2, ReplyCode::below_min_uptime);
  for (const std::size_t i : {0U, 1U}) d.held(i, kLongTtl);
  d.queue(0, kLongTtl);
  CHECK(d.lease.wakeup() - d.now >= d.lease.config().timing.node_timeout);
}

TEST_CASE("with one server, the release after a timed-out acquire notifies the next waiter") {
  LeaseDriver d(waiting(1, Duration()));
  d.begin();
  while (d.lease.state() == Lease::State::acquiring) d.wake();
  REQUIRE(d.pending_count(0) == 2);
  d.grant(0);
  CHECK(kind(d) == RequestKind::release);
  CHECK(d.pending(0)->hand_over);
}

TEST_CASE("an attempt starts once a quorum has notified, or shortly after a single notification") {
  LeaseDriver d = queued(waiting(5));
  d.notify(0);
  CHECK_FALSE(d.pending(0));
  SUBCASE("a majority") {
    d.notify(1);
    CHECK_FALSE(d.pending(0));
    d.notify(1);
    CHECK_FALSE(d.pending(0));
    d.notify(4);
  }
  SUBCASE("a single server") {
    d.after(ms(2));
  }
  for (std::size_t i = 0; i < 5; ++i) CHECK(kind(d, i) == RequestKind::acquire);
}

TEST_CASE("a notification received during an attempt is ignored") {
  LeaseDriver d = queued(waiting());
  d.notify(0);
  d.notify(0);
  d.held(0, kLongTtl);
  CHECK(kind(d) == RequestKind::queue);
  d.queue(0, kLongTtl);
  CHECK(d.lease.wakeup() - d.now >= Duration::seconds(5));
}

TEST_CASE("a waiter keeps its ticket when it rejoins the queue") {
  LeaseDriver d = refused(waiting());
  CHECK(d.pending(0)->ticket == 0);
  d.queue(0, kLongTtl, 7);
  d.notify(0);
  d.held(0, kLongTtl);
  CHECK(kind(d) == RequestKind::queue);
  CHECK(d.pending(0)->ticket == 107);
}

TEST_CASE("a final attempt is made just before the wait expires") {
  LeaseDriver d = queued(waiting(1, Duration::seconds(4)));
  // This attempt confirms the holder, in case the final one gets no reply in time.
  d.wake();
  CHECK(d.now >= kStart + ms(3000));
  d.held(0, kLongTtl);
  d.queue(0, kLongTtl);
  d.wake();
  CHECK(kind(d) == RequestKind::acquire);
  CHECK(d.now < kStart + Duration::seconds(4));
  CHECK(d.now >= kStart + ms(3500));
  SUBCASE("the lock is free, but no notification arrived") {
    CHECK(only<Granted>(d.grant(0)));
  }
  SUBCASE("the reply is late, and the confirmed holder counts") {
    std::optional<GaveUp> gave_up;
    while (!gave_up) gave_up = only<GaveUp>(d.wake());
    CHECK(gave_up->why == Refusal::held);
  }
  SUBCASE("the lock is held, and no further attempt follows") {
    d.held(0, kLongTtl);
    d.queue(0, kLongTtl);
    CHECK(d.lease.wakeup() == kStart + Duration::seconds(4));
  }
}

TEST_CASE("the poll interval of a queued waiter grows with its position") {
  const Duration first = queued(waiting()).lease.wakeup() - kStart;
  CHECK(first >= Duration::seconds(5));
  CHECK(first <= Duration::seconds(10));
  const Duration third = queued(waiting(), 2).lease.wakeup() - kStart;
  CHECK(third >= Duration::seconds(15));
  CHECK(third <= Duration::seconds(30));
  const Duration last = queued(waiting(), 1'000'000).lease.wakeup() - kStart;
  CHECK(last >= Duration::seconds(30));
  CHECK(last <= Duration::seconds(60));
}

TEST_CASE("a waiter that cannot be notified falls back to polling") {
  SUBCASE("no permission to subscribe") {
    LeaseDriver d = refused(waiting());
    d.queue(0, kLongTtl, 0, false);
    CHECK(d.lease.wakeup() - d.now <= ms(450));
  }
  SUBCASE("the holder sends no notifications") {
    LeaseDriver d = refused(waiting());
    Outcome outcome;
    outcome.reply_code = ReplyCode::held;
    outcome.holder.remaining = kLongTtl;
    outcome.queue_entry = {.ticket = 1, .ahead = 0, .subscribed = true};
    d.reply(0, outcome);
    CHECK(d.lease.wakeup() - d.now <= ms(450));
  }
  SUBCASE("only a minority of the servers can notify") {
    LeaseDriver d = refused(waiting(3));
    d.queue(0, kLongTtl);
    d.queue(1, kLongTtl, 0, false);
    d.queue(2, kLongTtl, 0, false);
    CHECK(d.lease.wakeup() - d.now <= ms(450));
  }
}

TEST_CASE("when the holder's lease expires, waiters retry in queue order") {
  const auto tries_after = [](std::uint64_t ahead) {
    LeaseDriver d = refused(waiting());
    d.queue(0, ms(1000), ahead);
    return d.lease.wakeup() - d.now;
  };
  CHECK(tries_after(0) == ms(1001));
  CHECK(tries_after(1) == ms(1301));
  CHECK(tries_after(3) == ms(1901));
}

TEST_CASE("a lock released before we queued is tried immediately unless a waiter is ahead") {
  LeaseDriver d = refused(waiting());
  SUBCASE("no waiter is ahead") {
    d.queue(0, Duration());
    d.tick();
    CHECK(kind(d) == RequestKind::acquire);
  }
  SUBCASE("a notified waiter is ahead") {
    d.queue(0, Duration(), 1);
    d.tick();
    CHECK_FALSE(d.pending(0));
    CHECK(d.lease.wakeup() - d.now <= ms(300));
  }
}

TEST_CASE("the next attempt waits for the queue reply, up to the node timeout") {
  LeaseDriver d(waiting());
  d.begin();
  d.held(0, ms(1));
  REQUIRE(kind(d) == RequestKind::queue);
  d.after(ms(149));
  CHECK(d.lease.state() == Lease::State::backing_off);
  d.after(ms(1));
  CHECK(d.lease.state() == Lease::State::acquiring);
}

TEST_CASE("a waiter leaves the queue on timeout, on a signal and on suspension") {
  LeaseDriver d = queued(waiting(1, ms(3000)));
  LeaseEffects effects;
  SUBCASE("timeout") {
    d.now = kStart + ms(3000);
    d.tick();
  }
  SUBCASE("a signal") {
    d.step(Release{ms(1000)});
  }
  SUBCASE("suspended") {
    d.step(Suspend{ms(1000)});
  }
  CHECK(kind(d) == RequestKind::release);
  CHECK(d.pending(0)->hand_over);
  const Lease::State before = d.lease.state();
  d.reply(0, ReplyCode::foreign);
  CHECK(d.lease.state() != before);
  CHECK_FALSE(d.pending(0));
}

TEST_CASE("leaving the queue has a short timeout") {
  LeaseDriver d = queued(waiting(1, ms(3000)));
  d.now = kStart + ms(3000);
  d.tick();
  CHECK(only<GaveUp>(d.after(ms(80))));
}

TEST_CASE("rolling back the final attempt and leaving the queue share one timeout") {
  LeaseDriver d = queued(waiting(3, ms(3000)));
  d.now = kStart + ms(2990);
  d.notify(0);
  d.notify(1);
  d.grant(0);
  d.held(1, kLongTtl);
  d.held(2, kLongTtl);
  REQUIRE(d.lease.state() == Lease::State::rolling_back);
  const Duration left = ms(70);
  CHECK_FALSE(only<GaveUp>(d.after(left - ms(1))));
  d.after(ms(1));
  while (d.lease.state() != Lease::State::ended && d.now <= kStart + ms(3060)) d.wake();
  CHECK(d.lease.state() == Lease::State::ended);
  CHECK(d.now <= kStart + ms(3060));
}

/// A waiter gets the key `lead` before the end of its --wait, but no replica acknowledges it.
/// Returns why it gives up, or nullopt if it tries again.
std::optional<Refusal> end_without_replica(Duration lead, Duration outage_limit) {
  LeaseConfig config = waiting(1, ms(500));
  config.limits.outage = {outage_limit, WaitLimit::Source::schedule};
  LeaseDriver d = queued(config);
  d.now = kStart + ms(500) - lead;
  d.notify(0);
  d.after(lead);
  REQUIRE(d.lease.state() == Lease::State::rolling_back);

  // The client ends its wait for the replicas when it gets the release.
  d.reply(0, ReplyCode::failed);
  const std::optional<GaveUp> gave_up = only<GaveUp>(d.reply(0, ReplyCode::granted));
  if (gave_up) return gave_up->why;
  CHECK(kind(d) == RequestKind::acquire);
  return std::nullopt;
}

TEST_CASE("a wait for the replicas at the end of --wait outweighs the previous holder") {
  CHECK(end_without_replica(ms(200), Duration()) == Refusal::unavailable);
  CHECK_FALSE(end_without_replica(ms(200), Duration::seconds(60)));
}

TEST_CASE("a brief wait for the replicas at the end of --wait is no error") {
  CHECK(end_without_replica(ms(5), Duration()) == Refusal::held);
  CHECK_FALSE(end_without_replica(ms(5), Duration::seconds(60)));
}

TEST_CASE("a waiter reports a confirmed holder even if it cannot join or leave the queue") {
  LeaseDriver d(waiting(1, ms(500)));
  LeaseEffects effects = d.begin();
  while (!only<GaveUp>(effects)) {
    if (!d.pending(0)) {
      effects = d.wake();
    } else if (d.pending(0)->kind == RequestKind::acquire) {
      effects = d.held(0, ms(3000));
    } else {
      effects = d.reply(0, ReplyCode::failed);
    }
  }
  CHECK(only<GaveUp>(effects)->why == Refusal::held);
}

TEST_CASE("a waiter that gives up reports the current holder") {
  LeaseDriver d = queued(waiting(1, ms(3000)));
  d.now = kStart + ms(3000);
  d.tick();
  Outcome outcome;
  outcome.reply_code = ReplyCode::foreign;
  outcome.holder.value.token = "new holder";
  outcome.holder.remaining = ms(7);
  CHECK(only<GaveUp>(d.reply(0, outcome)));
  CHECK(d.lease.last_held()->holder.value.token == "new holder");
  CHECK(d.lease.last_held()->holder.remaining == ms(7));
}

TEST_CASE("releasing a lease notifies the next waiter; rolling back a lost vote does not") {
  LeaseDriver d(waiting(3));
  d.begin();
  d.grant(0);
  d.held(1, kLongTtl);
  SUBCASE("held") {
    d.grant(2);
    REQUIRE(d.lease.state() == Lease::State::holding);
    d.step(Release{ms(1000)});
    CHECK(kind(d) == RequestKind::release);
    CHECK(d.pending(0)->hand_over);
  }
  SUBCASE("lost") {
    d.held(2, kLongTtl);
    CHECK(kind(d) == RequestKind::release);
    CHECK_FALSE(d.pending(0)->hand_over);
  }
}

TEST_CASE("a connection error drops the queue entry") {
  LeaseDriver d = queued(waiting(1, ms(3000)));
  d.link(0, false);
  CHECK(d.lease.wakeup() - d.now <= ms(300));
  SUBCASE("the server is retried soon") {
    d.wake();
    CHECK(kind(d) == RequestKind::acquire);
  }
  SUBCASE("no request is needed to leave the queue") {
    CHECK(only<Released>(d.step(Release{ms(1000)})));
  }
}

TEST_CASE("after a grant that came too late, the run joins the queue and stays queued") {
  LeaseDriver d(waiting(3));
  d.begin();
  d.now = d.now + ms(2500);
  // The replies arrive before the timeout, but most of the TTL has elapsed.
  d.grant(0);
  d.grant(1);
  d.held(2, kLongTtl);
  for (std::size_t i = 0; i < 2; ++i) d.reply(i, ReplyCode::granted);
  REQUIRE(d.lease.state() == Lease::State::backing_off);
  REQUIRE(kind(d, 2) == RequestKind::queue);
  d.tick();
  CHECK(d.pending_count(2) == 1);
}

}  // namespace
}  // namespace redlock::core
