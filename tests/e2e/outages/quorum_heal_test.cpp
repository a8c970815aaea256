// Healing: servers that lack the key of a running job receive it while a majority confirms the
// lease. Keys of other clients are never modified.
#include <doctest/doctest.h>

#include <functional>

#include "support/jobs/job_log.h"
#include "support/jobs/quorum_job.h"
#include "support/program/lock_run.h"
#include "support/servers/quorum.h"

namespace redlock::test {
namespace {

TEST_CASE("the lease survives a rolling restart of 5 servers without persistence") {
  QuorumJob job(5);
  Run run = job.start({"--ttl", "3s"});
  const std::string token = job.token();
  for (std::size_t i = 0; i < 5; ++i) {
    job.quorum[i].kill9();
    job.quorum[i].restart();
    CHECK(job.wait_for_token(i, token));
    CHECK(job.quorum[i].pttl(kJobKey) > 0);
  }
  CHECK(job.quorum.count(kJobKey, token) == 5);
  job.check_completes(run);
  CHECK(lines_of(run.wait().err).size() <= 1);
  CHECK(job.quorum.only_records_left());
}

TEST_CASE("the lease survives a rolling restart of 3 servers without persistence") {
  QuorumJob job(3);
  Run run = job.start({"--ttl", "3s"});
  const std::string token = job.token();
  for (std::size_t i = 0; i < 3; ++i) {
    job.quorum[i].kill9();
    job.quorum[i].restart();
    CHECK(job.wait_for_token(i, token));
  }
  job.check_completes(run);
  CHECK(job.quorum.only_records_left());
}

TEST_CASE("the fencing token survives a rolling restart of all servers without persistence") {
  QuorumJob job(3);
  Run run = job.start({"--ttl", "3s"});
  const std::string token = job.token();
  for (std::size_t i = 0; i < 3; ++i) {
    job.quorum[i].kill9();
    job.quorum[i].restart();
    CHECK(job.wait_for_token(i, token));
  }
  const std::string fence = std::to_string(read_log(job.log).front().fence);
  CHECK(wait_until([&] { return job.quorum.count(kJobFence, fence) == 3; }));
  job.check_completes(run);
  CHECK_EXIT(probe_job(job.quorum, {}, {"enter", job.log, "next"}).run(), exit_with(0));
  CHECK(fencing_violation(read_log(job.log)) == "");
}

TEST_CASE("the lease survives a simultaneous restart of all servers with persistence") {
  QuorumJob job(Quorum(3, [](std::size_t) { return Quorum::Options{.persistent = true}; }));
  Run run = job.start({"--ttl", "4s"});
  const std::string token = job.token();
  job.wait_for_renewal_rounds(0, 3, 1);
  job.quorum.each(0, 3, [](RedisServer& server) { server.kill9(); });
  job.quorum.each(0, 3, [](RedisServer& server) { server.restart(); });
  CHECK(job.quorum.count(kJobKey, token) == 3);
  job.wait_for_renewal_rounds(0, 3, 1);
  job.check_completes(run);
  CHECK(job.quorum.only_records_left());
}

/// `fault` deletes a running job's key on some servers; it must be restored on all of them.
void check_key_restored(const std::function<void(Quorum&)>& fault) {
  QuorumJob job(5);
  Run run = job.start({"--ttl", "3s"});
  const std::string token = job.token();
  fault(job.quorum);
  CHECK(job.wait_for_token_on_all(token));
  job.check_completes(run);
  CHECK(run.wait().err == "");
  CHECK(job.quorum.only_records_left());
}

TEST_CASE("the key is restored on a flushed minority without a warning") {
  check_key_restored([](Quorum& quorum) {
    quorum.each(1, 3, [](RedisServer& server) { server.command({"FLUSHALL"}); });
  });
}

TEST_CASE("a key deleted repeatedly on one server is restored each time without a warning") {
  check_key_restored([](Quorum& quorum) {
    for (int round = 0; round < 2; ++round) {
      quorum[0].del(kJobKey);
      CHECK(wait_until([&quorum] { return quorum[0].exists(kJobKey); }));
    }
  });
}

/// Applies `fault` to a majority; the job must be killed within one TTL.
void check_key_not_restored(const std::function<void(RedisServer&)>& fault) {
  QuorumJob job(5);
  Run run = job.start({"--ttl", "3s"});
  job.quorum.each(0, 3, fault);
  job.check_lost(run, boottime_ns() + 3'000'000'000);
  CHECK(wait_until(
      [&job] { return !job.quorum[3].exists(kJobKey) && !job.quorum[4].exists(kJobKey); }));
}

TEST_CASE("flushing a majority kills the job with status 122, and the key is not restored") {
  check_key_not_restored([](RedisServer& server) { server.command({"FLUSHALL"}); });
}

TEST_CASE("keys overwritten on a majority kill the job with status 122 and are preserved") {
  QuorumJob job(5);
  Run run = job.start({"--ttl", "3s"});
  job.quorum.each(0, 3, [](RedisServer& server) { server.set(kJobKey, "other"); });
  job.check_lost(run, boottime_ns() + 3'000'000'000);
  CHECK(job.quorum.count(kJobKey, "other") == 3);
  CHECK(job.quorum.count(kJobKey) == 3);
}

TEST_CASE("another client's key on a minority is preserved, whether set before or during the job") {
  QuorumJob job(5);
  job.quorum[0].set(kJobKey, "earlier");
  Run run = job.start({"--ttl", "2s"});
  job.quorum[1].set(kJobKey, "later");
  job.wait_for_renewal_rounds(1, 5);
  CHECK(job.quorum[0].get(kJobKey) == "earlier");
  CHECK(job.quorum[1].get(kJobKey) == "later");
  job.check_completes(run);
  CHECK(job.quorum[0].get(kJobKey) == "earlier");
  CHECK(job.quorum[1].get(kJobKey) == "later");
  CHECK(job.quorum[0].pttl(kJobKey) == -1);
  CHECK(job.quorum.count(kJobKey) == 2);
}

TEST_CASE("servers that had a stale key at acquisition receive the lock when that key expires") {
  QuorumJob job(5);
  job.quorum.each(3, 5, [](RedisServer& server) { server.set_px(kJobKey, "stale", 1'500); });
  Run run = job.start({"--ttl", "3s"});
  const std::string token = job.token();
  REQUIRE(token != "");
  CHECK(token != "stale");
  CHECK(job.wait_for_token_on_all(token));
  // The quorum no longer depends on all of the first three servers.
  job.quorum[0].set(kJobKey, "other");
  job.wait_for_renewal_rounds(1, 5);
  job.check_completes(run);
}

TEST_CASE("servers that were down or hung at acquisition receive the key when they recover") {
  QuorumJob job(5);
  job.quorum[0].kill9();
  job.quorum[1].pause();
  Run run = job.start({"--ttl", "3s"});
  job.quorum[0].restart();
  job.quorum[1].resume();
  const std::string token = job.token();
  REQUIRE(token != "");
  CHECK(job.wait_for_token_on_all(token));
  job.check_completes(run);
  CHECK(job.quorum.only_records_left());
}

}  // namespace
}  // namespace redlock::test
