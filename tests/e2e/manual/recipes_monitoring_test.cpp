// Runs the documented monitoring checks, and evaluates the shipped alert rules on the export.
#include <doctest/doctest.h>
#include <fmt/format.h>

#include <algorithm>
#include <ctime>
#include <sstream>
#include <string>
#include <vector>

#include "e2e/virtual_time.h"
#include "support/manual/document.h"
#include "support/manual/sandbox.h"
#include "support/program/lock_run.h"
#include "support/program/phrases.h"
#include "support/runner/requirements.h"

namespace redlock::test {
namespace {

const std::string kDumpAlert = R"(alertname="JobWithoutSuccess",name="dump")";
const std::string kExportAlert = R"(alertname="HistoryExportStale")";
const std::string kOverdueAlert = R"(alertname="JobOverdue",name="report")";

/// The command in the only line of `crontab` that runs redlock-run.
std::string monitoring_command(const std::string& crontab) {
  const std::string line = line_in(crontab, "redlock-run ");
  return line.substr(line.find("redlock-run "));
}

/// The start of a command line for a daily job that was due two to three hours ago.
std::string run_due_earlier() {
  const std::time_t hour = (std::time(nullptr) / 3600 - 2) % 24;
  return "CRON_TZ=UTC redlock-run --schedule '0 " + std::to_string(hour) + " * * *' ";
}

struct MonitoringHost {
  explicit MonitoringHost(const std::string& user = kGroupMember) : sandbox(user) {}

  Sandbox sandbox;
  /// The job that gets the limit in the recipe's rule file. If empty, that file is not used.
  std::string selected_job;

  Launch shell(const std::string& script) const { return sandbox.shell(script); }
  Launch exporter() const {
    const std::string directory = "/var/lib/prometheus/node-exporter";
    std::string script = monitoring_command(recipe("Prometheus", "--metrics-file"));
    return shell(script.replace(script.find(directory), directory.size(), "/srv"));
  }
  std::string metrics() const { return sandbox.read("/srv/jobs.prom"); }
  std::string export_metrics() const {
    const ProcessResult result = exporter().run();
    CHECK_EXIT(result, exit_with(0));
    CHECK(result.out + result.err == "");
    return metrics();
  }

  /// Checks that exactly `alerts` fire if the file stays unchanged for `minutes`.
  void check_alerts(const std::vector<std::string>& alerts, int minutes = 6) const {
    std::string limits = recipe("Prometheus", "record: redlock_job_max_age_seconds");
    limits = replace_all(limits, "refresh", selected_job);
    sandbox.write("/srv/limits.yml", selected_job.empty() ? "" : limits);
    // The sandbox may hide the source directory.
    sandbox.write("/srv/rules.yml",
                  read_file(RR_SOURCE_DIR "/scripts/packaging/redlock-run.rules.yml"));

    std::ostringstream test;
    test << "rule_files: [limits.yml, rules.yml]\ntests:\n- interval: 1m\n  input_series:\n";
    std::istringstream lines(metrics());
    for (std::string line; std::getline(lines, line);) {
      if (line.starts_with('#')) continue;
      const std::string series = line.substr(0, line.rfind(' '));
      std::time_t value = std::stol(line.substr(series.size()));
      // The clock of promtool starts at 0.
      if (contains(series, "_timestamp_")) value -= std::time(nullptr);
      test << "  - {series: '" << series << "', values: '" << value << "+0x" << minutes << "'}\n";
    }
    test << "  promql_expr_test:\n  - expr: ALERTS{alertstate='firing'}\n    eval_time: " << minutes
         << "m\n    exp_samples:\n";
    for (const std::string& alert : alerts) {
      test << "    - {value: 1, labels: 'ALERTS{alertstate=\"firing\"," << alert << "}'}\n";
    }
    sandbox.write("/srv/test.yml", test.str());
    const ProcessResult result = Launch({"promtool", "test", "rules", "test.yml"})
                                     .under(sandbox.command_prefix())
                                     .run(kComputeTimeout);
    INFO(test.str(), result.out);
    CHECK_EXIT(result, exit_with(0));
  }
};

TEST_CASE("monitoring: cron and Prometheus report an overdue job until it is paused or succeeds") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_program("promtool", "prometheus"));
  const MonitoringHost host(root_and_group_member());
  const Launch check = host.shell(monitoring_command(guide("Monitor the jobs", "--remind 12h")));
  CHECK_EXIT(host.shell(run_due_earlier() + "healthy true").run(), exit_with(0));
  for (const char* name : {"report", "paused"})
    CHECK_EXIT(host.shell(run_due_earlier() + name + " false").run(), exit_with(1));
  CHECK_EXIT(host.shell("redlock-run --pause 1h paused && redlock-run --acknowledge paused").run(),
             exit_with(0));
  const ProcessResult overdue = check.run();
  CHECK_EXIT(overdue, exit_with(1));
  CHECK(overdue.out.starts_with("report: " + phrase::kOverdueBy));
  CHECK(std::ranges::count(overdue.out, '\n') == 1);
  CHECK(contains(overdue.err, "it covers 3 jobs"));
  const ProcessResult repeated = check.run();
  CHECK_EXIT(repeated, exit_with(1));
  CHECK(repeated.out + repeated.err == "");
  host.export_metrics();
  host.check_alerts({kOverdueAlert});

  CHECK_EXIT(host.shell(run_due_earlier() + "--attempts 2 report true").run(), exit_with(0));
  const ProcessResult healthy = check.run();
  CHECK_EXIT(healthy, exit_with(0));
  CHECK(healthy.out + healthy.err == "");
  host.export_metrics();
  host.check_alerts({});
}

TEST_CASE("monitoring: Prometheus reports a run that exceeds the limit in the recipe") {
  SKIP_UNLESS(has_program("promtool", "prometheus"));
  RedisServer server;
  VirtualTime time(server);
  const TempDir dir;
  dir.write("limits.yml", recipe("Prometheus", "record: redlock_job_max_duration_seconds"));
  Run run = time.launch({"--ttl", "1d", "nightly", "-c", "echo on; exec sleep 600"}).start();
  run.run_until([&run] { return !run.out().empty(); });

  for (const int hours : {1, 3}) {
    time.advance_to(hours * VirtualTime::kHour);
    CHECK_EXIT(time.run({"--history", "--metrics-file", dir.file("jobs.prom")}), exit_with(0));
    std::string test = "rule_files: [limits.yml, " RR_SOURCE_DIR
                       "/scripts/packaging/redlock-run.rules.yml]\ntests:\n- input_series:\n";
    for (const std::string& line : lines_of(read_file(dir.file("jobs.prom")))) {
      if (!line.starts_with('#'))
        test += "  - {series: '" + replace_all(line, " ", "', values: '") + "x5'}\n";
    }
    test +=
        "  promql_expr_test:\n  - expr: count(ALERTS{alertname='JobRunningTooLong'})\n"
        "    eval_time: 2m\n    exp_samples: [";
    test += hours == 3 ? "{value: 1}]\n" : "]\n";

    const ProcessResult result =
        Launch({"promtool", "test", "rules", dir.write("test.yml", test)}).run(kComputeTimeout);
    INFO(test, result.out);
    CHECK_EXIT(result, exit_with(0));
  }
}

TEST_CASE("monitoring: cron and Prometheus report a job without a schedule until it succeeds") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_program("promtool", "prometheus"));
  MonitoringHost host(root_and_group_member());
  host.selected_job = "refresh";
  CHECK_EXIT(host.shell("redlock-run unselected false").run(), exit_with(1));
  const Launch check = host.shell(monitoring_command(guide("Monitor the jobs", "--within 26h")));
  CHECK_EXIT(host.shell("redlock-run refresh false").run(), exit_with(1));
  CHECK(contains(check.run().out,
                 "refresh: " + phrase::kNoSuccessRecorded + "; " + phrase::kLastRun + "20"));
  host.export_metrics();
  host.check_alerts({R"(alertname="JobWithoutSuccess",name="refresh")"});

  CHECK_EXIT(host.shell("redlock-run refresh true").run(), exit_with(0));
  const ProcessResult healthy = check.run();
  CHECK_EXIT(healthy, exit_with(0));
  CHECK(healthy.out + healthy.err == "");
  host.export_metrics();
  host.check_alerts({});
}

TEST_CASE("monitoring: Prometheus reports a selected name that no job has") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_program("promtool", "prometheus"));
  MonitoringHost host;
  host.selected_job = "dump";
  CHECK_EXIT(host.shell("redlock-run dumps true").run(), exit_with(0));
  host.export_metrics();
  host.check_alerts({kDumpAlert});
}

TEST_CASE("monitoring: the Nagios plugin reports OK, WARNING, CRITICAL and UNKNOWN") {
  SKIP_UNLESS(is_privileged());
  const MonitoringHost host;
  host.sandbox.write("/srv/plugin", recipe("Nagios and Icinga", "CRITICAL: "), 0755);
  const Launch plugin = host.shell("./plugin");
  const auto check_result = [](const ProcessResult& result, int status, const std::string& start) {
    CHECK_EXIT(result, exit_with(status));
    CHECK_MESSAGE(result.out.starts_with(start), result.out);
  };
  CHECK_EXIT(host.shell(run_due_earlier() + "healthy true").run(), exit_with(0));
  check_result(plugin.run(), 0, "OK: ");

  // Three servers, of which the last is down.
  const RedisServer second(host.sandbox.server_at("127.0.0.2"));
  const std::string configuration = host.sandbox.read("/etc/redlock-run.conf");
  const std::string more = fmt::format("redis = {}\nredis = redis://127.0.0.3\nquiet = true\n",
                                       second.url(":" + host.sandbox.password()));
  host.sandbox.write("/etc/redlock-run.conf", configuration + more);
  const ProcessResult degraded = plugin.run();
  check_result(degraded, 1, "WARNING: ");
  CHECK(lines_of(degraded.out).size() == 1);
  CHECK(contains(degraded.out, "127.0.0.3:6379: connection refused"));
  host.sandbox.write("/etc/redlock-run.conf", configuration);

  CHECK_EXIT(host.shell(run_due_earlier() + "report false").run(), exit_with(1));
  check_result(plugin.run(), 2, "CRITICAL: report: " + phrase::kOverdueBy);
  check_result(Launch(plugin).env("REDLOCK_RUN_REDIS", "redis://lock-1").run(), 3, "UNKNOWN: ");
}

TEST_CASE("monitoring: the alert fires for a selected job whose history was evicted") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_program("promtool", "prometheus"));
  MonitoringHost host;
  host.selected_job = "dump";
  RedisServer& server = host.sandbox.server();
  CHECK_EXIT(host.shell(run_due_earlier() + "dump -- true").run(), exit_with(0));
  const std::string history = "{lock:dump}:history{}:fence";
  const std::string record = "{lock:dump}:once{lock:dump}:fence";
  REQUIRE(server.exists(history));
  REQUIRE(server.exists(record));
  server.command({"CONFIG", "SET", "maxmemory-policy", "allkeys-lru"});
  server.command({"CONFIG", "SET", "maxmemory", "1"});
  REQUIRE(wait_until([&] { return !server.exists(history) && !server.exists(record); }));
  server.command({"CONFIG", "SET", "maxmemory", "0"});
  host.export_metrics();
  host.check_alerts({kDumpAlert});
}

TEST_CASE("monitoring: a failed or incomplete export raises an alert and clears none") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_program("promtool", "prometheus"));
  MonitoringHost host;
  const Launch unreachable = host.exporter().env("REDLOCK_RUN_REDIS", "redis://lock-1");
  CHECK_EXIT(unreachable.run(), exit_with(69));
  host.check_alerts({kExportAlert});

  host.selected_job = "dump";
  CHECK_EXIT(host.shell("redlock-run dump -- false").run(), exit_with(1));
  const std::string complete = host.export_metrics();
  // The only reachable server has no record of the job.
  const RedisServer empty(host.sandbox.server_at("127.0.0.2"));
  const Launch minority =
      host.exporter()
          .env("REDLOCK_RUN_REDIS", "redis://lock-1 redis://lock-2 redis://lock-3")
          .env("REDLOCK_RUN_PASSWORD", host.sandbox.password());
  CHECK_EXIT(minority.run(), exit_with(69));
  CHECK(host.metrics().starts_with(complete.substr(0, complete.find("redlock_history_server_up"))));
  host.check_alerts(
      {kDumpAlert, kExportAlert, R"(alertname="LockServerDown",server="redis://lock-2:6379")",
       R"(alertname="LockServerDown",server="redis://lock-3:6379")"},
      11);
}

TEST_CASE("monitoring: a first run has no time of success until it has lasted a day") {
  SKIP_UNLESS(is_privileged());
  MonitoringHost host;
  const auto export_after_hours = [&host](std::time_t hours) {
    const std::string since = std::to_string(std::time(nullptr) - hours * 3600);
    const std::string token = std::string(32, 'a') + ".1@web:7:" + since;
    host.sandbox.server().command({"SET", "lock:dump", token, "EX", "600"});
    host.sandbox.server().set("{lock:dump}:fence", since + "000");
    return host.export_metrics();
  };
  const std::string series = "redlock_history_last_success_timestamp_seconds{name=\"dump\"}";
  CHECK(!contains(export_after_hours(23), series));
  CHECK(contains(export_after_hours(25), series + " 0\n"));
}

TEST_CASE("monitoring: --pause does not clear JobWithoutSuccess, and --forget removes the series") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_program("promtool", "prometheus"));
  MonitoringHost host;
  host.selected_job = "dump";
  CHECK_EXIT(host.shell("redlock-run dump -- false").run(), exit_with(1));
  CHECK_EXIT(host.shell("redlock-run --pause 1h dump && redlock-run --pause 1h new").run(),
             exit_with(0));
  host.export_metrics();
  host.check_alerts({kDumpAlert});
  CHECK_EXIT(host.shell("redlock-run --forget dump --yes && redlock-run --resume dump").run(),
             exit_with(0));
  const std::string metrics = host.export_metrics();
  CHECK(!contains(metrics, "dump"));
  CHECK(!contains(metrics, "success_timestamp_seconds{name="));
  CHECK(contains(metrics, "redlock_history_paused{name=\"new\"} 1\n"));
}

}  // namespace
}  // namespace redlock::test
