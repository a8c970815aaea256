// How much a job with occurrences stores and writes, and which IDs it drops to stay within that.
#include <doctest/doctest.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <format>
#include <iterator>
#include <string>
#include <utility>
#include <vector>

#include "e2e/once_job.h"
#include "e2e/schedules/recorded_starts.h"
#include "e2e/virtual_time.h"
#include "support/base/text.h"
#include "support/base/wall_time.h"
#include "support/runner/test_size.h"

namespace redlock::test::archive {
namespace {

using Ids = std::vector<std::string>;

WallTime time_of_minute(std::int64_t minute) {
  return from_unix(VirtualTime::kStart + (minute * VirtualTime::kMinute));
}

/// The ID of an every-minute job, `minute` minutes after the start of VirtualTime.
std::string id_of_minute(std::int64_t minute) {
  return std::format("{:%FT%R}Z",
                     std::chrono::sys_seconds(Seconds(to_unix(time_of_minute(minute)))));
}

/// The first `count` minutes whose IDs share the archive of "0".
std::vector<std::int64_t> colliding_minutes(std::size_t count) {
  std::vector<std::int64_t> minutes;
  for (std::int64_t minute = 0; minutes.size() < count; ++minute) {
    if (store::archive_key(kLock, id_of_minute(minute)) == store::archive_key(kLock, "0"))
      minutes.push_back(minute);
  }
  return minutes;
}

/// The occurrences of the lock "job" on one server.
class Occurrences {
 public:
  explicit Occurrences(RedisServer& server) : server_(server) {}

  /// Records a success with --schedule. Returns the IDs that have left its archive.
  Ids add_scheduled(std::int64_t minute) {
    return add(id_of_minute(minute), {.schedule = "* * * * *",
                                      .zone = "UTC",
                                      .due = time_of_minute(minute),
                                      .next_due = time_of_minute(minute + 1)});
  }

  /// Records a success, by default with --once-for. Returns the IDs that have left its archive.
  Ids add(const std::string& id, const core::StartDetails& details = {}) {
    const std::string archive = store::archive_key(kLock, id);
    const Ids before = ids_in(archive);
    const core::Start success{.run = std::format("{:032x}", ++runs_),
                              .attempt = core::Attempt(1),
                              .state = core::Start::State::succeeded};
    record_start(server_, id, success, {"web-eu-007", 4'194'304, time_of_minute(0)}, details);

    Ids dropped;
    std::ranges::set_difference(before, ids_in(archive), std::back_inserter(dropped));
    return dropped;
  }

  /// The IDs in a record or an archive, sorted.
  Ids ids_in(const std::string& key) const {
    Ids ids;
    for (const std::string& line : lines_of(server_.get(key).value_or(""))) {
      if (line.contains('\t')) ids.push_back(line.substr(0, line.find('\t')));
    }
    std::ranges::sort(ids);
    return ids;
  }

 private:
  RedisServer& server_;
  int runs_ = 0;
};

TEST_CASE("an every-minute job keeps its last 1,000 times in 0.5 MB, and a run writes 18 KB") {
  RedisServer server({.persistent = true});
  server.command({"CONFIG", "SET", "appendfsync", "no"});
  server.command({"CONFIG", "SET", "auto-aof-rewrite-percentage", "0"});

  // Without a limit, the archives would exceed 0.5 MB after 5,500 minutes.
  Occurrences job(server);
  for (std::int64_t minute = full_or_quick(-20'000, -6000); minute < 0; ++minute) {
    const Ids dropped = job.add_scheduled(minute);
    REQUIRE(dropped.size() <= 1);
    if (!dropped.empty()) REQUIRE(dropped.front() <= id_of_minute(minute - 1000));
  }

  VirtualTime time(server);
  time.host = "web-eu-007";
  const auto written = [&server] {
    return std::stoll(server.info("persistence", "aof_current_size"));
  };
  for (std::int64_t minute = 0; minute < 25; ++minute) {
    time.advance_to(minute * VirtualTime::kMinute);
    const long long before = written();
    const ProcessResult result = time.run({"--schedule", "* * * * *", "job", "--", "echo", "ran"});
    CHECK(result.out == "ran\n");
    // The time that the archive has dropped is less than a day old, but no run requests it.
    CHECK(result.err == "");
    CHECK(written() - before <= 18'000);
  }

  long long stored = 0;
  for (const std::string& key : server.keys())
    stored += server.command({"MEMORY", "USAGE", key}).integer;
  CHECK(stored > 300'000);
  CHECK(stored <= 500'000);
  CHECK_SAFETY(time.run({"--once-for", id_of_minute(-975), "job", "--", "echo", "again"}).out ==
               "");
}

TEST_CASE("an archive with more scheduled times keeps its size, and drops one for each new time") {
  RedisServer server;
  Occurrences job(server);
  const std::vector<std::int64_t> minutes = colliding_minutes(143);
  // Without --schedule, 140 of these IDs are kept, as in the archives that 2.0.0 has left.
  for (std::size_t i = 0; i < 140; ++i) REQUIRE(job.add(id_of_minute(minutes[i])) == Ids{});
  CHECK(job.add(id_of_minute(minutes[140])) == Ids{id_of_minute(minutes[0])});

  CHECK(job.add_scheduled(minutes[141]) == Ids{id_of_minute(minutes[1])});
  CHECK(job.add_scheduled(minutes[141]) == Ids{});
  CHECK(job.add_scheduled(minutes[142]) == Ids{id_of_minute(minutes[2])});
  CHECK(job.ids_in(store::archive_key(kLock, "0")).size() == 140);
}

TEST_CASE("scheduled times and other IDs under one name do not displace each other") {
  RedisServer server;
  Occurrences job(server);
  const std::vector<std::int64_t> minutes = colliding_minutes(34);
  const Ids ids = colliding_ids(142);
  for (std::size_t i = 0; i < 32; ++i) REQUIRE(job.add_scheduled(minutes[i]) == Ids{});
  for (std::size_t i = 0; i < 140; ++i) REQUIRE(job.add(ids[i]) == Ids{});

  CHECK(job.add(ids[140]) == Ids{ids[0]});
  CHECK(job.add_scheduled(minutes[32]) == Ids{id_of_minute(minutes[0])});
  for (std::size_t i = 0; i < 32; ++i) job.add_scheduled(minutes[i + 1]);
  CHECK(job.add_scheduled(minutes[33]) == Ids{id_of_minute(minutes[1])});
  CHECK(job.add(ids[141]) == Ids{ids[1]});
}

TEST_CASE("the record keeps 128 IDs that no archive has") {
  RedisServer server;
  std::string record = "occurrences\n";
  for (int i = 0; i < 108; ++i) record += std::format("old-{}\tsuccess a.1@web1:1:1\n", i);
  server.set(kJobRecord, record);

  Occurrences job(server);
  for (std::int64_t minute = 0; minute < 70; ++minute) job.add_scheduled(minute);
  const Ids ids = job.ids_in(kJobRecord);
  CHECK(ids.size() == 128);
  CHECK(std::ranges::count_if(ids, [](const auto& id) { return id.starts_with("old-"); }) == 108);
}

TEST_CASE("the stored size is within the bound in src/store/README.md") {
  constexpr std::size_t kBytesPerStart = 80;
  constexpr std::size_t kMaxStarts = 109;
  // Every number has its greatest length.
  const core::Origin holder{"web-eu-007", 4'194'304, from_unix(1'893'983'400)};
  RedisServer server;
  int runs = 0;
  const auto add_starts = [&](const std::string& id, int count, core::Start::State state) {
    for (int i = 0; i < count; ++i) {
      record_start(server, id,
                   {.run = std::string(28, 'a') + std::to_string(1000 + ++runs),
                    .attempt = core::Attempt(4'000'000'000),
                    .state = state,
                    .result = "not_started",
                    .value = 122},
                   holder,
                   {.schedule = "* * * * *",
                    .zone = "UTC",
                    .due = from_unix(1'893'983'400),
                    .next_due = from_unix(1'893'983'460)});
    }
  };
  const auto size_of = [&server](const std::string& key) { return server.get(key).value().size(); };
  const std::size_t start_bytes = kBytesPerStart + holder.host.size();
  const std::string archive = store::archive_key(kLock, "0");
  const std::size_t header = std::string("occurrences\n").size();

  add_starts("0", 20, core::Start::State::cancelled);
  add_starts("0", 120, core::Start::State::failed);
  CHECK(std::cmp_equal(std::ranges::count(server.get(archive).value(), '\t'), kMaxStarts));
  CHECK(size_of(archive) <= header + 2 + kMaxStarts * start_bytes);

  const std::vector<std::string> ids = colliding_ids(150);
  for (const std::string& id : ids) add_starts(id, 3, core::Start::State::failed);
  const std::size_t id_bytes = ids.back().size() + 1 + 3 * start_bytes;
  CHECK(size_of(archive) <= header + 140 * id_bytes);
  // The record repeats 64 IDs and, without a success, the first one, all with their schedules.
  CHECK(size_of(kJobRecord) <= (id_bytes * 64 + kMaxStarts * start_bytes) * 2);
}

}  // namespace
}  // namespace redlock::test::archive
