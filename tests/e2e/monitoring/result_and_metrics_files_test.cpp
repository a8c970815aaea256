// Machine-readable output: --result-file, --metrics-file and --json.
#include <doctest/doctest.h>
#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstdint>
#include <filesystem>
#include <iterator>
#include <nlohmann/json.hpp>
#include <sstream>
#include <string>
#include <vector>

#include "support/processes/process.h"
#include "support/processes/unprivileged.h"
#include "support/program/lock_run.h"
#include "support/program/phrases.h"
#include "support/runner/requirements.h"
#include "support/system/hung_mount.h"

namespace redlock::test {
namespace {

using Json = nlohmann::json;

Json parsed(const std::string& text) {
  CAPTURE(text);
  const Json json = Json::parse(text, nullptr, false);
  REQUIRE(!json.is_discarded());
  return json;
}

TEST_CASE("a foreign key at release is logged despite -q and recorded as a lost lock") {
  RedisServer server;
  const TempDir dir;
  const std::string file = dir.file("result");
  Run run = probe_job(server, {"-q", "--result-file", file},
                      {"touch", dir.file("in"), "await", dir.file("go")})
                .start();
  REQUIRE(wait_until([&] { return exists(dir.file("in")); }));
  server.set_px(kJobKey, "somebody", 60'000);
  touch(dir.file("go"));
  const ProcessResult result = run.wait();
  CHECK_EXIT(result, exit_with(0));
  CHECK(contains(result.err,
                 "lost before COMMAND ended: either --break was used, or another client holds"));
  CHECK(parsed(read_file(file))["lost"] == "foreign");
  CHECK(server.get(kJobKey) == "somebody");
}

TEST_CASE("the result file records success, failure, held, lost and unavailable outcomes") {
  RedisServer server;
  const TempDir dir;
  const std::string file = dir.file("result");
  const auto result_of = [&](const Launch& launch) {
    const ProcessResult result = launch.run();
    const Json json = parsed(read_file(file));
    CHECK(exit_with(json["exit_status"]) == result.termination);
    return json;
  };
  const std::vector<std::string> option{"--result-file", file, "--ttl", "1s"};
  const Json good = result_of(probe_job(server, option, {"beat", dir.file("log"), "x", "900"}));
  CHECK(good["outcome"] == "success");
  CHECK(good["name"] == "job");
  CHECK(good["command"]["exit_status"] == 0);
  CHECK(good["command"]["ran_ms"] >= 800);
  CHECK(good["held_ms"] >= good["command"]["ran_ms"]);
  CHECK(good["renewals"] >= 1);
  CHECK(good["least_left_ms"] > 0);
  CHECK(good["fencing_token"] == std::stoll(server.get(kJobFence).value_or("0")));
  CHECK(result_of(probe_job(server, option, {"exit", "5"}))["outcome"] == "failure");

  server.set_px(kJobKey, "somebody", 60'000);
  const Json held = result_of(probe_job(server, option, {"exit", "5"}));
  CHECK(held["outcome"] == "held");
  CHECK(held["command"].is_null());
  CHECK(held["servers"][0]["last_answer"] == "held");
  server.del(kJobKey);

  Run run = probe_job(server, option, {"touch", dir.file("in"), "await", "/never"}).start();
  REQUIRE(wait_until([&] { return exists(dir.file("in")); }));
  server.set_px(kJobKey, "somebody", 60'000);
  CHECK_EXIT(run.wait(), exit_with(122));
  CHECK(parsed(read_file(file))["lost"] == "foreign");
  server.stop();
  CHECK(result_of(probe_job(server, option, {"exit", "5"}))["outcome"] == "unavailable");
}

/// The value of `series`, such as `metric{name="job"}`; -1 if it is absent.
double value(const std::string& metrics, const std::string& series) {
  std::istringstream lines(metrics);
  for (std::string line; std::getline(lines, line);) {
    if (line.starts_with(series + " ")) return std::stod(line.substr(series.size() + 1));
  }
  return -1;
}

TEST_CASE("metrics count runs, and a skipped run preserves the last success timestamp") {
  RedisServer server;
  const TempDir dir;
  const std::string file = dir.file("locks.prom");
  const std::vector<std::string> option{"--metrics-file", file};
  const std::string success = "redlock_run_last_success_timestamp_seconds{name=\"job\"}";
  CHECK_EXIT(probe_job(server, option, {}).run(), exit_with(0));
  CHECK_EXIT(probe_job(server, option, {}).run(), exit_with(0));
  CHECK_EXIT(redlock(server, {"--metrics-file", file, "a \"b\"\n", "false"}).run(), exit_with(1));
  const double when = value(read_file(file), success);
  CHECK(when > 1.7e9);
  server.set_px(kJobKey, "somebody", 60'000);
  CHECK_REFUSED(probe_job(server, option, {}).run());
  const std::string metrics = read_file(file);
  CHECK(value(metrics, "redlock_run_runs_total{name=\"job\",outcome=\"success\"}") == 2);
  CHECK(value(metrics, "redlock_run_runs_total{name=\"job\",outcome=\"held\"}") == 1);
  CHECK(value(metrics, success) == when);
  // A host that has never held the lock exports no success timestamp.
  const std::string other = dir.file("other.prom");
  CHECK_REFUSED(probe_job(server, {"--metrics-file", other}, {}).run());
  CHECK(value(read_file(other), success) == -1);
  // A job that has only failed exports 0, so that an alert can fire.
  CHECK(value(metrics, "redlock_run_last_success_timestamp_seconds{name=\"a \\\"b\\\"\\\\x0a\"}") ==
        0);
  CHECK(value(metrics, "redlock_run_last_exit_status{name=\"a \\\"b\\\"\\\\x0a\"}") == 1);
  SUBCASE("promtool accepts the file") {
    SKIP_UNLESS(has_program("promtool", "prometheus"));
    const ProcessResult lint = Launch({"promtool", "check", "metrics"}).stdin_text(metrics).run();
    CHECK_EXIT(lint, exit_with(0));
    CHECK(lint.err + lint.out == "");
  }
}

TEST_CASE("concurrent runs lose no updates in a shared metrics file") {
  RedisServer server;
  const TempDir dir;
  std::vector<Run> runs;
  for (int i = 0; i < 8; ++i) {
    const std::string name = "job" + std::to_string(i % 4);
    runs.push_back(
        redlock(server, {"--slots", "2", "--metrics-file", dir.file("m"), name, "true"}).start());
  }
  for (Run& run : runs) CHECK_EXIT(run.wait(), exit_with(0));
  for (int i = 0; i < 4; ++i) {
    const std::string name = "job" + std::to_string(i);
    CHECK(value(read_file(dir.file("m")),
                "redlock_run_runs_total{name=\"" + name + "\",outcome=\"success\"}") == 2);
  }
}

TEST_CASE("other programs' metrics are preserved, and every outcome counter starts at 0") {
  RedisServer server;
  const TempDir dir;
  const std::string others =
      "# HELP backup_bytes Size of the last backup.\n# TYPE backup_bytes gauge\nbackup_bytes 17\n"
      "redlock_run_exporter_up 1\n";
  dir.write("m", others);
  for (int run = 1; run <= 2; ++run) {
    CHECK_EXIT(probe_job(server, {"--metrics-file", dir.file("m")}, {}).run(), exit_with(0));
    const std::string metrics = read_file(dir.file("m"));
    CHECK(metrics.starts_with(others));
    CHECK(metrics.find("backup_bytes 17") == metrics.rfind("backup_bytes 17"));
    CHECK(value(metrics, "redlock_run_runs_total{name=\"job\",outcome=\"success\"}") == run);
    CHECK(value(metrics, "redlock_run_runs_total{name=\"job\",outcome=\"lost\"}") == 0);
  }
}

TEST_CASE("the metrics file is world-readable regardless of the umask") {
  RedisServer server;
  const TempDir dir;
  CHECK_EXIT(probe_job(server, {"--metrics-file", dir.file("m")}, {}).umask(077).run(),
             exit_with(0));
  struct stat metrics{};
  REQUIRE(::stat(dir.file("m").c_str(), &metrics) == 0);
  CHECK((metrics.st_mode & 0777) == 0644);
}

TEST_CASE("the example alerts are valid Prometheus rules and use only existing metrics") {
  SKIP_UNLESS(has_program("promtool", "prometheus"));
  const std::string rules = std::string(RR_SOURCE_DIR) + "/scripts/packaging/redlock-run.rules.yml";
  CHECK_EXIT(Launch({"promtool", "check", "rules", rules}).run(), exit_with(0));
  RedisServer server;
  const TempDir dir;
  CHECK_EXIT(probe_job(server, {"--metrics-file", dir.file("m")}, {}).run(), exit_with(0));
  const std::string metrics = read_file(dir.file("m"));
  const std::string text = read_file(rules);
  int names = 0;
  for (std::size_t at = 0; (at = text.find("redlock_run_", at)) != std::string::npos; ++names) {
    const std::size_t end = text.find_first_not_of("abcdefghijklmnopqrstuvwxyz_", at);
    CHECK(contains(metrics, text.substr(at, end - at) + "{"));
    at = end;
  }
  CHECK(names == 8);
}

TEST_CASE("an unwritable result file is logged and does not affect the status or the release") {
  RedisServer server;
  const ProcessResult result =
      probe_job(server, {"--result-file", "/nowhere/result"}, {"exit", "3"}).run();
  CHECK_EXIT(result, exit_with(3));
  CHECK(contains(result.err, phrase::kCannotWrite + "/nowhere/result: No such file or directory"));
  CHECK(only_records_left(server));
}

TEST_CASE("writing to a hung file system times out without affecting the status or the release") {
  SKIP_UNLESS(can_mount_fuse());
  RedisServer server;
  const HungMount hung;
  const ProcessResult result =
      probe_job(server, {"--result-file", hung.file("result")}, {"exit", "3"}).run();
  CHECK_EXIT(result, exit_with(3));
  CHECK(contains(result.err, "the file system is not responding"));
  CHECK(only_records_left(server));
}

TEST_CASE("a bind-mounted result file is written in place") {
  SKIP_UNLESS(is_privileged());
  RedisServer server;
  const TempDir dir;
  const std::string file = dir.write("result", std::string(5'000, 'x'));
  const ProcessResult result = redlock(server, {"--result-file", file, "job", "true"})
                                   .under({"unshare", "--mount", "sh", "-c",
                                           "mount --bind \"$0\" \"$0\" && exec \"$@\"", file})
                                   .run();
  CHECK_EXIT(result, exit_with(0));
  CHECK(result.err.empty());
  CHECK(parsed(read_file(file))["outcome"] == "success");
}

TEST_CASE("a file that is written in place keeps its content if the disk is full") {
  SKIP_UNLESS(is_privileged());
  RedisServer server;
  const TempDir dir;
  const TempDir disk;
  const std::string file = dir.write("m", "");
  // The disk has one page, and the metrics of the run do not fit into the rest of it.
  const std::string before =
      "# " + std::string(static_cast<std::size_t>(::getpagesize()) - 100, 'x') + "\nother 1\n";
  dir.write("m.before", before);
  const char* const script = R"(disk=$1; shift
      mount -t tmpfs -o nr_blocks=1 none "$disk" && cp "$0.before" "$disk/m" &&
      mount --bind "$disk/m" "$0" && "$@" && cat "$0")";

  const ProcessResult result =
      redlock(server, {"--metrics-file", file, "job", "true"})
          .under({"unshare", "--mount", "sh", "-c", script, file, disk.path()})
          .run();
  CHECK_EXIT(result, exit_with(0));
  CHECK_MESSAGE(contains(result.err, "No space left on device"), result.err);
  CHECK(result.out == before);
}

TEST_CASE("a counter continues after the metrics file was saved with Windows line endings") {
  RedisServer server;
  const TempDir dir;
  const std::string series = R"(redlock_run_runs_total{name="job",outcome="success"})";
  const std::string file = dir.write("m", series + " 3\r\n");
  CHECK_EXIT(redlock(server, {"--metrics-file", file, "job", "true"}).run(), exit_with(0));
  CHECK(value(read_file(file), series) == 4);
}

TEST_CASE("a last line that was cut off is dropped from the metrics file") {
  RedisServer server;
  const TempDir dir;
  const std::string file = dir.file("m");
  for (const Launch& writer : {redlock(server, {"--metrics-file", file, "job", "true"}),
                               redlock(server, {"--history", "--metrics-file", file})}) {
    dir.write("m", "other 1\nredlock_cut_o");
    CHECK_EXIT(writer.run(), exit_with(0));
    CHECK(read_file(file).starts_with("other 1\n# HELP redlock_"));
  }
}

TEST_CASE("output files may be symlinks or FIFOs, but not /dev/stdout") {
  RedisServer server;
  const TempDir dir;
  const std::string file = dir.write("old", "x");
  REQUIRE(::symlink(file.c_str(), dir.file("link").c_str()) == 0);
  CHECK_EXIT(probe_job(server, {"--result-file", dir.file("link")}, {}).run(), exit_with(0));
  CHECK(parsed(read_file(file))["outcome"] == "success");
  REQUIRE(::symlink("later", dir.file("early").c_str()) == 0);
  CHECK_EXIT(probe_job(server, {"--metrics-file", dir.file("early")}, {}).run(), exit_with(0));
  CHECK(contains(read_file(dir.file("later")), "redlock_run_runs_total"));

  REQUIRE(::mkfifo(dir.file("pipe").c_str(), 0600) == 0);
  const Run reader = Launch({"cat", dir.file("pipe")}).start();
  CHECK_EXIT(probe_job(server, {"--result-file", dir.file("pipe")}, {}).run(), exit_with(0));
  REQUIRE(wait_until([&] { return reader.out().ends_with("}\n"); }));
  CHECK(parsed(reader.out())["outcome"] == "success");
  const ProcessResult to_stdout = probe_job(server, {"--result-file", "/dev/stdout"}, {}).run();
  CHECK_EXIT(to_stdout, exit_with(64));
}

/// The user or group ID of a program that reads the report files.
constexpr id_t kCollector = 4321;

/// Makes `path` an empty file with these rights, and checks that `launch` fills it and keeps them.
void check_access_is_kept(const Launch& launch, const std::string& path, uid_t owner, gid_t group,
                          mode_t mode = 0640) {
  touch(path);
  REQUIRE(::truncate(path.c_str(), 0) == 0);
  REQUIRE(::chown(path.c_str(), owner, group) == 0);
  REQUIRE(::chmod(path.c_str(), mode) == 0);

  CHECK(launch.run().err == "");

  struct stat file{};
  REQUIRE(::stat(path.c_str(), &file) == 0);
  CHECK(file.st_size > 0);
  CHECK(file.st_uid == owner);
  CHECK(file.st_gid == group);
  CHECK((file.st_mode & 07777) == mode);
}

TEST_CASE("a report file keeps its owner, group and mode") {
  SKIP_UNLESS(is_root());
  RedisServer server;
  const Unprivileged user;
  for (const char* const option : {"--result-file", "--metrics-file"}) {
    const std::string path = user.file(option);
    // The owner is not a member of the group, and so cannot give it to a new file.
    for (const Launch& launch : {redlock(server, {option, path, "job", "true"}),
                                 user.job(server, {option, path}, {"true"})}) {
      check_access_is_kept(launch, path, Unprivileged::kUser, kCollector);
    }
  }
}

constexpr SeccompFilter kFatalChown{SYS_fchown};
constexpr SeccompFilter kDeniedChown{SYS_fchown, SECCOMP_RET_ERRNO | EPERM};

TEST_CASE("both report files describe the last run if a seccomp filter makes fchown fatal") {
  RedisServer server;
  const TempDir dir;
  const std::string result = dir.file("result");
  const std::string metrics = dir.file("metrics");
  const Launch job = redlock(server, {"--result-file", result, "--metrics-file", metrics, "job"})
                         .seccomp(kFatalChown);

  CHECK(Launch(job).args({"true"}).run().err == "");
  CHECK(Launch(job).args({"false"}).run().err == "");

  CHECK(parsed(read_file(result))["outcome"] == "failure");
  CHECK(contains(read_file(metrics), "outcome=\"success\"} 1\n"));
  CHECK(contains(read_file(metrics), "outcome=\"failure\"} 1\n"));
  CHECK(std::distance(std::filesystem::directory_iterator(dir.path()), {}) == 2);
}

TEST_CASE("--history replaces its metrics file if a seccomp filter makes fchown fatal") {
  RedisServer server;
  const TempDir dir;
  CHECK_EXIT(redlock(server, {"job", "true"}).run(), exit_with(0));
  const Launch history =
      redlock(server, {"--history", "--metrics-file", dir.file("metrics")}).seccomp(kFatalChown);

  for (const Launch& launch : {history, Launch(history).ignoring(SIGCHLD)}) {
    const std::string metrics = dir.write("metrics", "");
    CHECK_EXIT(launch.run(), exit_with(0));
    CHECK(contains(read_file(metrics), "\"job\""));
  }
}

TEST_CASE("a report file with mode 640 keeps its owner and group under a seccomp filter") {
  SKIP_UNLESS(is_root());
  RedisServer server;
  const TempDir dir;
  const std::string path = dir.file("report");
  for (const SeccompFilter& filter : {kFatalChown, kDeniedChown}) {
    for (const char* const option : {"--result-file", "--metrics-file"}) {
      CAPTURE(filter.action);
      CAPTURE(option);
      const Launch job = redlock(server, {option, path, "job", "true"}).seccomp(filter);
      check_access_is_kept(job, path, kCollector, ::getegid());
      check_access_is_kept(job, path, 0, kCollector);
    }
  }
}

TEST_CASE("a report file keeps its owner under a seccomp filter that allows fchown") {
  SKIP_UNLESS(is_root());
  RedisServer server;
  const TempDir dir;
  const std::string path = dir.file("result");
  const Launch job = redlock(server, {"--result-file", path, "job", "true"}).seccomp({SYS_reboot});
  check_access_is_kept(job, path, kCollector, kCollector, 0600);
}

/// With systemd's PrivateUsers=, the groups of the file and of its directory both appear as 65534.
TEST_CASE("a report file keeps a group that is not mapped in the user namespace") {
  SKIP_UNLESS(is_root());
  const std::vector<std::string> private_users{"unshare", "--map-root-user"};
  // In a chroot, not even root can create a user namespace, so RR_NO_SKIP does not apply.
  const bool works = Launch({"true"}).under(private_users).run().termination == exit_with(0);
  SKIP_UNLESS(
      (Requirement{.met = works, .description = "user namespaces", .may_always_skip = true}));
  RedisServer server;
  const TempDir dir;
  REQUIRE(::chown(dir.path().c_str(), 0, kCollector + 1) == 0);
  REQUIRE(::chmod(dir.path().c_str(), S_ISGID | 0755) == 0);

  // The build directory may belong to a user who is not mapped either.
  const std::string program = dir.write("redlock-run", read_file(binary()), 0755);
  const std::string path = dir.file("result");
  Launch job({program, "-r", server.url(), "--result-file", path, "job", "true"});
  check_access_is_kept(job.under(private_users), path, 0, kCollector);
}

TEST_CASE("a report file keeps its access control list") {
  RedisServer server;
  const TempDir dir;
  const std::string path = dir.write("metrics", "", 0600);
  // The kernel's form of u::rw,u:4321:r,g::-,m::r,o::- on a little-endian machine.
  const std::array<std::uint32_t, 11> acl = {2,   0x60001, ~0U, 0x40002, 4321, 0x4,
                                             ~0U, 0x40010, ~0U, 0x20,    ~0U};
  constexpr const char* kName = "system.posix_acl_access";
  SKIP_UNLESS((Requirement{::setxattr(path.c_str(), kName, acl.data(), sizeof acl, 0) == 0,
                           "a temporary directory with POSIX ACLs"}));

  const Launch job = redlock(server, {"--metrics-file", path, "job", "true"});
  for (const Launch& launch :
       {job, Launch(job).seccomp(kFatalChown), Launch(job).seccomp(kDeniedChown)}) {
    REQUIRE(::truncate(path.c_str(), 0) == 0);
    CHECK(launch.run().err == "");
    CHECK(contains(read_file(path), "redlock_run_runs_total"));
    std::array<std::uint32_t, 11> kept{};
    CHECK(::getxattr(path.c_str(), kName, kept.data(), sizeof kept) == sizeof kept);
    CHECK(kept == acl);
  }
}

TEST_CASE("another program's lock on the directory does not prevent the metrics") {
  RedisServer server;
  const TempDir dir;
  const UniqueFd directory(::open(dir.path().c_str(), O_RDONLY | O_CLOEXEC));
  REQUIRE(::flock(directory.get(), LOCK_EX) == 0);
  CHECK(redlock(server, {"--metrics-file", dir.file("metrics"), "job", "true"}).run().err == "");
  CHECK(contains(read_file(dir.file("metrics")), "redlock_run_runs_total"));
}

// fs.protected_symlinks applies to the whole machine, so a mount option takes its place.
TEST_CASE("a report is not written through a link that the kernel refuses to follow") {
  SKIP_UNLESS(is_privileged());
  RedisServer server;
  const TempDir links;
  const TempDir targets;
  targets.write("existing", "old");
  for (const char* const name : {"existing", "missing"}) {
    REQUIRE(::symlink(targets.file(name).c_str(), links.file(name).c_str()) == 0);
    for (const char* const option : {"--result-file", "--metrics-file"}) {
      const ProcessResult result =
          redlock(server, {option, links.file(name), "job", "true"})
              .under({"unshare", "--mount", "sh", "-c",
                      R"(mount --bind -o nosymfollow "$0" "$0" && exec "$@")", links.path()})
              .run();
      CHECK_EXIT(result, exit_with(0));
      CHECK(contains(result.err, phrase::kCannotWrite + links.file(name)));
    }
  }
  CHECK(read_file(targets.file("existing")) == "old");
  CHECK(!exists(targets.file("missing")));
}

TEST_CASE("with --json, every stderr line is a JSON object, even for a name with invalid UTF-8") {
  RedisServer server;
  const std::string name = "a\"b\xff";
  server.set_px("lock:" + name, "somebody", 60'000);
  const ProcessResult held = redlock(server, {"--json", "-v", name, "true"}).run();
  CHECK_REFUSED(held);
  std::istringstream lines(held.err);
  int count = 0;
  for (std::string line; std::getline(lines, line); ++count) {
    const Json object = parsed(line);
    CHECK(object["level"] == "warning");
    CHECK(contains(object["message"], phrase::kHeldBy + "another program"));
  }
  CHECK(count == 1);
  CHECK(parsed(redlock({"--json", "--ttl", "x", "job", "true"}).run().err)["level"] == "error");
}

}  // namespace
}  // namespace redlock::test
