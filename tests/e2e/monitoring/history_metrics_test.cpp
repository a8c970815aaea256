// --history --metrics-file, and the alert rules that depend on it.
#include <doctest/doctest.h>
#include <fcntl.h>

#include <ctime>
#include <filesystem>
#include <iterator>
#include <string>
#include <vector>

#include "e2e/once_job.h"
#include "e2e/virtual_time.h"
#include "support/program/lock_run.h"
#include "support/program/phrases.h"
#include "support/runner/requirements.h"
#include "support/servers/quorum.h"

namespace redlock::test {
namespace {

const std::string kExportSeries = "redlock_history_export_timestamp_seconds";
const std::string kSuccessSeries = "redlock_history_last_success_timestamp_seconds";
const std::string kDurationSeries = "redlock_history_last_success_duration_seconds";
const std::string kStartSeries = "redlock_history_current_start_timestamp_seconds";
const std::string kDueSeries = "redlock_history_due_timestamp_seconds";
const std::string kPausedSeries = "redlock_history_paused";
const std::string kServerSeries = "redlock_history_server_up";

/// The value of `series`, which must occur once; -1 if it is missing.
std::time_t exported_value(const std::string& metrics, const std::string& series) {
  const std::string start = '\n' + series + ' ';
  const std::size_t at = metrics.find(start);
  CHECK(at == metrics.rfind(start));
  return at == std::string::npos ? -1 : std::stol(metrics.substr(at + start.size()));
}

/// The series of `server`; `labels` follow its own.
std::string series_of(const RedisServer& server, const std::string& labels = "") {
  return kServerSeries + "{server=\"" + server.url() + '"' + labels + '}';
}

struct ExportingHost {
  explicit ExportingHost(std::size_t servers = 1) : quorum(servers) {}

  Quorum quorum;
  const TempDir dir;
  const std::string file = dir.file("jobs.prom");

  void run(const std::vector<std::string>& args, int status = 0) const {
    CHECK_EXIT(redlock(quorum, args).env("CRON_TZ", "UTC").run(), exit_with(status));
  }
  Launch exporter() const { return redlock(quorum, {"--metrics-file", file, "--history"}); }
  /// Checks that the export succeeds silently, and returns the file.
  std::string export_metrics(const std::vector<std::string>& operands = {}) const {
    const ProcessResult result = exporter().args(operands).run();
    CHECK_EXIT(result, exit_with(0));
    CHECK(result.out + result.err == "");
    return read_file(file);
  }
};

TEST_CASE("the export has each job's last success, due time and pause") {
  const ExportingHost host;
  const std::time_t began = std::time(nullptr);
  // Half a day from the nearest scheduled time.
  const std::time_t last_due = (began - 12L * 3600) / 3600 * 3600;
  const std::string daily = "0 " + std::to_string(last_due / 3600 % 24) + " * * *";
  host.run({"--schedule", daily, "good", "true"});
  host.run({"--schedule", daily, "bad", "false"}, 1);
  host.run({"plain", "true"});
  host.run({"--pause", "1h", "plain"});
  const std::string metrics = host.export_metrics();
  CAPTURE(metrics);
  for (const std::string& series :
       {kExportSeries, kSuccessSeries + R"({name="good"})", kSuccessSeries + R"({name="plain"})"}) {
    CHECK(exported_value(metrics, series) >= began - 1);
    CHECK(exported_value(metrics, series) <= std::time(nullptr) + 1);
  }
  CHECK(exported_value(metrics, kSuccessSeries + R"({name="bad"})") == 0);
  CHECK(exported_value(metrics, kDueSeries + R"({name="good"})") == last_due + 86'400);
  CHECK(exported_value(metrics, kDueSeries + R"({name="bad"})") == last_due);
  CHECK(exported_value(metrics, kDueSeries + R"({name="plain"})") == -1);
  CHECK(exported_value(metrics, kPausedSeries + R"({name="good"})") == 0);
  CHECK(exported_value(metrics, kPausedSeries + R"({name="plain"})") == 1);
}

TEST_CASE("the export has the start of the oldest run whose lease has not ended") {
  ExportingHost host;
  RedisServer& server = host.quorum[0];
  VirtualTime time(server);
  const auto start = [&time](const std::string& slots) {
    Run run = time.launch({"--ttl", "1h", "--slots", slots, "job", "-c", "echo on; exec sleep 600"})
                  .start();
    run.run_until([&run] { return !run.out().empty(); });
    return run;
  };
  const auto exported_start = [&] {
    CHECK_EXIT(time.run({"--history", "--metrics-file", host.file}), exit_with(0));
    return exported_value(read_file(host.file), kStartSeries + R"({name="job"})");
  };

  CHECK_EXIT(time.run({"job", "true"}), exit_with(0));
  CHECK(exported_start() == 0);
  std::string slots = "1";
  SUBCASE("one holder") {}
  SUBCASE("two slots") {
    slots = "2";
  }

  std::vector<Run> runs;
  for (int i = 1; i <= std::stoi(slots); ++i) {
    time.advance_to(i * VirtualTime::kHour);
    runs.push_back(start(slots));
  }
  time.advance_to(3 * VirtualTime::kHour);
  const std::time_t first = VirtualTime::kStart + VirtualTime::kHour;
  CHECK(exported_start() >= first - 1);
  CHECK(exported_start() < first + VirtualTime::kMinute);

  for (Run& run : runs) run.signal(SIGKILL);
  CHECK(exported_start() >= first - 1);
  for (const char* key : {"lock:job", "lock:job#1", "lock:job#2"})
    server.command({"PEXPIRE", key, "1"});
  CHECK(wait_until([&] { return exported_start() == 0; }));
}

TEST_CASE("the export has the duration of the last success, as long as that is stored") {
  const ExportingHost host;
  const auto duration_of = [&host](const std::string& name) {
    const std::string metrics = host.export_metrics();
    const std::string series = kDurationSeries + "{name=\"" + name + "\"} ";
    const std::size_t at = metrics.find(series);
    return at == std::string::npos ? -1 : std::stod(metrics.substr(at + series.size()));
  };

  host.run({"failing", "false"}, 1);
  CHECK(duration_of("failing") == -1);
  host.run({"plain", "sleep", "0.2"});
  host.run({"--schedule", "@yearly", "scheduled", "sleep", "0.2"});
  const double took = duration_of("scheduled");
  for (const double seconds : {took, duration_of("plain")}) CHECK((seconds >= 0.2 && seconds < 20));

  // Only the occurrence record keeps a success that the history has dropped.
  for (int i = 0; i < 20; ++i) {
    for (const char* name : {"plain", "scheduled"}) host.run({name, "false"}, 1);
  }
  CHECK(duration_of("plain") == -1);
  CHECK(duration_of("scheduled") == took);
}

TEST_CASE("the export of a GLOB or NAME has it as a label of every series") {
  ExportingHost host;
  for (const char* name : {"db", "web"}) host.run({"--schedule", "@yearly", name, "true"});
  for (const std::string glob : {"d*", "db"}) {
    const std::string metrics = host.export_metrics({glob});
    CAPTURE(metrics);
    const std::string label = "glob=\"" + glob + "\"}";
    const std::string job_labels = R"({name="db",)" + label;
    CHECK(exported_value(metrics, kExportSeries + '{' + label) > 0);
    for (const std::string& metric :
         {kSuccessSeries, kDurationSeries, kStartSeries, kDueSeries, kPausedSeries})
      CHECK(exported_value(metrics, metric + job_labels) >= 0);
    CHECK(exported_value(metrics, series_of(host.quorum[0], ",glob=\"" + glob + '"')) == 1);
    CHECK(!contains(metrics, "web"));
  }
  std::filesystem::remove(host.file);
  CHECK(!contains(host.export_metrics({"*"}), "glob"));
}

TEST_CASE("an export replaces only the series of its own glob") {
  const ExportingHost host;
  for (const char* name : {"db", "plan", R"(x\",glob=)"}) host.run({name, "--", "true"});
  for (const char* glob : {"db*", "*", "pl*"}) host.export_metrics({glob});
  host.run({"--forget", "--yes", "db"});
  host.run({"--pause", "1h", "*"});
  const std::string metrics = host.export_metrics({"*"});
  CAPTURE(metrics);
  for (const char* labels : {"", R"({glob="db*"})", R"({glob="pl*"})"})
    CHECK(exported_value(metrics, kExportSeries + labels) > 0);
  CHECK(exported_value(metrics, kPausedSeries + R"({name="db",glob="db*"})") == 0);
  CHECK(exported_value(metrics, kPausedSeries + R"({name="plan",glob="pl*"})") == 0);
  CHECK(exported_value(metrics, kPausedSeries + R"({name="plan"})") == 1);
  CHECK(exported_value(metrics, kPausedSeries + R"({name="x\\\",glob="})") == 1);
  CHECK(exported_value(metrics, kPausedSeries + R"({name="db"})") == -1);
  CHECK(metrics.find("# TYPE " + kPausedSeries) == metrics.rfind("# TYPE " + kPausedSeries));
}

TEST_CASE("an export replaces the file atomically") {
  const ExportingHost host;
  host.run({"old", "true"});
  const std::string before = host.export_metrics();
  const UniqueFd reader(::open(host.file.c_str(), O_RDONLY | O_CLOEXEC));
  host.run({"--forget", "old", "--yes"});
  host.run({"new", "true"});
  const std::string after = host.export_metrics();
  CHECK(drain(reader.get()) == before);
  CHECK(contains(after, R"({name="new"})"));
  CHECK(!contains(after, R"({name="old"})"));
  CHECK(std::distance(std::filesystem::directory_iterator(host.dir.path()), {}) == 1);
}

TEST_CASE("exports, runs and other programs share a valid file, whatever the names") {
  const ExportingHost host;
  const std::string name = "a \"b\"\\\n\xff} 1";
  const std::string label = R"({name="a \"b\"\\\\x0a\\xff} 1"})";
  host.dir.write("jobs.prom", "# HELP size_bytes Size.\n# TYPE size_bytes gauge\nsize_bytes 17\n");
  host.run({"--metrics-file", host.file, "--schedule", "@yearly", name, "true"});
  const std::string of_run = read_file(host.file);
  host.export_metrics();
  CHECK(host.export_metrics().starts_with(of_run));
  host.run({"--metrics-file", host.file, "other", "true"});
  const std::string metrics = read_file(host.file);
  CAPTURE(metrics);
  CHECK(exported_value(metrics, "size_bytes") == 17);
  CHECK(exported_value(metrics, kDueSeries + label) > 0);
  SUBCASE("promtool accepts the file") {
    SKIP_UNLESS(has_program("promtool", "prometheus"));
    for (const std::string& text : {metrics, host.export_metrics({"a \"*\n*"})})
      CHECK_EXIT(Launch({"promtool", "check", "metrics"}).stdin_text(text).run(), exit_with(0));
  }
}

TEST_CASE("an export needs a quorum, and updates only the servers without one") {
  ExportingHost host(3);
  host.run({"--schedule", "@yearly", "job", "true"});
  host.quorum[0].kill9();
  CHECK_EXIT(host.exporter().run(), exit_with(0));
  const std::string complete = read_file(host.file);
  CHECK(exported_value(complete, kDueSeries + R"({name="job"})") > 0);
  CHECK(exported_value(complete, series_of(host.quorum[0])) == 0);
  CHECK(exported_value(complete, series_of(host.quorum[2])) == 1);
  host.quorum[1].kill9();
  CHECK_EXIT(host.exporter().run(), exit_with(69));
  const std::string was_up = series_of(host.quorum[1]) + " 1\n";
  REQUIRE(contains(complete, was_up));
  std::string expected = complete;
  expected.replace(complete.find(was_up), was_up.size(), series_of(host.quorum[1]) + " 0\n");
  CHECK(read_file(host.file) == expected);

  // The time 0 raises HistoryExportStale for an export that has never worked.
  host.dir.write("jobs.prom", "size_bytes 17\n");
  CHECK_EXIT(host.exporter().run(), exit_with(69));
  const std::string first = read_file(host.file);
  CHECK(first.starts_with("size_bytes 17\n"));
  CHECK(exported_value(first, kExportSeries) == 0);
  CHECK(exported_value(first, series_of(host.quorum[1])) == 0);
  CHECK(exported_value(first, series_of(host.quorum[2])) == 1);
  CHECK(!contains(first, "name="));
}

TEST_CASE("a server is down if it hangs or rejects the login, but not because of one job's key") {
  ExportingHost host(3);
  RedisServer& server = host.quorum[0];
  host.run({"--schedule", "@yearly", "job", "true"});
  int expected = 1;
  SUBCASE("invalid history") {
    server.set("{lock:job}:history{}:fence", "other data");
  }
  SUBCASE("invalid lock") {
    server.command({"RPUSH", "lock:job", "other data"});
  }
  SUBCASE("invalid counter") {
    server.set("{lock:job}:fence", "other data");
  }
  SUBCASE("denied key") {
    server.command({"ACL", "SETUSER", "default", "resetkeys", "~*lock:other*"});
  }
  SUBCASE("missing password") {
    server.command({"CONFIG", "SET", "requirepass", "secret"});
    expected = 0;
  }
  SUBCASE("no reply") {
    server.pause();
    expected = 0;
  }
  for (const std::string operand : {"j*", "job"}) {
    CHECK_EXIT(host.exporter().args({operand}).run(), exit_with(0));
    const std::string metrics = read_file(host.file);
    CAPTURE(metrics);
    const std::string glob = ",glob=\"" + operand + '"';
    CHECK(exported_value(metrics, series_of(server, glob)) == expected);
    CHECK(exported_value(metrics, series_of(host.quorum[1], glob)) == 1);
  }
}

TEST_CASE("the export names only the configured servers, and without their credentials") {
  ExportingHost host;
  host.run({"job", "true"});
  host.export_metrics();
  const RedisServer other({.password = "secret"});
  host.quorum.set_url(0, other.url("default:secret"));
  host.run({"job", "true"});
  const std::string metrics = host.export_metrics();
  CAPTURE(metrics);
  CHECK(exported_value(metrics, series_of(other)) == 1);
  CHECK(exported_value(metrics, series_of(host.quorum[0])) == -1);
  CHECK(!contains(metrics, "secret"));
}

TEST_CASE("an unreadable schedule keeps the old values") {
  ExportingHost host;
  host.run({"--schedule", "@yearly", "job", "true"});
  const std::string complete = host.export_metrics();
  host.quorum[0].set(kJobRecord, "other data");
  const ProcessResult result = host.exporter().run();
  CHECK_EXIT(result, exit_with(69));
  CHECK(contains(result.err, phrase::kInvalidValue + " occurrence record"));
  CHECK(read_file(host.file) == complete);
}

TEST_CASE("--history ignores a metrics file from the environment or the configuration") {
  const ExportingHost host;
  host.run({"job", "true"});
  const std::string config = host.dir.write("conf", "metrics-file = " + host.file + "\n", 0600);
  for (const Launch& launch :
       {Launch(redlock(host.quorum, {}).env("REDLOCK_RUN_METRICS_FILE", host.file)),
        redlock(host.quorum, {"--config", config})}) {
    const ProcessResult result = Launch(launch).args({"--history"}).run();
    CHECK_EXIT(result, exit_with(0));
    CHECK(result.out.starts_with("NAME"));
    CHECK(!exists(host.file));
    CHECK_EXIT(Launch(launch).args({"job", "true"}).run(), exit_with(0));
    CHECK(std::filesystem::remove(host.file));
  }
}

TEST_CASE("an export fails if the file cannot be written") {
  const RedisServer server;
  const ProcessResult result =
      redlock(server, {"-q", "--history", "--metrics-file", "/nowhere/jobs.prom"}).run();
  CHECK_EXIT(result, exit_with(71));
  CHECK(
      contains(result.err, phrase::kCannotWrite + "/nowhere/jobs.prom: No such file or directory"));
}

TEST_CASE("the alert rules pass the cases in alert_rules.yml") {
  SKIP_UNLESS(has_program("promtool", "prometheus"));
  const ProcessResult result =
      Launch({"promtool", "test", "rules", RR_SOURCE_DIR "/tests/e2e/monitoring/alert_rules.yml"})
          .run(kComputeTimeout);
  INFO(result.out);
  CHECK_EXIT(result, exit_with(0));
}

}  // namespace
}  // namespace redlock::test
