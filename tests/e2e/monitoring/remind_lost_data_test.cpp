// A check with --remind names a server of a quorum that has lost its data, once, and no other. A
// mail is any output of a cron line.
#include <doctest/doctest.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "e2e/monitoring/cron_mails.h"
#include "support/network/fault_proxy.h"
#include "support/runner/test_size.h"
#include "support/servers/quorum.h"

namespace redlock::test::remind::lost_data {
namespace {

/// Three servers that keep their data in a restart, with a yearly job that has run.
struct Site {
  Site() { cron(time, "job", "30 2 7 1 *"); }

  void erase(std::size_t server) { REQUIRE(quorum[server].command({"FLUSHALL"}).text == "OK"); }

  /// The output of two checks that start at the same instant.
  std::string simultaneous_checks(const Args& line = kCheck) const {
    Run first = time.launch(line).start();
    Run second = time.launch(line).start();
    for (Run* const check : {&first, &second}) CHECK_EXIT(check->wait(), exit_with(0));
    return first.wait().out + first.wait().err + second.wait().out + second.wait().err;
  }

  Quorum quorum{3, [](std::size_t) { return RedisServer::Options{.persistent = true}; }};
  VirtualTime time = time_of(quorum);
};

TEST_CASE("a server that has lost its data is named once, with the procedure and status 0") {
  for (const Args& line : {kCheck, kCheck + Args{"job"}}) {
    CAPTURE(line);
    Site site;
    install_check(site.time, line);

    site.quorum[1].kill9();
    VirtualTime::restart_empty(site.quorum[1]);
    const Mails mails = mails_at(site.time, kHour, 0, line);
    check_one_mail(mails, {lacks_state(site.quorum[1])});
    check_one_mail(mails, {"see \"Refill a server\" in redlock-run-servers(7)"});
    CHECK(mails_at(site.time, 2 * kDay, 0, line) == Mails{});

    site.erase(1);
    CHECK(mails_at(site.time, 2 * kDay + kHour, 0, line) == mails);
  }
}

TEST_CASE("two servers that have lost their data together are both named") {
  Site site;
  install_check(site.time);
  site.erase(0);
  site.erase(2);
  check_one_mail(mails_at(site.time, kHour, 0),
                 {lacks_state(site.quorum[0]), lacks_state(site.quorum[2]), kNoState});
  CHECK(mails_at(site.time, 2 * kHour, 0) == Mails{});
}

TEST_CASE("a restart with the data causes no mail, and neither does a copy of another server") {
  Site site;
  install_check(site.time);
  site.quorum[0].kill9();
  site.quorum[0].restart();
  CHECK(mails_at(site.time, kHour, 0) == Mails{});

  RedisServer& copy = site.quorum[1];
  site.erase(1);
  site.quorum[2].command({"CONFIG", "SET", "repl-diskless-sync-delay", "0"});
  copy.command({"REPLICAOF", "127.0.0.1", std::to_string(site.quorum[2].port())});
  REQUIRE(wait_until([&] { return copy.info("replication", "master_link_status") == "up"; }));
  copy.command({"REPLICAOF", "NO", "ONE"});
  CHECK(mails_at(site.time, 2 * kHour, 0) == Mails{});
}

TEST_CASE("a server that returns from an old snapshot is not named") {
  Quorum quorum(3);
  VirtualTime time = time_of(quorum);
  cron(time, "job", "30 2 7 1 *");
  install_check(time);
  REQUIRE(quorum[1].command({"SAVE"}).text == "OK");
  cron(time, "later", "30 2 7 1 *");

  quorum[1].kill9();
  quorum[1].restart();
  REQUIRE(quorum[1].exists("{lock:job}:once{lock:job}:fence"));
  REQUIRE(!quorum[1].exists("{lock:later}:once{lock:later}:fence"));
  CHECK(mails_at(time, kHour, 0) == Mails{});
}

TEST_CASE("a server that has missed the first check is named when it returns") {
  Site site;
  site.quorum[2].stop();
  check_one_mail(mails_at(site.time, kMinute, 0), {site.quorum[2].name(), kNoState});
  site.quorum[2].restart();
  check_one_mail(mails_at(site.time, kHour, 0), {lacks_state(site.quorum[2])});
}

TEST_CASE("an empty server that is silent during a check is named when it replies again") {
  Site site;
  install_check(site.time);
  site.time.advance_to(kHour);
  site.erase(2);
  site.quorum[2].pause();
  const ProcessResult silent = site.time.run(kCheck + Args{"--connect-timeout", "2s"});
  check_one_mail({silent.err}, {site.quorum[2].name() + ": no "});

  site.quorum[2].resume();
  REQUIRE(wait_until([&site] { return site.quorum[2].other_clients() == 0; }));
  check_one_mail(mails_at(site.time, 2 * kHour, 0), {lacks_state(site.quorum[2])});
}

TEST_CASE("first checks in the same minute name no server, whichever reaches it first") {
  Site site;
  CHECK(contains(site.time.run(kCheck).err, kNoState));
  // The second check finds the server as if the request of the first were still under way.
  site.erase(0);
  site.time.advance_to(5);
  const ProcessResult second = site.time.run(kCheck);
  CHECK(second.out + second.err == "");
}

TEST_CASE("of two simultaneous checks, one names the server") {
  Site site;
  install_check(site.time);
  for (int round = 1; round <= full_or_quick(20, 4); ++round) {
    CAPTURE(round);
    site.erase(1);
    site.time.advance_to(round * kHour);
    check_one_mail({site.simultaneous_checks()}, {lacks_state(site.quorum[1])});
  }
}

TEST_CASE("the server is named even if an outage of another makes the check repeat a request") {
  // The other three form a quorum, so the first request already restores the state.
  Quorum quorum(5);
  FaultProxy proxy({&quorum[0]});
  quorum.set_url(0, proxy.with_proxy_ports(quorum[0].url()));
  VirtualTime time = time_of(quorum);
  CHECK_EXIT(proxy.run(time.launch({"--schedule", "30 2 7 1 *", "job", "true"})), exit_with(0));
  REQUIRE(contains(proxy.run(time.launch(kCheck)).err, kNoState));

  const auto check_after_loss = [&](std::int64_t seconds, const RequestFault& fault) {
    time.advance_to(seconds);
    quorum[1].command({"FLUSHALL"});
    const ProcessResult result = proxy.run(time.launch(kCheck), fault);
    check_one_mail({result.out + result.err}, {lacks_state(quorum[1])});
  };
  check_after_loss(kHour, {});

  // The last request has stored the state.
  const std::size_t last = proxy.requests(0).size() - 1;
  check_after_loss(2 * kHour, {RequestFault::Kind::lost_reply, {0}, last});
  const auto stores_state = [](const std::string& request) {
    return contains(request, " remind:");
  };
  CHECK(std::ranges::count_if(proxy.requests(0), stores_state) == 2);
}

}  // namespace
}  // namespace redlock::test::remind::lost_data
