// The recipe "Database jobs" while an application writes to the same tables: a file with the key
// leaves the same data as one run without it, even if it is stopped or repeated.
#include <doctest/doctest.h>
#include <signal.h>

#include <cstddef>
#include <string>
#include <vector>

#include "e2e/manual/database_job_hosts.h"
#include "e2e/manual/database_servers.h"
#include "support/manual/document.h"
#include "support/program/lock_run.h"
#include "support/runner/test_size.h"

namespace redlock::test::database_jobs::writers {
namespace {

/// A user's SQL file: one statement, or a transaction in which kKeyHere marks the place of the key.
struct UserFile {
  std::string sql;
  /// What the application executes while the file is in slow().
  std::string write;
  /// The error of a file that fails by itself, or empty.
  std::string conflict{};
};

const std::string kKeyHere = "-- key\n";
const std::string kSlowStep = "SELECT slow();\n";
const std::string kReport = "SELECT count(*) FROM orders;\n" + kSlowStep;
const std::string kCopyFinished =
    "INSERT INTO archive SELECT * FROM orders WHERE state = 'done';\n";
const std::string kDeleteFinished = "DELETE FROM orders WHERE state = 'done';\n";
const std::string kIncrement = "UPDATE total SET amount = amount + 1;\n";

const std::string kPay = "INSERT INTO payment VALUES (2)";
const std::string kAddFinishedOrder = "INSERT INTO orders VALUES (4, 'done')";
const std::string kAddToTotal = "UPDATE total SET amount = amount + 10";

/// Starts the file's own transaction at an isolation level.
std::string begin_at(Kind kind, const std::string& level) {
  const std::string set = "SET TRANSACTION ISOLATION LEVEL " + level + ";\n";
  return kind == Kind::postgresql ? "BEGIN;\n" + set : set + "BEGIN;\n";
}

std::vector<UserFile> files_of_one_statement() {
  const std::string unpaid = " WHERE slow() = 1 AND id NOT IN (SELECT order_id FROM payment);";
  return {
      {"INSERT INTO archive SELECT * FROM orders" + unpaid, kPay},
      {"UPDATE orders SET state = 'canceled'" + unpaid, kPay},
      {"DELETE FROM orders" + unpaid, kPay},
  };
}

std::vector<UserFile> files_with_a_transaction(Kind kind) {
  const bool is_mariadb = kind == Kind::mariadb;
  const std::string archive = kCopyFinished + kSlowStep + kDeleteFinished + "COMMIT;\n";
  const std::string update = kReport + kIncrement + "COMMIT;\n";
  const std::string snapshots = is_mariadb ? "SET innodb_snapshot_isolation = ON;\n" : "";

  std::vector<UserFile> files{
      {"BEGIN;\n" + kKeyHere + archive, kAddFinishedOrder},
      {begin_at(kind, "REPEATABLE READ") + kKeyHere + archive, kAddFinishedOrder},
      {begin_at(kind, "SERIALIZABLE") + kKeyHere + archive, kAddFinishedOrder},
      {begin_at(kind, "READ COMMITTED") + kKeyHere + update, kAddToTotal},
      {snapshots + begin_at(kind, "REPEATABLE READ") + kKeyHere + update, kAddToTotal,
       is_mariadb ? "ERROR 1020" : "could not serialize access"},
  };
  if (!is_mariadb) {
    files.push_back(
        {"BEGIN;\nLOCK TABLE orders IN EXCLUSIVE MODE;\n" + kKeyHere + archive, kAddFinishedOrder});
  }
  return files;
}

/// Follows the manual.
std::string add_key(const DatabaseServer& database, const std::string& sql) {
  if (!contains(sql, kKeyHere)) return with_key(database, sql).file;

  const std::string example = with_key(database).file;
  const std::size_t second_line = example.find('\n') + 1;
  return replace_all(sql, kKeyHere,
                     example.substr(second_line, example.find(kInsert) - second_line));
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

/// Stops an attempt in slow(). The retry and the application start before that statement ends.
ProcessResult retry_after_stop(const DatabaseServer& database, const Hosts& hosts) {
  Run first = hosts.host().start();
  std::vector<std::string> stopped;
  first.run_until([&] { return !(stopped = database.running_inserts()).empty(); });
  first.signal(SIGTERM);
  CHECK_EXIT(first.wait(), killed_by(SIGTERM));

  Run retry = hosts.host().start();
  REQUIRE(wait_until([&] {
    const std::vector<std::string> running = database.running_inserts();
    return retry.ended() || database.has_lock_wait() || (!running.empty() && running != stopped);
  }));
  Run application = database.start_session(kAddToTotal);
  database.finish_inserts();

  CHECK_EXIT(application.wait(), exit_with(0));
  const ProcessResult result = retry.wait();
  REQUIRE(wait_until([&] { return database.has_no_sessions(); }));
  return result;
}

void check_stop_at_each_statement(const Shop& shop, const std::string& sql) {
  const DatabaseServer& database = shop.database;
  shop.restore_rows();
  database.execute(sql);
  database.execute(kAddToTotal);
  const std::string data_of_one_run = shop.data();

  const std::string file = add_key(database, sql);
  std::vector<std::string> beginnings;
  std::string done;
  for (const std::string& line : lines_of(file)) {
    done += line + "\n";
    if (line.ends_with(';')) beginnings.push_back(done);
  }

  for (const std::string& before : all_or_sample(beginnings, 2)) {
    INFO("stopped after:\n", before);
    const Hosts hosts(database,
                      {script_for(database), before + kSlowStep + file.substr(before.size())});
    shop.restore_rows();

    const ProcessResult retry = retry_after_stop(database, hosts);
    CHECK_SAFETY(shop.data() == data_of_one_run);
    if (contains(before, "COMMIT")) {
      check_refused_by_key(database, retry);
    } else {
      CHECK_EXIT(retry, exit_with(0));
    }
  }
}

TEST_CASE("beside a writer and after a stop, a file with the key leaves the data of one run") {
  const Kind kind = each_kind();
  SKIP_UNLESS(is_installed(kind));
  const Shop shop(kind);

  check_stop_at_each_statement(shop, "UPDATE total SET amount = amount + 1;");
  check_stop_at_each_statement(shop, "BEGIN;\n" + kKeyHere + "DELETE FROM archive;\n" +
                                         kCopyFinished + kIncrement + "COMMIT;\n");

  std::vector<UserFile> files = files_of_one_statement();
  files.append_range(files_with_a_transaction(kind));
  for (const std::string& defaults : all_or_sample(server_defaults(kind), 1)) {
    shop.database.execute(defaults);
    for (const UserFile& file : files) {
      INFO(defaults, "\n", file.sql, "\napplication: ", file.write);
      check_same_data_and_no_repetition(shop, file);
    }
  }
}

// With these settings, a row for an empty table starts a bulk insert. A duplicate then rolls back
// the whole transaction, even if it is ignored.
TEST_CASE("MariaDB: the first key does not make an import without checks lose rows") {
  SKIP_UNLESS(has_mariadb());
  const Shop shop(Kind::mariadb);
  const DatabaseServer& database = shop.database;
  const std::string import =
      "SET unique_checks = 0, foreign_key_checks = 0;\nBEGIN;\n" + kKeyHere +
      "INSERT IGNORE INTO orders VALUES (4, 'open'), (1, 'open'), (5, 'open');\nCOMMIT;\n";
  const Hosts hosts(database, {script_for(database), add_key(database, import)});
  shop.restore_rows();

  CHECK_EXIT(hosts.host().run(), exit_with(0));
  CHECK_SAFETY(database.execute("SELECT id FROM orders ORDER BY id") == "1\n2\n3\n4\n5\n");
  CHECK_SAFETY(database.rows("job_run") == 1);
}

}  // namespace
}  // namespace redlock::test::database_jobs::writers
