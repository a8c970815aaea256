// The manual's database job, and hosts that start it with the recipe "Retries on other hosts".
#pragma once

#include <doctest/doctest.h>

#include <filesystem>
#include <string>

#include "e2e/manual/database_servers.h"
#include "e2e/recipes_zone.h"
#include "e2e/repeated_break.h"
#include "support/manual/document.h"
#include "support/program/lock_run.h"

namespace redlock::test::database_jobs {

using Kind = DatabaseServer::Kind;

inline const std::string kInsert = DatabaseServer::kSlowInsert;

inline std::string block_with(const std::string& text) {
  return code_block(kLimitsPage, "Database jobs", text);
}

/// A shell script, and the content of the file job.sql.
struct SqlJob {
  std::string script;
  std::string file;
};

/// The manual's script for `database`.
inline std::string script_for(const DatabaseServer& database) {
  if (database.kind() == Kind::postgresql) return block_with("psql ");
  return replace_all(block_with("mariadb "), " mydb ", " mysql ");
}

/// The manual's job for `database`, with `work` as the statements of its transaction.
inline SqlJob with_key(const DatabaseServer& database, const std::string& work = kInsert + ";") {
  const std::string file = block_with(database.kind() == Kind::postgresql ? "(:'job'," : "(@job,");
  return {script_for(database), replace_all(file, line_in(file, "invoice"), work)};
}

/// Hosts that share a new lock server and empty tables, and start the same occurrence of a job.
class Hosts {
 public:
  Hosts(const DatabaseServer& database, const SqlJob& job) : database_(database) {
    std::filesystem::create_symlink(binary(), dir_.file("redlock-run"));
    std::filesystem::permissions(dir_.path(), std::filesystem::perms(0755));  // for su
    install(job);
    start_job_with("exec ./job");

    database.reset();
    database.execute("DROP TABLE IF EXISTS job_run");
    database.execute(block_with("CREATE TABLE"));
  }

  void install(const SqlJob& job) const {
    dir_.write("job", replace_all(job.script, "/srv/", "./"), 0755);
    dir_.write("job.sql", job.file);
  }

  /// Sets the shell command that runs the job's script, ./job.
  void start_job_with(const std::string& command) const {
    dir_.write("backup", "#!/bin/sh\n" + command + "\n", 0755);
  }

  /// Prepares a shell command to run on a host.
  Launch shell(const std::string& command) const {
    return Launch({"sh", "-c", command})
        .cwd(dir_.path())
        .env("PATH", dir_.path() + ":" + database_.client_directory() + ":/usr/bin:/bin")
        .env("REDLOCK_RUN_REDIS", lock_server_.url())
        .env("TZ", zones_.first_night());
  }

  /// The command of the recipe's crontab line, with additional `options`.
  Launch host(const std::string& options = "") const {
    const std::string line = recipe("Retries on other hosts", "--attempts");
    const std::string command = line.substr(line.find("redlock-run "));
    return shell(replace_all(
        replace_all(command, "redlock-run ", "exec redlock-run " + options + " "), "/srv/", "./"));
  }

  /// The job for an ID instead of a scheduled time, with additional `options`.
  Launch once_for(const std::string& options = "") const {
    return shell("exec redlock-run --once-for 1 " + options + " billing -- ./job");
  }

  /// Starts a host, and returns once the database executes its statement.
  Run start_first_attempt(const std::string& options = "") const {
    Run run = host(options).start();
    run.run_until([this] { return database_.running_inserts().size() == 1; });
    return run;
  }

  void break_lock() const {
    CHECK_EXIT(break_twice(redlock(lock_server_, {"--break", "--yes", "backup"})), exit_with(0));
  }

  void lose_lock_data() {
    lock_server_.kill9();
    lock_server_.restart_empty();
  }

 private:
  const DatabaseServer& database_;
  RedisServer lock_server_;
  const TempDir dir_;
  const NightlyZones zones_;
};

inline void check_refused_by_key(const DatabaseServer& database, const ProcessResult& result) {
  const char* const message =
      database.kind() == Kind::postgresql ? "duplicate key" : "Duplicate entry";
  CHECK(result.termination != exit_with(0));
  CHECK_MESSAGE(contains(result.err, message), result.err);
}

/// Runs the calling test case once for each kind of server.
inline Kind each_kind() {
  Kind kind = Kind::postgresql;
  SUBCASE("PostgreSQL") {
    kind = Kind::postgresql;
  }
  SUBCASE("MariaDB") {
    kind = Kind::mariadb;
  }
  return kind;
}

inline Requirement is_installed(Kind kind) {
  return kind == Kind::postgresql ? has_postgresql() : has_mariadb();
}

}  // namespace redlock::test::database_jobs
