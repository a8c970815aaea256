// Provokes common failures and looks each message up in redlock-run-troubleshooting(7). Also
// follows the answers on that page.
#include <doctest/doctest.h>

#include <algorithm>
#include <cstdint>
#include <string>
#include <vector>

#include "e2e/manual/transcript_hosts.h"
#include "e2e/virtual_time.h"
#include "support/manual/document.h"
#include "support/manual/sandbox.h"
#include "support/program/lock_run.h"
#include "support/program/phrases.h"
#include "support/runner/requirements.h"
#include "support/servers/certificates.h"

namespace redlock::test {
namespace {

struct CommonFailure {
  /// A shell script, in which `admin` is redis-cli.
  std::string script;
  /// The entry of the page that has the remedy.
  std::string entry;
};

/// The page must have `entry`, which occurs in `output`, and an entry for every line of `output`.
void check_entry(const std::string& output, const std::string& entry) {
  const std::vector<std::string> entries = explained_messages();
  INFO(output);
  CHECK(std::ranges::count(entries, entry) == 1);
  CHECK(contains(output, entry));
  for (const std::string& line : lines_of(output)) {
    const auto explains = [&line](const std::string& text) { return contains(line, text); };
    CHECK_MESSAGE(std::ranges::any_of(entries, explains), "no entry for: " << line);
  }
}

/// Runs each script in turn, and looks its output up.
void check_explained(const std::vector<CommonFailure>& failures) {
  const Sandbox sandbox(kGroupMember);
  // Packets for this address stay in the sandbox, and get no answer.
  const Launch route({"ip", "route", "add", "192.0.2.1", "dev", "lo"});
  CHECK_EXIT(Launch(route).under(sandbox.command_prefix()).run(), exit_with(0));
  const std::string functions = "admin() { REDISCLI_AUTH=" + sandbox.password() +
                                " redis-cli \"$@\" > /dev/null; }\n" + "exec 2>&1\n";
  for (const auto& [script, entry] : failures) {
    INFO(script);
    check_entry(sandbox.shell(functions + script).run().out, entry);
  }
}

TEST_CASE("the page explains the messages about an unusable server") {
  SKIP_UNLESS(is_privileged());
  const std::string run = "redlock-run -q --connect-timeout 1s ";
  check_explained({
      {run + "-r redis://lock-1 job true", "cannot get the lock"},
      {run + "-r redis://lock-1 job true", "connection refused"},
      {run + "-r redis://192.0.2.1 job true", "no connection within"},
      {run + "-r redis://no-such-host.invalid job true", "cannot resolve"},
      {run + "-r rediss://lock-server job true", "gave up after"},
      {run + "-r redis://lock-1 -r redis://lock-2 -r redis://lock-3 job true", "no quorum"},
      {run + "-r redis://lock-server job true", "access refused"},
      {run + "-r redis://lock-server job true", "NOAUTH"},
      {run + "-r redis://lock-server job true", "requires a password"},
      {run + "-r redis://lock-server --schedule @daily job true",
       "unauthenticated multibulk length"},
      {run + "-r redis://:old-password@lock-server job true", "WRONGPASS"},
      {"admin ACL SETUSER new on '>pw'; " + run + "-r redis://new:pw@lock-server job true",
       "NOPERM"},
      {run + "-r redis://lock-server --password-file ./missing job true", "the password file"},
      {run + "-r redis://lock-server --password-command false job true", "--password-command"},
      {run + "-r redis://lock-1 --on-error run job true", "without a lock (--on-error run)"},
      {run + "-r redis://lock-1 --history --overdue 15m", "the result is incomplete"},
      {run + "--wait-replicas 1 --node-timeout 0.2 unreplicated true",
       "replicas acknowledged the write"},
      {run + "--config /dev/null job true", "no server is named"},
      {"redlock-run -q --min-uptime 1d job true", "--min-uptime excludes it"},
      {"admin CONFIG SET maxmemory 1; redlock-run -q job true; admin CONFIG SET maxmemory 0",
       "OOM command not allowed"},
      {"admin CONFIG SET min-replicas-to-write 1; " + run +
           "job true; admin CONFIG SET min-replicas-to-write 0",
       "NOREPLICAS"},
      {run + "-r redis://:a-long-password@lock-server/99 job true", "cannot be used for locking"},
      {"admin REPLICAOF lock-1 6379; " + run + "job true", "the server is a replica"},
      {run + "--schedule @daily job true", "READONLY"},
  });
}

TEST_CASE("the page explains the message about a disabled command, which blames no password") {
  for (const std::string command : {"PEXPIRE", "EVAL", "WAIT"}) {
    CAPTURE(command);
    const RedisServer server({.arguments = {"--rename-command", command, ""}});
    const ProcessResult result =
        redlock(server, {"-q", "--schedule", "@daily", "--wait-replicas", "1", "job", "true"})
            .run();
    CHECK_EXIT(result, exit_with(77));
    check_entry(result.err, command == "WAIT" ? "access refused" : "rename-command");
    CHECK_MESSAGE(!contains(result.err, "password"), result.err);
  }
}

TEST_CASE("the page explains the messages about TLS, and its remedies work") {
  const Certificates certificates;
  certificates.sign("named", "DNS:lock.example");
  certificates.sign("client", "DNS:client");
  const ReservedPort reserved;
  const std::uint16_t port = reserved.number();
  const RedisServer server({.arguments = certificates.server_arguments(port, "named", "yes")});
  const std::string address = "127.0.0.1:" + std::to_string(port);
  std::vector<std::string> options{"-q", "-r", "redis://" + address};
  const auto run = [&options] { return redlock(options).args({"job", "true"}).run(); };

  check_entry(redlock(options).args({"--connect-timeout", "1s", "job", "true"}).run().err,
              "before any reply");
  options.back() = "rediss://" + address;
  check_entry(run().err, "certificate is not trusted");
  options.insert(options.end(), {"--cacert", certificates.ca_certificate()});
  check_entry(run().err, "certificate is not valid for");
  options.insert(options.end(), {"--sni", "lock.example"});
  check_entry(run().err, "client certificate");
  options.insert(options.end(), {"--cert", certificates.file("client.crt"), "--key",
                                 certificates.file("client.key")});
  CHECK_EXIT(run(), exit_with(0));
}

TEST_CASE("the page explains the message about a server that runs a script, and its remedy works") {
  RedisServer server({.arguments = {"--lua-time-limit", "10"}});
  const std::string cli = "redis-cli -p " + std::to_string(server.port());
  const Run script = Launch({"sh", "-c", "exec " + cli + " EVAL 'while true do end' 0"}).start();
  REQUIRE(wait_until([&server] { return server.command({"PING"}).kind == Reply::Kind::error; }));
  check_entry(redlock(server, {"-q", "--connect-timeout", "1s", "job", "true"}).run().err, "BUSY");
  CHECK_EXIT(Launch({"sh", "-c", cli + " SCRIPT KILL"}).run(), exit_with(0));
  CHECK_EXIT(redlock(server, {"job", "true"}).run(), exit_with(0));
}

TEST_CASE("the page explains the messages about a wrong command line or configuration") {
  SKIP_UNLESS(is_privileged());
  check_explained({
      {"PATH=/no-such-directory; redlock-run job true", "redlock-run: not found"},
      {"redlock-run -q job no-such-program", "cannot run"},
      {"redlock-run -q job no-such-program", "not found in PATH"},
      {"redlock-run -q sleep 1", "is NAME missing?"},
      {"touch a.conf; chmod 0 a.conf; redlock-run --config a.conf job true",
       "grant this user read permission"},
      {"echo 'tll = 1m' > b.conf; redlock-run --config b.conf job true",
       "unknown configuration key"},
      {"echo 'ttl: auto' > c.conf; redlock-run --config c.conf job true", "syntax error"},
      {"redlock-run -r redis://:a/b@lock-server job true", "invalid Redis URL"},
      {"redlock-run -q --schedule Mon 02:30 report -- true", "the expression ends after"},
      {"CRON_TZ=Europe/Atlantis redlock-run --schedule @daily job true", "unknown time zone"},
      {"redlock-run -q --max-run 15M job true", "M means months"},
      {"redlock-run -k 1m job true", "is too short for renewal interval"},
      {"redlock-run -q job redlock-run --once-for 1 job true", "in a nested run"},
      {"redlock-run -q --cgroup /srv job true", "--cgroup:"},
      {"redlock-run -q --result-file /missing/result job true", "cannot write"},
      {"redlock-run -s job true", "there is no shared lock"},
      {"redlock-run -n 9", "there is no descriptor form"},
  });
}

TEST_CASE("the page explains the messages about a job that was not started or was stopped") {
  SKIP_UNLESS(is_privileged());
  const std::string held = "redlock-run a -- env -u REDLOCK_TOKEN redlock-run ";
  const std::string yearly = "redlock-run --schedule @yearly ";
  check_explained({
      {"redlock-run -q --history --overdue 15m", "no runs with --schedule recorded"},
      {"admin SET lock:foreign 1; redlock-run -q foreign true", "it never expires"},
      {held + "a true", "held by"},
      {held + "-w 1 a true 2>&1 | tail -n 1", "gave up after"},
      {held + "-q --schedule @yearly a true", "the lock is taken by other work"},
      {"redlock-run --once-per 1h b true; redlock-run b true", "free again in"},
      {"redlock-run --pause 1h a > /dev/null; redlock-run a true", "paused by"},
      {yearly + "c true; " + yearly + "c true", "already done"},
      {yearly + "-q d false; " + yearly + "d true", "no attempts left"},
      {yearly + "-q --max-delay 1s e true", "did not start within"},
      {"redlock-run -q --history d --overdue 1s", "overdue by"},
      {"redlock-run -q --history d --within 1h", "no success recorded"},
      {"redlock-run -q --history misspelled --overdue 1h", "no runs recorded"},
      {"redlock-run -q --max-run 0.1 f sleep 600", "(--max-run): stopping it"},
      {"exec redlock-run -q g -c 'kill -KILL $$'", "COMMAND was terminated by"},
      {"redlock-run -q --ttl 3s h -c 'redlock-run -q --yes --break h > /dev/null; sleep 600'",
       "lease lost"},
      {"redlock-run -q --ttl 1h j -c 'redlock-run -q --yes --break j > /dev/null & "
       "until redlock-run --list j | grep -q broken; do sleep 0.1; done; kill $!'",
       "the lock was lost before COMMAND ended"},
      {"redlock-run --leftover kill i -c 'sleep 600 &'", "processes that it started still run"},
  });
}

TEST_CASE("questions: a test with a prefix leaves the job's time unused, and is not monitored") {
  SKIP_UNLESS(is_privileged());
  TranscriptHosts hosts;
  const std::string test =
      transcript(kTroubleshootingPage, "How do I test a line without running the job?", "--prefix");
  hosts.runner.run("web1", "redlock-run --schedule @yearly other true");
  hosts.runner.run("web1", value_in(test, "web1$ "));
  hosts.time.advance_to(VirtualTime::kHour);
  hosts.runner.run("web1", "! redlock-run --history | grep trial");
  hosts.runner.run("web2", "redlock-run --schedule '30 2 * * *' nightly false", 1);

  const std::string forget = "redlock-run --prefix test: --forget trial --yes";
  CHECK(contains(source_text(kTroubleshootingPage), forget));
  hosts.runner.run("web1", forget);
  CHECK(hosts.runner.difference(test) == "");
}

TEST_CASE("questions: making up for missed days ends the alarm only if all of them succeed") {
  RedisServer server;
  VirtualTime time(server);
  const TempDir dir;
  const std::string report = dir.write("report", "echo $1\n[ $1 != \"$BROKEN\" ]\n");
  const std::string block =
      code_block(kTroubleshootingPage, "How do I make up for several missed days?", "nightly");
  const std::string line = replace_all(block, "/srv/report", "sh " + report);
  const std::string script = dir.write("make-up", replace_all(line, "redlock-run", "\"$@\""));
  const auto run = [&](const std::string& broken) {
    return time.launch({}).under({"sh", script}).env("BROKEN", broken).run();
  };

  CHECK_EXIT(time.run({"--schedule", "30 2 * * *", "nightly", "true"}), exit_with(0));
  time.advance_to(3 * VirtualTime::kDay + VirtualTime::kHour);
  CHECK(time.history("nightly")["missed"][0]["count"] == 3);

  CHECK_EXIT(run("2030-01-09"), exit_with(1));
  CHECK(time.monitor() == exit_with(1));

  CHECK(run("").out == "2030-01-08\n2030-01-09\n");
  CHECK(time.monitor() == exit_with(1));
  CHECK(time.history("nightly")["missed"][0]["count"] == 3);

  CHECK(time.run({"--schedule", "30 2 * * *", "nightly", "echo", "latest"}).out == "latest\n");
  CHECK(time.monitor() == exit_with(0));
}

TEST_CASE("questions: staging takes the run of production, unless it has its own prefix") {
  RedisServer server;
  const VirtualTime time(server);
  const auto run = [&time](const char* name, const char* prefix) {
    return time.run({"--prefix", prefix, "--schedule", "30 2 * * *", name, "echo", "ran"});
  };
  CHECK(run("shared", "lock:").out == "ran\n");
  CHECK(contains(run("shared", "lock:").err, phrase::kAlreadyDone));
  CHECK(run("separate", "staging:").out == "ran\n");
  CHECK(run("separate", "lock:").out == "ran\n");
}

TEST_CASE("questions: another prefix protects a job from an application that deletes lock:*") {
  RedisServer server;
  const TempDir dir;
  const std::string heading = "Can I use the Redis server of my application?";
  const auto run_during_reset = [&](const std::string& config) {
    Run run = redlock(server, {"--config", dir.write("config", config), "job", "-c",
                               "echo started; until [ -e $GO ]; do sleep 0.02; done; rm $GO"})
                  .env("GO", dir.file("go"))
                  .start();
    run.run_until([&run] { return !run.out().empty(); });

    for (const std::string& key : server.keys()) {
      if (key.starts_with("lock:")) server.command({"DEL", key});
    }
    dir.write("go", "");
    return run.wait();
  };

  const ProcessResult result =
      run_during_reset(code_span(kTroubleshootingPage, heading, "prefix = "));
  CHECK_EXIT(result, exit_with(0));
  CHECK(result.err == "");
  CHECK(contains(run_during_reset("").err, "lost"));
}

TEST_CASE("questions: the monitor misses a job that succeeds only every third time") {
  RedisServer server;
  VirtualTime time(server);
  for (std::int64_t step = 0; step < 9; ++step) {
    time.advance_to(step * 5 * VirtualTime::kMinute);
    const bool succeeds = step % 3 == 0;
    CHECK_EXIT(time.run({"--schedule", "*/5 * * * *", "job", succeeds ? "true" : "false"}),
               exit_with(succeeds ? 0 : 1));
    CHECK(time.monitor() == exit_with(0));
  }
}

TEST_CASE("troubleshooting: a job without --schedule overruns silently, and is still monitored") {
  RedisServer server;
  VirtualTime time(server);
  const TempDir dir;
  const auto line = [&](const std::string& text, const std::string& fields) {
    const std::string block = code_block(kTroubleshootingPage, "Harmless overruns", text);
    const std::string command = replace_all(value_in(block, fields), "/srv/drain", "echo on; cat");
    const std::string script =
        dir.write(text, "exec " + replace_all(command, "redlock-run", "\"$@\""));
    return time.launch({}).under({"sh", script}).env("RR_SKIP_SLEEP", "1");
  };
  const auto job = [&] { return line("--once-per", "* * * * * "); };
  const auto check = [&] { return line("--within", "*/15 * * * * root ").run(); };

  CHECK_EXIT(time.run({"--schedule", "* * * * *", "drain", "true"}), exit_with(0));
  CHECK_EXIT(time.run({"--schedule", "@yearly", "other", "true"}), exit_with(0));
  const std::string forget = code_span(kTroubleshootingPage, "Harmless overruns", "--forget");
  CHECK_EXIT(
      time.launch({}).under({"sh", "-c", replace_all(forget, "redlock-run", "\"$@\""), "sh"}).run(),
      exit_with(0));

  Pipe input;
  Run slow = job().descriptor(0, input.reader.get()).start();
  slow.run_until([&slow] { return !slow.out().empty(); });
  time.advance_to(2 * VirtualTime::kMinute);
  const ProcessResult skipped = job().run();
  CHECK_EXIT(skipped, exit_with(75));
  CHECK(skipped.out + skipped.err == "");
  input.writer.reset();
  CHECK_EXIT(slow.wait(), exit_with(0));

  CHECK(contains(check().err, phrase::kNoEarlierState));
  time.advance_to(20 * VirtualTime::kMinute);
  const ProcessResult healthy = check();
  CHECK(healthy.out + healthy.err == "");
  CHECK(time.monitor() == exit_with(0));

  time.advance_to(VirtualTime::kHour);
  CHECK_EXIT(check(), exit_with(1));
}

TEST_CASE("a job that also starts at boot or with its container reports no repeated start") {
  const std::string option = code_span(kConvertPage, "Does the name mean one job?", "--max-delay");
  CHECK(code_span(kRecipesPage, "Cron in containers", "--max-delay") == option);
  RedisServer server;
  VirtualTime time(server);
  const auto start = [&time](const std::string& options) {
    const std::string line = "exec \"$@\" -q --schedule '30 2 * * *' " + options + " job echo ran";
    const ProcessResult result = time.launch({}).under({"sh", "-c", line, "sh"}).run();
    return result.out + result.err;
  };

  for (std::int64_t day = 0; day < 3; ++day) {
    time.advance_to(day * VirtualTime::kDay);
    CHECK(start("") == "ran\n");
    time.advance_to(day * VirtualTime::kDay + VirtualTime::kHour);
    CHECK(start(option) == "");
  }

  // The host was down at the scheduled time.
  time.advance_to(3 * VirtualTime::kDay + VirtualTime::kHour);
  CHECK(start(option) == "ran\n");
}

TEST_CASE("troubleshooting: a password command passes the password to a nested run") {
  SKIP_UNLESS(is_privileged());
  const Sandbox sandbox(kGroupMember);
  sandbox.write("/etc/redlock-run.conf", "redis = redis://lock-server\n");
  const std::string job = "redlock-run -q outer redlock-run -q inner echo ran";
  CHECK_EXIT(sandbox.shell(job).env("REDLOCK_RUN_PASSWORD", sandbox.password()).run(),
             exit_with(77));

  const std::string setting = code_span(kTroubleshootingPage, kWholePage, "_PASSWORD_COMMAND");
  const ProcessResult result = sandbox.shell("export " + setting + "; " + job)
                                   .env("LOCK_PASSWORD", sandbox.password())
                                   .run();
  CHECK_EXIT(result, exit_with(0));
  CHECK(result.out + result.err == "ran\n");
}

}  // namespace
}  // namespace redlock::test
