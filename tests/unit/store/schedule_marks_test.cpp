// The marks in an occurrence record.
#include <doctest/doctest.h>

#include "store/schedule_marks.h"

TEST_SUITE_BEGIN("store.schedule_marks");

namespace redlock::store {
namespace {

TEST_CASE("parse_marks reads each mark, and skips malformed and unknown ones") {
  const Marks marks = parse_marks(
      "\tcancelled 0.0@schedule 5 10 schedule=0 2 * * *;zone=UTC;due=7;next=8"
      "\tcancelled 0.0@later 11 11 x\tcancelled 0.0@paused 12 12 due=9"
      "\tcancelled 0.0@pause_end 13 13 20 13 2 3 4 12 20"
      "\tcancelled 0.0@acknowledged 9 14 15");
  CHECK(marks.schedule.value().first_time == 5);
  CHECK(marks.schedule->time == 10);
  CHECK(marks.schedule->details.schedule == "0 2 * * *");
  CHECK(marks.schedule->details.next_due == 8);
  CHECK(marks.paused.value().details.due == 9);
  CHECK(marks.pauses.value().time == 13);
  CHECK(marks.pauses->unknown_until == 2);
  REQUIRE(marks.pauses->periods.size() == 2);
  CHECK(marks.pauses->periods[0].begin == 3);
  CHECK(marks.pauses->periods[1].end == 20);
  CHECK(marks.acknowledged.value().failures == 14);
  CHECK(marks.acknowledged->misses == 15);
  const Marks old = parse_marks("\tcancelled 0.0@pause_end 13 13 inf 13");
  CHECK(old.pauses.value().periods.at(0).end == kEndless);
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

TEST_SUITE_END();
