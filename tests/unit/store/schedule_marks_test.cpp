// The marks in an occurrence record.
#include <doctest/doctest.h>

#include "store/formats.h"
#include "store/schedule_marks.h"
#include "support/base/wall_time.h"

namespace redlock::store {
namespace {

TEST_CASE("parse_marks reads each mark, and skips malformed and unknown ones") {
  const Marks marks = parse_marks(
      "\tcancelled 0.0@schedule 5 10 schedule=0 2 * * *;zone=UTC;due=7;next=8"
      "\tcancelled 0.0@later 11 11 x\tcancelled 0.0@paused 12 12 due=9"
      "\tcancelled 0.0@pause_end 13 13 20 13 2 3 4 12 20"
      "\tcancelled 0.0@acknowledged 9 14 15");
  CHECK(marks.schedule.value().first_time == from_unix(5));
  CHECK(marks.schedule->time == from_unix(10));
  CHECK(marks.schedule->details.schedule == "0 2 * * *");
  CHECK(marks.schedule->details.next_due == from_unix(8));
  CHECK(marks.paused.value().details.due == from_unix(9));
  CHECK(marks.pauses.value().time == from_unix(13));
  CHECK(marks.pauses->unknown_until == from_unix(2));
  REQUIRE(marks.pauses->periods.size() == 2);
  CHECK(marks.pauses->periods[0].begin == from_unix(3));
  CHECK(marks.pauses->periods[1].end == from_unix(20));
  CHECK(marks.acknowledged.value().failures == from_unix(14));
  CHECK(marks.acknowledged->misses == from_unix(15));
  const Marks old = parse_marks("\tcancelled 0.0@pause_end 13 13 inf 13");
  CHECK(old.pauses.value().periods.at(0).end == kEndOfTime);
  for (const char* text :
       {"", "\t\t", "\tcancelled 0.0@pause_end 13 13", "\tcancelled 0.0@paused 1 -1 x",
        "\tcancelled 0.0@pause_end 13 13 soon", "\tcancelled 0.0@pause_end 13 13 20 13 0 12",
        "\tcancelled 0.0@schedule x y", "\tcancelled 0.0@paused 1 99999999999999999999 due=1"}) {
    const Marks none = parse_marks(text);
    CHECK_FALSE((none.schedule || none.paused || none.pauses));
  }
}

}  // namespace
}  // namespace redlock::store
