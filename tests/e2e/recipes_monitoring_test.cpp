// Runs the monitoring recipe, and evaluates the shipped alert rules on the metrics that it exports.
#include <doctest/doctest.h>

#include <ctime>
#include <sstream>
#include <string>
#include <vector>

#include "support/document.h"
#include "support/lock_run.h"
#include "support/requirements.h"
#include "support/sandbox.h"

TEST_SUITE_BEGIN("recipes");

namespace redlock::test {
namespace {

const std::string kDumpAlert = R"(alertname="JobWithoutSuccess",name="dump")";
const std::string kExportAlert = R"(alertname="HistoryExportStale")";

struct MonitoringHost {
  explicit MonitoringHost(const std::string& user = kGroupMember) : sandbox(user) {}

  Sandbox sandbox;

  Launch shell(const std::string& script) const { return sandbox.shell(script); }
  Launch exporter() const {
    const std::string directory = "/var/lib/prometheus/node-exporter";
    std::string script = recipe("Monitoring").at(1);
    return shell(script.replace(script.find(directory), directory.size(), "/srv"));
  }
  std::string metrics() const { return sandbox.read("/srv/jobs.prom"); }
  std::string export_metrics() const {
    CHECK_EXIT(exporter().run(), exit_with(0));
    return metrics();
  }

  /// Checks that exactly `alerts` fire if the file stays unchanged for `minutes`.
  void check_alerts(const std::vector<std::string>& alerts, int minutes = 1) const {
    std::ostringstream test;
    test << "rule_files: [" RR_SOURCE_DIR "/scripts/packaging/redlock-run.rules.yml]\n"
         << "tests:\n- interval: 1m\n  input_series:\n";
    std::istringstream samples(metrics());
    std::string series;
    // The clock of promtool starts at 0.
    for (std::time_t value = 0; samples >> series >> value;) {
      test << "  - {series: '" << series << "', values: '" << value - std::time(nullptr) << "+0x"
           << minutes << "'}\n";
    }
    test << "  promql_expr_test:\n  - expr: ALERTS\n    eval_time: " << minutes
         << "m\n    exp_samples:\n";
    for (const std::string& alert : alerts) {
      test << "    - {value: 1, labels: 'ALERTS{alertstate=\"firing\"," << alert << "}'}\n";
    }
    sandbox.write("/srv/test.yml", test.str());
    // As root, because the source directory may be inaccessible to other users.
    const ProcessResult result =
        Launch({"promtool", "test", "rules", "test.yml"}).under(sandbox.command_prefix()).run();
    INFO(test.str(), result.out);
    CHECK_EXIT(result, exit_with(0));
  }
};

TEST_CASE("monitoring: cron and Prometheus report a job until it succeeds") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_program("promtool", "prometheus"));
  const MonitoringHost host(root_and_group_member());
  const std::string crontab = recipe("Monitoring").at(0);
  const Launch check = host.shell(crontab.substr(crontab.find("redlock-run ")));
  CHECK_EXIT(host.shell("redlock-run dump false").run(), exit_with(1));
  CHECK(contains(check.run().out, "dump: no success recorded; last run 20"));
  host.export_metrics();
  host.check_alerts({kDumpAlert});

  CHECK_EXIT(host.shell("redlock-run dump true").run(), exit_with(0));
  const ProcessResult healthy = check.run();
  CHECK_EXIT(healthy, exit_with(0));
  CHECK(healthy.out + healthy.err == "");
  const std::string metrics = host.export_metrics();
  host.check_alerts({});

  // On any date, one of these zones is on daylight saving time.
  const std::string sample = metrics.substr(metrics.find("{name=\"dump\"}"));
  for (const char* zone : {"CET-1CEST,M3.5.0,M10.5.0", "AEST-10AEDT,M10.1.0,M4.1.0"}) {
    CHECK_EXIT(host.exporter().env("TZ", zone).run(), exit_with(0));
    CHECK(host.metrics().ends_with(sample));
  }
}

TEST_CASE("monitoring: the alert fires for a job whose history was evicted") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_program("promtool", "prometheus"));
  MonitoringHost host;
  RedisServer& server = host.sandbox.server();
  CHECK_EXIT(host.shell("redlock-run dump false").run(), exit_with(1));
  const std::string history = "{lock:dump}:history{}:fence";
  REQUIRE(server.exists(history));
  server.command({"CONFIG", "SET", "maxmemory-policy", "volatile-lru"});
  server.command({"CONFIG", "SET", "maxmemory", "1"});
  REQUIRE(wait_until([&] { return !server.exists(history); }));
  server.command({"CONFIG", "SET", "maxmemory", "0"});
  host.export_metrics();
  host.check_alerts({kDumpAlert});
}

TEST_CASE("monitoring: a failed or incomplete export raises an alert and clears none") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_program("promtool", "prometheus"));
  const MonitoringHost host;
  const Launch unreachable = host.exporter().env("REDLOCK_RUN_REDIS", "redis://lock-1");
  CHECK_EXIT(unreachable.run(), exit_with(69));
  host.check_alerts({kExportAlert});

  CHECK_EXIT(host.shell("redlock-run dump false").run(), exit_with(1));
  const std::string complete = host.export_metrics();
  // The only reachable server has no record of the job.
  const RedisServer empty(host.sandbox.server_at("127.0.0.2"));
  const Launch minority =
      host.exporter()
          .env("REDLOCK_RUN_REDIS", "redis://lock-1 redis://lock-2 redis://lock-3")
          .env("REDLOCK_RUN_PASSWORD", host.sandbox.password());
  CHECK_EXIT(minority.run(), exit_with(69));
  CHECK(host.metrics() == complete);
  host.check_alerts({kDumpAlert, kExportAlert}, 11);
}

TEST_CASE("monitoring: a first run is omitted until it has lasted a day") {
  SKIP_UNLESS(is_privileged());
  MonitoringHost host;
  const auto export_after_hours = [&host](std::time_t hours) {
    const std::string since = std::to_string(std::time(nullptr) - hours * 3600);
    const std::string token = std::string(32, 'a') + ".1@web:7:" + since;
    host.sandbox.server().command({"SET", "lock:dump", token, "EX", "600"});
    host.sandbox.server().set("{lock:dump}:fence", since + "000");
    return host.export_metrics();
  };
  CHECK(!contains(export_after_hours(23), "dump"));
  CHECK(contains(export_after_hours(25), "{name=\"dump\"} 0\n"));
}

TEST_CASE("monitoring: --pause neither adds nor removes a job, and --forget removes it") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_program("promtool", "prometheus"));
  const MonitoringHost host;
  CHECK_EXIT(host.shell("redlock-run dump false").run(), exit_with(1));
  CHECK_EXIT(host.shell("redlock-run --pause 1h dump && redlock-run --pause 1h new").run(),
             exit_with(0));
  host.export_metrics();
  host.check_alerts({kDumpAlert});
  CHECK_EXIT(host.shell("redlock-run --forget dump --yes").run(), exit_with(0));
  CHECK(!contains(host.export_metrics(), "name="));
}

}  // namespace
}  // namespace redlock::test

TEST_SUITE_END();
