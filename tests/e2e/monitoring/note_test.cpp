// --note for a run.
#include <doctest/doctest.h>

#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "e2e/once_job.h"
#include "support/program/phrases.h"

namespace redlock::test {
namespace {

TEST_CASE("a note is shown as text with the user name, and is not stored with the result") {
  RedisServer server;
  const OnceJob job(server);
  Run run =
      job.launch({"--once-for", "x", "--note", "https://ci:secret@ci/1?a=\"%s\" [b]:1:2+\n\x1b[2J"},
                 OnceJob::kBlock)
          .env("SUDO_USER", "bob")
          .start();
  run.run_until([&] { return !job.starts().empty(); });
  const std::string note = R"(https://ci:***@ci/1?a="%s" [b]:1:2+\x0a\x1b[2J)";
  for (const std::string& text :
       {job.run("y").err, job.launch({"-w", "1"}).run().err, job.manage({"--status"}).out}) {
    CHECK(contains(text, phrase::kHeldBy + "bob on "));
    CHECK(contains(text, "; note: " + note + "\n"));
  }
  const auto holder = nlohmann::json::parse(job.manage({"--status", "--json"}).out).at("holder");
  CHECK(holder.at("pid") == run.pid());
  CHECK(holder.at("user") == "bob");
  CHECK(holder.at("note") == note);
  job.finish();
  CHECK_EXIT(run.wait(), exit_with(0));
  for (const std::string& key : {kJobHistory, kJobRecord})
    CHECK(!contains(server.get(key).value(), "https"));
}

TEST_CASE("a long note is truncated, so that the lock can still be broken") {
  const RedisServer server;
  const OnceJob job(server);
  const std::string text(5000, 'n');
  CHECK_EXIT(job.launch({"--min-hold", "1h", "--note", text}).env("SUDO_USER", text).run(),
             exit_with(0));
  CHECK(contains(job.run("x").err, "; note: " + std::string(253, 'n') + "...\n"));
  CHECK_EXIT(job.manage({"--break", "--yes"}), exit_with(0));
}

TEST_CASE("a nested run joins a lease that has a note, also during a pause") {
  const RedisServer server;
  const std::string program = binary() + " -r " + server.url();
  const std::string script = program + " -q --pause 1h job && " + program + " job echo joined";
  CHECK(OnceJob(server).launch({"--note", "a b"}, script).run().out == "joined\n");
}

}  // namespace
}  // namespace redlock::test
