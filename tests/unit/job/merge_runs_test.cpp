#include <doctest/doctest.h>

#include <string>
#include <vector>

#include "store/token.h"
#include "support/base/wall_time.h"
#include "unit/job/job_copies.h"

namespace redlock::job {
namespace {

constexpr std::int64_t kToday = test::kMergeTime;

Duration seconds(std::int64_t count) {
  return Duration::seconds(count);
}

/// A run on a host with a correct clock. It has ended if `took` is set.
store::HistoryEntry run_of(const std::string& id, std::int64_t began_ago,
                           std::optional<std::int64_t> took = {}) {
  store::HistoryEntry run;
  run.id = id;
  run.origin = {.host = "host-" + id, .pid = 1, .since = from_unix(kToday - began_ago)};
  run.age = seconds(began_ago - took.value_or(0));
  if (took) run.took = seconds(*took);
  run.state = took ? store::RunState::success : store::RunState::running;
  return run;
}

store::LockStatus lock_of(const std::string& id, std::int64_t since, const std::string& end = "") {
  store::LockStatus lock;
  lock.exists = true;
  lock.value =
      store::parse_token(id + std::string(24, '0') + ".1@old:7:" + std::to_string(since) + end);
  return lock;
}

store::LockStatus free_lock(std::uint64_t fence = 0) {
  store::LockStatus lock;
  lock.fence = fence;
  return lock;
}

JobCopy record(std::vector<store::HistoryEntry> runs, store::LockStatus lock = free_lock(),
               std::uint64_t fence = 1) {
  JobCopy copy = test::empty_copy();
  copy.history = {.fence = fence, .runs = std::move(runs)};
  copy.locks[0] = std::move(lock);
  return copy;
}

RunHistory history_of(const JobCopies& copies, std::int64_t now = kToday) {
  return test::merged(copies, {}, now).history;
}

/// `id outcome` of each run.
std::string shown(const RunHistory& job) {
  std::string text;
  for (const Run& run : job.runs) text += run.id + ' ' + run.state_name() + ';';
  return text;
}

TEST_CASE("a run without a recorded end is running while it holds the lock, then unknown") {
  const store::HistoryEntry run = run_of("aaaaaaaa", 5);
  CHECK(shown(history_of({record({run}, lock_of("aaaaaaaa", kToday - 5))})) == "aaaaaaaa running;");
  CHECK(shown(history_of({record({run}, lock_of("bbbbbbbb", kToday))})) ==
        "bbbbbbbb running;aaaaaaaa unknown;");
  CHECK(shown(history_of({record({run})})) == "aaaaaaaa unknown;");
}

TEST_CASE("a --break is shown although the first server has missed it") {
  const store::HistoryEntry unaware = run_of("aaaaaaaa", 20, 5);
  store::HistoryEntry broken = unaware;
  broken.broken_by = "alice@web1";
  const auto job = history_of({record({unaware}), record({broken}), record({broken})});
  CHECK(job.runs.at(0).broken_by == "alice@web1");
}

TEST_CASE("runs are sorted latest first, regardless of the stored order") {
  const auto job = history_of({record({run_of("aaaaaaaa", 90, 80), run_of("bbbbbbbb", 20, 5)})});
  CHECK(shown(job) == "bbbbbbbb success;aaaaaaaa success;");
}

TEST_CASE("an end recorded on one server is sufficient") {
  const JobCopies records = {record({run_of("aaaaaaaa", 9)}), record({run_of("aaaaaaaa", 9, 2)}),
                             record({run_of("aaaaaaaa", 9)})};
  CHECK(shown(history_of(records)) == "aaaaaaaa success;");
}

TEST_CASE("an attempt on a minority of servers is omitted, unless other servers failed") {
  const JobCopy attempt = record({run_of("aaaaaaaa", 9)});
  CHECK(shown(history_of({attempt, record({}), record({})})).empty());
  CHECK(shown(history_of({attempt, record({}), test::failed_copy()})) == "aaaaaaaa unknown;");
}

TEST_CASE("the start time is corrected for a wrong host clock, but not for a late record") {
  const auto started = [](store::HistoryEntry run, std::int64_t ahead) {
    run.origin.since += Seconds(ahead);
    return to_unix(history_of({record({run})}).runs[0].started);
  };
  const store::HistoryEntry ended = run_of("aaaaaaaa", 60, 10);
  CHECK(started(ended, 2) == kToday - 58);
  CHECK(started(ended, 3600) == kToday - 60);
  CHECK(started(ended, -3600) == kToday - 60);
  CHECK(started(ended, -12) == kToday - 72);
  CHECK(started(run_of("aaaaaaaa", 60), -3600) == kToday - 60);
}

TEST_CASE("the host's clock gives the start of a run whose key was restored on every server") {
  JobCopies copies;
  for (const std::int64_t restored_ago : {10, 100, 1000}) {
    store::HistoryEntry run = run_of("aaaaaaaa", 3600);
    run.age = seconds(restored_ago);
    copies.push_back(record({run}, lock_of("aaaaaaaa", kToday - 3600)));
  }
  CHECK(history_of(copies).runs.at(0).age == seconds(3600));
}

TEST_CASE("a holder without an entry is the latest run, even if its clock is behind") {
  const RunHistory history =
      history_of({record({run_of("aaaaaaaa", 900, 10)}, lock_of("bbbbbbbb", kToday - 200'000))});
  CHECK(shown(history) == "bbbbbbbb running;aaaaaaaa success;");
  CHECK(history.runs[0].age <= seconds(900));
}

TEST_CASE("a run whose result was recorded after an outage keeps its start time") {
  store::HistoryEntry run = run_of("aaaaaaaa", 300, 12);
  run.age = seconds(8);
  CHECK(history_of({record({run})}).runs.at(0).started == from_unix(kToday - 300));
  run.origin.since = from_unix(kToday - 3600);
  CHECK(history_of({record({run})}).runs.at(0).started == from_unix(kToday - 20));
}

TEST_CASE("a success that 1.3.0 has recorded after an outage keeps the time of its end") {
  store::HistoryEntry run = run_of("aaaaaaaa", 300, 12);
  run.age = seconds(8);
  JobCopy copy = record({run});
  copy.history.success_age = run.age;
  CHECK(test::merged({copy}).last_success() == from_unix(kToday - 288));
}

TEST_CASE("an evicted success needs a quorum, and is unknown if a failed server could decide") {
  const auto with_success = [](std::int64_t ago) {
    JobCopy copy = record({});
    copy.history.success_age = seconds(ago);
    return copy;
  };
  const JobCopy recent = with_success(1);
  const JobCopy old = with_success(900);
  CHECK(history_of({recent, old, old}).has_succeeded(seconds(60)) == Answer::no);
  CHECK(history_of({recent, recent, old}).has_succeeded(seconds(60)) == Answer::yes);
  CHECK(history_of({recent, record({}), record({})}).has_succeeded(seconds(60)) == Answer::yes);
  const RunHistory disputed = history_of({recent, old, test::failed_copy()});
  CHECK(disputed.has_succeeded(seconds(60)) == Answer::unknown);
  CHECK(disputed.has_succeeded(seconds(900)) == Answer::yes);
}

TEST_CASE("a run that full histories lack is shown if the clock of its host confirms it") {
  JobCopy stale = record({run_of("aaaaaaaa", 900, 10)});
  stale.history.is_full = true;
  store::HistoryEntry run = run_of("bbbbbbbb", 20, 10);
  CHECK(shown(history_of({record({run}), stale})) == "bbbbbbbb success;aaaaaaaa success;");
  // Either the host's clock is behind, or the server has recorded an evicted run late.
  run.origin.since -= Seconds(7200);
  CHECK(shown(history_of({record({run}), stale, stale})) == "aaaaaaaa success;");
  CHECK(history_of({record({run}), stale, test::failed_copy()}).has_succeeded(seconds(60)) ==
        Answer::unknown);
}

TEST_CASE("a success that one server recorded late gets its time from the others") {
  JobCopy late = record({run_of("aaaaaaaa", 12, 10)});
  late.history.success_age = seconds(2);
  JobCopy other = record({run_of("aaaaaaaa", 60, 10)});
  other.history.success_age = seconds(50);
  CHECK(history_of({late, other, other}).success_age == seconds(50));
}

TEST_CASE("the age of a reply is added to the times in it") {
  JobCopy early = record({run_of("aaaaaaaa", 60, 10)});
  early.history.success_age = seconds(50);
  early.history_read_at = TimePoint() - seconds(7);
  const RunHistory job = history_of({early});
  CHECK(job.runs[0].age == seconds(57));
  CHECK(job.success_age == seconds(57));
}

TEST_CASE("an unrecorded run is inferred from its lock or its fencing token") {
  const auto counter = static_cast<std::uint64_t>(kToday - 60) * 1000;
  const store::HistoryEntry before = run_of("aaaaaaaa", 900, 10);
  SUBCASE("while it runs") {
    const auto job = history_of({record({before}, lock_of("bbbbbbbb", kToday - 60))});
    CHECK(shown(job) == "bbbbbbbb running;aaaaaaaa success;");
    CHECK(job.runs[0].origin.host == "old");
  }
  SUBCASE("while its lock is retained") {
    const auto job = history_of({record({before}, lock_of("bbbbbbbb", kToday - 60, "+"))});
    CHECK(shown(job) == "bbbbbbbb unrecorded;aaaaaaaa success;");
  }
  SUBCASE("afterwards") {
    const auto job = history_of({record({before}, free_lock(counter), counter - 9)});
    CHECK(shown(job) == " unrecorded;aaaaaaaa success;");
    CHECK(job.runs[0].started == from_unix(kToday - 60));
    CHECK(job.runs[0].origin.host.empty());
  }
  SUBCASE("not if the token belongs to a recorded run") {
    CHECK(shown(history_of({record({before}, free_lock(counter), counter)})) ==
          "aaaaaaaa success;");
  }
  SUBCASE("not if only a minority issued the token") {
    const JobCopy other = record({before}, free_lock(counter - 9), counter - 9);
    const JobCopy one = record({before}, free_lock(counter), counter - 9);
    CHECK(shown(history_of({one, other, other})) == "aaaaaaaa success;");
  }
  SUBCASE("not from a contender's token, if the clock of the run's host is slightly behind") {
    store::HistoryEntry run = run_of("bbbbbbbb", 60, 10);
    run.origin.since -= Seconds(30);
    // Only the failed server has recorded the contender's token.
    JobCopy copy = record({run, before}, free_lock(counter + 300), counter - 30'000);
    CHECK(shown(history_of({copy, copy, test::failed_copy()})) ==
          "bbbbbbbb success;aaaaaaaa success;");
    copy.locks[0].fence = counter + 20'000;
    CHECK(shown(history_of({copy, copy, test::failed_copy()})) ==
          " unrecorded;bbbbbbbb success;aaaaaaaa success;");
  }
  SUBCASE("not if the history was lost and recreated") {
    CHECK(shown(history_of({record({before}, free_lock(counter), 0)})) == "aaaaaaaa success;");
  }
  SUBCASE("not after 90 days") {
    CHECK(shown(history_of({record({}, free_lock(counter), 0)}, kToday + std::int64_t{91} * 86'400))
              .empty());
  }
}

TEST_CASE("a success counts from its end, and a later unrecorded run makes the result unknown") {
  JobCopy known = record({run_of("aaaaaaaa", 900, 10)});
  known.history.success_age = seconds(890);
  const RunHistory job = history_of({known, record({})});
  CHECK(job.has_succeeded(seconds(890)) == Answer::yes);
  CHECK(job.has_succeeded(seconds(889)) == Answer::no);
  known.locks[0] = lock_of("bbbbbbbb", kToday - 60, "+");
  const RunHistory later = history_of({known});
  CHECK(later.has_succeeded(seconds(900)) == Answer::yes);
  CHECK(later.has_succeeded(seconds(100)) == Answer::unknown);
  CHECK(later.has_succeeded(seconds(50)) == Answer::no);
  CHECK(RunHistory().has_succeeded(seconds(50)) == Answer::no);
}

}  // namespace
}  // namespace redlock::job
