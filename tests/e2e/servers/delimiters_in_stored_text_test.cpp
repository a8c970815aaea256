// The delimiters of the stored formats have no effect inside a host name, user, note or ID.
#include <doctest/doctest.h>

#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "e2e/once_job.h"
#include "e2e/virtual_time.h"
#include "support/program/phrases.h"

namespace redlock::test::stored_text {
namespace {

using Args = std::vector<std::string>;
using Json = nlohmann::json;

struct Host {
  std::string name;
  std::string shown = name;
};

const std::vector<Host> kHosts{
    {"a:1:2@b.0 #1 success!+%41]"},        {"web[1]", "web\\x5b1]"},
    {"a [break: b]", "a \\x5bbreak: b]"},  {"a [schedule=x", "a \\x5bschedule=x"},
    {"a\tb\nc\xff", "a\\x09b\\x0ac\\xff"},
};

TEST_CASE("a job is monitored and its repeated starts are reported, whatever the host name") {
  for (const Host& host : kHosts) {
    CAPTURE(host.shown);
    RedisServer server;
    VirtualTime time(server);
    time.host = host.name;
    const Args run{"-q", "--note", "x]", "--schedule", "30 2 * * *", "job", "true"};
    std::string errors;
    for (int half_day = 0; half_day < 4; ++half_day) {
      time.advance_to(VirtualTime::kHour * 12 * half_day);
      errors += time.run(run).err;
    }
    CHECK(contains(errors, phrase::kRepeatedStartSkipped));
    CHECK(time.monitor() == exit_with(0));
    const Json runs = time.history("job")["runs"];
    REQUIRE(runs.size() == 2);
    CHECK(runs[0]["host"] == host.shown);
    CHECK(runs[0]["outcome"] == "success");
    time.advance_to(2 * VirtualTime::kDay + VirtualTime::kHour);
    CHECK(contains(time.run({"--history", "--overdue", "15m"}).out, "job: overdue"));
  }
}

TEST_CASE("a pause keeps its host, user and note apart, even at their greatest lengths") {
  RedisServer server;
  VirtualTime time(server);
  const auto pause = [&time](const char* name, const std::string& user, const std::string& note) {
    time.launch({"--note", note, "--pause", "1h", name}).env("SUDO_USER", user).run();
    CHECK(contains(time.run({"job", "true"}).err, "paused"));
    const Json status = Json::parse(time.run({"--json", "--status", "job"}).out);
    CHECK_EXIT(time.launch({"--resume", "job"}).env("SUDO_USER", user).run(), exit_with(0));
    REQUIRE(status.contains("pause"));
    return status["pause"];
  };
  time.run({"job", "true"});
  for (const char* name : {"job", "j*"}) {
    for (const Host& host : kHosts) {
      time.host = host.name;
      const Json shown = pause(name, "a:b [c]", "d: [e]:1:2\n3 f g");
      CHECK(shown["host"] == host.shown);
      CHECK(shown["user"] == "a\\x3ab [c]");
      CHECK(shown["note"] == "d: [e]:1:2\\x0a3 f g");
    }
    time.host = std::string(64, '\1');
    CHECK(pause(name, std::string(64, 'u'), std::string(256, 'n'))["note"] ==
          std::string(256, 'n'));
  }
}

TEST_CASE("IDs that differ only in delimiters or their escapes are different occurrences") {
  RedisServer server;
  const OnceJob job(server);
  std::string expected;
  for (const char* id : {"a", "a\t", "a%09", "a\\x09", "a\nb", "b", "%00marks", "%00notices",
                         "occurrences", "a [b]", "a\tsuccess 1.1@h:1:1", ".*", "-", "\xff"}) {
    for (int pass = 0; pass < 2; ++pass) CHECK_EXIT(job.run(id), exit_with(0));
    expected += id + std::string(";");
  }
  CHECK(job.starts() == expected);
  CHECK(job.manage({"--history"}).err == "");
}

TEST_CASE("a host name does not suppress a report") {
  RedisServer server;
  VirtualTime time(server);
  time.host = "my clock:0.local";
  // The clock of the server is right, and that of the host is two minutes ahead.
  server.command({"ACL", "SETUSER", "default", "+time"});
  const ProcessResult result =
      time.launch({"-q", "--schedule", "* * * * *", "job", "true"}).env("RR_AHEAD", "120").run();
  CHECK(contains(result.err, "synchronize the clocks"));
}

TEST_CASE("a host name does not displace the entry of a run that holds a slot") {
  RedisServer server;
  VirtualTime time(server);
  const OnceJob job(server);
  Run holder = job.hold({"--slots", "2"});
  time.host = "rack#1 #2 a";
  for (int i = 0; i < 21; ++i) time.run({"--slots", "2", "job", "true"});
  CHECK(contains(server.get(kJobHistory).value(), " - running "));
  job.finish();
  CHECK_EXIT(holder.wait(), exit_with(0));
}

}  // namespace
}  // namespace redlock::test::stored_text
