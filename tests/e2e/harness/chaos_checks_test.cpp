// Each invariant check of the chaos run must detect a record that violates it.
#include <doctest/doctest.h>

#include "support/chaos/record.h"

namespace redlock::chaos {
namespace {

constexpr std::int64_t kMs = 1'000'000;

/// Two jobs, one after the other; an outage of 3 s follows.
Record valid_record() {
  Record record;
  record.ttl = 2'000 * kMs;
  record.log = {{"enter", "a", 1, 100 * kMs, 7},
                {"beat", "a", 2, 150 * kMs, 0},
                {"leave", "a", 1, 200 * kMs, 0},
                {"enter", "b", 3, 300 * kMs, 8},
                {"beat", "b", 3, 2'400 * kMs, 0}};
  record.runs = {{"a", 50 * kMs, 210 * kMs, kNormalExit, "", {}},
                 {"b", 60 * kMs, 2'500 * kMs, kLeaseLostExit, "", {}}};
  record.outages = {{1'000 * kMs, 4'000 * kMs}};
  return record;
}

TEST_CASE("a valid record has no violations") {
  CHECK(violations(valid_record()).empty());
  CHECK(violations({}).empty());
}

TEST_CASE("a child's heartbeat after the next job has started is an overlap") {
  Record record = valid_record();
  record.log[1].at = 301 * kMs;
  CHECK(overlaps(record).size() == 1);
  CHECK(violations(record).size() == 1);
}

TEST_CASE("a fencing token that does not increase is a violation") {
  Record record = valid_record();
  record.log[3].fence = 7;
  CHECK(fencing_violations(record).size() == 1);
  CHECK(violations(record).size() == 1);
}

TEST_CASE("a heartbeat between lease expiry and the end of an outage is a violation") {
  Record record = valid_record();
  record.log[4].at = 2'999 * kMs;
  CHECK(lease_overruns(record).empty());
  record.log[4].at = 3'000 * kMs;
  CHECK(lease_overruns(record).size() == 1);
  CHECK(violations(record).size() == 1);
  record.log[4].at = 4'000 * kMs;
  CHECK(lease_overruns(record).empty());
}

TEST_CASE("a lease lost without an outage is a violation") {
  Record record = valid_record();
  record.outages.clear();
  CHECK(unexpected_exits(record).size() == 1);
  CHECK(violations(record).size() == 1);
}

TEST_CASE("a lease lost before an outage, or more than a TTL after it, is a violation") {
  Record record = valid_record();
  record.outages = {{2'501 * kMs, 4'000 * kMs}};
  CHECK(unexpected_exits(record).size() == 1);
  record.runs[1].started = 6'001 * kMs;
  record.runs[1].ended = 7'000 * kMs;
  CHECK(unexpected_exits(record).size() == 1);
  record.runs[1].started = 6'000 * kMs;
  CHECK(unexpected_exits(record).empty());
}

TEST_CASE("a process fault allows an abnormal exit only for the run that received it") {
  Record record = valid_record();
  record.runs[0].termination = "signal 9";
  CHECK(unexpected_exits(record).size() == 1);
  record.runs[1].allowed_exits = {"signal 9"};
  CHECK(unexpected_exits(record).size() == 1);
  record.runs[0].allowed_exits = {"signal 9"};
  CHECK(unexpected_exits(record).empty());
}

TEST_CASE("an outage allows no abnormal exit other than a lost lease") {
  Record record = valid_record();
  for (const char* termination : {"exit 75", "exit 69", "exit 123", "exit 70", "signal 6"}) {
    record.runs[1].termination = termination;
    CHECK(unexpected_exits(record).size() == 1);
  }
}

}  // namespace
}  // namespace redlock::chaos
