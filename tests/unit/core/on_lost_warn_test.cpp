// --on-lost warn: COMMAND keeps running when its lease is lost.
#include <doctest/doctest.h>

#include "support/drivers/supervision_driver.h"

namespace redlock::core {
namespace {

SupervisionConfig outliving() {
  SupervisionConfig c = config();
  c.outlives_lease = true;
  return c;
}

TEST_CASE("the guard has no deadlines, but COMMAND has to begin within the lease") {
  Driver d(outliving());
  const auto effects = d.step(granted());
  const Spawn* const spawn = find<Spawn>(effects);
  REQUIRE(spawn != nullptr);
  CHECK(spawn->deadlines == Deadlines());
  CHECK(spawn->start_by == deadlines_for(kValid, config().timing).stop);
}

TEST_CASE("renewal, loss and expiry do not affect the running job") {
  for (const Loss why : {Loss::expired, Loss::foreign, Loss::gone}) {
    Driver d = running(outliving());
    CHECK(effect_names(d.step(Extended{kValid + ms(10'000)})).empty());
    CHECK(effect_names(d.step(Lost{why})).empty());
    CHECK(effect_names(d.after(ms(60'000))).empty());
    CHECK(d.s.state() == State::running);
    static_cast<void>(d.step(CommandEnded{{.value = 3}}));
    static_cast<void>(d.step(ProcessesEnded{}));
    const auto end = d.step(Released{});
    CHECK(find<Finish>(end)->verdict.ending == Ending::command_exited);
    CHECK(find<Finish>(end)->verdict.value == 3);
  }
}

TEST_CASE("--max-run still fails the job, and the result shows the lost lock") {
  Driver d = running(outliving());
  static_cast<void>(d.step(Lost{Loss::gone}));
  static_cast<void>(d.step(MaxRunReached{}));
  const RunEnd end = find<Release>(d.step(ProcessesEnded{}))->end.value();
  CHECK(end.verdict.ending == Ending::max_run);
  CHECK(end.lost_lock);
}

}  // namespace
}  // namespace redlock::core
