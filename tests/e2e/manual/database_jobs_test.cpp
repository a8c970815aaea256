// The recipe "Database jobs" on real PostgreSQL and MariaDB servers, if a job is stopped, repeated
// or loses its host.
#include <doctest/doctest.h>
#include <fmt/format.h>
#include <signal.h>

#include <algorithm>
#include <regex>
#include <string>
#include <tuple>
#include <vector>

#include "e2e/manual/database_job_hosts.h"
#include "e2e/manual/database_servers.h"
#include "support/manual/document.h"
#include "support/manual/markdown.h"
#include "support/network/network.h"
#include "support/processes/process.h"
#include "support/program/lock_run.h"
#include "support/runner/test_size.h"

namespace redlock::test::database_jobs {
namespace {

// --- a stop before the commit --------------------------------------------------------------------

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

struct Takeover {
  bool overlapped = false;
  int rows = 0;
};

/// Stops the first attempt during its statement, and lets a second host take over.
Takeover take_over(const DatabaseServer& database, const SqlJob& job, const JobStop& stop) {
  const Hosts hosts(database, job);
  Run first = hosts.host(stop.options).start();
  std::vector<std::string> stopped;
  first.run_until([&] { return !(stopped = database.running_inserts()).empty(); });
  Run second = hosts.host().start();

  // The retry either waits for the key, or executes the statement in its own session.
  stop_job(hosts, first, stop);
  std::vector<std::string> running;
  second.run_until([&] {
    running = database.running_inserts();
    return database.has_lock_wait() || (!running.empty() && running != stopped);
  });

  database.finish_inserts();
  CHECK_EXIT(second.wait(), exit_with(0));
  REQUIRE(wait_until([&] { return database.has_no_sessions(); }));
  return {.overlapped = running.size() > 1, .rows = database.rows()};
}

TEST_CASE("a takeover leaves one row without an overlap; a plain job writes two") {
  const Kind kind = each_kind();
  SKIP_UNLESS(is_installed(kind));
  const DatabaseServer database(kind);

  for (const JobStop& stop : job_stops()) {
    INFO(stop.name);
    const Takeover takeover = take_over(database, with_key(database), stop);
    CHECK_SAFETY(!takeover.overlapped);
    CHECK_SAFETY(takeover.rows <= 1);
    CHECK(takeover.rows > 0);

    CHECK(take_over(database, {script_for(database), kInsert}, stop).rows == 2);
  }
}

TEST_CASE("PostgreSQL: the statement of a stopped job is canceled") {
  SKIP_UNLESS(has_postgresql());
  const DatabaseServer database(Kind::postgresql);

  for (const JobStop& stop : job_stops()) {
    INFO(stop.name);
    const Hosts hosts(database, with_key(database));
    Run run = hosts.start_first_attempt(stop.options);

    // Without finish_inserts(), only the server's check can end the statement.
    stop_job(hosts, run, stop);
    REQUIRE(wait_until([&] { return database.has_no_sessions(); }));
    CHECK(database.rows() == 0);
  }
}

// --- a commit without a recorded success ---------------------------------------------------------

/// Sends `signal`, which ends COMMAND but does not reach the client, and lets that client commit.
void commit_after_signal(const DatabaseServer& database, const Hosts& hosts, int signal) {
  Run run = hosts.start_first_attempt();
  const pid_t command = run.command();
  run.signal(signal);
  REQUIRE(wait_until([&] { return !is_running(command); }));

  database.finish_inserts();
  CHECK(run.wait().termination != exit_with(0));
}

void commit_after_hup(const DatabaseServer& database, Hosts& hosts) {
  commit_after_signal(database, hosts, SIGHUP);
}

/// For another user, su starts a new session, and passes TERM only to the script.
void commit_after_term_under_su(const DatabaseServer& database, Hosts& hosts) {
  hosts.start_job_with(R"(exec su -s /bin/sh nobody -c "PATH='$PATH' exec ./job")");
  commit_after_signal(database, hosts, SIGTERM);
}

void lose_data_after_success(const DatabaseServer& database, Hosts& hosts) {
  database.finish_inserts();
  CHECK_EXIT(hosts.host().run(), exit_with(0));
  hosts.lose_lock_data();
}

/// The control: the same transaction, but without the key.
SqlJob without_key(const DatabaseServer& database) {
  SqlJob job = with_key(database);
  job.file = replace_all(job.file, line_in(job.file, "job_run"), "");
  return job;
}

using FirstAttempt = void (*)(const DatabaseServer&, Hosts&);

/// `first_attempt` commits, but leaves no success on the lock server.
void check_retry_after_commit(const DatabaseServer& database, FirstAttempt first_attempt) {
  const auto retry = [&](const SqlJob& job) {
    Hosts hosts(database, job);
    first_attempt(database, hosts);
    REQUIRE(wait_until([&] { return database.has_no_sessions(); }));
    REQUIRE(database.rows() == 1);
    return hosts.host().run();
  };

  const ProcessResult refused = retry(with_key(database));
  CHECK_SAFETY(database.rows() == 1);
  check_refused_by_key(database, refused);

  CHECK_EXIT(retry(without_key(database)), exit_with(0));
  CHECK(database.rows() == 2);
}

TEST_CASE("a retry after a commit fails on the key; without the key, it writes a second row") {
  SKIP_UNLESS(full_size());
  const Kind kind = each_kind();
  SKIP_UNLESS(is_installed(kind));
  const DatabaseServer database(kind);

  check_retry_after_commit(database, commit_after_hup);

  // This option makes the client continue after an error.
  if (kind == Kind::mariadb) database.set_mariadb_client_option("force");
  check_retry_after_commit(database, lose_data_after_success);
}

TEST_CASE("a retry fails on the key if a client under su -c has outlived its script") {
  SKIP_UNLESS(full_size());
  SKIP_UNLESS(is_root());
  const Kind kind = each_kind();
  SKIP_UNLESS(is_installed(kind));

  check_retry_after_commit(DatabaseServer(kind), commit_after_term_under_su);
}

// --- a host that vanishes ------------------------------------------------------------------------

/// Replaces the manual's timeouts of minutes with 3s.
SqlJob with_short_timeouts(SqlJob job) {
  const std::regex timeout(R"(((tcp_\w+|idle_transaction_timeout) = '?)\d+)");
  job.script = std::regex_replace(job.script, timeout, "$013");
  job.file = std::regex_replace(job.file, timeout, "$013");
  return job;
}

/// Kills the job of `run` so that the database gets no packet from its client, and then retries.
/// A vanished host acknowledges nothing, so the old transaction can end only by a timeout.
void check_retry_after_vanishing(const DatabaseServer& database, Network& network,
                                 const Hosts& hosts, Run& run) {
  network.cut(0, 0);
  stop_job(hosts, run, kKill);
  database.finish_inserts();

  database.move_client_to(1);
  hosts.install(with_key(database));
  CHECK_EXIT(hosts.host().run(), exit_with(0));
  CHECK_SAFETY(database.rows() <= 1);
  CHECK(database.rows() > 0);
}

TEST_CASE("a retry succeeds after a host has vanished with its transaction open") {
  SKIP_UNLESS(full_size());
  SKIP_UNLESS(is_privileged());
  const Kind kind = each_kind();
  SKIP_UNLESS(is_installed(kind));
  Network network;
  const DatabaseServer database(kind, &network);
  database.move_client_to(0);
  const Hosts hosts(database, with_short_timeouts(with_key(database)));

  Run run = hosts.start_first_attempt();
  check_retry_after_vanishing(database, network, hosts, run);
}

const std::string kEndlessCopy = "\\copy invoice FROM PROGRAM 'sleep 600'";

/// Starts a job whose work is kEndlessCopy. Returns once its host has acknowledged all data, so
/// that only a keepalive can detect that the host is gone.
Run start_copy(const DatabaseServer& database, const Network& network, const Hosts& hosts) {
  const Launch sockets_to_hosts =
      Launch({"ss", "-Htno", "not", "dst", Network::address(0)}).under(network.on_server_host());

  Run run = hosts.host().start();
  run.run_until([&] {
    return database.execute("SELECT count(*) FROM pg_stat_progress_copy") == "1\n" &&
           contains(sockets_to_hosts.run().out, "timer:(keepalive");
  });
  return run;
}

TEST_CASE("PostgreSQL: a retry succeeds after a host has vanished during \\copy") {
  SKIP_UNLESS(full_size());
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_postgresql());
  Network network;
  const DatabaseServer database(Kind::postgresql, &network);
  database.move_client_to(0);
  const Hosts hosts(database, with_short_timeouts(with_key(database, kEndlessCopy)));

  Run run = start_copy(database, network, hosts);
  check_retry_after_vanishing(database, network, hosts, run);
}

/// The manual's settings for PgBouncer, with 2s in place of each minute.
std::string short_pgbouncer_timeouts() {
  std::string settings;
  for (const std::string name : {"tcp_keepidle", "tcp_user_timeout"}) {
    const std::string span = code_span(kLimitsPage, "Database jobs", name);
    settings += fmt::format("{} = {}\n", name, std::stoi(value_in(span, name + " = ")) / 30);
  }
  return settings;
}

TEST_CASE("PgBouncer's timeouts end the transaction of a vanished host, but not of an idle one") {
  SKIP_UNLESS(full_size());
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_postgresql());
  SKIP_UNLESS(has_pgbouncer());
  Network network;
  DatabaseServer database(Kind::postgresql, &network);
  database.start_pgbouncer(short_pgbouncer_timeouts());
  database.move_client_to(0);

  // The job keeps the manual's timeouts of minutes, so only those of PgBouncer can expire.
  const Hosts hosts(database, with_key(database));

  SUBCASE("a host that vanishes during a statement") {
    Run run = hosts.start_first_attempt();
    check_retry_after_vanishing(database, network, hosts, run);
  }
  SUBCASE("a host that vanishes during \\copy") {
    hosts.install(with_key(database, kEndlessCopy));
    Run run = start_copy(database, network, hosts);
    check_retry_after_vanishing(database, network, hosts, run);
  }
  SUBCASE("a client that is idle for longer than the timeouts") {
    hosts.install(with_key(database, "\\! sleep 6\n" + kInsert + ";"));
    database.finish_inserts();
    CHECK_EXIT(hosts.host().run(), exit_with(0));
    CHECK(database.rows() == 1);
  }
}

// --- the key -------------------------------------------------------------------------------------

TEST_CASE(
    "the key is the name and the occurrence; deleting its row or running true ends a failure") {
  SKIP_UNLESS(full_size());
  const Kind kind = each_kind();
  SKIP_UNLESS(is_installed(kind));
  const DatabaseServer database(kind);
  const Hosts hosts(database, with_key(database));
  database.finish_inserts();
  const auto succeeds = [&](const std::string& arguments) {
    return hosts.shell("redlock-run " + arguments).run().termination == exit_with(0);
  };

  CHECK(succeeds("--once-for 1 billing ./job"));
  CHECK(succeeds("--once-for 2 billing ./job"));
  CHECK(succeeds("--once-for 1 payroll ./job"));
  CHECK(database.rows() == 3);

  CHECK(succeeds("--forget billing --once-for 1 --yes"));
  CHECK(!succeeds("--once-for 1 billing ./job"));
  database.execute("DELETE FROM job_run WHERE job = 'billing' AND occurrence = '1'");
  CHECK(succeeds("--once-for 1 --attempts 2 billing ./job"));
  CHECK(database.rows() == 4);

  CHECK(succeeds("--forget billing --once-for 1 --yes"));
  check_refused_by_key(database, hosts.once_for().run());
  CHECK(!succeeds("--acknowledge billing"));
  check_refused_by_key(database, hosts.once_for("--attempts 2").run());
  const std::string remedy = code_span(kLimitsPage, "Database jobs", "true");
  CHECK_EXIT(hosts.shell(replace_all(replace_all(remedy, "ID", "1"), "NAME", "billing")).run(),
             exit_with(0));
  CHECK_EXIT(hosts.once_for().run(), exit_with(0));
  CHECK(database.rows() == 4);
}

TEST_CASE("PostgreSQL: quotes in a name or an ID stay text") {
  SKIP_UNLESS(full_size());
  SKIP_UNLESS(has_postgresql());
  const DatabaseServer database(Kind::postgresql);
  const Hosts hosts(database, with_key(database));
  database.finish_inserts();
  const std::string text = R"(it's \'); DELETE FROM "invoice"; --)";

  CHECK_EXIT(hosts.shell(R"(redlock-run --once-for "$TEXT" "$TEXT" ./job)").env("TEXT", text).run(),
             exit_with(0));
  CHECK(database.execute("SELECT * FROM job_run") == text + "|" + text + "\n");
  CHECK(database.rows() == 1);
}

TEST_CASE("the sections on stopping and repeating a job link to the rules for delegated work") {
  for (const auto& [page, heading, anchor] :
       {std::tuple(kReadme, "Limits", "#delegated-work)"),
        std::tuple(kReadme, "Limits", "#database-jobs)"),
        std::tuple(kReferencePage, "`--max-run` *duration*", "#delegated-work)"),
        std::tuple(kRecipesPage, "Retries on other hosts", "#database-jobs)"),
        std::tuple(kRecipesPage, "Database migration", "#delegated-work)"),
        std::tuple(kTroubleshootingPage, "Why did a job run twice?", "#database-jobs)"),
        std::tuple(kTroubleshootingPage, "The job failed or was stopped, or its result is unknown",
                   "#delegated-work)")}) {
    const std::vector<MarkdownSection> sections = markdown_sections(source_text(page));
    const auto section = std::ranges::find(sections, heading, &MarkdownSection::heading);
    REQUIRE(section != sections.end());
    CHECK_MESSAGE(contains(section->prose, anchor), section->heading);
  }
}

}  // namespace
}  // namespace redlock::test::database_jobs
