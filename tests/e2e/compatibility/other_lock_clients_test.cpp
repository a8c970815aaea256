// Mutual exclusion with the lock clients in support/clients on the same key, using --prefix ''.
#include <doctest/doctest.h>

#include <algorithm>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "support/jobs/job_log.h"
#include "support/program/lock_run.h"
#include "support/program/phrases.h"
#include "support/runner/requirements.h"
#include "support/servers/quorum.h"

namespace redlock::test {
namespace {

using StringList = std::vector<std::string>;

const std::string kInteropKey = "job";

/// Another client and its command line, to which ports, lock name and COMMAND are appended.
struct InteropClient {
  std::string name;
  StringList argv;
};

const std::string kClientsDirectory = std::string(RR_SOURCE_DIR) + "/tests/support/clients/";

Requirement has_npm_client() {
  return {exists(RR_SOURCE_DIR "/build/deps/clients/complete"),
          "the npm packages redlock and ioredis"};
}

InteropClient python_client(const std::string& name) {
  return {name, {kClientsDirectory + "py-lock", name}};
}

/// The single-server clients if `servers` is 1, otherwise the multi-server clients.
std::vector<InteropClient> clients(std::size_t servers) {
  if (servers == 1) return {python_client("redis-py"), {"bash", {kClientsDirectory + "bash-lock"}}};
  return {{"npm redlock", {"node", kClientsDirectory + "npm-lock.cjs"}},
          python_client("redsync"),
          python_client("redlock-py")};
}

/// `client` with the probe as COMMAND.
Launch theirs(const InteropClient& client, Quorum& quorum, const StringList& actions) {
  std::string ports;
  quorum.each(0, quorum.size(), [&ports](RedisServer& server) {
    ports += (ports.empty() ? "" : ",") + std::to_string(server.port());
  });
  return Launch(client.argv).args({ports, kInteropKey, probe()}).args(actions);
}

/// redlock-run on the same key.
Launch ours(const Quorum& quorum, StringList options, const StringList& actions) {
  options.insert(options.end(), {"--prefix", ""});
  return probe_job(quorum, options, actions);
}

/// Holds the lock until release() is called.
class InteropHolder {
 public:
  using Start = std::function<Launch(const StringList& actions)>;

  explicit InteropHolder(const Start& start)
      : run_(start({"touch", dir_.file("in"), "await", dir_.file("go")}).start()) {
    const bool started = wait_until([this] { return exists(dir_.file("in")) || run_.ended(); });
    REQUIRE_MESSAGE((started && !run_.ended()), run_.err());
  }
  void release() {
    touch(dir_.file("go"));
    CHECK_EXIT(run_.wait(), exit_with(0));
  }

 private:
  TempDir dir_;
  Run run_;
};

InteropHolder held_by(const InteropClient& client, Quorum& quorum) {
  return InteropHolder([&](const StringList& actions) { return theirs(client, quorum, actions); });
}

void check_excluded_by_clients(std::size_t servers) {
  Quorum quorum(servers);
  for (const InteropClient& client : clients(servers)) {
    CAPTURE(client.name);
    InteropHolder holder = held_by(client, quorum);
    const auto before = quorum.values(kInteropKey);
    // Use a longer TTL than the other client, so that an accidental renewal is detected.
    const ProcessResult result = ours(quorum, {"-n", "--ttl", "90s"}, {"exit", "11"}).run();
    CHECK_EXIT(result, exit_with(75));
    CHECK(contains(result.err, "redlock-run: job: " + phrase::kHeldBy + "another program"));
    CHECK(quorum.count(kInteropKey) == servers);
    CHECK(quorum.values(kInteropKey) == before);
    quorum.each(0, servers, [](RedisServer& server) {
      CHECK(server.keys() == StringList{kInteropKey});
      CHECK(server.pttl(kInteropKey) <= 30'000);
    });
    holder.release();
    CHECK(quorum.count(kInteropKey) == 0);
  }
}

TEST_CASE("-n exits 75 and modifies nothing while another client holds the lock") {
  SKIP_UNLESS(has_python_module("redis"));
  check_excluded_by_clients(1);
}

TEST_CASE("-n exits 75 and modifies nothing while another client holds the lock on 5 servers") {
  SKIP_UNLESS(has_python_module("redis"));
  SKIP_UNLESS(has_npm_client());
  check_excluded_by_clients(5);
}

void check_excludes_clients(std::size_t servers) {
  Quorum quorum(servers);
  InteropHolder holder([&](const StringList& actions) { return ours(quorum, {}, actions); });
  const std::string token = quorum.majority_value(kInteropKey);
  for (const InteropClient& client : clients(servers)) {
    CAPTURE(client.name);
    CHECK_EXIT(theirs(client, quorum, {"exit", "11"}).run(), exit_with(75));
    CHECK(quorum.count(kInteropKey, token) == servers);
  }
  holder.release();
  for (const InteropClient& client : clients(servers)) {
    CAPTURE(client.name);
    CHECK_EXIT(theirs(client, quorum, {"exit", "11"}).run(), exit_with(11));
  }
}

TEST_CASE("other clients acquire the lock only after redlock-run releases it") {
  SKIP_UNLESS(has_python_module("redis"));
  check_excludes_clients(1);
}

TEST_CASE("other clients acquire the lock on 5 servers only after redlock-run releases it") {
  SKIP_UNLESS(has_python_module("redis"));
  SKIP_UNLESS(has_npm_client());
  check_excludes_clients(5);
}

void check_waiter(std::size_t servers) {
  Quorum quorum(servers);
  for (const InteropClient& client : clients(servers)) {
    CAPTURE(client.name);
    InteropHolder holder = held_by(client, quorum);
    quorum[0].reset_counters();
    Run waiter = ours(quorum, {"-w", "60s"}, {"exit", "11"}).start();
    REQUIRE(wait_until([&quorum] { return quorum[0].script_calls() > 0; }));
    holder.release();
    const Stopwatch released;
    CHECK_EXIT(waiter.wait(), exit_with(11));
    // Long before the other client's lease would have expired.
    CHECK(released.elapsed() < milliseconds(5'000));
  }
}

TEST_CASE("a waiter acquires the lock soon after another client releases it without notifying") {
  SKIP_UNLESS(has_python_module("redis"));
  check_waiter(1);
}

TEST_CASE("a waiter acquires the lock on 5 servers soon after another client releases it") {
  SKIP_UNLESS(has_python_module("redis"));
  SKIP_UNLESS(has_npm_client());
  check_waiter(5);
}

struct ForeignLockKey {
  std::string what;
  StringList command;
  std::string message;
};

TEST_CASE("a foreign key on 5 servers counts as held, is reported as such and is not modified") {
  Quorum quorum(5);
  for (const ForeignLockKey& key :
       {ForeignLockKey{"Redisson's hash", {"HSET", kInteropKey, "id:1", "1"}, "unknown format"},
        ForeignLockKey{"a list", {"RPUSH", kInteropKey, "x"}, "unknown format"},
        ForeignLockKey{"no expiry", {"SET", kInteropKey, "x"}, "never expires"}}) {
    CAPTURE(key.what);
    std::vector<std::string> before;
    quorum.each(0, 5, [&](RedisServer& server) {
      server.command(key.command);
      before.push_back(server.command({"DUMP", kInteropKey}).text);
    });
    const ProcessResult result = ours(quorum, {"-w", "300ms"}, {"exit", "11"}).run();
    CHECK_EXIT(result, exit_with(75));
    CHECK_MESSAGE(contains(result.err, key.message), result.err);
    std::size_t at = 0;
    quorum.each(0, 5, [&](RedisServer& server) {
      CHECK(server.command({"DUMP", kInteropKey}).text == before[at++]);
      CHECK(server.pttl(kInteropKey) == -1);
      server.del(kInteropKey);
    });
  }
}

/// The acquisitions so far by redlock-run and by the other client.
struct AcquisitionCounts {
  JobLog log;
  std::size_t ours = 0;
  std::size_t theirs = 0;
  std::size_t handoffs = 0;  ///< how often the lock passed from one client to the other

  explicit AcquisitionCounts(const std::string& file) : log(read_log(file)) {
    std::string last;
    for (const JobRecord& stamp : log) {
      if (stamp.what != "enter") continue;
      const std::string who = stamp.run.substr(0, stamp.run.find('.'));
      ++(who == "ours" ? ours : theirs);
      if (who != std::exchange(last, who)) ++handoffs;
    }
  }
};

/// `client` and redlock-run repeatedly hold the lock for a short time, until `enough` returns true.
AcquisitionCounts compete(const InteropClient& client, Quorum& quorum,
                          const std::function<bool(const AcquisitionCounts&)>& enough) {
  const TempDir dir;
  const std::string log = dir.file("log");
  Launch contender = theirs(client, quorum, {"turn", log, "theirs"});
  if (client.name == "bash") {
    contender.under({"bash", "-c",
                     R"(until [ -e "$UNTIL" ]; do "$@" || (($? == 75)) || exit; sleep 0.005; done)",
                     "bash"});
  }
  Run run = contender.env("UNTIL", dir.file("stop")).start();
  for (const Stopwatch watch; !enough(AcquisitionCounts(log));) {
    REQUIRE_MESSAGE((!run.ended() && watch.elapsed() < kWaitTimeout), run.err());
    const ProcessResult result = ours(quorum, {"-n", "-q"}, {"turn", log, "ours"}).run();
    REQUIRE_MESSAGE((result.termination == exit_with(0) || result.termination == exit_with(75)),
                    result.err);
  }
  touch(dir.file("stop"));
  // Its last attempt may have found the lock held.
  if (run.wait().termination != exit_with(75)) CHECK_EXIT(run.wait(), exit_with(0));
  return AcquisitionCounts(log);
}

void check_client_contention(std::size_t servers) {
  Quorum quorum(servers);
  for (const InteropClient& client : clients(servers)) {
    CAPTURE(client.name);
    const AcquisitionCounts counts = compete(client, quorum, [](const AcquisitionCounts& so_far) {
      return so_far.ours + so_far.theirs >= 50 && std::min(so_far.ours, so_far.theirs) >= 12 &&
             so_far.handoffs >= 10;
    });
    CHECK(overlap(counts.log) == "");
    CHECK(quorum.count(kInteropKey) == 0);
  }
}

TEST_CASE("redlock-run never overlaps with any of 2 other clients in 50 acquisitions each") {
  SKIP_UNLESS(has_python_module("redis"));
  check_client_contention(1);
}

TEST_CASE("redlock-run never overlaps with any of 3 clients on 5 servers in 50 acquisitions each") {
  SKIP_UNLESS(has_python_module("redis"));
  SKIP_UNLESS(has_npm_client());
  check_client_contention(5);
}

TEST_CASE("the overlap check detects a client with a check-then-set race") {
  SKIP_UNLESS(has_python_module("redis"));
  Quorum quorum(1);
  allow_concurrent_jobs(2);
  compete(python_client("racy"), quorum,
          [](const AcquisitionCounts& so_far) { return !overlap(so_far.log).empty(); });
}

}  // namespace
}  // namespace redlock::test
