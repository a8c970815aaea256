// Temporary PostgreSQL and MariaDB servers, with a statement that runs until the test lets it end.
#pragma once

#include <doctest/doctest.h>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <signal.h>
#include <unistd.h>

#include <cstddef>
#include <filesystem>
#include <optional>
#include <string>
#include <vector>

#include "support/base/temp_dir.h"
#include "support/base/text.h"
#include "support/network/network.h"
#include "support/processes/launch.h"
#include "support/processes/unprivileged.h"
#include "support/runner/requirements.h"

namespace redlock::test {

/// The directory of the newest installed PostgreSQL server, with a final slash; empty if none is.
inline std::string postgresql_programs() {
  const std::vector<std::string> found =
      lines_of(Launch({"sh", "-c", "ls -v /usr/lib/postgresql/*/bin/initdb"}).run().out);
  return found.empty() ? "" : replace_all(found.back(), "initdb", "");
}

inline Requirement has_postgresql() {
  return {!postgresql_programs().empty(), "the package postgresql"};
}

inline Requirement has_mariadb() {
  const Requirement server = has_program("mariadbd", "mariadb-server-core");
  return server.met ? has_program("mariadb", "mariadb-client-core") : server;
}

inline Requirement has_pgbouncer() {
  return has_program("pgbouncer", "pgbouncer");
}

/// A server that listens on a socket in a private directory. The constructor waits until it is
/// ready. It and the queries fail the test if the server reports an error.
class DatabaseServer {
 public:
  enum class Kind { postgresql, mariadb };

  /// Inserts one row, and does not return before finish_inserts().
  static constexpr const char* kSlowInsert = "INSERT INTO invoice SELECT slow()";

  /// With a `network`, which requires privileges and must outlive this object, the server also
  /// listens on TCP as its server 0.
  explicit DatabaseServer(Kind kind, const Network* network = nullptr)
      : kind_(kind), network_(network) {
    std::filesystem::create_directory(dir_.file("bin"));
    if (is_root().met)
      REQUIRE(::chown(dir_.path().c_str(), Unprivileged::kUser, Unprivileged::kUser) == 0);

    if (kind == Kind::postgresql) {
      start_postgresql();
    } else {
      start_mariadb();
    }
    execute("CREATE TABLE invoice (amount integer)");
  }
  DatabaseServer(const DatabaseServer&) = delete;
  DatabaseServer& operator=(const DatabaseServer&) = delete;

  /// After SIGKILL, PostgreSQL would leave a shared memory segment behind.
  ~DatabaseServer() {
    if (kind_ != Kind::postgresql || !server_ || server_->ended()) return;
    server_->signal(SIGQUIT);
    (void)wait_until([this] { return server_->ended(); });
  }

  /// Has the client, psql or mariadb, as a script that connects to this server and ignores the
  /// machine's configuration.
  std::string client_directory() const { return dir_.file("bin"); }

  /// From now on, that client runs on this host of the network, and connects over TCP: to PgBouncer
  /// if it has been started.
  void move_client_to(std::size_t host) const {
    write_script(
        "bin/" + client_name_,
        fmt::format("{} {} --host={} {}", fmt::join(network_->on_host(host), " "), client_command_,
                    Network::address(0), pgbouncer_ ? "--port=6432" : ""));
  }

  /// Starts PgBouncer in transaction mode, with the additional lines `settings`, and waits until it
  /// is ready. Requires PostgreSQL and a network.
  void start_pgbouncer(const std::string& settings) {
    // As for PostgreSQL, the keepalive interval is scaled down.
    dir_.write("pgbouncer.ini", fmt::format(R"(
[databases]
postgres = host={0} user=app
[pgbouncer]
listen_addr = {0}
listen_port = 6432
unix_socket_dir = {1}
auth_type = any
pool_mode = transaction
tcp_keepintvl = 1
{2})",
                                            Network::address(0), dir_.path(), settings));
    start(pgbouncer_, as_owner({path_of("pgbouncer"), "pgbouncer.ini"}),
          client("SELECT 1").args({"--port=6432"}));
  }

  /// Puts `option` into the MariaDB client's option file, which takes the place of ~/.my.cnf.
  void set_mariadb_client_option(const std::string& option) const {
    dir_.write("my.cnf", "[mysql]\n" + option + "\n");
  }

  /// Returns the values of the result, without headings.
  std::string execute(const std::string& sql) const {
    const ProcessResult result = client(sql).run();
    REQUIRE_MESSAGE(result.termination == exit_with(0), sql, ": ", result.err);
    return result.out;
  }

  /// Starts `sql` in another session, and returns once that has ended or waits for a lock.
  Run start_session(const std::string& sql) const {
    const bool is_mariadb = kind_ == Kind::mariadb;
    Run session = client((is_mariadb ? "SET innodb_lock_wait_timeout = 600; " : "") + sql).start();
    REQUIRE(wait_until([&] { return session.ended() || has_lock_wait(); }));
    return session;
  }

  int rows(const std::string& table = "invoice") const {
    return std::stoi(execute("SELECT count(*) FROM " + table));
  }

  /// The IDs of the sessions that are executing slow(), as in kSlowInsert.
  std::vector<std::string> running_inserts() const {
    return lines_of(
        execute(kind_ == Kind::postgresql
                    ? "SELECT pid FROM pg_stat_activity WHERE wait_event = 'PgSleep'"
                    : "SELECT id FROM information_schema.processlist WHERE state = 'User sleep'"));
  }

  /// True while a session waits for a row or table of another transaction.
  bool has_lock_wait() const {
    return execute(
               kind_ == Kind::postgresql
                   ? "SELECT count(*) FROM pg_stat_activity WHERE wait_event_type = 'Lock'"
                   : "SELECT variable_value + (SELECT count(*) "
                     "FROM information_schema.processlist WHERE state LIKE 'Waiting for table%') "
                     "FROM information_schema.global_status "
                     "WHERE variable_name = 'Innodb_row_lock_current_waits'") != "0\n";
  }

  /// True once every other client's transaction has been committed or rolled back.
  bool has_no_sessions() const {
    return execute(
               kind_ == Kind::postgresql
                   ? "SELECT count(*) FROM pg_stat_activity WHERE backend_type = 'client backend'"
                   : "SELECT count(*) FROM information_schema.processlist") == "1\n";
  }

  Kind kind() const { return kind_; }

  void finish_inserts() const { dir_.write("finish", ""); }

  /// Deletes the rows, and makes kSlowInsert wait again.
  void reset() const {
    std::filesystem::remove(dir_.file("finish"));
    execute("DELETE FROM invoice");
  }

 private:
  void start_postgresql() {
    const std::string programs = postgresql_programs();
    // A user's psqlrc overrides the command line, unless psql is told to ignore the file.
    const std::string settings = dir_.write("psqlrc", "\\set ON_ERROR_STOP off\n");
    write_clients("psql",
                  fmt::format("env PGSYSCONFDIR='{}' PSQLRC='{}' {}psql --username=app "
                              "--dbname=postgres",
                              dir_.path(), settings, programs),
                  "--host=" + dir_.path());

    initialize(
        as_owner({programs + "initdb", "--no-sync", "--auth=trust", "--username=app", "data"}));
    dir_.write("data/pg_hba.conf", "local all all trust\nhost all all all trust\n");
    // The default keepalive interval would add 75s to the timeout of a session.
    start(as_owner({programs + "postgres", "-D", "data", "-h", network_ ? Network::address(0) : "",
                    "-k", dir_.path(), "--fsync=off", "--dynamic-shared-memory-type=mmap",
                    "--tcp-keepalives-interval=1"}));

    execute(
        "CREATE FUNCTION slow() RETURNS integer LANGUAGE plpgsql AS $$ BEGIN "
        "WHILE pg_stat_file('../finish', true) IS NULL LOOP PERFORM pg_sleep(0.1); END LOOP; "
        "RETURN 1; END $$");
  }

  void start_mariadb() {
    const std::string socket = "--socket=" + dir_.file("socket");
    write_clients("mariadb",
                  fmt::format("{} --defaults-file='{}' --skip-ssl --database=mysql",
                              path_of("mariadb"), dir_.write("my.cnf", "")),
                  socket);

    const std::vector<std::string> options{"--no-defaults", "--datadir=" + dir_.file("data"),
                                           "--tmpdir=" + dir_.path(), "--innodb-log-file-size=4M"};
    initialize(as_owner({"mariadb-install-db"}).args(options).args({"--skip-test-db", "--force"}));
    // The default wait for a row is 50s. It is scaled down like the other times in the tests.
    start(as_owner({path_of("mariadbd")})
              .args(options)
              .args({socket, "--skip-grant-tables", "--skip-name-resolve",
                     network_ ? "--bind-address=" + Network::address(0) : "--skip-networking",
                     "--innodb-lock-wait-timeout=1"}));

    // Unlike real work, a SLEEP() of five seconds would notice that the client has disconnected.
    execute("CREATE FUNCTION slow() RETURNS integer BEGIN WHILE LOAD_FILE('" + dir_.file("finish") +
            "') IS NULL DO DO SLEEP(0.1); END WHILE; RETURN 1; END");
  }

  /// Unlike Launch, this also searches /usr/sbin, which is not in the PATH of an ordinary user.
  static std::string path_of(const std::string& program) {
    return lines_of(Launch({"sh", "-c", "command -v \"$0\"", program}).run().out).at(0);
  }

  /// `command` starts the client `name`, but does not select a server.
  void write_clients(const std::string& name, const std::string& command,
                     const std::string& socket_option) {
    client_name_ = name;
    client_command_ = command;

    const std::string local = fmt::format("{} '{}'", command, socket_option);
    write_script("client", local);
    write_script("bin/" + name, local);
  }

  void write_script(const std::string& name, const std::string& command) const {
    dir_.write(name, "#!/bin/sh\nexec " + command + " \"$@\"\n", 0755);
  }

  /// None of the servers runs as root.
  Launch as_owner(const std::vector<std::string>& argv) const {
    const std::string user = std::to_string(Unprivileged::kUser);
    Launch launch(argv);
    if (is_root().met)
      launch.under({"setpriv", "--reuid", user, "--regid", user, "--clear-groups"});
    return launch.cwd(dir_.path());
  }

  static void initialize(const Launch& command) {
    const ProcessResult result = command.run(kComputeTimeout);
    REQUIRE_MESSAGE(result.termination == exit_with(0), result.out, result.err);
  }

  void start(const Launch& command) { start(server_, command, client("SELECT 1")); }

  /// Starts `command` as `process`, and waits until `probe` succeeds.
  void start(std::optional<Run>& process, Launch command, const Launch& probe) const {
    if (network_) command.under(network_->on_server_host());
    Run& server = process.emplace(command.start());
    const auto is_ready = [&] { return probe.run().termination == exit_with(0); };
    REQUIRE(wait_until([&] { return server.ended() || is_ready(); }, kComputeTimeout));
    REQUIRE_MESSAGE(!server.ended(), server.err());
  }

  Launch client(const std::string& sql) const {
    if (kind_ == Kind::postgresql) return Launch({dir_.file("client"), "-Atc", sql});
    return Launch({dir_.file("client"), "--delimiter=//", "-NBe", sql});
  }

  const Kind kind_;
  const Network* const network_;
  const TempDir dir_;
  std::string client_name_;
  std::string client_command_;
  std::optional<Run> server_;
  std::optional<Run> pgbouncer_;
};

}  // namespace redlock::test
