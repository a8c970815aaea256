// Server failures while a job runs. A failed minority causes a warning; with a failed majority the
// job is killed before its lease expires.
#include <doctest/doctest.h>

#include <algorithm>

#include "support/jobs/job_log.h"
#include "support/jobs/quorum_job.h"
#include "support/network/proxy.h"
#include "support/program/lock_run.h"
#include "support/servers/quorum.h"

namespace redlock::test {
namespace {

/// Checks that the job survives on renewals by servers [0, to), with a single warning that names at
/// least one of the other servers.
void check_one_warning(QuorumJob& job, Run& run, std::size_t to) {
  CHECK(wait_until([&run] { return !run.err().empty(); }));
  job.wait_for_renewal_rounds(0, to);
  job.check_completes(run);
  const std::string err = run.wait().err;
  INFO("stderr: ", err);
  CHECK(lines_of(err).size() == 1);
  bool named = false;
  for (std::size_t i = to; i < job.quorum.size(); ++i) {
    named = named || contains(err, job.quorum[i].name());
  }
  CHECK(named);
  for (std::size_t i = 0; i < to; ++i) CHECK(!contains(err, job.quorum[i].name()));
}

TEST_CASE("kill -9 of a minority causes one warning and does not affect the job") {
  QuorumJob job(5);
  Run run = job.start({"--ttl", "2s"});
  job.quorum.each(3, 5, [](RedisServer& server) { server.kill9(); });
  check_one_warning(job, run, 3);
}

TEST_CASE("SIGSTOP of a minority causes one warning and leaves no lock on those servers") {
  QuorumJob job(5);
  Run run = job.start({"--ttl", "2s"});
  job.quorum.each(3, 5, [](RedisServer& server) { server.pause(); });
  check_one_warning(job, run, 3);
  job.quorum.each(3, 5, [](RedisServer& server) { server.resume(); });
  CHECK(wait_until([&job] { return job.quorum.only_records_left(); }));
}

TEST_CASE("a crash of one of 3 servers causes one warning") {
  QuorumJob job(3);
  Run run = job.start({"--ttl", "2s"});
  job.quorum[2].kill9();
  check_one_warning(job, run, 2);
}

TEST_CASE("CLIENT PAUSE on a minority for longer than the TTL does not affect the job") {
  QuorumJob job(5);
  Run run = job.start({"--ttl", "2s"});
  const std::string token = job.token();
  job.quorum.each(3, 5, [](RedisServer& server) { server.pause_clients(milliseconds(3'000)); });
  // The keys expire during the pause. A release before they are restored would rightly warn of it.
  CHECK(job.wait_for_token_on_all(token));
  check_one_warning(job, run, 3);
  CHECK(wait_until([&job] { return job.quorum.only_records_left(); }));
}

TEST_CASE("CLIENT PAUSE on all servers for less than the TTL does not affect the job") {
  QuorumJob job(5);
  Run run = job.start({"--ttl", "4s"});
  job.wait_for_renewal_rounds(0, 5, 1);
  // The next renewal is due in 1.3 s and will be late; the stop deadline is 2.7 s away.
  job.quorum.each(0, 5, [](RedisServer& server) { server.pause_clients(milliseconds(1'800)); });
  job.wait_for_renewal_rounds(0, 5, 1);
  job.check_completes(run);
  CHECK(job.quorum.only_records_left());
}

TEST_CASE("the lease survives all servers closing their connections ten times per second") {
  QuorumJob job(5);
  Run run = job.start({"--ttl", "3s"});
  const std::string token = job.token();
  const Stopwatch watch;
  while (watch.elapsed() < milliseconds(3'000)) {
    job.quorum.each(0, 5, [](RedisServer& server) { server.disconnect_clients(); });
    CHECK(job.quorum.count(kJobKey, token) >= 3);
    sleep_for(milliseconds(100));
  }
  CHECK(job.wait_for_token_on_all(token));
  job.check_completes(run);
  CHECK(wait_until([&job] { return job.quorum.only_records_left(); }));
}

TEST_CASE("if a majority hangs, the job is killed in time and the error names those servers") {
  QuorumJob job(5);
  Run run = job.start({"--ttl", "2s"});
  job.quorum.each(0, 3, [](RedisServer& server) { server.pause(); });
  // No renewal sent after this point is confirmed by a majority.
  job.check_lost(run, boottime_ns() + 2'000'000'000);
  for (std::size_t i = 0; i < 3; ++i) CHECK(contains(run.err(), job.quorum[i].name()));
  job.quorum.each(0, 3, [](RedisServer& server) { server.resume(); });
  CHECK(wait_until([&job] { return job.quorum.only_records_left(); }));
}

TEST_CASE("if a majority crashes, the job is killed in time and the error names those servers") {
  QuorumJob job(3);
  Run run = job.start({"--ttl", "2s"});
  job.quorum.each(0, 2, [](RedisServer& server) { server.kill9(); });
  job.check_lost(run, boottime_ns() + 2'000'000'000);
  for (std::size_t i = 0; i < 2; ++i) CHECK(contains(run.err(), job.quorum[i].name()));
  CHECK(only_records_left(job.quorum[2]));
}

TEST_CASE("a contender acquires the lock after a majority recovers, without an overlap") {
  QuorumJob job(3);
  Run run = job.start({"--ttl", "2s"});
  job.quorum.each(0, 2, [](RedisServer& server) { server.pause(); });
  Run contender =
      probe_job(job.quorum, {"--ttl", "10s", "-w", "60s"}, {"enter", job.log, "rival"}).start();
  CHECK_EXIT(run.wait(), exit_with(122));
  job.quorum.each(0, 2, [](RedisServer& server) { server.resume(); });
  CHECK_EXIT(contender.wait(), exit_with(0));
  CHECK(overlap(read_log(job.log)) == "");
  CHECK(fencing_violation(read_log(job.log)) == "");
}

/// A job on five servers, each behind a proxy.
struct ProxiedJob {
  QuorumJob job{5};
  std::vector<std::unique_ptr<Proxy>> proxies;

  ProxiedJob() {
    for (std::size_t i = 0; i < job.quorum.size(); ++i) {
      proxies.push_back(std::make_unique<Proxy>(job.quorum[i].port()));
      job.quorum.set_url(i, proxies.back()->url());
    }
  }
  void on_minority(void (Proxy::*what)()) { on(3, 5, what); }
  void on(std::size_t from, std::size_t to, void (Proxy::*what)()) {
    for (std::size_t i = from; i < to; ++i) (*proxies[i].*what)();
  }
};

TEST_CASE("no kind of network fault on a minority affects the job") {
  ProxiedJob proxied;
  Run run = proxied.job.start({"--ttl", "2s"});
  for (const auto mode : {&Proxy::freeze, &Proxy::drop_all, &Proxy::drop_replies, &Proxy::refuse}) {
    proxied.on_minority(mode);
    proxied.job.wait_for_renewal_rounds(0, 3);
    proxied.on_minority(&Proxy::pass);
  }
  proxied.job.wait_for_renewal_rounds(3, 5);
  proxied.job.check_completes(run);
  CHECK(lines_of(run.wait().err).size() == 1);
  CHECK(wait_until([&proxied] { return proxied.job.quorum.only_records_left(); }));
}

TEST_CASE("if a majority is unreachable, the job is killed in time and no lock remains") {
  ProxiedJob proxied;
  Run run = proxied.job.start({"--ttl", "2s"});
  proxied.on(0, 3, &Proxy::freeze);
  proxied.job.check_lost(run, boottime_ns() + 2'000'000'000);
  proxied.on(0, 3, &Proxy::pass);
  CHECK(wait_until([&proxied] { return proxied.job.quorum.only_records_left(); }));
}

TEST_CASE("if a majority's replies are lost, the job is killed in time although requests arrive") {
  ProxiedJob proxied;
  Run run = proxied.job.start({"--ttl", "2s"});
  proxied.on(0, 3, &Proxy::drop_replies);
  proxied.job.check_lost(run, boottime_ns() + 2'000'000'000);
  CHECK(wait_until([&proxied] { return proxied.job.quorum.only_records_left(); }));
}

/// Delays the SET to the first of three servers by 600 ms while another client holds the third. The
/// attempt fails, and the key that the late SET creates must be deleted.
void check_late_set_is_undone(const std::vector<std::string>& options) {
  Quorum quorum(3);
  Proxy proxy(quorum[0].port());
  quorum.set_url(0, proxy.url());
  quorum[2].set_px(kJobKey, "other", 60'000);
  proxy.delay(milliseconds(600));
  std::vector<std::string> all{"--ttl", "3s", "--node-timeout", "100ms"};
  all.append_range(options);
  const ProcessResult result = probe_job(quorum, all, {"exit", "11"}).run();
  CHECK(result.termination != exit_with(11));
  CHECK(wait_until([&quorum] { return quorum[0].exists(kJobFence); }));  // the SET has arrived
  CHECK(wait_until([&quorum] { return quorum[0].other_clients() == 0; }));
  CHECK(!quorum[0].exists(kJobKey));
  CHECK(!quorum[1].exists(kJobKey));
  CHECK(quorum[2].get(kJobKey) == "other");
}

TEST_CASE("a SET that arrives after its attempt has failed is undone") {
  check_late_set_is_undone({"-n"});
}

TEST_CASE("a SET that arrives after a wait with many attempts has timed out is undone") {
  check_late_set_is_undone({"-w", "2s"});
}

}  // namespace
}  // namespace redlock::test
