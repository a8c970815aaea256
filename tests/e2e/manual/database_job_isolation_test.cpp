// The recipe "Database jobs" while an application writes to the same tables: a file gives the right
// result, or fails and rolls back, whatever the server's defaults are.
#include <doctest/doctest.h>

#include <string>
#include <vector>

#include "e2e/manual/database_job_hosts.h"
#include "e2e/manual/database_servers.h"
#include "support/manual/document.h"
#include "support/program/lock_run.h"
#include "support/runner/test_size.h"

namespace redlock::test::database_jobs::isolation {
namespace {

// The application writes during the slow step of each file.
const std::string kSlowStep = kInsert + ";\n";
const std::string kAddFinishedOrder = "INSERT INTO orders VALUES (3, 'done')";
const std::string kAddToTotal = "UPDATE total SET amount = amount + 10";

const std::string kDeleteFinished = "DELETE FROM orders WHERE state = 'done';\n";
const std::string kArchiveFile =
    "INSERT INTO archive SELECT * FROM orders WHERE state = 'done';\n" + kSlowStep +
    kDeleteFinished;
const std::string kExportFile = "SELECT count(*) FROM archive;\n" + kSlowStep +
                                "SELECT concat('order ', id) FROM orders WHERE state = 'done';\n" +
                                kDeleteFinished;
const std::string kReadAndUpdateFile =
    "SELECT amount FROM total;\n" + kSlowStep + "UPDATE total SET amount = amount + 1;\n";

/// A server with two orders, of which the first is finished, and a total of 0.
class Shop {
 public:
  explicit Shop(Kind kind) : database(kind) {
    database.execute("CREATE TABLE orders (id integer PRIMARY KEY, state varchar(8))");
    database.execute("CREATE TABLE archive (id integer PRIMARY KEY, state varchar(8))");
    database.execute("CREATE TABLE total (state varchar(8) PRIMARY KEY, amount integer)");
  }

  bool is_mariadb() const { return database.kind() == Kind::mariadb; }

  /// Statements that each set the server's defaults.
  std::vector<std::string> defaults() const {
    if (!is_mariadb()) {
      const std::string set = "ALTER ROLE app SET default_transaction_isolation = ";
      return {set + "'read committed'", set + "'repeatable read'"};
    }

    std::vector<std::string> statements;
    for (const std::string level : {"READ COMMITTED", "REPEATABLE READ"}) {
      for (const char* snapshots : {"OFF", "ON"}) {
        statements.push_back("SET GLOBAL TRANSACTION ISOLATION LEVEL " + level +
                             "; SET GLOBAL innodb_snapshot_isolation = " + snapshots);
      }
    }
    return statements;
  }

  /// Restores the rows, and runs `job` while the application executes `write`, which must succeed.
  ProcessResult run(const SqlJob& job, const std::string& write) const {
    database.execute(
        "TRUNCATE orders; TRUNCATE archive; TRUNCATE total; "
        "INSERT INTO orders VALUES (1, 'done'), (2, 'open'); INSERT INTO total VALUES ('done', 0)");
    const Hosts hosts(database, job);

    Run attempt = hosts.start_first_attempt();
    Run application = database.start_session(write);
    database.finish_inserts();

    CHECK_EXIT(application.wait(), exit_with(0));
    return attempt.wait();
  }

  /// The IDs in `table`, as in "1 2 ".
  std::string ids(const std::string& table) const {
    return replace_all(database.execute("SELECT id FROM " + table + " ORDER BY id"), "\n", " ");
  }
  std::string total() const { return database.execute("SELECT amount FROM total"); }

  void check_committed(const ProcessResult& result) const {
    CHECK_EXIT(result, exit_with(0));
    CHECK(database.rows("job_run") == 1);
  }

  void check_rolled_back(const ProcessResult& result) const {
    CHECK(result.termination != exit_with(0));
    CHECK_MESSAGE(contains(result.err, is_mariadb() ? "ERROR 1020" : "could not serialize access"),
                  result.err);
    CHECK(database.rows("job_run") == 0);
    CHECK(database.rows() == 0);
  }

  const DatabaseServer database;
};

TEST_CASE("a file that archives rows and then deletes them keeps a row that is added meanwhile") {
  const Kind kind = each_kind();
  SKIP_UNLESS(is_installed(kind));
  const Shop shop(kind);
  // This has no effect on a transaction that has begun.
  const std::string own_level =
      shop.is_mariadb()
          ? "SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ;\n"
          : "SET SESSION CHARACTERISTICS AS TRANSACTION ISOLATION LEVEL REPEATABLE READ;\n";

  // MariaDB commits before this, and the rest of the file must be one transaction too.
  const std::string definition = "CREATE TABLE IF NOT EXISTS archive (id integer);\n";

  for (const std::string& defaults : shop.defaults()) {
    shop.database.execute(defaults);
    for (const std::string& file :
         {kArchiveFile, own_level + kArchiveFile, definition + kArchiveFile}) {
      INFO(defaults, "\n", file);
      shop.check_committed(shop.run(with_key(shop.database, file), kAddFinishedOrder));
      CHECK_SAFETY(shop.ids("orders") == "2 3 ");
      CHECK(shop.ids("archive") == "1 ");
    }
  }
}

TEST_CASE("a file that exports rows after an earlier read deletes none that it has not exported") {
  const Kind kind = each_kind();
  SKIP_UNLESS(is_installed(kind));
  const Shop shop(kind);

  for (const std::string& defaults : shop.defaults()) {
    INFO(defaults);
    shop.database.execute(defaults);
    const ProcessResult result = shop.run(with_key(shop.database, kExportFile), kAddFinishedOrder);

    // Only MariaDB's DELETE sees rows that are not in the snapshot.
    if (shop.is_mariadb()) {
      shop.check_rolled_back(result);
      CHECK_SAFETY(shop.ids("orders") == "1 2 3 ");
    } else {
      shop.check_committed(result);
      CHECK(contains(result.out, "order 1"));
      CHECK_SAFETY(shop.ids("orders") == "2 3 ");
    }
  }
}

TEST_CASE("an upsert does not overwrite a change that is made meanwhile") {
  const Kind kind = each_kind();
  SKIP_UNLESS(is_installed(kind));
  const Shop shop(kind);
  const std::string file =
      kSlowStep + "INSERT INTO total SELECT state, 1 FROM orders WHERE state = 'done' " +
      (shop.is_mariadb() ? "ON DUPLICATE KEY UPDATE" : "ON CONFLICT (state) DO UPDATE SET") +
      " amount = total.amount + 1;\n";

  for (const std::string& defaults : shop.defaults()) {
    INFO(defaults);
    shop.database.execute(defaults);
    const ProcessResult result = shop.run(with_key(shop.database, file), kAddToTotal);

    // Only PostgreSQL takes the snapshot without a plain SELECT.
    if (shop.is_mariadb()) {
      shop.check_committed(result);
      CHECK(shop.total() == "11\n");
    } else {
      shop.check_rolled_back(result);
      CHECK(shop.total() == "10\n");
    }
  }
}

// --- the manual's advice for conflicts -----------------------------------------------------------

std::string advice(const std::string& text) {
  return code_span(kLimitsPage, "Database jobs", text);
}

/// Puts the advised lock of `table` in place of the comment in the file for PostgreSQL.
SqlJob with_lock(SqlJob job, const std::string& table) {
  const std::string lock = replace_all(advice("LOCK"), "orders", table);
  job.file = replace_all(job.file, line_in(job.file, "-- Move"), lock);
  return job;
}

TEST_CASE("a file cannot update a row that has changed since it was read, unless it locks it") {
  SKIP_UNLESS(full_size());
  const Kind kind = each_kind();
  SKIP_UNLESS(is_installed(kind));
  const Shop shop(kind);
  SqlJob job = with_key(shop.database, kReadAndUpdateFile);

  shop.check_rolled_back(shop.run(job, kAddToTotal));
  CHECK(shop.total() == "10\n");

  if (shop.is_mariadb()) {
    job.file = replace_all(job.file, "FROM total", "FROM total " + advice("FOR UPDATE"));
  } else {
    job = with_lock(job, "total");
  }
  shop.check_committed(shop.run(job, kAddToTotal));
  CHECK(shop.total() == "11\n");
}

TEST_CASE("PostgreSQL: with READ COMMITTED, a file can update a changed row") {
  SKIP_UNLESS(full_size());
  SKIP_UNLESS(has_postgresql());
  const Shop shop(Kind::postgresql);
  SqlJob job = with_key(shop.database, kReadAndUpdateFile);
  job.file = replace_all(job.file, "SERIALIZABLE", advice("COMMITTED"));

  shop.check_committed(shop.run(job, kAddToTotal));
  CHECK(shop.total() == "11\n");
}

TEST_CASE("PostgreSQL: with the advised lock, a file that copies and truncates loses no row") {
  SKIP_UNLESS(full_size());
  SKIP_UNLESS(has_postgresql());
  const Shop shop(Kind::postgresql);
  const std::string file = kSlowStep + "INSERT INTO archive SELECT * FROM orders; TRUNCATE orders;";

  shop.check_committed(
      shop.run(with_lock(with_key(shop.database, file), "orders"), kAddFinishedOrder));
  CHECK_SAFETY(shop.ids("archive") + shop.ids("orders") == "1 2 3 ");
}

TEST_CASE("MariaDB: with SERIALIZABLE, a DELETE with a subquery sees the rows that were exported") {
  SKIP_UNLESS(full_size());
  SKIP_UNLESS(has_mariadb());
  const Shop shop(Kind::mariadb);
  shop.database.execute("CREATE TABLE shipment (id serial, order_id integer, KEY (order_id))");
  shop.database.execute("INSERT INTO shipment (order_id) VALUES (1)");
  const std::string shipped = " FROM orders WHERE id IN (SELECT order_id FROM shipment);\n";
  SqlJob job = with_key(shop.database, "SELECT id" + shipped + kSlowStep + "DELETE" + shipped);
  job.script = replace_all(job.script, advice("REPEATABLE"), advice("SERIALIZABLE"));

  const ProcessResult result = shop.run(job, "INSERT INTO shipment (order_id) VALUES (2)");
  shop.check_committed(result);
  CHECK(result.out == "id\n1\n");
  CHECK_SAFETY(shop.ids("orders") == "2 ");
}

TEST_CASE("MariaDB: the script for a server without snapshot isolation loses no row") {
  SKIP_UNLESS(full_size());
  SKIP_UNLESS(has_mariadb());
  const Shop shop(Kind::mariadb);
  shop.database.execute("SET GLOBAL innodb_snapshot_isolation = OFF");
  const auto for_old_server = [&shop](const std::string& file) {
    SqlJob job = with_key(shop.database, file);
    job.script = replace_all(job.script, line_in(job.script, advice("snapshot_isolation")), "");
    job.script = replace_all(job.script, advice("REPEATABLE"), advice("SERIALIZABLE"));
    return job;
  };

  shop.check_committed(shop.run(for_old_server(kArchiveFile), kAddFinishedOrder));
  CHECK_SAFETY(shop.ids("orders") == "2 3 ");

  const ProcessResult exported = shop.run(for_old_server(kExportFile), kAddFinishedOrder);
  shop.check_committed(exported);
  CHECK(shop.ids("orders") == "2 ");
  CHECK_SAFETY(contains(exported.out, "order 1\norder 3\n"));
}

}  // namespace
}  // namespace redlock::test::database_jobs::isolation
