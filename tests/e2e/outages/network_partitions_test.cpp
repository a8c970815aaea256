// Network partitions between real network namespaces: the holder on one host, a contender on
// another, and five servers that can be disconnected from either.
#include <doctest/doctest.h>

#include "support/jobs/job_log.h"
#include "support/jobs/quorum_job.h"
#include "support/network/network.h"
#include "support/program/lock_run.h"
#include "support/runner/requirements.h"
#include "support/servers/quorum.h"

namespace redlock::test {
namespace {

struct Partition {
  Network network;
  QuorumJob job{Quorum(Network::kServers, [this](std::size_t i) {
    return Quorum::Options{
        .port = 6379, .addresses = {Network::address(i)}, .under = network.on_server_host()};
  })};

  Run start_holder(const std::string& ttl = "2s") {
    return job.start({"--ttl", ttl}, network.on_host(0));
  }

  /// Starts a waiter on the other host.
  Run start_contender() {
    const std::vector<std::string> actions{"enter", job.log, "rival", "leave", job.log, "rival"};
    return probe_job(job.quorum, {"--ttl", "2s", "-w", "60s"}, actions)
        .under(network.on_host(1))
        .start();
  }

  void cut(std::size_t host, std::size_t from, std::size_t to,
           Network::Cut direction = Network::Cut::both_ways) {
    for (std::size_t i = from; i < to; ++i) network.cut(host, i, direction);
  }

  void check_order() {
    CHECK(overlap(read_log(job.log)) == "");
    CHECK(fencing_violation(read_log(job.log)) == "");
  }
};

TEST_CASE("a holder partitioned from a majority kills its job before a contender acquires") {
  SKIP_UNLESS(can_unshare());
  Partition partition;
  Run holder = partition.start_holder();
  Run contender = partition.start_contender();
  partition.cut(0, 0, 3);
  // No renewal sent after this point reaches a majority.
  partition.job.check_lost(holder, boottime_ns() + 2'000'000'000);
  CHECK_EXIT(contender.wait(), exit_with(0));
  partition.check_order();
  partition.network.heal();
  CHECK(wait_until([&partition] { return partition.job.quorum.only_records_left(); }));
}

TEST_CASE("a holder partitioned from all servers kills its job before a contender acquires") {
  SKIP_UNLESS(can_unshare());
  Partition partition;
  Run holder = partition.start_holder();
  Run contender = partition.start_contender();
  partition.cut(0, 0, 5);
  partition.job.check_lost(holder, boottime_ns() + 2'000'000'000);
  CHECK_EXIT(contender.wait(), exit_with(0));
  partition.check_order();
}

TEST_CASE("a holder that receives no replies from a majority kills its job before lease expiry") {
  SKIP_UNLESS(can_unshare());
  Partition partition;
  Run holder = partition.start_holder();
  partition.cut(0, 0, 3, Network::Cut::replies);
  partition.job.check_lost(holder, boottime_ns() + 2'000'000'000);
  partition.network.heal();
  CHECK(wait_until([&partition] { return partition.job.quorum.only_records_left(); }));
}

TEST_CASE("a holder partitioned from a minority keeps the lock and logs one warning") {
  SKIP_UNLESS(can_unshare());
  Partition partition;
  Run holder = partition.start_holder();
  partition.cut(0, 3, 5);
  partition.job.wait_for_renewal_rounds(0, 3, 4);
  const ProcessResult contender = redlock(partition.job.quorum, {"-n", "job", "true"})
                                      .under(partition.network.on_host(1))
                                      .run();
  CHECK_EXIT(contender, exit_with(75));
  partition.job.check_completes(holder);
  CHECK(lines_of(holder.wait().err).size() == 1);
  CHECK(contains(holder.wait().err, Network::address(3)));
  CHECK(wait_until([&partition] { return partition.job.quorum.only_records_left(); }));
}

TEST_CASE("two hosts that share only one reachable server do not both acquire the lock") {
  SKIP_UNLESS(can_unshare());
  Partition partition;
  partition.cut(0, 3, 5);
  partition.cut(1, 0, 2);
  Run holder = partition.start_holder("1h");
  const Launch contender =
      redlock(partition.job.quorum, {"-n", "job", "true"}).under(partition.network.on_host(1));
  const ProcessResult result = contender.run();
  CHECK_SAFETY(result.termination != exit_with(0));
  partition.job.check_completes(holder);
  CHECK_EXIT(contender.run(), exit_with(0));
}

TEST_CASE("the key is set on a partitioned minority once it is reachable again") {
  SKIP_UNLESS(can_unshare());
  Partition partition;
  partition.cut(0, 0, 2);
  Run holder = partition.start_holder();
  const std::string token = partition.job.token();
  CHECK(partition.job.quorum.count(kJobKey, token) == 3);
  partition.network.heal();
  CHECK(partition.job.wait_for_token_on_all(token));
  partition.job.check_completes(holder);
  CHECK(wait_until([&partition] { return partition.job.quorum.only_records_left(); }));
}

}  // namespace
}  // namespace redlock::test
