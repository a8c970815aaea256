// Runs the shell, CI, container and migration recipes and the examples in redlock-run(1) verbatim.
#include <doctest/doctest.h>
#include <signal.h>

#include <algorithm>
#include <array>
#include <memory>
#include <sstream>
#include <string>
#include <vector>

#include "e2e/recipes_prefork.h"
#include "support/document.h"
#include "support/lock_run.h"
#include "support/process.h"
#include "support/sandbox.h"

TEST_SUITE_BEGIN("recipes");

namespace redlock::test {
namespace {

/// The rest of the first line in `text` that starts with `key`, ignoring indentation.
std::string after(const std::string& text, const std::string& key) {
  std::istringstream stream(text);
  for (std::string line; std::getline(stream, line);) {
    const std::size_t begin = line.find_first_not_of(' ');
    if (begin != std::string::npos && line.compare(begin, key.size(), key) == 0) {
      return line.substr(begin + key.size());
    }
  }
  FAIL("no '" << key << "' in: " << text);
  return {};
}

TEST_CASE("CI: two concurrent pipelines deploy sequentially, and both succeed") {
  Sandbox sandbox;
  sandbox.write("/srv/deploy.sh",
                "#!/bin/sh\necho \"begin $1\" >> /srv/ran; sleep 0.3; echo end >> /srv/ran\n",
                0755);
  const std::string job = recipe("One deployment at a time").at(0);
  // Like a CI runner: variables are exported, and the first failing command aborts the job.
  const Launch runner = sandbox.launch({"bash", "-eo", "pipefail", "-c", after(job, "- ")})
                            .env("REDLOCK_RUN_REDIS", after(job, "REDLOCK_RUN_REDIS: "));
  Run first = runner.start();
  Run second = runner.start();
  CHECK_EXIT(first.wait(), exit_with(0));
  CHECK_EXIT(second.wait(), exit_with(0));
  CHECK(sandbox.ran() == "begin production\nend\nbegin production\nend\n");
}

TEST_CASE("CI: a retry repeats the step only after a failure, and a new pipeline runs it again") {
  Sandbox sandbox;
  const std::string job = recipe("A CI step").at(0);
  const auto run = [&](const std::string& pipeline) {
    return sandbox.shell(after(job, "- "))
        .env("REDLOCK_RUN_REDIS", after(job, "REDLOCK_RUN_REDIS: "))
        .env("CI_PIPELINE_ID", pipeline)
        .run();
  };
  sandbox.write("/srv/publish.sh", "#!/bin/sh\nexit 3\n", 0755);
  CHECK_EXIT(run("41"), exit_with(3));
  sandbox.write("/srv/publish.sh", "#!/bin/sh\necho $CI_PIPELINE_ID >> /srv/ran\n", 0755);
  for (const char* pipeline : {"41", "41", "42", "41"}) CHECK_EXIT(run(pipeline), exit_with(0));
  CHECK(sandbox.ran() == "41\n42\n");
}

TEST_CASE("migration: replicas start only after one of them has migrated successfully") {
  Sandbox sandbox;
  const std::string script = recipe("One migration").at(0);
  CHECK(contains(readme_block("--once-for"), after(script, "redlock-run ")));
  const Launch replica =
      sandbox.shell(script).env("REDLOCK_RUN_REDIS", "redis://lock-server").env("VERSION", "1.4");
  sandbox.write("/srv/serve", "#!/bin/sh\necho serve >> /srv/ran\n", 0755);
  sandbox.write("/srv/migrate", "#!/bin/sh\nexit 3\n", 0755);
  CHECK_EXIT(replica.run(), exit_with(3));

  sandbox.write("/srv/migrate",
                "#!/bin/sh\nuntil [ -e go ]; do sleep 0.02; done\necho migrate >> /srv/ran\n",
                0755);
  std::array replicas{replica.start(), replica.start(), replica.start()};
  REQUIRE(wait_until(
      [&] { return sandbox.server().command({"ZCARD", "{lock:migrate}:waiters"}).integer == 2; }));
  sandbox.write("/srv/go", "");
  for (Run& run : replicas) CHECK_EXIT(run.wait(), exit_with(0));
  CHECK(sandbox.ran() == "migrate\nserve\nserve\nserve\n");
}

TEST_CASE("a self-locking script locks and keeps its arguments when run by path, PATH or sh") {
  Sandbox sandbox;
  sandbox.install_stub("/usr/local/bin/import-orders");
  sandbox.write("/srv/nightly-import", recipe("A script that takes its own lock").at(0), 0755);
  sandbox.write("/usr/local/bin/import-now", sandbox.read("/srv/nightly-import"), 0755);
  std::string expected;
  for (const char* call : {"./nightly-import", "import-now", "sh nightly-import"}) {
    CAPTURE(call);
    CHECK_EXIT(sandbox.shell(std::string(call) + " --since 'last week' ''")
                   .env("REDLOCK_RUN_REDIS", "redis://lock-server")
                   .run(),
               exit_with(0));
    expected += "import: import-orders [--since] [last week] []\n";
    CHECK(sandbox.ran() == expected);
  }
}

/// Parses a JSON array of strings without escapes.
std::vector<std::string> strings_of(const std::string& array) {
  std::vector<std::string> strings;
  std::istringstream pieces(array);
  std::string piece;
  for (bool quoted = false; std::getline(pieces, piece, '"'); quoted = !quoted) {
    if (quoted) strings.push_back(piece);
  }
  return strings;
}

TEST_CASE("container: one of two replicas runs, and the other takes over when it is stopped") {
  Sandbox sandbox;
  sandbox.write("/usr/local/bin/consume", prefork_script("$REDLOCK_NAME: $#: $2"), 0755);
  const std::string file = recipe("A container").at(0);
  const std::string setting = after(file, "ENV ");
  const std::size_t equals = setting.find('=');
  // Run ENTRYPOINT and CMD as PID 1, without a shell.
  const Launch container =
      Launch(strings_of(after(file, "ENTRYPOINT ")))
          .args(strings_of(after(file, "CMD ")))
          .env(setting.substr(0, equals), setting.substr(equals + 1))
          .under({"unshare", "--pid", "--fork", "--kill-child", "--mount-proc"})
          .under(sandbox.command_prefix());
  Run first = container.start();
  REQUIRE(wait_until([&] { return sandbox.ran() == "consumer: 2: new orders\n"; }));
  Run second = container.start();
  REQUIRE(wait_until([&] { return sandbox.server().exists("{lock:consumer}:waiters"); }));
  const std::vector<pid_t> init = children_of(first.pid());
  REQUIRE(init.size() == 1);
  ::kill(init[0], SIGTERM);
  CHECK_EXIT(first.wait(), exit_with(143));
  CHECK(sandbox.read("/srv/tasks") == "finished\n");
  CHECK(wait_until(
      [&] { return sandbox.ran() == "consumer: 2: new orders\nconsumer: 2: new orders\n"; }));
}

/// Holds a lock with the command prefix `wrapper` until release() is called. `name` must be unique.
class WrapperLockHolder {
 public:
  WrapperLockHolder(const Sandbox& sandbox, const std::string& wrapper, const std::string& name)
      : sandbox_(sandbox), go_("/srv/" + name + ".go") {
    const std::string in = "/srv/" + name + ".in";
    run_ = std::make_unique<Run>(sandbox
                                     .shell(wrapper + " sh -c 'echo > " + in + "; while [ ! -e " +
                                            go_ + " ]; do sleep 0.01; done'")
                                     .env("REDLOCK_RUN_REDIS", "redis://lock-server")
                                     .start());
    REQUIRE(wait_until([&] { return !sandbox.read(in).empty(); }));
  }
  void release() {
    sandbox_.write(go_, "");
    CHECK_EXIT(run_->wait(), exit_with(0));
  }

 private:
  const Sandbox& sandbox_;
  std::string go_;
  std::unique_ptr<Run> run_;
};

void check_same_status_and_output(const ProcessResult& before, const ProcessResult& now) {
  INFO("stderr: ", now.err);
  CHECK(now.termination == before.termination);
  CHECK(now.out == before.out);
}

TEST_CASE("flock equivalents match its status and output for a free, held and released lock") {
  Sandbox sandbox;
  sandbox.write("/usr/local/bin/report", "#!/bin/sh\necho \"in $PWD\"\nexit 3\n", 0755);
  int compared = 0;
  for (const auto& [original, equivalent] : replacements()) {
    CAPTURE(original);
    if (!original.starts_with("flock ")) continue;
    ++compared;
    const Launch before = sandbox.shell(original);
    const Launch now = sandbox.shell(equivalent).env("REDLOCK_RUN_REDIS", "redis://lock-server");
    const ProcessResult free = before.run();
    CHECK(free.termination == exit_with(3));
    check_same_status_and_output(free, now.run());

    const std::string number = std::to_string(compared);
    WrapperLockHolder old_holder(sandbox, "flock /run/lock/report", "flock" + number);
    WrapperLockHolder new_holder(sandbox, "redlock-run report", "redlock" + number);
    Run old_run = before.start();
    Run new_run = now.start();
    const bool blocks = !contains(original, " -n ") && !contains(original, " -w ");
    if (blocks) {
      CHECK(holds_for(milliseconds(300), [&] { return !old_run.ended() && !new_run.ended(); }));
    } else {
      check_same_status_and_output(old_run.wait(), new_run.wait());
    }
    old_holder.release();
    new_holder.release();
    check_same_status_and_output(old_run.wait(), new_run.wait());
  }
  CHECK(compared == 4);
}

TEST_CASE("cronlock and consul equivalents run, and keep the lock for the documented time") {
  Sandbox sandbox;
  sandbox.install_stub("/usr/local/bin/report");
  std::string expected;
  for (const auto& [original, equivalent] : replacements()) {
    if (original.starts_with("flock ")) continue;
    CAPTURE(equivalent);
    const Launch line = sandbox.shell(equivalent).env("REDLOCK_RUN_REDIS", "redis://lock-server");
    CHECK_EXIT(line.run(), exit_with(0));
    CHECK(sandbox.ran() == (expected += "report: report\n"));
    if (!contains(original, "cronlock")) continue;
    CHECK(sandbox.server().pttl("lock:report") > 30'000);
    const ProcessResult held = line.run();
    CHECK(held.termination == exit_with(200));
    CHECK(held.err == "");
    sandbox.server().del("lock:report");
  }
}

TEST_CASE("every recipe has a test") {
  const std::vector<std::string> tested{
      "A crontab for all hosts",           // recipes_cron_test.cpp, and the next one
      "Retries on other hosts",            //
      "A systemd timer",                   // recipes_systemd_test.cpp, and the next two
      "A unit that came with a package",   //
      "A warning when a job has not run",  // recipes_monitoring_test.cpp
      "One leader, with the others ready to follow",
      "One deployment at a time, from any pipeline",
      "A CI step that a retry does not repeat",
      "One migration for all replicas",
      "A script that takes its own lock",
      "A container",
      "Instead of another wrapper"};
  CHECK(recipe_titles() == tested);
}

/// Examples that are also recipes or crontabs have their own tests.
bool is_run_elsewhere(const std::string& example) {
  return contains(example, " * * * ") || example == recipe("A systemd timer").at(1) ||
         example == recipe("A script that takes its own lock").at(0);
}

TEST_CASE("the man page's examples work as documented") {
  Sandbox sandbox;
  RedisServer one(sandbox.server_at("127.0.0.2"));
  RedisServer two(sandbox.server_at("127.0.0.3"));
  RedisServer three(sandbox.server_at("127.0.0.4"));
  for (const char* program : {"/usr/local/bin/report", "/srv/deploy.sh", "/srv/migrate",
                              "/srv/backup.sh", "/srv/import.sh"}) {
    sandbox.install_stub(program);
  }
  sandbox.write("/srv/spool/old.tmp", "");
  sandbox.write("/srv/spool/new", "");
  std::size_t elsewhere = 0;
  for (const std::string& example : man_examples()) {
    CAPTURE(example);
    if (is_run_elsewhere(example)) {
      ++elsewhere;
      continue;
    }
    CHECK_EXIT(sandbox.shell(example)
                   .env("REDLOCK_RUN_REDIS", "redis://lock-server")
                   .env("REDLOCK_RUN_MIN_UPTIME", "0")
                   .run(),
               exit_with(0));
  }
  CHECK(elsewhere == 3);
  CHECK(sandbox.ran() ==
        "deploy: deploy.sh [production]\nmigrate: migrate\n"
        "nightly: report\nnightly: report\nbackup: backup.sh\nimport: import.sh\n");
  CHECK(sandbox.exists("/srv/spool/new"));
  CHECK(!sandbox.exists("/srv/spool/old.tmp"));
  // A short run can finish before the third server grants the lock.
  const std::array servers{&one, &two, &three};
  CHECK(std::count_if(servers.begin(), servers.end(), [](RedisServer* server) {
          return server->exists("{lock:nightly}:fence");
        }) >= 2);
}

}  // namespace
}  // namespace redlock::test

TEST_SUITE_END();
