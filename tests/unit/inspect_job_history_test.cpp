#include <doctest/doctest.h>

#include <string>
#include <vector>

#include "inspect/job_history.h"

TEST_SUITE_BEGIN("inspect.job_history");

namespace redlock::inspect {
namespace {

constexpr std::int64_t kToday = 1'700'000'000;

Duration seconds(std::int64_t count) {
  return Duration::seconds(count);
}

/// A run on a host with a correct clock. It has ended if `took` is set.
store::HistoryEntry run_of(const std::string& id, std::int64_t began_ago,
                           std::optional<std::int64_t> took = {}) {
  store::HistoryEntry run;
  run.id = id;
  run.origin = {.host = "host-" + id, .pid = 1, .since = kToday - began_ago};
  run.age = seconds(began_ago - took.value_or(0));
  if (took) run.took = seconds(*took);
  run.outcome = took ? "success" : "running";
  return run;
}

store::LockStatus lock_of(const std::string& id, std::int64_t since, const std::string& end = "") {
  store::LockStatus lock;
  lock.exists = true;
  lock.holder = id + std::string(24, '0') + ".1@old:7:" + std::to_string(since) + end;
  return lock;
}

store::LockStatus free_lock(std::uint64_t fence = 0) {
  store::LockStatus lock;
  lock.fence = fence;
  return lock;
}

JobRecord record(std::vector<store::HistoryEntry> runs, store::LockStatus lock = free_lock(),
                 std::uint64_t fence = 1) {
  return {.history = {.fence = fence, .success_age = {}, .runs = std::move(runs)},
          .locks = {std::move(lock)}};
}

/// `id outcome` of each run.
std::string shown(const JobHistory& job) {
  std::string text;
  for (const JobRun& run : job.runs) text += run.id + ' ' + run.outcome + ';';
  return text;
}

TEST_CASE("a run without a recorded end is running while it holds the lock, then unknown") {
  const store::HistoryEntry run = run_of("aaaaaaaa", 5);
  CHECK(shown(merge_history({record({run}, lock_of("aaaaaaaa", kToday - 5))}, 1, 0, kToday)) ==
        "aaaaaaaa running;");
  CHECK(shown(merge_history({record({run}, lock_of("bbbbbbbb", kToday))}, 1, 0, kToday)) ==
        "bbbbbbbb running;aaaaaaaa unknown;");
  CHECK(shown(merge_history({record({run})}, 1, 0, kToday)) == "aaaaaaaa unknown;");
}

TEST_CASE("runs are sorted latest first, regardless of the stored order") {
  const auto job = merge_history({record({run_of("aaaaaaaa", 90, 80), run_of("bbbbbbbb", 20, 5)})},
                                 1, 0, kToday);
  CHECK(shown(job) == "bbbbbbbb success;aaaaaaaa success;");
}

TEST_CASE("an end recorded on one server is sufficient") {
  const std::vector<JobRecord> records = {record({run_of("aaaaaaaa", 9)}),
                                          record({run_of("aaaaaaaa", 9, 2)}),
                                          record({run_of("aaaaaaaa", 9)})};
  CHECK(shown(merge_history(records, 3, 0, kToday)) == "aaaaaaaa success;");
}

TEST_CASE("an attempt on a minority of servers is omitted, unless other servers failed") {
  const std::vector<JobRecord> records = {record({run_of("aaaaaaaa", 9)}), record({})};
  CHECK(shown(merge_history(records, 3, 0, kToday)).empty());
  CHECK(shown(merge_history(records, 3, 1, kToday)) == "aaaaaaaa unknown;");
}

TEST_CASE("the start time is corrected for a wrong host clock, but not for a late record") {
  const auto started = [](store::HistoryEntry run, std::int64_t ahead) {
    run.origin.since += ahead;
    return merge_history({record({run})}, 1, 0, kToday).runs[0].started;
  };
  const store::HistoryEntry ended = run_of("aaaaaaaa", 60, 10);
  CHECK(started(ended, 2) == kToday - 58);
  CHECK(started(ended, 3600) == kToday - 60);
  CHECK(started(ended, -3600) == kToday - 60);
  CHECK(started(ended, -12) == kToday - 72);
  // The key was restored during the run, after the server lost its data.
  CHECK(started(run_of("aaaaaaaa", 60), -3600) == kToday - 3660);
}

TEST_CASE("a success that one server recorded late gets its time from the others") {
  JobRecord late = record({run_of("aaaaaaaa", 12, 10)});
  late.history.success_age = seconds(2);
  JobRecord other = record({run_of("aaaaaaaa", 60, 10)});
  other.history.success_age = seconds(50);
  CHECK(merge_history({late, other, other}, 3, 0, kToday).success_age == seconds(50));
}

TEST_CASE("the age of a reply is added to the times in it") {
  JobRecord early = record({run_of("aaaaaaaa", 60, 10)});
  early.history.success_age = seconds(50);
  early.reply_age = seconds(7);
  const JobHistory job = merge_history({early}, 1, 0, kToday);
  CHECK(job.runs[0].age == seconds(57));
  CHECK(job.success_age == seconds(57));
}

TEST_CASE("an unrecorded run is inferred from its lock or its fencing token") {
  const auto counter = static_cast<std::uint64_t>(kToday - 60) * 1000;
  const store::HistoryEntry before = run_of("aaaaaaaa", 900, 10);
  SUBCASE("while it runs") {
    const auto job =
        merge_history({record({before}, lock_of("bbbbbbbb", kToday - 60))}, 1, 0, kToday);
    CHECK(shown(job) == "bbbbbbbb running;aaaaaaaa success;");
    CHECK(job.runs[0].origin.host == "old");
  }
  SUBCASE("while its lock is retained") {
    const auto job =
        merge_history({record({before}, lock_of("bbbbbbbb", kToday - 60, "+"))}, 1, 0, kToday);
    CHECK(shown(job) == "bbbbbbbb unrecorded;aaaaaaaa success;");
  }
  SUBCASE("afterwards") {
    const auto job =
        merge_history({record({before}, free_lock(counter), counter - 9)}, 1, 0, kToday);
    CHECK(shown(job) == " unrecorded;aaaaaaaa success;");
    CHECK(job.runs[0].started == kToday - 60);
    CHECK(job.runs[0].origin.host.empty());
  }
  SUBCASE("not if the token belongs to a recorded run") {
    CHECK(shown(merge_history({record({before}, free_lock(counter), counter)}, 1, 0, kToday)) ==
          "aaaaaaaa success;");
  }
  SUBCASE("not if only a minority issued the token") {
    const JobRecord other = record({before}, free_lock(counter - 9), counter - 9);
    const JobRecord one = record({before}, free_lock(counter), counter - 9);
    CHECK(shown(merge_history({one, other, other}, 3, 0, kToday)) == "aaaaaaaa success;");
  }
  SUBCASE("not if the history was lost and recreated") {
    CHECK(shown(merge_history({record({before}, free_lock(counter), 0)}, 1, 0, kToday)) ==
          "aaaaaaaa success;");
  }
  SUBCASE("not after 90 days") {
    CHECK(shown(merge_history({record({}, free_lock(counter), 0)}, 1, 0,
                              kToday + std::int64_t{91} * 86'400))
              .empty());
  }
}

TEST_CASE("a success counts from its end, and a later unrecorded run makes the result unknown") {
  JobRecord known = record({run_of("aaaaaaaa", 900, 10)});
  known.history.success_age = seconds(890);
  const JobHistory job = merge_history({known, record({})}, 2, 0, kToday);
  CHECK(has_succeeded(job, seconds(890)) == Succeeded::yes);
  CHECK(has_succeeded(job, seconds(889)) == Succeeded::no);
  known.locks = {lock_of("bbbbbbbb", kToday - 60, "+")};
  const JobHistory later = merge_history({known}, 1, 0, kToday);
  CHECK(has_succeeded(later, seconds(900)) == Succeeded::yes);
  CHECK(has_succeeded(later, seconds(100)) == Succeeded::unknown);
  CHECK(has_succeeded(later, seconds(50)) == Succeeded::no);
  CHECK(has_succeeded(JobHistory(), seconds(50)) == Succeeded::no);
}

}  // namespace
}  // namespace redlock::inspect

TEST_SUITE_END();
