// The advice for SQL in "Delegated work", on real PostgreSQL and MariaDB servers. The hosts use the
// recipe "Retries on other hosts".
#include <doctest/doctest.h>
#include <signal.h>

#include <algorithm>
#include <filesystem>
#include <string>
#include <utility>
#include <vector>

#include "e2e/manual/database_servers.h"
#include "e2e/recipes_zone.h"
#include "support/document.h"
#include "support/lock_run.h"
#include "support/markdown.h"
#include "support/process.h"
#include "support/test_size.h"

namespace redlock::test::database_jobs {
namespace {

const std::string kSection = "Delegated work";
const std::string kInsert = DatabaseServer::kSlowInsert;

/// A shell command, and the content of the file job.sql.
struct SqlJob {
  std::string command;
  std::string file = {};
};

SqlJob psql_remedy(const std::string& statements) {
  return {code_block(kLimitsPage, kSection, "psql "), statements + ";\n"};
}

SqlJob mariadb_remedy(const std::string& statements) {
  return {code_span(kLimitsPage, kSection, "mariadb "),
          replace_all(code_span(kLimitsPage, kSection, "COMMIT;"), "...", statements)};
}

/// Hosts that share a new lock server, and start the same occurrence of a job.
class Hosts {
 public:
  Hosts(const DatabaseServer& database, const SqlJob& job) : database_(database) {
    std::filesystem::create_symlink(binary(), dir_.file("redlock-run"));
    install(job);
    database.reset();
  }

  void install(const SqlJob& job) const {
    dir_.write("backup", "#!/bin/sh\n" + job.command + "\n", 0755);
    dir_.write("job.sql", job.file);
  }

  /// The command of the recipe's crontab line, with additional `options`.
  Launch host(const std::string& options = "") const {
    const std::string line = recipe("Retries on other hosts", "--attempts");
    const std::string command = line.substr(line.find("redlock-run "));
    const std::string script = replace_all(
        replace_all(command, "redlock-run ", "exec redlock-run " + options + " "), "/srv/", "./");

    return Launch({"sh", "-c", script})
        .cwd(dir_.path())
        .env("PATH", dir_.path() + ":" + database_.client_directory() + ":/usr/bin:/bin")
        .env("REDLOCK_RUN_REDIS", lock_server_.url())
        .env("TZ", zones_.first_night());
  }

  /// Starts a host, and returns once the database executes its statement.
  Run start_first_attempt(const std::string& options) const {
    Run run = host(options).start();
    run.run_until([this] { return database_.running_inserts() == 1; });
    return run;
  }

  void break_lock() const {
    CHECK_EXIT(redlock(lock_server_, {"--break", "--yes", "backup"}).run(), exit_with(0));
  }

 private:
  const DatabaseServer& database_;
  const RedisServer lock_server_;
  const TempDir dir_;
  const NightlyZones zones_;
};

/// A way in which a job is stopped.
struct JobStop {
  std::string name;
  std::string options;
  /// How the stopped run ends.
  std::string termination;
  int signal = 0;
  bool breaks_lock = false;
};

/// The limit leaves a busy machine enough time to start the statement.
const JobStop kMaxRun{"--max-run", "--max-run 5s", exit_with(124)};
const JobStop kTerm{"TERM", "", killed_by(SIGTERM), SIGTERM};
/// The lock is broken, so that the next host need not wait until it expires.
const JobStop kKill{"KILL", "", killed_by(SIGKILL), SIGKILL, /*breaks_lock=*/true};
const JobStop kLostLease{"a lost lease", "--ttl 9s", exit_with(122), 0, /*breaks_lock=*/true};

std::vector<JobStop> job_stops() {
  return full_or_quick<std::vector<JobStop>>({kMaxRun, kTerm, kKill, kLostLease}, {kMaxRun, kTerm});
}

/// Returns once no process of the job is left.
void stop_job(const Hosts& hosts, Run& run, const JobStop& stop) {
  const std::vector<pid_t> processes = descendants_of(run.pid());
  if (stop.signal != 0) run.signal(stop.signal);
  if (stop.breaks_lock) hosts.break_lock();

  CHECK_EXIT(run.wait(), stop.termination);
  REQUIRE(wait_until([&] { return std::ranges::none_of(processes, is_running); }));
}

/// Stops the first attempt during its statement, and lets a second host take over. Returns the
/// number of rows after the statements have overlapped and ended.
int rows_after_takeover(const DatabaseServer& database, const SqlJob& job, const JobStop& stop) {
  const Hosts hosts(database, job);
  Run first = hosts.start_first_attempt(stop.options);
  Run second = hosts.host().start();

  stop_job(hosts, first, stop);
  second.run_until([&] { return database.running_inserts() == 2; });

  database.finish_inserts();
  CHECK_EXIT(second.wait(), exit_with(0));
  REQUIRE(wait_until([&] { return database.has_no_sessions(); }));
  return database.rows();
}

void check_takeovers(const DatabaseServer& database, const SqlJob& remedy, const SqlJob& control) {
  for (const JobStop& stop : job_stops()) {
    INFO(stop.name);
    const int rows = rows_after_takeover(database, remedy, stop);
    CHECK_SAFETY(rows <= 1);
    CHECK(rows > 0);

    CHECK(rows_after_takeover(database, control, stop) == 2);
  }
}

/// A job whose second statement fails must be rolled back, and run again once it is corrected.
void check_failed_statement(const DatabaseServer& database, SqlJob (*remedy)(const std::string&)) {
  const Hosts hosts(database, remedy(kInsert + "; DELETE FROM misspelled"));
  database.finish_inserts();
  const ProcessResult failed = hosts.host().run();
  CHECK(failed.termination != exit_with(0));
  CHECK(contains(failed.err, "misspelled"));

  hosts.install(remedy(kInsert));
  const ProcessResult retried = hosts.host().run();
  CHECK_EXIT(retried, exit_with(0));
  CHECK(retried.out + retried.err == "");  // cron would mail it
  CHECK(database.rows() == 1);
}

TEST_CASE("PostgreSQL: a takeover leaves one row with the manual's command, and otherwise two") {
  SKIP_UNLESS(has_postgresql());
  const DatabaseServer database(DatabaseServer::Kind::postgresql);
  check_takeovers(database, psql_remedy(kInsert), {"psql -f job.sql", kInsert});

  const std::string early_commit = code_span(kLimitsPage, kSection, "psql -c");
  CHECK(rows_after_takeover(database, {replace_all(early_commit, "...", kInsert)}, kTerm) == 2);
}

TEST_CASE("MariaDB: a takeover leaves one row with the manual's file, and otherwise two") {
  SKIP_UNLESS(has_mariadb());
  const DatabaseServer database(DatabaseServer::Kind::mariadb);
  const SqlJob remedy = mariadb_remedy(kInsert);
  check_takeovers(database, remedy, {remedy.command, kInsert});
}

TEST_CASE("PostgreSQL: with the manual's command, a failed statement does not count as done") {
  SKIP_UNLESS(has_postgresql());
  check_failed_statement(DatabaseServer(DatabaseServer::Kind::postgresql), psql_remedy);
}

TEST_CASE("MariaDB: with the manual's file, a failed statement does not count as done") {
  SKIP_UNLESS(has_mariadb());
  check_failed_statement(DatabaseServer(DatabaseServer::Kind::mariadb), mariadb_remedy);
}

TEST_CASE("PostgreSQL: with the manual's check interval, the statement of a stopped job ends") {
  SKIP_UNLESS(has_postgresql());
  const DatabaseServer database(DatabaseServer::Kind::postgresql);
  database.execute(code_span(kLimitsPage, kSection, "client_connection_check_interval"));

  for (const JobStop& stop : job_stops()) {
    INFO(stop.name);
    const Hosts hosts(database, psql_remedy(kInsert));
    Run run = hosts.start_first_attempt(stop.options);

    // Without finish_inserts(), only the server's check can end the statement.
    stop_job(hosts, run, stop);
    REQUIRE(wait_until([&] { return database.has_no_sessions(); }));
    CHECK(database.rows() == 0);
  }
}

TEST_CASE("the sections on stopping and repeating a job link to the rule for delegated work") {
  for (const auto& [page, heading] :
       {std::pair(kReadme, "Limits"), std::pair(kReferencePage, "`--max-run` *duration*"),
        std::pair(kRecipesPage, "Retries on other hosts"),
        std::pair(kRecipesPage, "Database migration")}) {
    const std::vector<MarkdownSection> sections = markdown_sections(source_text(page));
    const auto section = std::ranges::find(sections, heading, &MarkdownSection::heading);
    REQUIRE(section != sections.end());
    CHECK_MESSAGE(contains(section->prose, "limits.7.md#delegated-work)"), section->heading);
  }
}

}  // namespace
}  // namespace redlock::test::database_jobs
