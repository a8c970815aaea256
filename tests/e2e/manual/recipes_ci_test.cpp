// Runs the commands of the recipes for CI pipelines on a simulated runner.
#include <doctest/doctest.h>
#include <signal.h>

#include <array>
#include <cstddef>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "support/manual/document.h"
#include "support/manual/sandbox.h"
#include "support/program/lock_run.h"
#include "support/runner/requirements.h"
#include "support/runner/test_size.h"

namespace redlock::test {
namespace {

/// A host without redlock-run or its configuration file. /srv is the checkout, with the program in
/// the documented directory. deploy.sh waits until /srv/go exists.
class CiRunner {
 public:
  explicit CiRunner(const std::string& user) : sandbox(user), secret(sandbox.password()) {
    const std::string directory = "tools/redlock-run";
    CHECK(contains(source_text(kRecipesPage), "`" + directory + "`"));
    const std::string copy = "install -D -t " + directory + "/bin /usr/local/bin/redlock-run";
    CHECK_EXIT(sandbox.shell(copy).run(), exit_with(0));
    sandbox.remove("/usr/local/bin/redlock-run");
    sandbox.remove("/etc/redlock-run.conf");
    set_deployment(
        "echo \"begin $1\" >> /srv/ran\nuntil [ -e go ]; do sleep 0.02; done\necho end >> "
        "/srv/ran\n");
    sandbox.install_stub("/srv/verify.sh");
  }

  void set_deployment(const std::string& commands) const {
    sandbox.write("/srv/deploy.sh", "#!/bin/sh\n" + commands, 0755);
  }

  /// Runs the workflow's steps, each in its own shell, up to the deployment, which is returned.
  Launch github_step(const std::string& run_id = "1") const {
    const std::string workflow = recipe("GitHub Actions", "# .github/workflows/deploy.yml");
    for (const std::string& command : steps_in(workflow, "- run: ")) {
      CHECK_EXIT(sandbox.shell(command).env("GITHUB_PATH", "/srv/path").run(), exit_with(0));
    }
    sandbox.write("/srv/step.sh", literal_block(workflow, "run: |"));
    // The runner executes the words of `shell` itself, so that signals reach the first of them.
    const std::string shell = replace_all(value_in(workflow, "- shell: "), "{0}", "step.sh");
    return with_variables(sandbox.shell("exec " + shell), workflow,
                          {{"${{ secrets.LOCK_PASSWORD }}", secret},
                           {"${{ github.server_url }}", "https://ci.example"},
                           {"${{ github.repository }}", "app"},
                           {"${{ github.run_id }}", run_id}})
        .env("PATH", lines_of(sandbox.read("/srv/path")).back() + ":/usr/bin:/bin");
  }

  /// before_script and the script of `job`, which share one shell. That reads them from a file, as
  /// on a runner: `bash -c` would execute the last command without forking.
  Launch gitlab_job(const std::string& job, const std::string& job_id = "1") const {
    const std::string file =
        recipe("GitLab CI/CD", "# .gitlab-ci.yml") + recipe("GitLab CI/CD", "./publish.sh");
    std::string commands;
    for (const std::string& key : {std::string("default"), job}) {
      for (const std::string& line : steps_in(entry(file, key), "- ")) {
        commands += line == "|" ? literal_block(entry(file, key), "- |") : line + '\n';
      }
    }
    sandbox.write("/srv/job-" + job, commands);
    return with_variables(sandbox.launch({"bash", "-e", "job-" + job}), entry(file, "variables"),
                          {{"$CI_JOB_URL", "https://ci.example/app/jobs/" + job_id}})
        .env("LOCK_PASSWORD", secret);
  }

  Launch deployment(bool github, const std::string& id = "1") const {
    return github ? github_step(id) : gitlab_job("deploy", id);
  }

  Sandbox sandbox;
  /// The stored value of LOCK_PASSWORD.
  std::string secret;

 private:
  /// The top-level entry `key` of a YAML file.
  static std::string entry(const std::string& file, const std::string& key) {
    const std::size_t begin = file.find('\n' + key + ":\n");
    REQUIRE_MESSAGE(begin != std::string::npos, key);
    std::size_t end = file.find('\n', begin + 1);
    while (file[end + 1] == ' ') end = file.find('\n', end + 1);
    return file.substr(begin, end - begin);
  }

  /// The lines of the YAML block scalar that follows the line `header`, without their indentation.
  static std::string literal_block(const std::string& yaml, const std::string& header) {
    const std::vector<std::string> lines = lines_of(yaml.substr(yaml.find(header + '\n')));
    const std::size_t indent = lines.at(1).find_first_not_of(' ');
    std::string text;
    for (std::size_t i = 1; i < lines.size() && lines[i].find_first_not_of(' ') >= indent; ++i)
      text += lines[i].substr(indent) + '\n';
    return text;
  }

  /// Adds the variables in `yaml`, and expands the runner's `references` in their values.
  static Launch with_variables(Launch launch, const std::string& yaml,
                               const std::map<std::string, std::string>& references) {
    for (auto [name, value] : variables_in(yaml)) {
      for (const auto& [reference, text] : references) value = replace_all(value, reference, text);
      launch.env(name, value);
    }
    return launch.env("CI", "true");
  }
};

/// Sends the signals of a cancellation. GitLab signals the job's process group. GitHub Actions
/// signals the step's process, and escalates until that has ended.
void cancel_pipeline(Run& job, bool github) {
  if (!github) {
    ::kill(-job.pid(), SIGTERM);
    return;
  }

  const auto running = [&job] { return !job.ended(); };
  job.signal(SIGINT);
  if (holds_for(milliseconds(7500), running)) job.signal(SIGTERM);
  if (holds_for(milliseconds(2500), running)) job.signal(SIGKILL);
}

TEST_CASE("CI: two pipelines deploy and verify sequentially, and the second names the first") {
  SKIP_UNLESS(is_privileged());
  for (const bool github : {true, false}) {
    CAPTURE(github);
    CiRunner runner(github ? kGroupMember : "root");
    const Launch first_job = runner.deployment(github, "41");
    const Launch second_job = runner.deployment(github, "42");
    Run first = first_job.start();
    first.run_until([&] { return !runner.sandbox.ran().empty(); });
    Run second = second_job.start();
    const std::string url =
        github ? "https://ci.example/app/actions/runs/41" : "https://ci.example/app/jobs/41";
    second.run_until([&] { return contains(second.err(), url); });
    runner.sandbox.write("/srv/go", "");
    CHECK_EXIT(first.wait(), exit_with(0));
    CHECK_EXIT(second.wait(), exit_with(0));
    allow_repeats(3);
    const std::string pipeline = "begin production\nend\ndeploy-production: verify.sh\n";
    CHECK_SAFETY(runner.sandbox.ran() == pipeline + pipeline);
  }
}

TEST_CASE("CI: every recipe survives a stall of the server for 10 s") {
  SKIP_UNLESS(is_privileged());
  // Both deployments have the same lock name, so each needs its own server.
  CiRunner github(kGroupMember);
  CiRunner gitlab(kGroupMember);
  const std::string script = "#!/bin/sh\necho $0 >> ran\nuntil [ -e go ]; do sleep 0.1; done\n";
  github.sandbox.write("/srv/run-tests.sh", script, 0755);
  github.set_deployment(recipe("A pool of machines", "run-tests"));
  gitlab.sandbox.write("/srv/publish.sh", script, 0755);
  gitlab.sandbox.install_stub("/srv/smoke-test.sh");

  std::array jobs{github.github_step().start(), gitlab.gitlab_job("deploy").start(),
                  gitlab.gitlab_job("release").env("CI_PIPELINE_ID", "1").start()};
  REQUIRE(wait_until(
      [&] { return lines_of(github.sandbox.ran() + gitlab.sandbox.ran()).size() == 3; }));

  // The worst time for a stall is just before a renewal.
  sleep_for(milliseconds(full_or_quick(9000, 0)));
  for (CiRunner* runner : {&github, &gitlab}) runner->sandbox.server().pause();
  sleep_for(milliseconds(10'000));
  for (CiRunner* runner : {&github, &gitlab}) {
    runner->sandbox.server().resume();
    runner->sandbox.write("/srv/go", "");
  }

  for (Run& job : jobs) CHECK_EXIT(job.wait(), exit_with(0));
}

TEST_CASE("CI: a step ends at its first line that fails") {
  SKIP_UNLESS(is_privileged());
  const CiRunner runner(kGroupMember);
  runner.set_deployment("exit 3\n");
  CHECK_EXIT(runner.github_step().run(), exit_with(3));
  CHECK_EXIT(runner.gitlab_job("deploy").run(), exit_with(3));
  CHECK(runner.sandbox.ran() == "");
}

TEST_CASE("CI: a condition with a pipeline has the same result as in the runner's own shell") {
  SKIP_UNLESS(is_privileged());
  const CiRunner runner(kGroupMember);
  const Sandbox& sandbox = runner.sandbox;
  const std::string line = "if yes | grep -q y; then echo found; else echo missing; fi";
  const auto output_of = [&](const Launch& step, const std::string& file) {
    sandbox.write(file, replace_all(sandbox.read(file), "./deploy.sh production", line));
    return step.run().out;
  };

  CHECK(output_of(runner.github_step(), "/srv/step.sh") ==
        sandbox.launch({"bash", "-ec", line}).run().out);
  allow_repeats(1);
  CHECK(output_of(runner.gitlab_job("deploy"), "/srv/job-deploy") ==
        sandbox.launch({"bash", "-eo", "pipefail", "-c", line}).run().out);
}

TEST_CASE("GitLab: a variable that is not exported fails the step, unless it may be unset") {
  SKIP_UNLESS(is_privileged());
  const CiRunner runner(kGroupMember);
  const auto deploy_with = [&runner](const std::string& argument) {
    const Launch job = runner.gitlab_job("deploy");
    const std::string script = "target=production\n" + runner.sandbox.read("/srv/job-deploy");
    runner.sandbox.write("/srv/job-deploy",
                         replace_all(script, "./deploy.sh production", "./deploy.sh " + argument));
    return job.run();
  };
  runner.set_deployment("");

  CHECK_EXIT(deploy_with("$target"), exit_with(1));
  CHECK(runner.sandbox.ran() == "");
  CHECK_EXIT(deploy_with(code_span(kRecipesPage, "GitLab CI/CD", "CI_COMMIT_TAG")), exit_with(0));
}

TEST_CASE("CI: a deployment can call the recipes for scripts and migrations") {
  SKIP_UNLESS(is_privileged());
  for (const bool github : {true, false}) {
    CAPTURE(github);
    const CiRunner runner(kGroupMember);
    const Sandbox& sandbox = runner.sandbox;
    for (const char* stub : {"/srv/import.real", "/srv/migrate", "/srv/serve"})
      sandbox.install_stub(stub);
    sandbox.write("/srv/import", conversion("Locking a whole script", "redlock-run "), 0755);
    sandbox.write("/srv/start", recipe("Database migration", "exec ./serve"), 0755);
    runner.set_deployment("./import 1 && VERSION=1 ./start\n");
    CHECK_EXIT(runner.deployment(github).run(), exit_with(0));
    CHECK(sandbox.ran() ==
          "import-lock: import.real [1]\nmigrate: migrate\n"
          "deploy-production: serve\ndeploy-production: verify.sh\n");
  }
}

TEST_CASE("CI: redis-cli in a deployment does not send the password of the lock server") {
  SKIP_UNLESS(is_privileged());
  for (const bool github : {true, false}) {
    const CiRunner runner(kGroupMember);
    runner.set_deployment("redis-cli PING\n");
    CHECK(contains(runner.deployment(github).run().out, "NOAUTH"));
  }
}

TEST_CASE("CI: without the secret, the job fails and does not deploy") {
  SKIP_UNLESS(is_privileged());
  CiRunner runner(kGroupMember);
  runner.secret.clear();
  CHECK_EXIT(runner.github_step().run(), exit_with(77));
  CHECK_EXIT(runner.gitlab_job("deploy").run(), exit_with(77));
  CHECK(runner.sandbox.ran() == "");
}

TEST_CASE("CI: a cancellation frees the lock, even if the step has started a daemon") {
  SKIP_UNLESS(is_privileged());
  for (const bool github : {true, false}) {
    CAPTURE(github);
    CiRunner runner(kGroupMember);
    // The daemon's parent must still be running, because only then does the run wait for it.
    runner.set_deployment(
        "setsid sh -c 'echo daemon >> /srv/ran; exec sleep 600' > /dev/null 2>&1 &\nwait\n");
    Run job = runner.deployment(github).start();
    job.run_until([&] { return !runner.sandbox.ran().empty(); });
    cancel_pipeline(job, github);
    CHECK_EXIT(job.wait(), github ? exit_with(1) : killed_by(SIGTERM));
    CHECK(wait_until([&] { return !runner.sandbox.server().exists("lock:deploy-production"); }));
    CHECK(runner.sandbox.ran() == "daemon\n");
  }
}

TEST_CASE("CI: a canceled step finishes its rollback under the lock, and runs no further command") {
  SKIP_UNLESS(is_privileged());
  for (const bool github : {true, false}) {
    CAPTURE(github);
    CiRunner runner(kGroupMember);
    // With the status 0, `bash -e` would not end the step.
    runner.set_deployment(
        "trap 'trap - INT TERM; sleep 1 && echo rolled back >> ran; exit 0' INT TERM\n"
        "echo begin >> ran\nwhile :; do sleep 0.1; done\n");
    Run job = runner.deployment(github).start();
    job.run_until([&] { return !runner.sandbox.ran().empty(); });

    cancel_pipeline(job, github);
    CHECK(wait_until([&] { return !runner.sandbox.server().exists("lock:deploy-production"); }));
    CHECK(runner.sandbox.ran() == "begin\nrolled back\n");
    CHECK_MESSAGE(!contains(job.err(), "--leftover"), job.err());
    CHECK_EXIT(job.wait(), github ? exit_with(1) : killed_by(SIGTERM));
  }
}

TEST_CASE("GitHub: a rollback that takes too long is interrupted, and the step ends") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(full_size());
  CiRunner runner(kGroupMember);
  runner.set_deployment(
      "trap 'echo rollback >> ran; sleep 600; echo rolled back >> ran; exit' INT\n"
      "echo begin >> ran\nwhile :; do sleep 0.1; done\n");
  Run job = runner.github_step().start();
  job.run_until([&] { return !runner.sandbox.ran().empty(); });

  cancel_pipeline(job, true);
  CHECK_EXIT(job.wait(), exit_with(1));
  CHECK(runner.sandbox.ran() == "begin\nrollback\n");
  CHECK(!runner.sandbox.server().exists("lock:deploy-production"));
}

TEST_CASE("CI: a server in the background does not keep the step from ending") {
  SKIP_UNLESS(is_privileged());
  const CiRunner runner(kGroupMember);
  runner.set_deployment("nohup sleep 600 > /dev/null 2>&1 &\n");
  allow_repeats(1);
  for (const bool github : {true, false}) {
    const ProcessResult result = runner.deployment(github).run();
    CHECK(result.termination == exit_with(0));
    CHECK_MESSAGE(contains(result.err, "--leftover"), result.err);
  }
}

/// Installs a server, and returns the lines of a script that start it as documented and wait until
/// it is ready. The server exits after one request.
std::string install_ci_server(const Sandbox& sandbox) {
  sandbox.write("/srv/server",
                "#!/bin/sh\ntouch listening\n"
                "timeout 60 sh -c 'until [ -e request ]; do sleep 0.02; done' && touch reply\n",
                0755);
  return replace_all(code_span(kRecipesPage, "CI pipelines", "server >"), "server", "./server") +
         "\nuntil [ -e listening ]; do sleep 0.02; done\n";
}

bool ci_server_replies(const Sandbox& sandbox) {
  sandbox.write("/srv/request", "");
  return wait_until([&] { return sandbox.exists("/srv/reply"); });
}

TEST_CASE("CI: a server that is started as documented outlives the step") {
  SKIP_UNLESS(is_privileged());
  for (const bool github : {true, false}) {
    CAPTURE(github);
    const CiRunner runner(kGroupMember);
    runner.set_deployment(install_ci_server(runner.sandbox));

    CHECK_EXIT(runner.deployment(github).run(), exit_with(0));
    CHECK(ci_server_replies(runner.sandbox));
  }
}

TEST_CASE("CI: a canceled step that has started a server cleans up before the next run starts") {
  SKIP_UNLESS(is_privileged());
  for (const bool github : {true, false}) {
    CAPTURE(github);
    CiRunner runner(kGroupMember);
    Sandbox& sandbox = runner.sandbox;
    sandbox.write("/srv/migrate",
                  "#!/bin/sh\ntrap 'sleep 1 && echo cleanup >> ran; exit 1' INT TERM\n"
                  "echo begin >> ran\nwhile :; do sleep 0.1; done\n",
                  0755);
    // deploy.sh has no trap, so TERM ends it while its command is still running.
    runner.set_deployment("[ ! -e ran ] || exit 0\n" + install_ci_server(sandbox) +
                          "./migrate && true\n");
    const Launch pipeline = runner.deployment(github);
    Run canceled = pipeline.start();
    canceled.run_until([&] { return !sandbox.ran().empty(); });
    Run next = pipeline.start();
    next.run_until([&] { return sandbox.server().exists("{lock:deploy-production}:waiters"); });

    cancel_pipeline(canceled, github);
    CHECK_EXIT(next.wait(), exit_with(0));
    CHECK(sandbox.ran() == "begin\ncleanup\ndeploy-production: verify.sh\n");
    CHECK(ci_server_replies(sandbox));
  }
}

/// Logs its argument, and runs until the file go-ARGUMENT exists.
const std::string kPoolScript =
    "#!/bin/sh\necho $1 >> /srv/ran\nuntil [ -e go-$1 ]; do sleep 0.02; done\nrm go-$1\n";

TEST_CASE("pool: no two runs get the same machine, and a slot can be locked for maintenance") {
  SKIP_UNLESS(is_privileged());
  Sandbox sandbox(kGroupMember);
  sandbox.write("/srv/run-tests.sh", replace_all(kPoolScript, "$1", "test-$REDLOCK_SLOT"), 0755);
  sandbox.write("/srv/reinstall.sh", kPoolScript, 0755);
  const auto machines = [&sandbox] {
    const std::vector<std::string> lines = lines_of(sandbox.read("/srv/ran"));
    return std::multiset(lines.begin(), lines.end());
  };
  Run maintenance = sandbox.shell(recipe("A pool of machines", "reinstall")).start();
  maintenance.run_until([&] { return machines().size() == 1; });
  const Launch tests = sandbox.shell(recipe("A pool of machines", "run-tests"));
  const std::array runs{tests.start(), tests.start()};
  REQUIRE(wait_until([&] { return machines().size() == 3; }));
  Run waiter = tests.start();
  waiter.run_until([&] { return sandbox.server().exists("{lock:test-pool}:waiters"); });
  CHECK_SAFETY(machines() == std::multiset<std::string>{"test-1", "test-2", "test-3"});
  CHECK_EXIT(sandbox.shell("redlock-run test-pool true").run(), exit_with(0));

  allow_repeats(1);
  sandbox.write("/srv/go-test-2", "");
  CHECK_EXIT(maintenance.wait(), exit_with(0));
  waiter.run_until([&] { return machines().count("test-2") == 2; });
}

TEST_CASE(
    "pool: a pause lets the maintenance go before a backlog, which continues after --resume") {
  SKIP_UNLESS(is_privileged());
  // The pool does not notify a run that waits for one slot, so that run polls every 5 to 10 s.
  SKIP_UNLESS(full_size());
  Sandbox sandbox(kGroupMember);
  sandbox.write("/srv/run-tests.sh", replace_all(kPoolScript, "$1", "test-$REDLOCK_SLOT"), 0755);
  sandbox.write("/srv/reinstall.sh", replace_all(kPoolScript, "$1", "reinstall-$1"), 0755);
  const std::string heading = "A pool of machines";
  const auto starts = [&sandbox] { return lines_of(sandbox.read("/srv/ran")); };

  const Launch tests = sandbox.shell(recipe(heading, "run-tests"));
  const std::array holders{tests.start(), tests.start(), tests.start()};
  REQUIRE(wait_until([&] { return starts().size() == 3; }));
  Run maintenance = sandbox.shell(recipe(heading, "reinstall")).start();
  maintenance.run_until([&] { return sandbox.server().exists("{lock:test-pool#2}:waiters"); });
  Run backlog = tests.start();
  backlog.run_until([&] { return sandbox.server().exists("{lock:test-pool}:waiters"); });

  CHECK_EXIT(sandbox.shell(code_span(kRecipesPage, heading, "--pause")).run(), exit_with(0));
  sandbox.write("/srv/go-test-2", "");
  maintenance.run_until([&] { return starts().size() == 4; });
  CHECK(starts().back() == "reinstall-test-2");

  allow_repeats(1);
  CHECK_EXIT(sandbox.shell(code_span(kRecipesPage, heading, "--resume")).run(), exit_with(0));
  sandbox.write("/srv/go-test-3", "");
  backlog.run_until([&] { return starts().size() == 5; });
  CHECK_SAFETY(starts().back() == "test-3");

  sandbox.write("/srv/go-reinstall-test-2", "");
  CHECK_EXIT(maintenance.wait(), exit_with(0));
}

TEST_CASE("GitLab: a retry repeats the step only after a failure; a new pipeline runs it again") {
  SKIP_UNLESS(is_privileged());
  CiRunner runner(root_and_group_member());
  Sandbox& sandbox = runner.sandbox;
  Launch job = runner.gitlab_job("release");
  const auto run = [&job](const char* pipeline) {
    return job.env("CI_PIPELINE_ID", pipeline).run();
  };
  sandbox.write("/srv/smoke-test.sh", "#!/bin/sh\necho test >> /srv/ran\n", 0755);
  sandbox.write("/srv/publish.sh", "#!/bin/sh\nexit 3\n", 0755);
  CHECK_EXIT(run("41"), exit_with(3));
  sandbox.write("/srv/publish.sh", "#!/bin/sh\necho $CI_PIPELINE_ID >> /srv/ran\n", 0755);
  allow_repeats(3);
  for (const char* pipeline : {"41", "41", "42", "41"}) CHECK_EXIT(run(pipeline), exit_with(0));
  CHECK(sandbox.ran() == "41\ntest\ntest\n42\ntest\ntest\n");

  // IDs are not ordered, so an older pipeline can still publish.
  allow_repeats(4);
  CHECK_EXIT(run("40"), exit_with(0));
  CHECK(sandbox.ran().ends_with("\n40\ntest\n"));
}

TEST_CASE("CI matrix: with the documented IDs, each job publishes once") {
  SKIP_UNLESS(is_privileged());
  for (const std::string variable : {"CI_PIPELINE_ID", "GITHUB_RUN_ID"}) {
    CAPTURE(variable);
    const Sandbox sandbox(kGroupMember);
    sandbox.write("/srv/publish.sh", "#!/bin/sh\necho $ARCH >> /srv/ran\n", 0755);
    const std::string step =
        replace_all(value_in(recipe("GitLab CI/CD", "--once-for"), "- redlock-run "),
                    "\"$CI_PIPELINE_ID\"", code_span(kRecipesPage, "GitLab CI/CD", variable + "-"));

    for (const char* const arch : {"amd64", "arm64", "amd64"}) {
      Launch job = sandbox.shell("redlock-run " + replace_all(step, "${{ matrix.arch }}", arch));
      CHECK_EXIT(job.env(variable, "7").env("ARCH", arch).run(), exit_with(0));
    }
    CHECK(sandbox.ran() == "amd64\narm64\n");
  }
}

}  // namespace
}  // namespace redlock::test
