// The README's line for a migration, on three hosts and a real PostgreSQL server. A migration that
// fails or is stopped has run once, and the advice of the other hosts completes the deployment.
#include <doctest/doctest.h>
#include <signal.h>

#include <array>
#include <cstddef>
#include <string>
#include <utility>

#include "e2e/manual/database_job_hosts.h"
#include "e2e/manual/database_servers.h"
#include "support/manual/document.h"
#include "support/processes/terminal.h"
#include "support/program/lock_run.h"

namespace redlock::test::database_jobs::migration {
namespace {

const std::string kToCents = "UPDATE price SET amount = amount * 100 WHERE slow() = 1;\n";
const std::string kSecondStep = "ALTER TABLE stock ADD note text;\n";

/// A price of 5, and hosts whose ./migrate executes `sql`.
struct Deployment {
  explicit Deployment(const std::string& sql)
      : hosts(database, {"#!/bin/sh\nexec psql -Xq -v ON_ERROR_STOP=1 -f job.sql\n", sql}) {
    database.execute("CREATE TABLE price AS SELECT 5 AS amount");
    CHECK_EXIT(hosts.shell("ln -s job migrate").run(), exit_with(0));
  }

  Launch host(const std::string& options = "") const {
    const std::string line = code_span(kReadme, "Usage", "--once-for");
    return hosts.shell(replace_all(line, "redlock-run ", "exec redlock-run " + options + " "))
        .env("VERSION", "1.4");
  }

  /// Returns once the first host executes its UPDATE, and the others wait for the lock.
  std::array<Run, 3> start_hosts() const {
    Run first = host().start();
    first.run_until([this] { return database.running_inserts().size() == 1; });

    std::array runs{std::move(first), host().start(), host().start()};
    const Launch status = hosts.shell("redlock-run --status migrate --json");
    REQUIRE(wait_until([&] { return contains(status.run().out, R"("waiting":2)"); }));
    return runs;
  }

  /// Checks that no host needs to migrate any more, and that the price was converted once.
  void check_complete() const {
    CHECK_EXIT(host().run(), exit_with(0));
    CHECK_SAFETY(price() == 500);
  }

  int price() const { return std::stoi(database.execute("SELECT amount FROM price")); }

  const DatabaseServer database{Kind::postgresql};
  const Hosts hosts;
};

/// Checks that the hosts that have waited are refused with advice, and returns their message.
std::string refusal_of(std::array<Run, 3>& runs) {
  for (const std::size_t waiter : {1U, 2U}) {
    const ProcessResult& result = runs[waiter].wait();
    CHECK_REFUSED(result);
    CHECK_MESSAGE(contains(result.err, "; check how much of its work was done; "), result.err);
  }
  return runs[1].err();
}

/// The text of `message` from `option` to the next comma or the end of the line.
std::string advised(const std::string& message, const std::string& option) {
  const std::size_t start = message.find(option);
  REQUIRE_MESSAGE(start != std::string::npos, message);
  return message.substr(start, message.find_first_of(",\n", start) - start);
}

TEST_CASE("a migration that fails halfway has run once, and each advice lets it finish") {
  SKIP_UNLESS(has_postgresql());
  const Deployment deployment(kToCents + kSecondStep);
  std::array runs = deployment.start_hosts();

  deployment.database.finish_inserts();
  CHECK_EXIT(runs[0].wait(), exit_with(3));
  const std::string message = refusal_of(runs);
  CHECK_REFUSED(deployment.host().run());
  CHECK_SAFETY(deployment.price() == 500);

  // A person undoes the first step, and removes the cause.
  deployment.database.execute("UPDATE price SET amount = 5; CREATE TABLE stock ()");
  SUBCASE("--attempts") {
    CHECK_EXIT(deployment.host(advised(message, "--attempts")).run(), exit_with(0));
  }
  SUBCASE("--forget") {
    const Terminal terminal;
    terminal.type("y\n");
    Launch forget = deployment.hosts.shell("exec redlock-run " + advised(message, "--forget"));
    CHECK_EXIT(forget.on_terminal(terminal.path()).run(), exit_with(0));
    CHECK_EXIT(deployment.host().run(), exit_with(0));
  }
  deployment.check_complete();
}

TEST_CASE("a migration that commits after it was stopped has run once, and can be recorded") {
  SKIP_UNLESS(has_postgresql());
  const Deployment deployment(kToCents);
  std::array runs = deployment.start_hosts();

  runs[0].signal(SIGTERM);
  CHECK_EXIT(runs[0].wait(), killed_by(SIGTERM));
  CHECK(contains(refusal_of(runs), "was terminated by SIGTERM"));

  deployment.database.finish_inserts();
  REQUIRE(wait_until([&] { return deployment.database.has_no_sessions(); }));
  CHECK_SAFETY(deployment.price() == 500);

  const std::string record = code_span(kRecipesPage, "Database migration", "-- true");
  CHECK_EXIT(deployment.hosts.shell(record).run(), exit_with(0));
  deployment.check_complete();
}

}  // namespace
}  // namespace redlock::test::database_jobs::migration
