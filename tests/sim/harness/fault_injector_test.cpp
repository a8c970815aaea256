// Tests that the injected faults stay within the assumptions in plan.h.
#include <doctest/doctest.h>

#include <cstddef>
#include <cstdint>

#include "sim/simulator/fault_injector.h"

namespace redlock::sim {
namespace {

TEST_CASE("limited data loss spares a key that the lease needs, even if renewals are reordered") {
  Plan plan;
  plan.servers = 3;
  World world(plan);
  FaultInjector injector(world);
  const auto deliver = [&world](std::size_t server, core::RequestKind kind, std::int64_t sent_ms) {
    const Message message{.request = {.kind = kind, .attempt = core::Attempt(1)},
                          .run = 1,
                          .sent = TimePoint() + Duration::milliseconds(sent_ms)};
    REQUIRE(world.servers[server]->execute(message).reply_code == core::ReplyCode::granted);
  };

  for (std::size_t server = 0; server < 3; ++server) deliver(server, core::RequestKind::acquire, 0);
  CHECK(injector.may_lose_data(*world.servers[0]));

  // The last server misses the second round, so the lease depends on the first two.
  deliver(2, core::RequestKind::renew, 100);
  deliver(1, core::RequestKind::renew, 200);
  deliver(0, core::RequestKind::renew, 200);
  CHECK_FALSE(injector.may_lose_data(*world.servers[0]));

  // A renewal of the first round arrives late, over a connection that the holder has closed.
  deliver(0, core::RequestKind::renew, 100);
  CHECK_FALSE(injector.may_lose_data(*world.servers[0]));
  CHECK(injector.may_lose_data(*world.servers[2]));
}

}  // namespace
}  // namespace redlock::sim
