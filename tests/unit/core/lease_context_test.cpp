// The transitions of ServerState: what a release has to clean up, the report and the retry timer.
#include "core/lease_context.h"

#include <doctest/doctest.h>

#include <cstdint>

#include "support/base/ms.h"
#include "support/drivers/lease_driver.h"

namespace redlock::test {
namespace {

using core::ReplyCode;
using core::RequestKind;

/// A ServerState that gets one request at a time.
struct ScriptedServer : core::ServerState {
  void link(bool up) { on_link({ServerIndex(0), up}, kStart); }
  void send(core::PendingRequest request, std::uint32_t attempt = 1) {
    request.attempt = core::Attempt(attempt);
    request.sent = kStart;
    on_sent(request);
  }
  void answer(ReplyCode code, std::uint32_t current = 1) {
    core::ServerReply reply;
    reply.outcome.reply_code = code;
    on_reply(reply, core::Attempt(current), kStart + ms(5));
  }

  static core::PendingRequest request(RequestKind kind) {
    core::PendingRequest request;
    request.kind = kind;
    return request;
  }
  /// A connected server that has granted the key to `attempt`.
  static ScriptedServer with_key(std::uint32_t attempt = 1) {
    ScriptedServer server;
    server.link(true);
    server.send(request(RequestKind::acquire), attempt);
    server.answer(ReplyCode::granted, attempt);
    server.on_key_counted();
    return server;
  }
};

TEST_CASE_FIXTURE(ScriptedServer, "a server may have the key and start once a request is written") {
  core::PendingRequest acquire = request(RequestKind::acquire);
  acquire.start_state = core::Start::State::running;
  send(acquire);
  CHECK_FALSE(may_have_key());
  CHECK_FALSE(may_have_start());
  link(true);
  CHECK(may_have_key());
  CHECK(may_have_start());
  CHECK(key_attempt() == core::Attempt(1));

  SUBCASE("a rejection clears both") {
    answer(ReplyCode::held);
    CHECK_FALSE(may_have_key());
    CHECK_FALSE(may_have_start());
  }
  SUBCASE("a lost connection clears neither") {
    link(false);
    answer(ReplyCode::unknown);
    CHECK(may_have_key());
    CHECK(may_have_start());
  }
  CHECK(is_idle());
}

TEST_CASE("a renewal that misses the key clears it only for the current attempt") {
  for (const std::uint32_t current : {1U, 2U}) {
    ScriptedServer server = ScriptedServer::with_key();
    server.send(ScriptedServer::request(RequestKind::renew));
    server.answer(ReplyCode::gone, current);
    CHECK(server.may_have_key() == (current != 1));
    CHECK(server.in_history());
  }
}

TEST_CASE("a release clears only what its reply proves to be gone") {
  struct Case {
    std::uint32_t attempt;
    ReplyCode code;
    bool may_have_key;
    bool in_history;
    bool may_have_start;
  };
  for (const Case& expected : {Case{2, ReplyCode::granted, false, false, false},
                               Case{2, ReplyCode::foreign, false, false, false},
                               Case{2, ReplyCode::invalid_record, false, true, true},
                               Case{2, ReplyCode::failed, true, true, true},
                               Case{1, ReplyCode::granted, true, true, false}}) {
    CAPTURE(expected.attempt);
    CAPTURE(expected.code);
    ScriptedServer server = ScriptedServer::with_key(2);
    server.on_start_revoked();
    core::PendingRequest release = ScriptedServer::request(RequestKind::release);
    release.start_state = core::Start::State::cancelled;
    server.send(release, expected.attempt);
    server.answer(expected.code, 2);
    CHECK(server.may_have_key() == expected.may_have_key);
    CHECK(server.in_history() == expected.in_history);
    CHECK(server.may_have_start() == expected.may_have_start);
  }
}

TEST_CASE_FIXTURE(ScriptedServer, "a wait queue is left by a disconnect or by any hand-over") {
  link(true);
  send(request(RequestKind::queue));
  CHECK(in_queue());
  answer(ReplyCode::held);
  link(false);
  CHECK_FALSE(in_queue());

  link(true);
  on_waiter_returned();
  core::PendingRequest release = request(RequestKind::release);
  send(release);
  answer(ReplyCode::gone);
  CHECK(in_queue());
  release.hand_over = true;
  send(release);
  answer(ReplyCode::failed);
  CHECK_FALSE(in_queue());
}

TEST_CASE("a new vote empties the report, but keeps the latency and the previous holder") {
  ScriptedServer server = ScriptedServer::with_key();
  core::Outcome outcome;
  outcome.reply_code = ReplyCode::held;
  outcome.holder.value.token = "other";
  server.on_reply_accepted({0, {}, outcome, 0, kStart});
  server.on_overdue();
  server.on_asked_to_vote();
  CHECK(server.report().reply_code == ReplyCode::unknown);
  CHECK(server.report().holder.value.token.empty());
  CHECK_FALSE(server.report().overdue);
  CHECK(server.report().previous_token == "other");
  CHECK(server.report().round_trip == ms(5));
}

TEST_CASE("the late failure of a release delays the acquire of a held lease") {
  LeaseDriver d(lease_config(3, Duration::seconds(10)));
  d.begin();
  d.held(0, ms(50));
  d.held(1, ms(50));
  while (!d.pending(0)) d.wake();
  d.grant(0);
  d.grant(1);
  REQUIRE(d.lease.state() == core::Lease::State::holding);
  // Server 2 only now answers the acquire and the release of the first attempt.
  d.held(2, ms(50));
  REQUIRE(d.pending_count(2) == 1);
  REQUIRE(d.pending(2)->kind == RequestKind::release);
  d.reply(2, ReplyCode::failed);
  CHECK_FALSE(d.pending(2));
  d.after(ms(300));
  REQUIRE(d.pending(2));
  CHECK(d.pending(2)->kind == RequestKind::acquire);
}

}  // namespace
}  // namespace redlock::test
