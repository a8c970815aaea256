// The recipe "Database jobs" with SQL files that fail, or that the key does not cover.
#include <doctest/doctest.h>
#include <signal.h>

#include <string>

#include "e2e/manual/database_job_hosts.h"
#include "e2e/manual/database_servers.h"
#include "support/manual/document.h"
#include "support/program/lock_run.h"
#include "support/runner/test_size.h"

namespace redlock::test::database_jobs {
namespace {

/// Starts a host, which must commit the key and one row, and give cron nothing to mail.
void check_silent_success(const DatabaseServer& database, const Hosts& hosts) {
  const ProcessResult result = hosts.host().run();
  CHECK_EXIT(result, exit_with(0));
  CHECK(result.out + result.err == "");
  CHECK(database.rows() == 1);
  CHECK(database.rows("job_run") == 1);
}

// --- existing files ------------------------------------------------------------------------------

/// man(1) indents every line of a code block.
SqlJob as_pasted_from_man(SqlJob job) {
  const std::string margin(11, ' ');
  job.script = margin + replace_all(job.script, "\n", "\n" + margin);
  return job;
}

TEST_CASE("the script works as it is pasted from man") {
  SKIP_UNLESS(full_size());
  const Kind kind = each_kind();
  SKIP_UNLESS(is_installed(kind));
  const DatabaseServer database(kind);
  const Hosts hosts(database, as_pasted_from_man(with_key(database)));
  database.finish_inserts();

  check_silent_success(database, hosts);
}

// --- failures ------------------------------------------------------------------------------------

/// Runs `attempt`, which must fail with a message that contains `cause`, and commit nothing. The
/// corrected job must then succeed for the same occurrence.
void check_failure_and_retry(const DatabaseServer& database, const Hosts& hosts,
                             const Launch& attempt, const std::string& cause) {
  database.finish_inserts();
  const ProcessResult failed = attempt.run();
  CHECK(failed.termination != exit_with(0));
  CHECK_MESSAGE(contains(failed.err, cause), failed.err);
  CHECK(database.rows() == 0);
  CHECK(database.rows("job_run") == 0);

  hosts.install(with_key(database));
  check_silent_success(database, hosts);
}

// By default, MariaDB's client continues after an error in a file that it reads with `source`.
TEST_CASE("a failed statement does not count as done, even in an included file") {
  const Kind kind = each_kind();
  SKIP_UNLESS(is_installed(kind));
  const DatabaseServer database(kind);
  const TempDir dir;
  const std::string include = (kind == Kind::postgresql ? "\\i " : "source ") +
                              dir.write("included.sql", "DELETE FROM misspelled;\n");
  const Hosts hosts(database, with_key(database, kInsert + ";\n" + include));

  check_failure_and_retry(database, hosts, hosts.host(), "misspelled");
}

TEST_CASE("MariaDB: a failed statement commits nothing even if the option file has force") {
  SKIP_UNLESS(full_size());
  SKIP_UNLESS(has_mariadb());
  const DatabaseServer database(Kind::mariadb);
  database.set_mariadb_client_option("force");
  const Hosts hosts(database, with_key(database, kInsert + ";\nDELETE FROM misspelled;"));

  check_failure_and_retry(database, hosts, hosts.host(), "misspelled");
}

// A plain COMMIT would be read as an alias, and the work be rolled back with status 0.
TEST_CASE("a missing semicolon before COMMIT WORK is an error") {
  SKIP_UNLESS(full_size());
  const Kind kind = each_kind();
  SKIP_UNLESS(is_installed(kind));
  const DatabaseServer database(kind);
  database.execute("CREATE VIEW due AS SELECT 1 AS amount");
  const Hosts hosts(database, with_key(database, "INSERT INTO invoice SELECT * FROM due"));

  check_failure_and_retry(database, hosts, hosts.host(), "syntax");
}

TEST_CASE("a job whose file is missing fails, and commits nothing") {
  SKIP_UNLESS(full_size());
  const Kind kind = each_kind();
  SKIP_UNLESS(is_installed(kind));
  const DatabaseServer database(kind);
  const Hosts hosts(database, with_key(database));

  CHECK_EXIT(hosts.shell("rm job.sql").run(), exit_with(0));
  check_failure_and_retry(database, hosts, hosts.host(), "job.sql");
}

// This error does not come from the server, so it does not abort the transaction.
TEST_CASE("PostgreSQL: a \\copy from a missing file commits nothing") {
  SKIP_UNLESS(full_size());
  SKIP_UNLESS(has_postgresql());
  const DatabaseServer database(Kind::postgresql);
  const Hosts hosts(database, with_key(database, kInsert + ";\n\\copy invoice FROM absent.csv"));

  check_failure_and_retry(database, hosts, hosts.host(), "absent.csv");
}

TEST_CASE("a run without an occurrence fails, and commits nothing") {
  SKIP_UNLESS(full_size());
  const Kind kind = each_kind();
  SKIP_UNLESS(is_installed(kind));
  const DatabaseServer database(kind);
  const Hosts hosts(database, with_key(database));

  check_failure_and_retry(database, hosts, hosts.shell("redlock-run backup ./job"),
                          "REDLOCK_OCCURRENCE");
}

TEST_CASE("PostgreSQL: psql reports a failed statement only after the conversion") {
  SKIP_UNLESS(full_size());
  SKIP_UNLESS(has_postgresql());
  const DatabaseServer database(Kind::postgresql);
  const Hosts hosts(database, {"", "DELETE FROM misspelled;"});
  const auto run_span = [&](const std::string& text) {
    const std::string span =
        code_span(kConvertPage, "Does status 0 mean that the work is done?", text);
    return hosts.shell(replace_all(span, "FILE", "job.sql")).run();
  };

  CHECK_EXIT(run_span("psql -f"), exit_with(0));
  CHECK_EXIT(run_span("ON_ERROR_STOP"), exit_with(3));
}

// --- files that the key does not cover -----------------------------------------------------------

void check_stop_while_staging(const DatabaseServer& database) {
  database.execute("CREATE TABLE staging (amount integer)");
  const Hosts hosts(database, {script_for(database),
                               "DELETE FROM staging;\nINSERT INTO staging SELECT slow();\n"
                               "INSERT INTO invoice SELECT * FROM staging;\n"});
  Run first = hosts.once_for().start();
  first.run_until([&] { return database.running_inserts().size() == 1; });
  Run waiter = hosts.once_for("-w 1h").start();

  first.signal(SIGTERM);
  CHECK_EXIT(first.wait(), killed_by(SIGTERM));
  CHECK_REFUSED(waiter.wait());

  // The stopped statement commits, so the rerun must wait for its session.
  database.finish_inserts();
  REQUIRE(wait_until([&] { return database.has_no_sessions(); }));
  CHECK(database.rows("staging") == 1);
  CHECK_EXIT(hosts.once_for("--attempts 2").run(), exit_with(0));
  CHECK_SAFETY(database.rows() == 1);
}

void check_failed_export(const DatabaseServer& database) {
  database.execute("CREATE TABLE total (amount integer)");
  const Hosts hosts(database, {script_for(database),
                               "DELETE FROM total;\nINSERT INTO total VALUES (1);\n"
                               "INSERT INTO report SELECT * FROM total;\n"});
  CHECK(contains(hosts.once_for().run().err, "report"));
  database.execute("CREATE TABLE report (amount integer)");

  CHECK_REFUSED(hosts.once_for().run());
  CHECK(database.rows("total") == 1);
  CHECK_EXIT(hosts.once_for("--attempts 2").run(), exit_with(0));
  CHECK(database.rows("total") == 1);
  CHECK(database.rows("report") == 1);
}

void check_logged_row_count(const DatabaseServer& database) {
  const std::string log =
      database.kind() == Kind::postgresql ? "\\echo :ROW_COUNT\n" : "SELECT ROW_COUNT();\n";
  const Hosts hosts(database,
                    {script_for(database), "INSERT INTO invoice VALUES (1), (2);\n" + log});

  const ProcessResult result = hosts.once_for().run();
  CHECK_EXIT(result, exit_with(0));
  CHECK_MESSAGE(result.out.ends_with("2\n"), result.out);
}

TEST_CASE("with one attempt, a file of several steps neither duplicates nor loses its results") {
  SKIP_UNLESS(full_size());
  const Kind kind = each_kind();
  SKIP_UNLESS(is_installed(kind));
  const DatabaseServer database(kind);

  check_stop_while_staging(database);
  check_failed_export(database);
  check_logged_row_count(database);
}

}  // namespace
}  // namespace redlock::test::database_jobs
