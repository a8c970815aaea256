// The recipe "Database jobs" with SQL files that were not written for it, or that fail.
#include <doctest/doctest.h>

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

TEST_CASE("a statement without its semicolon takes COMMIT as an alias, as the manual warns") {
  SKIP_UNLESS(full_size());
  const Kind kind = each_kind();
  SKIP_UNLESS(is_installed(kind));
  const DatabaseServer database(kind);
  database.execute("CREATE VIEW due AS SELECT 1 AS amount");
  const std::string insert = "INSERT INTO invoice SELECT * FROM due";

  check_silent_success(database, Hosts(database, with_key(database, insert + ";")));

  CHECK_EXIT(Hosts(database, with_key(database, insert)).host().run(), exit_with(0));
  CHECK(database.rows() == 0);
}

// Without these variables, a file that uses them would silently match no rows.
TEST_CASE("MariaDB: a file can use @job and @occurrence") {
  SKIP_UNLESS(full_size());
  SKIP_UNLESS(has_mariadb());
  const DatabaseServer database(Kind::mariadb);
  const std::string file =
      "INSERT INTO invoice SELECT 1 FROM DUAL WHERE @job = 'backup' AND @occurrence LIKE '%02:30';";

  check_silent_success(database, Hosts(database, with_key(database, file)));
}

// By default, the client continues after an error in a file that it reads with `source`.
TEST_CASE("MariaDB: a key in an included file prevents a repetition") {
  SKIP_UNLESS(full_size());
  SKIP_UNLESS(has_mariadb());
  const DatabaseServer database(Kind::mariadb);
  const TempDir dir;
  const SqlJob job = with_key(database);
  Hosts hosts(database, {job.script, "source " + dir.write("included.sql", job.file) + "\n"});
  database.finish_inserts();
  check_silent_success(database, hosts);

  hosts.lose_lock_data();
  check_refused_by_key(database, hosts.host().run());
  CHECK_SAFETY(database.rows() == 1);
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

/// The job's second statement fails. It is in another file, which the client reads with the command
/// `include`.
void check_failed_statement(const DatabaseServer& database, const std::string& include) {
  const TempDir dir;
  const std::string file = dir.write("included.sql", "DELETE FROM misspelled;\n");
  const Hosts hosts(database, with_key(database, kInsert + ";\n" + include + " " + file));
  check_failure_and_retry(database, hosts, hosts.host(), "misspelled");
}

TEST_CASE("PostgreSQL: a failed statement does not count as done") {
  SKIP_UNLESS(has_postgresql());
  check_failed_statement(DatabaseServer(Kind::postgresql), "\\i");
}

TEST_CASE("MariaDB: a failed statement does not count as done") {
  SKIP_UNLESS(has_mariadb());
  check_failed_statement(DatabaseServer(Kind::mariadb), "source");
}

TEST_CASE("MariaDB: a failed statement commits nothing even if the option file has force") {
  SKIP_UNLESS(full_size());
  SKIP_UNLESS(has_mariadb());
  const DatabaseServer database(Kind::mariadb);
  database.set_mariadb_client_option("force");
  const Hosts hosts(database, with_key(database, kInsert + ";\nDELETE FROM misspelled;"));

  check_failure_and_retry(database, hosts, hosts.host(), "misspelled");
}

TEST_CASE("after a failure behind the key's transaction, a retry does not do the rest") {
  SKIP_UNLESS(full_size());
  const Kind kind = each_kind();
  SKIP_UNLESS(is_installed(kind));
  const DatabaseServer database(kind);
  SqlJob job = with_key(database);
  job.file += "INSERT INTO report VALUES (1);\n";
  const Hosts hosts(database, job);
  database.finish_inserts();

  const ProcessResult failed = hosts.host().run();
  CHECK(failed.termination != exit_with(0));
  CHECK_MESSAGE(contains(failed.err, "report"), failed.err);

  database.execute("CREATE TABLE report (amount integer)");
  check_refused_by_key(database, hosts.host().run());
  CHECK(database.rows() == 1);
  CHECK(database.rows("report") == 0);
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

}  // namespace
}  // namespace redlock::test::database_jobs
