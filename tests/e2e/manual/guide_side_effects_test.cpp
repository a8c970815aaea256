// Follows the procedures of redlock-run-guide(7), and checks what they leave behind: the next runs
// happen, the monitor's mail is true, and the history and the pauses of others remain.
#include <doctest/doctest.h>
#include <signal.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <list>
#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "e2e/virtual_time.h"
#include "support/manual/document.h"
#include "support/manual/markdown.h"
#include "support/manual/sandbox.h"
#include "support/processes/terminal.h"
#include "support/program/lock_run.h"
#include "support/program/phrases.h"
#include "support/runner/requirements.h"

namespace redlock::test::guide_side_effects {
namespace {

constexpr std::int64_t kMinute = VirtualTime::kMinute;
constexpr std::int64_t kHour = VirtualTime::kHour;
constexpr std::int64_t kDay = VirtualTime::kDay;

/// The command of the only line in `crontab` that starts redlock-run.
std::string command_in(const std::string& crontab) {
  const std::string line = line_in(crontab, "redlock-run ");
  return line.substr(line.find("redlock-run "));
}

std::string first_job() {
  return command_in(guide("A first job", "PATH="));
}

/// Hosts on which everybody uses one account, without SUDO_USER. Their job /srv/report logs its
/// occurrence and host. It fails while /srv/fail exists, and hangs once if /srv/hang exists.
class Site {
 public:
  explicit Site(std::size_t server_count = 1) : time({}, start_servers(server_count)) {
    sandbox.write("/srv/report", kReport, 0755);
  }

  Launch on(const std::string& host, const std::string& script) {
    time.host = host;
    return time.launch({"-ec", script}, "sh").under(sandbox.command_prefix());
  }
  /// Runs `script`, and checks its exit status.
  ProcessResult run(const std::string& script, int status = 0, const std::string& host = "web1") {
    CAPTURE(script);
    ProcessResult result = on(host, script).run();
    CHECK_EXIT(result, exit_with(status));
    return result;
  }
  /// Stores a schedule with the guide's `line`, as a person does, and returns what that prints.
  std::string store_schedule(const std::string& line) {
    const Terminal terminal;
    CHECK_EXIT(on("web1", line).on_terminal(terminal.path()).run(), exit_with(75));
    return terminal.shown();
  }
  /// What the guide's monitor mails at `seconds`.
  std::string mail_at(std::int64_t seconds) {
    time.advance_to(seconds);
    const std::string monitor = command_in(guide("Monitor the jobs", "--remind 12h"));
    const ProcessResult result = on("web1", monitor).env("RR_SKIP_SLEEP", "1").run();
    return result.out + result.err;
  }
  /// Starts `line`, and returns when its job hangs. The TTL lets it notice a --break soon.
  Run start_hung(const std::string& line) {
    sandbox.write("/srv/hang", "");
    Run hung = on("web1", "exec " + line).env("REDLOCK_RUN_TTL", "6s").start();
    hung.run_until([this] { return !sandbox.exists("/srv/hang"); });
    return hung;
  }

  Sandbox sandbox{"root"};
  /// The servers besides that of the sandbox.
  std::list<RedisServer> more_servers;
  VirtualTime time;

 private:
  static constexpr const char* kReport = R"(#!/bin/sh
    echo "$REDLOCK_OCCURRENCE $RR_HOST_NAME" >> /srv/ran
    if [ -e /srv/hang ]; then rm /srv/hang; exec sleep 600; fi
    [ ! -e /srv/fail ]
  )";

  std::vector<RedisServer*> start_servers(std::size_t count) {
    // The servers have only just started, and their uptime cannot be advanced.
    std::string config = recipe_config() + "min-uptime = 0\n";
    std::vector<RedisServer*> servers{&sandbox.server()};
    for (std::size_t number = 2; number <= count; ++number) {
      const std::string address = "127.0.0." + std::to_string(number);
      servers.push_back(&more_servers.emplace_back(sandbox.server_at(address)));
      config += "redis = redis://:" + sandbox.password() + "@" + address + "\n";
    }
    sandbox.write("/etc/redlock-run.conf", config, 0640);
    return servers;
  }
};

/// The line of a recipe for the job `name`, changed to run the guide's job.
std::string as_nightly(const std::string& heading, const std::string& name) {
  const std::string line = command_in(recipe(heading, "--attempts"));
  return replace_all(replace_all(line, "/srv/" + name, "/srv/report"), name, "nightly");
}

std::string pause_of_hung_job() {
  return code_span(kGuidePage, "Stop a hung job", "--pause ");
}

TEST_CASE("guide: no waiting host restarts a stopped job, and the next nights need no --resume") {
  SKIP_UNLESS(is_privileged());
  Site site;
  const std::string line = as_nightly("Retries on other hosts", "backup");
  REQUIRE(contains(line, " -w 2h "));
  Run hung = site.start_hung(line);
  Run waiter = site.on("web2", "exec " + line).start();
  waiter.run_until([&site] { return site.sandbox.server().exists("{lock:nightly}:waiters"); });

  site.run(pause_of_hung_job());
  site.run(guide("Stop a hung job", "--break nightly"));
  CHECK_EXIT(hung.wait(), exit_with(122));

  std::string expected = "2030-01-07T02:30 web1\n";
  SUBCASE("--resume lets the waiting host restart it") {
    site.run("redlock-run --resume nightly");
    CHECK_EXIT(waiter.wait(), exit_with(0));
    expected += "2030-01-07T02:30 web2\n";
  }
  SUBCASE("the pause expires") {
    // A wait ignores virtual time. Another run stands for its last minute, and TERM for its end.
    site.time.advance_to(2 * kHour - kMinute);
    site.run(replace_all(line, " -w 2h ", " -w 1s "), 75, "web3");
    CHECK(!waiter.ended());
    waiter.signal(SIGTERM);
    waiter.wait();

    for (const int night : {1, 2}) {
      site.time.advance_to(night * kDay);
      site.run(line);
    }
    expected += "2030-01-08T02:30 web1\n2030-01-09T02:30 web1\n";
    CHECK(contains(site.mail_at(3 * kDay + 20 * kMinute), "nightly: " + phrase::kOverdueBy));
  }
  CHECK_SAFETY(site.sandbox.ran() == expected);
}

TEST_CASE("guide: no poll restarts a stopped job, and the next night needs no --resume") {
  SKIP_UNLESS(is_privileged());
  Site site;
  std::string line = as_nightly("Catching up and retrying by polling", "vacuum");
  REQUIRE(contains(line, " --max-delay 1h "));
  std::string length = "1h";
  SUBCASE("--max-delay 1h") {}
  SUBCASE("--max-delay inf") {
    line = replace_all(line, " 1h ", " inf ");
    length = "24h";
  }

  Run hung = site.start_hung(line);
  site.time.advance_to(2 * kMinute);
  site.run(replace_all(pause_of_hung_job(), " 2h ", " " + length + " "));
  site.run(guide("Stop a hung job", "--break nightly"));
  CHECK_EXIT(hung.wait(), exit_with(122));

  for (const std::int64_t poll : {5 * kMinute, 55 * kMinute, 65 * kMinute, kDay - 5 * kMinute}) {
    site.time.advance_to(poll);
    site.run(line, 75, "web2");
  }
  site.time.advance_to(kDay + 5 * kMinute);
  site.run(line, 0, "web2");
  CHECK_SAFETY(site.sandbox.ran() == "2030-01-07T02:30 web1\n2030-01-08T02:30 web2\n");
}

TEST_CASE(
    "guide: a failed job is rerun while one of three servers is down, and keeps its history") {
  SKIP_UNLESS(is_privileged());
  Site site(3);
  site.run(first_job());
  site.more_servers.back().kill9();
  site.time.advance_to(kDay);
  site.sandbox.write("/srv/fail", "");
  site.run(first_job(), 1);
  site.sandbox.remove("/srv/fail");
  CHECK(contains(site.mail_at(kDay + 6 * kHour), "nightly: " + phrase::kOverdueBy));

  // Each way that the user may try first names the option of the guide.
  const std::string option = "--attempts 2";
  const std::string line = guide("Rerun a job", "*' nightly -c");
  CHECK(contains(site.run(line, 75, "web2").err, option));
  CHECK(contains(site.run(guide("Rerun a job", "--forget"), 69).err, option));
  site.run(guide("Rerun a job", option), 0, "web2");

  CHECK(contains(site.run(line, 0, "web3").err, phrase::kAlreadyDone));
  CHECK_SAFETY(site.sandbox.ran() ==
               "2030-01-07T02:30 web1\n2030-01-08T02:30 web1\n2030-01-08T02:30 web2\n");
  CHECK(!contains(site.mail_at(kDay + 20 * kHour), phrase::kOverdueBy));
  const std::string history = site.run("redlock-run --json --history nightly").out;
  CHECK(nlohmann::json::parse(history).at("runs").size() == 3);
}

TEST_CASE("guide: forgetting a success keeps the history only with --schedule") {
  SKIP_UNLESS(is_privileged());
  Site site;
  site.run(first_job());
  site.time.advance_to(kDay);
  site.run(first_job());
  const auto lists_first_night = [&site] {
    return contains(site.on("web1", "redlock-run --history nightly").run().out, "2030-01-07T02:30");
  };

  const std::string forget = guide("Rerun a job", "--forget");
  site.run(forget);
  CHECK(lists_first_night());
  site.run(replace_all(forget, "--schedule '30 2 * * *'", ""));
  CHECK(!lists_first_night());
}

TEST_CASE("guide: the monitor reports a renamed job whose new line is broken") {
  SKIP_UNLESS(is_privileged());
  Site site;
  site.run(first_job());
  site.run("redlock-run --schedule @yearly other true");
  CHECK(contains(site.mail_at(6 * kHour), phrase::kNoEarlierState));

  site.run(guide("Rename a job", "--pause"));
  CHECK(contains(site.store_schedule(guide("Rename a job", "--max-delay")), phrase::kWasSkipped));
  site.run(guide("Retire a job", "--forget"));
  site.run(code_span(kGuidePage, "Retire a job", "--resume"));
  CHECK(site.mail_at(kDay - kMinute) == "");
  CHECK(site.run("redlock-run --json --list").out == "[]\n");
  CHECK_SAFETY(site.sandbox.ran() == "2030-01-07T02:30 web1\n");

  site.time.advance_to(kDay);
  SUBCASE("the line is broken") {
    site.run(replace_all(first_job(), "nightly", "--report"), 64);
    CHECK(site.mail_at(kDay + 20 * kMinute).starts_with("report: " + phrase::kOverdueBy));
  }
  SUBCASE("the line works") {
    site.run(replace_all(first_job(), "nightly", "report"));
    CHECK(site.mail_at(kDay + 20 * kMinute) == "");
  }
}

TEST_CASE("guide: --status shows a waiting run, which would repeat a renamed job after --resume") {
  SKIP_UNLESS(is_privileged());
  Site site;
  const std::string line = as_nightly("Retries on other hosts", "backup");
  site.run(guide("Rename a job", "--pause"));
  Run waiter = site.on("web2", "exec " + line).start();
  const Launch status =
      site.on("web1", "redlock-run " + code_span(kGuidePage, "Rename a job", "--status"));
  waiter.run_until([&status] { return contains(status.run().out, "1 waiting"); });
  site.run(replace_all(line, " nightly ", " report "));

  std::string expected = "2030-01-07T02:30 web1\n";
  SUBCASE("it is stopped") {
    waiter.signal(SIGTERM);
    waiter.wait();
    CHECK(wait_until([&status] { return !contains(status.run().out, "waiting"); }));
  }
  SUBCASE("it is left") {
    expected += "2030-01-07T02:30 web2\n";
  }

  site.run(guide("Retire a job", "--forget"));
  site.run(code_span(kGuidePage, "Retire a job", "--resume"));
  waiter.wait();
  CHECK(site.sandbox.ran() == expected);
}

TEST_CASE("guide: the monitor reports a new job that never starts only if its schedule is stored") {
  SKIP_UNLESS(is_privileged());
  Site site;
  site.run("redlock-run --schedule @yearly other true");
  CHECK(contains(site.mail_at(0), phrase::kNoEarlierState));
  CHECK(site.mail_at(6 * kHour) == "");

  CHECK(contains(source_text(kGuidePage), "[store its schedule](#change-a-schedule)"));
  const std::string line = guide("Change a schedule", "--max-delay");
  SUBCASE("by hand") {
    site.store_schedule(line);
  }
  SUBCASE("in a script, which causes one mail") {
    site.run(line, 75);
    CHECK(contains(site.mail_at(7 * kHour), "nightly: a start was skipped"));
  }
  CHECK(site.mail_at(kDay + kHour) == "");
  CHECK(site.mail_at(kDay + 2 * kHour).starts_with("nightly: " + phrase::kOverdueBy));
  CHECK(site.sandbox.ran() == "");
}

TEST_CASE("guide: a script's freeze ends no pause of its account, and exports no SUDO_USER") {
  SKIP_UNLESS(is_privileged());
  Site site;
  site.run("for job in nightly migrate sync; do redlock-run $job -- true; done");
  const std::string script = code_span(kGuidePage, "Freeze for a deployment", "trap ") + "\n" +
                             guide("Freeze for a deployment", "--pause") +
                             "redlock-run -q nightly true || echo frozen\n"
                             "redlock-run -q migrate -c 'echo migrated by ${SUDO_USER-unset}'\n";
  std::string login;
  std::string seen_user = "unset";
  SUBCASE("logged in to the account") {}
  SUBCASE("through sudo from a shared account") {
    login = "export SUDO_USER=ops\n";
    seen_user = "ops";
  }
  const auto deploy = [&](int status) { return site.run(login + script, status).out; };

  CHECK(contains(deploy(0), "frozen\nmigrated by " + seen_user + "\n"));
  site.run("redlock-run nightly true");

  site.run(login + "redlock-run --pause 8h migrate", 0, "web2");
  CHECK(!contains(deploy(75), "migrated"));
  site.run("redlock-run migrate -- true", 75);
  site.run("redlock-run nightly true");

  site.run(login + "redlock-run --pause 8h '*'", 0, "web2");
  deploy(75);
  site.run("redlock-run sync -- true", 75);
}

/// Whether the paragraph or list item of the README that contains `text` links to `target`.
bool readme_links(const std::string& text, const std::string& target) {
  const std::string readme = replace_all(source_text(kReadme), "\n- ", "\n\n");
  const std::size_t at = readme.find(text);
  REQUIRE_MESSAGE(at != std::string::npos, text);
  const std::size_t begin = readme.rfind("\n\n", at);
  const MarkdownSection paragraph{.prose = readme.substr(begin, readme.find("\n\n", at) - begin)};
  return std::ranges::contains(paragraph.link_targets(), target);
}

TEST_CASE("README: a task that needs more than the obvious command links to its procedure") {
  for (const char* anchor : {"#change-a-schedule", "#rename-a-job", "#retire-a-job"})
    CHECK_MESSAGE(readme_links("--acknowledge NAME", kGuidePage + anchor), std::string(anchor));
  CHECK(readme_links("already failed", kGuidePage + "#rerun-a-job"));
  CHECK(readme_links("Three independent servers", kServersPage + "#move-to-other-servers"));
}

TEST_CASE(
    "README: the false alarms of an hourly job that is now daily end only with its schedule") {
  SKIP_UNLESS(is_privileged());
  Site site;
  site.time.advance_to(9 * kHour);
  site.run(replace_all(first_job(), "30 2 ", "30 * "));
  CHECK(contains(site.mail_at(9 * kHour + 20 * kMinute), phrase::kNoEarlierState));

  for (const int hour : {10, 11}) {
    CHECK(contains(site.mail_at(hour * kHour + 20 * kMinute), phrase::kOverdueBy));
    site.run(replace_all(code_span(kReadme, "Monitoring", "--acknowledge"), "NAME", "nightly"));
  }

  // Storing the schedule also ends an alarm that has begun.
  CHECK(contains(site.mail_at(12 * kHour + 20 * kMinute), phrase::kOverdueBy));
  site.store_schedule(
      replace_all(guide("Change a schedule", "--max-delay"), "0 4 * * *", "30 2 * * *"));
  site.run("redlock-run -q --history --overdue 15m");
  for (int hour = 13; hour < 24; ++hour) CHECK(site.mail_at(hour * kHour + 20 * kMinute) == "");
  CHECK(contains(site.mail_at(kDay + 20 * kMinute), phrase::kOverdueBy));
}

}  // namespace
}  // namespace redlock::test::guide_side_effects
