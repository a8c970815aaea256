// Follows "Replace a server" and "Refill a server" in redlock-run-servers(7) while jobs are
// running, and shows the harm of the two shortcuts against which that page warns.
#include <doctest/doctest.h>

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <string>
#include <vector>

#include "e2e/manual/server_machine.h"
#include "e2e/virtual_time.h"
#include "support/jobs/job_log.h"
#include "support/manual/document.h"
#include "support/manual/sandbox.h"
#include "support/program/lock_run.h"
#include "support/program/phrases.h"
#include "support/runner/requirements.h"

namespace redlock::test::replace_server {
namespace {

std::string replace_step(const std::string& text) {
  return code_block(kServersPage, "Replace a server", text);
}

std::string refill_step(const std::string& text) {
  return code_block(kServersPage, "Refill a server", text);
}

/// Step 2 of the README, divided where "Refill a server" interrupts it.
struct ReadmeSetUp {
  std::string all = readme_block("\nrequirepass ");
  std::string start = lines_of(all).at(0) + "\n" + lines_of(all).at(1) + "\n";
  std::string rest = all.substr(all.find(code_span(kServersPage, "Refill a server", "appendonly")));
};

/// Two hosts, and the servers lock-1 to lock-3, which are set up as in the README.
class Fleet {
 public:
  /// A third of the default, to shorten the waits. It is also the default of --min-uptime.
  static constexpr milliseconds kTtl{10'000};

  /// `settings` are further lines for the hosts' configuration file.
  explicit Fleet(const std::string& settings = "") {
    ServerMachine::prepare(sandbox_);
    for (const int number : {1, 2, 3}) run(new_machine(number).shell(readme_.all));
    sandbox_.write("/etc/redlock-run.conf",
                   code_block(kServersPage, "Several servers", "lock-3") +
                       "ttl = " + std::to_string(kTtl.count()) + "ms\n" + settings,
                   0640);
  }

  /// Runs commands that must all succeed, and returns their output.
  static std::string run(const Launch& commands) {
    const ProcessResult result = commands.run(kStepTimeout);
    REQUIRE_MESSAGE(result.termination == exit_with(0), result.out, result.err);
    return result.out;
  }

  Launch on(const std::string& host, const std::string& script) {
    time_.host = host;
    return time_.launch({"-ec", script}, "sh").under(sandbox_.command_prefix());
  }

  const ServerMachine& machine(int number) const { return *named_.at(number); }

  /// Boots a machine without Redis, and gives it the name lock-`number`.
  const ServerMachine& new_machine(int number) {
    give_name(number, unnamed_machine());
    return machine(number);
  }

  void give_name(int number, const ServerMachine& added) {
    named_[number] = &added;
    std::string names = "127.0.0.1 localhost\n";
    for (const auto& [each, owner] : named_) names += owner->address() + " " + name(each) + "\n";
    sandbox_.write("/etc/hosts.new", names);
    run(sandbox_.shell("mv /etc/hosts.new /etc/hosts"));
  }

  const ServerMachine& unnamed_machine() {
    return machines_.emplace_back(sandbox_, static_cast<int>(machines_.size()) + 2);
  }

  /// Starts a leader, or a standby if there is one. It ends with the file /srv/end-HOST.
  Run start_worker(const std::string& host) {
    const std::string record = logs_.file("worker") + " " + host;
    return on(host, "exec redlock-run -q -w inf --forward main --leftover kill worker -c '" +
                        probe() + " enter " + record + "; until [ -e /srv/end-" + host +
                        " ]; do sleep 0.2; done; " + probe() + " leave " + record + "'")
        .start();
  }

  JobLog log(const std::string& job) const { return read_log(logs_.file(job)); }

  /// Starts the leader and its standby, and runs each other job and the monitor once.
  void start_jobs() {
    Run& leader = workers_.emplace_back(start_worker("web1"));
    leader.run_until([this] { return !log("worker").empty(); });
    workers_.push_back(start_worker("web2"));
    wait_for_checks();
    run_rare_jobs();
    next_minute();
    CHECK(contains(monitor(), "this check has no earlier state"));
    // A check within a minute of the first would count as simultaneous, and report no lost data.
    next_minute();
    next_minute();
  }

  void run_rare_jobs() {
    run(on("web1", job("--schedule '0 0 1 * *' --max-delay inf", "monthly")));
    migrate("4.2");
  }

  void migrate(const std::string& version) {
    run(on("web1", job("--once-for " + version, "migrate")));
  }

  /// Runs a job of its own while the server is down, and starts that again.
  void miss_a_success(int number) {
    run(machine(number).shell("systemctl stop redis-server"));
    run(missed_job(number));
    missed_.push_back(number);
    run(machine(number).shell("systemctl start redis-server"));
    finish(number, "4.2");
  }

  /// Moves the server to a new machine at another address.
  void replace(int number) {
    const ServerMachine& old = machine(number);
    run_beside_jobs(old.shell(replace_step("disable")));
    check_unreachable(number);
    CHECK(run(old.shell("stat -c %a redis.tar.gz")) == "600\n");

    const ServerMachine& fresh = unnamed_machine();
    run(fresh.shell("mv " + old.home() + "/redis.tar.gz ."));
    run_beside_jobs(fresh.shell(replace_step("apt install")));
    give_name(number, fresh);
    finish(number, "4.2");
  }

  /// Refills the server on a new machine at another address.
  void refill_dead(int number, int source) {
    const ServerMachine& fresh = new_machine(number);
    run_beside_jobs(fresh.shell(readme_.start));
    check_unreachable(number);
    run_beside_jobs(fresh.shell(copy_from(source)));
    check_unreachable(number);
    // The copy must also get what is done between the steps.
    migrate("during-" + std::to_string(number));
    run_beside_jobs(fresh.shell(readme_.rest));
    finish(number, "during-" + std::to_string(number));
  }

  /// The steps for a server that is already set up.
  void refill(int number, int source) {
    const std::string isolate = refill_step("CLIENT KILL");
    const std::string same_shell = line_in(isolate, "export ") + "\n";
    run_beside_jobs(machine(number).shell(isolate));
    check_unreachable(number);
    const std::string clients = run(machine(number).shell(same_shell + "redis-cli CLIENT LIST"));
    CHECK_MESSAGE(!contains(clients, "cmd=eval"), clients);
    run_beside_jobs(machine(number).shell(same_shell + copy_from(source)));
    check_unreachable(number);
    run_beside_jobs(machine(number).shell(same_shell + readme_.rest));
    finish(number, "4.2");
  }

  /// The commands of "Restart the servers".
  std::string checks(const std::string& host = "web1") {
    return run(on(host, code_block(kServersPage, "Restart the servers", "--list")));
  }

  /// Returns what the monitor would mail.
  std::string monitor() {
    const ProcessResult result = on("web2", "redlock-run -q --history --overdue 15m --remind 12h")
                                     .env("RR_SKIP_SLEEP", "1")
                                     .run(kStepTimeout);
    return result.out + result.err;
  }

  /// Checks that no job was stopped, repeated or overlapped, and that the standby still works.
  void check_jobs(std::size_t migrations) {
    run_rare_jobs();
    CHECK_SAFETY(count(log("monthly"), "enter") == 1);
    for (const int number : missed_) {
      run(missed_job(number));
      CHECK_SAFETY(count(log("missed-by-" + name(number)), "enter") == 1);
    }
    CHECK_SAFETY(count(log("migrate"), "enter") == migrations);
    CHECK(contains(run(on("web1", "redlock-run --history --overdue 15m")), "monthly"));
    CHECK(monitor() == "");
    CHECK_MESSAGE(!contains(mail_, "lost"), mail_);
    CHECK_MESSAGE(!contains(mail_, phrase::kOverdueBy), mail_);

    const JobLog minutes = log("minutely");
    CHECK(count(minutes, "enter") == minutes_);
    CHECK(count(minutes, "leave") == minutes_);
    CHECK(overlap(minutes) == "");
    CHECK(fencing_violation(minutes) == "");

    CHECK_SAFETY(count(log("worker"), "enter") == 1);
    for (std::size_t i = 0; i < workers_.size(); ++i) {
      const std::string host = "web" + std::to_string(i + 1);
      workers_[i].run_until([&] { return count(log("worker"), "enter", host) == 1; });
      sandbox_.write("/srv/end-" + host, "");
      CHECK_EXIT(workers_[i].wait(), exit_with(0));
      CHECK(workers_[i].err() == "");
    }
    CHECK(overlap(log("worker")) == "");
    CHECK(fencing_violation(log("worker")) == "");
  }

  /// Both hosts start the every-minute job, which must send no mail.
  void next_minute() {
    time_.advance_to(static_cast<std::int64_t>(++minutes_) * VirtualTime::kMinute);
    std::vector<Run> runs;
    for (const char* host : {"web1", "web2"})
      runs.push_back(on(host, job("--schedule '* * * * *'", "minutely")).start());
    for (Run& each : runs) {
      const ProcessResult& result = each.wait(kStepTimeout);
      CHECK((result.termination == exit_with(0) || result.termination == exit_with(75)));
      // Only the hosts' clocks advance, which a run notices if a server has missed some minutes.
      for (const std::string& line : lines_of(result.out + result.err))
        CHECK_MESSAGE(contains(line, "the clock of the previous run"), line);
    }
  }

  void wait_for_checks() {
    REQUIRE(wait_until([this] { return contains(checks(), " 3 of 3"); }));
  }

 private:
  static constexpr milliseconds kStepTimeout{60'000};

  static std::string name(int number) { return "lock-" + std::to_string(number); }
  static std::string copy_from(int source) {
    return replace_all(refill_step("REPLICAOF"), "lock-2", name(source));
  }

  /// A job that logs its occurrence.
  std::string job(const std::string& options, const std::string& job_name) const {
    const std::string record = logs_.file(job_name) + " $REDLOCK_OCCURRENCE";
    return "exec redlock-run -q " + options + " " + job_name + " -c '" + probe() + " enter " +
           record + " leave " + record + "'";
  }

  Launch missed_job(int number) {
    return on("web1", job("--schedule '0 0 * * 0' --max-delay inf", "missed-by-" + name(number)));
  }

  /// Lets at least one minute pass, and more until `done`. The monitor checks in each.
  void run_jobs_until(Condition done) {
    const Stopwatch watch;
    do {
      REQUIRE(watch.elapsed() < kStepTimeout);
      next_minute();
      mail_ += monitor();
      if (!done()) sleep_for(milliseconds(500));
    } while (!done());
  }

  void run_beside_jobs(const Launch& step) {
    Run running = step.start();
    run_jobs_until([&running] { return running.ended(); });
    const ProcessResult& result = running.wait();
    REQUIRE_MESSAGE(result.termination == exit_with(0), result.out, result.err);
  }

  /// redlock-run with only the server lock-`number`.
  Launch with_only(int number, const std::string& arguments) {
    return on("web1", "redlock-run " + arguments)
        .env("REDLOCK_RUN_REDIS", "redis://:" + sandbox_.password() + "@" + name(number));
  }

  void check_unreachable(int number) {
    const ProcessResult result = sandbox_.shell("redis-cli -h " + name(number) + " PING").run();
    CHECK_MESSAGE(contains(result.err, "Connection refused"), result.out, result.err);
  }

  /// The last step. The server must have the success of `version` before a run could copy it there.
  void finish(int number, const std::string& version) {
    const Stopwatch watch;
    run_jobs_until([&watch] { return watch.elapsed() > kTtl + milliseconds(5'000); });
    wait_for_checks();
    CHECK(!contains(checks("web2"), "FAIL"));
    CHECK(contains(run(with_only(number, "--history")), "monthly"));
    for (const std::string& id : {std::string("4.2"), version}) {
      const ProcessResult result = with_only(number, "--once-for " + id + " migrate false").run();
      CHECK_MESSAGE(contains(result.err, phrase::kAlreadyDone), result.err);
    }
  }

  const ReadmeSetUp readme_;
  Sandbox sandbox_{"root"};
  const TempDir logs_;
  std::deque<ServerMachine> machines_;
  std::map<int, const ServerMachine*> named_;
  VirtualTime time_{{}, {}};
  std::size_t minutes_ = 0;
  std::deque<Run> workers_;
  std::string mail_;
  /// The servers that have missed a success.
  std::vector<int> missed_;
};

TEST_CASE("replacing three servers that have each missed a success stops and repeats no job") {
  SKIP_UNLESS(is_privileged());
  Fleet fleet;
  fleet.start_jobs();
  for (const int number : {1, 2, 3}) fleet.miss_a_success(number);
  for (const int number : {1, 2, 3}) fleet.replace(number);
  fleet.check_jobs(1);
}

TEST_CASE("a dead server can be refilled from one that has missed a success") {
  SKIP_UNLESS(is_privileged());
  Fleet fleet;
  fleet.start_jobs();
  fleet.miss_a_success(2);
  Fleet::run(fleet.machine(1).shell(ServerMachine::kCrash));
  fleet.next_minute();
  fleet.refill_dead(1, 2);
  fleet.check_jobs(2);
}

TEST_CASE("a new machine does not start an empty server if the archive is missing") {
  SKIP_UNLESS(is_privileged());
  Fleet fleet;
  const ServerMachine& fresh = fleet.unnamed_machine();
  CHECK(fresh.shell("set +e\n" + replace_step("apt install")).run().termination != exit_with(0));
  CHECK(contains(fresh.shell("redis-cli PING").run().err, "Connection refused"));
}

TEST_CASE("a server that has lost its data gets them back while the jobs run") {
  SKIP_UNLESS(is_privileged());
  Fleet fleet;
  fleet.start_jobs();
  // Without persistence, which the steps must also enable to keep the copy.
  Fleet::run(fleet.machine(1).shell("echo 'appendonly no' >> /etc/redis/redis.conf"));
  Fleet::run(fleet.machine(1).shell(ServerMachine::kLoseData));
  CHECK(contains(fleet.monitor(), "see \"Refill a server\" in redlock-run-servers(7)"));
  fleet.next_minute();
  fleet.wait_for_checks();
  fleet.refill(1, 2);
  fleet.check_jobs(1);
}

TEST_CASE("without the copy, reinstalling each server passes the checks, but repeats a migration") {
  SKIP_UNLESS(is_privileged());
  Fleet fleet("min-uptime = 0\n");
  fleet.run_rare_jobs();
  for (const int number : {1, 2, 3}) {
    Fleet::run(fleet.machine(number).shell(ServerMachine::kLoseData));
    CHECK(!contains(fleet.checks(), "FAIL"));
  }
  CHECK(!contains(Fleet::run(fleet.on("web1", "redlock-run --history")), "monthly"));
  allow_repeats(1);
  fleet.migrate("4.2");
  CHECK(count(fleet.log("migrate"), "enter") == 2);
}

TEST_CASE("a leader does not see an edited list of servers, so a second one starts") {
  SKIP_UNLESS(is_privileged());
  Fleet fleet("min-uptime = 0\n");
  Run first = fleet.start_worker("web1");
  fleet.wait_for_checks();
  for (const std::string old : {"lock-1", "lock-2"}) {
    const ServerMachine& added = fleet.unnamed_machine();
    Fleet::run(added.shell(ReadmeSetUp().all));
    Fleet::run(
        fleet.on("web1", "sed -i s/" + old + "/" + added.address() + "/ /etc/redlock-run.conf"));
    CHECK(!contains(fleet.checks(), "FAIL"));
  }
  allow_concurrent_jobs(2);
  Run second = fleet.start_worker("web2");
  second.run_until([&fleet] { return count(fleet.log("worker"), "enter") == 2; });
  CHECK(!first.ended());
}

}  // namespace
}  // namespace redlock::test::replace_server
