// --break with restricted permissions, partial failures and pauses, and its effect on the history.
#include <doctest/doctest.h>
#include <signal.h>

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "support/gateway.h"
#include "support/lock_run.h"
#include "support/quorum.h"

TEST_SUITE_BEGIN("break");

namespace redlock::test::break_lock {
namespace {

using Args = std::vector<std::string>;

const Args kBreak{"--break", "--yes", "job"};

/// The holder does not renew during a test, so it never notices a break.
Run start_holder(Launch launch) {
  Run run = launch.args({"--ttl", "1h", "job", "sh", "-c", "echo; exec sleep 3600"}).start();
  run.run_until([&run] { return !run.out().empty(); });
  return run;
}

TEST_CASE("--break works with the permissions for a single lock") {
  RedisServer server;
  server.command({"ACL", "SETUSER", "u", "on", ">pw", "~" + kJobKey, "~" + kJobFence,
                  "~{lock:job}:history{*}:fence", "+eval", "+get", "+set", "+pttl", "+pexpire",
                  "+del"});
  const Run holder = start_holder(redlock({"-r", server.url("u:pw")}));
  const ProcessResult result = redlock({"-r", server.url("u:pw")}).args(kBreak).run();
  CHECK_EXIT(result, exit_with(0));
  CHECK(result.err == "");
  CHECK(!server.exists(kJobKey));
}

TEST_CASE("--break fails if one of three servers cannot be read and another cannot delete") {
  Quorum quorum(3);
  quorum.each(0, 3, [](RedisServer& server) { server.set(kJobKey, "other"); });
  quorum[0].command({"ACL", "SETUSER", "u", "on", ">pw", "~*", "+@all", "-get"});
  quorum.set_url(0, quorum[0].url("u:pw"));
  const Gateway gateway(quorum[1].port(), [](const Gateway::Command& command, bool) {
    return std::ranges::count(command, "other") > 0 ? std::nullopt : std::optional(command);
  });
  quorum.set_url(1, gateway.url());
  // As for a run, one denial among three servers does not determine the status.
  CHECK_EXIT(redlock(quorum, kBreak).run(), exit_with(69));
  CHECK(quorum.count(kJobKey) == 2);
}

TEST_CASE("--break does not end a pause") {
  RedisServer server;
  std::optional<Run> holder;
  SUBCASE("free") {}
  SUBCASE("running") {
    holder.emplace(start_holder(redlock(server, {})));
  }
  CHECK_EXIT(redlock(server, {"--pause", "1h", "job"}).run(), exit_with(0));
  const std::optional<std::string> value = server.get(kJobKey);
  const ProcessResult result = redlock(server, kBreak).run();
  CHECK_EXIT(result, exit_with(holder ? 0 : 75));
  CHECK(contains(result.err, "use --resume"));
  CHECK((server.get(kJobKey) != value) == holder.has_value());
  CHECK_EXIT(redlock(server, {"job", "true"}).run(), exit_with(75));
}

TEST_CASE("the history shows a break until the holder records its end") {
  for (const char* slots : {"1", "2"}) {
    CAPTURE(slots);
    const Quorum quorum(3);
    const auto history = [&] { return redlock(quorum, {"--history", "job"}).run().out; };
    Run holder = start_holder(redlock(quorum, {"--slots", slots}));
    CHECK_EXIT(redlock(quorum, {"--slots", slots}).args(kBreak).run(), exit_with(0));
    CHECK_MESSAGE(contains(history(), "lock removed with --break"), history());
    holder.signal(SIGTERM);
    holder.wait();
    CHECK_MESSAGE(!contains(history(), "no end recorded"), history());
  }
}

TEST_CASE("--break removes a slot only if it is specified") {
  RedisServer server;
  const Run holder = start_holder(redlock(server, {"--slots", "2"}));
  const std::string slot = server.exists(kJobKey + "#1") ? "#1" : "#2";
  const ProcessResult result = redlock(server, kBreak).run();
  CHECK_EXIT(result, exit_with(75));
  CHECK(contains(result.err, "--slots"));
  CHECK(server.exists(kJobKey + slot));
  CHECK_EXIT(redlock(server, {"--break", "--yes", "job" + slot}).run(), exit_with(0));
  CHECK(contains(redlock(server, {"--history", "job"}).run().out, "lock removed with --break"));
}

TEST_CASE("breaking a cooldown does not change the history") {
  RedisServer server;
  CHECK_EXIT(redlock(server, {"--once-per", "1h", "job", "true"}).run(), exit_with(0));
  const std::string before = server.get(kJobHistory).value();
  CHECK_EXIT(redlock(server, kBreak).run(), exit_with(0));
  CHECK(server.get(kJobHistory) == before);
}

}  // namespace
}  // namespace redlock::test::break_lock

TEST_SUITE_END();
