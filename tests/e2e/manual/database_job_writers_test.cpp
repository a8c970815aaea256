// The recipe "Database jobs" while an application writes to the same tables: a file with the key
// leaves the same data as without it, and a repetition writes nothing.
#include <doctest/doctest.h>

#include <string>
#include <vector>

#include "e2e/manual/database_job_hosts.h"
#include "e2e/manual/database_servers.h"
#include "support/manual/document.h"
#include "support/program/lock_run.h"
#include "support/runner/test_size.h"

namespace redlock::test::database_jobs::writers {
namespace {

/// A user's SQL file. Comments mark the places where the manual adds its lines.
struct UserFile {
  std::string sql;
  /// What the application executes during kSlowStep.
  std::string write;
  /// The error of a file that fails by itself, or empty.
  std::string conflict{};
};

const std::string kBeginHere = "-- begin\n";
const std::string kKeyHere = "-- key\n";
const std::string kCommitHere = "-- commit\n";

/// The first statement that must not be repeated, in a file without a transaction.
std::string first_write(const std::string& statement) {
  return kBeginHere + kKeyHere + statement + kCommitHere;
}

const std::string kSlowStep = "SELECT slow();\n";
const std::string kReport = "SELECT count(*) FROM orders;\n" + kSlowStep;
const std::string kCopyFinished =
    "INSERT INTO archive SELECT * FROM orders WHERE state = 'done';\n";
const std::string kDeleteFinished = "DELETE FROM orders WHERE state = 'done';\n";
const std::string kIncrement = "UPDATE total SET amount = amount + 1;\n";
const std::string kPaid = "id IN (SELECT order_id FROM payment)";

const std::string kPay = "INSERT INTO payment VALUES (2)";
const std::string kAddFinishedOrder = "INSERT INTO orders VALUES (4, 'done')";
const std::string kAddToTotal = "UPDATE total SET amount = amount + 10";

/// Starts the file's own transaction at an isolation level.
std::string begin_at(Kind kind, const std::string& level) {
  const std::string set = "SET TRANSACTION ISOLATION LEVEL " + level + ";\n";
  return kind == Kind::postgresql ? "BEGIN;\n" + set : set + "BEGIN;\n";
}

/// A snapshot of the whole file would hide the application's write from these.
std::vector<UserFile> files_without_transactions() {
  return {
      {kReport + first_write("UPDATE orders SET state = 'canceled' WHERE NOT " + kPaid + ";\n"),
       kPay},
      {kReport + first_write("DELETE FROM orders WHERE NOT " + kPaid + ";\n"), kPay},
      {kReport + first_write("INSERT INTO archive SELECT * FROM orders;\n") + "TRUNCATE orders;\n",
       kAddFinishedOrder},
      {kReport + "SELECT id FROM orders WHERE " + kPaid + " ORDER BY id;\n" +
           first_write("DELETE FROM orders WHERE " + kPaid + ";\n"),
       kPay},
      {kReport + first_write(kIncrement), kAddToTotal},
      {first_write(kIncrement) + kReport + kCopyFinished + kDeleteFinished, kAddFinishedOrder},
      {first_write("") + "CALL delete_paid();\n", kPay},
      // This one loses the new order by itself.
      {first_write(kCopyFinished) + kSlowStep + kDeleteFinished, kAddFinishedOrder},
  };
}

std::vector<UserFile> files_with_transactions(Kind kind) {
  const bool is_mariadb = kind == Kind::mariadb;
  const std::string archive = kCopyFinished + kSlowStep + kDeleteFinished + "COMMIT;\n";
  const std::string update = kReport + kIncrement + "COMMIT;\n";
  const std::string snapshots = is_mariadb ? "SET innodb_snapshot_isolation = ON;\n" : "";

  return {
      {"BEGIN;\n" + kKeyHere + archive, kAddFinishedOrder},
      {begin_at(kind, "REPEATABLE READ") + kKeyHere + archive, kAddFinishedOrder},
      {begin_at(kind, "SERIALIZABLE") + kKeyHere + archive, kAddFinishedOrder},
      {begin_at(kind, "READ COMMITTED") + kKeyHere + update, kAddToTotal},
      {snapshots + begin_at(kind, "REPEATABLE READ") + kKeyHere + update, kAddToTotal,
       is_mariadb ? "ERROR 1020" : "could not serialize access"},
      {"BEGIN;\n" + kReport + "COMMIT;\nBEGIN;\n" + kKeyHere + kCopyFinished + kDeleteFinished +
           "COMMIT;\n",
       kAddFinishedOrder},
  };
}

/// The application waits until this file has ended.
UserFile file_with_table_lock(Kind kind) {
  const std::string rest = kSlowStep + kDeleteFinished;
  if (kind == Kind::postgresql) {
    return {"BEGIN;\nLOCK TABLE orders IN EXCLUSIVE MODE;\n" + kKeyHere + kCopyFinished + rest +
                "COMMIT;\n",
            kAddFinishedOrder};
  }
  return {"LOCK TABLES orders WRITE, archive WRITE;\n" + first_write(kCopyFinished) + rest +
              "UNLOCK TABLES;\n",
          kAddFinishedOrder};
}

/// Follows the manual.
std::string add_key(const DatabaseServer& database, std::string sql) {
  KeyTransaction transaction(database);
  if (contains(sql, "LOCK TABLES orders")) {
    const auto advice = [](const std::string& text) {
      return code_span(kLimitsPage, "Database jobs", text);
    };
    sql = replace_all(sql, "LOCK TABLES ", "LOCK TABLES " + advice("WRITE") + ", ");
    transaction.begin = advice("autocommit = 0") + ";\n";
    transaction.commit = advice("autocommit = 1") + ";\n";
  }

  sql = replace_all(sql, kBeginHere, transaction.begin);
  sql = replace_all(sql, kKeyHere, transaction.key);
  return replace_all(sql, kCommitHere, transaction.commit);
}

/// Statements that each set the server's defaults.
std::vector<std::string> server_defaults(Kind kind) {
  if (kind == Kind::postgresql) {
    const std::string set = "ALTER ROLE app SET default_transaction_isolation = ";
    return {set + "'read committed'", set + "'repeatable read'"};
  }

  // Snapshot isolation is the default since MariaDB 11.6.2.
  const std::string set = "SET GLOBAL innodb_snapshot_isolation = ";
  return {set + "OFF", set + "ON", "SET GLOBAL TRANSACTION ISOLATION LEVEL READ COMMITTED"};
}

/// A server with three orders, of which the first is finished and paid, and a total of 0.
class Shop {
 public:
  explicit Shop(Kind kind) : database(kind) {
    // The archive has no key, so that it would accept a second copy.
    database.execute(
        "CREATE TABLE orders (id integer PRIMARY KEY, state varchar(8)); "
        "CREATE TABLE archive (id integer, state varchar(8)); "
        "CREATE TABLE payment (order_id integer PRIMARY KEY); "
        "CREATE TABLE total (amount integer)");

    // Neither procedure is meant to be one transaction.
    const std::string paid = " FROM orders WHERE " + kPaid + ";";
    database.execute(kind == Kind::postgresql
                         ? "CREATE PROCEDURE delete_paid() LANGUAGE plpgsql AS $$ BEGIN "
                           "PERFORM slow(); COMMIT; DELETE" +
                               paid + " END $$"
                         : "CREATE PROCEDURE delete_paid() BEGIN " + kReport + "SELECT id" + paid +
                               " DELETE" + paid + " END");
  }

  /// DELETE would leave records that InnoDB locks until it purges them, at an unknown time.
  void restore_rows() const {
    database.execute(
        "TRUNCATE orders; TRUNCATE archive; TRUNCATE payment; TRUNCATE total; "
        "INSERT INTO orders VALUES (1, 'done'), (2, 'open'), (3, 'open'); "
        "INSERT INTO payment VALUES (1); INSERT INTO total VALUES (0)");
  }

  std::string data() const {
    return database.execute(
        "SELECT concat('order ', id, ' ', state) FROM orders UNION ALL "
        "SELECT concat('archived ', id, ' ', state) FROM archive UNION ALL "
        "SELECT concat('payment ', order_id) FROM payment UNION ALL "
        "SELECT concat('total ', amount) FROM total ORDER BY 1");
  }

  /// Restores the rows, and runs `job` while the application executes the write of `file`.
  ProcessResult run(const Launch& job, const UserFile& file) const {
    database.reset();
    restore_rows();

    Run attempt = job.start();
    attempt.run_until([this] { return database.running_inserts().size() == 1; });
    Run application = database.start_session(file.write);
    database.finish_inserts();

    CHECK_EXIT(application.wait(), exit_with(0));
    const ProcessResult result = attempt.wait();
    CHECK_MESSAGE(contains(result.err, file.conflict), result.err);
    CHECK_MESSAGE(result.err.empty() == file.conflict.empty(), result.err);
    return result;
  }

  const DatabaseServer database;
};

void check_same_data_and_no_repetition(const Shop& shop, const UserFile& file) {
  const DatabaseServer& database = shop.database;
  Hosts hosts(database, {"", file.sql});
  const std::string client = database.kind() == Kind::postgresql ? "psql -q" : "mariadb";
  const ProcessResult alone = shop.run(hosts.shell(client + " < job.sql"), file);
  const std::string data_without_key = shop.data();

  // The output counts too, because a file can export the rows that it deletes.
  hosts.install({script_for(database), add_key(database, file.sql)});
  const ProcessResult keyed = shop.run(hosts.host(), file);
  CHECK_SAFETY(shop.data() == data_without_key);
  CHECK_SAFETY(keyed.out == alone.out);

  if (!file.conflict.empty()) {
    CHECK(keyed.termination != exit_with(0));
    CHECK(database.rows("job_run") == 0);
    return;
  }
  CHECK_EXIT(keyed, exit_with(0));

  // With the original rows, the file has work to do again.
  shop.restore_rows();
  const std::string original_data = shop.data();
  hosts.lose_lock_data();
  check_refused_by_key(database, hosts.host().run());
  CHECK_SAFETY(shop.data() == original_data);
}

TEST_CASE(
    "beside a writer, a file with the key leaves the same data as without it, and only once") {
  const Kind kind = each_kind();
  SKIP_UNLESS(is_installed(kind));
  const Shop shop(kind);
  std::vector<UserFile> files = files_without_transactions();
  files.append_range(files_with_transactions(kind));
  files.push_back(file_with_table_lock(kind));

  for (const std::string& defaults : all_or_sample(server_defaults(kind), 1)) {
    shop.database.execute(defaults);
    for (const UserFile& file : files) {
      INFO(defaults, "\n", file.sql, "application: ", file.write);
      check_same_data_and_no_repetition(shop, file);
    }
  }
}

}  // namespace
}  // namespace redlock::test::database_jobs::writers
