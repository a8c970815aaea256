// How a lease treats servers on which the job is paused.
#include <doctest/doctest.h>

#include <string>

#include "support/drivers/lease_driver.h"

namespace redlock::test {
namespace {

core::Outcome blocked_by(const std::string& holder) {
  core::Outcome outcome;
  outcome.reply_code = core::ReplyCode::held;
  outcome.holder.value.token = outcome.holder.id = holder;
  outcome.holder.remaining = Duration::seconds(3);
  outcome.holder.is_pause = holder == "pause";
  return outcome;
}

TEST_CASE("the majority decides whether a pause or a holder is reported") {
  for (const bool paused : {false, true}) {
    core::LeaseConfig config = lease_config(3, Duration::infinite());
    config.use_queue = true;
    LeaseDriver driver(config);
    driver.begin();
    driver.reply(0, blocked_by(paused ? "pause" : "run"));
    driver.reply(1, blocked_by(paused ? "pause" : "run"));
    driver.reply(2, blocked_by(paused ? "run" : "pause"));
    CHECK(driver.lease.last_held().value_or(core::ServerReport()).holder.value.token ==
          (paused ? "pause" : "run"));
    REQUIRE(driver.sent.back().request.kind == core::RequestKind::queue);
    CHECK(driver.sent.back().request.checks_pause == !paused);
  }
}

TEST_CASE("a granted lease ignores the pause when it acquires the remaining server") {
  LeaseDriver driver(lease_config(3, Duration()));
  driver.begin();
  CHECK(driver.sent.back().request.checks_pause);
  driver.reply(0, blocked_by("pause"));
  driver.grant(1);
  REQUIRE(only<core::Granted>(driver.grant(2)));
  const auto retry = only<core::Send>(driver.lease.step(driver.lease.wakeup(), core::Tick{}));
  REQUIRE(retry);
  CHECK(retry->request.kind == core::RequestKind::acquire);
  CHECK_FALSE(retry->request.checks_pause);
}

}  // namespace
}  // namespace redlock::test
