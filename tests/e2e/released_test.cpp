// Beside the released versions (scripts/released): hosts are upgraded one by one, so both share
// locks, lines of waiters and kept locks.
#include <doctest/doctest.h>

#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "support/gateway.h"
#include "support/job_log.h"
#include "support/lock_run.h"
#include "support/quorum.h"

TEST_SUITE_BEGIN("released");

namespace redlock::test {
namespace {

using Words = std::vector<std::string>;

const std::string kFolder = std::string(RR_SOURCE_DIR) + "/build/deps/released/";

enum class Version { format1, format2, current };
/// Each released version with the current one, in both orders.
constexpr std::pair<Version, Version> kPairs[] = {{Version::format1, Version::current},
                                                  {Version::current, Version::format1},
                                                  {Version::format2, Version::current},
                                                  {Version::current, Version::format2}};

std::string folder_of(Version version) {
  return kFolder + (version == Version::format1 ? "2669b63/" : "e4b2983/");
}

std::string program_of(Version version) {
  return version == Version::current ? binary() : folder_of(version) + "redlock-run";
}

/// False where git does not have them.
bool has_released() {
  for (const Version version : {Version::format1, Version::format2}) {
    if (exists(program_of(version))) continue;
    REQUIRE_MESSAGE(exists(folder_of(version) + "missing"), "run scripts/released");
    MESSAGE("without the released versions: ", read_file(folder_of(version) + "missing"));
    return false;
  }
  return true;
}

/// The probe as COMMAND under the lock "job", by either version.
Launch job(Version version, const Quorum& quorum, const Words& options, const Words& actions) {
  Words words{program_of(version)};
  for (const Words& more : {quorum.arguments(), options, Words{"job", probe()}, actions}) {
    words.insert(words.end(), more.begin(), more.end());
  }
  return Launch(words);
}

TEST_CASE("each version keeps the other out, and knows who has the lock") {
  if (!has_released()) return;
  for (const std::size_t servers : {1U, 3U}) {
    for (const auto& pair : kPairs) {
      const Version version = pair.first;
      CAPTURE(servers);
      CAPTURE(static_cast<int>(version));
      Quorum quorum(servers);
      const TempDir dir;
      Run holder =
          job(version, quorum, {}, {"touch", dir.file("in"), "await", dir.file("go")}).start();
      REQUIRE(wait_until([&] { return exists(dir.file("in")); }));
      const Ending refused = job(pair.second, quorum, {"-n"}, {}).run();
      CHECK_ENDING(refused, exit_with(75));
      CHECK(contains(refused.err, "(pid " + std::to_string(holder.pid()) + ")"));
      touch(dir.file("go"));
      CHECK_ENDING(holder.wait(), exit_with(0));
      CHECK(quorum.only_records_left());
    }
  }
}

TEST_CASE("waiters of both versions stand in one line, and get their turns in it") {
  if (!has_released()) return;
  for (const auto& pair : kPairs) {
    const Version first = pair.first;
    CAPTURE(static_cast<int>(first));
    Quorum quorum(1);
    const TempDir dir;
    const std::string log = dir.file("log");
    Run holder = job(first, quorum, {}, {"touch", dir.file("in"), "await", dir.file("go")}).start();
    REQUIRE(wait_until([&] { return exists(dir.file("in")); }));
    std::vector<Run> waiters;
    for (int i = 0; i < 6; ++i) {
      const Version version = i % 2 == 0 ? first : pair.second;
      const std::string number = std::to_string(i);
      waiters.push_back(job(version, quorum, {"-w", "2m"}, {"enter", log, number}).start());
      REQUIRE(wait_until(
          [&] { return quorum[0].command({"ZCARD", "{lock:job}:waiters"}).integer == i + 1; }));
    }
    touch(dir.file("go"));
    CHECK_ENDING(holder.wait(), exit_with(0));
    for (Run& waiter : waiters) CHECK_ENDING(waiter.wait(), exit_with(0));
    std::string order;
    for (const Stamp& stamp : read_log(log)) order += stamp.run;
    CHECK(order == "012345");
    CHECK(fence_disorder(read_log(log)).empty());
  }
}

TEST_CASE(
    "an hour of cron on hosts of both versions: one run each minute, and all are accounted for") {
  if (!has_released()) return;
  Quorum quorum(1);
  const TempDir dir;
  const std::string log = dir.file("log");
  for (int minute = 0; minute < 60; ++minute) {
    CAPTURE(minute);
    std::vector<Run> hosts;
    for (int host = 0; host < 4; ++host) {
      // Either version is the first to start in half of the minutes.
      const Version version = (host + minute) % 2 == 0 ? Version::format1 : Version::current;
      const std::string name = version == Version::format1 ? "released" : "current";
      hosts.push_back(job(version, quorum, {"--once-per", "1m"}, {"enter", log, name}).start());
    }
    std::size_t ran = 0;
    for (Run& host : hosts) {
      const Ending ending = host.wait();
      if (ending.how == exit_with(0)) {
        ++ran;
      } else {
        CHECK_ENDING(ending, exit_with(75));
      }
    }
    CHECK(ran == 1);
    // The lock of a run that was the last one of its version in the history.
    const std::string last = read_log(log).back().run;
    const Ending asked = redlock(quorum, {"--history", "job", "--within", "1s", "--json"}).run();
    const bool known = contains(asked.out, last == "current" ? "\"success\"" : "\"unrecorded\"");
    CHECK_MESSAGE(known, asked.out);
    quorum[0].del(kJobKey);  // the minute is over
  }
  const JobLog runs = read_log(log);
  CHECK(runs.size() == 60);
  CHECK(fence_disorder(runs).empty());
  CHECK(count(runs, "enter", "released") > 0);
  CHECK(count(runs, "enter", "current") > 0);
}

TEST_CASE("a run of the released version leaves its time at least, and a monitor no false alarm") {
  if (!has_released()) return;
  Quorum quorum(1);
  CHECK_ENDING(job(Version::current, quorum, {}, {"exit", "3"}).run(), exit_with(3));
  CHECK_ENDING(job(Version::format1, quorum, {}, {}).run(), exit_with(0));
  const Ending shown = redlock(quorum, {"--history", "job"}).run();
  CHECK_MESSAGE(contains(shown.out, "  not recorded\n"), shown.out);
  CHECK(contains(shown.out, "  exit status 3\n"));
  CHECK_ENDING(redlock(quorum, {"--history", "job", "--within", "1h"}).run(), exit_with(69));
  CHECK_ENDING(job(Version::current, quorum, {}, {}).run(), exit_with(0));
  CHECK_ENDING(redlock(quorum, {"--history", "job", "--within", "1h"}).run(), exit_with(0));

  Quorum other(3);
  CHECK_ENDING(job(Version::current, other, {"--slots", "2"}, {"exit", "3"}).run(), exit_with(3));
  CHECK_ENDING(job(Version::format1, other, {"--slots", "2"}, {}).run(), exit_with(0));
  CHECK_ENDING(redlock(other, {"--slots", "2", "--history", "job", "--within", "1h"}).run(),
               exit_with(69));
}

TEST_CASE("versions share one history, which stays readable after the database is sharded") {
  if (!has_released()) return;
  Quorum quorum(1);
  const auto history = [&](Version version) {
    return Launch({program_of(version), "--history", "job"}).args(quorum.arguments()).run().out;
  };
  CHECK_ENDING(job(Version::format2, quorum, {}, {"exit", "3"}).run(), exit_with(3));
  CHECK_ENDING(job(Version::current, quorum, {}, {"exit", "4"}).run(), exit_with(4));
  for (const Version version : {Version::format2, Version::current}) {
    for (const char* end : {"status 3", "status 4"}) CHECK(contains(history(version), end));
  }
  const Gateway sharded(quorum[0].port(), Gateway::hash_last_braces);
  quorum.set_url(0, sharded.url());
  CHECK_ENDING(job(Version::current, quorum, {}, {"exit", "5"}).run(), exit_with(5));
  for (const char* end : {"status 3", "status 4", "status 5"}) {
    CHECK(contains(history(Version::current), end));
  }
  for (const Version version : {Version::format1, Version::format2}) {
    CHECK(Launch({program_of(version), "-r", sharded.url(), "--list", "--json"}).run().out ==
          "[]\n");
  }
}

TEST_CASE("released versions respect a --min-hold whose holder was killed, and run after it") {
  if (!has_released()) return;
  for (const Version version : {Version::format1, Version::format2}) {
    Quorum quorum(3);
    const TempDir dir;
    const Stopwatch watch;
    Run holder = job(Version::current, quorum, {"--ttl", "2s", "--min-hold", "5s"},
                     {"touch", dir.file("in"), "await", dir.file("go")})
                     .start();
    holder.reach([&] { return exists(dir.file("in")); });
    holder.signal(SIGKILL);
    CHECK_ENDING(job(version, quorum, {"--ttl", "2s", "-w", "inf"}, {}).run(), exit_with(0));
    CHECK(watch.elapsed() >= milliseconds(5'000));
  }
}

}  // namespace
}  // namespace redlock::test

TEST_SUITE_END();
