// The IDs of a schedule are very regular, but the limit of an archive assumes that they are spread
// as if at random; see lua/lib/retention.lua.
#include <doctest/doctest.h>

#include <deque>
#include <map>
#include <string>

#include "schedule/cron.h"
#include "schedule/occurrence.h"
#include "schedule/zone_name.h"
#include "store/keys.h"
#include "support/base/wall_time.h"
#include "support/runner/test_size.h"

namespace redlock::store::archive_balance {
namespace {

TEST_CASE("no archive gets more than 32 of 1,000 consecutive scheduled times") {
  for (const char* const text : {"* * * * *", "*/5 * * * *", "* 9-17 * * 1-5", "0 * * * *",
                                 "0 */6 * * *", "30 2 * * *", "0 4 * * 0"}) {
    CAPTURE(std::string(text));
    const schedule::Expression expression = schedule::parse_cron(text).value();
    const auto zone = schedule::shared_zone("UTC").value();

    std::deque<std::string> window;
    std::map<std::string, int> lines;
    WallTime now = from_unix(1'798'761'600);
    for (int i = 0; i < test::full_or_quick(20'000, 2000); ++i) {
      const schedule::Occurrence occurrence = schedule::current_occurrence(expression, zone, now);
      now = occurrence.next_due;
      window.push_back(archive_key(LockKey("lock:job"), occurrence.id));
      REQUIRE(++lines[window.back()] <= 32);

      if (window.size() < 1000) continue;
      --lines[window.front()];
      window.pop_front();
    }
  }
}

}  // namespace
}  // namespace redlock::store::archive_balance
