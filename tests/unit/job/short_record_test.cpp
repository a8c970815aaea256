// A record that keeps only the needed lines tells readers the same as one that keeps 64.
#include <doctest/doctest.h>

#include <array>
#include <memory>
#include <random>
#include <string>

#include "inspect/job_json.h"
#include "support/runner/seed.h"
#include "support/runner/test_size.h"
#include "unit/job/nightly_job.h"

namespace redlock::job::nightly {
namespace {

/// One job on three servers that get the same commands. The first always keeps a full record, the
/// second never does, and the third is used by both kinds of hosts.
class SameJob {
 public:
  explicit SameJob(std::mt19937_64& random) : random_(random) {
    servers_[0].keeps_full_record = true;
  }

  /// Plays up to 80 nights, all with the same odds of each event.
  void play_phase() {
    const Time failures = pick_of({0, 0, 10, 50, 95, 100});
    const Time other_work = pick_of({0, 0, 0, 30, 100});
    if (happens(20)) runs_.expression = happens(50) ? "0 2 * * *" : "0 2 * * 1-5";

    for (Time left = 1 + pick(80); left > 0; --left) {
      const Time now = night(++day_);
      if (happens(5)) administer(now - kHour);
      if (happens(other_work)) {
        const std::string id = "v" + std::to_string(day_);
        execute(runs_.once_for(id, now), failures);
      } else if (happens(95)) {
        execute(runs_.run_at(now, kMinute), failures);
        if (happens(20)) execute(runs_.run_at(now + (2 * kMinute), kMinute), failures);
      }
      compare(now + kHour);
    }
  }

  /// How often the second server has had a shorter record than the first.
  int shorter_records = 0;

 private:
  /// A number in [0, count).
  Time pick(Time count) { return static_cast<Time>(random_() % static_cast<std::uint64_t>(count)); }
  Time pick_of(std::initializer_list<Time> values) {
    return values.begin()[pick(std::ssize(values))];
  }
  bool happens(Time percent) { return pick(100) < percent; }

  void execute(StoredRun run, Time failures) {
    const bool dies = happens(failures / 5);
    const bool is_cancelled = happens(5);
    if (happens(failures)) run.result = RunState::failure;
    servers_[2].keeps_full_record = happens(50);

    const auto stored = std::make_shared<const StoredRun>(std::move(run));
    const bool is_granted = servers_[0].acquire(stored);
    REQUIRE(servers_[1].acquire(stored) == is_granted);
    REQUIRE(servers_[2].acquire(stored) == is_granted);
    if (!is_granted || dies) return;

    for (test::StoredJob& server : servers_)
      is_cancelled ? server.cancel(stored) : server.release(stored);
  }

  void administer(Time now) {
    const bool acknowledges = happens(50);
    const test::PauseCommand pause{"", now, now + ((1 + pick(4)) * kDay)};
    for (test::StoredJob& server : servers_) {
      const Job job = test::merged({server.read(now)}, {}, now);
      if (acknowledges) {
        test::acknowledge(job, server);
      } else {
        pause.execute(server, pause.target(job));
      }
    }
  }

  /// What a listing and --history NAME show.
  static std::string output_of(const test::StoredJob& server, Time now) {
    Job listed = test::merged({server.read(now)}, {}, now);
    // The end of a pause is printed by the real clock.
    listed.pause.reset();

    const Job named = test::merged({server.read(now, store::kMaxHistoryEntries)}, {}, now);
    JsonObject details;
    inspect::add_job_state(details, named, kDefaultTolerance);
    inspect::add_missed_times(details, named, kDefaultTolerance);
    return inspect::history_json({}, listed, /*may_miss_jobs=*/false) + "\n" + details.done();
  }

  void compare(Time now) {
    CAPTURE(day_);
    const std::string expected = output_of(servers_[0], now);
    REQUIRE(output_of(servers_[1], now) == expected);
    REQUIRE(output_of(servers_[2], now) == expected);
    if (servers_[1].occurrence_ids().size() < servers_[0].occurrence_ids().size())
      ++shorter_records;
  }

  std::mt19937_64& random_;
  /// Only creates the runs.
  Nightly runs_;
  std::array<test::StoredJob, 3> servers_;
  Time day_ = 0;
};

TEST_CASE("random runs have the same statuses, history and due times with a short record") {
  std::mt19937_64 random(test::test_seed());
  int shorter_records = 0;
  for (int i = 0; i < test::full_or_quick(20, 3); ++i) {
    CAPTURE(i);
    SameJob job(random);
    for (int phase = 0; phase < 8; ++phase) job.play_phase();
    shorter_records += job.shorter_records;
  }
  CHECK(shorter_records > 0);
}

}  // namespace
}  // namespace redlock::job::nightly
