// A long value, which only another program can store, does not make a script block the server. Each
// value repeats the text at which a pattern begins to match, so a quadratic search takes minutes.
#include <doctest/doctest.h>

#include <cstddef>
#include <string>
#include <vector>

#include "e2e/once_job.h"

namespace redlock::test::long_text {
namespace {

using Args = std::vector<std::string>;

std::string repeated(const std::string& text, std::size_t bytes = 500'000) {
  std::string result;
  while (result.size() < bytes) result += text;
  return result;
}

const Args kScheduled{"-q", "--ttl", "1h", "--node-timeout", "15s", "--schedule", "0 0 1 1 *"};

TEST_CASE("a refused run replaces a long mark") {
  RedisServer server;
  server.set(kJobKey, "other");
  server.set(kJobRecord,
             "occurrences\n%00marks\tcancelled 0.0@schedule 1 1 " + repeated("x") + "\n");

  CHECK_EXIT(OnceJob(server).launch(kScheduled).run(), exit_with(75));
  CHECK(server.get(kJobRecord).value().size() < 1000);
}

TEST_CASE("a scheduled run starts beside a long start of another occurrence") {
  RedisServer server;
  server.set(kJobRecord, "occurrences\nother\tsuccess a.1@h" + repeated(" [schedule=") + ":1:1\n");
  const OnceJob job(server);

  CHECK_EXIT(job.launch(kScheduled).run(), exit_with(0));
  CHECK(job.starts() != "");
}

TEST_CASE("an occurrence with a long start is retried, and its failure is reported") {
  RedisServer server;
  server.set(kJobRecord, "occurrences\n%00notices\tcancelled 0.0@" + repeated("@") +
                             "\nv1\tfailure:1 a.1@h" + repeated(" [a") + ":1:1\n");
  const OnceJob job(server);

  const Args retry{"-q", "--node-timeout", "5s", "--once-for", "v1", "--attempts", "2"};
  CHECK_EXIT(job.launch(retry, "exit 3").run(), exit_with(3));
  CHECK(contains(server.get(kJobRecord).value(), " failed:once-for "));
}

TEST_CASE("a job is resumed beside a long pause") {
  RedisServer server;
  const OnceJob job(server);
  CHECK_EXIT(job.manage({"--pause", "1h"}), exit_with(0));
  const std::string pause = server.get(kJobPause).value();
  // The limit of the size of a pause allows only 128 KiB.
  server.set(kJobPause, pause + std::string(512, '0') + "\n9007199254740991  " +
                            repeated(" [", 130'000) + "\n9007199254740991  " + pause);

  CHECK_EXIT(job.manage({"--connect-timeout", "10s", "--resume"}), exit_with(0));
  CHECK_FALSE(contains(server.get(kJobPause).value_or(""), "alice"));
}

}  // namespace
}  // namespace redlock::test::long_text
