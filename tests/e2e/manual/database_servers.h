// Temporary PostgreSQL and MariaDB servers, with a statement that runs until the test lets it end.
#pragma once

#include <doctest/doctest.h>
#include <fmt/format.h>
#include <signal.h>
#include <unistd.h>

#include <filesystem>
#include <optional>
#include <string>
#include <vector>

#include "support/launch.h"
#include "support/requirements.h"
#include "support/temp_dir.h"
#include "support/text.h"
#include "support/unprivileged.h"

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

/// A server that listens only on a socket in a private directory. The constructor waits until it is
/// ready. It and the queries fail the test if the server reports an error.
class DatabaseServer {
 public:
  enum class Kind { postgresql, mariadb };

  /// Inserts one row, and does not return before finish_inserts().
  static constexpr const char* kSlowInsert = "INSERT INTO invoice SELECT slow()";

  explicit DatabaseServer(Kind kind) : kind_(kind) {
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

  /// Returns the values of the result, without headings.
  std::string execute(const std::string& sql) const {
    const ProcessResult result = client(sql).run();
    REQUIRE_MESSAGE(result.termination == exit_with(0), sql, ": ", result.err);
    return result.out;
  }

  int rows() const { return std::stoi(execute("SELECT count(*) FROM invoice")); }

  /// The number of sessions that are executing kSlowInsert.
  int running_inserts() const {
    return std::stoi(execute(
        kind_ == Kind::postgresql
            ? "SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep'"
            : "SELECT count(*) FROM information_schema.processlist WHERE state = 'User sleep'"));
  }

  /// True once every other client's transaction has been committed or rolled back.
  bool has_no_sessions() const {
    return execute(
               kind_ == Kind::postgresql
                   ? "SELECT count(*) FROM pg_stat_activity WHERE backend_type = 'client backend'"
                   : "SELECT count(*) FROM information_schema.processlist") == "1\n";
  }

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
    write_client("psql", fmt::format("env PGSYSCONFDIR='{0}' PSQLRC='{1}' {2}psql --host='{0}' "
                                     "--username=app --dbname=postgres",
                                     dir_.path(), settings, programs));

    initialize(
        as_owner({programs + "initdb", "--no-sync", "--auth=trust", "--username=app", "data"}));
    start(as_owner({programs + "postgres", "-D", "data", "-h", "", "-k", dir_.path(), "--fsync=off",
                    "--dynamic-shared-memory-type=mmap"}));

    execute(
        "CREATE FUNCTION slow() RETURNS integer LANGUAGE plpgsql AS $$ BEGIN "
        "WHILE pg_stat_file('../finish', true) IS NULL LOOP PERFORM pg_sleep(0.1); END LOOP; "
        "RETURN 1; END $$");
  }

  void start_mariadb() {
    const std::string socket = "--socket=" + dir_.file("socket");
    write_client("mariadb",
                 path_of("mariadb") + " --no-defaults '" + socket + "' --database=mysql");

    const std::vector<std::string> options{"--no-defaults", "--datadir=" + dir_.file("data"),
                                           "--tmpdir=" + dir_.path(), "--innodb-log-file-size=4M"};
    initialize(as_owner({"mariadb-install-db"}).args(options).args({"--skip-test-db", "--force"}));
    start(as_owner({path_of("mariadbd")})
              .args(options)
              .args({socket, "--skip-networking", "--skip-grant-tables"}));

    // Unlike real work, a SLEEP() of five seconds would notice that the client has disconnected.
    execute("CREATE FUNCTION slow() RETURNS integer BEGIN WHILE LOAD_FILE('" + dir_.file("finish") +
            "') IS NULL DO DO SLEEP(0.1); END WHILE; RETURN 1; END");
  }

  /// Unlike Launch, this also searches /usr/sbin, which is not in the PATH of an ordinary user.
  static std::string path_of(const std::string& program) {
    return lines_of(Launch({"sh", "-c", "command -v \"$0\"", program}).run().out).at(0);
  }

  void write_client(const std::string& name, const std::string& command) const {
    dir_.write("bin/" + name, "#!/bin/sh\nexec " + command + " \"$@\"\n", 0755);
  }

  /// Neither server runs as root.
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

  void start(const Launch& command) {
    Run& server = server_.emplace(command.start());
    const auto is_ready = [this] { return client("SELECT 1").run().termination == exit_with(0); };
    REQUIRE(wait_until([&] { return server.ended() || is_ready(); }, kComputeTimeout));
    REQUIRE_MESSAGE(!server.ended(), server.err());
  }

  Launch client(const std::string& sql) const {
    if (kind_ == Kind::postgresql) return Launch({dir_.file("bin/psql"), "-Atc", sql});
    return Launch({dir_.file("bin/mariadb"), "--delimiter=//", "-NBe", sql});
  }

  const Kind kind_;
  const TempDir dir_;
  std::optional<Run> server_;
};

}  // namespace redlock::test
