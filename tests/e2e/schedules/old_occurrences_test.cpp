// A done ID stays done after it has left the occurrence record.
#include <doctest/doctest.h>

#include <algorithm>
#include <ctime>
#include <string>
#include <vector>

#include "e2e/once_job.h"
#include "e2e/schedules/recorded_starts.h"
#include "store/keys.h"
#include "support/base/wall_time.h"
#include "support/program/phrases.h"
#include "support/runner/test_size.h"
#include "support/servers/quorum.h"

namespace redlock::test::archive {
namespace {

void record_success(RedisServer& server, const std::string& id, std::int64_t since) {
  const core::Start start{.run = std::string(32, 'a'),
                          .attempt = core::Attempt(1),
                          .state = core::Start::State::succeeded};
  record_start(server, id, start, {"web1", 1, from_unix(since)});
}

TEST_CASE("two hosts that loop over 150 tenants run each once") {
  SKIP_UNLESS(full_size());
  for (const std::size_t servers : {1U, 3U}) {
    const Quorum quorum(servers);
    const OnceJob job(quorum.arguments());
    std::string expected;
    for (int host = 0; host < 2; ++host) {
      for (int tenant = 0; tenant < 150; ++tenant) {
        const std::string id = std::to_string(tenant);
        CHECK(job.launch({"-q", "--once-for", id}).run().err == "");
        if (host == 0) expected += id + ";";
      }
    }
    CHECK(job.starts() == expected);
  }
}

TEST_CASE("thousands of IDs stay done for runs and for --status, until --forget") {
  RedisServer server;
  const OnceJob job(server);
  job.launch({"--attempts", "1", "--once-for", "failed"}, "false").run();
  const int ids = full_or_quick(10'000, 2'000);
  for (int i = 0; i < ids; ++i) record_success(server, "tenant-" + std::to_string(i), 1);
  long successes = 0;
  for (std::uint32_t number = 0; number < store::kArchives; ++number)
    successes += std::ranges::count(server.get(store::archive_key(kLock, number)).value(), '\t');
  CHECK(successes == ids + 1);
  CHECK(server.get(kJobRecord).value().size() < 8'000);

  server.reset_counters();
  CHECK(contains(job.run("tenant-0").err,
                 phrase::kAlreadyDone + ": occurrence 'tenant-0' ran on web1"));
  CHECK_EXIT(job.launch({"--attempts", "1", "--once-for", "failed"}).run(), exit_with(75));
  CHECK_EXIT(job.run("new"), exit_with(0));
  CHECK(server.script_calls() == 4);
  CHECK(contains(job.manage({"--once-for", "tenant-1", "--status"}).out, "'tenant-1': done"));
  CHECK_EXIT(redlock(server, {"--once-for", "tenant-2", "job", "/missing"}).run(), exit_with(0));
  CHECK(std::ranges::count(redlock(server, {"--history", "--prefix", ""}).run().out, '\n') == 2);

  CHECK_EXIT(job.manage({"--yes", "--forget", "--once-for", "tenant-1"}), exit_with(0));
  // The archive must have been changed, whether or not the record still lists the ID.
  server.del(kJobRecord);
  for (const char* const id : {"tenant-1", "tenant-1", "tenant-10"}) job.run(id);
  CHECK(job.starts() == "failed;new;tenant-1;");

  CHECK_EXIT(job.manage({"--yes", "--forget"}), exit_with(0));
  for (const std::string& key : server.keys()) CHECK_FALSE(contains(key, ":once{"));
  job.run("tenant-0");
  CHECK(job.starts() == "failed;new;tenant-1;tenant-0;");
}

TEST_CASE("an archive is bounded, and dropping an ID is reported once if it is recent") {
  for (const std::size_t servers : {1U, 3U}) {
    CAPTURE(servers);
    Quorum quorum(servers);
    const OnceJob job(quorum.arguments());
    const std::vector<std::string> ids = colliding_ids(143);
    quorum.each(0, servers, [&ids](RedisServer& server) {
      for (std::size_t i = 0; i < 140; ++i)
        record_success(server, ids[i], i == 0 ? 1 : std::time(nullptr));
    });
    const auto output = [&](const std::string& id) {
      return job.launch({"-q", "--once-for", id}).run().err;
    };
    CHECK(output(ids[140]) == "");
    CHECK(
        contains(output(ids[141]), "recent occurrence '" + ids[1] + "' was deleted to make room"));
    CHECK(output(ids[142]) == "");
    CHECK(std::ranges::count(quorum[0].get(store::archive_key(kLock, "0")).value(), '\n') == 141);
  }
}

TEST_CASE("without access to the archives, only a recent ID has a known state") {
  RedisServer server;
  server.command({"ACL", "SETUSER", "cron", "on", ">secret", "+@all", "~" + kJobKey,
                  "~" + kJobFence, "~{lock:job}:history*", "~" + kJobRecord, "~" + kJobPause});
  CHECK_EXIT(OnceJob(server).run("recent"), exit_with(0));

  const OnceJob job({"-r", server.url("cron:secret")});
  CHECK(contains(job.manage({"--status", "--once-for", "recent"}).out, "'recent': done"));
  const ProcessResult old = job.manage({"--status", "--once-for", "old"});
  CHECK_EXIT(old, exit_with(0));
  CHECK_MESSAGE(contains(old.out, "'old': unknown; " + server.name() + ": NOPERM"), old.out);
}

TEST_CASE("an archive that contains other data is named, and left unchanged") {
  RedisServer server;
  const std::string key = store::archive_key(kLock, "x");
  server.set(key, "text");
  const ProcessResult result = OnceJob(server).run("x");
  CHECK_EXIT(result, exit_with(69));
  CHECK(contains(result.err, key + "' " + phrase::kInvalidValue + " occurrence record"));
  CHECK(server.keys() == std::vector{key});
}

TEST_CASE("the key of an archive is part of the stored format") {
  CHECK(store::archive_key(kLock, "2026-12-25T02:30") ==
        "{lock:job}:archive/67:once{lock:job}:fence");
}

}  // namespace
}  // namespace redlock::test::archive
