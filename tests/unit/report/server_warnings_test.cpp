#include "report/server_warnings.h"

#include "support/base/text.h"
#include "support/drivers/lease_driver.h"

namespace redlock::test {
namespace {

using core::ReplyCode;
using report::ServerWarnings;
using Lines = std::vector<std::string>;

Lines names(std::size_t count) {
  Lines all;
  for (std::size_t i = 0; i < count; ++i) all.push_back("server" + std::to_string(i));
  return all;
}

TEST_CASE("there is no warning while all servers reply in time") {
  LeaseDriver d(lease_config(3));
  ServerWarnings warnings(d.lease, names(3));
  d.begin();
  for (std::size_t i = 0; i < 3; ++i) d.grant(i);
  CHECK(warnings.due(d.now, false).empty());
  CHECK(warnings.wakeup().is_never());
  d.wake();
  for (std::size_t i = 0; i < 3; ++i) {
    d.now = d.now + ms(40);
    d.grant(i);
  }
  CHECK(warnings.due(d.now, true).empty());
}

TEST_CASE("an unavailable minority is reported once, with reasons, after the node timeout") {
  LeaseDriver d(lease_config(5));
  ServerWarnings warnings(d.lease, names(5));
  d.begin();
  for (std::size_t i = 0; i < 3; ++i) d.grant(i);
  d.reply(3, ReplyCode::unknown);
  CHECK(warnings.due(d.now, false).empty());
  CHECK(warnings.wakeup() == kStart + ms(150));
  const Lines lines = warnings.due(kStart + ms(150), false);
  REQUIRE(lines.size() == 1);
  CHECK(contains(lines[0], "2 of 5 servers are unavailable"));
  CHECK(contains(lines[0], "server3: test"));
  CHECK(contains(lines[0], "server4: no reply"));
  CHECK(contains(lines[0], "a quorum still holds the lease"));
  CHECK(warnings.due(kStart + ms(900), false).empty());
  CHECK(warnings.due(kStart + ms(900), true).empty());
  CHECK(warnings.wakeup().is_never());
}

TEST_CASE("the warning includes failed servers that have not timed out yet") {
  LeaseDriver d(lease_config(5));
  ServerWarnings warnings(d.lease, names(5));
  d.begin();
  for (std::size_t i = 0; i < 5; ++i) d.grant(i);
  d.now = d.now + ms(100);
  d.link(3, false);
  while (!d.pending(3)) d.wake();
  d.reply(3, ReplyCode::unknown);
  const TimePoint first = d.now;
  d.link(4, false);
  while (!d.pending(4)) {
    d.wake();
    if (d.pending(3)) d.reply(3, ReplyCode::unknown);
  }
  d.reply(4, ReplyCode::unknown);
  const Lines lines = warnings.due(first + ms(150), false);
  REQUIRE(lines.size() == 1);
  CHECK(contains(lines[0], "2 of 5 servers are unavailable: server3: test; server4: test"));
}

TEST_CASE("the end of a short run reports known errors but not pending requests") {
  LeaseDriver d(lease_config(3));
  ServerWarnings warnings(d.lease, names(3));
  d.begin();
  d.grant(0);
  d.grant(1);
  CHECK(warnings.due(d.now, true).empty());
  d.reply(2, ReplyCode::unknown);
  const Lines lines = warnings.due(d.now, true);
  REQUIRE(lines.size() == 1);
  CHECK(contains(lines[0], "1 of 3 servers is unavailable"));
}

TEST_CASE("a pending release does not mark a server as unavailable") {
  LeaseDriver d(lease_config(3));
  ServerWarnings warnings(d.lease, names(3));
  d.begin();
  for (std::size_t i = 0; i < 3; ++i) d.grant(i);
  d.now = d.now + ms(500);
  d.step(core::Release{ms(2000)});
  d.reply(0, ReplyCode::granted);
  d.reply(1, ReplyCode::granted);
  d.after(ms(200));
  CHECK(warnings.due(d.now, true).empty());
}

TEST_CASE("if the majority is unavailable, the warning includes the remaining lease time") {
  LeaseDriver d(lease_config(3));
  ServerWarnings warnings(d.lease, names(3));
  d.begin();
  for (std::size_t i = 0; i < 3; ++i) d.grant(i);
  d.wake();
  d.grant(0);
  const Lines lines = warnings.due(d.now + ms(150), false);
  REQUIRE(lines.size() == 1);
  CHECK(contains(lines[0], "the lease ends in 1.8s unless they recover"));
}

TEST_CASE("a single server causes no warning, because a lost lease is reported separately") {
  LeaseDriver d(lease_config());
  ServerWarnings warnings(d.lease, names(1));
  d.begin();
  d.grant(0);
  d.wake();
  CHECK(warnings.due(d.now + ms(5000), true).empty());
  CHECK(warnings.wakeup().is_never());
}

TEST_CASE("a duplicate server that is detected late and unknown uptimes are reported once") {
  LeaseDriver d(lease_config(3));
  ServerWarnings warnings(d.lease, names(3));
  d.begin();
  core::Outcome outcome;
  outcome.reply_code = ReplyCode::granted;
  outcome.server_id = "one";
  d.reply(0, outcome);
  outcome.server_id.clear();
  outcome.diagnostics.uptime_hidden = true;
  d.reply(1, outcome);
  d.after_stragglers();
  outcome.server_id = "one";
  outcome.diagnostics.uptime_hidden = false;
  d.reply(2, outcome);
  const Lines lines = warnings.due(d.now, false);
  REQUIRE(lines.size() == 2);
  CHECK(contains(lines[0], "INFO is denied by server1"));
  CHECK(contains(lines[0], "+info"));
  CHECK(contains(lines[1], "server0 and server2 are the same server"));
  CHECK(warnings.due(d.now, true).empty());
}

}  // namespace
}  // namespace redlock::test
